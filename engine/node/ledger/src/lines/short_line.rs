//! Gives tickets at once while a line is *short*: it has a free unit for each of its few places.
//!
//! A wave lasts so that earlier users can still come. Late places have consecutive positions, so
//! the line sees when no earlier user is missing, and then ends the wave. It does not wait for the
//! places that have been called for a whole wave in vain. It forgives them like any passed place.

use std::collections::BTreeSet;

use sluice_protocol::limits::SHORT_LINE_PLACES_MAX;
use sluice_protocol::line::order::{EARLY_END, places_between};

use super::STEP_MS;
use super::line::LedgerLine;
use crate::command::ClaimCommand;
use crate::{Shelf, Waves};

impl Waves<'_> {
    /// Calls the place of the late join that has just happened, if all others are called.
    pub(super) fn call_newcomer(&mut self, sale: u64, tier: u8, is_new_tier: bool) {
        let line = &self.rooms.lines[&sale];
        if self.shelf().absence_ms(line) == 0 || line.state.is_paused {
            return;
        }
        // Only a step counts the units of a tier.
        if is_new_tier {
            return self.step_line_of(sale);
        }
        let position = line.end() - 1;
        let is_open = line.line_ms() >= line.state.wave.opens_ms;
        if is_open && line.cursor(tier).called_below == position && line.is_short() {
            self.change_line(sale, |line, _| {
                let tiers = line.state.tiers.iter_mut().filter(|cursor| cursor.spare_units > 0);
                let ends = tiers.map(|cursor| &mut cursor.called_below);
                for below in ends.chain([&mut line.state.wave.common_below]) {
                    *below += u64::from(*below == position);
                }
            });
        }
    }

    /// Ends the wave after a claim, if it waits for nobody. Returns whether this has given the user
    /// a ticket.
    pub(super) fn hurry_wave(&mut self, sale: u64, claim: &ClaimCommand) -> bool {
        let line = &self.rooms.lines[&sale];
        let line_ms = self.log.now_ms().saturating_sub(line.state.paused_ms);
        if line.state.wave.ends_ms == 0 || !self.shelf().may_hurry(line, claim) {
            return false;
        }
        let tickets = line.admissions.applicants() + line.wishes.len() as u64;
        let tickets = tickets.min(line.settings().tickets_per_wave());
        if line.rate_used_ms(tickets, line_ms) > line_ms || !line.has_heard_everybody() {
            return false;
        }
        self.change_line(sale, |line, market| {
            // A step reads all products and wishes, so a large line takes none for a claim.
            if line.survey.is_some() || line.wishes.users() > SHORT_LINE_PLACES_MAX {
                let ends_ms = &mut line.state.wave.ends_ms;
                *ends_ms = line_ms.saturating_add(STEP_MS).min(*ends_ms);
                return false;
            }
            line.state.wave.ends_ms = line_ms;
            line.step(market);
            line.admissions.ticket(claim.user).is_some()
        })
    }
}

impl Shelf<'_> {
    /// Whether the wave may end at any moment for the place of this claim.
    pub(super) fn may_hurry(&self, line: &LedgerLine, claim: &ClaimCommand) -> bool {
        (claim.position >= EARLY_END || line.has_passed(claim.tier, claim.position))
            && !line.state.is_paused
            && line.is_short()
            && self.absence_ms(line) > 0
    }
}

impl LedgerLine {
    /// The line time until which the rate would be used up with these further tickets. A line saves
    /// up the tickets of one wave at most.
    pub(super) fn rate_used_ms(&self, tickets: u64, line_ms: u64) -> u64 {
        let settings = self.settings();
        let saved_ms = settings.duration_ms(settings.tickets_per_wave());
        let from_ms = self.room.rate_used_ms.max(line_ms.saturating_sub(saved_ms));
        from_ms.saturating_add(settings.duration_ms(tickets))
    }

    /// Finds the places that have been called for a whole wave, in which nobody has come.
    pub(super) fn watch_silence(&mut self, was_stopped: bool) {
        let end = self.end();
        let line_ms = self.line_ms();
        let wave_ms = u64::from(self.settings().wave_ms);
        let room = &mut self.room;
        if self.state.wave.ends_ms != 0 && !was_stopped {
            room.listening = None;
            return;
        }
        if was_stopped || self.state.tiers.iter().any(|cursor| cursor.called_below < end) {
            room.listening = None;
            room.silent_below = 0;
            return;
        }
        let (below, since_ms) = *room.listening.get_or_insert((end, line_ms));
        if since_ms.saturating_add(wave_ms) <= line_ms {
            room.silent_below = below;
            room.listening = Some((end, line_ms));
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
        let from = self.front().max(self.room.silent_below);
        let mut claimed: BTreeSet<u64> = self.admissions.positions_of_applicants().collect();
        if claimed.first().is_some_and(|position| *position < EARLY_END) {
            return false;
        }
        claimed.extend(self.wishes.positions_from(from));
        claimed.range(from..).zip(from..u64::MAX).all(|(position, next)| *position == next)
    }
}
