//! The rules of the audit about the contents of carts, and about money. This file does no I/O.

use std::collections::BTreeSet;

use serde_json::Value;

use super::books::ShopBooks;
use super::history::{AuditRule, CartUnits, SaleHistory};
use super::visitor::{Exchange, VisitorLog};
use crate::database::{OrderStage, PaymentId, PaymentOutcome};

impl SaleHistory {
    pub(super) fn check_answers(&self, buyers: &[&VisitorLog], books: &ShopBooks) -> AuditRule {
        let mut rule = AuditRule::new("each answer about an order is true");
        for log in buyers {
            for exchange in &log.exchanges {
                if let "held" | "paid" | "expired" | "cancelled" | "returned" = exchange.state() {
                    let is_true = self.judge_answer(log, exchange, books) == Some(true);
                    rule.require(is_true, || false_answer(log, exchange));
                }
            }
        }
        rule
    }

    /// `None` if the answer is incomplete, or names no order of this buyer.
    fn judge_answer(
        &self,
        log: &VisitorLog,
        exchange: &Exchange,
        books: &ShopBooks,
    ) -> Option<bool> {
        let id = exchange.order()?;
        let answer = &exchange.answer;
        let order = self.orders.get(&id).filter(|order| Some(order.user) == log.user())?;
        let version = answer["version"].as_u64()?.try_into().ok()?;
        let cart = order.cart(version);
        let is_state_true = match exchange.state() {
            "held" => answer["until_ms"].as_u64()? <= order.deadline_ms,
            _ if version != order.version => false,
            "paid" => order.is_paid(),
            "returned" => order.returned == cart,
            "cancelled" => order.stage == Some(OrderStage::Cancelled),
            _ => order.has_expired,
        };
        let is_refund_true = answer["payment"] != "refunded"
            || books.charges.get(&PaymentId { order: id, version })?.state == "voided";
        let is_cart_true =
            shown_cart(answer, books)? == cart && answer["total_cents"] == price(&cart, books);
        Some(is_state_true && is_refund_true && is_cart_true)
    }

    /// A change must be made or refused, and a refused one must leave the hold as it was.
    pub(super) fn check_carts(&self, buyers: &[&VisitorLog], books: &ShopBooks) -> AuditRule {
        let mut rule = AuditRule::new("each cart is what its buyer has chosen");
        for log in buyers {
            let sent = |path| log.exchanges.iter().filter(move |sent| sent.path == path);
            for (id, order) in self.orders_of(log.user()) {
                for version in order.rows.values().map(|row| row.version).collect::<BTreeSet<_>>() {
                    // The rule for payments compares its items.
                    if version == order.version && order.is_from_old_payment(*id) {
                        continue;
                    }
                    let cart = Some(order.cart(version));
                    let mut requests =
                        sent(if version == 1 { "/api/order" } else { "/api/change" });
                    rule.require(
                        requests.any(|it| wanted_cart(&it.request, books) == cart),
                        || format!("{} did not choose version {version} of order {id}", log.name),
                    );
                }
            }
            for change @ Exchange { request, answer, .. } in sent("/api/change") {
                let is_refused =
                    answer["unavailable"].is_array() && answer["version"] == request["version"];
                let is_right = match change.state() {
                    "held" => {
                        is_refused || shown_cart(answer, books) == wanted_cart(request, books)
                    }
                    state => state != "cancelled",
                };
                rule.require(is_right, || false_answer(log, change));
            }
        }
        rule
    }

    pub(super) fn check_extensions(&self, buyers: &[&VisitorLog]) -> AuditRule {
        let mut rule = AuditRule::new("the start of a payment extends the hold");
        for log in buyers {
            for start in log.exchanges.iter().filter(|it| it.path == "/api/pay") {
                if let Some(order) = start.order().and_then(|id| self.orders.get(&id))
                    && let Some(until_ms) = start.answer["until_ms"].as_u64()
                {
                    rule.require(until_ms > order.first_deadline_ms, || false_answer(log, start));
                }
            }
        }
        rule
    }

    /// A sold order has the items of its payment, which is charged and accepted. No other payment
    /// is charged. The engine decides whether a late payment gets its units.
    pub(super) fn check_payments(&self, logs: &[VisitorLog], books: &ShopBooks) -> AuditRule {
        let mut rule = AuditRule::new("the sold version is paid, other charges refunded");
        for (id, order) in logs.iter().flat_map(|log| self.orders_of(log.user())) {
            if order.is_paid() {
                let paid_for = order.payment.and_then(|payment| {
                    let held = self.orders.get(&payment.order)?;
                    Some((held.user, held.cart(payment.version)))
                });
                rule.require(paid_for == Some((order.user, order.cart(order.version))), || {
                    format!("order {id} has other items than its payment {:?}", order.payment)
                });
            }
            for version in 1..=order.version {
                let id = PaymentId { order: *id, version };
                let charge = books.charges.get(&id);
                let payment = books.payments.get(&id);
                let sales = self.orders.values().filter(|sold| sold.payment == Some(id)).count();
                let is_equal = matches!(
                    (sales, charge.map(|charge| charge.state.as_str()), payment),
                    (1, Some("charged"), Some(PaymentOutcome::Accepted))
                        | (0, Some("voided"), Some(PaymentOutcome::Refunded))
                        | (0, None | Some("open" | "failed"), None)
                );
                let cents = price(&order.cart(version), books);
                rule.require(is_equal && charge.is_none_or(|charge| charge.cents == cents), || {
                    format!("order {id}: {sales} sales, shop {payment:?}, {charge:?}")
                });
            }
        }
        let charged = books.charges.iter().filter(|(_, charge)| charge.state == "charged");
        let settled = charged.filter(|(_, charge)| charge.callbacks_left == 0).map(|(id, _)| id);
        let accepted = books.payments.iter().filter(|(_, o)| matches!(o, PaymentOutcome::Accepted));
        for id in settled.chain(accepted.map(|(id, _)| id)).collect::<BTreeSet<_>>() {
            if self.orders.get(&id.order).is_none_or(|order| order.version < id.version) {
                rule.require(false, || format!("order {id} is paid, but has no reservation"));
            }
        }
        rule
    }

    pub(super) fn check_returns(&self, buyers: &[&VisitorLog], books: &ShopBooks) -> AuditRule {
        let mut rule = AuditRule::new("a return takes back and pays back once");
        for log in buyers {
            for (id, order) in self.orders_of(log.user()) {
                let mut requests = log.exchanges.iter().filter(|it| it.path == "/api/return");
                let is_wanted = requests.any(|it| it.request["order"] == id.to_string());
                let units = &order.returned;
                let cents = *books.credits.get(id).unwrap_or(&0);
                if is_wanted || !units.is_empty() || cents != 0 {
                    let is_right = is_wanted
                        && *units == order.cart(order.version)
                        && cents == price(units, books);
                    rule.require(is_right, || {
                        format!("order {id}: wanted {is_wanted}, back {units:?} for {cents} cents")
                    });
                }
            }
        }
        rule
    }
}

pub(super) fn price(cart: &CartUnits, books: &ShopBooks) -> i64 {
    cart.iter().map(|(product, quantity)| books.catalogue.cents(*product, *quantity)).sum()
}

pub(super) fn false_answer(log: &VisitorLog, exchange: &Exchange) -> String {
    let status = exchange.status.unwrap_or_default();
    format!("{} got {status} from {}: {}", log.name, exchange.path, exchange.answer)
}

fn shown_cart(answer: &Value, books: &ShopBooks) -> Option<CartUnits> {
    let units = |item: &Value| {
        let article = books.catalogue.0.iter().find(|article| item["sku"] == article.sku)?;
        Some((article.id, item["quantity"].as_u64()?))
    };
    answer["items"].as_array()?.iter().map(units).collect()
}

fn wanted_cart(request: &Value, books: &ShopBooks) -> Option<CartUnits> {
    let mut cart = CartUnits::from([(books.catalogue.shoe(request["size"].as_str()?)?.id, 1)]);
    if let Some(socks @ 1..) = request["socks"].as_u64() {
        cart.insert(books.catalogue.socks()?.id, socks);
    }
    Some(cart)
}
