//! The purchases of a frame that want the same goods, and get the same refusal.
//!
//! The first such cart is decided like any other, so there is only one rule of admission. If its
//! refusal says nothing about its user, the others need only their own checks. In a cluster they
//! wait for their ReadIndex as one *crowd*. A cart that fails one of its own checks is decided
//! alone.
//!
//! A *pass* is one submitted frame, or one look at the deferred requests. It loads the confirmed
//! ReadIndex first. So a refusal that was decided in a pass is new enough for each cart whose
//! ReadIndex this pass has found confirmed. A later pass uses it only to let carts wait.

use sluice_protocol::Answer;
use sluice_protocol::cart::CartItem;
use sluice_protocol::limits::ATTEMPT_UNMARKED;
use sluice_protocol::operation::Operation;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::text::TextFields;

use super::Frontend;
use super::access::ReserveAttempt;
use super::basket_requests::{ItemRun, RunItem, to_reserve};
use super::deferred::{DeferredRequest, FrameArrival};
use super::published_view::{may_have_units, reaches_limits};
use super::reserve_decision::DecisionContext;
use super::routing::RoutedRequests;
use super::seen_products::SeenProduct;
use crate::ledger::command::CartCommand;
use crate::ledger::demand::ProductDemand;
use crate::time::Moment;

/// The carts for further goods are decided alone, so that a search stays short.
const GOODS_MAX: usize = 64;

const PREFETCHED_CARTS: u16 = 32;

/// What a purchase of one item wants, apart from the name of its product.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct WantedGoods {
    /// The number of the product, or a hash of its name.
    product: u64,
    quantity: u32,
    asks_deal: bool,
}

/// The refusals of one net thread that other carts can get too.
#[derive(Debug, Default)]
pub(super) struct SharedRefusals {
    goods: Vec<WantedGoods>,
    /// In the same order.
    refusals: Vec<SharedRefusal>,
}

#[derive(Debug)]
struct SharedRefusal {
    name: Box<[u8]>,
    product: SeenProduct,
    demand: ProductDemand,
    at: LedgerPosition,
    /// `None` unless it was decided in this pass, after a ReadIndex.
    answer: Option<Answer>,
}

impl WantedGoods {
    /// `None` unless this valid item is a whole purchase that may be new, and has nothing but its
    /// id and its user that could change the refusal of its goods.
    #[inline]
    fn of(item: &CartItem, texts: TextFields<'_>) -> Option<Self> {
        let quantity = item.reserve.quantity();
        let is_plain = matches!(item.reserve.attempt, 0 | ATTEMPT_UNMARKED)
            && quantity > 0
            && !item.waits()
            && texts.keys.is_empty()
            && CartCommand::names_first_order(texts);
        let mix = |hash: u64, byte: &u8| hash.wrapping_mul(31).wrapping_add((*byte).into());
        let product = texts.product.iter().fold(item.reserve.product().0, mix);
        is_plain.then_some(Self { product, quantity, asks_deal: item.asks_deal() })
    }
}

impl SharedRefusals {
    /// Call it after loading the confirmed ReadIndex, and then the applied index.
    #[inline]
    pub(super) fn begin_pass(&mut self, applied: LedgerPosition) {
        if self.refusals.iter().any(|it| it.at.index != applied.index) {
            self.goods.clear();
            self.refusals.clear();
        }
        self.refusals.iter_mut().for_each(|it| it.answer = None);
    }

    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.goods.is_empty()
    }

    #[inline]
    fn find(&self, goods: WantedGoods, name: &[u8]) -> Option<usize> {
        let nth = self.goods.iter().position(|it| *it == goods)?;
        (*self.refusals[nth].name == *name).then_some(nth)
    }
}

impl SharedRefusal {
    /// The checks that the decision about this cart alone would make besides. The last one takes a
    /// token of the user, so a cart that fails any has taken none.
    #[inline]
    fn fits(&self, item: &CartItem, context: &DecisionContext<'_>) -> bool {
        let mut attempt = ReserveAttempt::new(to_reserve(&item.reserve), false);
        let rules = self.product.rules();
        let may_be_at_limit = reaches_limits(&self.demand)
            && may_have_units(context.keys, (&self.demand, rules), attempt.command.user, &[]);
        // The id table is read after the state of the product, as for each refusal.
        if may_be_at_limit || context.may_know_id(attempt.command.id) {
            return false;
        }
        let credentials = context.access_check(rules, None, self.at).read_credentials(&mut attempt);
        credentials.is_ok_and(|it| it.ban.is_none())
    }
}

impl Frontend {
    /// Keeps the refusal of the purchase that was decided last, if other carts would get it too.
    /// `answer` is `None` while it lacks its ReadIndex.
    pub(super) fn share_refusal(
        &mut self,
        item: &CartItem,
        texts: TextFields<'_>,
        at: LedgerPosition,
        answer: Option<Answer>,
    ) {
        let Some(goods) = WantedGoods::of(item, texts) else { return };
        let Some((product, demand)) = self.basket_scratch.impersonal_refusal() else { return };
        let shared = &mut self.shared_refusals;
        let refusal =
            |name| SharedRefusal { name, product: product.clone(), demand: *demand, at, answer };
        if let Some(nth) = shared.find(goods, texts.product) {
            shared.refusals[nth] = refusal(std::mem::take(&mut shared.refusals[nth].name));
        } else if shared.goods.len() < GOODS_MAX && !shared.goods.contains(&goods) {
            shared.goods.push(goods);
            shared.refusals.push(refusal(texts.product.into()));
        }
    }

    /// Most of the time for a cart in a crowd would be the wait for its bin of the id table. `ids`
    /// begins with that of the item with this index.
    #[inline]
    pub(super) fn prefetch_crowd(
        &self,
        arrival: &mut FrameArrival,
        item_index: u16,
        ids: impl Iterator<Item = u128>,
    ) {
        if let Some(keys) = self.keys.as_ref().filter(|_| item_index >= arrival.prefetched) {
            keys.prefetch_ids(ids.take(PREFETCHED_CARTS.into()));
            arrival.prefetched = item_index + PREFETCHED_CARTS;
        }
    }

    /// Refuses a new purchase of one item, or lets it wait in the crowd of its frame. Returns
    /// `false` if it must be decided alone.
    #[inline]
    pub(super) fn join_crowd(
        &mut self,
        arrival: &mut FrameArrival,
        item: &CartItem,
        item_index: u16,
        texts: TextFields<'_>,
    ) -> bool {
        let goods = WantedGoods::of(item, texts);
        let Some(nth) = goods.and_then(|it| self.shared_refusals.find(it, texts.product)) else {
            return false;
        };
        if arrival.is_confirmed {
            return self.refuse_alike((arrival.frame, item_index), item, nth, arrival.now);
        }
        // The replica decides a known cart, which needs no ReadIndex.
        let keys = self.keys.as_ref().expect("requests are decided while the gate is open");
        let joins = self.deferred_items + arrival.crowd.len() < self.limits.deferred_max
            && !self.published.may_know_id(keys, item.reserve.id());
        if joins {
            arrival.crowd.push((item_index, *item));
        }
        joins
    }

    #[inline]
    pub(super) fn defer_crowd(&mut self, arrival: FrameArrival) {
        let Some((item_index, first)) = arrival.crowd.first() else { return };
        let attempt = ReserveAttempt::new(to_reserve(&first.reserve), false);
        let request = arrival.request(*item_index, attempt);
        self.counts.deferred += arrival.crowd.len() as u64;
        self.defer(DeferredRequest { crowd: arrival.crowd, ..request });
    }

    /// Decides each cart of a crowd whose ReadIndex is confirmed. Some may be deferred alone.
    pub(super) fn decide_crowd(
        &mut self,
        crowd: &DeferredRequest,
        routed: &mut RoutedRequests,
        now: Moment,
    ) {
        let texts = self.pending_frames[crowd.frame as usize].texts.clone();
        for &(item_index, ref item) in &crowd.crowd {
            let own = texts.get(item_index);
            let goods = WantedGoods::of(item, own);
            if let Some(nth) = goods.and_then(|it| self.shared_refusals.find(it, own.product))
                && self.refuse_alike((crowd.frame, item_index), item, nth, now)
            {
                continue;
            }
            let commands = &[item.to_command(Operation::HoldPurchase)];
            let run =
                ItemRun { first: item, commands, ticket: None, texts: &texts, start: item_index };
            let mut basket = self.basket_scratch.empty_attempt();
            basket.purchase = Some(*item);
            let mut alone = DeferredRequest {
                item_index,
                attempt: CartItem::begin_attempt(run, &mut basket, &self.published),
                basket: Some(basket),
                ticket: None,
                crowd: Vec::new(),
                ..*crowd
            };
            if !self.try_basket(&mut alone, routed, true, now) {
                self.defer(alone);
            }
        }
    }

    /// Gives a cart whose ReadIndex is confirmed the shared refusal at this position. Returns
    /// whether it has.
    #[inline]
    fn refuse_alike(
        &mut self,
        (frame, item_index): (u32, u16),
        item: &CartItem,
        nth: usize,
        now: Moment,
    ) -> bool {
        let refusal = &self.shared_refusals.refusals[nth];
        let Some(answer) = refusal.answer else { return false };
        let context = DecisionContext {
            published: &self.published,
            keys: self.keys.as_ref().expect("requests are decided while the gate is open"),
            buyer_keys: &[],
            stripe: usize::from(self.thread),
            applied: refusal.at,
            is_confirmed: true,
            now,
        };
        if !refusal.fits(item, &context) {
            return false;
        }
        let frame = &mut self.pending_frames[frame as usize];
        frame.set_product(item_index, refusal.demand.product);
        frame.set_answer(item_index, answer);
        if item.asks_deal() {
            frame.deals.push(item_index);
        }
        self.counts.refused += 1;
        self.counts.refused_alike += 1;
        true
    }
}
