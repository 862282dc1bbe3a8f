//! Handles the ticks of Raft's clock, and detects a leader whose disk hangs.

use raft::StateRole;

use super::ticks::ticks_for_ms;
use super::{Replica, StopReason};

/// Ticks after which a leader transfers the leadership if its disk does not respond.
const STALL_TICKS: u32 = ticks_for_ms(500);
/// Ticks after which such a leader steps down, even if no other node has taken over.
const STALL_TICKS_MAX: u32 = ticks_for_ms(1_200);

impl Replica {
    /// Handles one tick of Raft's clock.
    pub fn tick(&mut self) {
        if self.is_ending() {
            return;
        }
        self.peer_identities.tick();
        if self.patience.tick() {
            self.node.raft.election_elapsed = 0;
        }
        if self.election_timer.tick() {
            // This node is in quarantine, so Raft gets no tick and starts no election. But the time
            // since the last heartbeat must still be counted, so that the node can start an
            // election soon after the quarantine.
            self.node.raft.election_elapsed += 1;
        } else if self.node.raft.state == StateRole::Leader || self.can_campaign() {
            self.node.tick();
        }
        self.election_timer.pick_timeout(&mut self.node.raft);
        if self.removed_nodes.tick_and_check_may_stop() {
            self.stop_reason = Some(StopReason::Removed);
        }
        let leads = self.node.raft.state == StateRole::Leader;
        let leader = self.node.raft.leader_id;
        let applied = self.applied.ledger().index();
        self.hello_sender.tick(&self.members, applied, leads, &mut self.outbox);
        let failed = self.snapshot_transfers.tick(applied, &mut self.outbox);
        self.finish_transfers(failed);
        let tick = self.read_queue.tick();
        if !leads {
            self.follower_reads.tick(tick, leader, &mut self.read_queue);
        }
        self.leadership.tick(leads);
        self.leave_joint_membership();
        self.check_disk_stall();
    }

    /// Reports how long a call of [`Self::drive`] has taken in which entries were applied.
    pub fn record_apply_time(&mut self, duration_ms: u64) {
        self.patience.record_work(duration_ms);
    }

    /// Whether Raft may start an election. It may not in two cases. First, while a received
    /// snapshot is being installed: before an election, Raft searches the committed entries that
    /// are not applied yet for changes of the membership, and it cannot read them during the
    /// installation. Second, while this node is the only voter and a part of its log is not
    /// durable: such a node would win the election at once, and Raft panics if the log of a new
    /// leader is not durable.
    pub(super) fn can_campaign(&self) -> bool {
        let raft = &self.node.raft;
        let is_durable = raft.raft_log.last_index() == raft.raft_log.persisted;
        !self.snapshots.is_installing() && (is_durable || !raft.prs().is_singleton())
    }

    /// Monitors the disk of the leader. If it hangs, this node cannot commit with its own log, and
    /// another node should lead.
    fn check_disk_stall(&mut self) {
        let stalled_ticks = self.durability.tick();
        // If there is no other voter, no other node can lead.
        if self.node.raft.state != StateRole::Leader || self.node.raft.prs().is_singleton() {
            return;
        }
        if stalled_ticks == STALL_TICKS {
            self.transfer_to_best_voter();
        } else if stalled_ticks >= STALL_TICKS_MAX {
            let term = self.node.raft.term;
            self.node.raft.become_follower(term, 0);
        }
    }
}
