//! The *books* of an image: each sale, refund, return, exchange and transfer, with the payment to
//! which it belongs. One frozen state has them all, so none is missed or seen twice.
//!
//! An exchange or a transfer is stored as a return and a new order, and is one movement here. Its
//! new order, and each return of that, belong to the sale with which the chain has begun.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::{once, successors};

use sluice_protocol::basket::line_id;
use sluice_protocol::cart::split_cart_order_id;
use sluice_protocol::payment::{FAILED_PAYMENT_PREFIX, PaymentText, RefundCause};
use sluice_protocol::replacement::ReplacementKind;
use sluice_protocol::text::TextFields;
use sluice_protocol::{DropRound, ProductKey, ReservationKey, ReservationState, UserKey};

use super::Image;
use crate::containers::{FrozenChunk, NO_ROW};
use crate::state::records::{IdUse, OutcomeRecord, RefundedItem};

/// A purchase is followed through this many exchanges and transfers.
const CHAIN_MAX: usize = 1000;

/// An image, with what leads from one of its records to another.
pub struct Books {
    image: Image,
    /// The first records of all sold orders, returns and refunds.
    heads: Vec<u32>,
    /// Their other records by id, unless they are folded.
    portions: BTreeMap<u128, u32>,
    /// The order whose units each return has taken back, unless it is forgotten.
    old_orders: BTreeMap<u32, u32>,
    /// The return of each exchange and transfer with its new order, and the reverse.
    new_orders: BTreeMap<u32, u32>,
    origins: BTreeMap<u32, u32>,
    /// The units of an order and a product that these returns explain.
    explained: BTreeMap<(u32, u32), u32>,
}

/// What has happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MovementKind {
    /// A payment has bought a cart.
    Sale,
    /// Staff have placed an order without a payment.
    StaffOrder,
    /// A payment has bought nothing.
    Refund(RefundCause),
    /// Units have come back.
    Return,
    /// The money of a sale has not come.
    FailedPayment,
    /// An exchange or a transfer. It moves no money.
    Replacement(ReplacementKind),
    /// Units have left an order, and the record of this has gone with their retired product.
    TakenBack,
}

/// The ledger time, the sequence and the slot of a movement, and whether it is `TakenBack`. It
/// orders the movements, in the same way on each node.
pub type MovementPlace = (u64, u64, u32, bool);

/// One row of the books.
#[derive(Clone, Copy)]
pub struct Movement<'a> {
    books: &'a Books,
    head: u32,
    /// What has happened.
    pub kind: MovementKind,
}

/// The units of one product in a movement.
#[derive(Clone, Copy, Debug)]
pub struct MovedItem {
    product: u32,
    /// How many.
    pub units: u32,
    /// Those of an order that have left it since.
    pub returned: u32,
    /// The round in which they count.
    pub round: Option<DropRound>,
    /// Whether they are a part of a bundle, which has come back alone.
    pub is_part: bool,
}

impl Image {
    /// The product, the ledger time and the units of each restock and delivery.
    pub fn restocks(&self) -> impl Iterator<Item = (ProductKey, u64, u32)> {
        let rows = self.records.iter().flat_map(FrozenChunk::rows);
        rows.filter(|it| it.kind() == IdUse::Restock && it.has_state(ReservationState::Applied))
            .map(|it| (self.product_key(it.product), it.time_ms, it.quantity))
    }

    fn product_key(&self, slot: u32) -> ProductKey {
        let product = row_of(&self.products, slot);
        ProductKey::from_parts(product.id.into(), name_of(product.name()))
    }
}

impl Books {
    /// Reads each record once, and each sold order once more.
    pub fn new(image: Image) -> Self {
        let mut heads = Vec::new();
        let mut portions = BTreeMap::new();
        let records = image.records.iter().flat_map(|chunk| (chunk.first_row..).zip(chunk.rows()));
        for (slot, record) in records {
            if record.is_refund() || (record.is_folded() && record.folded_portion().is_first) {
                heads.push(slot);
            } else if record.has_state(ReservationState::Confirmed) || is_return(record) {
                match image.record_texts.get(slot).link() {
                    Some((link, _)) if link.line() > 1 => _ = portions.insert(record.id, slot),
                    _ => heads.push(slot),
                }
            }
        }
        let [old_orders, new_orders, origins] = Default::default();
        let explained = BTreeMap::new();
        let mut books = Self { image, heads, portions, old_orders, new_orders, origins, explained };
        books.link_returns();
        books
    }

    /// All movements, in no order.
    pub fn movements(&self) -> impl Iterator<Item = Movement<'_>> {
        self.heads
            .iter()
            .flat_map(|&head| {
                let own = self.movement(head);
                let rest = Movement { kind: MovementKind::TakenBack, ..own };
                let has_rest = self.is_order(head) && !rest.items().is_empty();
                [(!self.origins.contains_key(&head)).then_some(own), has_rest.then_some(rest)]
            })
            .flatten()
    }

    /// The ordered items of all sold orders, with the new ones of exchanges and transfers.
    pub fn sold_items(&self) -> impl Iterator<Item = MovedItem> {
        let orders = self.heads.iter().filter(|head| self.is_order(**head));
        orders.flat_map(|head| self.stored_items(*head))
    }

    /// The product of an item.
    pub fn product(&self, item: &MovedItem) -> ProductKey {
        self.image.product_key(item.product)
    }

    /// Sales from before this ledger time can be forgotten. 0 if none is.
    pub fn complete_from_ms(&self, now_ms: u64) -> u64 {
        let Some(forgotten) = &self.image.forgotten else { return 0 };
        let evicted_ms = if self.is_short_of_space(now_ms) { forgotten.listed_ms } else { 0 };
        forgotten.orders_ms.max(forgotten.unlisted_ms).max(evicted_ms)
    }

    /// Whether orders or refunds have given way before the end of their periods.
    pub fn is_short_of_space(&self, now_ms: u64) -> bool {
        self.image.forgotten.as_ref().is_some_and(|it| now_ms < it.early_until_ms)
    }

    fn link_returns(&mut self) {
        let returns = self.heads.iter().copied().filter(|head| is_return(self.row(*head)));
        let returns = Vec::from_iter(returns.map(|head| (head, self.new_order_id(head))));
        let ids = returns.iter().flat_map(|&(head, new)| [Some(self.order_id(head)), new]);
        let wanted: BTreeSet<_> = ids.flatten().collect();
        let mut orders: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for &head in self.heads.iter().filter(|it| !wanted.is_empty() && self.is_order(**it)) {
            if wanted.contains(&self.order_id(head)) {
                orders.entry(self.order_id(head)).or_default().push(head);
            }
        }
        for (head, new) in returns {
            // The id of a folded order can be used again.
            let with_id = |id| orders.get(&id).into_iter().flatten().copied();
            let OutcomeRecord { user, time_ms, .. } = *self.row(head);
            let items = self.stored_items(head);
            let could_return = |order: &u32| {
                let own = self.stored_items(*order);
                let has = |item: &MovedItem| own.iter().any(|it| it.product == item.product);
                self.row(*order).user == user
                    && self.row(*order).time_ms <= time_ms
                    && items.iter().all(|item| item.is_part || has(item))
            };
            let old = with_id(self.order_id(head)).filter(could_return);
            let old = old.max_by_key(|order| self.row(*order).time_ms);
            let new = new.and_then(|id| with_id(id).find(|it| self.row(*it).time_ms == time_ms));
            self.new_orders.extend(new.map(|new| (head, new)));
            self.origins.extend(new.map(|new| (new, head)));
            let Some(old) = old else { continue };
            self.old_orders.insert(head, old);
            for item in items.iter().filter(|item| !item.is_part) {
                *self.explained.entry((old, item.product)).or_default() += item.units;
            }
        }
    }

    fn movement(&self, head: u32) -> Movement<'_> {
        let row = self.row(head);
        let texts = self.texts(head);
        let kind = match row.refund_cause() {
            Some(cause) if row.is_refund() => MovementKind::Refund(cause),
            _ if !is_return(row) && texts.staff_reason().is_some() => MovementKind::StaffOrder,
            // Only a cart is paid. The return of this order has gone with its retired product.
            _ if !is_return(row) && texts.payment_text().is_some() && !self.is_of_cart(head) => {
                MovementKind::Replacement(ReplacementKind::Exchange)
            }
            _ if !is_return(row) => MovementKind::Sale,
            _ if texts.id.starts_with(FAILED_PAYMENT_PREFIX.as_bytes()) => {
                MovementKind::FailedPayment
            }
            _ => ReplacementKind::of_return_id(texts.id)
                .map_or(MovementKind::Return, MovementKind::Replacement),
        };
        Movement { books: self, head, kind }
    }

    fn row(&self, slot: u32) -> &OutcomeRecord {
        row_of(&self.image.records, slot)
    }

    fn texts(&self, slot: u32) -> TextFields<'_> {
        self.image.record_texts.get(slot)
    }

    fn is_order(&self, head: u32) -> bool {
        !self.row(head).is_refund() && !is_return(self.row(head))
    }

    /// That of an order, or of the order that a return names.
    fn order_id(&self, head: u32) -> u128 {
        let row = self.row(head);
        if row.is_folded() {
            return row.folded_order_id();
        }
        self.texts(head).link().map_or(row.id, |(link, _)| link.order().0)
    }

    fn order_name(&self, head: u32) -> &[u8] {
        let texts = self.texts(head);
        texts.link().filter(|_| !self.row(head).is_folded()).map_or(texts.id, |(_, name)| name)
    }

    fn is_of_cart(&self, head: u32) -> bool {
        split_cart_order_id(self.order_name(head)).is_some()
    }

    fn new_order_id(&self, back: u32) -> Option<u128> {
        let id = self.texts(back).id;
        ReplacementKind::of_return_id(id)?;
        Some(name_of(id)?.split_once(':')?.1.parse::<ReservationKey>().ok()?.id().0)
    }

    /// The slots of all portions of an order or a return.
    fn slots_of(&self, head: u32) -> impl Iterator<Item = u32> {
        let row = self.row(head);
        let folded = successors(row.is_folded().then_some(row.next), |it| {
            (*it != NO_ROW).then(|| self.row(*it).next)
        });
        let folded =
            folded.take_while(|it| *it != NO_ROW && !self.row(*it).folded_portion().is_first);
        let link = self.texts(head).link().filter(|_| !row.is_folded());
        let ids = link.into_iter().flat_map(move |(link, _)| {
            (2..=link.lines()).map(move |line| match is_return(row) {
                true => line_id(row.id.into(), 1, line),
                false => line_id(link.order(), link.version(), line),
            })
        });
        once(head).chain(folded).chain(ids.filter_map(|id| self.portions.get(&id.0).copied()))
    }

    /// What a request has named. The parts that a return names come before its other items.
    fn stored_items(&self, head: u32) -> Vec<MovedItem> {
        let mut items: Vec<MovedItem> = Vec::new();
        for slot in self.slots_of(head) {
            let row = self.row(slot);
            let texts = self.texts(slot);
            let is_part = match row.is_folded() {
                true => row.folded_portion().is_component,
                false => texts.link().is_some_and(|(link, _)| link.is_drawn()),
            };
            let returned = match row.is_folded() {
                true => row.quantity - row.folded_sold_units(),
                false => row.returned_units(),
            };
            if !is_part || (is_return(row) && items.iter().all(|item| item.is_part)) {
                let round = DropRound::from_text(texts.round);
                let OutcomeRecord { product, quantity: units, .. } = *row;
                items.push(MovedItem { product, units, returned, round, is_part });
            }
        }
        items
    }
}

impl<'a> Movement<'a> {
    /// Its place in the books. That of `TakenBack` has the time of its order.
    pub fn place(self) -> MovementPlace {
        let OutcomeRecord { time_ms, sequence, .. } = *self.books.row(self.head);
        (time_ms, sequence, self.head, self.kind == MovementKind::TakenBack)
    }

    /// What was bought or paid for, or has left the order. A refund can have none.
    pub fn items(self) -> Vec<MovedItem> {
        let Self { books, head, kind } = self;
        match kind {
            MovementKind::Refund(_) => {
                let (items, _) = RefundedItem::read_all(books.texts(head).note);
                let item = |RefundedItem { product, units, round }| {
                    let round = DropRound::from_text(round);
                    MovedItem { product, units, returned: 0, round, is_part: false }
                };
                items.into_iter().map(item).collect()
            }
            MovementKind::TakenBack => {
                let mut items = books.stored_items(head);
                items.retain_mut(|item| {
                    let explained = books.explained.get(&(head, item.product));
                    item.units = item.returned.saturating_sub(explained.copied().unwrap_or(0));
                    item.units > 0
                });
                items
            }
            _ => books.stored_items(head),
        }
    }

    /// The further items of a refund, for which its record had no space.
    pub fn omitted_items(self) -> usize {
        match self.kind {
            MovementKind::Refund(_) => RefundedItem::read_all(self.books.texts(self.head).note).1,
            _ => 0,
        }
    }

    /// The new order of an exchange or a transfer, unless it is forgotten.
    pub fn new_order(self) -> Option<Self> {
        Some(self.books.movement(*self.books.new_orders.get(&self.head)?))
    }

    /// The sale, the order by staff or the refund with which it has begun. `None` if that is
    /// forgotten.
    pub fn purchase(self) -> Option<Self> {
        let first = self.chain().last()?;
        (!is_return(self.books.row(first))).then(|| self.books.movement(first))
    }

    /// The item with which one of its items has begun, before all exchanges and transfers.
    pub fn bought_item(self, item: MovedItem) -> MovedItem {
        let returns = self.chain().skip(1).filter(|head| is_return(self.books.row(*head)));
        returns.fold(item, |item, back| {
            let given = self.books.stored_items(back);
            *given.iter().find(|it| it.product == item.product).or(given.first()).unwrap_or(&item)
        })
    }

    /// The reference and the payment of its purchase.
    pub fn payment(self) -> Option<PaymentText<'a>> {
        self.chain().find_map(|head| self.books.texts(head).payment_text())
    }

    /// The order that was paid for, or that its units have left. `None` if a refund lacks it.
    pub fn order(self) -> Option<ReservationKey> {
        let name = name_of(self.books.order_name(self.head));
        if self.books.row(self.head).is_refund() {
            return name.map(ReservationKey::from);
        }
        Some(ReservationKey::from_parts(self.books.order_id(self.head).into(), name))
    }

    /// The user of that order.
    pub fn user(self) -> Option<UserKey> {
        let name = name_of(self.books.texts(self.head).user);
        self.order().map(|_| UserKey::from_parts(self.books.row(self.head).user.into(), name))
    }

    /// Why staff have made an exception for this order.
    pub fn staff_reason(self) -> Option<&'a str> {
        self.books.texts(self.head).staff_reason()
    }

    /// Its own record, and then each order and each return that has led to it.
    fn chain(self) -> impl Iterator<Item = u32> {
        let Books { old_orders, origins, .. } = self.books;
        let before = |head: &u32| old_orders.get(head).or(origins.get(head)).copied();
        successors(Some(self.head), before).take(2 * CHAIN_MAX)
    }
}

fn is_return(record: &OutcomeRecord) -> bool {
    record.kind() == IdUse::Return && record.has_state(ReservationState::Applied)
}

fn name_of(text: &[u8]) -> Option<&str> {
    str::from_utf8(text).ok().filter(|name| !name.is_empty())
}

/// All chunks but the last are full.
fn row_of<T>(chunks: &[FrozenChunk<T>], slot: u32) -> &T {
    let len = chunks[0].rows().len();
    &chunks[slot as usize / len].rows()[slot as usize % len]
}
