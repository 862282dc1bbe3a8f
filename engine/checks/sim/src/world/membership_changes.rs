//! The simulated operator, who changes the membership. The operator replaces nodes whose disks are
//! lost. In some runs the operator also adds, removes and replaces nodes at random.
//!
//! At regular intervals the operator reads the membership from the leader, and requests the next
//! change that leads to the current goal. If the change is refused, the operator tries again later.
//! A real operator has the same information and the same commands.

use sluice_core::replica::disk::Membership;
use sluice_core::replica::membership::{MembershipChange, MembershipChangeError};

use super::World;
use super::event::WorldEvent;
use super::host::DownReason;
use super::operator::OperatorGoal;
use crate::coverage::Path;

/// How often the operator checks the membership, in microseconds.
const CHECK_INTERVAL_US: u64 = 300_000;
/// How long the operator waits for the result of a change, in microseconds.
const WAIT_US: u64 = 8_000_000;

impl World {
    /// Runs the operator: it chooses a goal if it has none, and requests the next change.
    pub(super) fn operate(&mut self) {
        self.schedule.after(CHECK_INTERVAL_US, WorldEvent::Operator);
        let now_us = self.now_us();
        if self.plan.scope.no_operator {
            return;
        }
        if self.operator.pending_change.is_some_and(|(.., since_us)| now_us < since_us + WAIT_US) {
            return;
        }
        self.operator.pending_change = None;
        let Some(leader) = self.leader() else { return };
        let Some(process) = &self.hosts[leader].process else { return };
        let members = process.replica.membership().clone();
        // The leader may refuse to remove a working voter until the lost ones are replaced.
        if self.lost_voter(&members).is_some() {
            self.operator.goal.take_if(|goal| matches!(goal, OperatorGoal::Shrink { .. }));
        }
        if self.operator.goal.is_none() {
            self.operator.goal = self.new_goal(&members);
            let goal = self.operator.goal;
            if let Some(goal) = goal {
                self.trace.add_line(now_us, || format!("the operator has a new goal: {goal:?}"));
            }
        }
        let Some(goal) = self.operator.goal else { return };
        match self.next_change(goal, &members, leader) {
            Some(change) => self.request_change(leader, change),
            None if is_reached(goal, &members) => {
                self.operator.goal = None;
                self.retire_removed(&members);
            }
            None => {}
        }
    }

    /// Chooses the next goal: to replace a voter that can never run again or, at random times, any
    /// other change. Returns `None` if nothing has to be changed now.
    fn new_goal(&mut self, members: &Membership) -> Option<OperatorGoal> {
        if let Some(old) = self.lost_voter(members) {
            return Some(OperatorGoal::Replace { old, new: self.new_node() });
        }
        if self.is_healed || !self.plan.changes_membership || !self.operator.random.chance(1, 60) {
            return None;
        }
        let old = *self.operator.random.pick(&members.voters);
        let voters = members.voters.len();
        match self.operator.random.below(4) {
            0 if voters < 5 => Some(OperatorGoal::Grow { new: self.new_node() }),
            1 if voters > 3 => Some(OperatorGoal::Shrink { old }),
            2 => Some(OperatorGoal::AddTemporarily { new: self.new_node() }),
            _ if voters > 1 => Some(OperatorGoal::Replace { old, new: self.new_node() }),
            _ => Some(OperatorGoal::Grow { new: self.new_node() }),
        }
    }

    /// A voter that can never run again.
    fn lost_voter(&self, members: &Membership) -> Option<u64> {
        let is_lost = |node: &u64| {
            let mut hosts = self.hosts.iter().filter(|host| host.checker_id == *node);
            hosts.all(|host| host.process.is_none() && host.start_blocks == 0 && !host.can_run())
        };
        members.voters.iter().copied().find(is_lost)
    }

    /// Adds a host and starts a process with a new node id on it. Returns the id.
    fn new_node(&mut self) -> u64 {
        let node = self.operator.next_node;
        self.operator.next_node += 1;
        let host = self.add_host(node, Membership::default());
        self.schedule.after(1000, WorldEvent::Start { host });
        node
    }

    /// Returns the next change that leads to the goal. Returns `None` if the goal is reached, or if
    /// the operator must wait, for example for the end of a joint membership. If the leader itself
    /// is to be removed, this function first transfers the leadership, and also returns `None`.
    fn next_change(
        &mut self,
        goal: OperatorGoal,
        members: &Membership,
        leader: usize,
    ) -> Option<MembershipChange> {
        let is_learner = |node: u64| members.learners.contains(&node);
        let is_voter = |node: u64| members.voters.contains(&node);
        let incarnation = |node: u64| {
            self.hosts
                .iter()
                .find(|host| host.node == node)
                .map_or(0, |host| host.disk.identity.incarnation)
        };
        let is_known = |node: u64| members.contains(node) || members.removed.contains(&node);
        match goal {
            OperatorGoal::Grow { new }
            | OperatorGoal::Replace { new, .. }
            | OperatorGoal::AddTemporarily { new }
                if !is_known(new) =>
            {
                Some(MembershipChange::AddLearner { node: new, incarnation: incarnation(new) })
            }
            OperatorGoal::Grow { new } if is_learner(new) => {
                Some(MembershipChange::Promote { node: new })
            }
            OperatorGoal::AddTemporarily { new } if is_learner(new) => {
                Some(MembershipChange::Remove { node: new })
            }
            OperatorGoal::Shrink { old } | OperatorGoal::Replace { old, .. }
                if is_voter(old) && self.hosts[leader].node == old =>
            {
                let running = self.running_nodes();
                let is_candidate = |node: &&u64| **node != old && running.contains(node);
                let others: Vec<u64> =
                    members.voters.iter().filter(is_candidate).copied().collect();
                if others.is_empty() {
                    return None;
                }
                let to = *self.operator.random.pick(&others);
                self.catch_panic(leader, |process| process.replica.transfer_leadership(to).is_ok());
                self.schedule_run(leader);
                None
            }
            OperatorGoal::Shrink { old } if is_voter(old) && members.voters.len() > 1 => {
                Some(MembershipChange::Remove { node: old })
            }
            OperatorGoal::Replace { old, new } if is_learner(new) && is_voter(old) => {
                Some(MembershipChange::Replace { node: old, replacement: new })
            }
            OperatorGoal::Replace { old, new } if is_learner(new) && !is_voter(old) => {
                Some(MembershipChange::Promote { node: new })
            }
            OperatorGoal::Replace { old, new } if is_voter(new) && is_voter(old) => {
                Some(MembershipChange::Remove { node: old })
            }
            _ => None,
        }
    }

    fn request_change(&mut self, leader: usize, change: MembershipChange) {
        let now_us = self.now_us();
        self.operator.ticket += 1;
        let ticket = self.operator.ticket;
        self.operator.pending_change = Some((ticket, change, now_us));
        self.trace.add_line(now_us, || format!("the operator requests {change:?}"));
        self.catch_panic(leader, |process| process.replica.change_members(ticket, change));
        self.schedule_run(leader);
    }

    /// Handles the result of the change that was requested with this ticket.
    pub(super) fn handle_change_result(
        &mut self,
        ticket: u64,
        result: Result<u64, MembershipChangeError>,
    ) {
        let now_us = self.now_us();
        let Some((_, change, _)) =
            self.operator.pending_change.take_if(|(pending, ..)| *pending == ticket)
        else {
            return;
        };
        self.trace.add_line(now_us, || format!("result of {change:?}: {result:?}"));
        let path = match (result, change) {
            (Err(_), _) => Path::ChangeRefused,
            (Ok(_), MembershipChange::AddLearner { .. }) => Path::LearnerAdded,
            (Ok(_), MembershipChange::Promote { .. }) => Path::LearnerPromoted,
            (Ok(_), MembershipChange::Remove { .. }) => Path::NodeRemoved,
            (Ok(_), MembershipChange::Replace { .. }) => Path::VoterReplaced,
        };
        self.coverage.hit(path);
        if matches!(path, Path::LearnerPromoted | Path::VoterReplaced)
            && self.workload.has_open_frames()
        {
            self.coverage.hit(Path::PromotedUnderLoad);
        }
    }

    /// Switches off the hosts of removed nodes whose processes are not running. They are never
    /// started again.
    pub(super) fn retire_removed(&mut self, members: &Membership) {
        for host in &mut self.hosts {
            if members.removed.contains(&host.node) && host.process.is_none() {
                host.down = DownReason::Retired;
            }
        }
    }
}

fn is_reached(goal: OperatorGoal, members: &Membership) -> bool {
    let is_joint = !members.outgoing.is_empty();
    let is_removed = |node: u64| members.removed.contains(&node);
    let is_voter = |node: u64| members.voters.contains(&node);
    !is_joint
        && match goal {
            OperatorGoal::Grow { new } => is_voter(new) || is_removed(new),
            OperatorGoal::Shrink { old } => is_removed(old) || members.voters.len() <= 1,
            OperatorGoal::Replace { old, new } => {
                (is_voter(new) || is_removed(new)) && is_removed(old)
            }
            OperatorGoal::AddTemporarily { new } => is_removed(new),
        }
}
