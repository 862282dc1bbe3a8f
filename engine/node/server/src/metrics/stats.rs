//! The main numbers of a node as one JSON object. `/stats` returns it and `sluice status` prints
//! it.
//!
//! Units are seconds and bytes, as in the metrics. Later versions may add fields, but they do not
//! change the meaning of a field.

use std::collections::BTreeMap;

use prometheus_client::metrics::gauge::Gauge;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_protocol::Status;
use sluice_protocol::operation::Operation;

use super::Metrics;
use super::cells::{AnswerCounts, StockTotals};
use super::groups::GroupStats;
use super::health::{NodeCondition, NodeHealth};
use super::histogram::{DurationHistogram, HistogramSnapshot, SizeHistogram};
use super::holds::{self, HoldAgeRange};
use super::labels::{Queue, RejectionReason};
use super::members::ClusterStatus;
use super::rates::RateStats;
use crate::clock::system_clock_ms;
use crate::metrics::services::ServiceStats;

const MICROS_PER_SECOND: f64 = 1e6;

/// Declares each object with the arguments from which it is read, and each field with its value.
macro_rules! stats {
    ($($(#[$doc:meta])* $name:ident($($source:tt: $source_type:ty),*) {
        $($(#[$attribute:meta])* $field:ident: $type:ty = $value:expr;)*
    })*) => {$(
        $(#[$doc])*
        #[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
        pub struct $name { $($(#[$attribute])* pub $field: $type,)* }

        impl $name {
            fn new($($source: $source_type),*) -> Self {
                Self { $($field: $value,)* }
            }
        }
    )*};
}

stats! {
    /// The main numbers of a node.
    Stats(metrics: &Metrics, health: &NodeHealth, totals: &StockTotals) {
        /// The identity and the condition of the node.
        node: NodeStats = NodeStats::new(metrics, health.condition_and_reason());
        /// The warnings of all connected members: what is wrong, and what to do.
        #[serde(default)]
        warnings: Vec<String> = metrics.warnings.get();
        /// The doors, connectors and backups that report. `None` while no leader takes reports.
        #[serde(default)]
        services: Option<Vec<ServiceStats>> = metrics.services.stats(system_clock_ms());
        /// The totals of the ledger.
        ledger: LedgerStats = LedgerStats::new(metrics, health, totals);
        /// The holds of all products by age. At most [`holds::HOLDS_COUNTED_MAX`] are counted.
        #[serde(default)]
        holds_by_age: Vec<HoldAgeRange> = holds::ranges(&totals.hold_ages);
        /// The units of the holds that `holds_by_age` omits.
        #[serde(default)]
        held_units_not_counted: u64 = totals.held_units_not_counted;
        /// The number of limited products for which `stock = free + held + sold` is false. Must be
        /// 0.
        #[serde(default)]
        unbalanced_products: u64 = totals.unbalanced_products;
        /// The client connections.
        connections: ConnectionStats = ConnectionStats::new(metrics);
        /// Answers per second, over about the last second.
        rates: RateStats = metrics.rates.get();
        /// Entries in each queue between threads.
        queues: BTreeMap<String, u64> = queues(metrics);
        /// The number of answers since the start, by request kind and status. Zeros are omitted.
        answers: BTreeMap<String, BTreeMap<String, u64>> = answers(&metrics.answers);
        /// The number of holds since the start that were rejected because of a ticket, a
        /// ban or a rate limit, by reason. Zeros are omitted.
        rejections: BTreeMap<String, u64> = rejections(metrics);
        /// Latencies.
        latency: LatencyStats = LatencyStats::new(metrics);
        /// The log and the snapshots.
        log: LogStats = LogStats::new(metrics);
        /// The files of the event stream.
        events: EventStats = EventStats::new(metrics);
        /// The consumer groups. Empty unless the node is the leader.
        groups: Vec<GroupStats> = metrics.groups.get();
        /// The members of the cluster, as this node sees them.
        cluster: ClusterStatus = metrics.members.get();
        /// Replication between the nodes.
        replication: ReplicationStats = ReplicationStats::new(metrics);
    }

    /// The identity and the condition of a node.
    NodeStats(metrics: &Metrics, (condition, reason): (NodeCondition, String)) {
        /// The version of the program.
        version: String = env!("CARGO_PKG_VERSION").to_owned();
        /// The cluster id, as 32 hexadecimal digits. Empty until the data directory is open.
        cluster: String = metrics.identity.get().map_or(String::new(), |it| it.cluster.to_string());
        /// The node id. 0 until the data directory is open.
        node: u64 = metrics.identity.get().map_or(0, |it| it.node.0);
        /// starting, ready, following, not_ready, stopping or poisoned.
        condition: String = condition.name().to_owned();
        /// Why the node is not ready. Empty if it is ready.
        reason: String = reason;
        /// starting, not_joined, learner, follower, candidate, leader or removed.
        role: String = metrics.role.get().name().to_owned();
        /// The Raft term.
        term: u64 = metrics.term.get();
        /// The node id of the leader. 0 = unknown.
        leader: u64 = metrics.leader.get();
        /// The number of errors in the files for accounts and TLS, at the last reload.
        #[serde(default)]
        reload_errors: u64 = metrics.reload_errors.get();
        /// The memory limit in bytes. 0 if there is none.
        #[serde(default)]
        memory_limit_bytes: u64 = metrics.memory_limit_bytes.get();
        /// How much is used of what this limit allows. At 1, the node is full.
        #[serde(default)]
        memory_fill_ratio: f64 = metrics.memory_fill_ratio.get();
    }

    /// Replication between the nodes.
    ReplicationStats(metrics: &Metrics) {
        /// Committed entries that are not applied.
        apply_lag: u64 = metrics.apply_lag.get();
        /// ReadIndex requests: the time from start to confirmation.
        read_indexes: LatencyQuantiles = quantiles(&metrics.read_index_duration);
        /// Snapshots sent completely to peers.
        snapshots_sent: u64 = metrics.snapshots_sent.get();
        /// Snapshot transfers to peers that started but did not complete.
        snapshot_sends_failed: u64 = metrics.snapshot_sends_failed.get();
        /// Snapshots received completely from peers.
        snapshots_received: u64 = metrics.snapshots_received.get();
        /// State digests of other replicas that were compared with the digest of this one.
        digests_compared: u64 = metrics.digests_compared.get();
        /// Comparisons in which the digests differed. Must be 0.
        digest_mismatches: u64 = metrics.digest_mismatches.get();
    }

    /// Totals over all products.
    LedgerStats(metrics: &Metrics, health: &NodeHealth, totals: &StockTotals) {
        /// The log index of the totals.
        index: u64 = totals.index;
        /// The last log index that was applied.
        applied_index: u64 = metrics.applied_index.get();
        /// How far ledger time lags the median clock of the voters. Negative if it is ahead.
        lag_seconds: f64 = metrics.ledger_lag.get();
        /// How far the system clock is ahead of the median clock of the voters. Negative if it
        /// lags.
        clock_offset_seconds: f64 = metrics.clock_offset.get();
        /// 2 after a restore, 1 after its catch-up, and 0 while the cluster sells.
        #[serde(default)]
        restore_steps_left: u64 = metrics.pause_steps_left.get();
        /// The time from which the last restore may lack sales, since 1970.
        #[serde(default)]
        missing_from_seconds: u64 = metrics.missing_from.get();
        /// Payments that have got `unknown`, and that staff must decide.
        #[serde(default)]
        unknown_payments: u64 = metrics.unknown_payments.get();
        /// Offers to waiting carts that a consumer has left unread for a minute.
        #[serde(default)]
        unread_offers: u64 = metrics.unread_offers.get();
        /// Drops that have started, and sell nothing because their raffles are not drawn.
        #[serde(default)]
        undrawn_raffles: u64 = metrics.undrawn_raffles.get();
        /// The entries that the log of a backup has lacked at its last report. `None` without one.
        #[serde(default)]
        backup_lag_entries: Option<u64> = metrics.backup_lag.get();
        /// Says which table is nearly full, and what to do.
        warning: Option<String> = health.warning();
        /// The number of products.
        products: u64 = totals.products;
        /// Reservations, restocks, write-offs, tombstones and buyer totals.
        records: u64 = totals.records;
        /// The number of sales.
        sales: u64 = totals.sales;
        /// The number of stored bans.
        bans: u64 = totals.bans;
        /// Units added, minus the units written off.
        stock: u64 = totals.stock;
        /// Units that can be reserved.
        free: u64 = totals.free;
        /// Units of held reservations.
        held: u64 = totals.held;
        /// Units of confirmed reservations.
        sold: u64 = totals.sold;
        /// Held units that counts have not found. Their holds cannot all be confirmed.
        #[serde(default)]
        shortfall: u64 = totals.shortfall;
        /// `stock − free − held − sold`. Must be 0.
        conservation_error: i64 = totals.conservation_error();
        /// Estimated memory of the ledger's tables, in bytes.
        memory_bytes: u64 = metrics.ledger_memory_bytes.get();
    }

    /// The client connections.
    ConnectionStats(metrics: &Metrics) {
        /// Open connections.
        open: u64 = unsigned(&metrics.connections_open);
        /// Connections accepted since the start.
        accepted: u64 = metrics.connections_accepted.get();
        /// Connections rejected since the start.
        refused: u64 = metrics.connections_refused.get();
        /// Requests that can be neither admitted nor refused yet.
        deferred_requests: u64 = unsigned(&metrics.deferred_requests);
        /// Request frames received since the start.
        frames: u64 = metrics.frames.get();
        /// Items in those frames.
        items: u64 = metrics.items.get();
    }

    /// Latencies since the start.
    LatencyStats(metrics: &Metrics) {
        /// From the arrival of a frame to its reply, counted once per item.
        request: LatencyQuantiles = quantiles(&metrics.request_duration);
        /// From passing a step to the log thread until it is reported as synced.
        log_persist: LatencyQuantiles = quantiles(&metrics.persist_duration);
        /// The duration of one sync of the log. With segment files, it includes the write.
        fsync: LatencyQuantiles = quantiles(&metrics.fsync_duration);
    }

    /// Quantiles of a latency. Their error is at most a fifth of the value.
    LatencyQuantiles(micros: &HistogramSnapshot) {
        /// The number of measurements.
        count: u64 = micros.count();
        /// 50 % are not slower than this.
        p50_seconds: f64 = micros.quantile(0.5) / MICROS_PER_SECOND;
        /// 99 % are not slower than this.
        p99_seconds: f64 = micros.quantile(0.99) / MICROS_PER_SECOND;
        /// 99.9 % are not slower than this.
        p999_seconds: f64 = micros.quantile(0.999) / MICROS_PER_SECOND;
        /// The slowest one.
        max_seconds: f64 = micros.max() as f64 / MICROS_PER_SECOND;
    }

    /// The log and the snapshots.
    LogStats(metrics: &Metrics) {
        /// The first log index that is still stored.
        first_index: u64 = metrics.log_first_index.get();
        /// The last log index that is durable on this node.
        last_index: u64 = metrics.log_last_index.get();
        /// Disk space that the log uses, in bytes.
        disk_bytes: u64 = metrics.log_disk_bytes.get();
        /// Free space in the file system of the data directory, in bytes.
        disk_free_bytes: u64 = metrics.disk_free_bytes.get();
        /// The average number of commands per log entry.
        batch_items_mean: f64 = mean(&metrics.batch_items);
        /// Snapshots written since the start.
        snapshots: u64 = metrics.snapshots_written.get();
        /// Bytes of those snapshots.
        snapshot_bytes: u64 = metrics.snapshot_bytes.get();
        /// The last log index contained in the newest snapshot.
        snapshot_index: u64 = metrics.snapshot_index.get();
    }

    /// The files of the event stream.
    EventStats(metrics: &Metrics) {
        /// The sequence of the ledger's last event.
        last_ledger_sequence: u64 = metrics.ledger_sequence.get();
        /// The sequence of the oldest stored event. If no event is stored, the last sequence + 1.
        first_sequence: u64 = metrics.event_first.get();
        /// The sequence before the next event that this node will write. Usually this is the last
        /// written event. After the node has received a snapshot, it is the last event that was
        /// created before the snapshot.
        last_sequence: u64 = metrics.event_last.get();
        /// Events that are not stored on this node although retention has not dropped them.
        missing_events: u64 = metrics.events_missing.get();
        /// Events that are missing or damaged on this node, and that no other node has.
        lost_events: u64 = metrics.events_lost.get();
        /// Disk space that events use, in bytes.
        disk_bytes: u64 = metrics.event_disk_bytes.get();
        /// Bytes written since the start.
        written_bytes: u64 = metrics.event_bytes.get();
        /// Write calls since the start.
        write_calls: u64 = metrics.event_writes.get();
        /// The duration of one fdatasync of the event files.
        syncs: LatencyQuantiles = quantiles(&metrics.event_fsync_duration);
        /// Events delivered since the start.
        delivered_events: u64 = metrics.events_delivered.get();
        /// Requests to read events from files.
        reads: u64 = metrics.event_reads.get();
        /// Event reads that failed because a file is damaged or unreadable.
        reads_failed: u64 = metrics.event_reads_failed.get();
    }
}

impl Stats {
    /// Reads the current values.
    pub fn read(metrics: &Metrics, health: &NodeHealth) -> Self {
        Self::new(metrics, health, &metrics.totals.get())
    }
}

/// The value of a gauge that several threads change. A decrement can arrive before its increment,
/// so a negative value is returned as 0.
fn unsigned(gauge: &Gauge) -> u64 {
    gauge.get().try_into().unwrap_or(0)
}

fn queues(metrics: &Metrics) -> BTreeMap<String, u64> {
    let depth = |queue| metrics.queue_depth.get_or_create(queue).get();
    Queue::ALL.iter().map(|queue| (queue.name().to_owned(), depth(queue))).collect()
}

fn answers(counts: &AnswerCounts) -> BTreeMap<String, BTreeMap<String, u64>> {
    let mut kinds = BTreeMap::new();
    for &kind in Operation::ALL {
        let by_status: BTreeMap<String, u64> = Status::ALL
            .iter()
            .map(|status| (status.name().to_owned(), counts.get(kind, *status)))
            .filter(|(_, count)| *count > 0)
            .collect();
        if !by_status.is_empty() {
            kinds.insert(kind.name().to_owned(), by_status);
        }
    }
    kinds
}

fn rejections(metrics: &Metrics) -> BTreeMap<String, u64> {
    let reasons = RejectionReason::ALL.iter();
    let counts = reasons.map(|reason| (reason.name().to_owned(), metrics.rejections.get(*reason)));
    counts.filter(|(_, count)| *count > 0).collect()
}

fn quantiles(durations: &DurationHistogram) -> LatencyQuantiles {
    LatencyQuantiles::new(&durations.snapshot())
}

fn mean(sizes: &SizeHistogram) -> f64 {
    let snapshot = sizes.snapshot();
    if snapshot.count() == 0 { 0.0 } else { snapshot.sum() as f64 / snapshot.count() as f64 }
}
