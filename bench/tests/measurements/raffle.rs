//! Runs `sluice-bench raffle` with small settings.

mod thorough {
    use crate::report::report;

    #[test]
    #[ignore = "starts two clusters"]
    fn a_full_list_is_drawn_while_another_drop_sells() {
        let line = "raffle --carts 10000 --units 600 --rate 200 --seconds 1 --rounds 1";
        let report = report(&line.split(' ').collect::<Vec<_>>());
        for figure in ["entries/per_second", "offers_seconds", "holds_beside_list/per_second"] {
            let value = report.pointer(&format!("/rounds/0/{figure}")).unwrap();
            assert!(value.as_f64().unwrap() > 0.0, "{report}");
        }
    }
}
