//! Runs `redis-benchmark`, the load generator of Redis, against Redis or against the Redis port of
//! Sluice.
//!
//! `redis-benchmark` chooses a random buyer for each request, so hardly any buyer occurs twice.
//! Deliberately not here: latencies. `sluice-bench` measures them for both systems.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::connection::connect;
use crate::driver::LoadPlan;
use crate::error::BenchError;
use crate::protocol::redis::{KEYS, RedisAdapter, call};
use crate::protocol::sluice::SluiceAdapter;
use crate::server::redis::{RedisDurability, RedisServer};
use crate::server::sluice::SluiceServer;
use crate::workload::{Workload, WorkloadKind};

/// Number of different buyers. This is the maximum of `redis-benchmark`, which stores the number in
/// a C `int`. A larger number would overflow, and all requests would come from the same buyer.
const BUYERS: &str = "2147483647";

/// A buyer. Without the first digit, the leading zeros would make it a name for Sluice.
const RANDOM_BUYER: &str = "1__rand_int__";

/// `redis-benchmark` replaces each `__rand_int__` by twelve random digits. The result is a UUID of
/// version 4.
const RANDOM_ID: &str = "__rand_int__40008000__rand_int__";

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
    let command = [&["EVALSHA", &script_digest, "3"], &KEYS[..], &[RANDOM_BUYER, "1", NOW_MS]];
    let rate =
        measure(server.address(), plan.connections, plan.frame, requests, &command.concat())?;
    let buyer_count = call(&mut connect(server.address())?, &["SCARD", KEYS[1]])?;
    check_accepted(kind, requests, buyer_count.parse().unwrap_or(0)).map(|()| rate)
}

/// Like [`run`], for the Redis port of a new Sluice node.
///
/// # Errors
/// As [`run`].
pub fn run_on_sluice(
    folder: &Path,
    kind: WorkloadKind,
    plan: &LoadPlan,
    requests: u64,
) -> Result<f64, BenchError> {
    let (server, workload) = (SluiceServer::start(folder, &[])?, Workload::new(kind));
    let product = workload.products().next().expect("every workload has a product").0.to_string();
    SluiceAdapter::new(workload).prepare(&mut connect(server.address())?)?;
    let command = ["SLUICE.RESERVE", &product, RANDOM_ID, RANDOM_BUYER, "1"];
    let rate = measure(server.redis_address(), plan.connections, plan.frame, requests, &command)?;
    let show = ["SLUICE.PRODUCT", &product, "SHOW", "JSON"];
    let product = call(&mut connect(server.redis_address())?, &show)?;
    let product: Value = serde_json::from_str(&product).unwrap_or_default();
    let held = product["held"].as_str().and_then(|held| held.parse().ok());
    check_accepted(kind, requests, held.unwrap_or(0)).map(|()| rate)
}

/// Runs `redis-benchmark`, which fails if the server answers with an error.
pub(crate) fn measure(
    address: SocketAddr,
    connections: usize,
    pipeline: u32,
    requests: u64,
    command: &[&str],
) -> Result<f64, BenchError> {
    let output = Command::new("redis-benchmark")
        .args(["-p", &address.port().to_string(), "--csv", "-r", BUYERS])
        .args(["-c", &connections.to_string(), "-P", &pipeline.to_string()])
        .args(["-n", &requests.to_string()])
        .args(command)
        .output()
        .map_err(|_| BenchError::NoRedis("redis-benchmark".to_owned()))?;
    let [text, errors] = [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text));
    parse_rate(&text).filter(|_| output.status.success()).ok_or_else(|| {
        BenchError::Protocol(format!("unexpected output of redis-benchmark: {text:?} {errors:?}"))
    })
}

fn check_accepted(kind: WorkloadKind, requests: u64, accepted: u64) -> Result<(), BenchError> {
    if kind == WorkloadKind::Hot && accepted * 100 < requests * ACCEPTED_PERCENT_MIN {
        let message =
            format!("redis-benchmark sent {requests} requests, but only {accepted} were accepted");
        return Err(BenchError::Protocol(message));
    }
    Ok(())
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
