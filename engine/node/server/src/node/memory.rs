//! Divides the memory limit of a node, and measures how much of it is used.
//!
//! The ledger gets a fifth. A follower that receives a snapshot holds its old ledger, the file
//! and the new ledger at once. A start, and a snapshot during a sale, need less than that. Buffers,
//! the log and the index of the console share the rest.
//!
//! The size of the process cannot be the main measure, because it does not fall when records are
//! freed. It only covers what the ledger does not count.
//!
//! Payments always pass, and their ids can take a full ledger beyond its fifth. So the size of a
//! loaded ledger says nothing about its earlier limit, and the same rule holds after each start.

use std::fs;

use sluice_core::ledger::{FOLDED_PORTION_BYTES, LedgerTotals};
use sluice_core::published::{MemoryLevel, REFUSAL_BYTES};
use sluice_core::replica::Replica;
use sluice_os::{ResidentBytes, system};

use crate::config::{Config, MemoryChoice};
use crate::metrics::Metrics;

/// What a process needs without any data.
const BASE_BYTES: u64 = 32 << 20;
const LEDGER_DIVISOR: u64 = 5;
/// Tombstones and the changes of operators may fill the ledger's share to this ratio.
const EXHAUSTED_RATIO: f64 = 1.1;
/// The process counts as full at this part of the limit. The kernel needs the rest for sockets.
const RESIDENT_RATIO_MAX: f64 = 0.85;
/// From the first of these ratios on, a leader forgets purchase records down to the second. Both
/// are below the warning, so that old orders alone never cause it.
const SHEDDING_RATIOS: (f64, f64) = (0.75, 0.7);
/// No cart can begin to wait while less of the ledger's share is free. Holds and offers need it.
const KEPT_FROM_LISTS: f64 = 0.5;
/// Nor can it from this fill ratio on, which the size of the process can reach first.
const LIST_FILL_RATIO_MAX: f64 = 0.8;
/// A byte of the log rarely adds more bytes than this to the ledger. A reservation adds 3.
const GROWTH_PER_LOG_BYTE: u64 = 8;

/// The memory limit that a node would have in this process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryLimit {
    /// The whole limit.
    pub bytes: u64,
    /// The share of the ledger.
    pub ledger_bytes: u64,
}

impl MemoryLimit {
    /// `None` if there is no limit.
    pub fn of(config: &Config) -> Option<Self> {
        let bytes = match config.limits.memory_max {
            MemoryChoice::Auto => system().memory_limit()?,
            MemoryChoice::Off => return None,
            MemoryChoice::Bytes(bytes) => bytes,
        };
        Some(Self { bytes, ledger_bytes: ledger_share(bytes) })
    }
}

/// Returns the configuration with the limit of the cgroup, if it names none itself. Reduces the
/// settings that would need too much of the limit.
pub(super) fn fit_to_memory(config: &Config) -> Config {
    let mut config = config.clone();
    let Some(MemoryLimit { bytes: limit, .. }) = MemoryLimit::of(&config) else {
        config.limits.memory_max = MemoryChoice::Off;
        return config;
    };
    let limits = &mut config.limits;
    let mut reduced = Vec::new();
    limits.memory_max = MemoryChoice::Bytes(limit);
    let mut snapshot_every = config.log.snapshot_every_bytes as usize;
    let threads = config.node.net_threads;
    for (name, setting, divisor) in [
        ("limits.buffer_bytes_max", &mut limits.buffer_bytes_max, 16),
        ("limits.records_expected", &mut limits.records_expected, 2048),
        ("limits.replica_items_max", &mut limits.replica_items_max, 16384 * threads),
        ("peers.queue_bytes_max", &mut config.peers.queue_bytes_max, 16),
        ("console.index_memory", &mut config.console.index_memory, 16),
        ("console.refusals_kept", &mut config.console.refusals_kept, 48 * REFUSAL_BYTES),
        ("log.snapshot_every_bytes", &mut snapshot_every, 32),
    ] {
        let share = (limit.max(BASE_BYTES) as usize / divisor).max(1024);
        if share < *setting {
            *setting = share;
            reduced.push(format!("{name} = {share}"));
        }
    }
    config.log.snapshot_every_bytes = snapshot_every as u64;
    let limit_mib = limit >> 20;
    let ledger_mib = ledger_share(limit) >> 20;
    tracing::info!(limit_mib, ledger_mib, ?reduced, "this node has a memory limit");
    warn_before_loading(&config, limit);
    config
}

/// A part of the memory limit in bytes. Without a limit, it is larger than any buffer.
pub(super) fn part_of_memory(config: &Config, divisor: u64) -> u64 {
    MemoryLimit::of(config).map_or(u64::MAX, |limit| limit.bytes).max(BASE_BYTES) / divisor
}

/// Compares the ledger and the process with the limit. The replica thread owns it.
pub(super) struct MemoryMeter {
    limit: Option<MemoryLimit>,
    /// What the gate needs for a product. It exists only once, unlike the ledger.
    gate_bytes: u64,
    ledger_bytes: u64,
    /// The ledger is measured again when the node has written this many bytes to the log.
    due_at_log_bytes: u64,
    resident_bytes: Option<ResidentBytes>,
}

impl MemoryMeter {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            limit: MemoryLimit::of(config),
            gate_bytes: 512 + 128 * config.node.net_threads.next_power_of_two() as u64,
            ledger_bytes: 0,
            due_at_log_bytes: u64::MAX,
            resident_bytes: system().resident_bytes_reader(),
        }
    }

    /// Whether the ledger may have reached the end of its share since it was measured. A timer
    /// would not do: a fast sale adds more than 100 MB a second.
    pub(super) fn needs_totals(&self, metrics: &Metrics) -> bool {
        metrics.log_bytes.get() >= self.due_at_log_bytes
    }

    /// Never true without a limit.
    pub(super) fn has_measured_ledger(&self) -> bool {
        self.due_at_log_bytes != u64::MAX
    }

    pub(super) fn record_totals(
        &mut self,
        replica: &mut Replica,
        totals: &LedgerTotals,
        metrics: &Metrics,
    ) {
        let Some(limit) = self.limit else { return };
        self.ledger_bytes = totals.memory.total() - totals.memory.reusable
            + totals.products * self.gate_bytes / LEDGER_DIVISOR;
        replica.shed_purchases(self.purchases_to_shed(limit));
        let room = limit.ledger_bytes.saturating_sub(self.ledger_bytes);
        // Purchase records give way to new reservations.
        metrics.ledger_room_bytes.set(room + totals.folded_portions * FOLDED_PORTION_BYTES);
        let distance = room.max(limit.ledger_bytes / 32);
        self.due_at_log_bytes = metrics.log_bytes.get() + distance / GROWTH_PER_LOG_BYTE;
    }

    /// Whether the lists of waiting carts must not grow. Call it after [`Self::measure`].
    pub(super) fn lacks_list_memory(&self, metrics: &Metrics) -> bool {
        let Some(limit) = self.limit.filter(|_| self.has_measured_ledger()) else { return false };
        (metrics.ledger_room_bytes.get() as f64) < limit.ledger_bytes as f64 * KEPT_FROM_LISTS
            || metrics.memory_fill_ratio.get() >= LIST_FILL_RATIO_MAX
    }

    /// The lines of purchase records whose memory new reservations need.
    fn purchases_to_shed(&self, limit: MemoryLimit) -> u32 {
        let most = limit.ledger_bytes;
        let ratio = self.ledger_bytes as f64 / most as f64;
        let (from, down_to) = SHEDDING_RATIOS;
        if ratio < from {
            return 0;
        }
        ((ratio - down_to) * most as f64 / FOLDED_PORTION_BYTES as f64) as u32
    }

    /// Measures the process, updates the metrics, and returns the level of this node.
    pub(super) fn measure(&self, metrics: &Metrics) -> MemoryLevel {
        let resident = self.resident_bytes.as_ref().and_then(|read| read()).unwrap_or(0);
        metrics.memory_resident_bytes.set(resident);
        let Some(limit) = self.limit else { return MemoryLevel::Enough };
        let of_ledger = self.ledger_bytes as f64 / limit.ledger_bytes as f64;
        let ratio = of_ledger.max(resident as f64 / (limit.bytes as f64 * RESIDENT_RATIO_MAX));
        metrics.memory_limit_bytes.set(limit.bytes);
        metrics.memory_fill_ratio.set(ratio);
        match ratio {
            ..1.0 => MemoryLevel::Enough,
            ..EXHAUSTED_RATIO => MemoryLevel::Full,
            _ => MemoryLevel::Exhausted,
        }
    }
}

fn ledger_share(limit: u64) -> u64 {
    limit.saturating_sub(BASE_BYTES).max(limit / 2) / LEDGER_DIVISOR
}

/// The kernel kills a process without a message, so the reason must be in the log before.
fn warn_before_loading(config: &Config, limit: u64) {
    let files = fs::read_dir(config.node.data.join("snapshots")).into_iter().flatten().flatten();
    let len = files.filter_map(|file| Some(file.metadata().ok()?.len())).max().unwrap_or(0);
    if len > limit / LEDGER_DIVISOR {
        // The tables of a ledger are about twice as large as its snapshot.
        let needed_mib = (BASE_BYTES + 2 * LEDGER_DIVISOR * len) >> 20;
        tracing::error!(
            "the data has grown under a higher memory limit, so this start may run out of memory: \
            give the node {needed_mib} MiB"
        );
    }
}
