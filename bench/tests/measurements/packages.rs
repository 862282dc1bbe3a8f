//! Runs `sluice-bench packages`, `checkouts` and `request-costs`. Redis stands in for Valkey.

use crate::report::report_alone;

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs redis-server, pip, npm and Maven"]
    fn both_sides_sell_each_counted_checkout() {
        let command =
            "checkouts --valkey redis-server --rounds 1 --seconds 0.1 --warm-up 0.1 --buyers 50000";
        let report = report_alone(&command.split(' ').collect::<Vec<_>>());
        let rows = report["rows"].as_array().unwrap();
        assert_eq!(rows.len(), 18);
        for row in rows {
            let [own, peer] = ["sluice", "valkey"].map(|side| row[side]["rate"].as_f64().unwrap());
            assert!((row["ratio"].as_f64().unwrap() * peer / own - 1.0).abs() < 1e-9, "{row}");
        }
        let folder = tempfile::tempdir().unwrap();
        let [saved, chart] =
            ["saved", "chart"].map(|name| folder.path().join(name).display().to_string());
        std::fs::write(&saved, report.to_string()).unwrap();
        report_alone(&["checkouts", "--saved", &saved, "--svg", &chart]);
        let chart = std::fs::read_to_string(chart).unwrap();
        for row in rows {
            assert!(chart.contains(&format!(">{:.2} ×<", row["ratio"].as_f64().unwrap())), "{row}");
        }
    }

    #[test]
    #[ignore = "needs redis-server and redis-benchmark"]
    fn each_held_request_costs_memory() {
        let command = "request-costs --valkey redis-server --rounds 1 --requests 20000";
        let report = report_alone(&command.split(' ').collect::<Vec<_>>());
        for request in ["purchase", "reserve", "valkey"] {
            assert!(report[request]["held_bytes"][0].as_f64().unwrap() > 0.0, "{report}");
        }
    }

    #[test]
    #[ignore = "needs redis-server, pip, npm and Maven"]
    fn each_package_is_compared_with_its_fastest_redis_library() {
        let command = "packages --valkey redis-server --rounds 1 --seconds 0.1";
        let report = report_alone(&command.split(' ').collect::<Vec<_>>());
        let rows = report["rows"].as_array().unwrap();
        assert_eq!(rows.len(), 5 * 3);
        for row in rows {
            let libraries = row["libraries"].as_array().unwrap();
            assert_eq!(libraries[0]["library"], "sluice");
            let mut rates = libraries.iter().map(|library| library["rate"].as_f64().unwrap());
            let package = rates.next().unwrap();
            let ratio = package / rates.reduce(f64::max).unwrap();
            assert!((row["ratio"].as_f64().unwrap() / ratio - 1.0).abs() < 1e-9, "{row}");
        }
    }
}
