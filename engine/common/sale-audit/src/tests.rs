//! Tests of the audit with a small consistent sale. Each test case changes its requests, answers or
//! final state so that they contradict each other, and the audit must report the contradiction.

use sluice_client::{
    LedgerPosition, ProductId, ReservationId, ReservationState, Status, TicketFault, UserId,
};

use super::{
    AuditLog, BookedUnits, FinalReservation, FinalState, InitialTerms, OutcomeClaim, RequestIndex,
    RequestPurpose,
};

const PRODUCT: ProductId = ProductId(9);
const HOLD_MS: u64 = 1000;
const INITIAL_TERMS: InitialTerms =
    InitialTerms { stock: 3, per_user_limit: 1, hold_ms: HOLD_MS as u32 };

/// The position at which the final state is read.
const END: LedgerPosition = LedgerPosition { index: 90, time_ms: 9_000 };

/// An audit log and the final state that belongs to it. The sequences 1 and 2 belong to events of
/// the product.
struct SaleFixture {
    log: AuditLog,
    final_state: FinalState,
}

fn at(index: u64) -> LedgerPosition {
    LedgerPosition { index, time_ms: index * 100 }
}

fn held(sequence: u64, index: u64) -> (OutcomeClaim, LedgerPosition) {
    (OutcomeClaim::Held { sequence, deadline_ms: index * 100 + HOLD_MS, first: true }, at(index))
}

fn sold(sequence: u64, index: u64) -> (OutcomeClaim, LedgerPosition) {
    (OutcomeClaim::Sold { sequence, first: true }, at(index))
}

/// A refusal. For `Insufficient` and `SoldOut` the figures are the free and the held units, for
/// `LimitReached` they are the limit and the units of the user.
fn refused(status: Status, figures: (u64, u64), index: u64) -> (OutcomeClaim, LedgerPosition) {
    (OutcomeClaim::Refused { status, figures: Some(figures) }, at(index))
}

impl SaleFixture {
    /// A sale of three units, of which each user may have one. One unit is sold. One is released
    /// and then sold to another user. One expires and is paid late. The other requests are refused,
    /// are given up, or get no answer.
    ///
    /// The test cases refer to requests and answers by their positions in the audit log:
    ///
    /// | request | answers | outcome                                   |
    /// |---------|---------|-------------------------------------------|
    /// | 0       | 0, 1    | held, then sold                           |
    /// | 1       | 2, 3    | held, then released                       |
    /// | 2       | 4, 5    | held, expired, then paid late             |
    /// | 3       | 6, 7    | held, then sold                           |
    /// | 4       | 8       | `Insufficient`                            |
    /// | 5       | 9       | `LimitReached`                            |
    /// | 6       | 10      | a restock that is given up                |
    /// | 7       | 11      | the call failed without an effect         |
    /// | 8       | none    | the answer was lost, and the hold expired |
    /// | 9       | 12      | `SoldOut`                                 |
    fn consistent() -> Self {
        let mut sale = Self { log: AuditLog::default(), final_state: FinalState::default() };
        sale.log.add_product(PRODUCT, INITIAL_TERMS);
        let paid = sale.add_cart(1, &[held(3, 10), sold(6, 14)]);
        sale.log.begin_payment(paid);
        sale.set_final(paid, ReservationState::Confirmed, 6, 1_400);
        let release = (OutcomeClaim::Released { sequence: 7, first: true }, at(15));
        let released = sale.add_cart(2, &[held(4, 10), release]);
        let _ = sale.log.begin_emptying(released);
        sale.set_final(released, ReservationState::Cancelled, 7, 1_500);
        let late = sale.add_cart(3, &[held(5, 11), sold(11, 30)]);
        sale.log.begin_payment(late);
        sale.set_final(late, ReservationState::Confirmed, 11, 3_000);
        let resold = sale.add_cart(4, &[held(8, 16), sold(9, 20)]);
        sale.log.begin_payment(resold);
        sale.set_final(resold, ReservationState::Confirmed, 9, 2_000);
        sale.add_cart(5, &[refused(Status::Insufficient, (0, 2), 14)]);
        sale.add_cart(1, &[refused(Status::LimitReached, (1, 1), 14)]);
        let restock =
            sale.log.add_stock_change(ReservationId(100), PRODUCT, 1, RequestPurpose::Restock);
        sale.log.requests[6].was_given_up = true;
        sale.log.record_answer(restock, OutcomeClaim::Tombstoned, at(40));
        sale.final_state.reservations.push(None);
        sale.set_final(restock, ReservationState::Tombstone, 0, 4_000);
        sale.add_cart(7, &[(OutcomeClaim::NoEffect, LedgerPosition::default())]);
        let expired = sale.add_cart(8, &[]);
        sale.set_final(expired, ReservationState::Expired, 12, 2_900);
        sale.add_cart(9, &[refused(Status::SoldOut, (0, 0), 50)]);
        *sale.counters() = BookedUnits { stock: 3, free: 0, held: 0, sold: 3 };
        sale
    }

    /// Adds a cart with one unit that was sent once, with these answers. It has no final state yet.
    fn add_cart(&mut self, buyer: u64, answers: &[(OutcomeClaim, LedgerPosition)]) -> RequestIndex {
        let cart = self.log.add_cart(self.log.id_count() as u64, PRODUCT, buyer, 1);
        let _ = self.log.begin_hold(cart);
        for (claim, at) in answers {
            if claim.claims_effect() {
                self.log.record_answer(cart, *claim, *at);
            } else {
                self.log.record_no_hold(cart, *claim, *at);
            }
        }
        self.final_state.reservations.push(None);
        cart
    }

    /// Sets the final state of a reservation.
    fn set_final(
        &mut self,
        index: RequestIndex,
        state: ReservationState,
        sequence: u64,
        ended_ms: u64,
    ) {
        let request = self.log.request(index);
        let (product, user, quantity) = match state {
            ReservationState::Tombstone => (ProductId(0), UserId(0), 0),
            _ => (request.product, request.user, request.quantity),
        };
        let reservation = FinalReservation {
            state,
            product,
            user,
            quantity,
            sequence,
            deadline_ms: 0,
            ended_ms,
            at: END,
        };
        self.final_state.reservations[index.0 as usize] = Some(Box::new(reservation));
    }

    /// The final state of the reservation with this index.
    fn final_reservation(&mut self, index: usize) -> &mut FinalReservation {
        self.final_state.reservations[index].as_mut().unwrap()
    }

    fn counters(&mut self) -> &mut BookedUnits {
        self.final_state.products.entry(PRODUCT).or_default()
    }

    /// What the answer with this index says.
    fn claim(&mut self, index: usize) -> &mut OutcomeClaim {
        &mut self.log.answers[index].claim
    }

    fn contradictions(mut self) -> Vec<&'static str> {
        self.log
            .check(&self.final_state)
            .contradictions
            .iter()
            .map(|contradiction| contradiction.description)
            .collect()
    }
}

#[test]
fn a_consistent_sale_has_no_contradictions() {
    let mut sale = SaleFixture::consistent();
    let findings = sale.log.check(&sale.final_state);
    assert_eq!(findings.contradiction_count, 0, "{:?}", findings.contradictions);
    assert_eq!((findings.ids, findings.answers, findings.refusals), (10, 13, 3));
    assert_eq!((findings.oversold, findings.sold), (0, 3));
}

/// The contradiction that the audit must report, and the change to the sale that causes it.
type FalseAnswerCase = (&'static str, fn(&mut SaleFixture));

const FALSE_ANSWER_CASES: &[FalseAnswerCase] = &[
    ("its answer says that it took units, but it does not exist", |sale| {
        sale.final_state.reservations[0] = None;
    }),
    ("its answer says held, but it never took units", |sale| {
        sale.log.answers.remove(3);
        sale.final_reservation(1).state = ReservationState::Refused;
    }),
    ("its answer says sold, but its final state or sequence differs", |sale| {
        sale.final_reservation(0).state = ReservationState::Expired;
    }),
    ("its answer says sold, but its final state or sequence differs", |sale| {
        sale.final_reservation(0).sequence = 20;
    }),
    ("its answer says released, but its final state or sequence differs", |sale| {
        sale.final_reservation(1).state = ReservationState::Confirmed;
    }),
    ("its answer says stock changed, but its final state or sequence differs", |sale| {
        *sale.claim(10) = OutcomeClaim::Applied { sequence: 13, first: true };
    }),
    ("its answer says tombstone, but it has none", |sale| {
        sale.set_final(RequestIndex(6), ReservationState::Applied, 13, 1_000);
    }),
    ("its answer says tombstone, but it does not exist", |sale| {
        sale.final_state.reservations[6] = None;
    }),
    ("its answer says no effect, but it took units", |sale| {
        *sale.claim(10) = OutcomeClaim::NoEffect;
        sale.set_final(RequestIndex(6), ReservationState::Applied, 13, 1_000);
    }),
    ("its cart was refused, but it took units", |sale| {
        sale.set_final(RequestIndex(4), ReservationState::Held, 13, 0);
    }),
    ("its cart was refused, but it took units", |sale| {
        sale.set_final(RequestIndex(7), ReservationState::Held, 13, 0);
    }),
    ("its cart was refused, but it took units", |sale| {
        let refusal = OutcomeClaim::BadTicket(TicketFault::Missing);
        sale.log.record_no_hold(RequestIndex(8), refusal, at(25));
    }),
    ("the refusal of a cart is stored", |sale| {
        sale.set_final(RequestIndex(4), ReservationState::Refused, 0, 1_400);
    }),
    ("a hold changed the stock", |sale| {
        sale.final_reservation(8).state = ReservationState::Applied;
    }),
    ("one answer says that it took units, another that it took none", |sale| {
        let applied = OutcomeClaim::Applied { sequence: 13, first: false };
        sale.log.record_answer(RequestIndex(6), applied, at(60));
    }),
    ("two answers give its hold different sequences", |sale| {
        let again = OutcomeClaim::Held { sequence: 13, deadline_ms: 2_000, first: false };
        sale.log.record_answer(RequestIndex(0), again, at(12));
    }),
    ("two answers give its hold different deadlines", |sale| {
        let again = OutcomeClaim::Held { sequence: 3, deadline_ms: 2_001, first: false };
        sale.log.record_answer(RequestIndex(0), again, at(12));
    }),
    ("its answer says held, but its deadline had passed", |sale| {
        let again = OutcomeClaim::Held { sequence: 3, deadline_ms: 2_000, first: false };
        sale.log.record_answer(RequestIndex(0), again, at(20));
    }),
    ("its answer says released, but its deadline had passed", |sale| {
        sale.log.answers[3].at = at(20);
    }),
    ("its hold ended before it began", |sale| {
        *sale.claim(1) = OutcomeClaim::Sold { sequence: 2, first: true };
        sale.final_reservation(0).sequence = 2;
    }),
    ("its deadline is not the time of the answer + the hold time", |sale| {
        *sale.claim(0) = OutcomeClaim::Held { sequence: 3, deadline_ms: 1_999, first: true };
    }),
    ("it was refused although enough units were free", |sale| {
        *sale.claim(8) =
            OutcomeClaim::Refused { status: Status::Insufficient, figures: Some((1, 1)) };
    }),
    ("it was refused for a limit that it did not reach", |sale| {
        *sale.claim(9) =
            OutcomeClaim::Refused { status: Status::LimitReached, figures: Some((2, 2)) };
    }),
    ("it was refused for a reason that its request does not have", |sale| {
        *sale.claim(8) = OutcomeClaim::Refused { status: Status::UnknownProduct, figures: None };
    }),
    ("the engine has it with another product, user or quantity", |sale| {
        sale.final_reservation(0).user = UserId(77);
    }),
    ("it is sold, but no payment was sent", |sale| {
        sale.log.calls_mut(RequestIndex(0)).was_payment_sent = false;
    }),
    ("it is cancelled, but its cart was never emptied", |sale| {
        sale.log.calls_mut(RequestIndex(1)).emptyings = 0;
    }),
    ("it has a tombstone, but no request can have written it", |sale| {
        sale.log.requests[6].was_given_up = false;
    }),
    ("it expired at another time than its deadline", |sale| {
        sale.log.record_answer(
            RequestIndex(8),
            OutcomeClaim::Held { sequence: 2, deadline_ms: 2_800, first: false },
            at(18),
        );
    }),
    ("it is held after its deadline, or with another deadline", |sale| {
        sale.set_final(RequestIndex(8), ReservationState::Held, 12, 0);
        sale.final_reservation(8).deadline_ms = END.time_ms;
    }),
    ("two events have the same sequence", |sale| sale.final_reservation(8).sequence = 11),
    ("a later sequence has an earlier log index", |sale| sale.log.answers[7].at = at(13)),
    ("at one moment, more units were taken than in stock", |sale| {
        let one_more = sale.add_cart(20, &[held(5_000, 70)]);
        sale.set_final(one_more, ReservationState::Held, 5_000, 0);
        sale.final_reservation(10).deadline_ms = 70 * 100 + HOLD_MS + END.time_ms;
    }),
    ("at one moment, a user had more units than the limit", |sale| {
        sale.log.requests[3].user = sale.log.requests[0].user;
        sale.final_reservation(3).user = sale.log.requests[0].user;
    }),
    ("it was refused with figures that were never true at that index", |sale| {
        // All three units were still held at that index.
        sale.log.answers[8].at = at(11);
    }),
    ("it was refused with figures that were never true at that index", |sale| {
        *sale.claim(8) =
            OutcomeClaim::Refused { status: Status::Insufficient, figures: Some((0, 1)) };
    }),
    ("it was refused at the limit with a unit count that its user never had", |sale| {
        sale.log.answers[9].at = at(5);
    }),
    ("at one moment, more units came back than were taken", |sale| {
        sale.final_reservation(1).sequence = 2;
    }),
    ("a product is lost", |sale| sale.final_state.products.clear()),
    ("stock is not free + held + sold", |sale| sale.counters().free = 1),
    ("stock is not the initial stock + restocks - write-offs", |sale| {
        sale.counters().stock = 4;
        sale.counters().free = 1;
    }),
    ("sold is not the sum of the confirmed reservations", |sale| {
        sale.counters().sold = 2;
        sale.counters().free = 1;
    }),
    ("held is not the sum of the held reservations", |sale| {
        sale.counters().held = 1;
        sale.counters().sold = 2;
    }),
];

#[test]
fn every_false_answer_is_detected() {
    for (case, (expected, falsify)) in FALSE_ANSWER_CASES.iter().enumerate() {
        let mut sale = SaleFixture::consistent();
        falsify(&mut sale);
        let reported = sale.contradictions();
        assert!(
            reported.contains(expected),
            "case {case}, {expected:?}: the audit reported {reported:?}"
        );
    }
}

#[test]
fn oversold_units_are_counted() {
    let mut sale = SaleFixture::consistent();
    for user in [30, 31] {
        let one_more = sale.add_cart(user, &[held(5_000 + user, 70)]);
        sale.set_final(one_more, ReservationState::Held, 5_000 + user, 0);
    }
    assert_eq!(sale.log.check(&sale.final_state).oversold, 2);
}

impl SaleFixture {
    /// Carts with several calls. Each id of a cart has its own position in the audit log:
    ///
    /// | requests | answers | outcome                                                    |
    /// |----------|---------|------------------------------------------------------------|
    /// | 0, 1     | 0, 1, 2 | held, expired, refused, then held again and left to expire |
    /// | 2        | 3       | refused                                                    |
    /// | 3        | 4       | the answer was lost, and the cart was emptied              |
    fn with_repeated_calls() -> Self {
        let mut sale = Self { log: AuditLog::default(), final_state: FinalState::default() };
        let not_open = OutcomeClaim::Refused { status: Status::NotOpen, figures: None };
        let log = &mut sale.log;
        log.add_sku(PRODUCT, "SHOE", INITIAL_TERMS);
        let first = log.add_cart(1, PRODUCT, 1, 1);
        let second = log.order_of(first, 2);
        let refused = log.add_cart(2, PRODUCT, 2, 1);
        let emptied = log.add_cart(3, PRODUCT, 3, 1);
        for cart in [first, first, first, refused, emptied] {
            let _ = log.begin_hold(cart);
        }
        let _ = log.begin_emptying(emptied);
        log.record_answer(first, held(3, 10).0, at(10));
        log.record_no_hold(first, not_open, at(25));
        log.record_answer(second, held(5, 30).0, at(30));
        log.record_no_hold(refused, not_open, at(25));
        log.record_no_hold(emptied, OutcomeClaim::Emptied, at(25));
        sale.final_state.reservations = vec![None; 4];
        sale.set_final(first, ReservationState::Expired, 4, 2_000);
        sale.set_final(second, ReservationState::Expired, 6, 4_000);
        *sale.counters() = BookedUnits { stock: 3, free: 3, held: 0, sold: 0 };
        sale
    }
}

const FALSE_CART_CASES: &[FalseAnswerCase] = &[
    ("its cart was refused, but it took units", |sale| sale.log.answers[1].at = at(15)),
    ("its cart was refused, but it took units", |sale| sale.log.answers[1].at = at(35)),
    ("its cart was refused, but it took units", |sale| {
        sale.set_final(RequestIndex(2), ReservationState::Expired, 8, 6_000);
    }),
    ("its cart was emptied, but it kept or took units", |sale| {
        sale.set_final(RequestIndex(3), ReservationState::Expired, 8, 3_000);
    }),
    ("its cart was emptied, but it kept or took units", |sale| {
        sale.set_final(RequestIndex(3), ReservationState::Expired, 8, 6_000);
    }),
    ("its payment was refunded, but it was held or sold", |sale| {
        sale.log.record_answer(RequestIndex(1), OutcomeClaim::Refunded, at(35));
    }),
    ("its payment was refunded, but it was held or sold", |sale| {
        sale.log.record_answer(RequestIndex(1), OutcomeClaim::Refunded, at(45));
        sale.final_reservation(1).state = ReservationState::Confirmed;
    }),
    ("its cart had two holds at one moment", |sale| sale.final_reservation(1).ended_ms = 2_999),
    ("its cart has a hold after the one that was paid", |sale| {
        sale.final_reservation(0).state = ReservationState::Confirmed;
    }),
    ("its cart has a hold that no call has asked for", |sale| {
        sale.log.calls_mut(RequestIndex(0)).holds = 1;
        sale.log.answers.remove(1);
    }),
    ("its cart has a hold that no call has asked for", |sale| {
        let _ = sale.log.begin_emptying(RequestIndex(0));
        sale.final_reservation(0).state = ReservationState::Cancelled;
    }),
    ("its answer says that it took units, but it does not exist", |sale| {
        sale.final_state.reservations[1] = None;
    }),
    ("it was refused with figures that were never true at that index", |sale| {
        *sale.claim(3) = refused(Status::Insufficient, (0, 3), 25).0;
    }),
    ("it was refused for a reason that its request does not have", |sale| {
        *sale.claim(3) = OutcomeClaim::Refused { status: Status::Invalid, figures: None };
    }),
];

#[test]
fn every_false_answer_about_a_cart_is_detected() {
    assert_eq!(SaleFixture::with_repeated_calls().contradictions(), Vec::<&str>::new());
    for (case, (expected, falsify)) in FALSE_CART_CASES.iter().enumerate() {
        let mut sale = SaleFixture::with_repeated_calls();
        falsify(&mut sale);
        let reported = sale.contradictions();
        assert!(reported.contains(expected), "case {case}, {expected:?}: {reported:?}");
    }
}
