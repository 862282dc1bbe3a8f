//! Finds the earliest cart that fits, and makes its offer.

use sluice_ledger::command::{BasketCommand, ReserveCommand, TicketVerdict};
use sluice_ledger::settings::LIST_TURNS_PER_ENTRY;
use sluice_protocol::cart::{cart_order_id, split_cart_order_id};
use sluice_protocol::drops::NEVER;
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::TextFields;
use sluice_protocol::waiting::ListStep;
use sluice_protocol::{Answer, Status};

use super::state::{ModelList, ModelWaitingCart};
use crate::model::applier::ModelApplier;
use crate::model::cart_plan::KnownCart;
use crate::model::cart_rows::ModelCart;
use crate::model::drops::state::RoundId;
use crate::model::order_keys::order_keys;
use crate::model::order_plan::{OldUnits, OrderPlan};
use crate::model::record::RecordKind;
use crate::model::shop_state::ShopState;

/// A request that must let the offers pass is repeated after this many milliseconds.
const DEFERRED_MS: u32 = 20;

impl ModelWaitingCart {
    pub(super) fn name(&self) -> &str {
        split_cart_order_id(self.texts.fields().id).expect("the request was valid").0
    }

    fn order_id(&self, number: u16) -> u128 {
        if number == 1 { self.key } else { cart_order_id(self.name(), number).id().0 }
    }

    fn items(&self, id: u128) -> [BasketCommand; 1] {
        let Self { product, user, quantity, .. } = *self;
        let ticket = TicketVerdict::Absent;
        [ReserveCommand { id, product, user, quantity, ticket, hold_ms: None }.into()]
    }
}

impl dyn ShopState + '_ {
    pub(super) fn known_cart(&self, cart: &ModelWaitingCart) -> KnownCart {
        self.search_cart(1, |it| cart.order_id(it)).expect("no test uses up a cart")
    }

    /// Whether a product has closed.
    pub(super) fn is_too_late(&self, round: RoundId, product: u64) -> bool {
        let drops = &self.access().drops;
        let offer = self.offer_of_round(Some(round), product, 0).expect("the product exists");
        let from_ms =
            self.at().time_ms.max(if offer.opens_ms == NEVER { 0 } else { offer.opens_ms });
        offer.closed_answer(self.at()).is_some()
            || ((1..=from_ms).contains(&offer.closes_ms) && !drops.rounds[&round].name.is_trial)
    }

    /// The lines are in no sale, because they need no ticket.
    pub(super) fn plan_of_offer(&self, cart: &ModelWaitingCart) -> Result<OrderPlan, Answer> {
        let mut plan = OrderPlan::of_items(self, &cart.items(0), OldUnits::default())?;
        plan.asking = Some(vec![cart.product]);
        plan.choose_rounds(self);
        // During a trial, the products have its round.
        let present = plan.lines[0].round;
        for line in &mut plan.lines {
            line.sale = None;
            if line.round == present {
                line.round = Some(self.access().drops.lists[&cart.list].round);
            }
        }
        plan.keys = order_keys(self, cart.user, &plan.lines, cart.texts.fields().keys, &[])?;
        Ok(plan)
    }
}

impl ModelApplier<'_> {
    /// Call it at the end of an entry, after its holds have expired.
    pub(in crate::model) fn serve_lists(&mut self) {
        if self.changed.pauses_lines {
            return;
        }
        let mut ranked = 0;
        let mut told = 0;
        for id in Vec::from_iter(self.drops().lists.keys().copied()) {
            if self.drops().lists[&id].ending.is_some() {
                self.tell_losers(id, &mut told);
                continue;
            }
            self.draw_if_due(id);
            self.rank_carts(id, &mut ranked);
            self.recall_uncovered_offers(id);
            self.give_turns(id);
        }
    }

    /// Call it before the claims of a room.
    pub(in crate::model) fn make_offers(&mut self) {
        for id in Vec::from_iter(self.drops().live_lists().map(|list| list.view.id)) {
            self.give_turns(id);
        }
    }

    /// The error is `Busy`, if the plan takes further units of a round whose offers are due.
    pub(in crate::model) fn defer_to_lists(&mut self, plan: &OrderPlan) -> Result<(), Answer> {
        let growing = plan.lines.iter().filter(|line| plan.growth(|it| it.is_like(line)) > 0);
        growing.filter_map(|line| line.round).try_for_each(|round| self.defer_to_list(round))
    }

    /// Whether a late payment must leave these parts to a paused list. The error is `Busy`.
    pub(in crate::model) fn are_kept_for_carts(
        &mut self,
        parts: &[(u64, u8, u64)],
    ) -> Result<bool, Answer> {
        for (product, ..) in parts {
            if let Some(round) = self.shop().present_round(*product)
                && let Err(busy) = self.defer_to_list(round)
            {
                let sale = &self.state.access.sales[&self.drops().drop_name(round)];
                return if sale.pause.is_some() { Ok(true) } else { Err(busy) };
            }
        }
        Ok(false)
    }

    /// Whether the room of a sale must stand still.
    pub(in crate::model) fn is_list_first(&self, name: SaleName) -> bool {
        let list = self.drops().all.get(&name).and_then(|drop| self.started_list(drop.front()));
        list.is_some_and(|list| list.is_offering || !list.is_ranked())
    }

    pub(super) fn defer_to_list(&mut self, round: RoundId) -> Result<(), Answer> {
        if self.are_offers_due(round) { Err(Answer::busy(DEFERRED_MS)) } else { Ok(()) }
    }

    fn fits(&mut self, cart: &ModelWaitingCart) -> bool {
        self.has_units_for(cart, true) && !self.awaits_visitors(cart)
    }

    /// With `ignores_wishes`, only tickets and applicants keep units from the cart.
    pub(super) fn has_units_for(&mut self, cart: &ModelWaitingCart, ignores_wishes: bool) -> bool {
        let shop = self.shop();
        let round = self.drops().lists[&cart.list].round;
        let Ok(plan) = shop.plan_of_offer(cart) else { return false };
        let offer = plan.offer(shop, cart.product).expect("the product exists");
        if shop.present_round(cart.product) != Some(round)
            || self.at.time_ms < offer.opens_ms
            || shop.is_too_late(round, cart.product)
            || plan.foreign_part(shop, &plan.lines[0]).is_some()
            || plan.most_units(shop, cart.product).is_some_and(|most| most < cart.quantity.into())
        {
            return false;
        }
        let contested = plan.lines.iter().filter(|it| self.is_contested(it.round, it.product));
        let parts = Vec::from_iter(contested.map(|it| (it.product, 0, it.units)));
        let name = self.drops().drop_name(round);
        let wishes =
            self.state.lines.get(&name).filter(|_| ignores_wishes).map(|it| it.wishes.clone());
        if wishes.is_some() {
            self.line_mut(name).wishes.clear();
        }
        let is_promised = self.are_units_promised(&parts);
        if let Some(wishes) = wishes {
            self.line_mut(name).wishes = wishes;
        }
        !is_promised
    }

    pub(super) fn started_list(&self, round: RoundId) -> Option<&ModelList> {
        let list = self.drops().list_of(round).filter(|list| !list.carts.is_empty())?;
        (self.drops().rounds[&round].opens_ms <= self.at.time_ms).then_some(list)
    }

    fn are_offers_due(&mut self, round: RoundId) -> bool {
        let Some(list) = self.started_list(round) else { return false };
        let id = list.view.id;
        !list.is_ranked() || self.first_fitting(id).is_some()
    }

    fn first_fitting(&mut self, id: u64) -> Option<ModelWaitingCart> {
        let list = self.drops().lists[&id].clone();
        let mut carts = Vec::from_iter(&list.carts);
        carts.sort_by_key(|it| it.position);
        carts.into_iter().find(|cart| self.fits(cart)).cloned()
    }

    fn give_turns(&mut self, id: u64) {
        let list = self.drops().lists[&id].clone();
        let is_paused = self.state.access.sales[&list.name.drop].pause.is_some();
        let may_serve = list.is_ranked() && !is_paused && !self.changed.pauses_lines;
        if may_serve {
            while self.list_turns < LIST_TURNS_PER_ENTRY
                && let Some(cart) = self.first_fitting(id)
                && self.give_turn(&cart)
            {
                self.list_turns += 1;
            }
        }
        if (may_serve && self.are_offers_due(list.round)) != list.is_offering {
            self.list_mut(id).is_offering = !list.is_offering;
        }
    }

    /// Returns false if the list must wait.
    fn give_turn(&mut self, cart: &ModelWaitingCart) -> bool {
        let shop = self.shop();
        let known = shop.known_cart(cart);
        let plan = shop.plan_of_offer(cart).expect("the cart fits");
        if plan.lines.iter().any(|line| self.has_to_wait(line.product)) {
            return false;
        }
        if shop.entry_of(&known).is_none() {
            return self.end_wait(cart.key, ListStep::Withdrawn).is_some();
        }
        let Ok(plan) = plan.unless_banned(shop) else {
            return self.end_wait(cart.key, ListStep::Banned).is_some();
        };
        if let Some(reason) = plan.stock_reason(shop, cart.product) {
            assert_eq!(reason.status(), Some(Status::LimitReached), "the cart fits");
            return self.state.first_due().is_none()
                && self.end_wait(cart.key, ListStep::LimitReached).is_some();
        }
        if self.check_space(plan.records() + usize::from(!known.is_stored)).is_some() {
            return false;
        }
        self.make_offer(cart, &known, plan);
        true
    }

    fn make_offer(&mut self, cart: &ModelWaitingCart, known: &KnownCart, mut plan: OrderPlan) {
        let now_ms = self.at.time_ms;
        let round = self.drops().lists[&cart.list].round;
        let answer_ms = u64::from(self.drops().list_terms(round).answer_ms);
        let mut shared = self.new_record(RecordKind::Reservation, 0, cart.user, 0);
        shared.began_ms = now_ms;
        shared.deadline_ms = now_ms + answer_ms;
        if self.drops().rounds[&round].name.is_trial {
            shared.deadline_ms = shared.deadline_ms.min(self.drops().rounds[&round].closes_ms);
        }
        shared.is_final = self.forbids_late_confirms(&plan);
        plan.purchase = Some((cart.key, known.number));
        let order = cart.order_id(known.number);
        let name = format!("{}#{}", cart.name(), known.number);
        let texts = TextFields { id: name.as_bytes(), ..cart.texts.fields() }.into();
        self.store_lines(&plan, &cart.items(order), &texts, shared);
        let row = ModelCart {
            number: known.number,
            revision: known.row.revision.saturating_add(1),
            changed_ms: now_ms,
            is_emptied: false,
            ..known.row
        };
        self.move_cart_on(known, cart.stamped(row), order);
        self.record_mut(order).notes.is_offer = true;
        self.record_mut(order).notes.awaits_answer = true;
        for (id, line) in self.shop().lines(order) {
            self.move_deadline(id, line);
        }

        let reference = self.state.texts(self.state.records[&order].texts).payment.to_vec();
        self.take_from_list(cart.key);
        self.list_mut(cart.list).view.issued += 1;
        self.record_step(cart, ListStep::Offered.detail(shared.deadline_ms), &reference);
    }
}
