//! The turns of carts (`docs/reference/line.md`). Their deadlines are on the clock of their line.

use sluice_ledger::command::{BasketCommand, TicketVerdict};
use sluice_protocol::ReservationState::{Confirmed, Held};
use sluice_protocol::deal::Binding;
use sluice_protocol::definition::Definition;
use sluice_protocol::event::EventKind;
use sluice_protocol::line::{LinePhase, TurnBegun, TurnStage};
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, DropRound};

use super::access::earlier;
use super::applier::ModelApplier;
use super::cart_plan::KnownCart;
use super::checkout_case::TurnCase;
use super::line_state::{MILLION, ModelLine, ModelPromise, UnitsByProduct};
use super::order_plan::{OrderPlan, parts, refusal_answers};
use super::shop_state::ShopState;

/// How long after its end a line remembers a turn.
const REMEMBERED_MS: u64 = 86_400_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ModelCartTurn {
    cart: u128,
    pub(super) holder: u64,
    tier: u8,
    ends_ms: u64,
}

/// A turn in which a request takes its units.
#[derive(Clone, Copy, Debug)]
pub(super) struct PlannedTurn {
    pub(super) holder: u64,
    tier: u8,
    /// The further units that the ticket covers which begins the turn. 0 if it runs already.
    pub(super) with_ticket: u64,
    pub(super) beyond_ticket: u64,
}

/// The turns and the promises of a line at one index.
#[derive(Clone, Debug)]
pub(super) struct RoomTurns {
    pub(super) name: SaleName,
    pub(super) turns: Vec<ModelCartTurn>,
    pub(super) promises: Vec<ModelPromise>,
    /// `None` after the end of the round.
    clock_ms: Option<u64>,
    lost_ms: u64,
}

impl RoomTurns {
    pub(super) fn of(line: &ModelLine) -> Self {
        Self {
            name: line.public.name,
            turns: line.cart_turns.clone(),
            promises: line.promises.clone(),
            clock_ms: (line.public.phase != LinePhase::Closed).then(|| line.clock_ms()),
            lost_ms: line.lost_ms,
        }
    }

    /// The answer to QueryTurn. Holds are due until `cutoff_ms`.
    pub(super) fn stage(
        &self,
        shop: &dyn ShopState,
        user: u64,
        cutoff_ms: u64,
    ) -> (TurnStage, u64) {
        if let Some(latest_ms) = self.ticket(user).and_then(|it| it.latest_ms) {
            return (TurnStage::Ticket, latest_ms);
        }
        let Some(turn) = self.turns.iter().find(|it| it.holder == user) else {
            return (TurnStage::None, 0);
        };
        match shop.referred_cart(turn.cart).last().map(|lines| lines[0].1) {
            Some(order) if order.state == Confirmed => (TurnStage::Paid, order.ended_ms),
            _ if self.running(turn.cart).is_some() => {
                (TurnStage::Shopping, self.end_ms(shop, turn))
            }
            Some(order) if order.state == Held && cutoff_ms < order.deadline_ms => {
                (TurnStage::Holding, order.deadline_ms)
            }
            _ => (TurnStage::Over, self.end_ms(shop, turn)),
        }
    }

    pub(super) fn is_shopping(&self, shop: &dyn ShopState, user: u64) -> bool {
        self.stage(shop, user, 0).0 == TurnStage::Shopping
    }

    fn ticket(&self, user: u64) -> Option<&ModelPromise> {
        self.promises.iter().find(|it| it.user == user && it.latest_ms.is_some())
    }

    fn running(&self, cart: u128) -> Option<&ModelCartTurn> {
        let clock_ms = self.clock_ms?;
        self.turns.iter().find(|it| it.cart == cart && clock_ms <= it.ends_ms)
    }

    fn end_ms(&self, shop: &dyn ShopState, turn: &ModelCartTurn) -> u64 {
        earlier(turn.ends_ms + self.lost_ms, shop.access().sales[&self.name].settings.closes_ms)
    }
}

impl dyn ShopState + '_ {
    /// When the first running turn of a cart ends. 0 if it has none.
    pub(super) fn turn_end_ms(&self, cart: u128) -> u64 {
        let rooms = self.access().drops.all.keys().filter_map(|name| self.room_turns(*name));
        rooms.filter_map(|room| Some(room.end_ms(self, room.running(cart)?))).min().unwrap_or(0)
    }
}

impl OrderPlan {
    /// Finds the turns that a cart has or begins. Its items get the verdicts that follow from them.
    pub(super) fn find_turns(
        &mut self,
        shop: &dyn ShopState,
        cart: &KnownCart,
        items: &mut [BasketCommand],
    ) {
        for BasketCommand { reserve: item, .. } in items {
            let sale = self.line(item.product).and_then(|line| line.sale);
            let Some(room) = sale.and_then(|name| shop.room_turns(name)) else { continue };
            let holder = shop.ticket_holder(sale, self.user);
            let further = self.ticket_units(sale);
            let ticket = room.ticket(holder).filter(|it| {
                item.ticket == TicketVerdict::Valid(it.tier)
                    && further > 0
                    && shop.access().turn_ms(room.name) > 0
            });
            let new = ticket.map(|it| (holder, it.tier, further.min(it.units)));
            let running = room.running(cart.key).filter(|_| cart.is_unpaid());
            if let Some((holder, tier, with_ticket)) =
                new.or(running.map(|it| (it.holder, it.tier, 0)))
            {
                let turn =
                    PlannedTurn { holder, tier, with_ticket, beyond_ticket: further - with_ticket };
                let turn = self.turns.entry(room.name).or_insert(turn);
                if turn.with_ticket == 0 {
                    item.ticket = TicketVerdict::Valid(turn.tier);
                }
            } else if item.ticket != TicketVerdict::Absent
                && room.is_shopping(shop, holder)
                && !shop.access().sales[&room.name].is_room_off()
            {
                item.ticket = TicketVerdict::Invalid(TicketFault::WrongReservation as u8);
            }
        }
    }

    /// The products and the units by which a turn exceeds its ticket, the last item first.
    pub(super) fn beyond_ticket(&self, shop: &dyn ShopState, sale: SaleName) -> Vec<(u64, u64)> {
        let mut left = self.turns[&sale].beyond_ticket;
        let mut found = Vec::new();
        for line in self.lines.iter().rev().filter(|it| it.sale == Some(sale) && !it.is_drawn) {
            let units =
                self.beyond(&self.old.lines, |it| it.is_like(line) && !it.is_drawn).min(left);
            if units > 0 && self.most_units(shop, line.product).is_some() {
                found.push((line.product, units));
                left -= units;
            }
        }
        found
    }

    /// The answers if the promises of a line would lack units because of this product.
    pub(super) fn turn_refusals(
        &self,
        shop: &dyn ShopState,
        items: &[BasketCommand],
        product: u64,
        lacking: u64,
    ) -> Option<Vec<Answer>> {
        let free = self.line(product)?.units.saturating_sub(lacking);
        let most = self.most_units(shop, product)?;
        let mut offer = self.offer(shop, product)?.with_free(most);
        offer.withhold(most - free, Binding::SetAside);
        let refusal = self
            .with_binding(offer.insufficient_answer(shop.at()), &offer)
            .with_free_units(Some(free));
        let reasons = items.iter().map(|it| (it.reserve.product == product).then_some(refusal));
        refusal_answers(&reasons.collect::<Vec<_>>())
    }
}

impl ModelLine {
    pub(super) fn forget_old_cart_turns(&mut self) {
        let clock_ms = self.clock_ms();
        self.cart_turns.retain(|it| clock_ms <= it.ends_ms + REMEMBERED_MS);
    }

    /// Takes over the clock, the turns and the fetched tickets of a presale.
    pub(super) fn follow_presale(&mut self, presale: &Self) {
        self.stepped_ms = presale.stepped_ms;
        self.lost_ms = presale.lost_ms;
        self.is_paused = presale.is_paused;
        self.cart_turns.clone_from(&presale.cart_turns);
        let latest_ms = Some(self.stepped_ms + 3 * u64::from(self.public.settings.ticket_ms));
        let tickets = presale.promises.iter().filter(|it| it.latest_ms.is_some());
        for ticket in tickets.filter(|it| !presale.turns.unseen.contains_key(&it.user)) {
            if self.public.tier(ticket.tier).is_none() {
                self.add_uncalled_tier(ticket.tier);
                let progress = self.progress_mut(ticket.tier);
                (progress.passed_below, progress.called_below) = (0, 0);
                progress.turnout_ppm = MILLION as u32;
            }
            self.promises.push(ModelPromise { position: 0, latest_ms, ..*ticket });
            self.named.extend(presale.named.get(&ticket.user).map(|it| (ticket.user, it.clone())));
            self.public.issued += 1;
        }
    }
}

impl ModelApplier<'_> {
    /// The answers if a turn would take units that are promised to others. Nothing else must
    /// refuse the plan.
    pub(super) fn guard_promises(
        &mut self,
        plan: &OrderPlan,
        items: &[BasketCommand],
    ) -> Option<Vec<Answer>> {
        for name in plan.turns.keys() {
            let further = plan.beyond_ticket(self.shop(), *name);
            let mut taken = UnitsByProduct::new();
            for (product, units) in &further {
                for (id, each) in parts(self.shop(), *product) {
                    *taken.entry((id, plan.line(id)?.tier)).or_default() += units * each;
                }
            }
            let lacking = self.further_deficit(self.state.access.sales[name].clone(), &taken);
            if lacking > 0 {
                self.note_turn(TurnCase::PromiseKept, true);
                self.note_turn(TurnCase::PromisedPartKept, taken.len() > further.len());
                return plan.turn_refusals(self.shop(), items, further[0].0, lacking);
            }
        }
        None
    }

    /// Call it when a cart has got the lines of a plan.
    pub(super) fn begin_turns(&mut self, plan: &OrderPlan, cart: &KnownCart) {
        for line in self.state.lines.values_mut().filter(|_| !cart.is_unpaid()) {
            line.cart_turns.retain(|it| it.cart != cart.key);
        }
        let mut turns = plan.turns.clone();
        self.note_turn(TurnCase::InTwoRooms, turns.len() > 1);
        for line in &plan.lines {
            let Some((name, turn)) = line.sale.and_then(|it| turns.remove_entry(&it)) else {
                continue;
            };
            if turn.with_ticket == 0 {
                self.note_turn(TurnCase::Grown, turn.beyond_ticket > 0 && cart.is_kept);
                self.note_turn(TurnCase::FilledAgain, !cart.is_kept);
                self.note_turn(TurnCase::OtherUser, turn.holder != plan.user);
                continue;
            }
            self.note_turn(TurnCase::BegunBeyondTicket, turn.beyond_ticket > 0);
            let begun = TurnBegun::new(cart.key.into(), turn.holder.into(), turn.tier);
            self.begin_turn(name, &begun);
            if let Some(round) =
                self.drops().front_name(name).filter(|_| self.state.records_admissions)
            {
                self.record_change(
                    EventKind::TermsChanged,
                    line.product,
                    &Definition::Turn(begun, round),
                );
            }
        }
    }

    /// Returns whether the round of a lost turn still has its line.
    pub(super) fn repeat_turn(&mut self, begun: &TurnBegun, round: DropRound) -> bool {
        let has_line = self.drops().front_name(round.drop) == Some(round)
            && self.state.lines.contains_key(&round.drop);
        if has_line {
            self.begin_turn(round.drop, begun);
            self.note_turn(TurnCase::TakenOver, true);
        }
        has_line
    }

    pub(super) fn note_turn(&mut self, case: TurnCase, has_occurred: bool) {
        self.changed.turn_cases.extend(has_occurred.then_some(case));
    }

    fn begin_turn(&mut self, name: SaleName, begun: &TurnBegun) {
        let (cart, holder) = (begun.cart().0, begun.holder().0);
        let length_ms = self.state.access.turn_ms(name);
        let line = self.line_mut(name);
        let ends_ms = line.clock_ms() + length_ms;
        line.cart_turns.retain(|it| it.cart != cart && it.holder != holder);
        line.cart_turns.push(ModelCartTurn { cart, holder, tier: begun.tier, ends_ms });
    }
}

impl ModelApplier<'_> {
    /// Whether another user has come through a room with a tier that the hold with this id, or its
    /// turn, would give to the user of the plan.
    pub(super) fn takes_tier_of_other(&self, plan: &OrderPlan, id: u128) -> bool {
        let has_room = |name| self.drops().all.get(name).is_some_and(|it| it.terms.room.is_some());
        let owner = self.shop().lines(id).first().map(|line| line.1.user);
        let with_tier = plan.lines.iter().filter(|line| line.tier != 0 && !line.is_drawn);
        let mut sales = with_tier.filter_map(|line| line.sale.as_ref()).filter(|it| has_room(*it));
        !self.state.restore.is_paused
            && sales.any(|name| {
                let is_held = plan.old.lines.iter().any(|line| line.sale == Some(*name));
                let is_shopping = plan.turns.get(name).is_some_and(|turn| turn.with_ticket == 0);
                let giver = if is_held { owner } else { plan.last_user.filter(|_| is_shopping) };
                giver.is_some_and(|user| user != plan.user)
            })
    }
}
