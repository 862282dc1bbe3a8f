//! Answers a cart that wants to wait, by the table in "Entering, changing and leaving".

use sluice_ledger::command::ReserveCommand;
use sluice_protocol::text::TextFields;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::waiting::ListStep;
use sluice_protocol::{Answer, InvalidCause, Status};

use super::state::ModelWaitingCart;
use crate::model::applier::ModelApplier;
use crate::model::cart_plan::{KnownCart, SentCart};
use crate::model::drops::calendar::earlier_by;
use crate::model::order_keys::order_keys;
use crate::model::shop_state::{ShopState, named_items};

impl dyn ShopState + '_ {
    /// The answer to any request that is older than the entry of its cart.
    pub(in crate::model) fn outdated_by_entry(
        &self,
        request: &SentCart<'_>,
        cart: &KnownCart,
    ) -> Option<Answer> {
        let old = self.entry_of(cart).filter(|old| old.is_time == request.terms.is_time())?;
        let stamp = request.terms.stamp;
        let is_repeat = stamp == old.stamp && self.has_items(old, request);
        let row = old.stamped(cart.row);
        let outdated =
            Answer::cart_outdated(self.at(), row.sent_us).of_cart(row.number, 0, row.revision);
        ((1..=old.stamp).contains(&stamp) && !is_repeat).then_some(outdated)
    }

    /// The answer that changes nothing. The drop must need no tickets.
    pub(in crate::model) fn unlogged_entry_answer(
        &self,
        request: &SentCart<'_>,
        cart: &KnownCart,
    ) -> Option<Answer> {
        let mut new = match self.wanted_entry(request, cart) {
            Ok(new) => new,
            Err(refusal) => return Some(refusal),
        };
        if let Some(old) = self.entry_of(cart).filter(|old| self.is_unchanged(old, request)) {
            return (old.stamp == new.stamp && request.tag.is_none())
                .then(|| self.entry_answer(cart));
        }
        self.choose_list(&mut new)
            .err()
            .or_else(|| self.secret_refusal(request.texts[0].fields().keys))
            .or_else(|| self.buyer_refusal(&new))
    }

    fn entry_answer(&self, cart: &KnownCart) -> Answer {
        let entry = self.entry_of(cart).expect("it waits");
        self.waiting_answer(entry).of_cart(cart.number, 0, entry.stamped(cart.row).revision)
    }

    /// The cart that a request describes, in its old place if it has one.
    fn wanted_entry(
        &self,
        request: &SentCart<'_>,
        cart: &KnownCart,
    ) -> Result<ModelWaitingCart, Answer> {
        let ReserveCommand { product, user, quantity, .. } = request.items[0].reserve;
        let old = self.entry_of(cart);
        let unstamped = old.filter(|_| request.terms.stamp == 0);
        if old.is_some_and(|old| old.user != user) {
            return Err(InvalidCause::WaitingUser.answer(self.at(), 0));
        }
        let sent = request.texts[0].fields();
        let earlier = old.map_or(&[][..], |old| old.texts.fields().keys);
        let keys = order_keys(self, user, &[], sent.keys, earlier)?;
        let texts = TextFields { product: &[], keys: &keys, ..sent.without_trace() };
        Ok(ModelWaitingCart {
            list: old.map_or(0, |old| old.list),
            key: cart.key,
            user,
            product,
            quantity,
            texts: texts.into(),
            stamp: unstamped.map_or(request.terms.stamp, |old| old.stamp),
            is_time: unstamped.map_or(request.terms.is_time(), |old| old.is_time),
            lots: Vec::new(),
            sequence: old.map_or(0, |old| old.sequence),
            position: old.and_then(|old| old.position),
            room_place: old.map_or(0, |old| old.room_place),
        })
    }

    fn has_items(&self, old: &ModelWaitingCart, request: &SentCart<'_>) -> bool {
        let mut items = named_items(&request.items, request.texts);
        items.len() == 1 && self.take_items_of(old.product, &mut items) == u64::from(old.quantity)
    }

    pub(in crate::model) fn is_unchanged(
        &self,
        old: &ModelWaitingCart,
        request: &SentCart<'_>,
    ) -> bool {
        let sent = request.texts[0].fields();
        let stored = old.texts.fields();
        self.has_items(old, request)
            && sent.note == stored.note
            && sent.keys.iter().all(|key| stored.keys.contains(key))
    }

    /// Gives a cart its list and its lots. The error is a refusal.
    fn choose_list(&self, new: &mut ModelWaitingCart) -> Result<(), Answer> {
        let at = self.at();
        let drops = &self.access().drops;
        let product =
            self.product(new.product).ok_or(Answer::status_only(at, Status::UnknownProduct))?;
        let drop = drops.round_for(new.product, true).map(|round| drops.owner(round));
        let drop = drop
            .filter(|drop| drop.terms.list().is_some() && !product.is_capacity && !product.retired);
        let drop = drop.ok_or(Answer::status_only(at, Status::UnknownLine))?;
        let round = if drop.lets_in(new.user) { drop.front() } else { drop.round };
        let own = drops.lists.get(&new.list).filter(|it| it.name.drop == drops.drop_name(round));
        let round = own.map_or(round, |list| list.round);
        let list = drops.list_of(round).ok_or(Answer::closed(at, 0))?;
        if self.is_too_late(round, new.product) {
            return Err(Answer::closed(at, 0));
        }
        let lead_ms = drops.list_terms(round).opens_lead_ms;
        let opens_ms = earlier_by(drops.rounds[&round].opens_ms, lead_ms);
        if at.time_ms < opens_ms && new.list != list.view.id {
            return Err(Answer::not_open(at, opens_ms));
        }
        new.list = list.view.id;
        new.lots = new.texts.fields().keys.to_vec();
        new.lots.retain(|key| drop.terms.key_limits.iter().any(|it| it.kind == key.kind));
        Ok(())
    }

    fn buyer_refusal(&self, new: &ModelWaitingCart) -> Option<Answer> {
        let reason = match self.plan_of_offer(new).and_then(|it| it.unless_banned(self)) {
            Ok(plan) => plan.stock_reason(self, new.product),
            Err(refusal) => Some(refusal),
        };
        reason.filter(|it| it.status() != Some(Status::Insufficient)).or(self.lot_refusal(new))
    }

    /// The refusal if another cart has the lot of this one, or if the list has no space for it.
    fn lot_refusal(&self, new: &ModelWaitingCart) -> Option<Answer> {
        let list = &self.access().drops.lists[&new.list];
        let terms = &self.access().drops.owner(list.round).terms;
        let others: Vec<_> = list.carts.iter().filter(|it| it.key != new.key).collect();
        if others.iter().any(|it| it.user == new.user) {
            return Some(Answer::already_waiting(self.at()));
        }
        for key in &new.lots {
            if others.iter().any(|it| it.lots.contains(key)) {
                return Some(Answer::already_waiting(self.at()).with_key(key.kind));
            }
        }
        let is_full = others.len() >= terms.added.list.size as usize;
        (is_full && others.len() == list.carts.len()).then(|| Answer::list_full(self.at()))
    }
}

impl ModelApplier<'_> {
    /// The cart has neither a hold nor a sale. `Err` contains a refusal.
    pub(in crate::model) fn enter_list(
        &mut self,
        request: &SentCart<'_>,
        cart: &KnownCart,
    ) -> Result<Answer, Answer> {
        let mut new = self.shop().wanted_entry(request, cart)?;
        match self.shop().entry_of(cart) {
            Some(old) if self.shop().is_unchanged(old, request) => {
                let mut carts = self.list_mut(new.list).carts.iter_mut();
                let stored = carts.find(|it| it.key == new.key).expect("it waits");
                stored.stamp = new.stamp.saturating_add(request.tag.is_some().into());
                stored.is_time = new.is_time;
            }
            _ => {
                if self.is_outdated(new.product, request.texts[0].fields().product) {
                    return Err(Answer::busy(1));
                }
                self.shop().choose_list(&mut new)?;
                self.check_entry(&new)?;
                let old_len = self.shop().entry_of(cart).map(|old| old.texts.fields().note.len());
                if request.terms.lacks_list_memory()
                    && old_len < Some(new.texts.fields().note.len())
                {
                    return Err(Answer::list_full(self.at));
                }
                if old_len.is_none() {
                    self.end_wait(cart.key, ListStep::Withdrawn);
                }
                self.store_entry(new);
            }
        }
        Ok(self.shop().entry_answer(cart))
    }

    fn check_entry(&mut self, new: &ModelWaitingCart) -> Result<(), Answer> {
        let list = self.drops().lists[&new.list].clone();
        let sale = self.state.access.sales[&list.name.drop].clone();
        if sale.settings.requires_ticket && self.has_units_for(new, false) {
            if sale.pause.is_some() {
                return Err(Answer::paused(self.at));
            }
            self.defer_to_list(list.round)?;
            return Err(Answer::bad_ticket(self.at, TicketFault::Missing));
        }
        self.check_secret(new.texts.fields().keys)?;
        let by_limit = |it: &Self| {
            vec![
                it.shop().buyer_refusal(new).filter(|own| Some(*own) != it.shop().lot_refusal(new)),
            ]
        };
        if by_limit(self)[0].is_some_and(|it| it.status() == Some(Status::LimitReached))
            && self.state.first_due().is_some()
        {
            self.sweep_for(by_limit, |_| false)?;
            return self.check_entry(new);
        }
        self.shop().buyer_refusal(new).map_or(Ok(()), Err)?;
        if self.has_to_wait(new.product) {
            return Err(Answer::queueing());
        }
        Ok(())
    }
}
