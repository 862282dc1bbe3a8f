//! Runs `sluice-bench checkouts`, `hold-costs` and `request-costs`.

use crate::report::report_alone;

mod thorough {
    use sluice_testkit::installed_program;

    use super::*;

    #[test]
    #[ignore = "needs Valkey, pip, npm and Maven"]
    fn each_side_sells_each_counted_checkout() {
        // The durable peer needs `WAITAOF`, which Debian's Redis lacks.
        let valkey = installed_program("valkey/bin/valkey-server").display().to_string();
        let command = "checkouts --rounds 3 --seconds 0.05 --warm-up 0.1 --buyers 50000 --valkey";
        let report = report_alone(&command.split(' ').chain([&*valkey]).collect::<Vec<_>>());
        let rows = report["rows"].as_array().unwrap();
        assert_eq!(rows.len(), 15);
        let folder = tempfile::tempdir().unwrap();
        let [saved, chart] =
            ["saved", "chart"].map(|name| folder.path().join(name).display().to_string());
        std::fs::write(&saved, report.to_string()).unwrap();

        for (peer, count) in [("usual", 11), ("tuned", 7), ("durable", 13)] {
            report_alone(&["checkouts", "--saved", &saved, "--svg", &chart, "--against", peer]);
            let chart = std::fs::read_to_string(&chart).unwrap();
            let comparisons: Vec<_> = rows.iter().filter_map(|row| row.get(peer)).collect();
            assert_eq!(comparisons.len(), count, "{peer}");
            assert_eq!(chart.matches(" ×<").count(), comparisons.len());
            for it in comparisons {
                let ratio = it["ratio"].as_f64().unwrap();
                let [own, other] =
                    ["sluice", "valkey"].map(|side| it[side]["rate"].as_f64().unwrap());
                assert!((ratio * other / own - 1.0).abs() < 1e-9, "{it}");
                assert!(chart.contains(&format!(">{ratio:.2} ×<")), "{it}");
            }
        }
    }

    #[test]
    #[ignore = "needs pip, npm and Maven"]
    fn each_shape_of_a_hold_gets_its_answers() {
        let report = report_alone(&["hold-costs", "--rounds", "1", "--buyers", "2000"]);
        let rows = report["rows"].as_array().unwrap();
        assert_eq!(rows.len(), 8, "{report}");
        assert!(rows.iter().all(|row| row["held"]["ratio"].as_f64() > Some(0.0)), "{report}");
    }

    #[test]
    #[ignore = "needs redis-server and redis-benchmark"]
    fn each_held_request_costs_memory() {
        let command = "request-costs --valkey redis-server --rounds 1 --requests 20000";
        let report = report_alone(&command.split(' ').collect::<Vec<_>>());
        for request in ["purchase", "valkey"] {
            assert!(report[request]["held_bytes"][0].as_f64().unwrap() > 0.0, "{report}");
        }
    }
}
