//! Sends the baskets of the comparison to both systems, and carts to a drop.

use std::time::Duration;

use sluice_bench::compare::RoundPlan;
use sluice_bench::compare::cell::{CellResult, ComparisonCell, LoadLevel, System};
use sluice_bench::server::redis::{REDIS_SERVER, RedisDurability};
use sluice_bench::workload::WorkloadKind;

use crate::report::report;

mod thorough {
    use super::*;

    #[test]
    fn sluice_accepts_each_basket() {
        assert_each_is_accepted("basket");
    }

    #[test]
    fn a_drop_holds_each_cart() {
        assert_each_is_accepted("drop-carts");
    }

    #[test]
    #[ignore = "needs redis-server"]
    fn the_script_of_redis_accepts_each_basket() {
        let mut result = CellResult::new(ComparisonCell {
            system: System::Redis(RedisDurability::Memory),
            kind: WorkloadKind::Basket,
            load: LoadLevel::Peak { connections: 2, frame: 4, pipeline: 1 },
        });
        let plan =
            RoundPlan { rounds: 1, warm_up: Duration::ZERO, measure: Duration::from_secs(1) };
        result.measure(REDIS_SERVER, &std::env::temp_dir(), &plan).unwrap();
        result.compute_medians();
        assert!(result.rate > 0.0 && result.no_outcome == 0, "{result:?}");
    }
}

fn assert_each_is_accepted(workload: &str) {
    let load = ["load", "--workload", workload, "--closed", "--connections", "2"];
    let report = report(&[&load[..], &["--warm-up", "0", "--seconds", "1"]].concat());
    let answers = &report["measured"]["answers"];
    assert!(answers["accepted"].as_u64() > Some(0), "{report}");
    assert_eq!([&answers["refused"], &answers["other"]], [0, 0], "{report}");
}
