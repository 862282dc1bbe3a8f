//! Forgives the users who were absent when their turn came.
//!
//! A user who returns in time gets a kept place (`wishes`). Each wave serves such places in the
//! order of the line, and so before the users whom it calls.
//!
//! Deliberately not here: which places return in time (`turns`).

use sluice_protocol::limits::LINE_ABSENCE_MS_DEFAULT;

use super::admissions::LineAdmission;
use super::line::LedgerLine;
use crate::command::ClaimCommand;
use crate::settings::LINE_REACTION_MS;
use crate::{Shelf, Waves};

impl Waves<'_> {
    /// Keeps the passed place of a user who returns in time.
    pub(super) fn welcome_back(&mut self, sale: u64, claim: &ClaimCommand) {
        let ClaimCommand { user, tier, position, .. } = *claim;
        let line = &self.rooms.lines[&sale];
        if line.has_passed(tier, position)
            && line.position_of(user).is_none()
            && self.shelf().has_turn_left(line, user, tier, position)
        {
            self.change_line(sale, |it, _| it.keep_place(user, tier, position, it.line_ms()));
        }
    }
}

impl Shelf<'_> {
    /// The setting of a line, in milliseconds.
    pub(super) fn absence_setting(&self, line: &LedgerLine) -> u32 {
        let of_drop = self.drops.room_terms(line.state.sale).map(|room| room.absence_ms);
        of_drop.or(line.room.absence_ms).unwrap_or(LINE_ABSENCE_MS_DEFAULT)
    }

    /// The absence that a line forgives in this entry. 0 = none.
    pub(super) fn absence_ms(&self, line: &LedgerLine) -> u64 {
        if self.log.rules().forgives_absences { self.absence_setting(line).into() } else { 0 }
    }

    /// Whether a place of which the line has no record can still get a ticket.
    pub(super) fn has_turn_left(
        &self,
        line: &LedgerLine,
        user: u64,
        tier: u8,
        position: u64,
    ) -> bool {
        let turns = &line.room.turns;
        let is_forgiven = || self.absence_ms(line) > 0 && turns.is_in_time(tier, position);
        !turns.is_spent(user, position) && (!line.has_passed(tier, position) || is_forgiven())
    }
}

impl LedgerLine {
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
        self.room.turns.serve(user, below, self.state.stepped_ms);
    }

    /// Ends the absences that are over, and takes back the tickets that nobody has fetched.
    /// `was_stopped` says that the users may have been turned away until now.
    pub(super) fn watch_absences(&mut self, absence_ms: u64, was_stopped: bool) {
        let line_ms = self.line_ms();
        let room = &mut self.room;
        for cursor in &self.state.tiers {
            room.turns.watch_tier(cursor.tier, cursor.passed_below);
        }
        room.carts.forget_old(line_ms);
        room.turns.expire(absence_ms, line_ms, self.state.stepped_ms);
        room.unfetched_ms.retain(|&user, (position, since_ms)| {
            let has_ticket =
                self.admissions.ticket(user).is_some_and(|it| it.position == *position);
            if absence_ms == 0 || !has_ticket {
                return false;
            }
            if was_stopped {
                *since_ms = line_ms;
            }
            let is_absent = since_ms.saturating_add(LINE_REACTION_MS.into()) < line_ms;
            if is_absent {
                self.admissions.remove(user);
                room.turns.reopen(user, *position, line_ms);
            }
            !is_absent
        });
    }

    /// Remembers what a wave has just done. A ticket spends all places that its user has, so
    /// neither a second join nor a second tier gives a second turn.
    pub(super) fn note_wave(&mut self, tickets: &[LineAdmission]) {
        let line_ms = self.line_ms();
        for &LineAdmission { user, position, .. } in tickets {
            self.serve(user, self.end());
            self.room.turns.close(position);
            // A later ticket lasts its whole time, so that a slow page can fetch it.
            if !self.room.turns.has_lapsed(position) {
                self.room.unfetched_ms.insert(user, (position, line_ms));
            }
        }
        for cursor in &self.state.tiers {
            self.room.turns.note_rise(cursor.tier, cursor.passed_below, line_ms);
        }
        self.room.rate_used_ms = self.rate_used_ms(tickets.len() as u64, line_ms).min(line_ms);
    }
}
