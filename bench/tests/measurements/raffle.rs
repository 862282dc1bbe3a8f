//! Runs `sluice-bench raffle` with small settings.

mod thorough {
    use crate::report::report;

    #[test]
    #[ignore = "starts two clusters"]
    fn a_full_list_is_drawn_while_another_drop_sells() {
        // A busy machine needs more than the default budget to answer all frames in flight.
        let line = "raffle --carts 10000 --units 600 --frame 8 --rate 200 --seconds 1 --rounds 1 \
                    -- --request-budget-default 10s";
        let report = report(&line.split(' ').collect::<Vec<_>>());
        for figure in ["entries/per_second", "offers_seconds", "holds_beside_list/per_second"] {
            let value = report.pointer(&format!("/rounds/0/{figure}")).unwrap();
            assert!(value.as_f64().unwrap() > 0.0, "{report}");
        }
    }
}
