//! Applies the faults of the nemesis: how each kind begins, continues and ends.
//!
//! Deliberately not here: what faults do to the network (`network_faults`) and to the disks
//! (`disk_faults`).

use super::event::WorldEvent;
use super::host::{DiskFaults, DownReason};
use super::{ActiveFault, World};
use crate::coverage::Path;
use crate::disk::FileFaults;
use crate::nemesis::{FaultTarget, InjectedFault};
use crate::net::{Endpoint, LinkCondition};

impl World {
    /// Returns the hosts of all nodes to which clients connect. The first one is the target of the
    /// fault. Hosts with a copied disk are not included.
    pub(super) fn hosts_from_target(&self, target: FaultTarget) -> Vec<usize> {
        let is_member = |host: &usize| {
            let host = &self.hosts[*host];
            host.checker_id == host.node && self.contact_nodes.contains(&host.node)
        };
        let mut hosts: Vec<usize> = (0..self.hosts.len()).filter(is_member).collect();
        if hosts.is_empty() {
            return hosts;
        }
        let position = match target {
            FaultTarget::Leader => {
                self.leader().and_then(|leader| hosts.iter().position(|host| *host == leader))
            }
            FaultTarget::Voter(voter) => Some(voter as usize % hosts.len()),
        };
        hosts.rotate_left(position.unwrap_or(0));
        hosts
    }

    pub(super) fn begin_fault(&mut self, step_index: usize) {
        if self.is_healed {
            return;
        }
        let now_us = self.now_us();
        let step = self.steps[step_index].clone();
        self.trace.event(now_us, crate::trace::FAULT_BEGAN, step_index as u64);
        self.trace.add_line(now_us, || {
            format!("step {step_index}: {:?} for {} ms", step.fault, step.for_us / 1000)
        });
        let mut active = ActiveFault {
            step: step_index,
            hosts: Vec::new(),
            changed_links: Vec::new(),
            has_paused_hosts: false,
        };
        self.apply_fault(&step.fault, step.for_us, &mut active);
        self.active_faults.push(active);
        self.schedule.after(step.for_us, WorldEvent::EndFault(step_index));
    }

    fn apply_fault(&mut self, fault: &InjectedFault, for_us: u64, active: &mut ActiveFault) {
        match *fault {
            InjectedFault::Crash(target)
            | InjectedFault::Stop(target)
            | InjectedFault::Pause(target)
            | InjectedFault::SkipTicks(target, _) => {
                let Some(host) = self.hosts_from_target(target).first().copied() else { return };
                self.apply_process_fault(fault, host, active);
            }
            InjectedFault::CrashMany(count) => {
                self.coverage.hit(Path::SeveralCrashed);
                for host in
                    self.hosts_from_target(FaultTarget::Leader).into_iter().take(count as usize)
                {
                    self.apply_process_fault(
                        &InjectedFault::Crash(FaultTarget::Leader),
                        host,
                        active,
                    );
                }
            }
            InjectedFault::RollingRestart | InjectedFault::Flap(..) => {
                self.coverage.hit(if *fault == InjectedFault::RollingRestart {
                    Path::RollingRestart
                } else {
                    Path::Flapping
                });
                self.schedule.after(0, WorldEvent::ContinueFault { step: active.step, round: 0 });
            }
            InjectedFault::Partition(..)
            | InjectedFault::OneWay(..)
            | InjectedFault::PeerNetwork(_)
            | InjectedFault::ClientNetwork(_)
            | InjectedFault::Link(..) => self.apply_network_fault(fault, active),
            InjectedFault::StaleLeader => self.delay_leader(for_us, active),
            InjectedFault::TransferLeadership => self.start_transfer(),
            InjectedFault::Snapshot(target) => {
                self.coverage.hit(Path::SnapshotRequested);
                if let Some(host) = self.hosts_from_target(target).first().copied() {
                    self.catch_panic(host, |process| process.replica.request_snapshot());
                    self.schedule_run(host);
                }
            }
            InjectedFault::ClockJump(target, _) | InjectedFault::ClockDrift(target, _) => {
                self.set_clock(fault, target);
            }
            InjectedFault::SlowDisk(target, _)
            | InjectedFault::DiskError(target, _)
            | InjectedFault::CrashInStore(target, _)
            | InjectedFault::DiskFull(target)
            | InjectedFault::SnapshotError(target)
            | InjectedFault::IgnoreSyncs(target) => {
                let Some(host) = self.hosts_from_target(target).first().copied() else { return };
                active.hosts.push(host);
                self.apply_disk_fault(fault, host, for_us);
            }
            InjectedFault::CorruptDisk(target, _)
            | InjectedFault::WipeDisk(target)
            | InjectedFault::RollBackDisk(target)
            | InjectedFault::CloneNode(target) => {
                let Some(host) = self.hosts_from_target(target).first().copied() else { return };
                self.apply_disk_loss(fault, host, active);
            }
        }
    }

    fn set_clock(&mut self, fault: &InjectedFault, target: FaultTarget) {
        let Some(host) = self.hosts_from_target(target).first().copied() else { return };
        let now_us = self.now_us();
        let path = match *fault {
            InjectedFault::ClockDrift(_, ppm) => {
                self.hosts[host].clock.drift(now_us, ppm);
                Path::ClockDrift
            }
            InjectedFault::ClockJump(_, by_ms) => {
                self.hosts[host].clock.jump(by_ms);
                Path::ClockJump
            }
            _ => return,
        };
        self.coverage.hit(path);
    }

    /// Crashes, stops or suspends the process of `host`, or passes several ticks to it at once. The
    /// target in `fault` is ignored.
    pub(super) fn apply_process_fault(
        &mut self,
        fault: &InjectedFault,
        host: usize,
        active: &mut ActiveFault,
    ) {
        let (path, start_blocks, pauses) = match fault {
            InjectedFault::Crash(_) => (Path::Crash, 1, 0),
            InjectedFault::Stop(_) => (Path::Stop, 1, 0),
            InjectedFault::SkipTicks(..) => (Path::TickBurst, 0, 0),
            _ => (Path::Pause, 0, 1),
        };
        self.coverage.hit(path);
        active.hosts.push(host);
        active.has_paused_hosts |= pauses > 0;
        self.hosts[host].start_blocks += start_blocks;
        self.hosts[host].pauses += pauses;
        match *fault {
            InjectedFault::Crash(_) => self.crash(host),
            InjectedFault::Stop(_) => self.stop(host),
            InjectedFault::SkipTicks(_, ticks) if !self.hosts[host].is_paused() => {
                self.tick(host, ticks);
            }
            _ => {}
        }
    }

    /// Creates a stale leader: delays each message from other nodes to the leader by the duration
    /// of the step. The leader is suspended, and resumes before these messages arrive.
    fn delay_leader(&mut self, for_us: u64, active: &mut ActiveFault) {
        let Some(leader) = self.leader() else { return };
        self.coverage.hit(Path::StaleLeader);
        let delayed = LinkCondition { delay_us: (for_us, for_us), ..LinkCondition::HEALTHY };
        let hosts = self.hosts_from_target(FaultTarget::Leader);
        for other in hosts.into_iter().filter(|other| *other != leader) {
            self.net.set_link(Endpoint::Host(other), Endpoint::Host(leader), Some(delayed));
            active.changed_links.push((Endpoint::Host(other), Endpoint::Host(leader)));
        }
        // The leader is suspended a little later, so that it has time to start a ReadIndex whose
        // replies are delayed.
        let pause_us = self.random.between(1000, 40_000);
        let resume_us = for_us - self.random.below(for_us / 3);
        self.schedule.after(pause_us, WorldEvent::ContinueFault { step: active.step, round: 0 });
        self.schedule.after(resume_us, WorldEvent::ContinueFault { step: active.step, round: 1 });
        active.hosts.push(leader);
    }

    fn start_transfer(&mut self) {
        let Some(leader) = self.leader() else { return };
        let node = self.hosts[leader].node;
        let others: Vec<u64> = self
            .newest_membership
            .1
            .voters
            .iter()
            .copied()
            .filter(|other| *other != node)
            .collect();
        if others.is_empty() {
            return;
        }
        let to = *self.random.pick(&others);
        let has_begun =
            self.catch_panic(leader, |process| process.replica.transfer_leadership(to).is_ok());
        if has_begun == Some(true) {
            self.coverage.hit(Path::LeadershipTransferred);
        }
        self.schedule_run(leader);
    }

    pub(super) fn continue_fault(&mut self, step_index: usize, round: u64) {
        let Some(position) = self.active_faults.iter().position(|active| active.step == step_index)
        else {
            return;
        };
        let mut active = self.active_faults.swap_remove(position);
        match self.steps[step_index].fault {
            InjectedFault::Flap(target, period_ms) => {
                if round.is_multiple_of(2) {
                    let hosts = self.hosts_from_target(target);
                    for other in hosts.iter().skip(1) {
                        self.cut(Endpoint::Host(hosts[0]), Endpoint::Host(*other), &mut active);
                        self.cut(Endpoint::Host(*other), Endpoint::Host(hosts[0]), &mut active);
                    }
                } else {
                    self.remove_cuts(&mut active);
                }
                self.schedule.after(
                    period_ms * 1000,
                    WorldEvent::ContinueFault { step: step_index, round: round + 1 },
                );
            }
            InjectedFault::StaleLeader if round == 0 => {
                active.hosts.iter().for_each(|host| self.hosts[*host].pauses += 1);
                active.has_paused_hosts = true;
            }
            InjectedFault::StaleLeader => self.resume_hosts(&mut active),
            InjectedFault::RollingRestart => {
                self.restart_hosts(&mut active);
                let hosts = self.hosts_from_target(FaultTarget::Voter(round));
                if round < hosts.len() as u64 {
                    self.apply_process_fault(
                        &InjectedFault::Stop(FaultTarget::Voter(round)),
                        hosts[0],
                        &mut active,
                    );
                    let next_us = (self.steps[step_index].for_us / 4).max(500_000);
                    self.schedule.after(
                        next_us,
                        WorldEvent::ContinueFault { step: step_index, round: round + 1 },
                    );
                }
            }
            _ => {}
        }
        self.active_faults.push(active);
    }

    /// Resumes the processes that the fault step has suspended.
    fn resume_hosts(&mut self, active: &mut ActiveFault) {
        if !std::mem::take(&mut active.has_paused_hosts) {
            return;
        }
        for host in &active.hosts {
            self.hosts[*host].pauses -= 1;
            if !self.hosts[*host].is_paused() {
                self.resume(*host);
            }
        }
    }

    /// Starts the processes that the fault step has stopped. They remain stopped if another fault
    /// still prevents their start.
    fn restart_hosts(&mut self, active: &mut ActiveFault) {
        for host in active.hosts.drain(..) {
            self.kill(host);
            self.hosts[host].start_blocks = self.hosts[host].start_blocks.saturating_sub(1);
            self.schedule.after(1000, WorldEvent::Start { host });
        }
    }

    pub(super) fn end_fault(&mut self, step_index: usize) {
        let Some(position) = self.active_faults.iter().position(|active| active.step == step_index)
        else {
            return;
        };
        let mut active = self.active_faults.swap_remove(position);
        let now_us = self.now_us();
        self.trace.event(now_us, crate::trace::FAULT_ENDED, step_index as u64);
        self.trace.add_line(now_us, || format!("step {step_index} has ended"));
        match self.steps[step_index].fault.clone() {
            InjectedFault::Crash(_)
            | InjectedFault::Stop(_)
            | InjectedFault::CrashMany(_)
            | InjectedFault::RollingRestart
            | InjectedFault::CorruptDisk(..)
            | InjectedFault::WipeDisk(_)
            | InjectedFault::RollBackDisk(_) => self.restart_hosts(&mut active),
            InjectedFault::Pause(_) => self.resume_hosts(&mut active),
            InjectedFault::StaleLeader => {
                self.resume_hosts(&mut active);
                active
                    .changed_links
                    .iter()
                    .for_each(|(from, to)| self.net.set_link(*from, *to, None));
            }
            InjectedFault::Partition(..) | InjectedFault::OneWay(..) | InjectedFault::Flap(..) => {
                self.remove_cuts(&mut active);
            }
            InjectedFault::PeerNetwork(_) => self.net.set_between_hosts(LinkCondition::HEALTHY),
            InjectedFault::ClientNetwork(_) => self.net.set_with_clients(LinkCondition::HEALTHY),
            InjectedFault::Link(..) => {
                active
                    .changed_links
                    .iter()
                    .for_each(|(from, to)| self.net.set_link(*from, *to, None));
            }
            InjectedFault::SlowDisk(..)
            | InjectedFault::DiskFull(_)
            | InjectedFault::SnapshotError(_) => {
                for host in &active.hosts {
                    self.hosts[*host].disk_faults = DiskFaults::default();
                    let mut file_faults = self.hosts[*host].disk.files.faults();
                    (file_faults.is_full, file_faults.failing_dir) = (false, None);
                }
            }
            InjectedFault::IgnoreSyncs(_) => {
                for host in &active.hosts {
                    self.kill(*host);
                    self.hosts[*host].disk.files.lose_power();
                    self.hosts[*host].disk.files.faults().ignores_syncs = false;
                }
                active.hosts.iter().for_each(|host| {
                    self.schedule.after(1000, WorldEvent::Start { host: *host });
                });
            }
            _ => {}
        }
    }

    /// Ends all faults, and starts the processes that are not running.
    pub(super) fn heal_faults(&mut self) {
        self.is_healed = true;
        for step in self.active_faults.iter().map(|active| active.step).collect::<Vec<_>>() {
            self.end_fault(step);
        }
        self.net.heal();
        for host in 0..self.hosts.len() {
            self.hosts[host].disk_faults = DiskFaults::default();
            *self.hosts[host].disk.files.faults() = FileFaults::default();
            self.hosts[host].start_blocks = 0;
            // The log creates its next segment in advance, and reports an error only when it needs
            // the segment. This would stop the process after the faults have ended.
            if self.hosts[host].disk.files.has_log_error() {
                self.kill(host);
            }
            if self.hosts[host].down == DownReason::Stopped {
                self.schedule.after(1000, WorldEvent::Start { host });
            }
        }
    }
}
