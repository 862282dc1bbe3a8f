//! Compares the logs of the visitors with the books. This file does no I/O.
//!
//! The engine's events are the reference: the audit replays them, and compares everything else
//! with the result. Answers, payments and messages are checked only for the users of the crowd,
//! because a person may buy in a browser at the same time.

use std::collections::{BTreeMap, BTreeSet};

use super::books::ShopBooks;
use super::cart_audit::{false_answer, price};
use super::history::{AuditRule, SaleHistory};
use super::visitor::{Exchange, Trick, VisitorLog};
use crate::catalogue::Article;
use crate::workers::{EXPIRED_MESSAGE, PAID_MESSAGE, RETURNED_MESSAGE};

/// Applies all rules. The books must have settled.
pub fn audit(logs: &[VisitorLog], books: &ShopBooks) -> Vec<AuditRule> {
    let (history, [stock, limit, whole, kept]) = SaleHistory::replay(books);
    let (buyers, bots): (Vec<_>, Vec<_>) = logs.iter().partition(|log| log.trick.is_none());
    vec![
        stock,
        limit,
        whole,
        kept,
        history.check_rows(books),
        history.check_answers(&buyers, books),
        history.check_causes(&buyers),
        history.check_carts(&buyers, books),
        history.check_extensions(&buyers),
        history.check_payments(logs, books),
        history.check_returns(&buyers, books),
        history.check_inboxes(logs, books),
        history.check_refusals(logs, books),
        history.check_unsold(&buyers, books),
        check_buyers_served(&buyers),
        history.check_bots(&bots),
        check_flood(&bots, books),
        history.check_some_order(&buyers),
    ]
}

impl SaleHistory {
    /// Compares the rows and reservations of all users. The reconciliation must agree.
    fn check_rows(&self, books: &ShopBooks) -> AuditRule {
        let mut rule = AuditRule::new("order rows equal the engine's reservations");
        let rows: BTreeMap<_, _> = books.orders.iter().map(|row| (&row.id, row)).collect();
        let items: BTreeMap<_, _> = self.orders.values().flat_map(|order| &order.rows).collect();
        for id in rows.keys().chain(items.keys()).collect::<BTreeSet<_>>() {
            let row = rows.get(id);
            let engine = items.get(id);
            rule.require(row == engine, || format!("order {id}: row {row:?}, engine {engine:?}"));
        }
        let rows = &books.returns;
        let engine = &self.returns;
        rule.require(rows == engine, || format!("returns: rows {rows:?}, engine {engine:?}"));
        let differences = &books.reconciliation.differences;
        rule.require(differences.is_empty(), || format!("reconciliation: {differences:?}"));
        rule
    }

    fn check_causes(&self, buyers: &[&VisitorLog]) -> AuditRule {
        let mut rule = AuditRule::new("a buyer's request explains each order");
        for log in buyers {
            let requests = || log.exchanges.iter().filter(|sent| sent.path == "/api/order");
            let mut unanswered = requests().filter(|request| request.is_unanswered());
            for (id, order) in self.orders_of(log.user()) {
                let is_explained = requests().any(|request| request.order() == Some(*id))
                    || order.payment.is_some_and(|payment| payment.order != *id)
                    || unanswered.next().is_some();
                rule.require(is_explained, || format!("{} did not ask for order {id}", log.name));
            }
        }
        rule
    }

    fn check_inboxes(&self, logs: &[VisitorLog], books: &ShopBooks) -> AuditRule {
        let mut rule = AuditRule::new("one message and the points for each paid order");
        for user in logs.iter().filter_map(VisitorLog::user) {
            let mut messages = Vec::new();
            let mut points = 0;
            for (_, order) in self.orders_of(Some(user)) {
                messages.extend(order.has_expired.then_some(EXPIRED_MESSAGE));
                messages.extend((!order.returned.is_empty()).then_some(RETURNED_MESSAGE));
                if order.is_paid() {
                    messages.push(PAID_MESSAGE);
                    points += price(&order.cart(order.version), books) / 100;
                    points -= price(&order.returned, books) / 100;
                }
            }
            let mut inbox = books.inboxes.get(&user).cloned().unwrap_or_default();
            messages.sort_unstable();
            inbox.messages.sort_unstable();
            rule.require(inbox.messages == messages && inbox.points == points, || {
                format!("user {user} must have {messages:?} and {points} points, not {inbox:?}")
            });
        }
        rule
    }

    /// The gateway may answer from a cache. So the rule is only that the answer is not too early.
    /// It compares ledger time with the crowd's clock, so the nodes must run on this machine.
    fn check_refusals(&self, logs: &[VisitorLog], books: &ShopBooks) -> AuditRule {
        let mut rule = AuditRule::new("\"sold out\" and \"closed\" are true");
        for log in logs {
            for exchange @ Exchange { request, answer, received_ms, .. } in &log.exchanges {
                let until = books.sequence_at(*received_ms);
                let was_sold_out =
                    |shoe: &Article| self.was(shoe.id, until, |it| it.sold == it.stock);
                let mut unavailable = answer["unavailable"].as_array().into_iter().flatten();
                let socks =
                    books.catalogue.socks().filter(|it| unavailable.any(|sku| *sku == it.sku));
                let offers = answer["products"].as_array();
                let is_true = match (exchange.refusal(), offers, socks) {
                    (Some("sold_out"), ..) => books.catalogue.shoes().all(was_sold_out),
                    (Some("closed"), ..) => books.schedule.has_closed(*received_ms),
                    (_, Some(offers), _) => {
                        let is_gone = |shoe: &&Article| {
                            offers
                                .iter()
                                .any(|it| it["name"] == shoe.sku && it["stock"] == "sold_out")
                        };
                        books.catalogue.shoes().filter(is_gone).all(was_sold_out)
                    }
                    (.., Some(socks)) => {
                        self.was(socks.id, until, |it| Some(it.free) < request["socks"].as_u64())
                    }
                    _ => continue,
                };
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

    /// Each buyer of the crowd takes another size rather than none.
    fn check_unsold(&self, buyers: &[&VisitorLog], books: &ShopBooks) -> AuditRule {
        let mut rule = AuditRule::new("no unit is left while a buyer wants one");
        for log in buyers.iter().filter(|log| !log.has_left) {
            let is_right = |shoe: &Article| {
                books.units[&shoe.id].free == 0
                    || log.last_state().is_some_and(|last| {
                        let was_before_restock =
                            Some(&last.received_ms) <= self.last_restock_ms.get(&shoe.id);
                        last.state() == "paid"
                            || last.refusal() == Some("closed")
                            || last.state() == "closed"
                            || was_before_restock
                    })
            };
            rule.require(books.catalogue.shoes().all(is_right), || {
                format!("{} got no pair, but some are free", log.name)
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
            // The door asks for a harder puzzle while many join from one network.
            let is_repeated =
                exchange.status == Some(429) || exchange.answer["error"] == "wrong_answer";
            let is_served = (exchange.status == Some(200) || is_repeated)
                && !matches!(exchange.state(), "anonymous" | "login" | "banned" | "limit_reached")
                && !matches!(exchange.refusal(), Some("banned" | "limit_reached"));
            rule.require(is_served, || false_answer(log, exchange));
        }
    }
    rule
}

/// The flooding bots share one address. The door allows a burst of one second, and a new burst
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
