//! Runs `redis-benchmark` against the Redis port.

use crate::report::read_report;

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs redis-server and redis-benchmark"]
    fn redis_benchmark_reserves_through_the_redis_port() {
        let report = read_report(&[
            "compare",
            "redis-port",
            "--rounds",
            "1",
            "--requests",
            "1000",
            "--json",
        ]);
        let rows = report["rows"].as_array().unwrap();
        assert_eq!(rows.len(), 4);
        assert!(rows.iter().all(|row| row["ratio"].as_f64().unwrap() > 0.0), "{report}");
    }
}
