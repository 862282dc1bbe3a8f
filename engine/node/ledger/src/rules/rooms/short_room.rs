//! Gives tickets at once while a room is *short*: it has a free unit for each of its few places.
//!
//! A wave lasts so that earlier users can still come. Late places have consecutive positions, so
//! the room sees when no earlier user is missing, and then ends the wave. It does not wait for the
//! places that have been called for a whole wave in vain. It forgives them like any passed place.

use std::collections::BTreeSet;

use sluice_protocol::limits::SHORT_LINE_PLACES_MAX;
use sluice_protocol::line::order::{EARLY_END, places_between};

use super::room::LedgerRoom;
use super::{Reception, RoomCheck, STEP_MS};
use crate::vocabulary::command::ClaimCommand;

impl Reception<'_, '_> {
    /// Calls the place of the late join that has just happened, if all others are called.
    pub(super) fn call_newcomer(&mut self, sale: u64, tier: u8, is_new_tier: bool) {
        let room = &self.rooms.present[&sale];
        if self.room_check().absence_ms(room) == 0 || room.state.is_paused {
            return;
        }
        // Only a step counts the units of a tier.
        if is_new_tier {
            return self.step_room_of(sale);
        }
        let position = room.end() - 1;
        let is_open = room.room_ms() >= room.state.wave.opens_ms;
        if is_open && room.cursor(tier).called_below == position && room.is_short() {
            self.change_room(sale, |room, _| {
                let tiers = room.state.tiers.iter_mut().filter(|cursor| cursor.spare_units > 0);
                let ends = tiers.map(|cursor| &mut cursor.called_below);
                for below in ends.chain([&mut room.state.wave.common_below]) {
                    *below += u64::from(*below == position);
                }
            });
        }
    }

    /// Ends the wave after a claim, if it waits for nobody. Returns whether this has given the user
    /// a ticket.
    pub(super) fn hurry_wave(&mut self, sale: u64, claim: &ClaimCommand) -> bool {
        let room = &self.rooms.present[&sale];
        let room_ms = self.log.now_ms().saturating_sub(room.state.paused_ms);
        if room.state.wave.ends_ms == 0 || !self.room_check().may_hurry(room, claim) {
            return false;
        }
        let tickets = room.admissions.applicants() + room.wishes.len() as u64;
        let tickets = tickets.min(room.settings().tickets_per_wave());
        if room.rate_used_ms(tickets, room_ms) > room_ms || !room.has_heard_everybody() {
            return false;
        }
        self.change_room(sale, |room, check| {
            // A step reads all products and wishes, so a large room takes none for a claim.
            if room.survey.is_some() || room.wishes.users() > SHORT_LINE_PLACES_MAX {
                let ends_ms = &mut room.state.wave.ends_ms;
                *ends_ms = room_ms.saturating_add(STEP_MS).min(*ends_ms);
                return false;
            }
            room.state.wave.ends_ms = room_ms;
            room.step(check);
            room.admissions.ticket(claim.user).is_some()
        })
    }
}

impl RoomCheck<'_> {
    /// Whether the wave may end at any moment for the place of this claim.
    pub(super) fn may_hurry(&self, room: &LedgerRoom, claim: &ClaimCommand) -> bool {
        (claim.position >= EARLY_END || room.has_passed(claim.tier, claim.position))
            && !room.state.is_paused
            && room.is_short()
            && self.absence_ms(room) > 0
    }
}

impl LedgerRoom {
    /// The room time until which the rate would be used up with these further tickets. A room saves
    /// up the tickets of one wave at most.
    pub(super) fn rate_used_ms(&self, tickets: u64, room_ms: u64) -> u64 {
        let settings = self.settings();
        let saved_ms = settings.duration_ms(settings.tickets_per_wave());
        let from_ms = self.added.rate_used_ms.max(room_ms.saturating_sub(saved_ms));
        from_ms.saturating_add(settings.duration_ms(tickets))
    }

    /// Finds the places that have been called for a whole wave, in which nobody has come.
    pub(super) fn watch_silence(&mut self, was_stopped: bool) {
        let end = self.end();
        let room_ms = self.room_ms();
        let wave_ms = u64::from(self.settings().wave_ms);
        let added = &mut self.added;
        if self.state.wave.ends_ms != 0 && !was_stopped {
            added.listening = None;
            return;
        }
        if was_stopped || self.state.tiers.iter().any(|cursor| cursor.called_below < end) {
            added.listening = None;
            added.silent_below = 0;
            return;
        }
        let (below, since_ms) = *added.listening.get_or_insert((end, room_ms));
        if since_ms.saturating_add(wave_ms) <= room_ms {
            added.silent_below = below;
            added.listening = Some((end, room_ms));
        }
    }

    /// The first position that can have a user who competes for units.
    fn front(&self) -> u64 {
        let tiers = self.state.tiers.iter();
        let competing = tiers.filter(|it| it.spare_units > 0 || it.called_below > it.passed_below);
        let front = competing.map(|cursor| cursor.passed_below).fold(self.end(), u64::min);
        if self.state.early_list.len == 0 { front.max(EARLY_END) } else { front }
    }

    fn is_short(&self) -> bool {
        let spare = self.state.tiers.iter().map(|cursor| cursor.spare_units).max().unwrap_or(0);
        let units = spare.saturating_add(self.admissions.applicants());
        let places = places_between(self.front(), self.end(), self.state.early_list.crowd());
        places <= units.min(SHORT_LINE_PLACES_MAX)
    }

    /// Whether each place before the last one that has claimed has claimed too, or is silent.
    fn has_heard_everybody(&self) -> bool {
        let from = self.front().max(self.added.silent_below);
        let mut claimed: BTreeSet<u64> = self.admissions.positions_of_applicants().collect();
        if claimed.first().is_some_and(|position| *position < EARLY_END) {
            return false;
        }
        claimed.extend(self.wishes.positions_from(from));
        claimed.range(from..).zip(from..u64::MAX).all(|(position, next)| *position == next)
    }
}
