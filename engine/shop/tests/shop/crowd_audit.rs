//! The audit of the crowd can fail. Each test changes one fact of a correct sale, and expects
//! exactly the rules that this change violates.

use serde_json::{Value, json};
use sluice_audit::BookedUnits;
use sluice_client::{Event, EventKind, ProductId, REASON_CHANGED, ReservationId, Schedule, UserId};
use sluice_shop::catalogue::Article;
use sluice_shop::crowd::{
    Exchange, ItemEvent, ProviderCharge, ShopBooks, Trick, VisitorLog, audit,
};
use sluice_shop::database::{Inbox, OrderRow, OrderStage, PaymentId, PaymentOutcome, ReturnRow};
use sluice_shop::settings::{PRICE_CENTS, SOCKS_CENTS};
use sluice_shop::workers::{EXPIRED_MESSAGE, PAID_MESSAGE, RETURNED_MESSAGE, RowDifference};

/// The SKUs and the sizes are these numbers too.
const SMALL: ProductId = ProductId(41);
const LARGE: ProductId = ProductId(42);
const SOCKS: ProductId = ProductId(7);

/// The order of user 3 in [`AuditedSale::checkout`].
const CART: ReservationId = ReservationId(3);
const CHANGED: PaymentId = PaymentId { order: CART, version: 2 };

/// The order of user 1, who pays too late.
const LATE: ReservationId = ReservationId(1);

/// The order of user 2, who then gets the only unit. User 3 gets none, and user 4 is a bot.
const PAID: ReservationId = ReservationId(2);

struct AuditedSale {
    logs: Vec<VisitorLog>,
    books: ShopBooks,
}

impl AuditedSale {
    fn correct() -> Self {
        let mut sale = Self { logs: Vec::new(), books: ShopBooks::default() };
        for id in [SMALL, LARGE, SOCKS] {
            let (sku, size) = (id.to_string(), (id != SOCKS).then(|| id.to_string()));
            sale.books.catalogue.0.push(Article { id, sku, size });
            sale.books.units.insert(id, BookedUnits::default());
        }
        for user in 1..=4 {
            let trick = (user == 4).then_some(Trick::CopiedPlace);
            sale.logs.push(VisitorLog { trick, ..VisitorLog::default() });
            sale.answer(user, "/api/login", json!({"state": "new"}));
            sale.books.inboxes.insert(UserId(user), Inbox::default());
        }
        sale.event(EventKind::Restocked, ReservationId(0), 0);
        let (late, paid) = (LATE.to_string(), PAID.to_string());
        sale.answer(1, "/api/order", json!({"state": "held", "order": late}));
        sale.answer(1, "/api/me", json!({"state": "expired", "order": late}));
        sale.logs[0].has_left = true;
        sale.order(LATE, 1, OrderStage::Expired);
        sale.payment(LATE, "voided", PaymentOutcome::Refunded);
        sale.inbox(1).messages.push(EXPIRED_MESSAGE.to_owned());
        sale.answer(2, "/api/order", json!({"state": "held", "order": paid}));
        sale.answer(2, "/api/me", json!({"state": "paid", "order": paid}));
        sale.order(PAID, 2, OrderStage::Paid);
        sale.payment(PAID, "charged", PaymentOutcome::Accepted);
        *sale.inbox(2) = Inbox { messages: vec![PAID_MESSAGE.to_owned()], points: 499 };
        sale.answer(3, "/api/me", json!({"state": "refused", "reason": "sold_out"}));
        *sale.units() = BookedUnits { stock: 1, free: 0, held: 0, sold: 1 };
        sale
    }

    /// Adds a request for the small size. An answer about an order shows this cart by default.
    fn answer(&mut self, user: u64, path: &'static str, mut answer: Value) -> &mut Exchange {
        answer["user"] = json!(user);
        if answer["order"].is_string() && answer["version"].is_null() {
            (answer["version"], answer["until_ms"]) = (json!(1), json!(0));
            answer["items"] = json!([{"sku": "41", "quantity": 1}]);
            answer["total_cents"] = json!(PRICE_CENTS);
        }
        let request = json!({"size": "41", "order": answer["order"], "version": 1});
        let exchanges = &mut self.logs[user as usize - 1].exchanges;
        exchanges.push(Exchange { path, request, status: Some(200), answer, received_ms: 100 });
        exchanges.last_mut().unwrap()
    }

    fn event(&mut self, kind: EventKind, id: ReservationId, user: u64) {
        self.step(kind, id.into(), user, &[SMALL], 0);
    }

    /// Adds a log entry with one event for each product, and writes their rows.
    fn step(&mut self, kind: EventKind, of: PaymentId, user: u64, cart: &[ProductId], detail: u64) {
        let (PaymentId { order, version }, books) = (of, &mut self.books);
        let (index, user, quantity) = (books.events.len() as u64 + 1, UserId(user), 1);
        for (&product, sequence) in cart.iter().zip(index..) {
            let id = ReservationId(order.0 * 100 + u128::from(product.0));
            if let Some(state) = OrderStage::after(kind) {
                books.orders.retain(|row| row.id != id);
                let row = OrderRow { id, order, version, product, user, quantity, state, sequence };
                books.orders.push(row);
            } else if kind == EventKind::Returned {
                books.returns.push(ReturnRow { sequence, order, product, quantity });
            }
            let view = Event {
                sequence,
                index,
                time_ms: index,
                kind: EventKind::Sealed,
                product,
                user,
                quantity,
                id,
                detail,
            };
            let event = Event { kind, ..view };
            let payment = (kind == EventKind::Confirmed).then_some(of);
            books.events.push(ItemEvent { event, order, version, payment });
        }
    }

    /// Adds the events and the row of an order that is paid or has expired.
    fn order(&mut self, id: ReservationId, user: u64, state: OrderStage) {
        self.event(EventKind::Reserved, id, user);
        let is_paid = state == OrderStage::Paid;
        self.event(if is_paid { EventKind::Confirmed } else { EventKind::Expired }, id, user);
    }

    /// User 3 gets a small pair, changes to a large one with socks, pays, and returns both.
    fn checkout(&mut self) -> &mut Self {
        let (order, cents) = (CART.to_string(), PRICE_CENTS + SOCKS_CENTS);
        self.step(EventKind::Restocked, ReservationId(0).into(), 0, &[SMALL, LARGE, SOCKS], 0);
        self.event(EventKind::Reserved, CART, 3);
        self.answer(3, "/api/order", json!({"state": "held", "order": order}));
        self.step(EventKind::Cancelled, CART.into(), 3, &[SMALL], REASON_CHANGED.into());
        self.last(EventKind::Cancelled).index += 1;
        for (kind, path, state, until_ms) in [
            (EventKind::Reserved, "/api/change", "held", 0),
            (EventKind::Extended, "/api/pay", "held", 9),
            (EventKind::Confirmed, "/api/me", "paid", 0),
            (EventKind::Returned, "/api/return", "returned", 0),
        ] {
            self.step(kind, CHANGED, 3, &[LARGE, SOCKS], until_ms);
            let answer = json!({
                "state": state, "order": order, "version": 2, "until_ms": until_ms,
                "items": [{"sku": "42", "quantity": 1}, {"sku": "7", "quantity": 1}],
                "total_cents": cents,
            });
            self.answer(3, path, answer).request =
                json!({"order": order, "size": "42", "socks": 1});
        }
        self.event(EventKind::WrittenOff, ReservationId(0), 0);
        self.payment(CHANGED, "charged", PaymentOutcome::Accepted);
        self.books.charges.get_mut(&CHANGED).unwrap().cents = cents;
        self.books.credits.insert(CART, cents);
        self.inbox(3).messages = vec![PAID_MESSAGE.to_owned(), RETURNED_MESSAGE.to_owned()];
        self
    }

    fn last(&mut self, kind: EventKind) -> &mut Event {
        &mut self.books.events.iter_mut().rfind(|item| item.event.kind == kind).unwrap().event
    }

    /// The last request of user 3 with this path.
    fn sent(&mut self, path: &str) -> &mut Exchange {
        self.logs[2].exchanges.iter_mut().rfind(|sent| sent.path == path).unwrap()
    }

    fn units(&mut self) -> &mut BookedUnits {
        self.books.units.get_mut(&SMALL).unwrap()
    }

    /// Adds a unit, and lets a user reserve it without paying. No answer names this order.
    fn silent_order(&mut self, user: u64) {
        self.event(EventKind::Restocked, ReservationId(0), 0);
        self.order(ReservationId(9), user, OrderStage::Expired);
        self.event(EventKind::WrittenOff, ReservationId(0), 0);
        self.inbox(user).messages.push(EXPIRED_MESSAGE.to_owned());
    }

    fn payment(&mut self, id: impl Into<PaymentId>, state: &str, outcome: PaymentOutcome) {
        let (id, state) = (id.into(), state.to_owned());
        self.books
            .charges
            .insert(id, ProviderCharge { cents: PRICE_CENTS, state, callbacks_left: 0 });
        self.books.payments.insert(id, outcome);
    }

    fn inbox(&mut self, user: u64) -> &mut Inbox {
        self.books.inboxes.entry(UserId(user)).or_default()
    }
}

/// Changes a correct sale. `expected` has a part of the name of each rule that must then fail.
#[track_caller]
fn expect<T>(expected: &[&str], change: impl FnOnce(&mut AuditedSale) -> T) {
    let mut sale = AuditedSale::correct();
    change(&mut sale);
    let mut failed = audit(&sale.logs, &sale.books);
    failed.retain(|rule| !rule.violations.is_empty());
    assert_eq!(failed.len(), expected.len(), "{failed:#?}");
    assert!(
        failed.iter().zip(expected).all(|(rule, part)| rule.name.contains(part)),
        "{failed:#?}"
    );
}

#[test]
fn a_correct_sale_passes_also_with_the_order_of_another_person() {
    expect(&[], |_| ());
    expect(&[], |sale| sale.silent_order(77));
}

#[test]
fn a_changed_order_row_is_reported() {
    expect(&["rows"], |sale| sale.books.orders[1].state = OrderStage::Held);
    expect(&["rows"], |sale| sale.books.orders[1].user = UserId(3));
    expect(&["rows"], |sale| sale.books.orders.pop());
    expect(&["rows"], |sale| {
        sale.books.orders.push(OrderRow { id: ReservationId(9), ..sale.books.orders[1] });
    });
    expect(&["rows"], |sale| {
        sale.books.reconciliation.differences.push(RowDifference::Folded { engine: 1, table: 0 });
    });
}

#[test]
fn a_changed_payment_is_reported() {
    expect(&["refunded"], |sale| sale.books.payments.remove(&PAID.into()));
    expect(&["refunded"], |sale| sale.books.payments.insert(PAID.into(), PaymentOutcome::Refunded));
    expect(&["refunded"], |sale| sale.books.payments.insert(LATE.into(), PaymentOutcome::Accepted));
    expect(&["refunded"], |sale| {
        sale.payment(ReservationId(9), "charged", PaymentOutcome::Accepted);
    });
}

#[test]
fn a_change_in_the_books_of_the_provider_is_reported() {
    expect(&["refunded"], |sale| sale.books.charges.remove(&PAID.into()));
    expect(&["refunded"], |sale| sale.books.charges.get_mut(&PAID.into()).unwrap().cents = 1);
    expect(&["refunded"], |sale| sale.payment(PAID, "voided", PaymentOutcome::Accepted));
    expect(&["refunded"], |sale| sale.payment(LATE, "charged", PaymentOutcome::Refunded));
}

#[test]
fn a_false_answer_is_reported() {
    for (user, state, order) in [(1, "paid", LATE), (2, "expired", PAID), (3, "held", PAID)] {
        let answer = json!({"state": state, "order": order.to_string()});
        expect(&["answer"], |sale| _ = sale.answer(user, "/api/me", answer));
    }
    expect(&["sold out"], |sale| sale.logs[2].exchanges[1].received_ms = 4);
    let closed = json!({"state": "refused", "reason": "closed"});
    for (closes_ms, rules) in [(0, &["closed"][..]), (101, &["closed"]), (100, &[])] {
        expect(rules, |sale| {
            sale.books.schedule = Schedule::from_fields(0, closes_ms);
            sale.answer(3, "/api/me", closed.clone());
        });
    }
    expect(&["rejected"], |sale| sale.answer(3, "/api/join", json!({})).status = Some(403));
}

#[test]
fn only_an_unanswered_request_explains_an_order_without_an_answer() {
    expect(&["explains", "chosen"], |sale| sale.silent_order(3));
    expect(&[], |sale| {
        sale.silent_order(3);
        sale.answer(3, "/api/order", json!({})).status = None;
    });
}

#[test]
fn wrong_stock_is_reported() {
    expect(&["oversold"], |sale| sale.units().sold = 2);
    expect(&["oversold"], |sale| sale.order(ReservationId(9), 77, OrderStage::Expired));
    expect(&["two pairs", "explains"], |sale| sale.silent_order(2));
    expect(&["no unit is left"], |sale| {
        sale.event(EventKind::Restocked, ReservationId(0), 0);
        *sale.units() = BookedUnits { stock: 2, free: 1, held: 0, sold: 1 };
    });
}

#[test]
fn a_missing_or_repeated_message_is_reported() {
    expect(&["message"], |sale| sale.inbox(2).messages.clear());
    expect(&["message"], |sale| sale.inbox(2).messages.push(PAID_MESSAGE.to_owned()));
    expect(&["message"], |sale| sale.inbox(2).points *= 2);
}

#[test]
fn a_trick_that_works_is_reported() {
    expect(&["bot"], |sale| sale.silent_order(4));
    expect(&["bot"], |sale| _ = sale.answer(4, "/api/me", json!({"state": "admitted"})));
    expect(&["bot"], |sale| _ = sale.answer(4, "/api/payment-callback", json!({})));
    expect(&["bot"], |sale| {
        sale.logs[3].trick = Some(Trick::ManyJoins);
        sale.answer(4, "/api/join", json!({"state": "waiting", "position": 8}));
        sale.answer(4, "/api/join", json!({"state": "waiting", "position": 7}));
    });
}

#[test]
fn a_flood_that_the_gateway_serves_is_reported() {
    for (requests, rules) in [(10, &[][..]), (100, &["address"])] {
        expect(rules, |sale| {
            (sale.logs[3].trick, sale.books.requests_per_second) = (Some(Trick::Flood), 10);
            (0..requests).for_each(|_| _ = sale.answer(4, "/api/order", json!({"state": "new"})));
        });
    }
}

#[test]
fn a_run_in_which_the_crowd_gets_nothing_does_not_pass() {
    expect(&["has ordered"], |sale| _ = sale.logs.drain(..2));
}

#[test]
fn a_wrong_cart_or_change_is_reported() {
    expect(&[], |sale| _ = sale.checkout());
    expect(&["share their state"], |sale| sale.checkout().last(EventKind::Confirmed).index = 99);
    expect(&["keeps the hold"], |sale| sale.checkout().last(EventKind::Cancelled).index = 99);
    expect(&["keeps the hold"], |sale| sale.checkout().last(EventKind::Reserved).detail = 1);
    expect(&["chosen"], |sale| sale.checkout().sent("/api/order").request["socks"] = json!(1));
    expect(&["answer"], |sale| sale.checkout().sent("/api/me").answer["items"] = json!([]));
    expect(&["answer"], |sale| sale.checkout().sent("/api/me").answer["total_cents"] = json!(1));
    for (unavailable, rules) in [(json!(["42"]), &[][..]), (Value::Null, &["chosen"])] {
        let held = json!({"state": "held", "order": LATE.to_string(), "unavailable": unavailable});
        expect(rules, |sale| sale.answer(1, "/api/change", held).request["size"] = json!("42"));
    }
    expect(&["two pairs", "explains", "chosen"], |sale| {
        use EventKind::{Cancelled, Reserved, Restocked, WrittenOff};
        for kind in [Restocked, Reserved, Cancelled, WrittenOff] {
            sale.step(kind, CART.into(), 2, &[LARGE], 0);
        }
    });
}

#[test]
fn a_false_shortage_is_reported() {
    for answer in
        [json!({"products": [{"name": "42", "stock": "sold_out"}]}), json!({"unavailable": ["7"]})]
    {
        for (received_ms, rules) in [(100, &[][..]), (6, &["sold out"])] {
            expect(rules, |sale| {
                let sent = sale.checkout().answer(3, "/api/me", answer.clone());
                (sent.request["socks"], sent.received_ms) = (json!(1), received_ms);
            });
        }
    }
}

#[test]
fn a_wrong_extension_payment_or_return_is_reported() {
    expect(&["extends"], |sale| sale.checkout().sent("/api/pay").answer["until_ms"] = json!(0));
    expect(&["answer"], |sale| sale.checkout().last(EventKind::Extended).detail = 8);
    expect(&[], |sale| sale.checkout().payment(CART, "voided", PaymentOutcome::Refunded));
    expect(&["version"], |sale| sale.checkout().payment(CART, "charged", PaymentOutcome::Accepted));
    expect(&["version"], |sale| {
        // The payment for the small pair has bought the large one.
        sale.checkout().payment(CART, "charged", PaymentOutcome::Accepted);
        sale.books.charges.remove(&CHANGED);
        sale.books.payments.remove(&CHANGED);
        for item in sale.books.events.iter_mut().filter(|item| item.payment == Some(CHANGED)) {
            item.payment = Some(CART.into());
        }
    });
    expect(&["a return"], |sale| sale.checkout().books.credits.clear());
    expect(&["a return"], |sale| sale.books.credits.insert(PAID, 1));
    expect(&["a return"], |sale| sale.checkout().sent("/api/return").path = "/api/me");
    expect(&["rows"], |sale| sale.checkout().books.returns.pop());
    expect(&["message"], |sale| sale.checkout().inbox(3).points = 518);
    expect(&["oversold", "answer", "a return", "message"], |sale| {
        sale.checkout().step(EventKind::Returned, CHANGED, 3, &[SOCKS], 0);
    });
}
