//! Invariant 23: a pool passes an event only if a worker has acknowledged it, or if the pool does
//! not select it.
//!
//! The leader widens each acknowledgement to a range, from what only it knows about the deliveries.
//! The model accepts any range, so this checker compares the ranges with the requests.
//!
//! Deliberately not here: pools whose workers take events without an acknowledgement, or pass gaps.

use std::collections::BTreeSet;

use sluice_model::history::RecordedRequest;
use sluice_model::model::Timeline;
use sluice_model::violation::Violation;
use sluice_protocol::group::GroupName;

use super::setup::violation;

/// Report each request when it is sent, and call [`Self::check_entry`] after each entry.
#[derive(Debug, Default)]
pub struct PoolChecker {
    /// The number of checked events.
    pub checks: u64,
    /// The pool and the sequence of each acknowledgement that a worker has sent.
    sent_acks: BTreeSet<(GroupName, u64)>,
}

impl PoolChecker {
    /// Records that a client sends a request.
    pub fn on_request(&mut self, request: &RecordedRequest) {
        if let RecordedRequest::AckEvent(item) = request {
            self.sent_acks.insert((item.name, item.sequence.get()));
        }
    }

    /// Checks the events that pools have passed in the last entry of the timeline.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_entry(&mut self, timeline: &Timeline) -> Result<(), Violation> {
        let index = timeline.last_index();
        if !timeline.applied_entry(index).is_some_and(|entry| entry.touches_groups) {
            return Ok(());
        }
        for pool in timeline.groups_at(index).filter(|group| group.is_pool()) {
            // A new pool starts where its creator says, and a seek raises the epoch.
            let before = timeline.group(pool.id, index - 1).filter(|it| it.epoch == pool.epoch);
            let Some(before) = before.filter(|before| *before != pool) else { continue };
            for (event, _) in timeline.events_after(before.cursor()) {
                let sequence = event.sequence;
                if !pool.has_acked(sequence) || before.has_acked(sequence) || !pool.wants(event) {
                    continue;
                }
                self.checks += 1;
                if !self.sent_acks.contains(&(pool.name, sequence)) {
                    let id = pool.id;
                    return violation!(
                        "pools",
                        "entry {index}: pool {id} passes {event:?}, which nobody has acknowledged"
                    );
                }
            }
        }
        Ok(())
    }
}
