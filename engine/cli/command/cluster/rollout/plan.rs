//! Chooses the next step of a rollout.
//!
//! Kubernetes notices a lost machine late, and an older node is ready before it has caught up. So a
//! running node is stopped only if the leader also says that the majority does not need it.

use std::fmt;
use std::time::Duration;

use sluice_server::peers::operator::{ClusterStatus, MemberStatus};

/// A member that has been silent for longer does not count. It answers many heartbeats a second.
const SILENCE_MS_MAX: u64 = 2000;

/// A StatefulSet of nodes.
pub(super) struct NodeSet {
    /// Whether its controller has seen its last change. Until then, `is_outdated` may be wrong.
    pub(super) is_observed: bool,
    /// For how long a step must stay the right one before it stops a running node.
    pub(super) pause: Duration,
    /// One entry for each replica.
    pub(super) pods: Vec<NodePod>,
}

/// A pod that is missing or terminating has only a name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct NodePod {
    pub(super) name: String,
    pub(super) uid: String,
    pub(super) is_outdated: bool,
    /// Whether its program runs, and has passed the startup probe.
    pub(super) is_running: bool,
    pub(super) is_ready: bool,
}

impl NodePod {
    fn hosts(&self, member: &MemberStatus) -> bool {
        let address = member.peer_address.as_deref().unwrap_or_default();
        address.split('.').next() == Some(&self.name)
    }
}

/// The members as the leader sees them.
pub(super) struct LeaderView {
    pub(super) cluster: ClusterStatus,
    /// A member with this entry has caught up. It is a little older than the commit index, because
    /// some follower always lacks the last entries during a sale.
    pub(super) needed_index: u64,
}

impl LeaderView {
    fn voters(&self) -> impl Iterator<Item = &MemberStatus> {
        self.cluster.members.iter().filter(|member| member.role != "learner")
    }

    fn has_caught_up(&self, member: &MemberStatus) -> bool {
        if member.is_leader {
            return true;
        }
        let Some(progress) = &member.progress else { return false };
        member.connected
            && progress.ms_since_contact.is_some_and(|ms| ms <= SILENCE_MS_MAX)
            && progress.match_index >= self.needed_index
    }

    fn has_majority_without(&self, pod: &NodePod) -> bool {
        let others = self.voters().filter(|voter| self.has_caught_up(voter) && !pod.hosts(voter));
        !self.cluster.membership_changing && 2 * others.count() > self.voters().count()
    }

    /// Checks that each pod has a voter, and that each voter has caught up.
    fn check_whole(&self, pods: &[NodePod]) -> Result<(), String> {
        if self.cluster.membership_changing {
            return Err("the members are changing".to_owned());
        }
        if let Some(voter) = self.voters().find(|voter| !self.has_caught_up(voter)) {
            let address = voter.peer_address.as_deref().unwrap_or("an unknown address");
            return Err(format!("node {} at {address} is away or has not caught up", voter.node));
        }
        if let Some(pod) = pods.iter().find(|pod| !self.voters().any(|voter| pod.hosts(voter))) {
            return Err(format!("{} does not vote yet", pod.name));
        }
        Ok(())
    }

    fn is_led_by(&self, pod: &NodePod) -> bool {
        self.voters().any(|voter| voter.is_leader && pod.hosts(voter))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RolloutStep {
    Done,
    /// Has the reason.
    Wait(String),
    /// The pod runs no node, for example because of a wrong image or setting.
    ReplaceStopped(NodePod),
    /// The node of the pod runs, but is part of no majority that needs it.
    ReplaceUnready(NodePod),
    /// All nodes are well.
    Evict(NodePod),
}

impl fmt::Display for RolloutStep {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Done => write!(out, "all pods are updated and ready"),
            Self::Wait(reason) => write!(out, "the rollout waits: {reason}"),
            Self::ReplaceStopped(pod) => write!(out, "replacing {}, which does not run", pod.name),
            Self::ReplaceUnready(pod) => write!(out, "{} is next: it is not ready", pod.name),
            Self::Evict(pod) => write!(out, "{} is next: all nodes are well", pod.name),
        }
    }
}

/// `ask_leader` returns the reason if no leader answers.
pub(super) fn next_step(
    set: &NodeSet,
    ask_leader: impl FnOnce() -> Result<LeaderView, String>,
) -> RolloutStep {
    if !set.is_observed {
        return RolloutStep::Wait("Kubernetes has not seen the last change yet".to_owned());
    }
    let outdated = || set.pods.iter().rev().filter(|pod| pod.is_outdated);
    if let Some(pod) = outdated().find(|pod| !pod.is_running) {
        return RolloutStep::ReplaceStopped(pod.clone());
    }
    if let Some(unready) = set.pods.iter().find(|pod| !pod.is_ready) {
        return match find_needless_pod(set, ask_leader) {
            Some(pod) => RolloutStep::ReplaceUnready(pod.clone()),
            None => RolloutStep::Wait(format!("{} is not ready", unready.name)),
        };
    }
    let Some(last) = outdated().next() else { return RolloutStep::Done };
    let leader = match ask_leader() {
        Ok(leader) => leader,
        Err(reason) => return RolloutStep::Wait(reason),
    };
    if let Err(reason) = leader.check_whole(&set.pods) {
        return RolloutStep::Wait(reason);
    }
    // The leader goes last, so that the leadership moves only once.
    RolloutStep::Evict(outdated().find(|pod| !leader.is_led_by(pod)).unwrap_or(last).clone())
}

/// Finds an outdated pod that is not ready and can be spared. The update may be what repairs it.
fn find_needless_pod(
    set: &NodeSet,
    ask_leader: impl FnOnce() -> Result<LeaderView, String>,
) -> Option<&NodePod> {
    let mut candidates = set.pods.iter().rev().filter(|pod| pod.is_outdated && !pod.is_ready);
    let first = candidates.clone().next()?;
    if let Ok(leader) = ask_leader() {
        return candidates.find(|pod| leader.has_majority_without(pod));
    }
    // A pod that is ready has a leader, which only this process fails to reach.
    if set.pods.iter().any(|pod| pod.is_ready) {
        return None;
    }
    // The majority may return with a pod that still starts.
    if set.pods.iter().any(|pod| !pod.is_running) {
        return None;
    }
    Some(first)
}

#[cfg(test)]
mod tests {
    use sluice_server::metrics::members::MemberProgress;

    use super::*;

    /// A pod is `o` (outdated) or `u`, with `?` if it is not ready, or `-` if it does not run.
    fn pod((number, word): (usize, &str)) -> NodePod {
        NodePod {
            name: format!("s-{number}"),
            uid: String::new(),
            is_outdated: word.starts_with('o'),
            is_running: !word.ends_with('-'),
            is_ready: word.len() == 1,
        }
    }

    fn member((number, word): (usize, &str)) -> MemberStatus {
        MemberStatus {
            node: number as u64,
            role: if word == "learner" { "learner" } else { "voter" }.to_owned(),
            is_leader: word == "leads",
            peer_address: Some(format!("s-{number}.nodes:7401")),
            connected: word != "away",
            progress: Some(MemberProgress {
                match_index: if word == "lags" { 9 } else { 10 },
                ms_since_contact: Some(if word == "silent" { 2001 } else { 0 }),
                ..MemberProgress::default()
            }),
            ..MemberStatus::default()
        }
    }

    #[test]
    fn no_step_stops_a_node_that_the_majority_needs() {
        for (pods, members, expected) in [
            ("u u u", "", "all pods are updated"),
            ("o", "leads", "s-0 is next: all"),
            ("o o o", "leads ok ok", "s-2 is next: all"),
            ("o o o", "ok ok leads", "s-1 is next: all"),
            ("u u o", "ok ok leads", "s-2 is next: all"),
            ("o o o", "", "waits: no leader"),
            ("o o o", "away leads ok", "waits: node 0 at s-0"),
            ("o o o", "silent leads ok", "waits: node 0 at s-0"),
            ("o o u", "ok leads lags", "waits: node 2 at s-2"),
            ("o o u", "ok leads learner", "waits: s-2 does not vote"),
            ("o o o", "leads ok ok away away", "waits: node 3 at s-3"),
            ("u- o o", "away leads ok", "waits: s-0 is not ready"),
            ("o o u? o o", "leads ok away ok ok", "waits: s-2 is not ready"),
            ("o- o o", "away leads ok", "replacing s-0"),
            ("o- o- u?", "", "replacing s-1"),
            ("o? o o", "away leads ok", "s-0 is next: it"),
            ("o? o? o", "away ok leads", "s-0 is next: it"),
            ("u- o? o", "away ok leads", "waits: s-0 is not ready"),
            ("o? o o", "", "waits: s-0 is not ready"),
            ("o? o? u?", "", "s-1 is next: it"),
            ("o? o? u-", "", "waits: s-0 is not ready"),
        ] {
            let list = pods.split(' ').enumerate().map(pod).collect();
            let set = NodeSet { is_observed: true, pause: Duration::ZERO, pods: list };
            let step = next_step(&set, || {
                if members.is_empty() {
                    return Err("no leader".to_owned());
                }
                let members = members.split(' ').enumerate().map(member).collect();
                let cluster = ClusterStatus { members, ..ClusterStatus::default() };
                Ok(LeaderView { cluster, needed_index: 10 })
            });
            assert!(step.to_string().contains(expected), "{pods}, {members}: {step}");
        }
    }
}
