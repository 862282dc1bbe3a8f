//! The orderly end of a leadership: the leader writes its refusals of unmarked requests to the log,
//! and only then transfers the leadership. So no later leader gives units to a copy of them.
//!
//! The leader first *seals* its refusal memory. From then on it defers the unmarked requests that
//! it would refuse, and continues to sell. If the transfer fails, it removes the seal.
//!
//! Deliberately not here: how other nodes keep the refusals (`refusal_memory`).

use raft::StateRole;

use super::{ENTRY_BYTES_MAX, Replica, ReplicaActions};
use crate::ledger::command::{CommandBatch, HandedRefusals};
use crate::time::Moment;

/// The refusals in one entry. The remaining bytes are sufficient for the headers.
const REFUSALS_PER_ENTRY: usize = (ENTRY_BYTES_MAX - 256) / size_of::<u64>();

/// No entry with refusals is proposed while this many entries are not applied. Purchases wait for
/// these entries, so a larger number makes them slower.
const PENDING_ENTRIES_MAX: usize = 8;

/// The node that gets the leadership.
#[derive(Clone, Copy, Debug)]
pub(super) enum Successor {
    /// This voter.
    Node(u64),
    /// The voter whose log is the most complete when the refusals are committed.
    Best,
}

/// A hand-over of this leader. It exists for as long as the refusal memory is sealed in its term.
#[derive(Debug)]
pub(super) struct HandOver {
    term: u64,
    /// The last log index before the hand-over.
    start_index: u64,
    /// The index of the last proposed entry with refusals. 0 if there is none.
    last_index: u64,
    /// The refusals that are not proposed yet.
    remaining: Vec<HandedRefusals>,
    /// Whether the log could take all refusals.
    is_whole: bool,
    /// `None` after the transfer has started.
    successor: Option<Successor>,
}

impl Replica {
    /// `Some` while the log contains all recent refusals of this leader, and it gives no further
    /// ones. They follow the returned index.
    pub fn refusals_handed_over_after(&self) -> Option<u64> {
        let hand_over = self.hand_over.as_ref()?;
        (hand_over.is_whole && hand_over.successor.is_none()).then_some(hand_over.start_index)
    }

    /// Whether refusals must still be committed, so that the process must not end.
    pub(super) fn is_handing_over(&self) -> bool {
        self.hand_over.as_ref().is_some_and(|hand_over| hand_over.successor.is_some())
    }

    /// Starts a hand-over. If one is in progress, only its successor changes.
    pub(super) fn begin_hand_over(&mut self, successor: Successor) {
        let raft = &self.node.raft;
        if raft.state != StateRole::Leader || !self.leadership.may_propose() {
            return self.start_transfer(successor);
        }
        let term = raft.term;
        let start_index = raft.raft_log.last_index();
        let earlier = self.hand_over.take().filter(|earlier| earlier.term == term);
        let hand_over = earlier.unwrap_or_else(|| {
            let refusals = &self.applied.published().refusals;
            let remaining = refusals.seal(self.applied.ledger().now_ms());
            HandOver {
                term,
                start_index,
                last_index: 0,
                remaining,
                is_whole: true,
                successor: None,
            }
        });
        self.hand_over = Some(HandOver { successor: Some(successor), ..hand_over });
        self.transfer_if_handed_over();
    }

    /// Proposes the next refusals, starts the transfer after the last ones, or ends the hand-over.
    pub(super) fn continue_hand_over(&mut self, now: Moment, actions: &mut ReplicaActions) {
        let Some(hand_over) = &self.hand_over else { return };
        let raft = &self.node.raft;
        if raft.state != StateRole::Leader || raft.term != hand_over.term {
            // The seal stays until the next leadership: a net thread may still use the old gate.
            self.hand_over = None;
        } else if hand_over.successor.is_some() {
            self.propose_refusals(now, actions);
            self.transfer_if_handed_over();
        } else if raft.lead_transferee.is_none() && self.leadership.may_propose() {
            self.applied.published().refusals.unseal();
            self.hand_over = None;
        }
    }

    fn propose_refusals(&mut self, now: Moment, actions: &mut ReplicaActions) {
        let Some(mut hand_over) = self.hand_over.take() else { return };
        // The clock of a stopping leader does not run. Its entries do not move ledger time.
        let clock_ms = self.ledger_clock.read(now).unwrap_or(self.applied.ledger().now_ms());
        while let Some(refusals) = hand_over.remaining.last_mut()
            && self.can_log_refusals()
            && self.durability.can_queue_full_entry()
            && self.pending_entries.len() < PENDING_ENTRIES_MAX
        {
            let rest_len = refusals.entries.len().saturating_sub(REFUSALS_PER_ENTRY);
            let part =
                HandedRefusals { entries: refusals.entries[rest_len..].to_vec(), ..*refusals };
            let batch = CommandBatch::HandOver(Box::new(part));
            if !self.propose_entry(clock_ms, vec![batch], Vec::new(), actions) {
                break;
            }
            hand_over.last_index = self.node.raft.raft_log.last_index();
            refusals.entries.truncate(rest_len);
            hand_over.remaining.pop_if(|refusals| refusals.entries.is_empty());
        }
        if !hand_over.remaining.is_empty() && !self.can_log_refusals() {
            hand_over.remaining = Vec::new();
            hand_over.is_whole = false;
        }
        self.hand_over = Some(hand_over);
    }

    /// Whether all members can read entries with refusals, and the disk has space for them.
    fn can_log_refusals(&self) -> bool {
        self.accepts_confirms()
    }

    fn transfer_if_handed_over(&mut self) {
        let applied = self.applied.ledger().index();
        let hand_over = self.hand_over.as_mut();
        let done = hand_over.filter(|it| it.remaining.is_empty() && it.last_index <= applied);
        if let Some(successor) = done.and_then(|hand_over| hand_over.successor.take()) {
            self.start_transfer(successor);
        }
    }

    /// Lets Raft transfer the leadership now, whether or not the refusals are in the log.
    pub(super) fn start_transfer(&mut self, successor: Successor) {
        let raft = &self.node.raft;
        let voters = self.members.applied().voters.iter().copied();
        let others = voters.filter(|node| *node != self.config.identity.node);
        let matched = |node| raft.prs().get(node).map_or(0, |progress| progress.matched);
        let rank = |node: &u64| (self.peer_identities.is_reachable(*node), matched(*node));
        let node = match successor {
            Successor::Node(node) => Some(node),
            Successor::Best => others.max_by_key(rank),
        };
        if let Some(node) = node
            && raft.state == StateRole::Leader
        {
            self.node.transfer_leader(node);
        }
    }
}
