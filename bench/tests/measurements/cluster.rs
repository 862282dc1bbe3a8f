//! Measures clusters of real processes: the time until a new leader answers, the cost of three
//! nodes, and nodes that catch up.

use std::path::Path;

use sluice_bench::server::cluster::{SluiceCluster, measure_with_one_leader};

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

mod thorough {
    use super::*;

    #[test]
    fn one_node_and_three_nodes_get_the_same_load() {
        let report = report(&["compare", "nodes", "--quick"]);
        let rows = report["rows"].as_array().unwrap();
        let nodes: Vec<_> = rows.iter().map(|row| row["nodes"].as_u64().unwrap()).collect();
        assert_eq!(nodes, [1, 3, 1, 3, 1, 3]);
        for row in rows {
            assert!(row["rate"].as_f64() > Some(0.0), "{row}");
            assert!(row["leader"]["threads_us_per_outcome"]["replica"].is_number(), "{row}");
            assert_eq!(row["follower"].is_null(), row["nodes"] == 1, "{row}");
        }
        assert!(report["reserve_ratio"].as_f64() > Some(0.0), "{report}");
    }

    #[test]
    fn a_measurement_that_loses_its_leader_does_not_count() {
        let binary = Path::new(env!("CARGO_BIN_EXE_sluice-bench")).with_file_name("sluice");
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR"));
        let settings = ["--disk-free-min", "0"].map(str::to_owned);
        let start = || SluiceCluster::start_binary(&binary, folder, 3, &settings);
        let mut is_first = true;
        let has_killed = measure_with_one_leader(start, |cluster, leader| {
            let kills = std::mem::take(&mut is_first);
            if kills {
                cluster.kill(leader)?;
            }
            Ok(kills)
        });
        assert!(!has_killed.unwrap());
    }

    #[test]
    #[ignore = "needs both cores, or the node never catches up"]
    fn nodes_catch_up_by_log_and_by_snapshot() {
        let report =
            report(&["catch-up", "--log-bytes", "5000000", "--live", "500000", "--rate", "1000"]);
        for method in ["from_log", "from_snapshot"] {
            for phase in ["before", "during"] {
                let buyer_stats = &report[method][phase];
                assert!(
                    buyer_stats["rate"].as_f64() > Some(0.0)
                        && buyer_stats["longest_gap_ms"].as_f64() > Some(0.0),
                    "{buyer_stats}"
                );
            }
        }
        assert!(report["from_log"]["log_bytes"].as_u64() >= Some(5_000_000), "{report}");
        assert!(report["from_snapshot"]["snapshot_bytes"].as_u64() > Some(0), "{report}");
    }
}
