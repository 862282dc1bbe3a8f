//! Executes the commands about pools.
//!
//! Deliberately not here: which events a command may acknowledge. Only the leader knows the
//! workers, so the checker `pools` decides this.

use sluice_ledger::command::PoolAckCommand;
use sluice_protocol::group::{GroupName, GroupSettings};
use sluice_protocol::limits::POOL_PENDING_MAX;
use sluice_protocol::{Answer, RefusedField, Status, pool};

use super::applier::ModelApplier;
use super::groups::ModelPool;

/// The most acknowledged ranges after the cursor of a pool.
const RANGES_MAX: usize = 2 * POOL_PENDING_MAX;

impl ModelApplier<'_> {
    pub(super) fn create_pool(
        &mut self,
        name: GroupName,
        after: u64,
        settings: GroupSettings,
        kept_settings: u32,
    ) -> Answer {
        if self.named_group(name).is_ok() {
            return Answer::status_only(self.at, Status::IdConflict);
        }
        let answer = self.put_group(name, after, settings, kept_settings);
        if let Ok(id) = self.named_group(name) {
            self.group(id).pool = Some(ModelPool::default());
        }
        answer
    }

    /// Records the delivery of an event, and acknowledges a range. `Err` contains a refusal.
    pub(super) fn ack_events(&mut self, ack: &PoolAckCommand) -> Result<Answer, Answer> {
        let id = self.known_group(ack.group_id)?;
        let before = self.state.groups[&id].clone();
        let mut pool = before.pool.clone().ok_or(pool::not_a_pool(self.at))?;
        self.check_range(RefusedField::Sequence, ack.last, 0..=self.state.sequence)?;
        if ack.epoch != before.epoch {
            return Ok(Answer::done(self.at, 0));
        }
        if ack.sequence <= self.state.sequence {
            pool.delivered_upto = pool.delivered_upto.max(ack.sequence);
            self.group(id).pool = Some(pool.clone());
        }

        // The first range is all that the cursor has passed.
        let old = [&[(0, before.cursor())], &pool.acked[..]].concat();
        let new = with_range(&old, (ack.after, ack.last));
        if new == old {
            return Ok(Answer::done(self.at, 0));
        }
        if new[1..].len() > RANGES_MAX {
            return Err(self.full_answer());
        }
        let group = self.group(id);
        group.partitions.iter_mut().for_each(|partition| partition.cursor = new[0].1);
        group.pool = Some(ModelPool { acked: new[1..].to_vec(), ..pool });
        Ok(Answer::done(self.at, (!before.has_acked(ack.sequence)).into()))
    }
}

/// Adds a range unless it is empty, and joins all ranges that touch.
fn with_range(ranges: &[(u64, u64)], added: (u64, u64)) -> Vec<(u64, u64)> {
    let mut sorted = ranges.to_vec();
    sorted.extend((added.0 < added.1).then_some(added));
    sorted.sort_unstable();
    let mut joined: Vec<(u64, u64)> = Vec::new();
    for (after, last) in sorted {
        match joined.last_mut() {
            Some(previous) if after <= previous.1 => previous.1 = previous.1.max(last),
            _ => joined.push((after, last)),
        }
    }
    joined
}
