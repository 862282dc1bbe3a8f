//! One sample of a node's numbers, for the charts of the console. The page computes rates and
//! recent latencies from the differences between two samples.

use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use super::Metrics;
use super::health::NodeHealth;
use super::stats::Stats;
use crate::clock::system_clock_ms;

/// The numbers of a node at one moment.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct NodeFigures {
    /// The system clock of the node, in milliseconds since 1970.
    time_ms: u64,
    /// When the process has started, in seconds since 1970. All counters start at this time.
    started_seconds: f64,
    /// The latencies of all requests: the upper bound of each bucket in microseconds, and its
    /// count. Empty buckets are omitted.
    latency_buckets: Vec<(u64, u64)>,
    stats: Stats,
}

/// Returns the current sample. It is JSON, so that a follower can pass on the sample of a leader
/// with another version.
pub(crate) fn read_figures(metrics: &Metrics, health: &NodeHealth) -> Value {
    let figures = NodeFigures {
        time_ms: system_clock_ms(),
        started_seconds: metrics.started.get(),
        latency_buckets: metrics.request_duration.snapshot().used_buckets(),
        stats: Stats::read(metrics, health),
    };
    serde_json::to_value(figures).expect("all keys are strings")
}
