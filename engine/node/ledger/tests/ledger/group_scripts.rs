//! The rules for consumer groups. Each rule has a script that ends with the exact answer.
//! `ledger_support/script.rs` describes the language of the scripts, and
//! `ledger_support/script/group_commands.rs` its commands for groups.
//!
//! Products p2, p4 and p5 are in the lower half of the partitions, and p1, p3 and p6 in the upper
//! half. If a group has two members, the first one owns the lower half.

mod put {
    use crate::ledger_support::script::scripts;

    scripts! {
        creates_a_group_that_starts_after_a_sequence: "
            t 5000
            put p1 stock=10 = Done #2
            group orders after=1 = Group 1 from 1
            group-state orders = from 1 epoch 0 members 0 dead 0 failed 0"
        creates_a_group_that_starts_at_the_end: "
            t 5000
            put p1 stock=10 = Done #2
            group orders after=18446744073709551615 = Group 1 from 2"
        changes_nothing_if_it_is_repeated: "
            t 5000
            put p1 stock=10 = Done #2
            group orders after=1 ; group orders after=2 = Group 1 from 1 ; Group 1 from 1"
        changes_settings_and_keeps_cursors: "
            t 5000
            put p1 stock=10 = Done #2
            group orders kinds=4 = Group 1 from 0
            join orders m1 = Joined 1 epoch 1 partitions ffffffffffffffff
            ack g1 m1 e1 all #1 = Done
            wants orders #2 = false
            group orders kinds=32 = Group 1 from 1
            wants orders #2 = true
            group-state orders = from 1 epoch 1 members 1 dead 0 failed 0"
        keeps_the_settings_that_it_does_not_name: "
            t 5000
            put p1 stock=10 = Done #2
            group orders kinds=4 required=2 session=500 = Group 1 from 0
            hold c1 p1 u1 1 = Queueing
            group orders session=600 keep exists = Group 1 from 0
            wants orders #2 = false
            hold c1 p1 u1 1 = Queueing
            group orders required=0 keep exists = Group 1 from 0
            wants orders #2 = false
            hold c1 p1 u1 1 = Reserved #3 until 6000
            group orders longest=999 keep = Invalid RetryDelayMs 999 in 1000..86400000"
        is_refused_if_it_requires_a_group_that_does_not_exist: "
            group orders attempts=1 keep exists = UnknownGroup
            group orders attempts=1 keep = Group 1 from 0"
        selects_kinds_and_products: "
            t 5000
            put p1 stock=10 ; put p2 stock=1 = Done #2 ; Done #4
            group orders kinds=32 products=9,2 = Group 1 from 0
            wants orders #1 = false
            wants orders #2 = false
            wants orders #3 = false
            wants orders #4 = true
            group all = Group 2 from 0
            wants all #1 = true"
        with_an_invalid_name_is_refused: "
            group Orders = Invalid GroupName 0 in 0..0"
        with_unknown_kinds_is_invalid: "
            format 1
            group orders kinds=2048 = Invalid EventKinds 2048 in 0..2046
            format 2
            group orders kinds=16384 = Invalid EventKinds 16384 in 0..16382
            group orders kinds=1 = Invalid EventKinds 1 in 0..16382
            group orders kinds=510 = Group 1 from 0"
        with_a_session_timeout_out_of_range_is_invalid: "
            group orders session=499 = Invalid SessionTimeoutMs 499 in 500..3600000
            group orders session=3600001 = Invalid SessionTimeoutMs 3600001 in 500..3600000
            group orders session=500 = Group 1 from 0"
        with_a_retry_delay_out_of_range_is_invalid: "
            group orders retry=0 = Invalid RetryDelayMs 0 in 1..86400000
            group orders retry=86400001 = Invalid RetryDelayMs 86400001 in 1..86400000
            group orders longest=86400001 = Invalid RetryDelayMs 86400001 in 1000..86400000
            group orders retry=500 longest=499 = Invalid RetryDelayMs 499 in 500..86400000
            group orders retry=500 longest=500 = Group 1 from 0"
        never_reuses_a_group_id: "
            group orders = Group 1 from 0
            remove orders = Done
            group orders ; remove orders = Group 2 from 0 ; Done
            group-state orders = none
            reload
            group orders = Group 3 from 0"
    }
}

mod unknown_groups {
    use crate::ledger_support::script::scripts;

    scripts! {
        are_reported: "
            t 5000
            put p1 stock=10 = Done #2
            remove orders ; seek orders #0 ; join orders m1 = UnknownGroup ; UnknownGroup ; UnknownGroup
            leave g1 m1 ; ack g1 m1 e1 all #0 = UnknownGroup ; UnknownGroup
            nak g1 m1 e1 #1 ; redrive g1 #1 ; drop g1 #1 = UnknownGroup ; UnknownGroup ; UnknownGroup"
        include_removed_groups: "
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            remove orders ; group orders = Done ; Group 2 from 0
            ack g1 m1 e1 all #0 = UnknownGroup
            ack g2 m1 e1 all #0 = NotMember epoch 0 partitions 0000000000000000"
    }
}

mod members {
    use crate::ledger_support::script::scripts;

    scripts! {
        share_the_partitions_when_they_join: "
            group orders = Group 1 from 0
            join orders m1 = Joined 1 epoch 1 partitions ffffffffffffffff
            join orders m2 = Joined 1 epoch 2 partitions ffffffff00000000
            join orders m3 = Joined 1 epoch 3 partitions ffe00000ffc00000
            partitions orders m1 = 00000000003fffff
            partitions orders m2 = 001fffff00000000
            members orders = m1 since 1 has 22 from 0 ; m2 since 2 has 21 from 0 ; m3 since 3 has 21 from 0"
        that_join_again_keep_their_partitions: "
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            join orders m1 = Joined 1 epoch 1 partitions ffffffffffffffff
            join orders m2 ; join orders m1 = Joined 1 epoch 2 partitions ffffffff00000000 ; Joined 1 epoch 2 partitions 00000000ffffffff"
        with_id_zero_are_invalid: "
            group orders = Group 1 from 0
            join orders m0 = Invalid Member 0 in 1..max
            ack g1 m0 e9 all #0 = NotMember epoch 0 partitions 0000000000000000"
        that_leave_give_their_partitions_to_the_others: "
            group orders = Group 1 from 0
            join orders m1 = Joined 1 epoch 1 partitions ffffffffffffffff
            join orders m2 = Joined 1 epoch 2 partitions ffffffff00000000
            leave g1 m1 ; leave g1 m1 = Done ; Done
            partitions orders m2 = ffffffffffffffff
            members orders = m2 since 2 has 64 from 0
            leave g1 m2 = Done
            group-state orders = from 0 epoch 4 members 0 dead 0 failed 0
            reload
            join orders m2 = Joined 1 epoch 5 partitions ffffffffffffffff"
        never_share_a_partition: "
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            join orders m2 = Joined 1 epoch 2 partitions ffffffff00000000
            partitions orders m1 = 00000000ffffffff
            ack g1 m1 e2 p1 #0 = NotMember epoch 2 partitions 00000000ffffffff"
    }
}

mod ack {
    use crate::ledger_support::script::scripts;

    scripts! {
        moves_the_cursors_of_its_partitions: "
            t 5000
            put p1 stock=10 ; put p2 stock=1 = Done #2 ; Done #4
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            ack g1 m1 e1 p1 #2 = Done
            cursor orders p1 = 2
            cursor orders p2 = 0
            group-state orders = from 0 epoch 1 members 1 dead 0 failed 0
            ack g1 m1 e1 all #4 = Done
            group-state orders = from 4 epoch 1 members 1 dead 0 failed 0"
        never_moves_a_cursor_back: "
            t 5000
            put p1 stock=10 = Done #2
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            ack g1 m1 e1 all #2 ; ack g1 m1 e1 all #1 = Done ; Done
            cursor orders p1 = 2"
        beyond_the_last_event_is_invalid: "
            t 5000
            put p1 stock=10 = Done #2
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            ack g1 m1 e1 all #3 = Invalid Sequence 3 in 0..2
            cursor orders p1 = 0"
        moves_only_the_cursors_that_the_member_owns: "
            t 5000
            put p1 stock=10 ; put p2 stock=1 = Done #2 ; Done #4
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            join orders m2 = Joined 1 epoch 2 partitions ffffffff00000000
            ack g1 m2 e2 all #4 = NotMember epoch 2 partitions ffffffff00000000
            cursor orders p1 = 4
            cursor orders p2 = 0
            ack g1 m3 e2 all #4 = NotMember epoch 2 partitions 0000000000000000"
        from_before_a_partition_changed_its_owner_is_refused: "
            t 5000
            put p1 stock=10 = Done #2
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            join orders m2 ; leave g1 m2 = Joined 1 epoch 2 partitions ffffffff00000000 ; Done
            partitions orders m1 = ffffffffffffffff
            ack g1 m1 e1 p1 #2 = NotMember epoch 3 partitions ffffffffffffffff
            cursor orders p1 = 0
            ack g1 m1 e1 p2 #2 = Done
            ack g1 m1 e3 p1 #2 = Done
            cursor orders p1 = 2"
    }
}

mod seek {
    use crate::ledger_support::script::scripts;

    scripts! {
        moves_all_cursors_and_forgets_failed_deliveries: "
            t 5000
            put p1 stock=10 = Done #2
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            ack g1 m1 e1 p1 #1 ; nak g1 m1 e1 #2 = Done ; Retried 1 at 6000
            seek orders #1 = Group 1 from 1
            failing orders p1 = none
            cursor orders p2 = 1
            group-state orders = from 1 epoch 2 members 1 dead 0 failed 1
            seek orders #0 = Group 1 from 0
            seek orders #3 = Invalid Sequence 3 in 0..2"
        invalidates_earlier_deliveries: "
            t 5000
            put p1 stock=10 = Done #2
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            ack g1 m1 e1 all #2 = Done
            seek orders #0 = Group 1 from 0
            ack g1 m1 e1 all #2 = NotMember epoch 2 partitions ffffffffffffffff
            nak g1 m1 e1 #2 = NotMember epoch 2 partitions ffffffffffffffff
            group-state orders = from 0 epoch 2 members 1 dead 0 failed 0
            ack g1 m1 e2 all #2 = Done"
        keeps_dead_letters: "
            t 5000
            put p1 stock=10 = Done #2
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            nak g1 m1 e1 #2 dead = Parked 1
            seek orders #0 = Group 1 from 0
            dead-letters orders = #2
            is-dead-letter orders #2 = true"
    }
}

mod nak {
    use crate::ledger_support::script::scripts;

    scripts! {
        delays_each_retry_longer_and_finally_parks_the_event: "
            t 5000
            put p1 stock=10 = Done #2
            group orders attempts=4 retry=100 longest=250 = Group 1 from 0
            join orders m1 = Joined 1 epoch 1 partitions ffffffffffffffff
            nak g1 m1 e1 #1 = Retried 1 at 5100
            failing orders p1 = #1 x1 at 5100
            nak g1 m1 e1 #1 = Retried 2 at 5200
            nak g1 m1 e1 #1 = Retried 3 at 5250
            reload
            nak g1 m1 e1 #1 cause=7 = Parked 4
            failing orders p1 = none
            dead-letter orders #1 = x4 parked 5000 cause 7 redrive 0
            is-dead-letter orders #1 = true
            cursor orders p1 = 0
            group-state orders = from 0 epoch 1 members 1 dead 1 failed 4
            ack g1 m1 e1 all #1 = Done
            dead-letters orders = #1"
        uses_the_delay_that_it_names: "
            t 5000
            put p1 stock=10 = Done #2
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            nak g1 m1 e1 #1 delay=7 = Retried 1 at 5007
            nak g1 m1 e1 #1 delay=4294967295 = Retried 2 at 86405000"
        parks_the_event_at_once_if_the_failure_is_permanent: "
            t 5000
            put p1 stock=10 = Done #2
            group orders attempts=0 = Group 1 from 0
            join orders m1 = Joined 1 epoch 1 partitions ffffffffffffffff
            nak g1 m1 e1 #2 dead = Parked 1
            nak g1 m1 e1 #2 dead = Parked 1
            group-state orders = from 0 epoch 1 members 1 dead 1 failed 1"
        retries_forever_without_a_limit_of_attempts: "
            t 5000
            put p1 stock=10 = Done #2
            group orders attempts=0 retry=1 longest=1 = Group 1 from 0
            join orders m1 = Joined 1 epoch 1 partitions ffffffffffffffff
            nak g1 m1 e1 #1 ; nak g1 m1 e1 #1 ; nak g1 m1 e1 #1 = Retried 1 at 5001 ; Retried 2 at 5001 ; Retried 3 at 5001"
        is_forgotten_after_an_acknowledgement: "
            t 5000
            put p1 stock=10 = Done #2
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            nak g1 m1 e1 #2 = Retried 1 at 6000
            ack g1 m1 e1 all #1 = Done
            failing orders p1 = #2 x1 at 6000
            ack g1 m1 e1 all #2 = Done
            failing orders p1 = none
            nak g1 m1 e1 #2 = Done
            group-state orders = from 2 epoch 1 members 1 dead 0 failed 1"
        records_the_first_failed_event_of_a_partition: "
            t 5000
            put p1 stock=10 = Done #2
            group orders attempts=3 = Group 1 from 0
            join orders m1 = Joined 1 epoch 1 partitions ffffffffffffffff
            nak g1 m1 e1 #2 = Retried 1 at 6000
            nak g1 m1 e1 #1 ; nak g1 m1 e1 #2 = Retried 1 at 6000 ; Retried 1 at 6000
            failing orders p1 = #1 x1 at 6000
            nak g1 m1 e1 #1 ; nak g1 m1 e1 #2 = Retried 2 at 7000 ; Retried 1 at 6000
            nak g1 m1 e1 #1 ; nak g1 m1 e1 #2 = Parked 3 ; Retried 1 at 6000
            failing orders p1 = #2 x1 at 6000"
        counts_attempts_for_each_partition: "
            t 5000
            put p1 stock=10 ; put p2 stock=1 = Done #2 ; Done #4
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            nak g1 m1 e1 #1 ; nak g1 m1 e1 #3 ; nak g1 m1 e1 #1 = Retried 1 at 6000 ; Retried 1 at 6000 ; Retried 2 at 7000
            failing orders p1 = #1 x2 at 7000
            failing orders p2 = #3 x1 at 6000"
        keeps_the_attempt_count_when_the_partition_changes_its_owner: "
            t 5000
            put p1 stock=10 = Done #2
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            nak g1 m1 e1 #1 = Retried 1 at 6000
            join orders m2 = Joined 1 epoch 2 partitions ffffffff00000000
            nak g1 m1 e1 #1 = NotMember epoch 2 partitions 00000000ffffffff
            nak g1 m2 e2 #1 = Retried 2 at 7000"
        of_a_damaged_event_is_invalid: "
            t 5000
            put p1 stock=10 = Done #2
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            nak g1 m1 e1 #2 damaged = Invalid Event 2 in 1..2"
    }
}

mod dead_letters {
    use crate::ledger_support::script::scripts;

    scripts! {
        are_redriven_in_the_order_of_the_requests: "
            t 5000
            put p1 stock=10 = Done #2
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            nak g1 m1 e1 #1 dead ; nak g1 m1 e1 #2 dead cause=7 = Parked 1 ; Parked 1
            redrive g1 #2 ; redrive g1 #1 = Done ; Done
            redrives orders #0 = #2 #1
            redrives orders #1 = #1
            redrive g1 #2 = Done
            redrives orders #0 = #1 #2
            dead-letter orders #2 = x1 parked 5000 cause 7 redrive 3
            reload
            redrives orders #0 = #1 #2
            redrive g1 #3 = UnknownDeadLetter"
        end_when_they_are_acknowledged: "
            t 5000
            put p1 stock=10 = Done #2
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            nak g1 m1 e1 #2 dead = Parked 1
            ack g1 m1 e1 none #2 = UnknownDeadLetter
            redrive g1 #2 = Done
            join orders m2 = Joined 1 epoch 2 partitions ffffffff00000000
            ack g1 m1 e2 none #2 = NotMember epoch 2 partitions 00000000ffffffff
            ack g1 m2 e1 none #2 = NotMember epoch 2 partitions ffffffff00000000
            ack g1 m2 e2 none #2 ; ack g1 m2 e2 none #2 = Done ; UnknownDeadLetter
            dead-letters orders = none"
        that_fail_again_are_parked_again: "
            t 5000
            put p1 stock=10 = Done #2
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            nak g1 m1 e1 #2 dead ; ack g1 m1 e1 all #2 = Parked 1 ; Done
            redrive g1 #2 = Done
            t 5500
            nak g1 m1 e1 #2 cause=3 = Parked 2
            dead-letter orders #2 = x2 parked 5500 cause 3 redrive 0
            redrives orders #0 = none
            nak g1 m1 e1 #2 = Done
            dead-letter orders #2 = x2 parked 5500 cause 3 redrive 0"
        that_were_dropped_are_not_delivered_again: "
            t 5000
            put p1 stock=10 = Done #2
            group orders ; join orders m1 = Group 1 from 0 ; Joined 1 epoch 1 partitions ffffffffffffffff
            nak g1 m1 e1 #1 dead ; nak g1 m1 e1 #2 dead = Parked 1 ; Parked 1
            drop g1 #2 ; drop g1 #2 = Done ; UnknownDeadLetter
            redrive g1 #1 ; ack g1 m1 e1 none #1 = Done ; Done
            dead-letters orders = none
            is-dead-letter orders #1 = true
            is-dead-letter orders #2 = true
            nak g1 m1 e1 #2 = Done
            reload
            ack g1 m1 e1 all #1 = Done
            is-dead-letter orders #1 = false
            is-dead-letter orders #2 = true
            seek orders #0 = Group 1 from 0
            is-dead-letter orders #2 = false"
        cancel_a_held_reservation_if_the_settings_say_so: "
            t 5000
            put p1 stock=10 = Done #2
            hold c1 p1 u1 3 ; hold c2 p1 u1 1 = Reserved #3 until 6000 ; Reserved #4 until 6000
            settle c2 = Confirmed #5
            group orders attempts=1 cancel=9 = Group 1 from 0
            join orders m1 = Joined 1 epoch 1 partitions ffffffffffffffff
            nak g1 m1 e1 #2 ; nak g1 m1 e1 #3 ; nak g1 m1 e1 #4 ; nak g1 m1 e1 #5 = Parked 1 ; Parked 1 ; Parked 1 ; Parked 1
            read c1 = Cancelled #6 p1 u1 3 ended 5000 reason 9
            read c2 = Confirmed #5 p1 u1 1 ended 5000
            product p1 = stock 10 free 9 held 0 sold 1"
        cancel_nothing_by_default: "
            t 5000
            put p1 stock=10 = Done #2
            hold c1 p1 u1 3 = Reserved #3 until 6000
            group orders attempts=1 = Group 1 from 0
            join orders m1 = Joined 1 epoch 1 partitions ffffffffffffffff
            nak g1 m1 e1 #3 = Parked 1
            read c1 = Held #3 p1 u1 3 until 6000
            group orders attempts=1 cancel=0 = Group 1 from 0
            redrive g1 #3 ; nak g1 m1 e1 #3 = Done ; Parked 2
            read c1 = Cancelled #4 p1 u1 3 ended 5000"
        do_not_cancel_an_ended_reservation: "
            t 5000
            put p1 stock=10 = Done #2
            hold c1 p1 u1 3 = Reserved #3 until 6000
            group orders attempts=1 cancel=9 = Group 1 from 0
            join orders m1 = Joined 1 epoch 1 partitions ffffffffffffffff
            t 6000
            nak g1 m1 e1 #3 = Parked 1
            read c1 = Expired #4 p1 u1 3 ended 6000"
        do_not_cancel_a_later_reservation_with_the_same_id: "
            settings retention=500
            t 5000
            put p1 stock=10 = Done #2
            hold c1 p1 u1 3 ; cancel c1 = Reserved #3 until 6000 ; Cancelled #4
            group orders attempts=1 cancel=9 = Group 1 from 0
            join orders m1 = Joined 1 epoch 1 partitions ffffffffffffffff
            t 5500
            time
            hold c1 p1 u1 3 = Reserved #5 until 6500
            nak g1 m1 e1 #3 = Parked 1
            read c1 = Held #5 p1 u1 3 until 6500"
    }
}

mod queueing {
    use crate::ledger_support::script::scripts;

    scripts! {
        is_answered_while_a_group_lags_too_much: "
            t 5000
            put p1 stock=10 = Done #2
            group orders required=3 = Group 1 from 0
            join orders m1 = Joined 1 epoch 1 partitions ffffffffffffffff
            hold c1 p1 u1 1 ; hold c2 p1 u1 1 = Reserved #3 until 6000 ; Queueing
            read c2 = none
            product p1 = stock 10 free 9 held 1 sold 0
            hold c1 p1 u1 1 = Already Held #3 until 6000
            ack g1 m1 e1 all #1 = Done
            hold c2 p1 u1 1 = Reserved #4 until 6000
            hold c3 p1 u1 1 = Queueing"
        is_answered_while_one_partition_lags: "
            t 5000
            put p1 stock=10 = Done #2
            group orders required=2 = Group 1 from 0
            join orders m1 = Joined 1 epoch 1 partitions ffffffffffffffff
            ack g1 m1 e1 p1 #2 = Done
            hold c1 p1 u1 1 = Queueing"
        is_answered_while_any_group_lags_too_much: "
            t 5000
            put p1 stock=10 = Done #2
            group mails required=1 after=1 = Group 1 from 1
            group orders required=2 after=0 = Group 2 from 0
            group points after=0 = Group 3 from 0
            hold c1 p1 u1 1 = Queueing
            remove orders = Done
            hold c1 p1 u1 1 = Queueing
            remove mails = Done
            hold c1 p1 u1 1 = Reserved #3 until 6000"
        applies_only_to_the_products_of_the_group: "
            t 5000
            put p1 stock=10 ; put p2 stock=10 = Done #2 ; Done #4
            group orders required=1 products=2 = Group 1 from 0
            hold c1 p1 u1 1 ; hold c2 p2 u1 1 = Reserved #5 until 6000 ; Queueing
            group orders products=2 = Group 1 from 0
            hold c2 p2 u1 1 = Reserved #6 until 6000"
        comes_after_all_refusals: "
            t 5000
            put p1 stock=0 ; put p2 stock=1 opens=6000 ; put p3 stock=1 closes=5000 = Done #1 ; Done #3 ; Done #5
            put p4 stock=9 limit=1 ; put p5 stock=0 = Done #7 ; Done #8
            seal p5 = Done #9
            group orders required=1 = Group 1 from 0
            hold c1 p1 u1 1 ; hold c2 p2 u1 1 ; hold c3 p3 u1 1 = Insufficient free 0 held 0 back 0 ; NotOpen 6000 in 1000 ; Closed 5000
            hold c4 p4 u1 2 ; hold c5 p5 u1 1 ; hold c6 p6 u1 1 = LimitReached 0 of 1 ; SoldOut ; UnknownProduct
            hold c7 p4 u1 1 = Queueing"
        does_not_delay_a_late_confirmation: "
            t 5000
            put p1 stock=10 = Done #2
            hold c1 p1 u1 1 = Reserved #3 until 6000
            group orders required=1 = Group 1 from 0
            t 6000
            settle c1 = Confirmed #5"
    }
}
