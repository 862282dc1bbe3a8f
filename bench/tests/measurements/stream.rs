//! Measures the delivery of events. Every event must be delivered, and each figure must have its
//! baseline. Redis may be missing.

use serde_json::Value;

use crate::report::report_alone;

/// The smallest settings at which the measurement still has results.
const SMALL: &str = "stream --events 5000 --rounds 1 --rate 1000 --seconds 1";

/// Whether this is a finite number greater than zero.
fn is_positive_number(value: &Value) -> bool {
    value.as_f64().is_some_and(|figure| figure.is_finite() && figure > 0.0)
}

mod thorough {
    use super::*;

    #[test]
    fn every_event_is_delivered_and_each_figure_has_its_baseline() {
        // The report counts the events that it could measure within one second, so nothing else may
        // slow the measurement down.
        let report = report_alone(&Vec::from_iter(SMALL.split(' ')));
        let memory = report["memory"].as_array().unwrap();
        assert_eq!(memory.len(), 1);
        for result in memory.iter().chain([&report["workers"]["sluice"][0]]) {
            assert!(
                result["events"].as_u64() >= Some(5000) && is_positive_number(&result["rate"]),
                "{result}"
            );
        }
        for figure in ["memory_rate", "held_rate", "memory_ratio"] {
            assert!(is_positive_number(&report[figure]), "{figure} in {report}");
        }
        let has_redis = !report["redis_version"].is_null();
        assert_eq!(report["redis"].as_array().unwrap().len(), usize::from(has_redis), "{report}");
        assert_eq!(is_positive_number(&report["redis_rate"]), has_redis, "{report}");
        assert_eq!(report["workers"]["redis"][0]["events"].as_u64() >= Some(5000), has_redis);

        let delay = &report["delay"];
        let p50 = |times: &str| delay[times]["p50_us"].as_f64().unwrap();
        assert!(
            delay["measured"].as_u64() >= Some(900) && is_positive_number(&delay["p99_ratio"]),
            "{delay}"
        );
        // The latency includes another process and a disk. Below one microsecond, the clock was
        // read wrongly.
        assert!(p50("sent_to_answered") > 1.0 && p50("sent_to_delivered") > 1.0, "{delay}");
    }
}
