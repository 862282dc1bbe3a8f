//! The metrics and checks that are too expensive for each turn of the replica.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use prometheus_client::metrics::counter::Counter;
use sluice_core::replica;

use super::{METRICS_INTERVAL_MS, ReplicaLoop};
use crate::metrics::cells::StockTotals;
use crate::metrics::holds::HOLDS_COUNTED_MAX;
use crate::metrics::labels::{Queue, Role};
use crate::node::capacity::report_capacity;
use crate::node::readiness::update_readiness;

/// The totals read all products, so they wait one interval for each this many: 10 s for a million.
const PRODUCTS_PER_INTERVAL: u64 = 50_000;

fn role_label(role: replica::NodeRole) -> Role {
    match role {
        replica::NodeRole::NotJoined => Role::NotJoined,
        replica::NodeRole::Learner => Role::Learner,
        replica::NodeRole::Follower => Role::Follower,
        replica::NodeRole::Candidate => Role::Candidate,
        replica::NodeRole::Leader => Role::Leader,
        replica::NodeRole::Removed => Role::Removed,
    }
}

/// Sets a counter to a total that the replica counts itself.
fn set_total(counter: &Counter, total: u64) {
    counter.inner().store(total, Ordering::Relaxed);
}

impl ReplicaLoop {
    /// Samples metrics that are too expensive for every iteration, and checks the free disk space.
    pub(super) fn sample_metrics(&mut self) {
        let shared = &Arc::clone(&self.shared);
        let metrics = &shared.metrics;
        let status = self.replica.status();
        let now = shared.clock.now();
        metrics.rates.sample(&metrics.answers, now.mono_ms);
        metrics.entry_format.set(self.replica.entry_format().into());
        metrics.term.set(status.term);
        metrics.leader.set(status.leader);
        metrics.commit_index.set(status.commit);
        metrics.applied_index.set(status.applied);
        self.clocks.sample(&self.replica, now, metrics);
        metrics.ledger_sequence.set(status.sequence);
        shared
            .event_writer
            .set_retention_floor(shared.published.stream.first_needed(), status.ledger_ms);
        metrics.apply_lag.set(status.commit.saturating_sub(status.applied));
        metrics.role.set(role_label(status.role));
        set_total(&metrics.digests_compared, status.digests.compared);
        set_total(&metrics.snapshots_sent, status.snapshot_transfers.sent);
        set_total(&metrics.snapshot_sends_failed, status.snapshot_transfers.failed);
        set_total(&metrics.snapshots_received, status.snapshot_transfers.received);
        let replies = shared.nets.iter().map(|net| net.completed.len()).sum();
        for (queue, depth) in [
            (Queue::Requests, shared.replica_requests.len()),
            (Queue::LogSteps, shared.log_steps.len()),
            (Queue::StorageReports, shared.reports.len()),
            (Queue::Replies, replies),
        ] {
            metrics.queue_depth.get_or_create(&queue).set(depth as u64);
        }
        let ledger_ms = shared.published.ledger_clock_ms(now).max(status.ledger_ms);
        if now.mono_ms >= self.next_totals_ms {
            let intervals = self.sample_totals(status.applied, ledger_ms) / PRODUCTS_PER_INTERVAL;
            self.next_totals_ms = now.mono_ms + intervals * METRICS_INTERVAL_MS;
        }
        self.sample_group_metrics(ledger_ms);
        self.resources.disk.update_admission(shared);
        let free_bytes = metrics.disk_free_bytes.get();
        let first =
            self.resources.draws.first_needed(self.replica.ledger(), free_bytes, now.mono_ms);
        shared.event_writer.set_ageless_from(first);
        self.resources.check(shared, &mut self.replica, &self.peer_driver);
        self.peer_driver.update_members(&mut self.replica);
        update_readiness(shared, &self.replica, &self.peer_driver);
    }

    /// Samples the totals of the ledger, which has applied the entries up to `index`. Returns the
    /// number of products.
    fn sample_totals(&mut self, index: u64, now_ms: u64) -> u64 {
        let shared = &self.shared;
        let metrics = &self.shared.metrics;
        let hold_ages = self.replica.ledger().hold_ages(now_ms, HOLDS_COUNTED_MAX);
        let totals = self.replica.totals();
        report_capacity(shared, &totals, self.replica.ledger().settings());
        self.resources.memory.record_totals(&mut self.replica, &totals, metrics);
        metrics.ledger_memory_bytes.set(totals.memory.total());
        let held_units = totals.held.saturating_add(totals.held_unlimited);
        metrics.totals.set(StockTotals {
            index,
            products: totals.products,
            records: totals.records,
            sales: totals.sales,
            bans: totals.bans,
            stock: totals.stock,
            free: totals.free,
            held: totals.held,
            sold: totals.sold,
            shortfall: totals.shortfall,
            unbalanced_products: totals.unbalanced_products,
            busiest: totals.busiest,
            hold_ages,
            held_units_not_counted: held_units.saturating_sub(hold_ages.units),
        });
        totals.products
    }

    /// Samples the metrics of consumer groups. Only the leader reports them.
    fn sample_group_metrics(&mut self, now_ms: u64) {
        let stream = &self.shared.published.stream;
        let groups = if self.replica.is_gate_open() { stream.group_views() } else { Vec::new() };
        let lag = |id| stream.lag_of(id);
        self.shared.metrics.groups.set(self.groups.update(&groups, lag, now_ms));
    }
}
