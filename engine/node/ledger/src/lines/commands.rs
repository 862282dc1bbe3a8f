//! The commands about lines: put, remove and beacon value from operators, and join, bind and leave
//! from buyers.
//!
//! A repeated command of an operator has no further effect. A repeated join adds an entry to the
//! early list, which does not change the user's position. After the list has closed, it gives the
//! user a second place.

use sluice_protocol::ban::BanTerms;
use sluice_protocol::limits::{LINE_TIERS_MAX, SALE_NAME_MAX};
use sluice_protocol::line::{BeaconValueItem, JoinLineItem, LineSettings, PutLineItem};
use sluice_protocol::sale::{SaleName, SaleSettings};
use sluice_protocol::staff::VisitStep;
use sluice_protocol::ticket::{SECRET_LEN, TicketFault};
use sluice_protocol::{RefusedField, ReservationId};

use super::line::{LedgerLine, check_line_settings};
use crate::catalogue::sales::{LedgerSale, LineKey};
use crate::command::{BindCommand, ClaimCommand, LineCommand};
use crate::effect::{LedgerChange, LineVisit};
use crate::fault::mutant;
use crate::formats::Rules;
use crate::journal::TextSource;
use crate::outcome::{Decision, Outcome, Refusal, check_range, ensure};
use crate::{Planning, Reception};

impl Planning<'_, '_> {
    pub(crate) fn apply_line_command(&mut self, command: &LineCommand) -> Decision {
        if matches!(command, LineCommand::Put(_) | LineCommand::Remove(_)) {
            self.admit_sale_change(command.name())?;
        }
        let sale = self.sales.by_name(command.name()).ok_or(Refusal::UnknownSale)?;
        let sale = LedgerSale::clone(sale);
        let is_drop = self.drops.has(sale.id);
        match command {
            LineCommand::Put(item) => {
                let decision = match is_drop {
                    true => self.put_drop_room(sale.id, item),
                    false => self.put_line(sale.clone(), item),
                };
                self.with_room_on(&sale, decision)
            }
            LineCommand::Remove(_) if is_drop => self.remove_drop_room(sale.id),
            LineCommand::Remove(_) => {
                self.rooms.remove(sale.id);
                Ok(self.store_sale(LedgerSale { line_key: None, ..sale }))
            }
            LineCommand::BeaconValue(item) => self.put_beacon_value(&sale, item),
            LineCommand::Outage(item) => self.report_outage(sale.id, item),
            LineCommand::BanAddress(item) => self.rooms.ban_address(&sale, item),
        }
    }

    fn put_line(&mut self, sale: LedgerSale, item: &PutLineItem) -> Decision {
        let sale_id = sale.id;
        let now_ms = self.log.at_ms();
        let line = self.rooms.lines.get(&sale_id);
        let old = line.map_or_else(LineSettings::default, LedgerLine::settings);
        let new = item.change().settings(&old);
        check_line_settings(&new)?;
        if new.announcement != old.announcement {
            let until_ms = new.announcement.early_until_ms;
            if let Some(line) = line.filter(|line| line.state.listed_ms.is_some()) {
                return Err(Refusal::WrongLinePhase { phase: line.phase() });
            }
            let low = now_ms.saturating_add(1);
            let too_early =
                Refusal::out_of_range(RefusedField::EarlyUntilMs, until_ms, low, u64::MAX);
            ensure(!(1..=now_ms).contains(&until_ms), too_early)?;
        }
        let is_new = line.is_none();
        if is_new {
            self.create_line(sale, item)?;
        }
        self.waves().change_line(sale_id, |line, market| {
            line.set_settings(new);
            line.step(market);
        });
        Ok(Outcome::Stored { has_changed: is_new || new != old })
    }

    fn create_line(&mut self, mut sale: LedgerSale, item: &PutLineItem) -> Result<(), Refusal> {
        let keys = [item.signing_key.0, item.ordering_key.0];
        if keys[0] == keys[1] || keys.contains(&[0; SECRET_LEN]) {
            return Err(Refusal::missing(RefusedField::KeySecret));
        }
        let line_id = self.sales.new_id();
        self.rooms.put(LedgerLine::new(line_id, sale.id, item.ordering_key, self.log.at_ms()));
        let settings = SaleSettings { requires_ticket: true, ..sale.settings() };
        sale.set_settings(settings, sale.keeps_opening());
        let line_key = Some(LineKey { line_id, secret: item.signing_key });
        self.store_sale(LedgerSale { line_key, ..sale });
        Ok(())
    }

    /// In a drop, the value is for the first draw that is still to come.
    fn put_beacon_value(&mut self, sale: &LedgerSale, item: &BeaconValueItem) -> Decision {
        if let Some(decision) = self.put_list_beacon(sale.id, item) {
            return decision;
        }
        let lines = || self.rooms.lines_of(sale);
        let is_meant = |line: &&LedgerLine| {
            !line.state.is_drawn || line.state.beacon_value == Some(item.value.0)
        };
        let line = lines().find(is_meant).or_else(|| lines().next()).ok_or(Refusal::UnknownLine)?;
        let has_beacon = line.settings().announcement.beacon.is_some();
        check_range(RefusedField::BeaconSource, has_beacon.into(), 1, SALE_NAME_MAX as u64)?;
        if line.state.beacon_value == Some(item.value.0) {
            return Ok(Outcome::Stored { has_changed: false });
        }
        if line.state.listed_ms.is_none() || line.state.is_drawn {
            return Err(Refusal::WrongLinePhase { phase: line.phase() });
        }
        let line_id = line.state.id;
        self.rooms.find_mut(sale.id, line_id).state.beacon_value = Some(item.value.0);
        self.rooms.changed.insert(sale.id);
        Ok(Outcome::Stored { has_changed: true })
    }
}

impl Reception<'_, '_> {
    pub(crate) fn join_line(&mut self, item: &JoinLineItem) -> Decision {
        self.add_user(item, false)
    }

    /// A user who `has_place` in the round need not wait until a list opens.
    pub(super) fn add_user(&mut self, item: &JoinLineItem, has_place: bool) -> Decision {
        let user = item.user();
        let (sale, key) = match self.find_line(item.name, user.0, false) {
            Ok(found) => found,
            Err(refusal) => return self.report_decision(item.name, user.0, Err(refusal)),
        };
        let slot = self.sales.index(sale).slots().next().ok_or(Refusal::Closed { closes_ms: 0 })?;
        if self.drops.has(sale) {
            return self.join_draws(sale, item, slot, has_place);
        }
        self.enter_line((sale, key.line_id), item, slot)
    }

    /// Adds a user to the line of a sale, or to a later one. The event names the product in `slot`.
    pub(crate) fn enter_line(
        &mut self,
        (sale, line_id): (u64, u64),
        item: &JoinLineItem,
        slot: u32,
    ) -> Decision {
        let user = item.user();
        let keys = self.sales.existing(sale).line_keys();
        let key = keys.copied().find(|key| key.line_id == line_id).expect("each line has a key");
        // A join changes no time of the line, and the next step publishes its new length.
        let Rules { protects_buyers, keeps_places, .. } = *self.log.rules();
        let line = self.rooms.find_mut(sale, line_id);
        let is_new_tier = line.state.tiers.iter().all(|cursor| cursor.tier != item.tier);
        if is_new_tier && line.state.tiers.len() == LINE_TIERS_MAX && !keeps_places {
            return Err(Refusal::too_many(RefusedField::LineTiers, LINE_TIERS_MAX));
        }
        let is_late = line.state.listed_ms.is_some();
        let index = line.add_tier(item.tier, if is_late { line.end() } else { 0 });
        if is_late {
            mutant!(NewTierStartsAtEnd => let is_new_tier = false);
            if is_new_tier && protects_buyers {
                line.move_to_front(index);
            }
            let position = line.end();
            line.room.turns.allow_from(user.0, position);
            line.state.late_joins += 1;
            let number = line.state.late_joins;
            if line.state.is_drawn && !self.rooms.is_later(sale, line_id) {
                self.waves().call_newcomer(sale, item.tier, is_new_tier);
            }
            let visit = self.visit(sale, line_id, VisitStep::JoinedLate);
            self.entry.effects.on_visit(user, LineVisit { number, tier: item.tier, ..visit });
            return Ok(Outcome::JoinedLine { line_id, number, is_late: true });
        }
        line.state.tiers[index].early_joins += 1;
        line.state.early_list.push(user, self.log.sequence() + 1, &key.secret.0);
        let number = line.state.early_list.len;
        let change = LedgerChange::Joined { line_id };
        self.journal().emit(change, slot, (user, 0, ReservationId(0)), TextSource::Command);
        let visit = self.visit(sale, line_id, VisitStep::JoinedEarly);
        self.entry.effects.on_visit(user, LineVisit { number: user.0, tier: item.tier, ..visit });
        Ok(Outcome::JoinedLine { line_id, number, is_late: false })
    }

    /// Moves a ticket with its units and its end. A user who has a ticket keeps that one, so a
    /// repetition changes nothing. The limits of the user are checked by the reserve.
    pub(crate) fn bind_ticket(&mut self, command: &BindCommand) -> Decision {
        let BindCommand { name, line_id, owner, user } = *command;
        let has_ticket = self.sales.by_name(name).is_some_and(|sale| {
            [owner, user].iter().any(|it| self.rooms.ticket_tier(sale.id, *it).is_some())
        });
        let (sale, key) = self.find_line(name, user, has_ticket)?;
        // The net thread has not checked the ticket against this line, because the line is new.
        ensure(line_id == key.line_id, Refusal::StaleLine)?;
        let admissions = &self.rooms.lines[&sale].admissions;
        if admissions.ticket(user).is_none() && admissions.ticket(owner).is_some() {
            self.waves().change_line(sale, |line, _| {
                line.withdraw(user);
                line.admissions.hand_over(owner, user);
            });
            self.journal().announce_ticket_move(sale, owner, user);
            self.report_step(sale, owner, VisitStep::GaveAway, 0);
        }
        let line = &self.rooms.lines[&sale];
        let ticket = line.admissions.ticket(user);
        let ticket = ticket.ok_or(Refusal::BadTicket { fault: TicketFault::NotAdmitted })?;
        self.report_decision(name, user, Ok(line.admitted(ticket)))
    }

    /// Ends what the line keeps for one place. So a late copy cannot end the ticket of a newer one.
    pub(crate) fn leave_line(&mut self, claim: &ClaimCommand) -> Decision {
        let sale = self.sales.by_name(claim.name).ok_or(Refusal::UnknownLine)?.id;
        let line = self.rooms.lines.get(&sale).ok_or(Refusal::UnknownLine)?;
        if self.rooms.is_later(sale, claim.line_id) {
            return Ok(Outcome::Stored { has_changed: false });
        }
        check_line_id(claim, line.state.id)?;
        if claim.position == ClaimCommand::BEFORE_DRAW && line.state.is_drawn {
            return Err(Refusal::StaleLine);
        }
        let ClaimCommand { user, tier, position, .. } = *claim;
        let has_changed = line.position_of(user) == Some(position);
        // A user who has left is not absent.
        if self.log.rules().forgives_absences
            && line.has_passed(tier, position)
            && !line.is_void(claim)
        {
            self.waves().change_line(sale, |line, _| {
                line.room.turns.close(position);
                line.serve(user, position + 1);
            });
        }
        if has_changed {
            self.waves().change_line(sale, |line, _| line.withdraw(claim.user));
            self.report_step(sale, user, VisitStep::Left, 0);
        }
        Ok(Outcome::Stored { has_changed })
    }

    /// Returns the id of a sale and the key of its line, if this user may wait in it. To buyers, a
    /// room that is off has no line. But the tickets that it has issued still work.
    pub(super) fn find_line(
        &self,
        name: SaleName,
        user: u64,
        has_ticket: bool,
    ) -> Result<(u64, LineKey), Refusal> {
        let sale = self.sales.by_name(name).filter(|sale| has_ticket || !sale.is_room_off());
        let sale = sale.ok_or(Refusal::UnknownLine)?;
        let key = sale.line_key.ok_or(Refusal::UnknownLine)?;
        if let Some(banned) = self.limit_check().ban_refusal(user) {
            return Err(banned);
        }
        let settings = sale.settings();
        if settings.schedule().has_closed(self.log.at_ms()) {
            return Err(Refusal::Closed { closes_ms: settings.closes_ms });
        }
        if self.rooms.lots(sale).is_some_and(|lots| lots.is_guest_banned(user)) {
            let terms = BanTerms { until_ms: 0, reason: 0, cancels_holds: false };
            return Err(Refusal::Banned { terms, key: None });
        }
        Ok((sale.id, key))
    }
}

pub(super) fn check_line_id(claim: &ClaimCommand, line_id: u64) -> Result<(), Refusal> {
    // The net thread has not checked the place against this line, because the line is new.
    ensure(claim.line_id == line_id, Refusal::StaleLine)?;
    let unknown_key = Refusal::BadTicket { fault: TicketFault::UnknownKey };
    ensure(claim.position != ClaimCommand::OTHER_LINE, unknown_key)
}
