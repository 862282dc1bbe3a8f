//! Runs both commands of `sluice-bench line` with small settings.

use serde_json::Value;

use crate::report::{read_report, report};

fn passed_checks(report: &Value) -> usize {
    report["checks"].as_array().unwrap().iter().filter(|check| check["passed"] == true).count()
}

mod thorough {
    use super::*;

    #[test]
    fn a_simulated_line_is_fair_and_sells_all_units() {
        let report = read_report(&Vec::from_iter(
            "line simulate --users 5000 --units 200 --tries 100 --json".split(' '),
        ));
        assert_eq!(passed_checks(&report), 14, "{report}");
        assert_eq!(report["joins"], 5000 + 20 * 999, "{report}");
        assert_eq!(report["memory"]["event_bytes"], 80 * (5000 + 20 * 999), "{report}");
        let sale = &report["short_stock"];
        assert_eq!(sale["purchases"], 200, "{report}");
        // Some tickets and some holds were not used, and their units went to later users.
        assert!(sale["tickets"].as_u64() > sale["reserved"].as_u64(), "{report}");
        assert!(sale["reserved"].as_u64() > Some(200), "{report}");
        assert!(sale["member_tickets"].as_u64() >= Some(20), "{report}");
    }

    #[test]
    fn a_line_sells_all_units_through_http_and_polls_do_not_reach_the_engine() {
        let command = "line http --users 1000 --units 10 --connections 4 --polls 200 --stage-ms 400 \
                       --wave-ms 500";
        let report = report(&command.split_whitespace().collect::<Vec<_>>());
        assert_eq!(passed_checks(&report), 5, "{report}");
        assert_eq!(report["purchases"], 10, "{report}");
        let waiting = report["waiting"].as_array().unwrap();
        let users: Vec<_> = waiting.iter().map(|load| load["users"].as_u64().unwrap()).collect();
        assert_eq!(users, [10, 100, 500, 1000], "{report}");
        assert!(waiting.iter().all(|load| load["polls"].as_u64() > Some(0)), "{report}");
        // The metric counts the requests of the HTTP port: a claim, a reservation and a
        // confirmation.
        assert!(report["selling"]["engine_requests"].as_u64() >= Some(30), "{report}");
    }
}
