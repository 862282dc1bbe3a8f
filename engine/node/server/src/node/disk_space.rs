//! Determines which kinds of requests may be written. This depends on the free disk space, so that
//! the log never fills the disk. It also depends on the size of the events that wait in memory,
//! because a slow disk may write events more slowly than the sale creates them.
//!
//! The less space is free, the fewer kinds of requests are admitted. The log thread checks after
//! each step, because a fast log can write tens of megabytes between two timed checks. The replica
//! thread checks at intervals, because an operator may free space.
//!
//! Deliberately not here: the level that each request needs ([`WriteLevel`]).

use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use sluice_core::published::WriteLevel;
use sluice_storage::file_system::DiskPath;

use crate::config::LogConfig;
use crate::shared::NodeShared;

/// Bytes of unwritten events at which the node stops accepting reservations.
const QUEUED_EVENT_BYTES_MAX: u64 = 256 << 20;

/// Determines the current level ([`WriteLevel`]), and publishes it. Each thread that checks the
/// disk has its own copy.
#[derive(Clone, Debug)]
pub(super) struct DiskSpace {
    /// The data directory.
    dir: DiskPath,
    /// The levels above the lowest one in ascending order, with the free bytes that each requires.
    levels: [(WriteLevel, u64); 3],
    queued_event_bytes_max: u64,
    current: Arc<Mutex<DiskLevels>>,
}

/// The lower of these levels is published.
#[derive(Debug)]
struct DiskLevels {
    own: WriteLevel,
    majority: WriteLevel,
}

impl DiskSpace {
    /// Creates the check for the data in `dir`. Each level requires at most half as much free space
    /// as the next higher level. So when the node leaves a level, some space is left for the lower
    /// levels.
    pub(super) fn new(dir: &Path, config: &LogConfig) -> Self {
        // In the name of the setting, *remedy* means a change of consumer groups that frees disk
        // space. For example, the events of a removed group can be deleted.
        let reservations_min = config.disk_free_min;
        let confirms_min = config.disk_free_confirm_min.min(reservations_min / 2);
        let groups_min = config.disk_free_remedy_min.min(confirms_min / 2);
        let levels = [
            (WriteLevel::GroupCommands, groups_min),
            (WriteLevel::ExistingReservations, confirms_min),
            (WriteLevel::AllRequests, reservations_min),
        ];
        let all = WriteLevel::AllRequests;
        let current = Arc::new(Mutex::new(DiskLevels { own: all, majority: all }));
        Self { dir: dir.into(), levels, queued_event_bytes_max: QUEUED_EVENT_BYTES_MAX, current }
    }

    /// Lowers the limit for unwritten events.
    pub(super) fn with_events_within(self, bytes: u64) -> Self {
        Self { queued_event_bytes_max: bytes.min(QUEUED_EVENT_BYTES_MAX), ..self }
    }

    /// The level of this node's disk at the last check.
    pub(super) fn own_level(&self) -> WriteLevel {
        self.current.lock().own
    }

    /// Limits the published level to what the disks of a majority allow.
    pub(super) fn set_majority_level(&self, level: WriteLevel, shared: &NodeShared) {
        let mut current = self.current.lock();
        current.majority = level;
        shared.published.set_write_level(level.min(current.own));
    }

    /// Checks the disk and publishes the current level. Any thread may call it.
    pub(super) fn update_admission(&self, shared: &NodeShared) {
        let free_bytes = self.dir.free_bytes().unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot determine the free disk space");
            u64::MAX
        });
        shared.metrics.disk_free_bytes.set(free_bytes);
        let queued_event_bytes = shared.event_writer.queued_bytes();
        let disk_level = self.level_on_disk(free_bytes);
        let event_level = level_in_memory(queued_event_bytes, self.queued_event_bytes_max);
        let level = disk_level.min(event_level);
        let mut current = self.current.lock();
        if std::mem::replace(&mut current.own, level) == level {
            return;
        }
        shared.published.set_write_level(level.min(current.majority));
        drop(current);
        if level == WriteLevel::AllRequests {
            tracing::info!(
                free_bytes,
                "enough disk space is free again, and events are written fast enough: all requests \
                are admitted"
            );
        } else if event_level < disk_level {
            tracing::error!(
                queued_event_bytes,
                "the disk is too slow to write the events: {}",
                describe_level(level)
            );
        } else {
            tracing::error!(
                free_bytes,
                "the disk is nearly full: {}. Free some disk space",
                describe_level(level)
            );
        }
    }

    /// Returns the highest level for which this many free bytes are enough.
    fn level_on_disk(&self, free_bytes: u64) -> WriteLevel {
        let allowed_levels = self.levels.iter().take_while(|(_, required)| free_bytes >= *required);
        allowed_levels.last().map_or(WriteLevel::ReadOnly, |(level, _)| *level)
    }
}

/// Returns the level for this many bytes of unwritten events. Confirms and cancels create events
/// too, so they are stopped at twice the limit.
fn level_in_memory(queued_bytes: u64, bytes_max: u64) -> WriteLevel {
    match queued_bytes / bytes_max {
        0 => WriteLevel::AllRequests,
        1 => WriteLevel::ExistingReservations,
        _ => WriteLevel::GroupCommands,
    }
}

/// Describes what the level allows, for the log and for `/readyz`.
pub(super) fn describe_level(level: WriteLevel) -> &'static str {
    match level {
        WriteLevel::AllRequests => "all requests are admitted",
        WriteLevel::ExistingReservations => {
            "new holds are stopped; payments, cancels and reads continue"
        }
        WriteLevel::GroupCommands => "only reads and changes of consumer groups continue",
        WriteLevel::ReadOnly => "only reads continue",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Config, ConfigArgs};

    const MIB: u64 = 1 << 20;

    #[test]
    fn less_free_space_allows_fewer_kinds_of_requests() {
        // By default, the three levels require 16, 64 and 256 MiB.
        let log = Config::load(&ConfigArgs::default()).unwrap().log;
        let disk_space = DiskSpace::new(Path::new("."), &log);
        let free_bytes =
            [0, 16 * MIB - 1, 16 * MIB, 64 * MIB - 1, 64 * MIB, 256 * MIB - 1, 256 * MIB];
        let [read_only, groups, existing, all] = WriteLevel::ALL;
        let expected = [read_only, read_only, groups, groups, existing, existing, all];
        assert_eq!(free_bytes.map(|bytes| disk_space.level_on_disk(bytes)), expected);
        let disk_space =
            DiskSpace::new(Path::new("."), &LogConfig { disk_free_min: 12 * MIB, ..log.clone() });
        let free_bytes = [3 * MIB - 1, 3 * MIB, 6 * MIB, 12 * MIB];
        assert_eq!(free_bytes.map(|bytes| disk_space.level_on_disk(bytes)), WriteLevel::ALL);
        let disk_space = DiskSpace::new(Path::new("."), &LogConfig { disk_free_min: 0, ..log });
        assert_eq!(
            disk_space.level_on_disk(0),
            all,
            "without a required minimum, nothing is restricted"
        );
    }

    #[test]
    fn unwritten_events_stop_reservations_first() {
        let queued_bytes = [0, 256 * MIB - 1, 256 * MIB, 512 * MIB - 1, 512 * MIB];
        let [_, groups, existing, all] = WriteLevel::ALL;
        assert_eq!(
            queued_bytes.map(|bytes| level_in_memory(bytes, QUEUED_EVENT_BYTES_MAX)),
            [all, all, existing, existing, groups]
        );
    }
}
