//! Forgives the users who were absent when their turn came.
//!
//! A user who returns in time gets a kept place (`wishes`). Each wave serves such places in the
//! order of the room, and so before the users whom it calls.
//!
//! Deliberately not here: which places return in time (`turns`).

use sluice_protocol::limits::LINE_ABSENCE_MS_DEFAULT;

use super::admissions::RoomAdmission;
use super::room::LedgerRoom;
use super::{Reception, RoomCheck};
use crate::vocabulary::command::ClaimCommand;
use crate::vocabulary::settings::LINE_REACTION_MS;

impl Reception<'_, '_> {
    /// Keeps the passed place of a user who returns in time.
    pub(super) fn welcome_back(&mut self, sale: u64, claim: &ClaimCommand) {
        let ClaimCommand { user, tier, position, .. } = *claim;
        let room = &self.rooms.present[&sale];
        if room.has_passed(tier, position)
            && room.position_of(user).is_none()
            && self.room_check().has_turn_left(room, user, tier, position)
        {
            self.change_room(sale, |it, _| it.keep_place(user, tier, position, it.room_ms()));
        }
    }
}

impl RoomCheck<'_> {
    /// The setting of a room, in milliseconds.
    pub(super) fn absence_setting(&self, room: &LedgerRoom) -> u32 {
        let of_drop = self.drops.room_terms(room.state.sale).map(|terms| terms.absence_ms);
        of_drop.or(room.added.absence_ms).unwrap_or(LINE_ABSENCE_MS_DEFAULT)
    }

    /// The absence that a room forgives in this entry. 0 = none.
    pub(super) fn absence_ms(&self, room: &LedgerRoom) -> u64 {
        if self.log.rules().forgives_absences { self.absence_setting(room).into() } else { 0 }
    }

    /// Whether a place of which the room has no record can still get a ticket.
    pub(super) fn has_turn_left(
        &self,
        room: &LedgerRoom,
        user: u64,
        tier: u8,
        position: u64,
    ) -> bool {
        let turns = &room.added.turns;
        let is_forgiven = || self.absence_ms(room) > 0 && turns.is_in_time(tier, position);
        !turns.is_spent(user, position) && (!room.has_passed(tier, position) || is_forgiven())
    }
}

impl LedgerRoom {
    pub(super) fn has_passed(&self, tier: u8, position: u64) -> bool {
        self.state.is_drawn
            && self.state.tiers.iter().any(|it| it.tier == tier && position < it.passed_below)
    }

    /// The position in the ticket, the application or the wish of a user.
    pub(super) fn position_of(&self, user: u64) -> Option<u64> {
        match self.admissions.get(user) {
            Some(admission) => Some(admission.position),
            None => self.wishes.get(user).map(|wish| wish.position),
        }
    }

    /// Spends the places of a user below a position.
    pub(super) fn serve(&mut self, user: u64, below: u64) {
        self.added.turns.serve(user, below, self.state.stepped_ms);
    }

    /// Ends the absences that are over, and takes back the tickets that nobody has fetched.
    /// `was_stopped` says that the users may have been turned away until now.
    pub(super) fn watch_absences(&mut self, absence_ms: u64, was_stopped: bool) {
        let room_ms = self.room_ms();
        let added = &mut self.added;
        for cursor in &self.state.tiers {
            added.turns.watch_tier(cursor.tier, cursor.passed_below);
        }
        added.carts.forget_old(room_ms);
        added.turns.expire(absence_ms, room_ms, self.state.stepped_ms);
        added.unfetched_ms.retain(|&user, (position, since_ms)| {
            let has_ticket =
                self.admissions.ticket(user).is_some_and(|it| it.position == *position);
            if absence_ms == 0 || !has_ticket {
                return false;
            }
            if was_stopped {
                *since_ms = room_ms;
            }
            let is_absent = since_ms.saturating_add(LINE_REACTION_MS.into()) < room_ms;
            if is_absent {
                self.admissions.remove(user);
                added.turns.reopen(user, *position, room_ms);
            }
            !is_absent
        });
    }

    /// Remembers what a wave has just done. A ticket spends all places that its user has, so
    /// neither a second join nor a second tier gives a second turn.
    pub(super) fn note_wave(&mut self, tickets: &[RoomAdmission]) {
        let room_ms = self.room_ms();
        for &RoomAdmission { user, position, .. } in tickets {
            self.serve(user, self.end());
            self.added.turns.close(position);
            // A later ticket lasts its whole time, so that a slow page can fetch it.
            if !self.added.turns.has_lapsed(position) {
                self.added.unfetched_ms.insert(user, (position, room_ms));
            }
        }
        for cursor in &self.state.tiers {
            self.added.turns.note_rise(cursor.tier, cursor.passed_below, room_ms);
        }
        self.added.rate_used_ms = self.rate_used_ms(tickets.len() as u64, room_ms).min(room_ms);
    }
}
