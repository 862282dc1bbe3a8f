//! Decides whether a node and its cluster are well, from the statistics of the node.
//!
//! Each problem is one or two sentences: what is wrong, and what the operator should do. The most
//! important problem comes first. `docs/reference/node.md` lists the metrics for the same alarms.
//!
//! Deliberately not here: the figures that `sluice status` prints.

use sluice_server::clock::CLOCK_TOLERANCE_MS;
use sluice_server::metrics::groups::GroupStats;
use sluice_server::metrics::members::{MemberProgress, MemberStatus};
use sluice_server::metrics::stats::{EventStats, Stats};

use crate::command::input::time::{HumanDuration, Utc};
use crate::command::output::{Exit, count_of};

/// A larger difference between ledger time and the clocks, or between the clock of this node and
/// those of the other voters, is reported as a problem.
const DIFFERENCE_SECONDS_MAX: f64 = CLOCK_TOLERANCE_MS as f64 / 1e3;

/// A member that lags by more log entries is reported as a problem. A smaller lag is normal under
/// load.
const MEMBER_LAG_ENTRIES_MAX: u64 = 1_000;

/// Something that an operator should look at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StatusProblem {
    /// The exit code of `sluice status` for this problem. It is [`Exit::Unavailable`] (3) if the
    /// node cannot do its work. It is [`Exit::Refused`] (1) for a warning, although nothing was
    /// refused.
    pub(crate) exit: Exit,
    /// What is wrong, and what to do.
    pub(crate) text: String,
}

impl StatusProblem {
    pub(super) fn warning(text: String) -> Self {
        Self { exit: Exit::Refused, text }
    }
}

/// Returns all problems, the most important first. If there are none, the node and its cluster are
/// well.
pub(crate) fn find_problems(stats: &Stats) -> Vec<StatusProblem> {
    let mut problems = Vec::new();
    problems.extend(wrong_state(stats));
    problems.extend(unavailable_node(stats));
    problems.extend(paused_sales(stats));
    problems
        .extend(stats.cluster.members.iter().filter_map(|member| member_problem(stats, member)));
    problems.extend(stats.warnings.iter().cloned().map(StatusProblem::warning));
    // The problems above can delay ledger time too. So its lag is reported only if there is no
    // other problem.
    if problems.is_empty() && stats.ledger.lag_seconds > DIFFERENCE_SECONDS_MAX {
        problems.push(lag_problem(stats));
    }
    if stats.ledger.lag_seconds < -DIFFERENCE_SECONDS_MAX {
        problems.push(StatusProblem::warning(format!(
            "Ledger time is {} ahead of the clocks, so drops open early. Check NTP.",
            duration(-stats.ledger.lag_seconds)
        )));
    }
    if stats.ledger.clock_offset_seconds.abs() > DIFFERENCE_SECONDS_MAX {
        problems.push(StatusProblem::warning(format!(
            "The clock of this node differs from the other voters by {}. Check NTP.",
            duration(stats.ledger.clock_offset_seconds.abs())
        )));
    }
    problems.extend(reload_problem(stats));
    problems.extend(stats.ledger.warning.clone().map(StatusProblem::warning));
    problems.extend(shortfall_problem(stats.ledger.shortfall));
    problems.extend(unknown_payments(stats.ledger.unknown_payments));
    problems.extend(list_problems(stats));
    problems.extend(event_problem(&stats.events));
    problems.extend(stats.groups.iter().filter_map(group_problem));
    problems
}

/// Returns one sentence for a node without problems.
pub(crate) fn all_is_well(stats: &Stats) -> String {
    let node = stats.node.node;
    let leader = stats.node.leader;
    match stats.cluster.members.len() {
        _ if leader != node => {
            format!("All is well: node {node} follows node {leader}, which serves the clients.")
        }
        0 | 1 => format!("All is well: node {node} serves the clients."),
        count => format!(
            "All is well: node {node} leads and serves the clients, and all {count} nodes are connected."
        ),
    }
}

/// Returns a problem if `free + held + sold` differs from the stock, or if the ledger's digest
/// differs from that of another node. This never happens on a correct node.
fn wrong_state(stats: &Stats) -> Option<StatusProblem> {
    let what = match (stats.ledger.conservation_error, stats.replication.digest_mismatches) {
        (0, 0) => return None,
        (0, _) => "The nodes have different states.".to_owned(),
        (units, _) => format!("{} units were lost or created.", units.unsigned_abs()),
    };
    let text = format!("{what} Stop the sale, keep the data of all nodes, and report this bug.");
    Some(StatusProblem::warning(text))
}

/// Returns a problem if the node neither serves clients nor follows a node that serves them.
fn unavailable_node(stats: &Stats) -> Option<StatusProblem> {
    let node = stats.node.node;
    let reason = &stats.node.reason;
    let text = match stats.node.condition.as_str() {
        "ready" | "following" => return None,
        "starting" => format!("The node is starting: {reason}. Wait until it is ready."),
        "stopping" => format!("Node {node} is stopping. To start it again, run `sluice serve`."),
        "poisoned" => format!("Node {node} has failed: {reason}. Read its log, and restart it."),
        _ if stats.node.leader == 0 && !stats.cluster.members.iter().any(is_absent) => {
            format!("Node {node} cannot serve clients: {reason}. Wait for the election.")
        }
        _ if stats.node.leader == 0 => format!(
            "Node {node} cannot serve clients: {reason}. Start the other nodes, or repair the network \
            between the nodes."
        ),
        _ => format!("Node {node} cannot serve clients now: {reason}."),
    };
    Some(StatusProblem { exit: Exit::Unavailable, text })
}

/// Whether an attempt to connect to the member has failed.
fn is_absent(member: &MemberStatus) -> bool {
    !member.connected && !member.connection_error.is_empty()
}

fn lag_problem(stats: &Stats) -> StatusProblem {
    let node = stats.node.node;
    let leader = stats.node.leader;
    let lag = duration(stats.ledger.lag_seconds);
    StatusProblem::warning(if leader == node {
        format!(
            "Ledger time lags by {lag}, so drops open late. Check whether the disk is slow or \
            full, or a clock was changed."
        )
    } else {
        format!(
            "Ledger time lags by {lag} on node {node}. If `sluice status` of node {leader} shows \
            no lag, node {node} is still catching up."
        )
    })
}

fn member_problem(stats: &Stats, member: &MemberStatus) -> Option<StatusProblem> {
    let node = member.node;
    if node == stats.node.node {
        return None;
    }
    let text = match &member.progress {
        // A node that has just started has not tried yet. Only the leader needs all the others.
        _ if !member.connected && !is_absent(member) => {
            let is_leader = stats.node.leader == stats.node.node;
            is_leader.then(|| format!("Node {node} is being connected. Wait a moment."))?
        }
        // Replacing a node needs a leader, so this text does not suggest it.
        _ if !member.connected && stats.node.leader == 0 => {
            format!("Node {node} is not connected: {}. Start it.", member.connection_error)
        }
        _ if !member.connected => format!(
            "Node {node} is not connected: {}. Start it. If its disk is lost, start it with an \
            empty directory. A node without `peers.list` needs `sluice node replace`.",
            member.connection_error
        ),
        Some(MemberProgress { snapshot_len: len @ 1.., snapshot_sent, .. }) => format!(
            "Node {node} is not complete yet: it has received {} % of a snapshot. Wait until it has caught \
            up.",
            snapshot_sent * 100 / len
        ),
        Some(progress) if progress.lag_entries > MEMBER_LAG_ENTRIES_MAX => format!(
            "Node {node} lags by {} log entries. If the number does not fall, check its disk and its \
            network.",
            progress.lag_entries
        ),
        _ => return None,
    };
    Some(StatusProblem::warning(text))
}

fn paused_sales(stats: &Stats) -> Option<StatusProblem> {
    let next = match stats.ledger.restore_steps_left {
        0 => return None,
        1 if stats.ledger.missing_from_seconds == 0 => {
            let text = "The recovered cluster sells nothing yet. Run `sluice resume`.".to_owned();
            return Some(StatusProblem { exit: Exit::Unavailable, text });
        }
        1 => "Count the products and run `sluice resume`, or add --accept-risk.",
        _ => "Run `sluice reconcile --catch-up`, and then `sluice resume`.",
    };
    let time = Utc(stats.ledger.missing_from_seconds.saturating_mul(1000));
    let text =
        format!("The restored cluster sells nothing: sales from {time} on may be missing. {next}");
    Some(StatusProblem { exit: Exit::Unavailable, text })
}

fn unknown_payments(count: u64) -> Option<StatusProblem> {
    let text = format!(
        "Staff must decide {}, because Sluice has answered `unknown`. Run `sluice payment unknown`.",
        count_of(count, "payment")
    );
    (count > 0).then(|| StatusProblem::warning(text))
}

fn list_problems(stats: &Stats) -> impl Iterator<Item = StatusProblem> {
    let offers = stats.ledger.unread_offers;
    let raffles = stats.ledger.undrawn_raffles;
    let unread = format!(
        "No consumer has read {} to waiting carts. An offer waits for up to a day, and then its \
         winner loses it. Start the consumer of the events `joined`.",
        count_of(offers, "offer")
    );
    let undrawn = format!(
        "Nobody can buy in {}, because the raffle is not drawn. `sluice drop waiting` says why.",
        count_of(raffles, "drop")
    );
    let found = [(offers, unread), (raffles, undrawn)].into_iter().filter(|(count, _)| *count > 0);
    found.map(|(_, text)| StatusProblem::warning(text))
}

fn reload_problem(stats: &Stats) -> Option<StatusProblem> {
    let text = "The node cannot use its changed files for accounts or TLS, and keeps the previous \
        version. So a revoked token may stay valid, and the node would not start again. To see the \
        error, read its log or run `sluice check-config` with its settings. Then correct the file.";
    (stats.node.reload_errors > 0).then(|| StatusProblem::warning(text.to_owned()))
}

fn shortfall_problem(units: u64) -> Option<StatusProblem> {
    (units > 0).then(|| {
        StatusProblem::warning(format!(
            "Counts have left a shortfall of {}, so some holds cannot be sold. To see the \
            products, run `sluice product list`. Then restock them, or cancel holds.",
            count_of(units, "unit")
        ))
    })
}

fn event_problem(events: &EventStats) -> Option<StatusProblem> {
    let text = match (events.lost_events, events.missing_events) {
        (0, 0) => return None,
        (0, missing) => format!(
            "{missing} events are missing on this node. It fetches them from the other nodes. If the \
            number does not fall, run `sluice reconcile`."
        ),
        (lost, _) => format!(
            "No node has an undamaged copy of {}, so consumers get a gap. Check the disk, and run \
            `sluice reconcile` to find the orders that are affected.",
            count_of(lost, "event")
        ),
    };
    Some(StatusProblem::warning(text))
}

fn group_problem(group: &GroupStats) -> Option<StatusProblem> {
    let name = &group.group;
    let lag = count_of(group.lag, "event");
    let text = if group.stops_reservations {
        format!(
            "Buyers cannot order, because consumer group {name} lags by {lag}. Check its \
            consumers, or raise its --max-lag."
        )
    } else if group.is_late && group.members == 0 {
        format!(
            "Consumer group {name} lags by {lag}, and the oldest is {} old. See `sluice group show \
             {name}`, and start its consumer. If you no longer need it, run `sluice group remove \
             {name}`, or its events can fill the disk.",
            duration(group.oldest_unacknowledged_seconds)
        )
    } else if group.is_late {
        format!(
            "Consumer group {name} lags by {lag}, and the oldest is {} old. To find the reason, run \
            `sluice group show {name}`.",
            duration(group.oldest_unacknowledged_seconds)
        )
    } else if group.dead_letters > 0 {
        format!(
            "Consumer group {name} has {}. To see the events, run `sluice dead list {name}`.",
            count_of(group.dead_letters, "dead letter")
        )
    } else {
        return None;
    };
    Some(StatusProblem::warning(text))
}

fn duration(seconds: f64) -> HumanDuration {
    HumanDuration { ms: (seconds * 1e3) as u64 }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sluice_server::metrics::Metrics;
    use sluice_server::metrics::health::NodeHealth;

    /// Node 1 of three nodes. It leads if `leader` is 1.
    fn stats(leader: u64) -> Stats {
        let mut stats = Stats::read(&Metrics::new(), &NodeHealth::new());
        let member = |node| MemberStatus { node, connected: true, ..MemberStatus::default() };
        stats.cluster.members = (1..=3).map(member).collect();
        (stats.node.node, stats.node.leader) = (1, leader);
        let condition = if leader == 1 { "ready" } else { "following" };
        condition.clone_into(&mut stats.node.condition);
        stats
    }

    fn texts(stats: &Stats) -> Vec<String> {
        find_problems(stats).into_iter().map(|problem| problem.text).collect()
    }

    #[test]
    fn a_leader_and_a_follower_are_well() {
        for leader in [1, 2] {
            assert_eq!(find_problems(&stats(leader)), []);
        }
        assert!(all_is_well(&stats(1)).contains("all 3 nodes are connected"));
        assert!(all_is_well(&stats(2)).contains("node 1 follows node 2"));
    }

    #[test]
    fn a_node_without_a_leader_is_unavailable() {
        let mut stats = stats(0);
        "not_ready".clone_into(&mut stats.node.condition);
        "no leader is known".clone_into(&mut stats.node.reason);
        stats.cluster.members[2].connected = false;
        let [text] = &texts(&stats)[..] else { panic!("no connection has failed yet") };
        assert!(text.ends_with("Wait for the election."), "{text}");
        "refused".clone_into(&mut stats.cluster.members[2].connection_error);
        let problems = find_problems(&stats);
        assert_eq!(problems[0].exit, Exit::Unavailable);
        assert!(problems[0].text.contains("no leader is known. Start the other nodes"));
        assert!(problems[1].text.starts_with("Node 3 is not connected"));
    }

    #[test]
    fn lost_units_are_reported_before_other_problems() {
        let mut stats = stats(1);
        stats.cluster.members[1].connected = false;
        "refused".clone_into(&mut stats.cluster.members[1].connection_error);
        stats.ledger.conservation_error = -2;
        let texts = texts(&stats);
        assert!(texts[0].starts_with("2 units were lost or created. Stop the sale"), "{texts:?}");
        assert!(texts[1].contains("start it with an empty directory"), "{texts:?}");
        assert!(texts[1].contains("`sluice node replace`"), "{texts:?}");
    }

    #[test]
    fn missing_and_lost_events_are_problems() {
        let mut stats = stats(1);
        stats.events.missing_events = 3;
        assert!(texts(&stats)[0].starts_with("3 events are missing"));
        (stats.events.missing_events, stats.events.lost_events) = (0, 1);
        assert!(texts(&stats)[0].starts_with("No node has an undamaged copy of 1 event,"));
    }

    #[test]
    fn members_and_groups_that_lag_are_named() {
        let mut stats = stats(1);
        let snapshot = MemberProgress { snapshot_sent: 1, snapshot_len: 4, ..Default::default() };
        stats.cluster.members[1].progress = Some(snapshot);
        let lag = MemberProgress { lag_entries: 5_000, ..Default::default() };
        stats.cluster.members[2].progress = Some(lag);
        let group = |name: &str| GroupStats { group: name.to_owned(), ..GroupStats::default() };
        stats.groups = vec![
            GroupStats { is_late: true, lag: 7, ..group("orders") },
            GroupStats { dead_letters: 2, ..group("mails") },
            group("search"),
            GroupStats { stops_reservations: true, lag: 1, ..group("bills") },
        ];
        let texts = texts(&stats);
        let expected = [
            "25 % of a snapshot",
            "5000 log entries",
            "orders lags by 7",
            "2 dead letters",
            "cannot order, because consumer group bills lags by 1 event.",
        ];
        assert_eq!(texts.len(), expected.len(), "{texts:?}");
        for (text, part) in texts.iter().zip(expected) {
            assert!(text.contains(part), "{texts:?}");
        }
    }
}
