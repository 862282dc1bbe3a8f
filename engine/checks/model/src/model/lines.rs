//! Executes the commands about lines.
//!
//! Deliberately not here: the state of a line (`line_state`), its waves (`line_waves`), and its
//! units (`line_supply`).

use std::sync::Arc;

use sluice_ledger::command::{BindCommand, ClaimCommand, LineCommand, ReserveCommand};
use sluice_ledger::settings::SWEEP_RETRY_MS;
use sluice_protocol::ban::BanTerms;
use sluice_protocol::event::EventKind;
use sluice_protocol::limits::{
    BEACON_GAP_MS_MIN, LINE_PERIOD_MS_MAX, LINE_PERIOD_MS_MIN, SALE_NAME_MAX,
};
use sluice_protocol::line::{
    BeaconValueItem, JoinLineItem, JoinOnceItem, LineSettings, PutLineItem,
};
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, InvalidCause, RefusedField, Status};

use super::access::ModelSale;
use super::applier::ModelApplier;
use super::line_state::ModelLine;
use super::line_stock::LineStock;
use crate::line_request::LoggedLineCommand;

impl ModelApplier<'_> {
    /// Advances the lines. Call it before the commands of an entry.
    pub(super) fn step_lines(&mut self) {
        let now_ms = self.at.time_ms;
        let due = self.state.lines.iter().filter(|(_, line)| line.is_step_due(now_ms));
        for name in due.map(|(name, _)| *name).collect::<Vec<_>>() {
            self.step_line(name);
        }
    }

    pub(super) fn step_line(&mut self, name: SaleName) {
        let (stock, mut line) = (self.stock_of(name), self.state.lines[&name].clone());
        let sale = &self.state.access.sales[&name];
        line.step(&stock, self.at.time_ms, |line| self.grant_wishes(line, sale, &stock));
        *self.line_mut(name) = line;
    }

    /// Lets the lines of changed sales announce their new start. Call it after the commands.
    pub(super) fn announce_starts(&mut self) {
        for name in self.changed.sales.clone() {
            if self.state.lines.get(&name).is_some_and(|line| !line.is_drawn()) {
                let start_ms = self.stock_of(name).start_ms.max(self.at.time_ms + 1);
                self.line_mut(name).public.start_ms = start_ms;
            }
        }
    }

    pub(super) fn apply_line_command(&mut self, command: &LoggedLineCommand) -> Answer {
        let (Ok(answer) | Err(answer)) = match command {
            LoggedLineCommand::Change(change) => {
                self.admit_line_command(change).and_then(|()| self.change_line(change))
            }
            LoggedLineCommand::Join(item) => self.join_line(item, false),
            LoggedLineCommand::JoinOnce(it) if self.added_room(it.join.name).restricts_joins() => {
                Err(InvalidCause::OlderDoor.answer(self.at, 0))
            }
            LoggedLineCommand::JoinOnce(item) => self.join_line_once(item, false),
            LoggedLineCommand::JoinAtDoor(item) => self.join_at_door(item),
            LoggedLineCommand::Claim(claim) => self.present(claim, |it| it.claim(claim)),
            LoggedLineCommand::Wish(wish) => self.present(&wish.claim, |it| it.wish(*wish)),
            LoggedLineCommand::Leave(claim) => self.leave_line(claim),
            LoggedLineCommand::Bind(command) => self.bind_ticket(command),
            LoggedLineCommand::Move(command) => self.move_place(command),
        };
        self.changed.line_commands.push((*command, answer));
        answer
    }

    /// The refusal if the line of a sale has no ticket for a reservation.
    pub(super) fn line_refusal(
        &self,
        sale: Option<SaleName>,
        item: &ReserveCommand,
        tier: u8,
    ) -> Option<Answer> {
        let line = self.state.lines.get(&sale?)?;
        let ticket = line.promise(item.user).filter(|it| it.latest_ms.is_some() && it.tier == tier);
        let fault = match ticket {
            _ if self.is_room_off(line.public.name) => return None,
            None => TicketFault::NotAdmitted,
            Some(ticket) if ticket.units < item.quantity.into() => TicketFault::TooManyUnits,
            Some(_) => return None,
        };
        Some(Answer::bad_ticket(self.at, fault))
    }

    /// The refusal if the line keeps the free units of a reservation for other users.
    pub(super) fn promise_refusal(&self, item: &ReserveCommand, tier: u8) -> Option<Answer> {
        let sale =
            self.state.access.selling_sale_of(item.product).filter(|it| !it.is_room_off())?;
        self.takes_kept_units(sale, (item.product, tier), item.quantity.into(), Some(item.user))
            .then(|| Answer::bad_ticket(self.at, TicketFault::TooManyUnits))
    }

    /// Ends the ticket with which a user has reserved, if the product's sale has a line.
    pub(super) fn use_line_ticket(&mut self, product: u64, user: u64) {
        if let Some(sale) = self.state.access.selling_sale_of(product) {
            self.use_ticket_of(sale.name, user);
        }
    }

    pub(super) fn use_ticket_of(&mut self, sale: SaleName, user: u64) {
        if let Some(line) = self.state.lines.get_mut(&sale) {
            let has_ticket = line.promise(user).is_some_and(|it| it.latest_ms.is_some());
            line.public.used += u64::from(has_ticket);
            line.end_promise(user);
        }
    }

    fn change_line(&mut self, command: &LineCommand) -> Result<Answer, Answer> {
        let name = command.name();
        if self.state.access.sale(name).is_none() {
            return Err(Answer::status_only(self.at, Status::UnknownSale));
        }
        let is_drop = self.drops().all.contains_key(&name);
        let has_changed = match command {
            LineCommand::Put(item) => {
                let done = match is_drop {
                    true => self.put_drop_room(item)?,
                    false => Answer::done_without_event(self.at, self.put_line(item)?),
                };
                return Ok(self.after_room_is_on(name, done));
            }
            LineCommand::Remove(_) if is_drop => return self.remove_drop_room(name),
            LineCommand::Outage(item) => self.report_outage(item)?,
            LineCommand::BanAddress(item) => self.ban_address(item)?,
            LineCommand::BeaconValue(item) => self.put_beacon_value(item)?,
            LineCommand::Remove(_) => {
                self.sale_mut(name).line_secret = None;
                let had_line = self.state.lines.remove(&name).is_some();
                if had_line {
                    self.record_sale_change(name);
                }
                had_line
            }
        };
        Ok(Answer::done_without_event(self.at, has_changed))
    }

    /// Returns whether the line is new or has changed.
    fn put_line(&mut self, item: &PutLineItem) -> Result<bool, Answer> {
        let (name, now_ms) = (item.name, self.at.time_ms);
        let before = self.state.lines.get(&name).map(ModelLine::view);
        let old = before.as_ref().map(|view| view.settings);
        let new = item.change().settings(&old.unwrap_or_default());
        self.check_line_settings(&new)?;
        if new.announcement != old.unwrap_or_default().announcement {
            if let Some(view) = before.filter(|view| view.root.is_some()) {
                return Err(Answer::wrong_phase(self.at, view.phase));
            }
            if let until_ms @ 1.. = new.announcement.early_until_ms {
                self.check_range(RefusedField::EarlyUntilMs, until_ms, now_ms + 1..=u64::MAX)?;
            }
        }
        if old.is_none() {
            let (signing, ordering) = (item.signing_key.0, item.ordering_key.0);
            if signing == ordering || signing == [0; 32] || ordering == [0; 32] {
                return Err(Answer::invalid(self.at, RefusedField::KeySecret, 0, 1, u64::MAX));
            }
            self.state.sales_and_lines_made += 1;
            let line = ModelLine::new(self.state.sales_and_lines_made, item, now_ms);
            self.state.lines.insert(name, line);
            self.changed.sales.insert(name);
            let sale = self.sale_mut(name);
            (sale.line_secret, sale.settings.requires_ticket) = (Some(signing), true);
            self.record_sale_change(name);
        }
        self.line_mut(name).change_settings(new);
        self.step_line(name);
        Ok(old != Some(new))
    }

    pub(super) fn check_line_settings(&self, settings: &LineSettings) -> Result<(), Answer> {
        let periods = LINE_PERIOD_MS_MIN.into()..=LINE_PERIOD_MS_MAX.into();
        let rate = settings.rate_per_minute.into();
        self.check_range(RefusedField::LineRate, rate, 1..=u32::MAX.into())?;
        self.check_range(RefusedField::WaveMs, settings.wave_ms.into(), periods.clone())?;
        self.check_range(RefusedField::TicketMs, settings.ticket_ms.into(), periods)?;
        let Some(beacon) = settings.announcement.beacon else { return Ok(()) };
        let (is_named, until_ms) = (beacon.source.is_valid(), settings.announcement.early_until_ms);
        self.check_range(RefusedField::BeaconSource, is_named.into(), 1..=SALE_NAME_MAX as u64)?;
        self.check_range(RefusedField::EarlyUntilMs, until_ms, 1..=u64::MAX)?;
        let times = until_ms.saturating_add(BEACON_GAP_MS_MIN)..=u64::MAX;
        self.check_range(RefusedField::BeaconMs, beacon.time_ms, times)
    }

    /// Returns whether the value has changed.
    fn put_beacon_value(&mut self, item: &BeaconValueItem) -> Result<bool, Answer> {
        if let Some(result) = self.put_list_beacon(item) {
            return result;
        }
        let ids = self.drops().all.get(&item.name).into_iter().flat_map(|drop| drop.line_ids());
        let meant = ids
            .map(|id| self.state.line_with_id(id))
            .find(|it| !it.is_drawn() || it.public.beacon_value == Some(item.value));
        let view = meant.unwrap_or(self.existing_line(item.name)?).view();
        let has_beacon = view.settings.announcement.beacon.is_some();
        self.check_range(RefusedField::BeaconSource, has_beacon.into(), 1..=SALE_NAME_MAX as u64)?;
        if view.beacon_value == Some(item.value) {
            return Ok(false);
        }
        if view.root.is_none() || view.ordering_key.is_some() {
            return Err(Answer::wrong_phase(self.at, view.phase));
        }
        self.state.line_with_id_mut(view.id).public.beacon_value = Some(item.value);
        Ok(true)
    }

    pub(super) fn join_line_once(
        &mut self,
        once: &JoinOnceItem,
        has_place: bool,
    ) -> Result<Answer, Answer> {
        let item = &once.join;
        let user = item.user().0;
        let all = self.state.lines.values().chain(self.state.later_lines.values());
        let mut own = all.filter(|line| line.public.name == item.name);
        if own.any(|line| {
            line.moved.contains_key(&user)
                || line.turns.served.get(&user).is_some_and(|it| once.since_ms() <= it.1)
        }) {
            return Err(Answer::status_only(self.at, Status::PlacePassed));
        }
        self.join_line(item, has_place)
    }

    fn join_line(&mut self, item: &JoinLineItem, has_place: bool) -> Result<Answer, Answer> {
        let (name, user, at) = (item.name, item.user().0, self.at);
        let (sale, line) = self.line_for_user(name, user)?;
        let product = sale.products.iter().copied().find(|id| !self.state.products[id].retired);
        let product = product.ok_or(Answer::closed(at, 0))?;
        if sale.is_drop {
            return Ok(self.join_draws(item, product, has_place));
        }
        Ok(self.enter_line(line.public.id, item, product))
    }

    /// Adds a user to the line with this id. The event names `product`.
    pub(super) fn enter_line(&mut self, id: u64, item: &JoinLineItem, product: u64) -> Answer {
        let (user, tier) = (item.user().0, item.tier);
        let line = self.state.line_with_id_mut(id);
        let is_new_tier = line.public.tier(tier).is_none();
        if is_new_tier {
            line.add_tier(tier);
        }
        if line.public.root.is_some() {
            line.note_new_place(user, line.end());
            line.public.late_joins += 1;
            let joined = Answer::joined_line(self.at, id, line.public.late_joins, true);
            if line.is_drawn() {
                self.call_last_place(item.name, tier, is_new_tier);
            }
            return joined;
        }
        let sequence = self.record_event(EventKind::Joined, product, (0, user), (0, id));
        let line = self.state.line_with_id_mut(id);
        line.list_user(user, tier, sequence);
        Answer::joined_line(self.at, id, line.public.early_joins, false)
    }

    fn leave_line(&mut self, claim: &ClaimCommand) -> Result<Answer, Answer> {
        let line = self.existing_line(claim.name)?;
        if self.state.later_lines.contains_key(&claim.line_id) {
            return Ok(Answer::done_without_event(self.at, false));
        }
        self.check_place_of(line, claim)?;
        if line.is_drawn() && claim.position == ClaimCommand::BEFORE_DRAW {
            return Err(Answer::busy(SWEEP_RETRY_MS));
        }
        let is_known = line.promise(claim.user).is_some_and(|it| it.position == claim.position)
            || line.wish(claim.user).is_some_and(|it| it.rank().0 == claim.position);
        if line.has_passed(claim.tier, claim.position) && !line.is_void(claim.user, claim.position)
        {
            let line = self.line_mut(claim.name);
            line.serve(claim.user, claim.position + 1);
            line.turns.settle(|it| it.position == claim.position);
        }
        if is_known {
            self.line_mut(claim.name).withdraw(claim.user);
        }
        Ok(Answer::done_without_event(self.at, is_known))
    }

    fn bind_ticket(&mut self, command: &BindCommand) -> Result<Answer, Answer> {
        let BindCommand { name, line_id, owner, user } = *command;
        let line = self.existing_line(name)?;
        match line.has_ticket(owner) || line.has_ticket(user) {
            true => self.line_on_or_off(name, user)?,
            false => self.line_for_user(name, user)?,
        };
        if line_id != line.public.id {
            return Err(Answer::busy(SWEEP_RETRY_MS));
        }
        let ticket_of = |user| line.promise(user).and_then(|it| Some((*it, it.latest_ms?)));
        let (ticket, latest_ms) = ticket_of(user)
            .or(ticket_of(owner))
            .ok_or(Answer::bad_ticket(self.at, TicketFault::NotAdmitted))?;
        if ticket.user != user {
            self.record_ticket_move(name, owner, user);
            let line = self.line_mut(name);
            line.withdraw(user);
            line.promises.iter_mut().filter(|it| it.user == owner).for_each(|it| it.user = user);
            if let Some(units) = line.named.remove(&owner) {
                line.named.insert(user, units);
            }
        }
        Ok(Answer::admitted(self.at, line_id, ticket.tier, ticket.units as u32, latest_ms))
    }

    pub(super) fn check_place_of(
        &self,
        line: &ModelLine,
        claim: &ClaimCommand,
    ) -> Result<(), Answer> {
        match claim.position {
            _ if claim.line_id != line.public.id => Err(Answer::busy(SWEEP_RETRY_MS)),
            ClaimCommand::OTHER_LINE => Err(Answer::bad_ticket(self.at, TicketFault::UnknownKey)),
            _ => Ok(()),
        }
    }

    /// A sale and its line, or the refusal if this user may not wait in it.
    pub(super) fn line_for_user(
        &self,
        name: SaleName,
        user: u64,
    ) -> Result<(&ModelSale, &ModelLine), Answer> {
        if self.is_room_off(name) {
            return Err(Answer::status_only(self.at, Status::UnknownLine));
        }
        self.line_on_or_off(name, user)
    }

    fn line_on_or_off(
        &self,
        name: SaleName,
        user: u64,
    ) -> Result<(&ModelSale, &ModelLine), Answer> {
        let (line, sale) = (self.existing_line(name)?, &self.state.access.sales[&name]);
        if let Some(ban) = self.state.access.ban(user, self.at.time_ms) {
            return Err(Answer::banned(self.at, &ban));
        }
        if (1..=self.at.time_ms).contains(&sale.settings.closes_ms) {
            return Err(Answer::closed(self.at, sale.settings.closes_ms));
        }
        if self.is_guest_banned(name, user) {
            let ban = BanTerms { until_ms: 0, reason: 0, cancels_holds: false };
            return Err(Answer::banned(self.at, &ban));
        }
        Ok((sale, line))
    }

    pub(super) fn existing_line(&self, name: SaleName) -> Result<&ModelLine, Answer> {
        self.state.lines.get(&name).ok_or(Answer::status_only(self.at, Status::UnknownLine))
    }

    pub(super) fn stock_of(&self, name: SaleName) -> LineStock {
        self.line_stock(&self.state.lines[&name], &self.state.access.sales[&name])
    }

    pub(super) fn line_mut(&mut self, name: SaleName) -> &mut ModelLine {
        self.state.lines.get_mut(&name).expect("the sale has a line")
    }

    pub(super) fn sale_mut(&mut self, name: SaleName) -> &mut ModelSale {
        Arc::make_mut(&mut self.state.access).sales.get_mut(&name).expect("the sale exists")
    }
}
