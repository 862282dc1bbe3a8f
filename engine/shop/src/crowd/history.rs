//! Replays the events of the engine, and applies the rules that must be true at each moment. Those
//! about units are the rules of each sale, from [`sluice_audit`]. This file does no I/O.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use sluice_audit::{BookedUnits, SaleAudit, SaleEvents, UnitAccount, UnitLevels};
use sluice_client::{Event, EventKind, ProductId, REASON_CHANGED, ReservationId, UserId};

use super::books::{ItemEvent, ShopBooks};
use crate::database::{OrderRow, OrderStage, PaymentId, ReturnRow};

/// One rule of the audit, and its result.
#[derive(Debug, Serialize)]
pub struct AuditRule {
    /// What must be true.
    pub name: &'static str,
    /// How often the audit has applied the rule.
    pub checked: u64,
    /// One sentence for each violation.
    pub violations: Vec<String>,
}

impl AuditRule {
    pub(super) fn new(name: &'static str) -> Self {
        Self { name, checked: 0, violations: Vec::new() }
    }

    pub(super) fn require(&mut self, is_true: bool, violation: impl FnOnce() -> String) {
        self.checked += 1;
        if !is_true {
            self.violations.push(violation());
        }
    }
}

/// The units of each product.
pub(super) type CartUnits = BTreeMap<ProductId, u64>;

/// An order after its last event.
#[derive(Debug, Default)]
pub(super) struct ReplayedOrder {
    pub(super) user: UserId,
    pub(super) version: u16,
    pub(super) stage: Option<OrderStage>,
    /// A late confirm can follow an expiry, so the stage does not say this.
    pub(super) has_expired: bool,
    pub(super) first_deadline_ms: u64,
    pub(super) deadline_ms: u64,
    /// The items of all versions.
    pub(super) rows: BTreeMap<ReservationId, OrderRow>,
    pub(super) returned: CartUnits,
    /// The payment that has bought it. It can be that of an earlier hold with the same items.
    pub(super) payment: Option<PaymentId>,
}

impl ReplayedOrder {
    pub(super) fn cart(&self, version: u16) -> CartUnits {
        let rows = self.rows.values().filter(|row| row.version == version);
        rows.map(|row| (row.product, row.quantity)).collect()
    }

    pub(super) fn is_paid(&self) -> bool {
        self.stage == Some(OrderStage::Paid)
    }

    /// Whether the payment of an earlier hold has made its last version. `id` is its own.
    pub(super) fn is_from_old_payment(&self, id: ReservationId) -> bool {
        self.payment.is_some_and(|paid| paid != PaymentId { order: id, version: self.version })
    }

    fn is_whole(&self) -> bool {
        self.rows.values().all(|row| {
            if row.version == self.version {
                Some(row.state) == self.stage
            } else {
                row.state == OrderStage::Cancelled
            }
        })
    }
}

/// The result of the engine's events.
#[derive(Debug, Default)]
pub(super) struct SaleHistory {
    pub(super) orders: BTreeMap<ReservationId, ReplayedOrder>,
    pub(super) returns: Vec<ReturnRow>,
    pub(super) last_restock_ms: BTreeMap<ProductId, u64>,
    units: SaleAudit,
    /// The sequences of the returns and extensions whose order does not exist.
    without_order: BTreeSet<u64>,
}

impl SaleHistory {
    pub(super) fn replay(books: &ShopBooks) -> (Self, [AuditRule; 4]) {
        let mut whole = AuditRule::new("all items of a cart share their state");
        let mut kept = AuditRule::new("a change keeps the hold and its deadline");
        let mut history = Self::default();
        let mut events = SaleEvents::default();
        let shoes: Vec<_> = books.catalogue.shoes().map(|shoe| shoe.id).collect();
        events.add_limit(&shoes, 1);
        for entry in books.events.chunk_by(|one, next| one.event.index == next.event.index) {
            for item @ ItemEvent { event, order: id, version, .. } in entry {
                // The payment of an old tab holds its items anew, and buys them in the same entry.
                let own = PaymentId { order: *id, version: *version };
                let is_late_sale = |it: &ItemEvent| {
                    it.event.id == event.id && it.payment.is_some_and(|paid| paid != own)
                };
                if event.kind == EventKind::Reserved
                    && *version > 1
                    && !entry.iter().any(is_late_sale)
                {
                    let before = history.orders.get(id).map(|order| order.deadline_ms);
                    kept.require(before == Some(event.detail), || {
                        format!("version {version} of order {id} has another deadline")
                    });
                }
                if history.apply(item, &mut events).is_none() {
                    history.without_order.insert(event.sequence);
                }
            }
            // One log entry has the events of all items.
            for ItemEvent { event, order: id, version, .. } in entry {
                let Some(order) = history.orders.get(id) else { continue };
                whole.require(order.is_whole(), || {
                    format!("order {id} is split at log index {}", event.index)
                });
                if (event.kind, event.detail) == (EventKind::Cancelled, REASON_CHANGED.into()) {
                    kept.require(order.version > *version, || format!("order {id} is lost"));
                }
            }
        }
        history.units = events.replay();
        let [balance, limit] = history.check_units(books);
        (history, [balance, limit, whole, kept])
    }

    pub(super) fn orders_of(
        &self,
        user: Option<UserId>,
    ) -> impl Iterator<Item = (&ReservationId, &ReplayedOrder)> {
        self.orders.iter().filter(move |(_, order)| Some(order.user) == user)
    }

    /// Whether the counters of a product have met this condition after any of its events, up to
    /// the sequence `until`.
    pub(super) fn was(
        &self,
        product: ProductId,
        until: u64,
        is_met: impl Fn(&BookedUnits) -> bool,
    ) -> bool {
        let mut after_events = self.units.counters(product).skip(1).peekable();
        if after_events.peek().is_none() {
            return is_met(&BookedUnits::default());
        }
        after_events.any(|(sequence, units)| sequence <= until && is_met(&units))
    }

    fn check_units(&self, books: &ShopBooks) -> [AuditRule; 2] {
        let mut balance = AuditRule::new("stock = free + held + sold, never oversold");
        let mut limit = AuditRule::new("no user has two pairs, in any sizes");
        let mut uncovered = self.without_order.clone();
        let mut beyond_limit = BTreeSet::new();
        for breach in self.units.breaches() {
            match breach.account {
                UnitAccount::Product(_) => uncovered.insert(breach.sequence),
                UnitAccount::User(..) => beyond_limit.insert(breach.sequence),
            };
        }
        for item in &books.events {
            let Event { sequence, kind, user, .. } = item.event;
            let is_covered = !uncovered.contains(&sequence);
            balance.require(is_covered, || format!("event {sequence} lacks its units"));
            if matches!(kind, EventKind::Reserved | EventKind::Confirmed) {
                let is_within = !beyond_limit.contains(&sequence);
                limit.require(is_within, || format!("user {user} has two pairs"));
            }
        }
        for (product, engine) in &books.units {
            let units = self.units.last_counters(*product);
            balance.require(units == *engine, || format!("events: {units:?}, engine: {engine:?}"));
        }
        [balance, limit]
    }

    /// Returns `None` if the event needs an order that does not exist.
    fn apply(&mut self, item: &ItemEvent, events: &mut SaleEvents) -> Option<()> {
        let Event { kind, product, user, quantity, sequence, time_ms, .. } = item.event;
        let units = quantity.cast_signed();
        let taken_in = |stage| match stage {
            Some(OrderStage::Held) => UnitLevels { held: units, ..UnitLevels::NONE },
            Some(OrderStage::Paid) => UnitLevels { sold: units, ..UnitLevels::NONE },
            _ => UnitLevels::NONE,
        };
        let change = match kind {
            EventKind::Restocked => {
                self.last_restock_ms.insert(product, time_ms);
                UnitLevels::stocked(units)
            }
            EventKind::WrittenOff => UnitLevels::stocked(-units),
            EventKind::Returned => {
                self.returns.push(ReturnRow { sequence, order: item.order, product, quantity });
                *self.orders.get_mut(&item.order)?.returned.entry(product).or_default() += quantity;
                UnitLevels::stocked(-units) - taken_in(Some(OrderStage::Paid))
            }
            EventKind::Extended => {
                self.orders.get_mut(&item.order)?.deadline_ms = item.event.detail;
                return Some(());
            }
            _ => {
                let Some(state) = OrderStage::after(kind) else { return Some(()) };
                let before = self.write_row(item, state);
                taken_in(Some(state)) - taken_in(before)
            }
        };
        events.add_change(sequence, product, user, change);
        Some(())
    }

    /// Returns the state that the item had before.
    fn write_row(&mut self, item: &ItemEvent, state: OrderStage) -> Option<OrderStage> {
        let ItemEvent { event, order, version, payment } = *item;
        let Event { id, product, user, quantity, sequence, detail, .. } = event;
        let row = OrderRow { id, order, version, product, user, quantity, state, sequence };
        let new = ReplayedOrder { user, first_deadline_ms: detail, ..ReplayedOrder::default() };
        let order = self.orders.entry(order).or_insert(new);
        order.version = version;
        order.payment = payment;
        order.stage = Some(state);
        order.has_expired |= state == OrderStage::Expired;
        order.deadline_ms = order.deadline_ms.max(event.deadline_ms().unwrap_or(0));
        order.rows.insert(id, row).map(|before| before.state)
    }
}
