//! The warnings that `sluice status` and the console show, whichever node they ask.
//!
//! A warning contains no figure that changes often, because each change is logged and sent to the
//! peers.

use std::time::Duration;

use sluice_core::published::WriteLevel;
use sluice_core::replica::disk::Membership;

use super::disk_space::describe_level;
use super::peer_driver::PeerDriver;
use crate::metrics::Metrics;
use crate::shared::NodeShared;

const MEMORY_WARNING_RATIO: f64 = 0.8;
const CONNECTIONS_WARNING_PERCENT: u64 = 90;
/// With fewer voters, one failure stops the cluster.
const VOTERS_MIN: usize = 3;
const DAY_SECONDS: u64 = 86_400;

/// What only this node can know.
pub(super) fn own_warnings(
    shared: &NodeShared,
    disk: WriteLevel,
    expiry_warning: Duration,
) -> Vec<String> {
    let node = shared.published.node().0;
    let metrics = &shared.metrics;
    let mut warnings = Vec::new();
    if metrics.stopped_by_disks.get() > 0 {
        let effect = describe_level(shared.published.write_level());
        warnings.push(format!("The leader or a majority lacks disk space: {effect}."));
    }
    if metrics.stopped_by_memory.get() > 0 {
        let effect = "new holds get `Full`; payments, cancels and reads continue";
        warnings.push(format!("The leader or a majority lacks memory: {effect}."));
    }
    warnings.extend(disk_warning(node, disk));
    warnings.extend(memory_warning(node, metrics));
    warnings.extend(connection_warning(node, metrics));
    warnings.extend(certificate_warning(node, shared, expiry_warning));
    warnings.extend(door_warning(shared));
    warnings.extend(shared.peer_inbox.iter().flat_map(|inbox| inbox.warnings()));
    warnings
}

/// The warnings about other clusters. `of_search` is that of the last search for old nodes.
pub(super) fn of_rivals(shared: &NodeShared, of_search: Option<String>) -> Vec<String> {
    let problems = of_search.into_iter().chain(shared.rivals.warning());
    problems.map(|problem| format!("Node {}: {problem}.", shared.published.node().0)).collect()
}

/// Stores the warnings of the whole cluster, and logs the new ones of this node.
pub(super) fn publish(
    shared: &NodeShared,
    members: &Membership,
    own: &[String],
    mut of_peers: Vec<String>,
) {
    let metrics = &shared.metrics;
    metrics.voters.set(members.voters.len() as u64);
    metrics.learners.set(members.learners.len() as u64);
    let before = metrics.warnings.get();
    own.iter().filter(|text| !before.contains(text)).for_each(|text| tracing::warn!("{text}"));
    of_peers.sort_unstable();
    let all = own.iter().cloned().chain(of_peers).chain(voter_warning(members));
    metrics.warnings.set(all.collect());
}

pub(super) fn disk_warning(node: u64, level: WriteLevel) -> Option<String> {
    (level < WriteLevel::AllRequests).then(|| {
        format!("The disk of node {node} is nearly full or too slow. Free some space on it.")
    })
}

/// Each follower compares its accounts with those of the leader.
pub(super) fn accounts_warning(shared: &NodeShared, peers: &PeerDriver) -> Option<String> {
    let own = shared.access.accounts.digest()?;
    let node = shared.published.node().0;
    let leader = shared.published.leader();
    (peers.report_of(leader)?.accounts? != own).then(|| {
        format!(
            "Nodes {node} and {leader} have different accounts. Copy the newest accounts file to \
             all nodes."
        )
    })
}

fn door_warning(shared: &NodeShared) -> Option<String> {
    let names = shared.published.unknown_room_names(shared.clock.now().mono_ms);
    let names: Vec<String> = names.iter().map(ToString::to_string).collect();
    (!names.is_empty()).then(|| {
        format!(
            "A door closes the paths of rooms that do not exist: {}. Apply these drops, or remove \
             them from the door's rules. If they ended long ago, upgrade the door too.",
            names.join(", ")
        )
    })
}

fn memory_warning(node: u64, metrics: &Metrics) -> Option<String> {
    let amount = match metrics.memory_fill_ratio.get() {
        ..MEMORY_WARNING_RATIO => return None,
        ..1.0 => "most",
        _ => "all",
    };
    Some(format!(
        "Node {node} has used {amount} of what its memory limit of {} MiB allows. Raise the limit \
        of its cgroup or `limits.memory_max`, and restart it.",
        metrics.memory_limit_bytes.get() >> 20
    ))
}

fn connection_warning(node: u64, metrics: &Metrics) -> Option<String> {
    let open = metrics.connections_open.get().max(0) as u64;
    let max = metrics.connections_max.get();
    (100 * open >= CONNECTIONS_WARNING_PERCENT * max).then(|| {
        format!(
            "Node {node} has used all or nearly all of its {max} connections, and rejects clients \
            beyond them. Look for a client that leaks connections, or raise \
            `limits.connections_max` and the limit of open files."
        )
    })
}

fn certificate_warning(node: u64, shared: &NodeShared, period: Duration) -> Option<String> {
    let expiry_seconds = shared.access.tls()?.expiry_seconds?;
    let when = match expiry_seconds.checked_sub(shared.clock.now().system_ms / 1000) {
        None => "has expired".to_owned(),
        Some(left) if left >= period.as_secs() => return None,
        Some(..=DAY_SECONDS) => "expires within a day".to_owned(),
        Some(left) => format!("expires within {} days", left.div_ceil(DAY_SECONDS)),
    };
    Some(format!(
        "The certificate of node {node}, or of its authority, {when}. Replace the files: the node \
        needs no restart."
    ))
}

fn voter_warning(members: &Membership) -> Option<String> {
    let voters = members.voters.len();
    let count = members.nodes().count();
    // No promotion lets two nodes survive a failure.
    if count < VOTERS_MIN || voters >= VOTERS_MIN {
        return None;
    }
    let commands: Vec<_> =
        members.learners.iter().map(|node| format!("`sluice node promote {node}`")).collect();
    let advice = if commands.is_empty() {
        "Add a third node".to_owned()
    } else {
        format!("Run {}", commands.join(" and "))
    };
    Some(format!(
        "Only {voters} of the {count} nodes can vote, so the failure of one voter stops the \
        cluster. {advice}."
    ))
}
