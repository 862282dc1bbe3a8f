//! Orders and exchanges by staff (`docs/reference/deals.md`). They have no round and no tier.

use std::collections::BTreeMap;

use sluice_ledger::command::BasketCommand;
use sluice_protocol::ReservationState::Confirmed;
use sluice_protocol::deal::Binding;
use sluice_protocol::drops::NO_QUOTA;
use sluice_protocol::replacement::ReplaceItem;
use sluice_protocol::text::{BuyerKey, TextFields};
use sluice_protocol::{Answer, InvalidCause, Status, Texts};

use super::access::ProductOffer;
use super::applier::ModelApplier;
use super::line_state::UnitsByProduct;
use super::order_keys::order_keys;
use super::order_plan::{OldUnits, OrderPlan, sum_units};
use super::replacements::basket_item;
use super::shop_state::{NamedItem, ShopState};

impl OrderPlan {
    /// What a product offers to staff: its units, without times and quotas.
    pub(super) fn staff_offer(&self, shop: &dyn ShopState, id: u64) -> Option<ProductOffer> {
        let (drops, product) = (&shop.access().drops, shop.product(id)?);
        let mut offer = ProductOffer::new(shop.offer(id, 0)?.product, None, &[], 0, 0);
        (offer.opens_ms, offer.closes_ms) = (0, 0);
        offer = offer.unless_capacity(product);
        let mut offered = drops.all.values().filter_map(|drop| drop.offers.get(&id));
        if product.is_capacity && offered.any(|it| it.quota != NO_QUOTA) {
            (offer.product.terms.unlimited, offer.product.sealed) = (false, false);
            return Some(offer.with_free(0));
        }
        let own = sum_units(&self.old.freed, |it| it.product == id);
        let wanted = sum_units(&self.lines, |it| it.product == id);
        offer.free += own;
        if product.terms.unlimited || offer.free < wanted {
            return Some(offer);
        }
        let shelf = self.shelf_before(shop, id);
        let kept = |round| shelf.kept(id, round, |drop| drop.terms.added.keeps_back);
        let present = shop.present_round(id);
        let mut promised: u64 =
            shop.access().all_sales().map(|sale| shop.room_units(sale, (id, 0), None)).sum();
        if present.is_some_and(|round| drops.is_running(round)) {
            promised += shop.selling_offer(id, 0)?.set_aside;
        }
        let common = offer.free.saturating_sub(shop.offer(id, 0)?.set_aside);
        let lacking = self.staff_lacks.as_ref()?.get(&id).filter(|units| **units > 0);
        for (most, binds) in [
            (common, Binding::SetAside),
            (common.saturating_sub(kept(None)), Binding::Kept),
            (common.saturating_sub(kept(present) + promised), Binding::SetAside),
            (lacking.map_or(common, |units| wanted.saturating_sub(*units)), Binding::SetAside),
        ] {
            offer.withhold(offer.free.saturating_sub(most.max(own)), binds);
        }
        Some(offer)
    }
}

impl ModelApplier<'_> {
    /// Returns the answer to each item. `Err` contains the answer to all of them.
    pub(super) fn place_staff_order(
        &mut self,
        items: &[ReplaceItem],
        texts: &[Texts],
    ) -> Result<Vec<Answer>, Answer> {
        let (id, sent) = (items[0].line.id().0, texts[0].fields());
        let invalid = InvalidCause::ReplacementItems.answer(self.at, items.len() as u64);
        let user = items[0].recipient().ok_or(invalid)?.0;
        let named = self.returned_items(&Vec::from_iter(items.iter().map(|it| it.line)), texts)?;
        if named.is_empty() || !items.iter().all(ReplaceItem::is_new_line) || !sent.keys.is_empty()
        {
            return Err(invalid);
        }
        self.check_staff_id(id, sent.id, user, &named)?;
        self.texts = TextFields { id: sent.id, ..TextFields::NONE }.into();
        let basket: Vec<_> = named.iter().map(|it| basket_item(id, user, it.0, it.2)).collect();
        let plan = self.staff_plan(&basket, &[], OldUnits::default())?.unless_banned(self.shop());
        let mut plan = plan.map_err(|banned| self.refuse_return(id, banned))?;
        if let Some(reason) = self.first_reason(&mut plan, &basket)? {
            self.refuse_return(id, reason);
            return Ok(plan.refusals(self.shop(), &basket).expect("an item fails"));
        }
        let texts =
            TextFields { id: sent.id, user: sent.user, payment: sent.payment, ..TextFields::NONE };
        self.hold_lines(&plan, &basket, &texts.into())?;
        Ok(vec![Answer::done(self.at, self.end_hold(id, Confirmed, 0)); items.len()])
    }

    /// Its lines are in no sale, because they need no ticket and ignore a pause.
    pub(super) fn staff_plan(
        &self,
        items: &[BasketCommand],
        given: &[BuyerKey],
        mut old: OldUnits,
    ) -> Result<OrderPlan, Answer> {
        old.keys.retain(|key| key.period_start_ms().is_none());
        let mut plan = OrderPlan::of_items(self.shop(), items, old)?;
        plan.lines.iter_mut().for_each(|line| line.sale = None);
        plan.keys = order_keys(self.shop(), plan.user, &plan.lines, given, &plan.old.keys)?;
        plan.staff_lacks = Some(BTreeMap::new());
        Ok(plan)
    }

    /// Why the new order of a replacement or of staff fails after a sweep. The error is `Busy`.
    pub(super) fn first_reason(
        &mut self,
        plan: &mut OrderPlan,
        items: &[BasketCommand],
    ) -> Result<Option<Answer>, Answer> {
        self.count_staff_lacks(plan);
        self.sweep_for(
            |it| plan.reasons(it.shop(), items),
            |it| plan.meets_promise(it.shop(), items),
        )?;
        self.count_staff_lacks(plan);
        Ok(plan.reasons(self.shop(), items).into_iter().flatten().next())
    }

    /// Takes one product after the other from the stock of each line.
    fn count_staff_lacks(&mut self, plan: &mut OrderPlan) {
        if plan.staff_lacks.is_none() {
            return;
        }
        let mut lacks = BTreeMap::new();
        for sale in Vec::from_iter(self.state.access.all_sales().cloned()) {
            let mut taken = UnitsByProduct::new();
            let mut before = 0;
            for id in plan.lines.iter().map(|line| line.product) {
                taken.extend(
                    self.shop().product(id).map(|_| ((id, 0), plan.growth(|it| it.product == id))),
                );
                let after = self.deficit_after(sale.clone(), &taken, false);
                let most = lacks.entry(id).or_insert(0);
                *most = after.saturating_sub(before).max(*most);
                before = after;
            }
        }
        plan.staff_lacks = Some(lacks);
    }

    /// `Err` contains the answer to a repeat, or to an id that cannot be used.
    fn check_staff_id(
        &self,
        id: u128,
        name: &[u8],
        user: u64,
        named: &[NamedItem<'_>],
    ) -> Result<(), Answer> {
        let shop = self.shop();
        let conflict = Answer::status_only(self.at, Status::IdConflict);
        if shop.record(id).is_some_and(|record| self.state.is_other_text(&record, name)) {
            return Err(conflict);
        }
        let Some(lines) = shop.lasting_lines(id) else { return self.check_unsold_id(id) };
        let (first_id, first) = lines[0];
        let is_repeat = self.state.texts(first.texts).staff_reason().is_some()
            && (first_id, first.user) == (id, user)
            && shop.are_same_lines(&lines, named.to_vec());
        Err(if is_repeat { shop.outcome_of_lines(&lines) } else { conflict })
    }
}
