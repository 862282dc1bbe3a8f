//! The units that each product has put into carts and has sold, over time and by round.

use std::collections::{BTreeMap, BTreeSet};

use sluice_client::{Event, EventKind, Product, ProductId, REASON_CHANGED};
use sluice_protocol::DropRound;
use sluice_protocol::text::TextFields;

use super::unsold::UnsoldCourse;

/// With more points, neighbours are joined until half of them are left.
const POINTS_MAX: usize = 512;

/// What a product needs besides its points: its entries in tables that may be half empty.
const PRODUCT_BYTES: usize = 2 * size_of::<(HistoryKey, ProductHistory, ProductId, UnsoldCourse)>();

/// Names the units that share one curve.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct HistoryKey {
    product: ProductId,
    /// The round in which they were ordered. The parts of a bundle have none, because the results
    /// of a drop count the bundle.
    round: Option<DropRound>,
}

#[derive(Debug, Default)]
pub(crate) struct SalesHistory {
    products: BTreeMap<HistoryKey, ProductHistory>,
    unsold: BTreeMap<ProductId, UnsoldCourse>,
    last_sequence: u64,
    bytes: usize,
}

#[derive(Debug, Default)]
pub(crate) struct ProductHistory {
    pub(crate) first_cart_ms: u64,
    pub(crate) last_cart_ms: u64,
    /// The time that `last_cart_ms` had before. An exchange or a transfer is no cart.
    earlier_cart_ms: u64,
    pub(crate) last_payment_ms: u64,
    sold: i64,
    /// The sold units after the last payment. Later returns and exchanges do not change them.
    pub(crate) final_sold: u64,
    /// The change of the product's unsold units until then.
    final_change: Option<i64>,
    /// All units that were put into carts. The change of a cart counts only its difference.
    pub(crate) carted: i64,
    /// All units that were paid, with those that have come back. A round counts no failed payment.
    pub(crate) paid: u64,
    /// Whether the events of some orders were gone. The times of the carts are then unknown.
    pub(crate) lacks_carts: bool,
    /// Times in ascending order, each with the change of the sold units since the point before.
    pub(crate) points: Vec<(u64, i64)>,
}

impl HistoryKey {
    /// The key of a portion of an order.
    pub(crate) fn new(product: ProductId, round: Option<DropRound>, is_component: bool) -> Self {
        Self { product, round: round.filter(|_| !is_component) }
    }

    /// The key of an event with these texts.
    pub(crate) fn of(product: ProductId, texts: TextFields<'_>) -> Self {
        let is_component = texts.link().is_some_and(|(link, _)| link.is_drawn());
        Self::new(product, DropRound::from_text(texts.round), is_component)
    }
}

impl SalesHistory {
    /// Each history of a product, with its round.
    pub(crate) fn of(
        &self,
        product: ProductId,
    ) -> impl Iterator<Item = (Option<DropRound>, &ProductHistory)> {
        let later = self.products.range(HistoryKey { product, round: None }..);
        later.map_while(move |(key, it)| (key.product == product).then_some((key.round, it)))
    }

    /// Whether the last payment of this history has emptied the stock of its product. That is known
    /// only after [`Self::add_read`].
    pub(crate) fn has_emptied_stock(&self, product: ProductId, history: &ProductHistory) -> bool {
        self.unsold.get(&product).and_then(|it| it.units_at(history.final_change?)) == Some(0)
    }

    pub(crate) fn needs_read(&self, product: ProductId) -> bool {
        self.unsold.get(&product).is_some_and(UnsoldCourse::needs_read)
    }

    pub(crate) fn add_read(&mut self, product: &Product) {
        if let Some(course) = self.unsold.get_mut(&product.id) {
            course.add_read(product);
        }
    }

    pub(super) fn add(&mut self, key: HistoryKey, event: &Event) {
        let change = self.follow_stock(event);
        let units = event.quantity.cast_signed();
        let (carted, sold) = match event.kind {
            EventKind::Reserved => (units, 0),
            EventKind::Cancelled if event.detail == u64::from(REASON_CHANGED) => (-units, 0),
            EventKind::Confirmed => (0, units),
            EventKind::Returned => (0, -units),
            _ => return,
        };
        let time_ms = event.time_ms;
        let product = self.entry(key, time_ms);
        product.carted += carted;
        if carted > 0 && time_ms > product.last_cart_ms {
            product.earlier_cart_ms = product.last_cart_ms;
            product.last_cart_ms = time_ms;
        }
        product.sold += sold;
        if sold > 0 {
            product.paid += event.quantity;
            if event.part_of().is_some() {
                product.last_cart_ms = product.earlier_cart_ms;
            } else {
                product.last_payment_ms = time_ms;
                product.final_sold = product.sold.max(0).unsigned_abs();
                product.final_change = change;
            }
        }
        if key.round.is_some() && event.returned().is_some_and(|it| it.has_failed_payment) {
            product.paid = product.paid.saturating_sub(event.quantity);
        }
        if sold != 0 {
            self.add_point(key, time_ms, sold);
        }
    }

    /// These can come in any order.
    pub(super) fn add_without_event(&mut self, key: HistoryKey, time_ms: u64, sold: i64) {
        let product = self.entry(key, time_ms);
        product.lacks_carts = true;
        product.first_cart_ms = product.first_cart_ms.min(time_ms);
        if sold > 0 {
            product.carted += sold;
            product.last_payment_ms = product.last_payment_ms.max(time_ms);
            product.paid += sold.unsigned_abs();
        }
        self.add_point(key, time_ms, sold);
    }

    /// At the limit, forgets the half of the products that has been quiet for longest.
    pub(super) fn trim(&mut self, bytes_max: usize) {
        while self.bytes > bytes_max {
            let mut times: Vec<_> = self.products.values().map(ProductHistory::last_ms).collect();
            let middle = (times.len() - 1) / 2;
            let quiet_until_ms = *times.select_nth_unstable(middle).1;
            self.products.retain(|_, product| product.last_ms() > quiet_until_ms);
            let kept: BTreeSet<_> = self.products.keys().map(|key| key.product).collect();
            self.unsold.retain(|product, _| kept.contains(product));
            self.bytes = self.products.values().map(ProductHistory::bytes).sum();
        }
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the change of the unsold units, if the product has had a payment.
    fn follow_stock(&mut self, event: &Event) -> Option<i64> {
        // The missing events may have changed any stock.
        if event.sequence > std::mem::replace(&mut self.last_sequence, event.sequence) + 1 {
            self.unsold.clear();
            self.products.values_mut().for_each(|product| product.final_change = None);
        }
        let course = match event.kind {
            EventKind::Confirmed => self.unsold.entry(event.product).or_default(),
            _ => self.unsold.get_mut(&event.product)?,
        };
        course.add(event);
        Some(course.change)
    }

    fn entry(&mut self, key: HistoryKey, time_ms: u64) -> &mut ProductHistory {
        self.products.entry(key).or_insert_with(|| {
            self.bytes += PRODUCT_BYTES;
            ProductHistory { first_cart_ms: time_ms, ..ProductHistory::default() }
        })
    }

    fn add_point(&mut self, key: HistoryKey, time_ms: u64, sold: i64) {
        let product = self.entry(key, time_ms);
        let bytes_before = product.bytes();
        product.add_point(time_ms, sold);
        let added_bytes = product.bytes() - bytes_before;
        self.bytes += added_bytes;
    }
}

impl ProductHistory {
    /// The points up to this time. That of the last payment can have moved a little behind it.
    pub(crate) fn points_until(&self, end_ms: u64) -> &[(u64, i64)] {
        let last = self.points.iter().find(|it| (1..=it.0).contains(&self.last_payment_ms));
        let end_ms = last.map_or(end_ms, |last| last.0.max(end_ms));
        &self.points[..self.points.partition_point(|point| point.0 <= end_ms)]
    }

    fn last_ms(&self) -> u64 {
        self.last_cart_ms.max(self.points.last().map_or(0, |(time_ms, _)| *time_ms))
    }

    fn bytes(&self) -> usize {
        PRODUCT_BYTES + self.points.capacity() * size_of::<(u64, i64)>()
    }

    fn add_point(&mut self, time_ms: u64, sold: i64) {
        match self.points.binary_search_by_key(&time_ms, |point| point.0) {
            Ok(nth) => self.points[nth].1 += sold,
            Err(nth) => self.points.insert(nth, (time_ms, sold)),
        }
        if self.points.len() < POINTS_MAX {
            return;
        }
        let mut period_ms = 1000;
        while self.points.len() > POINTS_MAX / 2 {
            self.points.dedup_by(|later, earlier| {
                let is_same_period = later.0 / period_ms == earlier.0 / period_ms;
                if is_same_period {
                    *earlier = (later.0, earlier.1 + later.1);
                }
                is_same_period
            });
            period_ms *= 2;
        }
    }
}

#[cfg(test)]
mod tests {
    use sluice_client::{Event, EventKind, ReservationId, UserId};

    use super::*;

    fn add(history: &mut SalesHistory, kind: EventKind, product: u64, time_ms: u64, quantity: u64) {
        let view = Event {
            sequence: 1,
            index: 1,
            time_ms,
            kind: EventKind::Reserved,
            product: ProductId(product),
            user: UserId(1),
            quantity,
            id: ReservationId(1),
            detail: REASON_CHANGED.into(),
        };
        let key = HistoryKey::new(ProductId(product), None, false);
        history.add(key, &Event { kind, ..view });
    }

    #[test]
    fn a_long_sale_keeps_its_sums_and_its_times_in_few_points() {
        let mut history = SalesHistory::default();
        for second in 1..=50_000 {
            let kinds = [
                EventKind::Reserved,
                EventKind::Cancelled,
                EventKind::Reserved,
                EventKind::Confirmed,
            ];
            kinds.into_iter().for_each(|kind| add(&mut history, kind, 1, second * 1000, 2));
        }
        add(&mut history, EventKind::Returned, 1, 60_000_000, 5);
        let (_, product) = history.of(ProductId(1)).next().unwrap();
        assert_eq!((product.carted, product.paid), (100_000, 100_000));
        assert_eq!((product.first_cart_ms, product.last_payment_ms), (1000, 50_000_000));
        assert!(product.points.len() < POINTS_MAX && product.points.is_sorted_by_key(|it| it.0));
        assert_eq!(product.points.iter().map(|it| it.1).sum::<i64>(), 99_995);
    }

    #[test]
    fn a_return_in_the_second_of_the_last_payment_comes_after_it() {
        let mut history = SalesHistory::default();
        add(&mut history, EventKind::Confirmed, 1, 1100, 2);
        add(&mut history, EventKind::Returned, 1, 1200, 1);
        let (_, product) = history.of(ProductId(1)).next().unwrap();
        assert_eq!(product.points_until(1100), [(1100, 2)]);
    }

    #[test]
    fn a_full_history_forgets_the_quiet_products() {
        let mut history = SalesHistory::default();
        for product in 1..1000 {
            add(&mut history, EventKind::Confirmed, product, product, 1);
            history.trim(10_000);
            assert!(history.bytes() <= 10_000);
        }
        assert_eq!([1, 999].map(|id| history.of(ProductId(id)).count()), [0, 1]);
    }
}
