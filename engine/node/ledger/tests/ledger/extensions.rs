//! Later deadlines, holds with their own hold time, and the maximum age of a hold.
//! `ledger_support/script.rs` documents the script language.

use crate::ledger_support::script::scripts;

scripts! {
    a_deadline_only_moves_to_a_later_time: "
        t 5000
        put p1 stock=3 = Done #2
        hold c1 p1 u1 1 ; hold c2 p1 u2 1 = Reserved #3 until 6000 ; Reserved #4 until 6000
        extend c1 6500 ; extend c1 6500 = Reserved #3 until 6500 ; Already Held #3 until 6500
        extend c1 6200 ; extend c1 0 = Already Held #3 until 6500 ; Already Held #3 until 6500
        hold c1 p1 u1 1 = Already Held #3 until 6500
        reload
        due = 6000
        t 6499
        time
        read c1 = Held #3 p1 u1 1 until 6500
        read c2 = Expired #6 p1 u2 1 ended 6000
        hold c3 p1 u3 3 = Insufficient free 2 held 1 back 6500
        t 6500
        hold c4 p1 u3 3 = Reserved #8 until 7500"

    no_hold_gets_older_than_twice_the_hold_time: "
        t 5000
        put p1 stock=3 = Done #2
        hold c1 p1 u1 1 = Reserved #3 until 6000
        t 5900
        extend c1 7001 = Invalid HoldMs 7001 in 6000..7000
        extend c1 6800 = Reserved #3 until 6800
        reload
        t 6700
        extend c1 7001 = Invalid HoldMs 7001 in 6800..7000
        extend c1 7000 = Reserved #3 until 7000
        settle c1 = Confirmed #6
        due = never"

    a_product_sets_the_maximum_age: "
        t 5000
        put p1 stock=3 age=999 = Invalid HoldMs 1000 in 1..999
        put p1 stock=3 age=1209600001 = Invalid HoldMs 1209600001 in 1000..1209600000
        put p1 stock=3 age=5000 = Done #2
        put p1 stock=3 age=5000 ; put p1 = Done #0 ; Done #0
        put p1 hold=5001 = Invalid HoldMs 5001 in 1..5000
        reload
        hold c1 p1 u1 1 ; extend c1 9000 = Reserved #3 until 6000 ; Reserved #3 until 9000
        put p1 age=0 = Done #5
        extend c1 9001 = Invalid HoldMs 9001 in 9000..9000
        read c1 = Held #3 p1 u1 1 until 9000"

    the_age_counts_from_the_start_after_the_hold_time_has_changed: "
        t 5000
        put p1 stock=9 age=4000 = Done #2
        hold c1 p1 u1 1 ; put p1 hold=3000 = Reserved #3 until 6000 ; Done #4
        t 5100
        hold c2 p1 u2 1 ; put p1 hold=1000 = Reserved #5 until 8100 ; Done #6
        t 5200
        hold c3 p1 u3 1 ; put p1 hold=2000 = Reserved #7 until 6200 ; Done #8
        extend c1 9999 = Invalid HoldMs 9999 in 6000..9000
        extend c2 9999 = Invalid HoldMs 9999 in 8100..9100
        extend c3 9999 = Invalid HoldMs 9999 in 6200..9200
        reload
        extend c1 9999 = Invalid HoldMs 9999 in 6000..9000
        extend c2 9999 = Invalid HoldMs 9999 in 8100..9100
        extend c3 9999 = Invalid HoldMs 9999 in 6200..9200"

    an_ended_hold_answers_with_its_state: "
        t 5000
        put p1 stock=3 = Done #2
        reserve r1 p1 u1 1 ; reserve r2 p1 u2 1 = Reserved #3 until 6000 ; Reserved #4 until 6000
        reserve r3 p1 u3 1 ; confirm r1 ; cancel r2 = Reserved #5 until 6000 ; Confirmed #6 ; Cancelled #7
        reserve r4 p1 u4 9 ; cancel r5 ; restock r6 p1 1 = Insufficient free 1 held 1 back 6000 ; Tombstone ; Done #8
        t 6000
        extend r1 6500 ; extend r2 6500 = Already Confirmed #6 ; Already Cancelled #7
        extend r3 6500 ; extend r4 6500 = Already Expired #9 ; Already Refused Insufficient
        extend r5 6500 ; extend r6 6500 ; extend r7 6500 = Tombstone ; IdConflict ; UnknownReservation
        extend r0 6500 = Invalid Reservation 0 in 1..max"

    a_hold_can_be_extended_in_a_grace_period_and_after_the_sale_has_closed: "
        t 5000
        put p1 stock=3 closes=5500 = Done #2
        hold c1 p1 u1 1 = Reserved #3 until 6000
        t 6200
        time grace=300
        extend c1 6900 = Reserved #3 until 6900
        due = 6900"

    a_hold_names_its_own_hold_time: "
        t 5000
        put p1 stock=3 = Done #2
        hold c1 p1 u1 1 for=2001 = Invalid HoldMs 2001 in 1..2000
        hold c1 p1 u1 1 for=2000 ; hold c2 p1 u2 1 = Reserved #3 until 7000 ; Reserved #4 until 6000
        hold c3 p1 u3 1 for=100 ; hold c3 p1 u3 1 for=900 = Reserved #5 until 5100 ; Already Held #5 until 5100
        reload
        due = 5100
        extend c3 7001 = Invalid HoldMs 7001 in 5100..7000"

    a_reserve_names_its_own_hold_time: "
        t 5000
        put p1 stock=3 = Done #2
        reserve r1 p1 u1 1 for=2001 = Invalid HoldMs 2001 in 1..2000
        reserve r1 p1 u1 1 for=0 = Invalid HoldMs 0 in 1..2000
        reserve r1 p1 u1 1 for=2000 ; reserve r2 p1 u2 1 = Reserved #3 until 7000 ; Reserved #4 until 6000
        reserve r3 p1 u3 1 for=100 ; reserve r3 p1 u3 1 for=900 = Reserved #5 until 5100 ; Already Held #5 until 5100
        reload
        due = 5100
        extend r3 7001 = Invalid HoldMs 7001 in 5100..7000
        t 5100
        reserve r4 p1 u4 1 = Reserved #7 until 6100
        cancel r1 = Cancelled #8
        reload
        product p1 = stock 3 free 1 held 2 sold 0"
}
