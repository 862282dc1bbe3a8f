//! What buyers and staff read about lists. Each answer has a limited size.

use sluice_protocol::cart::split_cart_order_id;
use sluice_protocol::drops::{
    ListDemand, ListObstacle, ListSummary, SHOWN_CARTS_MAX, WaitingCartView,
};
use sluice_protocol::line::{LineReply, LineView};
use sluice_protocol::response::{ReservationReply, ReservationView};
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{Answer, ReservationId};

use crate::borders::Ledger;
use crate::state::lists::CartList;
use crate::views::demand::CartDemand;

/// Before the draw, a read looks for the carts of a product among this many of the oldest.
const SEARCHED_CARTS_MAX: usize = 65_536;

impl Ledger {
    /// The number of drops that sell nothing, because their raffles are not drawn.
    pub fn undrawn_raffles(&self) -> u64 {
        self.lists.undrawn_raffles() as u64
    }

    /// The number of offers whose events a consumer has left unread for a minute.
    pub fn unread_offers(&self) -> u64 {
        self.lists.unread_offers
    }

    /// The reply to QueryCart, if the cart waits.
    pub(crate) fn waiting_reply(
        &self,
        key: ReservationId,
    ) -> Option<(Vec<ReservationReply>, TextList)> {
        let slot = self.lists.find(key.0).filter(|slot| self.is_waiting(*slot))?;
        let cart = self.lists.get(slot);
        let product = self.stock.get(cart.product);
        let view = ReservationView {
            id: key,
            product: product.id.into(),
            user: cart.user.into(),
            quantity: cart.quantity.into(),
            reason: 0,
            sequence: cart.sequence,
            deadline_ms: 0,
            ended_ms: 0,
        };
        let answer =
            Answer::cart_waits(self.log.position(), cart.sequence, self.lists.ahead_of(cart));
        let round = &self.lists.list(cart.list).state.label;
        let mut texts = TextList::new();
        texts.set(0, TextFields { product: product.name(), round, ..self.lists.texts_of(slot) });
        Some((vec![(answer, Some(view)).into()], texts))
    }

    /// The draw of a round's list, unless this has ended.
    pub(crate) fn list_draw(&self, round: u32) -> Option<LineView> {
        let state = &self.lists.of_round(round)?.state;
        Some(state.view(self.drops.get(state.sale)?.secret.as_ref()))
    }

    pub(crate) fn list_draws(&self) -> impl Iterator<Item = LineView> {
        self.lists.open_rounds().filter_map(|round| self.list_draw(round))
    }

    pub(crate) fn list_summaries(&self, sale: u64) -> Vec<ListSummary> {
        self.lists_of(sale).map(|list| self.summary_of(list)).collect()
    }

    /// Until the list is ordered, they are in the order of their entries.
    pub(crate) fn first_carts(&self, sale: u64, product: u64) -> Vec<WaitingCartView> {
        let Some((list, product)) = self.lists_of(sale).next().zip(self.stock.find(product)) else {
            return Vec::new();
        };
        let oldest = list.queues.unranked().take(SEARCHED_CARTS_MAX);
        let unranked = oldest.filter(|slot| self.lists.get(*slot).product == product);
        let queues = list.queues.of_product(product);
        let mut ranked: Vec<_> =
            queues.flat_map(|(_, it)| it.iter().take(SHOWN_CARTS_MAX)).collect();
        ranked.sort_unstable();
        self.cart_views(unranked.chain(ranked.into_iter().map(|(_, slot)| *slot)))
    }

    pub(crate) fn carts_of_user(&self, user: u64) -> Vec<WaitingCartView> {
        self.cart_views(self.lists.of_user(user).filter(|slot| self.is_waiting(*slot)))
    }

    fn is_waiting(&self, slot: u32) -> bool {
        let cart = self.orders.named_cart(self.lists.get(slot).key, self.lists.texts_of(slot).id);
        cart.is_ok_and(|cart| self.market().still_waits(slot, &cart))
    }

    fn lists_of(&self, sale: u64) -> impl Iterator<Item = &CartList> {
        self.drops.rounds_with_lists(sale).into_iter().filter_map(|it| self.lists.of_round(it))
    }

    fn summary_of(&self, list: &CartList) -> ListSummary {
        let state = &list.state;
        let obstacle = self.market().check_serving(list).err();
        let is_held_up = state.is_offering && !self.lists.has_work();
        let obstacle = obstacle.or(is_held_up.then_some(ListObstacle::HeldUp));
        let own_obstacle = |slot| {
            let (units, _) = list.queues.of_product(slot).next()?;
            self.market().check_next(list, (slot, units), &mut CartDemand::default()).err()
        };
        let offers = &self.drops.get(state.sale).expect("a list ends with its drop").offers;
        let sums = list.queues.sums().iter().filter(|(slot, _)| offers.contains_key(slot));
        let products = sums.map(|(slot, sum)| ListDemand {
            product: self.key_in_slot(*slot),
            id: self.stock.get(*slot).id.into(),
            carts: sum.carts,
            units: sum.units,
            obstacle: obstacle.or_else(|| own_obstacle(*slot)),
        });
        let done = Answer::done(self.log.position(), 0);
        ListSummary {
            round: state.name(),
            draw: LineReply::new(done, self.list_draw(state.round).as_ref()),
            carts: state.carts,
            obstacle,
            products: products.collect(),
        }
    }

    fn cart_views(&self, slots: impl Iterator<Item = u32>) -> Vec<WaitingCartView> {
        let view = |slot| {
            let cart = self.lists.get(slot);
            let texts = self.lists.texts_of(slot);
            let (name, _) = split_cart_order_id(texts.id).expect("each waiting cart has a name");
            WaitingCartView {
                round: self.lists.list(cart.list).state.name(),
                cart: name.to_owned(),
                user: cart.user.into(),
                user_name: String::from_utf8_lossy(texts.user).into_owned(),
                product: self.key_in_slot(cart.product),
                quantity: cart.quantity.into(),
                ahead: self.lists.ahead_of(cart),
            }
        };
        slots.take(SHOWN_CARTS_MAX).map(view).collect()
    }
}
