//! Applies disk faults. A disk becomes slow or full, returns errors, loses data, or is cloned.
//!
//! Deliberately not here: when a fault begins and ends (`faults`).

use sluice_core::published::WriteLevel;
use sluice_core::replica::disk::Membership;

use super::event::WorldEvent;
use super::host::Host;
use super::{ActiveFault, World};
use crate::coverage::Path;
use crate::disk::{CorruptionTarget, SNAPSHOT_DIR};
use crate::nemesis::{FaultTarget, InjectedFault};

impl World {
    /// Makes a disk slow, full or faulty, or lets it ignore syncs.
    pub(super) fn apply_disk_fault(&mut self, fault: &InjectedFault, host: usize, for_us: u64) {
        let until_us = self.now_us() + for_us;
        let Host { disk, disk_faults, peers_may_refuse_node, .. } = &mut self.hosts[host];
        let mut file_faults = disk.files.faults();
        let path = match *fault {
            InjectedFault::SlowDisk(_, 0) => {
                disk_faults.stalled_until_us = until_us;
                Path::SlowDisk
            }
            InjectedFault::SlowDisk(_, factor) => {
                disk_faults.slowdown_factor = factor;
                Path::SlowDisk
            }
            InjectedFault::CrashInStore(_, countdown) => {
                file_faults.crash_at = Some(countdown);
                Path::Crash
            }
            InjectedFault::DiskError(_, countdown) => {
                file_faults.error_at = Some(countdown);
                Path::DiskError
            }
            InjectedFault::DiskFull(_) => {
                // The end time serves as a random number.
                disk_faults.fullness = 1 + until_us as usize % (WriteLevel::ALL.len() - 1);
                file_faults.is_full = disk_faults.write_level() == WriteLevel::ReadOnly;
                Path::DiskFull
            }
            InjectedFault::SnapshotError(_) => {
                file_faults.failing_dir = Some(SNAPSHOT_DIR);
                Path::SnapshotError
            }
            // `InjectedFault::IgnoreSyncs`
            _ => {
                file_faults.ignores_syncs = true;
                disk.has_lost_synced_data = true;
                *peers_may_refuse_node = true;
                Path::IgnoredSync
            }
        };
        self.coverage.hit(path);
    }

    /// Applies a fault that loses or copies the data of a disk. If data is lost, the process of
    /// `host` crashes first.
    pub(super) fn apply_disk_loss(
        &mut self,
        fault: &InjectedFault,
        host: usize,
        active: &mut ActiveFault,
    ) {
        if !self.may_lose_data(host) {
            return;
        }
        // `apply_process_fault` crashes `host`, even if it is not the leader. It ignores the
        // `FaultTarget` that `InjectedFault::Crash` requires.
        let path = match *fault {
            InjectedFault::CorruptDisk(_, file_kind) => {
                let target = match file_kind {
                    0..3 => CorruptionTarget::Log,
                    3 | 4 => CorruptionTarget::Snapshot,
                    5 => CorruptionTarget::AllSnapshots,
                    6 => CorruptionTarget::SyncMark,
                    _ => CorruptionTarget::Events,
                };
                self.apply_process_fault(&InjectedFault::Crash(FaultTarget::Leader), host, active);
                let mut random = self.hosts[host].random.fork("rot", active.step as u64);
                self.hosts[host].disk.corrupt(target, &mut random);
                if target == CorruptionTarget::Events {
                    self.checkers.on_events_lost(self.hosts[host].checker_id);
                }
                Path::BitRot
            }
            InjectedFault::WipeDisk(_) => {
                self.apply_process_fault(&InjectedFault::Crash(FaultTarget::Leader), host, active);
                let mut disk = self.new_disk(self.hosts[host].node, Membership::default());
                disk.identity.incarnation ^= 1 + active.step as u64;
                self.hosts[host].disk = disk;
                self.hosts[host].peers_may_refuse_node = true;
                self.checkers.on_events_lost(self.hosts[host].checker_id);
                Path::DiskWiped
            }
            InjectedFault::RollBackDisk(_) => {
                self.apply_process_fault(&InjectedFault::Crash(FaultTarget::Leader), host, active);
                let index = self.random.below(self.hosts[host].copies.len() as u64) as usize;
                let Some(copy) = self.hosts[host].copies.get(index).cloned() else { return };
                self.hosts[host].disk = copy;
                self.checkers.on_events_lost(self.hosts[host].checker_id);
                self.hosts[host].peers_may_refuse_node = true;
                Path::DiskRolledBack
            }
            // `InjectedFault::CloneNode`
            _ => {
                let node = self.hosts[host].node;
                let new_host = self.add_host(node, Membership::default());
                self.hosts[new_host].disk = self.hosts[host].disk.clone();
                self.hosts[new_host].checker_id = node + 1000 * (new_host as u64 + 1);
                self.hosts[new_host].peers_may_refuse_node = true;
                self.hosts[host].peers_may_refuse_node = true;
                self.schedule.after(1000, WorldEvent::Start { host: new_host });
                Path::DiskCloned
            }
        };
        self.coverage.hit(path);
    }

    /// Returns how many voters could serve clients again if all faults ended now.
    fn usable_voter_count(&self) -> usize {
        let is_usable = |node: &&u64| {
            // A damaged disk may be rejected at the next start of the process.
            let has_usable_disk = |host: &&Host| {
                !host.peers_may_refuse_node
                    && (!host.disk.has_lost_synced_data || host.process.is_some())
            };
            self.hosts
                .iter()
                .filter(has_usable_disk)
                .any(|host| host.checker_id == **node && host.can_run())
        };
        self.newest_membership.1.voters.iter().filter(is_usable).count()
    }

    /// Returns whether a fault may destroy data on the disk of `host`.
    ///
    /// If the plan of the run sets `disks_are_reliable`, a majority of the voters must keep their
    /// data, the cluster must not be in a joint membership, and `host` must be able to run. Other
    /// runs have no such conditions.
    fn may_lose_data(&self, host: usize) -> bool {
        let voters = self.newest_membership.1.voters.len();
        let spare_voters = self.usable_voter_count().saturating_sub(voters / 2 + 1);
        !self.plan.disks_are_reliable
            || (spare_voters > 0
                && self.newest_membership.1.outgoing.is_empty()
                && self.hosts[host].can_run())
    }
}
