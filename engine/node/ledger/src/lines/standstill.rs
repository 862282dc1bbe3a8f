//! Stops a line while the shop is down or its room is off, and says why a line stands still.
//!
//! A room is off if its sale has a line, and requires no ticket. So it stays off from one draw of a
//! drop to the next.

use sluice_protocol::drops::{DropNotice, EditKind, SteerAction};
use sluice_protocol::limits::{LINE_ABSENCE_MS_MAX, OUTAGE_LEASE_MS_MAX};
use sluice_protocol::line::{LinePhase, LineReply, OutageItem, RoomStatus, Standstill};
use sluice_protocol::sale::SaleSettings;
use sluice_protocol::{Answer, InvalidCause};

use super::line::LedgerLine;
use crate::fault::mutant;
use crate::outcome::{Decision, Outcome, Refusal};
use crate::settings::LINE_REACTION_MS;
use crate::{LedgerSale, Market, Planning};

impl Planning<'_, '_> {
    pub(super) fn report_outage(&mut self, sale: u64, item: &OutageItem) -> Decision {
        let now_ms = self.log.at_ms();
        let line = self.rooms.lines.get_mut(&sale).ok_or(Refusal::UnknownLine)?;
        if item.lease_ms() > OUTAGE_LEASE_MS_MAX {
            return Err(Refusal::invalid(InvalidCause::OutageLease, item.lease_ms().into()));
        }
        let has_changed = (now_ms < line.room.outage_until_ms) != (item.lease_ms() > 0);
        line.room.outage_until_ms = now_ms.saturating_add(item.lease_ms().into());
        if has_changed {
            self.waves().step_line_of(sale);
        }
        Ok(Outcome::Stored { has_changed })
    }

    /// Switches the room on after a command that asks for a line or for tickets, and has succeeded.
    pub(crate) fn with_room_on(&mut self, sale: &LedgerSale, decision: Decision) -> Decision {
        // In an older format, a change of a drop can have removed it, and its sale with it.
        let is_forgotten = self.sales.get(sale.id).is_none();
        mutant!(ForgottenDropUsed => let is_forgotten = false);
        if is_forgotten || decision.is_err() || !self.switch_room(sale.id, true) {
            return decision;
        }
        self.offering().record_edit(sale.id, "", EditKind::Steering(SteerAction::RoomOn));
        self.journal().announce_notice(sale.name, &DropNotice::Steering(SteerAction::RoomOn));
        Ok(Outcome::Stored { has_changed: true })
    }

    /// Returns whether the sale has a room that was in the other state.
    pub(crate) fn switch_room(&mut self, id: u64, is_on: bool) -> bool {
        let mut sale = self.sales.existing(id).clone();
        let settings = SaleSettings { requires_ticket: is_on, ..sale.settings() };
        sale.set_settings(settings, sale.keeps_opening());
        let has_changed = sale.line_key.is_some() && self.offering().publish_sale(sale);
        if has_changed {
            self.waves().step_line_of(id);
        }
        has_changed
    }

    /// For a sale that is no drop. Returns whether it has a line with another absence.
    pub(crate) fn set_absence(&mut self, sale: u64, absence_ms: u32) -> bool {
        let old_ms = self.rooms.lines.get(&sale).map(|line| self.shelf().absence_setting(line));
        let has_changed =
            absence_ms <= LINE_ABSENCE_MS_MAX && old_ms.is_some_and(|ms| ms != absence_ms);
        if has_changed {
            self.waves().change_line(sale, |line, _| line.room.absence_ms = Some(absence_ms));
        }
        has_changed
    }
}

impl Market<'_> {
    /// The waiting room of a sale. `None` if it has no line.
    pub(crate) fn room(&self, sale: &LedgerSale) -> Option<RoomStatus> {
        let line = self.rooms.lines.get(&sale.id)?;
        let standstill = match () {
            () if sale.is_room_off() => Some(Standstill::Off),
            () if sale.pause.is_some() => Some(Standstill::Paused),
            () if self.log.now_ms() < line.room.outage_until_ms => Some(Standstill::ShopDown),
            () if line.phase() == LinePhase::Paused => Some(Standstill::HeldUp),
            () => None,
        };
        let reply =
            LineReply::new(Answer::done(self.log.position(), 0), Some(&line.view(sale.name)));
        Some(RoomStatus::new(self.shelf().absence_setting(line), standstill, reply))
    }

    /// The earliest signed end of a ticket that the line of a sale may still accept. A standstill
    /// prolongs tickets, and their users cannot know it.
    pub(crate) fn earliest_ticket_end_ms(&self, sale: &LedgerSale) -> u64 {
        let line = self.rooms.lines.get(&sale.id);
        match line.filter(|_| self.log.reached_rules().forgives_absences) {
            None => u64::MAX,
            Some(line) if sale.is_room_off() || !line.room.carts.presales.is_empty() => 0,
            Some(line) if line.state.paused_ms == 0 => line.line_ms(),
            Some(line) => line.line_ms().saturating_sub(LINE_REACTION_MS.into()),
        }
    }

    /// Whether other buyers must leave the units that a line has promised. No ticket runs out while
    /// the room is off, so the promises end one ticket time after the switch.
    pub(super) fn keeps_promises(&self, line: &LedgerLine) -> bool {
        line.room.off_since_ms.is_none_or(|since_ms| {
            self.log.now_ms() <= since_ms.saturating_add(line.settings().ticket_ms.into())
        })
    }
}
