//! Compares the logs of the visitors with the books. This file does no I/O.
//!
//! The engine's events are the reference: the audit replays them, and compares everything else
//! with the result. Answers, payments and messages are checked only for the users of the crowd,
//! because a person may buy in a browser at the same time.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use sluice_client::{EventKind, ReservationId, UserId};

use super::books::{ShopBooks, UnitCounts};
use super::visitor::{Exchange, Trick, VisitorLog};
use crate::database::{Inbox, OrderStage, PaymentOutcome};
use crate::settings::PRICE_CENTS;
use crate::workers::{EXPIRED_MESSAGE, PAID_MESSAGE};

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
    fn new(name: &'static str) -> Self {
        Self { name, checked: 0, violations: Vec::new() }
    }

    fn require(&mut self, is_true: bool, violation: impl FnOnce() -> String) {
        self.checked += 1;
        if !is_true {
            self.violations.push(violation());
        }
    }
}

/// Applies all rules. The books must have settled.
pub fn audit(logs: &[VisitorLog], books: &ShopBooks) -> Vec<AuditRule> {
    let (history, [stock, limit]) = SaleHistory::replay(books);
    let (buyers, bots): (Vec<_>, Vec<_>) = logs.iter().partition(|log| log.trick.is_none());
    vec![
        stock,
        limit,
        history.check_rows(books),
        history.check_answers(&buyers, books),
        history.check_causes(&buyers),
        history.check_payments(logs, books),
        history.check_inboxes(logs, books),
        history.check_refusals(logs, books),
        history.check_unsold(&buyers, books),
        check_buyers_served(&buyers),
        history.check_bots(&bots),
        check_flood(&bots, books),
        history.check_some_order(&buyers),
    ]
}

/// A reservation after its last event.
#[derive(Clone, Copy, Debug)]
struct ReplayedOrder {
    user: UserId,
    quantity: u64,
    stage: OrderStage,
    /// A late confirm can follow an expiry, so the stage does not say this.
    has_expired: bool,
}

/// The result of the engine's events.
#[derive(Debug, Default)]
struct SaleHistory {
    orders: BTreeMap<ReservationId, ReplayedOrder>,
    /// The first time at which all units were sold.
    sold_out_ms: Option<u64>,
    last_restock_ms: u64,
}

impl SaleHistory {
    /// Replays the events, and applies the two rules that must be true after each event.
    fn replay(books: &ShopBooks) -> (Self, [AuditRule; 2]) {
        let mut balance = AuditRule::new("stock = free + held + sold, never oversold");
        let mut limit = AuditRule::new("no user has two live orders");
        let (mut history, mut stock) = (Self::default(), 0_u64);
        let mut units = UnitCounts::default();
        for event in &books.events {
            let (user, quantity) = (event.user, event.quantity);
            let mut set = |stage| {
                let new = ReplayedOrder { user, quantity, stage, has_expired: false };
                let order = history.orders.entry(event.id).or_insert(new);
                order.stage = stage;
                order.has_expired |= stage == OrderStage::Expired;
            };
            match event.kind {
                EventKind::Reserved => set(OrderStage::Held),
                EventKind::Confirmed => set(OrderStage::Paid),
                EventKind::Cancelled => set(OrderStage::Cancelled),
                EventKind::Expired => set(OrderStage::Expired),
                EventKind::WrittenOff => stock = stock.saturating_sub(quantity),
                EventKind::Restocked => {
                    stock += quantity;
                    history.last_restock_ms = event.time_ms;
                }
                _ => continue,
            }
            let (held, sold) = (history.units(OrderStage::Held), history.units(OrderStage::Paid));
            units = UnitCounts { stock, free: stock.saturating_sub(held + sold), held, sold };
            balance.require(held + sold <= stock, || format!("event {} oversells", event.sequence));
            if sold == stock && stock > 0 {
                history.sold_out_ms.get_or_insert(event.time_ms);
            }
            if matches!(event.kind, EventKind::Reserved | EventKind::Confirmed) {
                let stages = history.orders_of(Some(user)).map(|(_, order)| order.stage);
                let live = stages.filter(|s| matches!(s, OrderStage::Held | OrderStage::Paid));
                limit.require(live.count() == 1, || format!("user {user} has two live orders"));
            }
        }
        let counters = books.units;
        balance.require(units == counters, || format!("events: {units:?}, engine: {counters:?}"));
        (history, [balance, limit])
    }

    fn units(&self, stage: OrderStage) -> u64 {
        self.orders.values().filter(|order| order.stage == stage).map(|order| order.quantity).sum()
    }

    fn orders_of(
        &self,
        user: Option<UserId>,
    ) -> impl Iterator<Item = (&ReservationId, &ReplayedOrder)> {
        self.orders.iter().filter(move |(_, order)| Some(order.user) == user)
    }

    /// Compares the rows and reservations of all users. The reconciliation must agree.
    fn check_rows(&self, books: &ShopBooks) -> AuditRule {
        let mut rule = AuditRule::new("order rows equal the engine's reservations");
        let rows: BTreeMap<_, _> = books.orders.iter().map(|row| (row.id, row)).collect();
        for id in rows.keys().chain(self.orders.keys()).collect::<BTreeSet<_>>() {
            let row = rows.get(id).map(|row| (row.user, row.quantity, row.state));
            let engine = self.orders.get(id).map(|order| (order.user, order.quantity, order.stage));
            rule.require(row == engine, || format!("order {id}: row {row:?}, engine {engine:?}"));
        }
        let differences = &books.reconciliation.differences;
        rule.require(differences.is_empty(), || format!("reconciliation: {differences:?}"));
        rule
    }

    fn check_answers(&self, buyers: &[&VisitorLog], books: &ShopBooks) -> AuditRule {
        let mut rule = AuditRule::new("each answer about an order is true");
        for log in buyers {
            let user = log.user();
            for exchange in &log.exchanges {
                let (state, id) = (exchange.state(), exchange.order());
                if !matches!(state, "held" | "paid" | "expired" | "cancelled") {
                    continue;
                }
                let order = id.and_then(|id| self.orders.get(&id));
                let is_true =
                    order.filter(|order| Some(order.user) == user).is_some_and(
                        |order| match state {
                            "paid" => order.stage == OrderStage::Paid,
                            "cancelled" => order.stage == OrderStage::Cancelled,
                            "expired" => order.has_expired,
                            _ => true,
                        },
                    );
                let charge = id.and_then(|id| books.charges.get(&id));
                let is_refund_true = exchange.answer["payment"] != "refunded"
                    || charge.is_some_and(|charge| charge.state == "refunded");
                rule.require(is_true && is_refund_true, || false_answer(log, exchange));
            }
        }
        rule
    }

    fn check_causes(&self, buyers: &[&VisitorLog]) -> AuditRule {
        let mut rule = AuditRule::new("a buyer's request explains each order");
        for log in buyers {
            let requests = || log.exchanges.iter().filter(|sent| sent.path == "/api/order");
            let mut unanswered = requests().filter(|request| request.is_unanswered());
            for (id, _) in self.orders_of(log.user()) {
                let is_explained = requests().any(|request| request.order() == Some(*id))
                    || unanswered.next().is_some();
                rule.require(is_explained, || format!("{} did not ask for order {id}", log.name));
            }
        }
        rule
    }

    /// A confirmed order is charged and accepted. Any other order is not charged, or is refunded.
    /// The engine decides whether a payment is late, because it extends holds after an outage.
    fn check_payments(&self, logs: &[VisitorLog], books: &ShopBooks) -> AuditRule {
        let mut rule = AuditRule::new("sold units are paid, other charges refunded");
        for (id, order) in logs.iter().flat_map(|log| self.orders_of(log.user())) {
            let (charge, payment) = (books.charges.get(id), books.payments.get(id));
            let state = charge.map(|charge| charge.state.as_str());
            let is_equal = matches!(
                (order.stage == OrderStage::Paid, state, payment),
                (true, Some("charged"), Some(PaymentOutcome::Accepted))
                    | (false, Some("refunded"), Some(PaymentOutcome::Refunded))
                    | (false, None | Some("failed"), None)
            );
            rule.require(is_equal && charge.is_none_or(|c| c.cents == PRICE_CENTS), || {
                format!("order {id}: engine {:?}, shop {payment:?}, {charge:?}", order.stage)
            });
        }
        let charged = books.charges.iter().filter(|(_, charge)| charge.state == "charged");
        let settled = charged.filter(|(_, charge)| charge.callbacks_left == 0).map(|(id, _)| id);
        let accepted = books.payments.iter().filter(|(_, o)| matches!(o, PaymentOutcome::Accepted));
        for id in settled.chain(accepted.map(|(id, _)| id)).collect::<BTreeSet<_>>() {
            if !self.orders.contains_key(id) {
                rule.require(false, || format!("order {id} is paid, but has no reservation"));
            }
        }
        rule
    }

    fn check_inboxes(&self, logs: &[VisitorLog], books: &ShopBooks) -> AuditRule {
        let mut rule = AuditRule::new("one message and the points for each paid order");
        for user in logs.iter().filter_map(VisitorLog::user) {
            let paid = self.orders_of(Some(user)).filter(|(_, o)| o.stage == OrderStage::Paid);
            let paid = paid.count();
            let expired = self.orders_of(Some(user)).filter(|(_, o)| o.has_expired).count();
            let inbox = books.inboxes.get(&user);
            let is_right = inbox.is_some_and(|Inbox { messages, points }| {
                let count = |text| messages.iter().filter(|message| *message == text).count();
                (count(PAID_MESSAGE), count(EXPIRED_MESSAGE)) == (paid, expired)
                    && *points == paid as i64 * PRICE_CENTS / 100
            });
            rule.require(is_right, || {
                format!("user {user} has {paid} paid and {expired} expired orders, but {inbox:?}")
            });
        }
        rule
    }

    /// The gateway may answer from a cache. So the rule is only that the answer is not too early.
    /// It compares ledger time with the crowd's clock, so the nodes must run on this machine.
    fn check_refusals(&self, logs: &[VisitorLog], books: &ShopBooks) -> AuditRule {
        let mut rule = AuditRule::new("\"sold out\" and \"closed\" are true");
        for log in logs {
            for exchange in &log.exchanges {
                let since_ms = match exchange.answer["reason"].as_str() {
                    Some("sold_out") => self.sold_out_ms,
                    Some("closed") => Some(books.closes_ms).filter(|ms| *ms != 0),
                    _ => continue,
                };
                let is_true = since_ms.is_some_and(|time| time <= exchange.received_ms);
                rule.require(is_true, || false_answer(log, exchange));
            }
        }
        rule
    }

    /// A shop that sells nothing would pass most other rules.
    fn check_some_order(&self, buyers: &[&VisitorLog]) -> AuditRule {
        let mut rule = AuditRule::new("the crowd has ordered");
        let has_order = buyers.iter().any(|log| self.orders_of(log.user()).next().is_some());
        rule.require(has_order, || "no buyer got a unit, so the run shows nothing".to_owned());
        rule
    }

    fn check_unsold(&self, buyers: &[&VisitorLog], books: &ShopBooks) -> AuditRule {
        let mut rule = AuditRule::new("no unit is left while a buyer wants one");
        let free = books.units.free;
        for log in buyers.iter().filter(|log| !log.has_left) {
            let is_right = log.last_state().is_some_and(|last| {
                let was_before_restock = last.received_ms <= self.last_restock_ms;
                last.state() == "paid" || last.answer["reason"] == "closed" || was_before_restock
            });
            rule.require(is_right || free == 0, || {
                format!("{} got no unit, but {free} are free", log.name)
            });
        }
        rule
    }

    fn check_bots(&self, bots: &[&VisitorLog]) -> AuditRule {
        let mut rule = AuditRule::new("no trick of a bot has worked");
        for log in bots {
            let has_order = self.orders_of(log.user()).next().is_some();
            rule.require(!has_order, || format!("{} has got a unit", log.name));
            let may_join = log.trick == Some(Trick::ManyJoins);
            let mut position = None;
            for exchange in &log.exchanges {
                let is_harmless = match exchange.state() {
                    _ if exchange.path == "/api/payment-callback" => exchange.status != Some(200),
                    // The gateway shows an estimate before the engine checks the signature.
                    "waiting" if log.trick == Some(Trick::ForgedPlace) => true,
                    "waiting" => {
                        let now = exchange.answer["position"].as_u64();
                        let is_better = now.is_some() && now < position;
                        position = position.max(now);
                        may_join && !is_better
                    }
                    "admitted" => may_join,
                    _ => exchange.order().is_none(),
                };
                rule.require(is_harmless, || false_answer(log, exchange));
            }
        }
        rule
    }
}

fn check_buyers_served(buyers: &[&VisitorLog]) -> AuditRule {
    let mut rule = AuditRule::new("no honest buyer is rejected");
    for log in buyers {
        for exchange in log.exchanges.iter().filter(|exchange| !exchange.is_unanswered()) {
            let reason = exchange.answer["reason"].as_str();
            let is_served = matches!(exchange.status, Some(200 | 429))
                && exchange.state() != "anonymous"
                && !matches!(reason, Some("banned" | "limit_reached"));
            rule.require(is_served, || false_answer(log, exchange));
        }
    }
    rule
}

/// The flooding bots share one address. The gateway allows a burst of one second, and a new burst
/// after each restart. The supervisor restarts it at most once a second.
fn check_flood(bots: &[&VisitorLog], books: &ShopBooks) -> AuditRule {
    let mut rule = AuditRule::new("the limit for each address holds");
    let floods = || bots.iter().filter(|log| log.trick == Some(Trick::Flood));
    let served = floods().flat_map(|log| &log.exchanges).filter(|sent| sent.status == Some(200));
    let times: Vec<u64> = served.map(|exchange| exchange.received_ms).collect();
    if let Some((first, last)) = times.iter().min().zip(times.iter().max()) {
        let seconds = (last - first).div_ceil(1000) + 1;
        // Each bot may have sent one request long before the first answer.
        let allowed = 2 * u64::from(books.requests_per_second) * seconds + floods().count() as u64;
        let served = times.len() as u64;
        rule.require(served <= allowed, || {
            format!("one address got {served} answers in {seconds} s")
        });
    }
    rule
}

fn false_answer(log: &VisitorLog, exchange: &Exchange) -> String {
    let status = exchange.status.unwrap_or_default();
    format!("{} got {status} from {}: {}", log.name, exchange.path, exchange.answer)
}
