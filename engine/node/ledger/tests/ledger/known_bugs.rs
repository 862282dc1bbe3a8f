//! Known bugs of other flash-sale systems, as described in published articles. Each test shows that
//! the bug is impossible here. `ledger_support/script.rs` documents the script language.

use crate::ledger_support::script;

/// The bug: a script that deducts stock also set the initial stock, so each purchase refilled it.
/// Here a put never changes the stock of an existing product, even if it is repeated.
#[test]
fn stock_is_not_set_again_by_a_later_put() {
    script::run(
        "a repeated put",
        "t 5000
        put p1 stock=2 = Done #2
        hold c1 p1 u1 1 ; put p1 stock=2 = Reserved #3 until 6000 ; Done #0
        put p1 stock=2 limit=9 = Done #4
        put p1 stock=3 = StockDiffers 2
        product p1 = stock 2 free 1 held 1 sold 0
        hold c2 p1 u2 2 = Insufficient free 1 held 1 back 6000",
    );
}

/// The bug: a reconciliation job added "lost" units twice, and they were sold twice. Here a restock
/// has an id and counts only once.
#[test]
fn stock_that_was_added_is_not_added_again_by_a_retry() {
    script::run(
        "a repeated restock",
        "t 5000
        put p1 stock=0 = Done #1
        restock r1 p1 5 = Done #2
        reload
        restock r1 p1 5 = Already Applied #2
        product p1 = stock 5 free 5 held 0 sold 0",
    );
}

/// The bug: the counter was decremented, found to be below zero, and incremented again. A
/// concurrent buyer received a false "sold out", and a crash in between lost a unit. Here a refusal
/// never changes any counter.
#[test]
fn a_refusal_does_not_take_units_for_a_moment() {
    script::run(
        "a refused reservation",
        "t 5000
        put p1 stock=3 = Done #2
        hold c1 p1 u1 5 ; hold c2 p1 u2 3 = Insufficient free 3 held 0 back 0 ; Reserved #3 until 6000
        product p1 = stock 3 free 0 held 3 sold 0",
    );
}

/// The bug: the once-per-user mark remained after a cancellation, so the user could never buy
/// again.
#[test]
fn the_limit_does_not_outlive_a_cancelled_or_expired_order() {
    script::run(
        "the limit after a cancellation and an expiry",
        "t 5000
        put p1 stock=9 limit=1 = Done #2
        hold c1 p1 u1 1 ; hold c2 p1 u1 1 = Reserved #3 until 6000 ; LimitReached 1 of 1
        cancel c1 = Cancelled #4
        hold c3 p1 u1 1 = Reserved #5 until 6000
        t 6000
        time
        units p1 u1 = 0
        hold c4 p1 u1 1 = Reserved #7 until 7000
        settle c4 = Confirmed #8
        hold c5 p1 u1 1 = LimitReached 1 of 1",
    );
}

/// The bug: a script returned the stock before the decrement. It returned 1 for the last unit and
/// also for "unlimited", and -1 for "unlimited" and also for "unknown product". Here each case has
/// its own answer.
#[test]
fn the_last_unit_unlimited_stock_and_an_unknown_product_get_different_answers() {
    script::run(
        "last unit, unlimited stock and unknown product",
        "t 5000
        put p1 stock=1 ; put p2 stock=0 unlimited ; put p3 stock=0 = Done #2 ; Done #3 ; Done #4
        hold c1 p1 u1 1 = Reserved #5 until 6000
        hold c2 p1 u1 1 = Insufficient free 0 held 1 back 6000
        hold c3 p2 u1 1 = Reserved #6 until 6000
        hold c4 p2 u1 1 = Reserved #7 until 6000
        hold c5 p3 u1 1 = Insufficient free 0 held 0 back 0
        hold c6 p4 u1 1 = UnknownProduct
        product p2 = stock 0 free 0 held 2 sold 0",
    );
}

/// The bug: a worker took a winner from a queue and crashed, and the winner was lost. Here a winner
/// is a hold from the start. It is found by its id, also after a restart, and has only
/// one outcome.
#[test]
fn a_hold_survives_a_restart() {
    script::run(
        "a reservation before a restart",
        "t 5000
        put p1 stock=1 = Done #2
        hold c1 p1 u1 1 = Reserved #3 until 6000
        reload
        hold c1 p1 u1 1 = Already Held #3 until 6000
        settle c1 = Confirmed #4
        reload
        settle c1 = Already Confirmed #4",
    );
}

/// The bug: when the system gave up on a failing order, its unit was lost, so too few units were
/// sold. Here each hold expires, and its units are available to the next buyer even before a sweep.
#[test]
fn an_unpaid_unit_becomes_available_again() {
    script::run(
        "an expired hold",
        "t 5000
        put p1 stock=1 = Done #2
        hold c1 p1 u1 1 = Reserved #3 until 6000
        t 6000
        hold c2 p1 u2 1 = Reserved #5 until 7000",
    );
}

/// The bug: the buyer was informed of the success, and then the database rolled back. Here a
/// hold can be paid until its deadline, even if the product is changed in between.
#[test]
fn a_hold_can_be_paid_until_its_deadline() {
    script::run(
        "a changed product with a hold",
        "t 5000
        put p1 stock=2 = Done #2
        hold c1 p1 u1 2 = Reserved #3 until 6000
        put p1 limit=1 opens=8000 closes=9000 hold=1 = Done #4
        writeoff r2 p1 1 = Insufficient free 0 held 2 back 6000
        seal p1 = Done #5
        t 5999
        settle c1 = Confirmed #6
        cancel c1 = AlreadyConfirmed #6",
    );
}

/// The bug: for a basket with the same product on two lines, each line was checked separately
/// against the stock and the limit.
#[test]
fn two_items_of_one_cart_are_added_up() {
    script::run(
        "two items of one product",
        "t 5000
        put p1 stock=3 ; put p2 stock=9 limit=3 = Done #2 ; Done #4
        hold c1 p1 u1 2 + p1 2 = Insufficient free 3 held 0 back 0
        hold c2 p2 u1 2 + p2 2 = LimitReached 0 of 3
        hold c3 p1 u1 2 + p1 1 + p2 3 = Reserved #5 until 6000",
    );
}

/// The bug: a late payment was refunded, and was then delivered again. The second delivery bought a
/// unit that had become free in the meantime.
#[test]
fn a_payment_that_was_refused_buys_nothing_when_it_is_delivered_again() {
    script::run(
        "a repeated late payment",
        "t 5000
        put p1 stock=1 = Done #2
        hold c1 p1 u1 1 = Reserved #3 until 6000
        t 6000
        hold c2 p1 u2 1 = Reserved #5 until 7000
        settle c1 = refund sold_out
        cancel c2 = Cancelled #7
        reload
        settle c1 = refund sold_out
        product p1 = stock 1 free 1 held 0 sold 0",
    );
}
