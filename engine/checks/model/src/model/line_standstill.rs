//! A room that is off, the absence of a room, and the report that the shop is down.

use sluice_protocol::drops::{DropNotice, SteerAction};
use sluice_protocol::line::OutageItem;
use sluice_protocol::sale::SaleName;
use sluice_protocol::{Answer, RefusedField};

use super::applier::ModelApplier;
use super::line_state::{ModelLine, UnitsByProduct};

impl ModelLine {
    pub(super) fn keeps_promises_at(&self, time_ms: u64) -> bool {
        let off_ms = self.off_since_ms.map_or(0, |ms| time_ms.saturating_sub(ms));
        off_ms <= self.public.settings.ticket_ms.into()
    }
}

impl ModelApplier<'_> {
    pub(super) fn is_room_off(&self, name: SaleName) -> bool {
        self.state.access.sale(name).is_some_and(|sale| sale.is_room_off())
    }

    /// Returns whether the shop was up and is down now, or the reverse.
    pub(super) fn report_outage(&mut self, item: &OutageItem) -> Result<bool, Answer> {
        let (lease_ms, now_ms) = (u64::from(item.lease_ms()), self.at.time_ms);
        let was_up = self.existing_line(item.name)?.shop_returns_ms <= now_ms;
        self.check_range(RefusedField::WaveMs, lease_ms, 0..=60_000)?;
        self.line_mut(item.name).shop_returns_ms = now_ms + lease_ms;
        let has_changed = was_up == (lease_ms > 0);
        if has_changed {
            self.step_line(item.name);
        }
        Ok(has_changed)
    }

    pub(super) fn switch_room(&mut self, name: SaleName, is_on: bool) {
        if self.state.lines.contains_key(&name) && self.is_room_off(name) == is_on {
            self.sale_mut(name).settings.requires_ticket = is_on;
            self.step_line(name);
        }
    }

    /// The answer to a successful command that needs the room to be on.
    pub(super) fn after_room_is_on(&mut self, name: SaleName, done: Answer) -> Answer {
        if !self.is_room_off(name) {
            return done;
        }
        self.switch_room(name, true);
        self.record_notice(name, &DropNotice::Steering(SteerAction::RoomOn));
        Answer::done_without_event(self.at, true)
    }

    pub(super) fn set_absence(
        &mut self,
        name: SaleName,
        absence_ms: u32,
    ) -> Result<Answer, Answer> {
        let has_changed = self.existing_line(name)?.absence_ms != absence_ms;
        self.check_range(RefusedField::TicketMs, absence_ms.into(), 0..=3_600_000)?;
        if self.drops().all.contains_key(&name) {
            return self
                .edit_drop(name, |it| it.room.get_or_insert_default().absence_ms = absence_ms);
        }
        if has_changed {
            self.line_mut(name).absence_ms = absence_ms;
            self.record_notice(name, &DropNotice::Steering(SteerAction::SetAbsence { absence_ms }));
        }
        Ok(Answer::done_without_event(self.at, has_changed))
    }

    /// The line of a sale, unless its room has been off for longer than a ticket time.
    pub(super) fn promising_line(&self, name: SaleName) -> Option<&ModelLine> {
        self.state.lines.get(&name).filter(|line| line.keeps_promises_at(self.at.time_ms))
    }

    /// Whether the room is off, and a user who orders this many units must leave some of the taken
    /// ones to admitted users.
    pub(super) fn must_let_tickets_pass(
        &mut self,
        name: SaleName,
        (user, ordered): (u64, u64),
        taken: &UnitsByProduct,
    ) -> bool {
        let Some(line) = self.promising_line(name).filter(|_| self.is_room_off(name)) else {
            return false;
        };
        let ticket = line.promise(user).filter(|it| it.latest_ms.is_some() && ordered <= it.units);
        let holder = ticket.map(|it| it.user);
        let sale = self.state.access.sales[&name].clone();
        taken.iter().any(|(part, units)| self.takes_kept_units(&sale, *part, *units, holder))
            || holder.is_none() && self.further_deficit(sale, taken) > 0
    }
}
