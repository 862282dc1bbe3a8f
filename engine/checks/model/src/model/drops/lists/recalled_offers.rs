//! Takes back the offers for which a count has found no units.

use sluice_ledger::settings::LIST_TURNS_PER_ENTRY;
use sluice_protocol::ReservationState::Cancelled;
use sluice_protocol::cart::{cart_order_id, split_cart_order_id};
use sluice_protocol::line::order::EARLY_END;
use sluice_protocol::stock::REASON_SHORTFALL;
use sluice_protocol::text::TextFields;
use sluice_protocol::waiting::ListStep;

use super::state::ModelWaitingCart;
use crate::model::applier::ModelApplier;

impl ModelApplier<'_> {
    pub(super) fn recall_uncovered_offers(&mut self, id: u64) {
        let list = &self.drops().lists[&id];
        if !list.is_ranked() || self.format < 7 {
            return;
        }
        let mut products = Vec::from_iter(self.drops().owner(list.round).offers.keys().copied());
        products.sort_by_key(|product| self.state.products[product].creation_order);
        for product in products {
            while self.list_turns < LIST_TURNS_PER_ENTRY
                && let Some(offer) = self.last_uncovered_offer(id, product)
            {
                self.recall_offer(id, offer);
                self.list_turns += 1;
            }
        }
    }

    fn last_uncovered_offer(&self, list: u64, product: u64) -> Option<u128> {
        let round = Some(self.drops().lists[&list].round);
        let mut offers = Vec::new();
        for (.., id) in &self.state.holds_by_deadline {
            let line = &self.state.records[id];
            let (first, hold) = self.shop().lines(*id)[0];
            if line.product == product
                && hold.notes.awaits_answer
                && self.drops().round_of(&hold) == round
            {
                let is_unanswered = hold.deadline_ms > self.state.cutoff_ms
                    && hold.link.is_none_or(|link| link.version == 1)
                    && !hold.notes.has_had_notice;
                offers.push((line.sequence, u64::from(line.quantity), first, is_unanswered));
            }
        }
        let stock = &self.state.products[&product];
        let offered: u64 = offers.iter().map(|it| it.1).sum();
        let last = offers.into_iter().filter(|it| it.3).max()?;
        (offered + stock.shortfall > stock.held).then_some(last.2)
    }

    fn recall_offer(&mut self, id: u64, offer: u128) {
        let hold = self.state.records[&offer];
        let stored = sluice_protocol::Texts::from(self.state.texts(hold.texts));
        self.end_hold(offer, Cancelled, REASON_SHORTFALL);

        let TextFields { id: order, user, note, keys, .. } = stored.fields();
        let first = cart_order_id(split_cart_order_id(order).expect("it is of a cart").0, 1);
        let keys = Vec::from_iter(keys.iter().copied().filter(|it| it.period_start_ms().is_none()));
        let list = &self.drops().lists[&id];
        let limits = &self.drops().owner(list.round).terms.key_limits;
        let mut lots = keys.clone();
        lots.retain(|key| limits.iter().any(|it| it.kind == key.kind));
        let is_rival = |it: &ModelWaitingCart| {
            it.user == hold.user || it.lots.iter().any(|lot| lots.contains(lot))
        };
        if list.carts.iter().any(is_rival)
            || self.drops().listed_carts().any(|it| it.key == first.id().0)
        {
            return;
        }
        let front = list.carts.iter().filter_map(|it| it.position).fold(EARLY_END, u64::min);
        let name = first.text().expect("a cart has a name").as_bytes();
        let mut cart = ModelWaitingCart {
            list: id,
            key: first.id().0,
            user: hold.user,
            product: hold.product,
            quantity: hold.quantity,
            texts: TextFields { id: name, user, note, keys: &keys, ..TextFields::NONE }.into(),
            stamp: 0,
            is_time: false,
            lots,
            sequence: 0,
            position: Some(front.saturating_sub(1)),
            room_place: 0,
        };
        cart.sequence = self.record_step(&cart, ListStep::Entered.detail(id), &[]);
        self.list_mut(id).carts.push(cart);
    }
}
