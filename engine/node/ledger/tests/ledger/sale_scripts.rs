//! The rules for sales, tickets and bans. Each rule has a script that ends with the exact answer.
//! `ledger_support/script/access_commands.rs` describes the commands.

mod sale {
    use crate::ledger_support::script::scripts;

    scripts! {
        is_not_open_without_a_schedule: "
            t 5000
            put p1 stock=5 ; sale put a ; sale add a p1 = Done #2 ; Changed ; Done #3
            sales = a unscheduled keys [] products [1]
            reserve r1 p1 u1 1 = NotOpen unscheduled
            due = never"
        put_changes_only_what_it_names: "
            sale put a opens=6000 tickets=1 user=5/1000/9 = Changed
            sale put a closes=7000 all=100/1000/100 ; sale put a = Changed ; Unchanged
            reload
            sales = a 6000..7000 tickets user 5/1000/9 all 100/1000/100 keys [] products []
            sale put a tickets=0 user=0/0/0 = Changed
            sales = a 6000..7000 all 100/1000/100 keys [] products []"
        follows_its_schedule: "
            t 5000
            put p1 stock=5 ; sale put a opens=6000 closes=7000 = Done #2 ; Changed
            sale add a p1 = Done #3
            reload
            due = 6000
            t 5999
            reserve r1 p1 u1 1 = NotOpen 6000 in 1
            t 6000
            reserve r2 p1 u1 1 ; confirm r2 = Reserved #4 until 7000 ; Confirmed #5
            due = 7000
            t 7000
            reserve r3 p1 u1 1 = Closed 7000"
        and_product_must_both_be_open: "
            t 5000
            put p1 stock=5 opens=6500 closes=9000 ; put p2 stock=5 closes=6800 = Done #2 ; Done #4
            sale put a opens=6000 closes=7000 = Changed
            sale add a p1 ; sale add a p2 = Done #5 ; Done #6
            reserve r1 p1 u1 1 ; reserve r2 p2 u1 1 = NotOpen 6500 in 1500 ; NotOpen 6000 in 1000
            t 7000
            reserve r3 p1 u1 1 ; reserve r4 p2 u1 1 = Closed 7000 ; Closed 6800"
        that_has_closed_is_closed_for_a_product_that_opens_later: "
            t 5000
            put p1 stock=5 opens=9000 ; sale put a ; sale add a p1 = Done #2 ; Changed ; Done #3
            sale close a ; reserve r1 p1 u1 1 = Changed ; Closed 5000"
        opens_and_closes_at_the_command: "
            t 5000
            put p1 stock=5 ; sale put a opens=9000 closes=9500 = Done #2 ; Changed
            sale add a p1 = Done #3
            reserve r1 p1 u1 1 ; sale open a = NotOpen 9000 in 4000 ; Changed
            reserve r2 p1 u1 1 ; sale open a = Reserved #4 until 6000 ; Unchanged
            sales = a 5000..9500 keys [] products [1]
            sale close a ; reserve r3 p1 u1 1 = Changed ; Closed 5000
            t 5500
            sale close a ; confirm r2 = Unchanged ; Confirmed #5
            sale open a ; reserve r4 p1 u1 1 = Changed ; Reserved #6 until 6500
            sales = a 5500..0 keys [] products [1]"
        that_was_closed_before_it_opened_needs_a_new_opening_time: "
            t 5000
            put p1 stock=5 ; sale put a opens=9000 ; sale add a p1 = Done #2 ; Changed ; Done #3
            sale close a ; sale put a closes=9500 = Changed ; Changed
            reserve r1 p1 u1 1 = NotOpen unscheduled"
        with_an_invalid_name_or_setting_is_refused: "
            sale put A ; sale open A = Invalid SaleName 0 in 1..32 ; Invalid SaleName 0 in 1..32
            sale put a opens=5 closes=5 = Invalid ClosesMs 5 in 6..max
            sale put a user=0/1000/1 = Invalid RateRequests 0 in 1..4294967295
            sale put a all=1/0/1 = Invalid RatePeriodMs 0 in 1..86400000
            sale put a user=1/86400001/1 = Invalid RatePeriodMs 86400001 in 1..86400000
            sale put a user=1/1000/0 = Invalid RateBurst 0 in 1..86400
            sale put a user=1/1000/86401 = Invalid RateBurst 86401 in 1..86400
            sales = none"
        that_does_not_exist_is_unknown: "
            put p1 stock=5 = Done #2
            sale open a ; sale close a ; sale remove a = UnknownSale ; UnknownSale ; UnknownSale
            sale add a p1 ; sale drop a p1 = UnknownSale ; UnknownSale
            sale key a 1 1 ; sale unkey a 1 = UnknownSale ; UnknownSale"
        is_the_only_sale_of_its_products: "
            t 5000
            put p1 stock=5 ; sale put a ; sale put b opens=0 = Done #2 ; Changed ; Changed
            sale add a p1 ; sale add a p1 = Done #3 ; Done #0
            sale add b p1 ; sale drop b p1 = InOtherSale ; InOtherSale
            sale add a p2 ; sale add a p0 = UnknownProduct ; Invalid Product 0 in 1..max
            sale drop a p1 ; sale drop a p1 ; sale add b p1 = Done #4 ; Done #0 ; Done #5
            reload
            sales = a unscheduled keys [] products [] ; b 0..0 keys [] products [1]
            reserve r1 p1 u1 1 = Reserved #6 until 6000"
        is_removed_only_after_its_products_are_retired: "
            t 5000
            put p1 stock=5 ; put p2 stock=5 ; sale put a = Done #2 ; Done #4 ; Changed
            sale add a p1 ; sale add a p2 ; sale remove a = Done #5 ; Done #6 ; SaleInUse 2
            retire p1 ; sale remove a = Done #7 ; SaleInUse 1
            retire p2 ; sale drop a p2 ; sale add a p2 = Done #8 ; Done #0 ; Retired
            format 6
            sale remove a ; sale put a = Changed ; Changed
            reload
            sales = a unscheduled keys [] products []
            reserve r1 p1 u1 1 = Closed 5000"
    }
}

mod key {
    use crate::ledger_support::script::scripts;

    scripts! {
        is_added_beside_the_others: "
            sale put a ; sale key a 7 1 ; sale key a 3 2 = Changed ; Changed ; Changed
            reload
            sales = a unscheduled keys [3, 7] products []
            sale unkey a 7 ; sale unkey a 7 = Changed ; Unchanged
            sales = a unscheduled keys [3] products []"
        never_changes_its_secret: "
            sale put a ; sale key a 7 1 = Changed ; Changed
            sale key a 7 1 ; sale key a 7 2 = Unchanged ; IdConflict"
        of_zeros_is_invalid: "
            sale put a ; sale key a 7 0 = Changed ; Invalid KeySecret 0 in 1..max"
        beyond_the_eighth_is_refused: "
            sale put a ; sale key a 1 1 ; sale key a 2 1 = Changed ; Changed ; Changed
            sale key a 3 1 ; sale key a 4 1 ; sale key a 5 1 = Changed ; Changed ; Changed
            sale key a 6 1 ; sale key a 7 1 ; sale key a 8 1 = Changed ; Changed ; Changed
            sale key a 9 1 ; sale key a 8 1 = Invalid SaleKeys 9 in 0..8 ; Unchanged
            sale unkey a 1 ; sale key a 9 1 = Changed ; Changed"
    }
}

mod ticket {
    use crate::ledger_support::script::scripts;

    scripts! {
        is_required_from_the_command_on: "
            t 5000
            put p1 stock=5 ; sale put a opens=0 ; sale add a p1 = Done #2 ; Changed ; Done #3
            reserve r1 p1 u1 1 ; sale put a tickets=1 = Reserved #4 until 6000 ; Changed
            reserve r2 p1 u1 1 = BadTicket Missing
            reserve r3 p1 u1 1 tier=0 = Reserved #5 until 6000"
        that_is_bad_is_refused_even_if_none_is_required: "
            put p1 stock=5 = Done #2
            reserve r1 p1 u1 1 fault=9 = BadTicket BadSignature
            reserve r2 p1 u1 1 fault=200 = BadTicket Malformed"
        that_was_refused_in_the_log_is_the_outcome_of_its_id: "
            put p1 stock=5 ; reserve r1 p1 u1 1 fault=7 = Done #2 ; BadTicket Expired
            reload
            reserve r1 p1 u1 1 tier=0 = Already Refused BadTicket"
        that_has_expired_does_not_hide_the_reservation: "
            t 5000
            put p1 stock=5 ; reserve r1 p1 u1 1 tier=2 = Done #2 ; Reserved #3 until 6000
            reserve r1 p1 u1 1 fault=7 = Already Held #3 until 6000"
        with_an_id_outlives_an_early_click_from_format_2_on: "
            t 5000
            put p1 stock=5 opens=5500 = Done #2
            format 1
            reserve t4001 p1 u1 1 tier=0 single = NotOpen 5500 in 500
            format 2
            reserve t4002 p1 u1 1 tier=0 single = NotOpen 5500 in 500
            t 5500
            reserve t4001 p1 u1 1 tier=0 single = Already Refused NotOpen
            reserve t4002 p1 u1 1 tier=0 single = Reserved #3 until 6500"
        with_an_id_outlives_evictions_from_format_2_on: "
            settings records=2
            t 5000
            put p1 stock=1 = Done #2
            reserve t4002 p9 u1 1 ; reserve t4003 p9 u1 1 = UnknownProduct ; UnknownProduct
            format 1
            reserve t4001 p1 u1 1 tier=0 single = TooOld before 4003
            format 2
            reserve t4001 p1 u1 1 tier=0 = TooOld before 4003
            reserve t4001 p1 u1 1 tier=0 single = Reserved #3 until 6000"
        with_an_id_buys_once_even_after_the_id_is_forgotten: "
            settings retention=500
            t 5000
            put p1 stock=5 ; reserve t5000 p1 u1 1 tier=0 = Done #2 ; Reserved #3 until 6000
            confirm t5000 ; reserve t5000 p1 u1 1 tier=0 = Confirmed #4 ; Already Confirmed #4
            t 9000000000
            time
            reserve t5000 p1 u1 1 tier=0 = TooOld before 5001"
    }
}

mod ban {
    use crate::ledger_support::script::scripts;

    scripts! {
        takes_effect_at_its_command: "
            t 5000
            put p1 stock=5 = Done #2
            reserve r1 p1 u1 1 ; ban u1 reason=7 ; reserve r2 p1 u1 1 = Reserved #3 until 6000 ; Changed ; Banned until 0 reason 7
            reserve r3 p1 u2 1 = Reserved #5 until 6000
            reload
            bans = u1 until 0 reason 7 cancels since 2
            unban u1 ; reserve r4 p1 u1 1 ; unban u1 = Changed ; Reserved #6 until 6000 ; Unchanged
            reserve r2 p1 u1 1 = Already Refused Banned"
        ends_at_its_time: "
            t 5000
            put p1 stock=5 ; ban u1 until=6000 = Done #2 ; Changed
            t 5999
            reserve r1 p1 u1 1 = Banned until 6000 reason 0
            t 6000
            reserve r2 p1 u1 1 ; unban u1 = Reserved #3 until 7000 ; Unchanged
            bans = none"
        that_has_ended_is_invalid: "
            t 5000
            ban u1 until=5000 = Invalid BanUntilMs 5000 in 5001..max"
        is_replaced_only_by_other_terms: "
            t 5000
            ban u1 until=6000 = Changed
            ban u1 until=6000 = Unchanged
            bans = u1 until 6000 reason 0 cancels since 1
            ban u1 until=8000 = Changed
            t 7000
            time
            bans = u1 until 8000 reason 0 cancels since 3"
        hides_no_outcome_and_always_ends_the_holds: "
            t 5000
            put p1 stock=5 ; reserve r1 p1 u1 1 = Done #2 ; Reserved #3 until 6000
            reserve r2 p1 u1 1 ; ban u1 = Reserved #4 until 6000 ; Changed
            reserve r1 p1 u1 1 = Already Cancelled #5
            confirm r2 = Already Cancelled #6"
        can_cancel_the_holds_of_its_user: "
            t 5000
            put p1 stock=5 ; put p2 stock=5 = Done #2 ; Done #4
            reserve r1 p2 u1 2 ; reserve r2 p1 u2 1 = Reserved #5 until 6000 ; Reserved #6 until 6000
            reserve r3 p1 u1 1 ; reserve r4 p1 u1 1 = Reserved #7 until 6000 ; Reserved #8 until 6000
            confirm r4 ; ban u1 reason=7 cancel = Confirmed #9 ; Changed
            read r1 = Cancelled #10 p2 u1 2 ended 5000 reason 7
            read r3 = Cancelled #11 p1 u1 1 ended 5000 reason 7
            read r4 = Confirmed #9 p1 u1 1 ended 5000
            product p1 = stock 5 free 3 held 1 sold 1
            product p2 = stock 5 free 5 held 0 sold 0"
        that_cancels_wins_against_a_confirm_in_the_same_entry: "
            t 5000
            put p1 stock=5 ; reserve r1 p1 u1 1 = Done #2 ; Reserved #3 until 6000
            ban u1 cancel ; confirm r1 = Changed ; Already Cancelled #4"
        that_cancels_forbids_a_late_confirm: "
            t 5000
            put p1 stock=5 ; reserve r1 p1 u1 1 = Done #2 ; Reserved #3 until 6000
            t 6000
            ban u1 cancel = Changed
            read r1 = Expired #4 p1 u1 1 ended 6000
            confirm r1 ; unban u1 ; confirm r1 = Expired #4 ; Changed ; Expired #4"
        needs_space: "
            settings records=2
            t 5000
            ban u1 until=6000 ; ban u2 ; ban u3 = Changed ; Changed ; Full
            ban u2 reason=1 = Changed
            t 6000
            time
            ban u3 ; ban u4 = Changed ; Full
            raise n3 ; ban u4 = Done #0 ; Changed
            reload
            bans = u2 until 0 reason 1 cancels since 2 ; u3 until 0 reason 0 cancels since 4 ; u4 until 0 reason 0 cancels since 5"
    }
}
