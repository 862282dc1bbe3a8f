//! A simulated machine: a disk, clocks, and possibly a process of a node.

use sluice_core::published::WriteLevel;
use sluice_core::replica::StopReason;
use sluice_core::replica::disk::LogStep;

use super::event::WorldEvent;
use super::process::SimProcess;
use crate::clock::SimClock;
use crate::disk::SimDisk;
use crate::random::SimRng;

/// Why no process is running.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DownReason {
    /// The process was stopped or has crashed. It can be started again.
    Stopped,
    /// The disk was rejected. The process is never started again.
    DiskRejected,
    /// The recovered data was inconsistent, or the core panicked. The process is never started
    /// again.
    Unusable,
    /// The process stopped itself.
    StoppedItself(StopReason),
    /// The node was removed from the cluster, and the operator has switched off the machine.
    Retired,
}

/// How slow and how full a disk is. All other disk faults are in `FileFaults`.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DiskFaults {
    /// Operations take this many times as long. 0 and 1 mean the normal speed.
    pub(crate) slowdown_factor: u64,
    /// No operation completes before this time.
    pub(crate) stalled_until_us: u64,
    /// How full the disk is, from 0 (enough space, [`WriteLevel::AllRequests`]) to 3 (full,
    /// [`WriteLevel::ReadOnly`]). A higher value allows fewer kinds of requests.
    pub(crate) fullness: usize,
}

impl DiskFaults {
    /// Returns which kinds of requests the free disk space allows.
    pub(crate) fn write_level(&self) -> WriteLevel {
        WriteLevel::ALL[WriteLevel::ALL.len() - 1 - self.fullness]
    }
}

/// A simulated machine. The world owns all hosts, and starts and stops their processes.
pub(crate) struct Host {
    pub(crate) node: u64,
    /// The id by which the checkers identify this host. Normally it is the node id. A host that
    /// runs on a copy of the disk of another host has the same node id as that host, so it gets a
    /// different `checker_id`.
    pub(crate) checker_id: u64,
    pub(crate) disk: SimDisk,
    pub(crate) clock: SimClock,
    pub(crate) process: Option<SimProcess>,
    pub(crate) down: DownReason,
    /// The number of starts and ends of processes. Inputs for an earlier process have a lower
    /// number and are dropped.
    pub(crate) process_number: u64,
    /// Inputs that arrived while the process was suspended.
    pub(crate) backlog: Vec<WorldEvent>,
    /// The number of active faults that suspend the process.
    pub(crate) pauses: u32,
    /// The number of active faults that prevent a start of the process.
    pub(crate) start_blocks: u32,
    pub(crate) disk_faults: DiskFaults,
    /// The number of failed file operations before the last start.
    pub(crate) failed_operations_at_start: u64,
    /// The log step that the last process was writing when it ended. The step may or may not be on
    /// the disk.
    pub(crate) interrupted_step: Option<LogStep>,
    /// Whether the disk has lost synced data or was copied. Then the other nodes may refuse the
    /// process.
    pub(crate) peers_may_refuse_node: bool,
    /// Copies of the disk from its last starts, for rollbacks.
    pub(crate) copies: Vec<SimDisk>,
    pub(crate) random: SimRng,
}

impl Host {
    pub(crate) fn new(node: u64, disk: SimDisk, clock: SimClock, random: SimRng) -> Self {
        Self {
            node,
            checker_id: node,
            disk,
            clock,
            process: None,
            down: DownReason::Stopped,
            process_number: 0,
            backlog: Vec::new(),
            pauses: 0,
            start_blocks: 0,
            disk_faults: DiskFaults::default(),
            failed_operations_at_start: 0,
            interrupted_step: None,
            peers_may_refuse_node: false,
            copies: Vec::new(),
            random,
        }
    }

    /// Returns whether a file operation has failed since the last start.
    pub(crate) fn has_had_disk_error(&self) -> bool {
        self.disk.files.failed_operations() > self.failed_operations_at_start
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.pauses > 0
    }

    /// Returns whether a process is running or can be started again.
    pub(crate) fn can_run(&self) -> bool {
        self.process.is_some()
            || match self.down {
                DownReason::Stopped => true,
                DownReason::StoppedItself(reason) => reason.may_start_again(),
                _ => false,
            }
    }

    /// Returns how long the disk needs for a log step of this size.
    pub(crate) fn write_us(&mut self, now_us: u64, bytes: usize) -> u64 {
        let normal_us = self.random.log_uniform(60, 900) + bytes as u64 / 500;
        let slow_us = normal_us * self.disk_faults.slowdown_factor.max(1);
        slow_us.max(self.disk_faults.stalled_until_us.saturating_sub(now_us))
    }
}
