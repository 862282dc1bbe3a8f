//! Runs `redis-benchmark` against the Redis port.

use std::process::Command;

use serde_json::Value;

#[test]
#[ignore = "needs redis-server and redis-benchmark"]
fn redis_benchmark_reserves_through_the_redis_port() {
    let output = Command::new(env!("CARGO_BIN_EXE_sluice-bench"))
        .args(["compare", "redis-port", "--rounds", "1", "--requests", "1000", "--json"])
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let rows = report["rows"].as_array().unwrap();
    assert_eq!(rows.len(), 4);
    assert!(rows.iter().all(|row| row["ratio"].as_f64().unwrap() > 0.0), "{report}");
}
