//! Answers the claims of a line.

use sluice_ledger::command::{ClaimCommand, WishCommand};
use sluice_ledger::settings::SWEEP_RETRY_MS;
use sluice_protocol::limits::QUANTITY_MAX;
use sluice_protocol::line::order::places_between;
use sluice_protocol::line::{WaitStage, WishObstacle};
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, RefusedField, Status};

use super::access::ModelSale;
use super::applier::ModelApplier;
use super::line_state::{ModelLine, ModelPromise, ModelWish, REACTION_MS};

impl ModelApplier<'_> {
    /// Checks the place of a claim, takes its user back, and lets `decide` answer.
    pub(super) fn present(
        &mut self,
        claim: &ClaimCommand,
        decide: impl Fn(&mut Self) -> Result<Answer, Answer>,
    ) -> Result<Answer, Answer> {
        let ClaimCommand { name, user, tier, position, .. } = *claim;
        let (_, line) = self.line_for_user(name, user)?;
        self.check_own_place(line, claim)?;
        self.learn_of_place(claim);
        let line = &self.state.lines[&name];
        if line.has_passed(tier, position)
            && line.known_position(user).is_none()
            && !self.is_turn_over(line, user, tier, position)
        {
            let seen_ms = line.stepped_ms;
            self.line_mut(name).keep_place(*claim, seen_ms);
        }
        let (Ok(answer) | Err(answer)) = decide(self);
        let has_stepped = answer.status() == Some(Status::Queueing) && self.skip_wave(claim);
        let line = self.line_mut(name);
        line.turns.unseen.remove(&user);
        if has_stepped && line.has_ticket(user) { decide(self) } else { Ok(answer) }
    }

    pub(super) fn claim(&mut self, claim: &ClaimCommand) -> Result<Answer, Answer> {
        let ClaimCommand { name, user, tier, position, quantity, .. } = *claim;
        let (sale, line) = self.line_for_user(name, user)?;

        self.check_range(RefusedField::Quantity, quantity.into(), 1..=QUANTITY_MAX.into())?;
        if may_apply(line, claim) {
            if self.is_list_first(name) {
                return Err(Answer::busy(SWEEP_RETRY_MS));
            }
            let (units, now_ms) = (self.units_of_claim(sale, line, claim)?, self.at.time_ms);
            let stock =
                if has_shortlists(line) { line.last_stock.clone() } else { self.stock_of(name) };
            self.line_mut(name).withdraw(user);
            if !stock.is_shut {
                let applicant = ModelPromise { user, tier, position, units, latest_ms: None };
                self.line_mut(name).add_applicant(applicant, &stock, now_ms);
            }
        } else if let Some(kept) = line.wish(user).map(|wish| wish.command.claim)
            && is_passed(line, &kept)
        {
            let units = self.units_of_claim(sale, line, &ClaimCommand { quantity, ..kept })?;
            let mut line = line.clone();
            let wish = ModelWish::without_items(kept, units as u32, line.stepped_ms);
            self.add_wish(&mut line, wish);
            if line.progress_mut(kept.tier).spare_units > 0 && may_begin_wave(&line) {
                line.begin_wave(self.at.time_ms);
            }
            *self.line_mut(name) = line;
        }
        Ok(self.standing(&self.state.lines[&name], claim, false))
    }

    /// The units that a plain claim asks for. In a large sale, the best products decide first.
    pub(super) fn units_of_claim(
        &self,
        sale: &ModelSale,
        line: &ModelLine,
        &ClaimCommand { user, tier, quantity, .. }: &ClaimCommand,
    ) -> Result<u64, Answer> {
        let claimable = |ids| self.claimable_units((sale, ids), (user, tier), quantity.into());
        let all = self.unclosed_products(sale);
        if !has_shortlists(line) {
            return claimable(&all);
        }
        let of_best = claimable(&line.last_stock.shortlists[&tier]);
        let is_at_limit =
            (1..=self.shop().sale_units(sale, user)).contains(&sale.per_user_limit.into());
        if is_at_limit { of_best } else { of_best.or(claimable(&all)) }
    }

    pub(super) fn wish(&mut self, mut command: WishCommand) -> Result<Answer, Answer> {
        let WishCommand { claim, wanted } = command;
        let (sale, line) = self.line_for_user(claim.name, claim.user)?;

        let quantities: Vec<u64> = wanted.items().map(|(_, units)| units.into()).collect();
        let sum: u64 = quantities.iter().sum();
        for units in quantities.into_iter().chain([sum]) {
            self.check_range(RefusedField::Quantity, units, 1..=QUANTITY_MAX.into())?;
        }
        self.check_range(RefusedField::Quantity, claim.quantity.into(), 1..=sum)?;
        let earlier = line.wish(claim.user);
        let ticket = line.promise(claim.user).filter(|it| it.latest_ms.is_some());
        match earlier {
            Some(it) => {
                command.claim = ClaimCommand { quantity: claim.quantity, ..it.command.claim }
            }
            None if let Some(ticket) = ticket => command.claim.tier = ticket.tier,
            None if may_apply(line, &claim) => {}
            None => return Ok(self.standing(line, &claim, false)),
        }
        let poll_ms = (line.public.settings.wave_ms / 4).min(5000);
        let refusal =
            if !wanted.items().all(|(product, _)| self.state.access.is_sold_by(sale, product.0)) {
                Some(Answer::wish_blocked(WishObstacle::NotInSale, poll_ms))
            } else {
                let is_too_much = self.units_within_limits(sale, &command) < claim.quantity.into();
                is_too_much.then(|| Answer::limit_reached(self.at, 0, 0))
            };
        if let Some(refusal) = refusal {
            if ticket.is_none() {
                let seen_ms = line.stepped_ms;
                self.line_mut(claim.name).keep_place(command.claim, seen_ms);
            }
            return Err(refusal);
        }
        if let Some(&ModelPromise { tier, units, latest_ms: Some(latest_ms), .. }) = ticket {
            let (units, taken) = self.exchanged_units(sale, &command, units);
            if units < claim.quantity.into() {
                return Ok(Answer::wish_blocked(WishObstacle::OtherTicket, poll_ms));
            }
            self.line_mut(claim.name).named.insert(claim.user, taken);
            return Ok(Answer::admitted(self.at, claim.line_id, tier, units as u32, latest_ms));
        }
        let (is_overtaken, mut line) = (is_passed(line, &command.claim), line.clone());
        let wish = ModelWish { command, seen_ms: line.stepped_ms, is_overtaken };
        let obstacle = self.list_wish(&mut line, sale, wish);
        if obstacle.is_none() && may_begin_wave(&line) {
            line.begin_wave(self.at.time_ms);
        }
        let standing = self.standing(&line, &claim, true);
        *self.line_mut(claim.name) = line;
        Ok(obstacle.map_or(standing, |obstacle| Answer::wish_blocked(obstacle, poll_ms)))
    }

    fn check_own_place(&self, line: &ModelLine, claim: &ClaimCommand) -> Result<(), Answer> {
        self.check_place_of(line, claim)?;
        if line.is_void(claim.user, claim.position) {
            return Err(Answer::bad_ticket(self.at, TicketFault::WrongUser));
        }
        let is_spent = line.turns.is_spent(claim.user, claim.position)
            && line.promise(claim.user).is_none()
            && line.known_position(claim.user) != Some(claim.position);
        if is_spent { Err(Answer::status_only(self.at, Status::PlacePassed)) } else { Ok(()) }
    }

    /// The answer that tells a user where the place stands.
    fn standing(&self, line: &ModelLine, claim: &ClaimCommand, has_wished: bool) -> Answer {
        let (view, position) = (&line.public, claim.position);
        let poll_ms = (view.settings.wave_ms / 4).min(1000);
        let Some(own) = view.tier(claim.tier).filter(|_| line.is_drawn()) else {
            return Answer::waiting_in_line(WaitStage::BeforeDraw, 0, poll_ms);
        };
        let counted = view.tiers.iter().filter(|it| it.tier == claim.tier || it.called_below > 0);
        let ahead = counted.map(|it| places_between(it.passed_below, position, view.crowd)).max();
        let ahead = ahead.unwrap_or(0);
        match line.promise(claim.user) {
            Some(&ModelPromise { tier, units, latest_ms: Some(latest_ms), .. }) => {
                Answer::admitted(self.at, view.id, tier, units as u32, latest_ms)
            }
            promise if promise.is_some() || has_wished => {
                let ends_ms = line.wave.ends_ms.unwrap_or(0);
                let most_ms =
                    if self.can_skip_wave(line, claim) { poll_ms.into() } else { REACTION_MS };
                let wait_ms = ends_ms.saturating_sub(self.at.time_ms).min(most_ms) as u32;
                Answer::waiting_in_line(WaitStage::Applicant, ahead, wait_ms.max(poll_ms / 2))
            }
            _ if position < own.passed_below && line.wish(claim.user).is_none() => {
                Answer::status_only(self.at, Status::PlacePassed)
            }
            _ => Answer::waiting_in_line(WaitStage::NotCalled, ahead, poll_ms),
        }
    }
}

/// Whether the place is called, and its user has no promise.
fn may_apply(line: &ModelLine, claim: &ClaimCommand) -> bool {
    let called = line.public.tier(claim.tier).map_or(0..0, |it| it.passed_below..it.called_below);
    line.is_drawn() && called.contains(&claim.position) && line.promise(claim.user).is_none()
}

fn is_passed(line: &ModelLine, claim: &ClaimCommand) -> bool {
    line.public.tier(claim.tier).is_some_and(|it| claim.position < it.passed_below)
}

fn may_begin_wave(line: &ModelLine) -> bool {
    !line.is_paused && line.wave.opens_ms <= line.stepped_ms
}

/// Whether the last step has listed the best products for each tier.
pub(super) fn has_shortlists(line: &ModelLine) -> bool {
    line.last_stock.shortlists.len() == line.public.tiers.len()
}
