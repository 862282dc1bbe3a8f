//! Reads the events of a survivor. Other members supply those that it lacks.

use sluice_core::stream::EventBlock;

use crate::events::{EventReadError, EventReader, EventStore, READ_EVENTS_MAX};

/// The events that any of the disks has, in the order of their sequences.
#[derive(Debug)]
pub struct SurvivingEvents {
    readers: Vec<EventReader>,
    after: u64,
    /// Retention has deleted the survivor's events up to this one, so no group needs them.
    dropped_up_to: u64,
    last: u64,
}

impl SurvivingEvents {
    /// The next block starts after this sequence.
    pub fn after(&self) -> u64 {
        self.after
    }

    /// Reads the next events. It skips those that are missing or damaged on all disks.
    pub fn read(&mut self) -> Result<Option<EventBlock>, EventReadError> {
        while self.after < self.last {
            let count = (self.last - self.after).min(READ_EVENTS_MAX as u64) as usize;
            let mut skip_to = self.last;
            for reader in &mut self.readers {
                let lacks_to = match reader.read_block(self.after + 1, count) {
                    Ok(Some(block)) => {
                        self.after = block.last();
                        return Ok(Some(block));
                    }
                    Ok(None) => self.last,
                    Err(EventReadError::Missing(gap) | EventReadError::Lost(gap)) => gap.to,
                    Err(EventReadError::Damaged { sequence, .. }) => sequence,
                    Err(EventReadError::Dropped { to }) => to,
                    Err(error) => return Err(error),
                };
                skip_to = skip_to.min(lacks_to);
            }
            self.after = skip_to;
        }
        Ok(None)
    }

    pub(super) fn of(store: &EventStore) -> Self {
        let stats = store.stats();
        Self {
            readers: vec![store.reader()],
            after: stats.first - 1,
            dropped_up_to: stats.dropped_up_to,
            last: stats.last,
        }
    }

    /// Call it before the first read.
    pub(super) fn add_member(&mut self, reader: EventReader) {
        self.after = self.after.min(self.dropped_up_to.max(reader.first() - 1));
        self.readers.push(reader);
    }
}
