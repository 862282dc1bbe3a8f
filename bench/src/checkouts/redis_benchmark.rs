//! Runs `redis-benchmark`, the load generator of Redis, against Valkey or the Redis port of Sluice.

use std::net::SocketAddr;
use std::process::Command;

use crate::error::BenchError;

/// Number of different buyers. This is the maximum of `redis-benchmark`, which stores the number in
/// a C `int`. A larger number would overflow, and all requests would come from the same buyer.
const BUYERS: &str = "2147483647";

/// Runs `redis-benchmark`, which fails if the server answers with an error.
pub(super) fn run(
    address: SocketAddr,
    connections: usize,
    pipeline: u32,
    requests: u64,
    command: &[&str],
) -> Result<(), BenchError> {
    let output = Command::new("redis-benchmark")
        .args(["-p", &address.port().to_string(), "--csv", "-r", BUYERS])
        .args(["-c", &connections.to_string(), "-P", &pipeline.to_string()])
        .args(["-n", &requests.to_string()])
        .args(command)
        .output()
        .map_err(|_| BenchError::NoRedis("redis-benchmark".to_owned()))?;
    if output.status.success() {
        return Ok(());
    }
    let [text, errors] = [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text));
    Err(BenchError::Protocol(format!("redis-benchmark has failed: {text:?} {errors:?}")))
}
