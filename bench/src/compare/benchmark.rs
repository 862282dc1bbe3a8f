//! Runs `redis-benchmark`, the load generator of Redis. The comparison uses its rate if it is
//! higher than the rate that `sluice-bench` measures.
//!
//! `redis-benchmark` chooses a random buyer for each request, so hardly any buyer occurs twice.
//! Deliberately not here: latencies. `sluice-bench` measures them for both systems.

use std::path::Path;
use std::process::Command;

use crate::connection::connect;
use crate::driver::LoadPlan;
use crate::error::BenchError;
use crate::protocol::redis::{KEYS, RedisAdapter, call};
use crate::server::redis::{RedisDurability, RedisServer};
use crate::workload::{Workload, WorkloadKind};

/// Number of different buyers. This is the maximum of `redis-benchmark`, which stores the number in
/// a C `int`. A larger number would overflow, and all requests would come from the same buyer.
const BUYERS: &str = "2147483647";

/// If there is enough stock, at least this percentage of the requests must be accepted. Otherwise
/// the run did not measure reservations.
const ACCEPTED_PERCENT_MIN: u64 = 99;

/// The current time, as an argument for the Lua script that makes a reservation in Redis. Any value
/// works, because the sale has no end.
const NOW_MS: &str = "1";

/// Sends `requests` requests to a new server, and returns the number of outcomes a second.
///
/// # Errors
/// If `redis-benchmark` is not installed, or its output cannot be parsed.
pub fn run(
    program: &str,
    folder: &Path,
    durability: RedisDurability,
    kind: WorkloadKind,
    plan: &LoadPlan,
    requests: u64,
) -> Result<f64, BenchError> {
    let server = RedisServer::start(program, folder, durability)?;
    let script_digest =
        RedisAdapter::prepare(&Workload::new(kind), &mut connect(server.address())?)?;
    let output = Command::new("redis-benchmark")
        .args(["-p", &server.address().port().to_string(), "--csv", "-r", BUYERS])
        .args([
            "-c",
            &plan.connections.to_string(),
            "-P",
            &plan.frame.to_string(),
            "-n",
            &requests.to_string(),
        ])
        .args(["EVALSHA", &script_digest, "3"])
        .args(KEYS)
        .args(["__rand_int__", "1", NOW_MS])
        .output()
        .map_err(|_| BenchError::NoRedis("redis-benchmark".to_owned()))?;
    let text = String::from_utf8_lossy(&output.stdout);
    let buyer_count = call(&mut connect(server.address())?, &["SCARD", KEYS[1]])?;
    let accepted: u64 = buyer_count.parse().unwrap_or(0);
    if kind == WorkloadKind::Hot && accepted * 100 < requests * ACCEPTED_PERCENT_MIN {
        let message =
            format!("redis-benchmark sent {requests} requests, but only {accepted} were accepted");
        return Err(BenchError::Protocol(message));
    }
    parse_rate(&text).ok_or_else(|| {
        BenchError::Protocol(format!("unexpected output of redis-benchmark: {text:?}"))
    })
}

/// Parses the rate, which is the second column of the last line: `"test","rps",…`
fn parse_rate(csv: &str) -> Option<f64> {
    csv.lines().last()?.split("\",\"").nth(1)?.trim_matches('"').parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_is_found_if_the_test_name_contains_commas() {
        let csv = "\"test\",\"rps\",\"avg_latency_ms\"\n\"EVALSHA a, b\",\"61349.69\",\"0.4\"\n";
        assert_eq!(parse_rate(csv), Some(61_349.69));
        assert_eq!(parse_rate("Could not connect"), None);
    }
}
