//! Limits what the leader admits to what its own disk and memory allow, and those of a majority of
//! the voters. Also exchanges the warnings of all members, and the roster of the services.
//!
//! The levels only reject requests before anything is done, so an outdated report cannot make an
//! answer wrong. A minority without space does not stop the sale.

use std::time::Duration;

use sluice_core::published::{MemoryLevel, WriteLevel};
use sluice_core::replica::disk::Membership;
use sluice_core::replica::{PeerStatus, Replica};
use sluice_protocol::group::GroupName;

use super::disk_space::DiskSpace;
use super::draw_retention::DrawRetention;
use super::memory::MemoryMeter;
use super::old_node_guard::OldNodeGuard;
use super::peer_driver::PeerDriver;
use super::redis_topology::RedisPorts;
use super::warnings;
use crate::config::Config;
use crate::peers::NodeReport;
use crate::shared::NodeShared;

/// A report reaches the gate of the leader within two of these intervals. The log must not fill
/// the space between two levels of the disk in that time.
const CHECK_INTERVAL_MS: u64 = 50;
/// A voter that has been silent for longer cannot be part of the majority.
const SILENT_MS_MAX: u64 = 1_000;
/// How long a leader waits before it hands over. Equal nodes become full at nearly the same time.
const TRANSFER_DELAY_MS: u64 = 500;

/// What the disk and the memory allow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ResourceLevels {
    disk: WriteLevel,
    memory: MemoryLevel,
}

impl ResourceLevels {
    const ENOUGH: Self = Self { disk: WriteLevel::AllRequests, memory: MemoryLevel::Enough };

    fn of_peer(peer: &PeerStatus, report: Option<&NodeReport>) -> Self {
        let reported = report.and_then(|report| {
            let disk = *WriteLevel::ALL.get(usize::from(report.disk_level))?;
            Some(Self { disk, memory: *MemoryLevel::ALL.get(usize::from(report.memory_level))? })
        });
        // A node of 71fa258f says only whether it could sell.
        reported.unwrap_or(if peer.lacks_space {
            Self { disk: WriteLevel::ExistingReservations, ..Self::ENOUGH }
        } else {
            Self::ENOUGH
        })
    }

    fn covers(self, other: Self) -> bool {
        self.disk >= other.disk && self.memory >= other.memory
    }
}

/// Watches the resources of all members. The replica thread calls `check` whenever `is_due`.
pub(super) struct ResourceMonitor {
    pub(super) disk: DiskSpace,
    pub(super) draws: DrawRetention,
    pub(super) memory: MemoryMeter,
    pub(super) old_nodes: OldNodeGuard,
    redis_ports: RedisPorts,
    expiry_warning: Duration,
    next_check_ms: u64,
    /// Since when a majority has had more space than this leader.
    short_since_ms: Option<u64>,
    /// The levels at which this node has handed over. It does so once, so an operator can undo it.
    transferred_at: Option<ResourceLevels>,
}

impl ResourceMonitor {
    pub(super) fn new(config: &Config, disk: DiskSpace) -> Self {
        Self {
            disk,
            draws: DrawRetention::new(config),
            memory: MemoryMeter::new(config),
            old_nodes: OldNodeGuard::new(&config.peers.list),
            expiry_warning: config.tls.expiry_warning,
            redis_ports: RedisPorts::default(),
            next_check_ms: 0,
            short_since_ms: None,
            transferred_at: None,
        }
    }

    pub(super) fn is_due(&self, shared: &NodeShared, now_ms: u64) -> bool {
        now_ms >= self.next_check_ms || self.memory.needs_totals(&shared.metrics)
    }

    /// Publishes the levels, the report and the warnings.
    pub(super) fn check(&mut self, shared: &NodeShared, replica: &mut Replica, peers: &PeerDriver) {
        let node = shared.published.node().0;
        let now_ms = shared.clock.now().mono_ms;
        self.next_check_ms = now_ms + CHECK_INTERVAL_MS;
        if self.memory.needs_totals(&shared.metrics) {
            let totals = replica.totals();
            self.memory.record_totals(replica, &totals, &shared.metrics);
        }
        let memory = self.memory.measure(&shared.metrics);
        let own = ResourceLevels { disk: self.disk.own_level(), memory };
        let mut present = vec![(node, own)];
        let mut of_peers = Vec::new();
        let mut members = replica.peers();
        // The best successor comes last.
        members.sort_by_key(|peer| peer.progress.map(|progress| progress.matched));
        for peer in members {
            let report = peers.report_of(peer.node);
            let levels = ResourceLevels::of_peer(&peer, report.as_ref());
            if peer.silent_ms.is_some_and(|ms| ms <= SILENT_MS_MAX) {
                present.push((peer.node, levels));
            }
            match report {
                Some(report) => of_peers.extend(report.warnings),
                None if peers.is_connected(peer.node) => {
                    of_peers.extend(warnings::disk_warning(peer.node, levels.disk));
                }
                None => {}
            }
        }
        let leads = shared.published.leader() == node;
        let majority = leads.then(|| majority_levels(replica.membership(), &present)).flatten();
        let allowed = majority.unwrap_or(ResourceLevels::ENOUGH);
        self.disk.set_majority_level(allowed.disk, shared);
        let memory = own.memory.min(allowed.memory);
        shared.published.set_memory_level(memory);
        let lacks_list_memory = self.check_list_memory(shared, replica, peers);
        let metrics = &shared.metrics;
        if self.memory.has_measured_ledger() {
            shared.published.set_ledger_room_bytes(metrics.ledger_room_bytes.get());
        }
        metrics.stopped_by_memory.set((leads && memory < MemoryLevel::Enough).into());
        let disk = own.disk.min(allowed.disk);
        metrics.stopped_by_disks.set((leads && disk < WriteLevel::AllRequests).into());
        let is_fenced = check_rivals(shared, replica, peers);
        self.old_nodes.watch(shared, replica);
        let texts = self.own_warnings(shared, replica, peers, own.disk);
        warnings::publish(shared, replica.membership(), &texts, of_peers);
        self.check_services(shared, replica, peers);
        let redis = self.redis_ports.update(shared, replica, peers);
        if let Some(inbox) = &shared.peer_inbox {
            inbox.set_report(NodeReport {
                disk_level: own.disk as u8,
                memory_level: own.memory as u8,
                lacks_list_memory,
                warnings: texts,
                redis,
                is_fenced,
                related_addresses: shared.rivals.related_addresses(),
                accounts: shared.access.accounts.digest(),
                revoked_tokens: shared.access.accounts.last_revoked(NodeReport::REVOKED_TOKENS_MAX),
                services: Some(metrics.services.roster()),
            });
        }
        if self.must_transfer(own, majority, now_ms) && hand_over(replica, &present, allowed) {
            self.transferred_at = Some(own);
        }
    }

    fn own_warnings(
        &self,
        shared: &NodeShared,
        replica: &Replica,
        peers: &PeerDriver,
        disk: WriteLevel,
    ) -> Vec<String> {
        let has_old_nodes = self.old_nodes.warning().is_some() && !replica.ledger().is_paused();
        shared.metrics.has_rival.set((has_old_nodes || shared.published.is_fenced()).into());
        let mut texts = warnings::of_rivals(shared, self.old_nodes.warning());
        texts.extend(warnings::own_warnings(shared, disk, self.expiry_warning));
        texts.extend(warnings::accounts_warning(shared, peers));
        texts
    }

    fn check_services(&self, shared: &NodeShared, replica: &Replica, peers: &PeerDriver) {
        let board = &shared.metrics.services;
        board.set_expiry_warning(self.expiry_warning);
        let mut has_leader_roster = false;
        for node in replica.membership().nodes() {
            if let Some(roster) = peers.report_of(node).and_then(|report| report.services) {
                board.adopt(&roster);
                has_leader_roster |= node == shared.published.leader();
            }
        }
        let Some(gate) = shared.published.gate() else {
            return board.follow(has_leader_roster);
        };
        let groups = shared.published.stream.groups();
        let has_group =
            |name: &str| GroupName::new(name).is_some_and(|it| groups.by_name(it).is_some());
        board.lead(gate.term(), shared.clock.now().system_ms, has_group);
    }

    /// Stops the growth of lists while any member lacks memory for them, because the next majority
    /// can need that member. Returns whether this node lacks it.
    fn check_list_memory(
        &self,
        shared: &NodeShared,
        replica: &Replica,
        peers: &PeerDriver,
    ) -> bool {
        let lacks = self.memory.lacks_list_memory(&shared.metrics);
        let mut reports = replica.membership().nodes().filter_map(|node| peers.report_of(node));
        shared.published.set_lacks_list_memory(lacks || reports.any(|it| it.lacks_list_memory));
        lacks
    }

    /// Whether another leader could admit more than this one.
    fn must_transfer(
        &mut self,
        own: ResourceLevels,
        majority: Option<ResourceLevels>,
        now_ms: u64,
    ) -> bool {
        self.transferred_at.take_if(|levels| *levels != own);
        let is_short = majority.is_some_and(|majority| !own.covers(majority));
        self.short_since_ms = is_short.then(|| self.short_since_ms.unwrap_or(now_ms));
        self.transferred_at.is_none()
            && self.short_since_ms.is_some_and(|since_ms| now_ms >= since_ms + TRANSFER_DELAY_MS)
    }
}

/// Returns whether a transfer to a node with these levels has begun. The last node is tried first.
fn hand_over(
    replica: &mut Replica,
    present: &[(u64, ResourceLevels)],
    wanted: ResourceLevels,
) -> bool {
    let mut fit = present.iter().rev().filter(|(_, levels)| levels.covers(wanted));
    fit.any(|(node, _)| replica.transfer_leadership(*node).is_ok())
}

/// Stops the sales while any member is fenced, and collects the addresses of old nodes that have
/// called other members. Returns whether this node is fenced itself.
fn check_rivals(shared: &NodeShared, replica: &Replica, peers: &PeerDriver) -> bool {
    let is_fenced = shared.rivals.check_fence();
    let mut is_any_fenced = is_fenced;
    for report in replica.membership().nodes().filter_map(|node| peers.report_of(node)) {
        is_any_fenced |= report.is_fenced;
        shared.rivals.add_related_addresses(report.related_addresses);
    }
    shared.published.set_fenced(is_any_fenced);
    is_fenced
}

/// The highest levels that one majority has together. `None` if no majority is present. The disk
/// comes first, because confirms need only the disk.
fn majority_levels(
    members: &Membership,
    present: &[(u64, ResourceLevels)],
) -> Option<ResourceLevels> {
    let all =
        WriteLevel::ALL.map(|disk| MemoryLevel::ALL.map(|memory| ResourceLevels { disk, memory }));
    all.into_iter().flatten().rfind(|wanted| {
        [&members.voters, &members.outgoing].into_iter().all(|voters| {
            let fit = present.iter().filter(|(id, has)| voters.contains(id) && has.covers(*wanted));
            voters.is_empty() || fit.count() > voters.len() / 2
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_majority_of_each_configuration_must_have_both_disk_and_memory() {
        let enough = ResourceLevels::ENOUGH;
        let no_disk = ResourceLevels { disk: WriteLevel::ReadOnly, ..enough };
        let no_memory = ResourceLevels { memory: MemoryLevel::Full, ..enough };
        let mut members = Membership { voters: vec![1, 2, 3], ..Membership::default() };
        let present = [(1, enough), (2, no_disk), (3, no_memory), (4, enough)];
        assert_eq!(majority_levels(&members, &present), Some(no_memory));
        assert_eq!(majority_levels(&members, &present[..2]), Some(no_disk));
        assert_eq!(majority_levels(&members, &present[..1]), None);
        members.voters = vec![1, 2, 4];
        assert_eq!(majority_levels(&members, &present), Some(enough));
        members.outgoing = vec![1, 2, 3];
        assert_eq!(majority_levels(&members, &present), Some(no_memory));
    }
}
