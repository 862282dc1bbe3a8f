//! Adds carts to their lists, removes them, and serves the lists at the end of each entry.
//!
//! Each step of a cart has one event. Ranking, turns and last events each have a fixed amount in an
//! entry, so the draw or the end of a large list delays the offers of no other.

use std::collections::BTreeSet;

use sluice_protocol::definition::Definition;
use sluice_protocol::text::TextFields;
use sluice_protocol::waiting::ListStep;
use sluice_protocol::{ReservationId, Texts, UserId};

use super::Purchases;
use crate::rules::journal::TextSource;
use crate::state::lists::WaitingCart;
use crate::views::demand::CartDemand;
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::fault::mutant;
use crate::vocabulary::settings::{
    ENDED_CARTS_PER_ENTRY, LIST_TURNS_PER_ENTRY, RANKED_CARTS_PER_ENTRY,
};

impl Purchases<'_, '_> {
    /// Call it after the holds of the entry have expired.
    #[inline]
    pub(crate) fn serve_lists(&mut self) {
        self.lists.set_has_work(false);
        if self.lists.has_lists() && !self.market().are_lists_halted() {
            self.serve_each_list();
        }
        if self.lists.has_lists() || self.lists.undrawn_raffles() > 0 {
            self.lists.shut_undrawn_sales(self.log, self.drops, self.sales, self.stock);
        }
    }

    /// Call it before the claims of a room, which would get the units that this entry has freed.
    pub(crate) fn make_due_offers(&mut self) {
        for id in self.lists.ids() {
            self.make_offers(id);
        }
    }

    #[inline(never)]
    fn serve_each_list(&mut self) {
        let mut ranks_left = RANKED_CARTS_PER_ENTRY;
        let mut ends_left = ENDED_CARTS_PER_ENTRY;
        for id in self.lists.ids() {
            if self.lists.list(id).state.has_ended {
                self.dismiss_carts(id, &mut ends_left);
                continue;
            }
            self.draw_if_due(id);
            self.rank_carts(id, &mut ranks_left);
            self.recall_uncovered_offers(id);
            self.make_offers(id);
            let takes_entries = self.market().takes_entries(&self.lists.list(id).state);
            self.lists.set_inviting(id, takes_entries);
        }
        self.lists.set_has_work(
            ranks_left == 0 || ends_left == 0 || self.entry.list_turns == LIST_TURNS_PER_ENTRY,
        );
        while let Some(slot) = self.entry.unfitted_tiers.pop_first() {
            self.holds().fit_tiers(slot);
        }
    }

    fn draw_if_due(&mut self, id: u64) {
        let state = &self.lists.list(id).state;
        if state.drawn_key.is_none()
            && let Ok(mut key) = self.market().check_draw(state)
        {
            self.entry.effects.on_disclosure(&mut key);
            self.lists.draw(id, key, self.log.now_ms());
        }
    }

    fn rank_carts(&mut self, id: u64, left: &mut usize) {
        let list = self.lists.list(id);
        if !list.is_ordered()
            && let Some(draw) = list.state.draw()
        {
            *left -= self.lists.rank(id, *left, &draw);
        }
    }

    fn make_offers(&mut self, id: u64) {
        let list = self.lists.list(id);
        let may_serve = !list.state.has_ended && self.market().check_serving(list).is_ok();
        let is_offering = may_serve && !self.give_turns(id);
        self.lists.set_offering(id, is_offering);
    }

    /// Returns whether it has served each cart that fits.
    fn give_turns(&mut self, id: u64) -> bool {
        let list = self.lists.list(id);
        let with_position = |key| Some((list.queues.first_of(key)?.0, key));
        let mut fronts: BTreeSet<_> =
            self.market().likely_queues(list).filter_map(with_position).collect();
        mutant!(LargeCartBlocksList if fronts.len() < list.queues.keys().count() => return true);
        let mut demand = CartDemand::default();
        while let Some((_, key)) = fronts.pop_first() {
            // An offer frees no units, so this queue will not fit after the others either.
            if self.market().check_next(self.lists.list(id), key, &mut demand).is_err() {
                continue;
            }
            let (_, slot) = self.lists.list(id).queues.first_of(key).expect("no queue is empty");
            if self.entry.list_turns == LIST_TURNS_PER_ENTRY
                || self.give_turn(slot, &mut demand).is_err()
            {
                return false;
            }
            self.entry.list_turns += 1;
            let next = self.lists.list(id).queues.first_of(key);
            fronts.extend(next.map(|(position, _)| (position, key)));
        }
        true
    }

    /// Gives the carts of an ended list their events, but not faster than order systems read them.
    fn dismiss_carts(&mut self, id: u64, left: &mut usize) {
        let step = self.lists.list(id).state.last_step().expect("the list has ended");
        while let Some(slot) = self.lists.list(id).queues.first() {
            let product = self.stock.get(self.lists.get(slot).product).id;
            if *left == 0 || self.market().check_lag(product).is_err() {
                return;
            }
            self.end_wait(slot, step);
            *left -= 1;
        }
        self.lists.remove_list(id);
    }

    /// Stores a cart that has passed its checks, in place of the one in the slot `earlier`.
    /// Returns its slot.
    pub(crate) fn begin_wait(
        &mut self,
        mut cart: WaitingCart,
        texts: TextFields<'_>,
        earlier: Option<u32>,
    ) -> u32 {
        let before = earlier.map(|slot| self.take_cart(slot)).filter(|it| it.list == cart.list);
        cart.sequence = self.log.sequence() + 1;
        let visitors = self.room_check().late_visitors(&self.lists.list(cart.list).state);
        let step = self.lists.place(&mut cart, before, visitors);
        self.limits.adopt_secret(texts.keys);
        self.emit_step(&cart, step.detail(cart.list), texts);
        self.lists.insert(cart, texts)
    }

    /// Puts a cart before all others, unless it or its buyer has entered the list again.
    pub(super) fn wait_again(&mut self, mut cart: WaitingCart, texts: TextFields<'_>) {
        if self.lists.has_rival(&cart, texts.keys) {
            return;
        }
        cart.position = self.lists.list(cart.list).queues.front_position();
        self.emit_step(&cart, ListStep::Entered.detail(cart.list), texts);
        self.lists.insert(cart, texts);
    }

    /// Removes a cart without an offer. Returns the sequence of its event.
    pub(crate) fn end_wait(&mut self, slot: u32, cause: ListStep) -> u64 {
        let mut texts = self.lists.texts_of(slot);
        if cause == ListStep::Forgotten {
            texts = texts.without_person();
        }
        let texts = Texts::from(texts);
        let cart = self.take_cart(slot);
        let step = self.lists.list(cart.list).state.last_step().unwrap_or(cause);
        self.emit_step(&cart, step.detail(cart.list), texts.fields())
    }

    /// Removes a cart that has got the hold with this head.
    pub(crate) fn end_with_offer(&mut self, slot: u32, head: u32) {
        let payment = self.orders.texts().get(head).for_clients().payment;
        let texts = TextFields { payment, ..self.lists.texts_of(slot) };
        let texts = Texts::from(texts);
        let cart = self.take_cart(slot);
        self.lists.count_offer(cart.list);
        let detail = ListStep::Offered.detail(self.orders.get(head).time_ms);
        self.emit_step(&cart, detail, texts.fields());
        mutant!(CartOfferedTwice => self.emit_step(&cart, detail, texts.fields()));
    }

    /// Returns the number of the user's carts.
    pub(crate) fn forget_waiting_carts(&mut self, user: u64) -> u64 {
        let keys: Vec<_> = self.lists.of_user(user).map(|slot| self.lists.get(slot).key).collect();
        for key in &keys {
            let slot = self.lists.find(*key).expect("each cart has its own key");
            self.end_wait(slot, ListStep::Forgotten);
        }
        keys.len() as u64
    }

    /// No sink stores a `Joined`, so a catch-up needs a definition. The end of a list needs none,
    /// because a restored ledger ends it too.
    fn take_cart(&mut self, slot: u32) -> WaitingCart {
        let cart = *self.lists.get(slot);
        self.lists.remove(slot);
        if self.log.is_recording()
            && !self.lists.has_list_ended(&cart)
            && let Some(product) = self.product_for_event(&cart)
        {
            let ended = Definition::WaitEnded(cart.key.into());
            self.journal().announce(LedgerChange::TermsChanged, product, &ended);
        }
        cart
    }

    /// Returns the sequence of the event, or 0 if all products are retired.
    fn emit_step(&mut self, cart: &WaitingCart, detail: u64, own: TextFields<'_>) -> u64 {
        let Some(product) = self.product_for_event(cart) else { return 0 };
        let fields = (UserId(cart.user), cart.quantity.into(), ReservationId(0));
        let change = LedgerChange::Joined { line_id: detail };
        let round = self.lists.list(cart.list).state.label.clone();
        let texts = TextFields { round: &round, ..own };
        self.journal().emit(change, product, fields, TextSource::Buyer(&texts))
    }

    /// A retired product has had its last event.
    fn product_for_event(&self, cart: &WaitingCart) -> Option<u32> {
        let own = Some(cart.product).filter(|slot| !self.stock.get(*slot).is_retired());
        own.or_else(|| self.stock.newest_product())
    }
}
