//! Stores and removes waiting carts. Each step has its event.

use sluice_ledger::settings::ENDED_CARTS_PER_ENTRY;
use sluice_protocol::definition::Definition;
use sluice_protocol::event::EventKind;
use sluice_protocol::line::order::late_position;
use sluice_protocol::text::TextFields;
use sluice_protocol::waiting::ListStep;

use super::state::ModelWaitingCart;
use crate::model::applier::ModelApplier;

impl ModelApplier<'_> {
    /// Returns the sequence of the event. `None` if no list has this cart.
    pub(in crate::model) fn end_wait(&mut self, key: u128, step: ListStep) -> Option<u64> {
        let mut cart = self.take_from_list(key)?;
        if step == ListStep::Forgotten {
            cart.texts = cart.texts.fields().without_person().into();
        }
        let step = self.drops().lists[&cart.list].ending.unwrap_or(step);
        Some(self.record_step(&cart, step.detail(cart.list), &[]))
    }

    /// Returns the number of carts.
    pub(in crate::model) fn forget_waiting_carts(&mut self, user: u64) -> u64 {
        let own = self.drops().listed_carts().filter(|it| it.user == user);
        let keys = Vec::from_iter(own.map(|it| it.key));
        keys.iter().filter_map(|key| self.end_wait(*key, ListStep::Forgotten)).count() as u64
    }

    /// Returns whether the cart has waited before the lost event with this sequence.
    pub(in crate::model) fn repeat_wait_end(&mut self, key: u128, sequence: u64) -> bool {
        let is_older =
            self.drops().listed_carts().any(|it| it.key == key && it.sequence < sequence);
        is_older && self.take_from_list(key).is_some()
    }

    pub(super) fn take_from_list(&mut self, key: u128) -> Option<ModelWaitingCart> {
        let cart = self.drops().listed_carts().find(|it| it.key == key)?.clone();
        if self.state.records_catalogue && self.drops().lists[&cart.list].ending.is_none() {
            let ended = Definition::WaitEnded(key.into());
            self.record_change(EventKind::TermsChanged, self.named_product(&cart), &ended);
        }
        self.list_mut(cart.list).carts.retain(|it| it.key != key);
        Some(cart)
    }

    pub(super) fn store_entry(&mut self, mut new: ModelWaitingCart) {
        let is_change = self.take_from_list(new.key).is_some_and(|old| old.list == new.list);
        let view = &self.drops().lists[&new.list].view;
        let keeps_place = is_change && view.ordering_key.is_none();
        let step = match view.root {
            _ if is_change => ListStep::Changed,
            None => ListStep::EnteredRaffle,
            Some(_) => ListStep::Entered,
        };
        self.take_key_units(new.texts.fields().keys, new.product, 0);
        let sequence = self.record_step(&new, step.detail(new.list), &[]);
        let room_place = self.place_of_late_cart(new.list);
        let list = self.list_mut(new.list);
        if step == ListStep::EnteredRaffle {
            if list.raffle_users.is_empty() {
                list.view.first_sequence = sequence;
            }
            list.raffle_users.push(new.user);
            list.view.early_joins += 1;
            list.view.last_sequence = sequence;
            (new.position, new.room_place) = (None, 0);
        } else if !keeps_place {
            list.view.late_joins += 1;
            new.position = Some(late_position(list.view.late_joins));
            new.room_place = room_place;
        }
        list.carts.push(ModelWaitingCart { sequence, ..new });
    }

    /// `told` counts the carts that have got their last events in this entry.
    pub(super) fn tell_losers(&mut self, id: u64, told: &mut usize) {
        let mut carts = self.drops().lists[&id].carts.clone();
        carts.sort_by_key(|it| {
            Some((self.state.products[&it.product].creation_order, it.quantity, it.position?))
        });
        for cart in carts {
            if *told == ENDED_CARTS_PER_ENTRY || self.has_to_wait(cart.product) {
                return;
            }
            self.end_wait(cart.key, ListStep::Lost);
            *told += 1;
        }
        self.drops_mut().lists.remove(&id);
    }

    pub(super) fn record_step(
        &mut self,
        cart: &ModelWaitingCart,
        detail: u64,
        payment: &[u8],
    ) -> u64 {
        let round = &self.drops().lists[&cart.list].name.to_text();
        let texts = TextFields { round, payment, ..cart.texts.fields() }.into();
        let sent = std::mem::replace(&mut self.texts, texts);
        let product = self.named_product(cart);
        let numbers = (cart.quantity.into(), detail);
        let sequence = self.record_event(EventKind::Joined, product, (0, cart.user), numbers);
        self.texts = sent;
        sequence
    }

    fn named_product(&self, cart: &ModelWaitingCart) -> u64 {
        let is_retired = self.state.products[&cart.product].retired;
        self.newest_product().filter(|_| is_retired).unwrap_or(cart.product)
    }
}
