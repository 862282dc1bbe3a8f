//! How the last waiting carts have left their lists. It has no names.

use std::collections::VecDeque;

use sluice_client::{Event, UserId};
use sluice_protocol::DropRound;
use sluice_protocol::waiting::ListStep;
use sluice_support::EndedWait;

/// A story tells this many. Each costs a read of its product.
const TOLD_MAX: usize = 20;

/// The oldest comes first. Support reads rarely, so a scan is cheaper than an index.
#[derive(Debug, Default)]
pub(super) struct EndedWaits(VecDeque<EndedWait>);

impl EndedWaits {
    pub(super) fn add(
        &mut self,
        event: &Event,
        step: ListStep,
        round: DropRound,
        bytes_max: usize,
    ) {
        // A full queue would double its memory.
        if self.0.len() == self.0.capacity() && 2 * self.bytes() > bytes_max {
            self.0.pop_front();
        }
        let Event { user, product, quantity, time_ms, .. } = *event;
        self.0.push_back(EndedWait { user, round, product, quantity, step, time_ms });
    }

    /// The newest comes first.
    pub(super) fn of_user(&self, user: UserId) -> Vec<EndedWait> {
        self.0.iter().rev().filter(|wait| wait.user == user).take(TOLD_MAX).copied().collect()
    }

    pub(super) fn bytes(&self) -> usize {
        self.0.capacity() * size_of::<EndedWait>()
    }
}
