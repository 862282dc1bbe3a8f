//! The purchases of a frame that want the same goods, and get the same refusal.
//!
//! The first such cart is decided like any other, so there is only one rule of admission. If its
//! refusal says nothing about its user, the others need only their own checks. In a cluster they
//! wait for their ReadIndex as one *crowd*. A cart that fails one of its own checks is decided
//! alone. Carts with the ticket of a room share a refusal only if the room says the same to them.
//!
//! A *pass* is one submitted frame, or one look at the deferred requests. It loads the confirmed
//! ReadIndex first. So a refusal that was decided in a pass is new enough for each cart whose
//! ReadIndex this pass has found confirmed. A later pass uses it only to let carts wait.

use sluice_protocol::Answer;
use sluice_protocol::cart::CartItem;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::text::TextFields;
use sluice_protocol::ticket::Ticket;

use super::Frontend;
use super::access::{DecisionContext, SaleAccess};
use super::deferred::{DeferredRequest, DeferredWait, FrameArrival, WaitingHolds};
use super::hold_attempt::{HoldAttempt, is_retry, to_command};
use super::published_view::{may_have_units, reaches_limits};
use super::room_passage::{RoomPassage, TicketedUnits};
use super::routing::RoutedHolds;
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
    has_ticket: bool,
}

/// A cart that may get the refusal of another.
#[derive(Debug)]
pub(super) struct CrowdCart {
    pub(super) item_index: u16,
    item: CartItem,
    ticket: Option<Box<CrowdTicket>>,
}

#[derive(Debug)]
struct CrowdTicket {
    ticket: Ticket,
    /// As in a [`SaleAccess`].
    signature: Option<(u64, bool)>,
}

/// The refusals of one net thread that other carts can get too.
#[derive(Debug, Default)]
pub(super) struct SharedRefusals {
    goods: Vec<WantedGoods>,
    /// In the same order.
    refusals: Vec<SharedRefusal>,
    /// The position of all of them.
    applied: LedgerPosition,
}

#[derive(Debug)]
struct SharedRefusal {
    name: Box<[u8]>,
    product: SeenProduct,
    demand: ProductDemand,
    /// `None` without a ticket.
    passage: Option<RoomPassage>,
    /// `None` unless it was decided in this pass, after a ReadIndex.
    answer: Option<Answer>,
}

impl WantedGoods {
    /// `None` unless this valid item is a whole purchase that may be new, and has nothing but its
    /// id, its user and a ticket that could change the refusal of its goods.
    #[inline]
    fn of(item: &CartItem, has_ticket: bool, texts: TextFields<'_>) -> Option<Self> {
        let quantity = item.reserve.quantity();
        let is_plain = !is_retry(item)
            && quantity > 0
            && !item.waits()
            && texts.keys.is_empty()
            && CartCommand::names_first_order(texts);
        let mix = |hash: u64, byte: &u8| hash.wrapping_mul(31).wrapping_add((*byte).into());
        let product = texts.product.iter().fold(item.reserve.product().0, mix);
        is_plain.then_some(Self { product, quantity, asks_deal: item.asks_deal(), has_ticket })
    }
}

impl SharedRefusals {
    /// Call it after loading the confirmed ReadIndex, and then the applied index.
    #[inline]
    pub(super) fn begin_pass(&mut self, applied: LedgerPosition) {
        self.move_to(applied);
        self.refusals.iter_mut().for_each(|it| it.answer = None);
    }

    #[inline]
    fn move_to(&mut self, applied: LedgerPosition) {
        if std::mem::replace(&mut self.applied, applied).index != applied.index {
            self.goods.clear();
            self.refusals.clear();
        }
    }

    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.goods.is_empty()
    }

    /// The refusal of a cart like this one.
    #[inline]
    fn find(
        &self,
        cart: &mut CrowdCart,
        texts: TextFields<'_>,
        context: &DecisionContext<'_>,
    ) -> Option<&SharedRefusal> {
        let goods = WantedGoods::of(&cart.item, cart.ticket.is_some(), texts)?;
        let alike = self.goods.iter().zip(&self.refusals).filter(|(it, _)| **it == goods);
        alike.map(|(_, refusal)| refusal).find(|refusal| {
            *refusal.name == *texts.product
                && (cart.ticket.is_none() || refusal.passage_of(cart, context) == refusal.passage)
        })
    }
}

impl CrowdCart {
    #[inline]
    pub(super) fn new(item_index: u16, item: &CartItem, ticket: Option<&Ticket>) -> Self {
        let ticket = ticket.map(|&ticket| Box::new(CrowdTicket { ticket, signature: None }));
        Self { item_index, item: *item, ticket }
    }

    #[inline]
    fn ticket(&self) -> Option<&Ticket> {
        self.ticket.as_ref().map(|it| &it.ticket)
    }

    #[inline]
    fn attempt(&self, context: &DecisionContext<'_>) -> SaleAccess {
        let mut attempt = SaleAccess::new(self.item.reserve.user().0);
        if let Some(CrowdTicket { ticket, signature }) = self.ticket.as_deref() {
            attempt.signature = *signature;
            attempt.borrows_ticket = context.lender_of(ticket, attempt.user).is_some();
        }
        attempt
    }
}

impl SharedRefusal {
    /// What the room of the product says to a cart. `None` unless its ticket is of this room.
    #[inline(never)]
    fn passage_of(
        &self,
        cart: &mut CrowdCart,
        context: &DecisionContext<'_>,
    ) -> Option<RoomPassage> {
        let mut attempt = cart.attempt(context);
        let CrowdTicket { ticket, signature } = cart.ticket.as_deref_mut()?;
        if !self.product.has_room_for(ticket) {
            return None;
        }
        let access = context.access_check(self.product.rules(), Some(ticket));
        access.record_verdict(&mut attempt);
        *signature = attempt.signature;
        let units = TicketedUnits::of_one(self.demand.product, self.demand.ordered);
        Some(access.room_passage(&attempt, attempt.verdict, units))
    }

    /// The checks that the decision about this cart alone would make besides. The last one takes a
    /// token of the user, so a cart that fails any has taken none.
    #[inline]
    fn fits(&self, cart: &CrowdCart, context: &DecisionContext<'_>) -> bool {
        let mut attempt = cart.attempt(context);
        let rules = self.product.rules();
        let may_be_at_limit = reaches_limits(&self.demand)
            && may_have_units(context.keys, (&self.demand, rules), attempt.user, &[]);
        // The id table is read after the state of the product, as for each refusal.
        if may_be_at_limit || context.may_know_id(cart.item.reserve.id().0) {
            return false;
        }
        let access = context.access_check(rules, cart.ticket());
        access.read_credentials(&mut attempt).is_ok_and(|it| it.ban.is_none())
    }
}

impl Frontend {
    /// Keeps the refusal of the hold that was decided last, if other carts would get it too.
    /// `answer` is `None` while it lacks its ReadIndex.
    pub(super) fn share_refusal(
        &mut self,
        hold: &HoldAttempt,
        texts: TextFields<'_>,
        at: LedgerPosition,
        answer: Option<Answer>,
    ) {
        let Some(item) = &hold.only_item else { return };
        let ticket = hold.tickets.first();
        let Some(goods) = WantedGoods::of(item, ticket.is_some(), texts) else { return };
        let Some((product, demand)) = self.hold_scratch.impersonal_refusal() else { return };
        let passage = self.hold_scratch.passages.first().map(|(_, passage)| *passage);
        if ticket.is_some_and(|it| passage.is_none() || !product.has_room_for(it)) {
            return;
        }
        self.shared_refusals.move_to(at);
        let SharedRefusals { goods: all, refusals, .. } = &mut self.shared_refusals;
        let product = product.clone();
        let refusal = |name| SharedRefusal { name, product, demand: *demand, passage, answer };
        let is_same = |(own, it): (&WantedGoods, &SharedRefusal)| {
            *own == goods && it.passage == passage && *it.name == *texts.product
        };
        if let Some(nth) = all.iter().zip(&*refusals).position(is_same) {
            refusals[nth] = refusal(std::mem::take(&mut refusals[nth].name));
        } else if all.len() < GOODS_MAX {
            all.push(goods);
            refusals.push(refusal(texts.product.into()));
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
        mut cart: CrowdCart,
        texts: TextFields<'_>,
    ) -> bool {
        if arrival.is_confirmed {
            return self.refuse_alike(arrival.frame, &mut cart, texts, arrival.now);
        }
        let context = self.crowd_context(arrival.now);
        // The replica decides a known cart, which needs no ReadIndex.
        let joins = self.shared_refusals.find(&mut cart, texts, &context).is_some()
            && self.deferred_items + arrival.crowd.len() < self.limits.deferred_max
            && !context.may_know_id(cart.item.reserve.id().0);
        if joins {
            arrival.crowd.push(cart);
        }
        joins
    }

    #[inline]
    pub(super) fn defer_crowd(&mut self, mut arrival: FrameArrival) {
        let crowd = std::mem::take(&mut arrival.crowd);
        if !crowd.is_empty() {
            self.counts.deferred += crowd.len() as u64;
            self.defer(arrival.request(WaitingHolds::Crowd(crowd)));
        }
    }

    /// Decides each cart of a crowd whose ReadIndex is confirmed. Some may be deferred alone, with
    /// the `wait` of the crowd.
    pub(super) fn decide_crowd(
        &mut self,
        mut crowd: Vec<CrowdCart>,
        wait: DeferredWait,
        routed: &mut RoutedHolds,
        now: Moment,
    ) {
        let texts = self.pending_frames[wait.frame as usize].texts.clone();
        for cart in &mut crowd {
            let first = cart.item_index;
            if self.refuse_alike(wait.frame, cart, texts.get(first), now) {
                continue;
            }
            let mut hold = self.hold_scratch.empty_attempt();
            hold.begin(&cart.item, &[to_command(&cart.item)], (&texts, first), &self.published);
            hold.tickets.extend(cart.ticket());
            hold.only_item = Some(cart.item);
            if let Some(hold) = self.try_hold((wait.frame, first), hold, routed, true, now) {
                self.defer(DeferredRequest { holds: WaitingHolds::Alone { first, hold }, wait });
            }
        }
    }

    /// Gives a cart whose ReadIndex is confirmed a shared refusal. Returns whether it has.
    #[inline]
    fn refuse_alike(
        &mut self,
        frame: u32,
        cart: &mut CrowdCart,
        texts: TextFields<'_>,
        now: Moment,
    ) -> bool {
        let context = self.crowd_context(now);
        let Some(refusal) = self.shared_refusals.find(cart, texts, &context) else { return false };
        let Some(answer) = refusal.answer.filter(|_| refusal.fits(cart, &context)) else {
            return false;
        };
        let product = refusal.demand.product;
        let frame = &mut self.pending_frames[frame as usize];
        frame.set_product(cart.item_index, product);
        frame.set_answer(cart.item_index, answer);
        if cart.item.asks_deal() {
            frame.deals.push(cart.item_index);
        }
        self.counts.refused += 1;
        self.counts.refused_alike += 1;
        true
    }

    #[inline]
    fn crowd_context(&self, now: Moment) -> DecisionContext<'_> {
        DecisionContext {
            published: &self.published,
            keys: self.keys.as_ref().expect("requests are decided while the gate is open"),
            buyer_keys: &[],
            stripe: usize::from(self.thread),
            applied: self.shared_refusals.applied,
            is_confirmed: true,
            now,
        }
    }
}
