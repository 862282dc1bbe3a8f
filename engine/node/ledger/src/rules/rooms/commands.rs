//! The commands about rooms: put, remove and beacon value from operators, and join, bind and leave
//! from buyers.
//!
//! A repeated command of an operator has no further effect. A repeated join adds an entry to the
//! early list, which does not change the user's position. After the list has closed, it gives the
//! user a second place.

use sluice_protocol::ban::BanTerms;
use sluice_protocol::limits::{LINE_TIERS_MAX, SALE_NAME_MAX};
use sluice_protocol::line::{BeaconValueItem, JoinLineItem, LineSettings, PutLineItem};
use sluice_protocol::sale::SaleName;
use sluice_protocol::staff::VisitStep;
use sluice_protocol::text::TextFields;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{RefusedField, ReservationId};

use super::room::{LedgerRoom, check_room_settings};
use super::{Reception, RoomCheck};
use crate::rules::journal::TextSource;
use crate::state::catalogue::{LedgerSale, LineKey};
use crate::state::early_list::EarlyList;
use crate::vocabulary::command::{BindCommand, ClaimCommand};
use crate::vocabulary::effect::{LedgerChange, LineVisit};
use crate::vocabulary::fault::mutant;
use crate::vocabulary::formats::Rules;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, check_range, ensure};

impl Reception<'_, '_> {
    /// In a drop, the value is for the first draw that is still to come.
    pub(crate) fn put_beacon_value(
        &mut self,
        sale: &LedgerSale,
        item: &BeaconValueItem,
    ) -> Decision {
        let rooms = || self.rooms.rooms_of(sale);
        let is_meant = |room: &&LedgerRoom| {
            !room.state.is_drawn || room.state.beacon_value == Some(item.value.0)
        };
        let room = rooms().find(is_meant).or_else(|| rooms().next()).ok_or(Refusal::UnknownLine)?;
        let has_beacon = room.settings().announcement.beacon.is_some();
        check_range(RefusedField::BeaconSource, has_beacon.into(), 1, SALE_NAME_MAX as u64)?;
        if room.state.beacon_value == Some(item.value.0) {
            return Ok(Outcome::Stored { has_changed: false });
        }
        if room.state.listed_ms.is_none() || room.state.is_drawn {
            return Err(Refusal::WrongLinePhase { phase: room.phase() });
        }
        let line_id = room.state.id;
        self.rooms.find_mut(sale.id, line_id).state.beacon_value = Some(item.value.0);
        self.rooms.changed.insert(sale.id);
        Ok(Outcome::Stored { has_changed: true })
    }

    pub(crate) fn join_room(&mut self, item: &JoinLineItem, texts: &TextFields<'_>) -> Decision {
        self.add_user(item, false, texts)
    }

    /// A user who `has_place` in the round need not wait until a list opens.
    pub(super) fn add_user(
        &mut self,
        item: &JoinLineItem,
        has_place: bool,
        texts: &TextFields<'_>,
    ) -> Decision {
        let user = item.user();
        let (sale, key) = match self.find_room(item.name, user.0, false) {
            Ok(found) => found,
            Err(refusal) => return self.report_decision(item.name, user.0, Err(refusal)),
        };
        let slot = self.sales.index(sale).slots().next().ok_or(Refusal::Closed { closes_ms: 0 })?;
        if self.drops.has(sale) {
            return self.join_draws(sale, item, slot, has_place, texts);
        }
        self.enter_room((sale, key.line_id), item, slot, texts)
    }

    /// Adds a user to the room of a sale, or to a later one. The event names the product in `slot`.
    pub(crate) fn enter_room(
        &mut self,
        (sale, line_id): (u64, u64),
        item: &JoinLineItem,
        slot: u32,
        texts: &TextFields<'_>,
    ) -> Decision {
        let user = item.user();
        let keys = self.sales.existing(sale).line_keys();
        let key = keys.copied().find(|key| key.line_id == line_id).expect("each room has a key");
        // A join changes no time of the room, and the next step publishes its new length.
        let Rules { protects_buyers, keeps_places, .. } = *self.log.rules();
        let room = self.rooms.find_mut(sale, line_id);
        let is_new_tier = room.state.tiers.iter().all(|cursor| cursor.tier != item.tier);
        if is_new_tier && room.state.tiers.len() == LINE_TIERS_MAX && !keeps_places {
            return Err(Refusal::too_many(RefusedField::LineTiers, LINE_TIERS_MAX));
        }
        let is_late = room.state.listed_ms.is_some();
        let index = room.add_tier(item.tier, if is_late { room.end() } else { 0 });
        if is_late {
            mutant!(NewTierStartsAtEnd => let is_new_tier = false);
            if is_new_tier && protects_buyers {
                room.move_to_front(index);
            }
            let position = room.end();
            room.added.turns.allow_from(user.0, position);
            room.state.late_joins += 1;
            let number = room.state.late_joins;
            if room.state.is_drawn && !self.rooms.is_later(sale, line_id) {
                self.call_newcomer(sale, item.tier, is_new_tier);
            }
            let visit = self.visit(sale, line_id, VisitStep::JoinedLate);
            self.entry.effects.on_visit(user, LineVisit { number, tier: item.tier, ..visit });
            return Ok(Outcome::JoinedLine { line_id, number, is_late: true });
        }
        room.state.tiers[index].early_joins += 1;
        let mut hash = EarlyList::hash(user, &key.secret.0);
        self.entry.effects.on_disclosure(&mut hash);
        room.state.early_list.push(user, self.log.sequence() + 1, hash);
        let number = room.state.early_list.len;
        let change = LedgerChange::Joined { line_id };
        self.journal().emit(change, slot, (user, 0, ReservationId(0)), TextSource::Command(texts));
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
        let (sale, key) = self.find_room(name, user, has_ticket)?;
        // The net thread has not checked the ticket against this room, because the room is new.
        ensure(line_id == key.line_id, Refusal::StaleLine)?;
        let admissions = &self.rooms.present[&sale].admissions;
        if admissions.ticket(user).is_none() && admissions.ticket(owner).is_some() {
            self.change_room(sale, |room, _| {
                room.withdraw(user);
                room.admissions.hand_over(owner, user);
            });
            self.journal().announce_ticket_move(sale, owner, user);
            self.report_step(sale, owner, VisitStep::GaveAway, 0);
        }
        let room = &self.rooms.present[&sale];
        let ticket = room.admissions.ticket(user);
        let ticket = ticket.ok_or(Refusal::BadTicket { fault: TicketFault::NotAdmitted })?;
        self.report_decision(name, user, Ok(room.admitted(ticket)))
    }

    /// Ends what the room keeps for one place. So a late copy cannot end the ticket of a newer one.
    pub(crate) fn leave_room(&mut self, claim: &ClaimCommand) -> Decision {
        let sale = self.sales.by_name(claim.name).ok_or(Refusal::UnknownLine)?.id;
        let room = self.rooms.present.get(&sale).ok_or(Refusal::UnknownLine)?;
        if self.rooms.is_later(sale, claim.line_id) {
            return Ok(Outcome::Stored { has_changed: false });
        }
        check_line_id(claim, room.state.id)?;
        if claim.position == ClaimCommand::BEFORE_DRAW && room.state.is_drawn {
            return Err(Refusal::StaleLine);
        }
        let ClaimCommand { user, tier, position, .. } = *claim;
        let has_changed = room.position_of(user) == Some(position);
        // A user who has left is not absent.
        if self.log.rules().forgives_absences
            && room.has_passed(tier, position)
            && !room.is_void(claim)
        {
            self.change_room(sale, |room, _| {
                room.added.turns.close(position);
                room.serve(user, position + 1);
            });
        }
        if has_changed {
            self.change_room(sale, |room, _| room.withdraw(claim.user));
            self.report_step(sale, user, VisitStep::Left, 0);
        }
        Ok(Outcome::Stored { has_changed })
    }

    /// Returns the id of a sale and the key of its room, if this user may wait in it. To buyers, a
    /// sale whose room is off has none. But the tickets that it has issued still work.
    pub(super) fn find_room(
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
    // The net thread has not checked the place against this room, because the room is new.
    ensure(claim.line_id == line_id, Refusal::StaleLine)?;
    let unknown_key = Refusal::BadTicket { fault: TicketFault::UnknownKey };
    ensure(claim.position != ClaimCommand::OTHER_LINE, unknown_key)
}

impl RoomCheck<'_> {
    /// The settings that the room of a sale has, if there is one, and those that a put gives it.
    pub(crate) fn changed_settings(
        &self,
        sale: u64,
        item: &PutLineItem,
    ) -> Result<(Option<LineSettings>, LineSettings), Refusal> {
        let now_ms = self.log.at_ms();
        let room = self.rooms.present.get(&sale);
        let old = room.map_or_else(LineSettings::default, LedgerRoom::settings);
        let new = item.change().settings(&old);
        check_room_settings(&new)?;
        if new.announcement != old.announcement {
            let until_ms = new.announcement.early_until_ms;
            if let Some(room) = room.filter(|room| room.state.listed_ms.is_some()) {
                return Err(Refusal::WrongLinePhase { phase: room.phase() });
            }
            let low = now_ms.saturating_add(1);
            let too_early =
                Refusal::out_of_range(RefusedField::EarlyUntilMs, until_ms, low, u64::MAX);
            ensure(!(1..=now_ms).contains(&until_ms), too_early)?;
        }
        Ok((room.map(LedgerRoom::settings), new))
    }
}
