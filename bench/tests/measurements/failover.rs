//! Measures the time until a cluster of real processes has a new leader.

use crate::report::report;

#[test]
fn each_killed_leader_is_replaced_and_no_answer_is_wrong() {
    let report = report(&["failover", "--kills", "2", "--rate", "500"]);
    let rounds = report["rounds"].as_array().unwrap();
    assert_eq!(rounds.len(), 2);
    for round in rounds {
        assert_ne!(round["killed"], round["follows"], "{round}");
        assert!(
            round["buyer_ms"].as_f64() > Some(0.0) && round["server_ms"].as_f64() > Some(0.0),
            "{round}"
        );
    }
    let audit = &report["audit"];
    assert_eq!(audit["contradicted"], 0, "{audit}");
    assert!(audit["answers"].as_u64() > Some(0) && audit["answers"] == audit["ids"], "{audit}");
    assert!(report["buyer"]["p50_ms"].as_f64() <= report["buyer"]["max_ms"].as_f64(), "{report}");
    assert!(report["buyer"]["p50_ms"].as_f64() > Some(0.0), "{report}");
}
