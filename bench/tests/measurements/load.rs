//! Runs `sluice-bench load` and `restart` with small settings.

mod thorough {
    use serde_json::Value;

    use crate::report::report;

    fn answers(workload: &str) -> Value {
        let line =
            format!("load --workload {workload} --closed --connections 2 --warm-up 0 --seconds 1");
        report(&Vec::from_iter(line.split(' ')))["measured"]["answers"].clone()
    }

    #[test]
    fn a_drop_holds_each_cart() {
        let answers = answers("hot");
        assert!(answers["accepted"].as_u64() > Some(0), "{answers}");
        assert_eq!([&answers["refused"], &answers["other"]], [0, 0], "{answers}");
    }

    #[test]
    fn a_drop_holds_no_more_carts_than_its_quota() {
        let answers = answers("sold-out");
        assert!(answers["refused"].as_u64() > Some(0), "{answers}");
        assert_eq!([&answers["accepted"], &answers["other"]], [100, 0], "{answers}");
    }

    #[test]
    fn a_node_holds_a_cart_after_each_restart() {
        let report = report(&["restart", "--live", "1000", "--rounds", "1"]);
        assert_eq!(report["live"], 1000 + 2, "{report}");
    }
}
