//! What a node reports about itself: counters, totals, health and members. The threads of the node
//! update these metrics, and the ops port exports them. The metrics exist before this port opens,
//! and also work without it.
//!
//! Each metric is declared once in this file, with its field, its name and its help text. Metrics
//! use only base units (seconds, bytes), and the name ends with the unit. The doc comment of a
//! field is also the help text of its metric. The thread that owns a resource updates the metrics
//! of this resource, once per batch. A scrape blocks such a thread at most while it copies a few
//! values.
//!
//! Counters, gauges and families come from the crate prometheus-client.
//!
//! - [`cells`]: metrics for which the crate has no suitable type; [`histogram`]: histograms without
//!   a lock
//! - [`labels`]: the fixed sets of label values
//! - [`rates`]: answers per second; [`groups`]: consumer groups; [`members`]: the members of the
//!   cluster; [`lines`]: the waiting rooms; [`holds`]: holds by age
//! - [`reports`], [`report_types`]: what a shop reports about its reconciliation and its gateway
//! - [`services`]: what doors, connectors and backups report about themselves
//! - [`health`]: the condition of the node and its reason
//! - [`stats`]: the main numbers as JSON; `export`: all of them in the OpenMetrics format
//! - `figures`: one sample of the numbers, for the console
//!
//! Deliberately not here: HTTP, and metrics per product. A shop may have a million products, and
//! one time series for each would overload the monitoring system. Clients can request the figures
//! of a product through the protocol.

pub mod cells;
mod export;
pub(crate) mod figures;
pub mod groups;
pub mod health;
pub mod histogram;
pub mod holds;
pub mod labels;
pub mod lines;
pub mod members;
pub mod rates;
pub mod report_types;
pub mod reports;
pub mod services;
pub mod stats;

use std::hash::Hash;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use sluice_protocol::operation::Operation;
use sluice_protocol::{Answer, ClusterId, FaultCode, NodeId, Status};

use self::cells::{AnswerCounts, LatestSample, RejectionCounts, RoleCell, StockTotals};
use self::export::export;
use self::groups::GroupStats;
use self::histogram::{DurationHistogram, SizeHistogram};
use self::labels::{FaultLabel, GateOutcome, IoDriver, Queue};
use self::lines::LinesCell;
use self::members::ClusterStatus;
use self::rates::AnswerRatesCell;
use self::reports::ReportsCell;
use self::services::ServiceBoard;

/// A gauge that its owner sets. Its value is never negative.
pub type UnsignedGauge = Gauge<u64, AtomicU64>;

/// A gauge for a time in seconds.
pub type SecondsGauge = Gauge<f64, AtomicU64>;

macro_rules! metrics {
    ($($(#[doc = $help:literal])+ $field:ident: $cell:ty = $name:literal,)*) => {
        /// All metrics of one node. They work before the ops port opens, and also without it.
        #[derive(Debug, Default)]
        pub struct Metrics {
            /// The identity of this node. It is set once, when the data directory is open.
            pub identity: OnceLock<NodeIdentity>,
            /// Totals over all products.
            pub totals: LatestSample<StockTotals>,
            /// Answers per second.
            pub rates: AnswerRatesCell,
            /// The members of the cluster.
            pub members: LatestSample<ClusterStatus>,
            /// The warnings of all connected members.
            pub warnings: LatestSample<Vec<String>>,
            /// The consumer groups. Empty unless this node is the leader.
            pub groups: LatestSample<Vec<GroupStats>>,
            /// The lines of the sales.
            pub lines: LinesCell,
            /// The reports of programs outside the node.
            pub reports: ReportsCell,
            /// The health of doors, connectors and backups.
            pub services: ServiceBoard,
            /// The time of the last stored backup, in milliseconds since 1970. 0 = none.
            pub last_backup_ms: UnsignedGauge,
            /// The entries that the stored log has lacked at the last report of its backup.
            pub backup_lag: LatestSample<Option<u64>>,
            /// The most records of the ledger. 0 until it is loaded.
            pub records_max: UnsignedGauge,
            /// How long the ledger keeps a record.
            pub retention_ms: UnsignedGauge,
            /// By how much the ledger can grow within the memory limit, if there is one.
            pub ledger_room_bytes: UnsignedGauge,
            $($(#[doc = $help])+ pub $field: $cell,)*
        }

        impl Metrics {
            fn encode_declared(
                &self,
                encoder: &mut DescriptorEncoder<'_>,
                is_wanted: fn(&str) -> bool,
            ) -> std::fmt::Result {
                $(if is_wanted($name) {
                    export(encoder, $name, concat!($($help),+), &self.$field)?;
                })*
                Ok(())
            }
        }
    };
}

metrics! {
    /// Time when this node started, in seconds since 1970.
    started: SecondsGauge = "sluice_start_time_seconds",

    /// 1 for the driver that the sockets of clients use.
    io_driver: Family<IoDriver, UnsignedGauge> = "sluice_io_driver",
    /// Connections accepted.
    connections_accepted: Counter = "sluice_connections_accepted",
    /// Connections rejected because the maximum was reached.
    connections_refused: Counter = "sluice_connections_refused",
    /// Open connections of the client port, the Redis port and the HTTP port.
    connections_open: Gauge = "sluice_connections_open",
    /// Open connections of the Redis port.
    redis_connections: Gauge = "sluice_redis_connections",
    /// Open connections of the HTTP port.
    http_connections: Gauge = "sluice_http_connections",
    /// HTTP requests and `SLUICE.*` commands that this node has received, by `port`.
    port_requests: Family<[(&'static str, &'static str); 1], Counter> = "sluice_port_requests",
    /// Requests of the Redis port and the HTTP port that the leader has answered on a net thread.
    port_requests_direct: Counter = "sluice_port_requests_direct",
    /// Requests of the Redis port and the HTTP port that ended without an answer of the leader.
    port_requests_unanswered: Counter = "sluice_port_requests_unanswered",
    /// Products that this node was asked for by `GET`, `MGET` and `/available`, by `result`.
    display_reads: Family<[(&'static str, &'static str); 1], Counter> = "sluice_display_reads",
    /// Logins with a missing or unknown token, on all ports.
    logins_refused: Counter = "sluice_logins_refused",
    /// Requests that the roles of their account do not allow, on all ports.
    requests_forbidden: Counter = "sluice_requests_forbidden",
    /// TLS handshakes that failed or took too long, on all ports.
    handshakes_failed: Counter = "sluice_tls_handshakes_failed",
    /// Errors in the changed files for accounts and TLS. The node uses the previous files.
    reload_errors: UnsignedGauge = "sluice_reload_errors",
    /// When the certificate or its authority expires, in seconds since 1970. 0 without TLS.
    certificate_expiry: UnsignedGauge = "sluice_tls_certificate_expiry_time_seconds",
    /// Maximum number of open connections.
    connections_max: UnsignedGauge = "sluice_connections_max",
    /// Connections whose next request waits for capacity.
    connections_waiting: Gauge = "sluice_connections_waiting",
    /// Buffer memory of all connections: incomplete frames, replies being computed, and unread
    /// replies.
    buffer_bytes: Gauge = "sluice_buffer_bytes",
    /// Connections closed with a fault, by fault code.
    faults: Family<FaultLabel, Counter> = "sluice_faults",
    /// Bytes read from clients.
    received_bytes: Counter = "sluice_received_bytes",
    /// Bytes written to clients.
    sent_bytes: Counter = "sluice_sent_bytes",
    /// Complete request frames received.
    frames: Counter = "sluice_frames",
    /// Items in those frames.
    items: Counter = "sluice_items",
    /// Items per request frame.
    frame_items: SizeHistogram = "sluice_frame_items",
    /// Answers sent, by request kind and status.
    answers: AnswerCounts = "sluice_answers",
    /// Holds, joins and claims that were rejected because of a ticket, a place, a ban or
    /// a rate limit, by reason.
    rejections: RejectionCounts = "sluice_rejections",
    /// Time from the arrival of a frame to its reply, counted once per item.
    request_duration: DurationHistogram = "sluice_request_duration_seconds",

    /// Holds that were sent to the replica to be proposed.
    gate_admitted: Counter = "sluice_gate_admitted",
    /// First attempts that the gate did not admit at once, by outcome.
    gate_not_admitted: Family<GateOutcome, Counter> = "sluice_gate_not_admitted",
    /// Requests that can be neither admitted nor refused yet.
    deferred_requests: Gauge = "sluice_deferred_requests",
    /// Elements in each queue between threads.
    queue_depth: Family<Queue, UnsignedGauge> = "sluice_queue_depth",

    /// Commands per log entry.
    batch_items: SizeHistogram = "sluice_batch_items",
    /// Bytes per log entry.
    batch_bytes: SizeHistogram = "sluice_batch_bytes",
    /// Time from passing a log step to the log thread until it is reported as synced.
    persist_duration: DurationHistogram = "sluice_log_persist_duration_seconds",
    /// Duration of one sync of the log. With segment files, it includes the write.
    fsync_duration: DurationHistogram = "sluice_log_fsync_duration_seconds",
    /// Entries made durable in the log.
    log_entries: Counter = "sluice_log_entries",
    /// Bytes written to the log, including headers and padding.
    log_bytes: Counter = "sluice_log_bytes",
    /// Disk space that the log uses.
    log_disk_bytes: UnsignedGauge = "sluice_log_disk_bytes",
    /// Free space in the file system of the data directory.
    disk_free_bytes: UnsignedGauge = "sluice_disk_free_bytes",
    /// 1 on a leader that stops new holds, because it or a majority lacks disk space.
    stopped_by_disks: UnsignedGauge = "sluice_stopped_by_disks",
    /// First log index that is still stored.
    log_first_index: UnsignedGauge = "sluice_log_first_index",
    /// Last log index that is durable on this node.
    log_last_index: UnsignedGauge = "sluice_log_last_index",

    /// Memory limit, from the cgroup or the setting. 0 if there is none.
    memory_limit_bytes: UnsignedGauge = "sluice_memory_limit_bytes",
    /// Memory of the process, without the pages of files.
    memory_resident_bytes: UnsignedGauge = "sluice_memory_resident_bytes",
    /// Memory of the names and the charts of the console.
    console_index_bytes: UnsignedGauge = "sluice_console_index_bytes",
    /// How much is used of what the memory limit allows. At 1, the node is full.
    memory_fill_ratio: Gauge<f64, AtomicU64> = "sluice_memory_fill_ratio",
    /// 1 on a leader that answers Full, because it or a majority lacks memory.
    stopped_by_memory: UnsignedGauge = "sluice_stopped_by_memory",

    /// Snapshots written.
    snapshots_written: Counter = "sluice_snapshots_written",
    /// Bytes of snapshots written.
    snapshot_bytes: Counter = "sluice_snapshot_bytes",
    /// Duration of writing one snapshot.
    snapshot_duration: DurationHistogram = "sluice_snapshot_duration_seconds",
    /// Last log index contained in the newest durable snapshot.
    snapshot_index: UnsignedGauge = "sluice_snapshot_index",

    /// Sequence of the oldest stored event. If no event is stored, the last sequence + 1.
    event_first: UnsignedGauge = "sluice_events_first_sequence",
    /// Sequence of the last event that this node has written. If no event is stored, the sequence
    /// before the next event.
    event_last: UnsignedGauge = "sluice_events_last_sequence",
    /// Events that this node has not stored, although retention has not deleted them.
    events_missing: UnsignedGauge = "sluice_events_missing",
    /// Events that are missing or damaged on this node, and that no other node has.
    events_lost: UnsignedGauge = "sluice_events_lost",
    /// Disk space that events use.
    event_disk_bytes: UnsignedGauge = "sluice_events_disk_bytes",
    /// Bytes of events written.
    event_bytes: Counter = "sluice_events_bytes",
    /// Write calls for events.
    event_writes: Counter = "sluice_events_writes",
    /// Duration of one fdatasync of the event files.
    event_fsync_duration: DurationHistogram = "sluice_events_fsync_duration_seconds",
    /// Events delivered to consumers and to readers without a group. Redelivered events count
    /// again.
    events_delivered: Counter = "sluice_events_delivered",
    /// Requests to read events from files.
    event_reads: Counter = "sluice_events_reads",
    /// Event reads that failed because a file is damaged or unreadable.
    event_reads_failed: Counter = "sluice_events_reads_failed",

    /// Members that vote.
    voters: UnsignedGauge = "sluice_raft_voters",
    /// Members that do not vote.
    learners: UnsignedGauge = "sluice_raft_learners",
    /// Raft term.
    term: UnsignedGauge = "sluice_raft_term",
    /// Raft role of this node: 1 for the current role, 0 for the others.
    role: RoleCell = "sluice_raft_role",
    /// Node id of the leader. 0 = unknown.
    leader: UnsignedGauge = "sluice_raft_leader",
    /// Highest log index that is known to be committed.
    commit_index: UnsignedGauge = "sluice_raft_commit_index",
    /// Last log index that the ledger has applied.
    applied_index: UnsignedGauge = "sluice_raft_applied_index",
    /// Committed entries that the ledger has not applied.
    apply_lag: UnsignedGauge = "sluice_raft_apply_lag_entries",
    /// Time from the start of a ReadIndex request until its confirmation.
    read_index_duration: DurationHistogram = "sluice_read_index_duration_seconds",
    /// ReadIndex requests abandoned because the leadership ended before their confirmation.
    read_indexes_abandoned: Counter = "sluice_read_indexes_abandoned",
    /// Snapshots sent completely to peers.
    snapshots_sent: Counter = "sluice_snapshots_sent",
    /// Snapshot transfers to peers that started but did not complete.
    snapshot_sends_failed: Counter = "sluice_snapshot_sends_failed",
    /// Snapshots received completely from peers.
    snapshots_received: Counter = "sluice_snapshots_received",
    /// State digests of other replicas that were compared with the digest of this one.
    digests_compared: Counter = "sluice_digests_compared",
    /// Comparisons in which another replica had a different digest for the same index. Must be 0.
    digest_mismatches: Counter = "sluice_digest_mismatches",
    /// Sequence of the ledger's last event.
    ledger_sequence: UnsignedGauge = "sluice_ledger_sequence",
    /// How far ledger time lags the median clock of the voters. Negative if it is ahead.
    ledger_lag: SecondsGauge = "sluice_ledger_lag_seconds",
    /// How far the system clock is ahead of the median clock of the voters. Negative if it lags.
    clock_offset: SecondsGauge = "sluice_clock_offset_seconds",
    /// 2 after a restore, 1 after its catch-up, and 0 while the cluster sells.
    pause_steps_left: UnsignedGauge = "sluice_restore_steps_left",
    /// Payments that have got `unknown`, and that staff must decide.
    unknown_payments: UnsignedGauge = "sluice_payments_unknown",
    /// Offers to waiting carts that a consumer has left unread for a minute.
    unread_offers: UnsignedGauge = "sluice_offers_unread",
    /// Drops that have started, and sell nothing because their raffles are not drawn.
    undrawn_raffles: UnsignedGauge = "sluice_raffles_undrawn",
    /// The time from which the last restore may lack sales, since 1970. 0 if it lacks none.
    missing_from: UnsignedGauge = "sluice_restore_missing_from_seconds",
    /// 1 while this cluster is fenced, or sells although a node of the old cluster answers.
    has_rival: UnsignedGauge = "sluice_rival_cluster",
    /// Remaining time of the grace period after an outage, in which no hold expires.
    grace_left: SecondsGauge = "sluice_grace_left_seconds",
    /// How full the fullest table of the ledger is: records, tombstones, bans or products.
    ledger_fill_ratio: Gauge<f64, AtomicU64> = "sluice_ledger_fill_ratio",
    /// Refusals that the ledger remembers.
    ledger_refusals: UnsignedGauge = "sluice_ledger_refusals",
    /// Items of sold orders that the ledger keeps to check their returns.
    purchase_records: UnsignedGauge = "sluice_ledger_purchase_records",
    /// Those that it has forgotten within their return period, since this node loaded its ledger.
    purchases_forgotten_early: UnsignedGauge = "sluice_ledger_purchase_records_forgotten_early",
    /// The newest format of log entries that all members read. The leader writes it.
    entry_format: UnsignedGauge = "sluice_entry_format",
    /// Estimated memory of the ledger's tables.
    ledger_memory_bytes: UnsignedGauge = "sluice_ledger_memory_bytes",
}

/// Name, help text, and the function that reads the value.
type TotalsMetric = (&'static str, &'static str, fn(&StockTotals) -> i64);

/// The metrics of [`StockTotals`]. All of them are read from one copy, so they belong to the same
/// log index.
const TOTALS_METRICS: [TotalsMetric; 12] = [
    ("sluice_ledger_products", "Products in the ledger.", |t| t.products as i64),
    (
        "sluice_ledger_records",
        "Ordered items, restocks, write-offs, tombstones and buyer totals.",
        |t| t.records as i64,
    ),
    ("sluice_ledger_sales", "Drops and stored sales in the ledger.", |t| t.sales as i64),
    ("sluice_ledger_bans", "Bans that the ledger stores.", |t| t.bans as i64),
    ("sluice_ledger_stock_units", "Units added, less the units written off.", |t| t.stock as i64),
    ("sluice_ledger_free_units", "Units that can be held.", |t| t.free as i64),
    ("sluice_ledger_held_units", "Units that are held, and not yet sold.", |t| t.held as i64),
    ("sluice_ledger_sold_units", "Units that are sold.", |t| t.sold as i64),
    ("sluice_ledger_shortfall_units", "Held units that counts have not found.", |t| {
        t.shortfall as i64
    }),
    (
        "sluice_ledger_conservation_error_units",
        "Stock - free - held - sold, in units; must be 0.",
        StockTotals::conservation_error,
    ),
    (
        "sluice_ledger_unbalanced_products",
        "Products whose stock is not free + held + sold; must be 0.",
        |t| t.unbalanced_products as i64,
    ),
    (
        "sluice_ledger_held_not_counted_units",
        "Units of the holds that sluice_ledger_holds omits, because there are too many.",
        |t| t.held_units_not_counted as i64,
    ),
];

/// The identity of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeIdentity {
    /// The cluster to which its data belongs.
    pub cluster: ClusterId,
    /// The id of the node.
    pub node: NodeId,
}

impl Metrics {
    /// Creates the metrics with all values 0.
    pub fn new() -> Arc<Self> {
        let metrics = Self::default();
        create_series(&metrics.faults, FaultCode::ALL.into_iter().map(FaultLabel));
        create_series(&metrics.gate_not_admitted, GateOutcome::ALL.iter().copied());
        create_series(&metrics.queue_depth, Queue::ALL.iter().copied());
        Arc::new(metrics)
    }

    /// Counts the answers of one reply frame. Consecutive answers with the same status cost only
    /// one addition together. In a sale, this is the usual case. Only rejections are read a second
    /// time, for their reason.
    pub fn count_answers(&self, kind: Operation, answers: &[Answer]) {
        for run in answers.chunk_by(|answer, next| answer.status_byte() == next.status_byte()) {
            let Some(status) = run[0].status() else { continue };
            self.answers.add(kind, status, run.len() as u64);
            if matches!(status, Status::BadTicket | Status::Banned | Status::Limited) {
                self.rejections.count(run);
            }
        }
    }
}

/// Creates the time series of all label values. Otherwise a series would first be exported after
/// its first event, and a monitoring system would not see this event as an increase.
fn create_series<L, M>(family: &Family<L, M>, labels: impl Iterator<Item = L>)
where
    L: EncodeLabelSet + Clone + Hash + Eq,
    M: Default,
{
    labels.for_each(|label| drop(family.get_or_create(&label)));
}

/// The metrics that a front node updates. The zeros of the others would raise alerts.
#[derive(Debug)]
pub(crate) struct FrontMetrics(pub(crate) Arc<Metrics>);

impl Collector for FrontMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> std::fmt::Result {
        const NAMES: &[&str] = &[
            "sluice_start_time_seconds",
            "sluice_connections_refused",
            "sluice_connections_open",
            "sluice_connections_max",
            "sluice_redis_connections",
            "sluice_http_connections",
            "sluice_port_requests",
            "sluice_port_requests_unanswered",
            "sluice_display_reads",
            "sluice_logins_refused",
            "sluice_requests_forbidden",
            "sluice_tls_handshakes_failed",
            "sluice_tls_certificate_expiry_time_seconds",
            "sluice_reload_errors",
        ];
        self.0.encode_declared(&mut encoder, |name| NAMES.contains(&name))
    }
}

impl Collector for Metrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> std::fmt::Result {
        self.encode_declared(&mut encoder, |_| true)?;
        members::encode(&self.members.get(), &mut encoder)?;
        groups::encode(&self.groups.get(), &mut encoder)?;
        self.lines.encode(&mut encoder)?;
        self.reports.encode(&mut encoder)?;
        let now_ms = crate::clock::system_clock_ms();
        services::encode(&self.services.stats(now_ms).unwrap_or_default(), &mut encoder)?;
        let age_ms = now_ms.saturating_sub(self.last_backup_ms.get());
        let help =
            "Age of the last backup that this node knows of. Without one, the time since 1970.";
        export(&mut encoder, "sluice_backup_age_seconds", help, &ConstGauge::new(age_ms / 1000))?;
        let help = "Entries that the log of a backup has lacked at its last report.";
        let lag = ConstGauge::new(self.backup_lag.get().unwrap_or(0));
        export(&mut encoder, "sluice_backup_lag_entries", help, &lag)?;
        let totals = self.totals.get();
        holds::encode(&totals.hold_ages, &mut encoder)?;
        for (name, help, read) in TOTALS_METRICS {
            export(&mut encoder, name, help, &ConstGauge::new(read(&totals)))?;
        }
        Ok(())
    }
}
