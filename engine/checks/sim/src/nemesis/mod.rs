//! The nemesis: which faults a run has, when they begin, and how long they last. The schedule is
//! computed from the seed before the run, so single steps can be omitted without changing the
//! others.
//!
//! The target host is only chosen when the fault begins. In runs with reliable disks, a fault that
//! destroys the data of a disk is skipped if too few voters would keep their data.
//!
//! Deliberately not here: the implementation of the faults (`world::faults`).

use sluice_core::replica::TICK_MS;

use crate::disk::{Countdown, DATA_DIR, EVENT_DIR, LOG_DIR, SNAPSHOT_DIR};
use crate::net::LinkCondition;
use crate::plan::{RunMode, RunPlan};
use crate::random::SimRng;

/// How much faster or slower a faulty clock can run, in parts per million.
pub(crate) const DRIFT_PPM_MAX: u64 = 100_000;

/// The target of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultTarget {
    /// The node that leads when the fault begins, or a voter if there is no leader.
    Leader,
    /// The voter with this number, modulo the number of voters.
    Voter(u64),
}

/// The kinds of faults. A *step* is one fault with its start time and its duration: see
/// [`FaultStep`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InjectedFault {
    /// The process crashes. It is restarted at the end of the step.
    Crash(FaultTarget),
    /// This many processes crash at once. They are restarted at the end of the step.
    CrashMany(u64),
    /// The process is stopped cleanly. It is restarted at the end of the step.
    Stop(FaultTarget),
    /// All processes are restarted, one after the other.
    RollingRestart,
    /// The process is suspended until the end of the step.
    Pause(FaultTarget),
    /// The leader is suspended for so long that another leader can be elected. Messages that were
    /// sent to it before the pause arrive only after the pause.
    StaleLeader,
    /// The process receives this many Raft ticks at once.
    SkipTicks(FaultTarget, u64),
    /// This many hosts, including the target, are separated from the others.
    Partition(FaultTarget, u64),
    /// Messages between the host and the other hosts are lost in one direction. If the flag is
    /// true, the others receive nothing from the host. If it is false, the host receives nothing
    /// from them.
    OneWay(FaultTarget, bool),
    /// The host is separated from the others and connected again, alternately. Each state lasts
    /// this many milliseconds.
    Flap(FaultTarget, u64),
    /// Changes the network between all hosts.
    PeerNetwork(LinkCondition),
    /// Changes the links between one host and the others.
    Link(FaultTarget, LinkCondition),
    /// Changes the network between clients and hosts.
    ClientNetwork(LinkCondition),
    /// Disk operations take this many times as long. If the factor is 0, they wait until the end of
    /// the step.
    SlowDisk(FaultTarget, u64),
    /// The file operation that the countdown selects fails. This can happen after the step ends.
    DiskError(FaultTarget, Countdown),
    /// The process crashes before the file operation that the countdown selects. This can happen
    /// after the step ends. The process is restarted within a second.
    CrashInStore(FaultTarget, Countdown),
    /// The disk is nearly or completely full.
    DiskFull(FaultTarget),
    /// Snapshots cannot be saved or received.
    SnapshotError(FaultTarget),
    /// The system clock jumps by this many milliseconds.
    ClockJump(FaultTarget, i64),
    /// The clock runs faster by this many millionths, or slower if the number is negative.
    ClockDrift(FaultTarget, i64),
    /// The replica is requested to create a snapshot.
    Snapshot(FaultTarget),
    /// The leader transfers the leadership to another voter.
    TransferLeadership,
    /// The process crashes, and a file on its disk is damaged. The number from 0 to 7 selects the
    /// kind of file. The process is restarted at the end of the step.
    CorruptDisk(FaultTarget, u64),
    /// The process crashes and its disk is replaced by an empty one. The process is restarted at
    /// the end of the step.
    WipeDisk(FaultTarget),
    /// The process crashes, and its disk is replaced by a copy from one of its earlier starts. The
    /// process is restarted at the end of the step.
    RollBackDisk(FaultTarget),
    /// Starts a second process on a copy of the disk.
    CloneNode(FaultTarget),
    /// Syncs have no effect. At the end of the step the process crashes and the unsynced data is
    /// lost.
    IgnoreSyncs(FaultTarget),
}

/// A fault with its time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultStep {
    /// The start time. `u64::MAX` if the step is omitted.
    pub at_us: u64,
    /// The duration.
    pub for_us: u64,
    /// The fault.
    pub fault: InjectedFault,
}

/// The weights of the faults: how likely each is, relative to the others. There is one array for
/// each kind of run. The order is: crash, crash many, stop, rolling restart, pause, skipped ticks,
/// partition, one-way partition, flapping partition, peer network, link, client network, slow disk,
/// disk error, full disk, snapshot error, clock jump, clock drift, snapshot, leadership transfer,
/// corrupted disk, wiped disk, rolled-back disk, cloned node, ignored syncs, stale leader, crash in
/// a store.
const LIVENESS: [u64; 27] =
    [10, 3, 4, 1, 6, 2, 8, 6, 4, 6, 3, 5, 5, 2, 2, 2, 3, 2, 4, 4, 1, 1, 0, 0, 0, 4, 6];
const SAFETY: [u64; 27] =
    [8, 3, 3, 1, 4, 1, 6, 4, 3, 4, 2, 4, 3, 2, 1, 1, 2, 1, 4, 3, 4, 3, 0, 0, 0, 3, 6];
/// For runs in which even a majority of the disks can lose synced data.
const UNRELIABLE_DISKS: [u64; 27] =
    [8, 3, 3, 1, 4, 1, 6, 4, 3, 4, 2, 4, 3, 2, 1, 1, 2, 1, 4, 3, 2, 2, 5, 4, 5, 2, 6];
/// For runs with few calls on few products ([`RunMode::Small`]).
const SMALL: [u64; 27] =
    [10, 2, 2, 0, 6, 1, 8, 4, 4, 4, 2, 4, 3, 1, 0, 0, 1, 1, 2, 4, 0, 0, 0, 0, 0, 8, 6];

const US_PER_MS: u64 = 1000;
const DAY_MS: u64 = 24 * 3600 * 1000;

/// Computes the faults of a run, sorted by time.
pub fn schedule(plan: &RunPlan) -> Vec<FaultStep> {
    let weights = match (plan.mode, plan.disks_are_reliable) {
        (RunMode::Small, _) => &SMALL,
        (RunMode::Safety, true) => &SAFETY,
        (RunMode::Safety, false) => &UNRELIABLE_DISKS,
        _ => &LIVENESS,
    };
    let mut steps: Vec<FaultStep> = (0..plan.steps)
        .map(|number| {
            let mut random = plan.random("nemesis", number as u64);
            let at_us = random.below(plan.span_us);
            let longest_us = (plan.span_us / 4).clamp(500 * US_PER_MS, 60_000 * US_PER_MS);
            let for_us = random.log_uniform(20 * US_PER_MS, longest_us);
            let fault = draw_fault(&mut random, weights);
            // The step must be long enough for an election. It must also be so short that the old
            // leader does not step down before the delayed messages arrive.
            let for_us = if fault == InjectedFault::StaleLeader {
                random.between(15, 50) * TICK_MS * US_PER_MS
            } else {
                for_us
            };
            FaultStep { at_us, for_us, fault }
        })
        .collect();
    steps.sort_by_key(|step| step.at_us);
    if let Some(included) = &plan.scope.steps {
        for (number, step) in steps.iter_mut().enumerate() {
            if !included.contains(&number) {
                // This step never begins.
                step.at_us = u64::MAX;
            }
        }
    }
    steps
}

fn draw_target(random: &mut SimRng) -> FaultTarget {
    if random.chance(2, 5) { FaultTarget::Leader } else { FaultTarget::Voter(random.below(60)) }
}

/// Selects a file operation. Most operations write the log, so the directory is chosen first.
fn draw_countdown(random: &mut SimRng) -> Countdown {
    let (dir, operations) =
        *random.pick(&[(DATA_DIR, 8), (LOG_DIR, 80), (SNAPSHOT_DIR, 12), (EVENT_DIR, 40)]);
    Countdown { dir, remaining: random.below(operations) }
}

fn draw_fault(random: &mut SimRng, weights: &[u64; 27]) -> InjectedFault {
    match random.weighted(weights) {
        0 => InjectedFault::Crash(draw_target(random)),
        1 => InjectedFault::CrashMany(random.between(2, 5)),
        2 => InjectedFault::Stop(draw_target(random)),
        3 => InjectedFault::RollingRestart,
        4 => InjectedFault::Pause(draw_target(random)),
        5 => InjectedFault::SkipTicks(draw_target(random), random.between(2, 40)),
        6 => InjectedFault::Partition(draw_target(random), random.between(1, 2)),
        7 => InjectedFault::OneWay(draw_target(random), random.chance(1, 2)),
        8 => InjectedFault::Flap(draw_target(random), random.log_uniform(20, 3000)),
        9 => InjectedFault::PeerNetwork(draw_condition(random, true)),
        10 => {
            let bytes_per_s = random.log_uniform(2_000, 500_000);
            InjectedFault::Link(
                draw_target(random),
                LinkCondition { bytes_per_s, ..LinkCondition::HEALTHY },
            )
        }
        11 => InjectedFault::ClientNetwork(draw_condition(random, false)),
        12 => InjectedFault::SlowDisk(
            draw_target(random),
            random.below(4) * random.log_uniform(2, 2000),
        ),
        13 => InjectedFault::DiskError(draw_target(random), draw_countdown(random)),
        14 => InjectedFault::DiskFull(draw_target(random)),
        15 => InjectedFault::SnapshotError(draw_target(random)),
        16 => {
            let by_ms = random.log_uniform(1, DAY_MS) as i64;
            InjectedFault::ClockJump(
                draw_target(random),
                if random.chance(1, 2) { by_ms } else { -by_ms },
            )
        }
        17 => InjectedFault::ClockDrift(
            draw_target(random),
            random.between(0, 2 * DRIFT_PPM_MAX) as i64 - DRIFT_PPM_MAX as i64,
        ),
        18 => InjectedFault::Snapshot(draw_target(random)),
        19 => InjectedFault::TransferLeadership,
        20 => InjectedFault::CorruptDisk(draw_target(random), random.below(8)),
        21 => InjectedFault::WipeDisk(draw_target(random)),
        22 => InjectedFault::RollBackDisk(draw_target(random)),
        23 => InjectedFault::CloneNode(draw_target(random)),
        24 => InjectedFault::IgnoreSyncs(draw_target(random)),
        25 => InjectedFault::StaleLeader,
        _ => InjectedFault::CrashInStore(draw_target(random), draw_countdown(random)),
    }
}

/// A random faulty network. Messages of clients are never duplicated.
fn draw_condition(random: &mut SimRng, between_peers: bool) -> LinkCondition {
    let delay_max_us = random.log_uniform(100, 300_000);
    LinkCondition {
        loss: random.below(2) * random.log_uniform(10, 4000),
        duplication: if between_peers { random.below(2) * random.log_uniform(10, 3000) } else { 0 },
        delay_us: (delay_max_us / 4 + 1, delay_max_us),
        delay_spikes: random.below(2) * random.log_uniform(10, 2000),
        delay_spike_us: (delay_max_us, random.log_uniform(delay_max_us, 120_000_000)),
        bytes_per_s: 0,
    }
}
