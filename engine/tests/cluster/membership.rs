//! An operator's work on a cluster of real processes, through the command line: create it, add,
//! remove and replace nodes, and read the errors of impossible commands.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use sluice_launcher::{ServerLaunch, ServerProcess, free_address};
use sluice_server::peers::operator::OperatorRequest;
use sluice_testkit::command::{CommandResult, run_sluice, run_sluice_text};
use sluice_testkit::event_reader;
use sluice_testkit::harness::cluster::EXIT_REFUSED;
use sluice_testkit::harness::{ClusterHarness, RunningCallers, TIMEOUT, run, seed, snapshots_in};
use sluice_testkit::launch::server_launch;
use sluice_testkit::proxy::{Proxy, ProxyAction, ProxyHooks};

use crate::network::proxies::peer_frame_len;

/// Answers before and after each step.
const ANSWERS: usize = 300;

/// Exit code for errors that the operator corrects in the configuration.
const EXIT_USAGE: i32 = 2;

/// Interval between two checks of the members while a change is pending.
const POLL: Duration = Duration::from_millis(20);

/// A cluster that the test creates with commands, one node at a time.
struct ManualCluster {
    dir: tempfile::TempDir,
    /// Peer address of the first node.
    peer_address: String,
}

/// One node of the cluster.
struct ManualNode {
    launch: ServerLaunch,
    peers: SocketAddr,
}

impl ManualCluster {
    fn node(&self, name: &str) -> ManualNode {
        let peers = free_address().unwrap();
        let flags = ["--disk-free-min", "0", "--peer-listen", &peers.to_string()];
        let launch = server_launch(self.dir.path(), name, &flags);
        ManualNode { launch, peers }
    }

    /// Runs `sluice node …` on the cluster.
    fn run_node_command(&self, line: &str) -> CommandResult {
        let mut args = vec!["node"];
        args.extend(line.split_whitespace());
        args.extend(["--cluster", &self.peer_address]);
        run_sluice(&args)
    }

    /// Returns a new join token.
    fn invite(&self) -> String {
        self.run_node_command("invite").json["token"].as_str().unwrap().to_owned()
    }

    /// The id and the role of each member.
    fn roles(&self) -> Vec<(u64, String)> {
        let list = self.run_node_command("list");
        let members = list.json["members"].as_array().unwrap();
        let role =
            |row: &Value| (row["node"].as_u64().unwrap(), row["role"].as_str().unwrap().to_owned());
        members.iter().map(role).collect()
    }

    /// Waits until the members are as given. On a busy machine an election can happen in between.
    async fn wait_for_roles(&self, roles: &[(u64, &str)]) {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let seen = self.roles();
            if seen.iter().map(|(id, role)| (*id, role.as_str())).eq(roles.iter().copied()) {
                return;
            }
            assert!(Instant::now() < deadline, "{seen:?} instead of {roles:?}");
            tokio::time::sleep(POLL).await;
        }
    }
}

impl ManualNode {
    fn start(&self) -> ServerProcess {
        ServerProcess::start(&self.launch).unwrap()
    }

    async fn start_and_wait(&self) -> ServerProcess {
        let mut process = self.start();
        process.wait_until_ready(TIMEOUT).await.unwrap();
        process
    }

    fn init(&self) -> CommandResult {
        self.run_with_launch(&["init"])
    }

    fn join(&self, cluster: &ManualCluster) -> CommandResult {
        self.join_with(&cluster.invite(), &cluster.peer_address, "10s")
    }

    fn join_with(&self, token: &str, address: &str, deadline: &str) -> CommandResult {
        let flags = ["--join-token", token, "--cluster", address, "--deadline", deadline];
        self.run_with_launch(&[&["join"][..], &flags].concat())
    }

    fn run_with_launch(&self, command: &[&str]) -> CommandResult {
        let (listen, data) = (self.launch.listen.to_string(), text(&self.launch.data));
        let mut args = command.to_vec();
        args.extend(["--data", data, "--listen", &listen]);
        args.extend(self.launch.flags.iter().map(String::as_str));
        run_sluice(&args)
    }

    fn log_output(&self) -> String {
        std::fs::read_to_string(&self.launch.log).unwrap()
    }
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

/// Lets a join request pass, but not its answer. The only reply that passes is the challenge.
#[derive(Default)]
struct JoinAnswerDropper {
    has_challenged: bool,
}

impl ProxyHooks for JoinAnswerDropper {
    fn message_len(&self, bytes: &[u8]) -> Option<usize> {
        peer_frame_len(bytes)
    }

    fn on_reply(&mut self, _: &[u8]) -> ProxyAction {
        if self.has_challenged {
            return ProxyAction::Drop;
        }
        self.has_challenged = true;
        ProxyAction::Pass
    }
}

/// If it is true, the connection stays open, but does not reach the node.
struct MutedNode(bool);

impl ProxyHooks for MutedNode {
    const CONNECTS_WITH_FIRST_REQUEST: bool = true;

    fn on_request(&mut self, _: &[u8]) -> ProxyAction {
        if self.0 {
            ProxyAction::Pause(Box::new(|| std::thread::sleep(TIMEOUT)))
        } else {
            ProxyAction::Pass
        }
    }
}

#[test]
fn commands_create_extend_and_reduce_a_cluster() {
    run(async {
        let dir = tempfile::tempdir().unwrap();
        let mut cluster = ManualCluster { dir, peer_address: String::new() };
        let first = cluster.node("n1");
        cluster.peer_address = first.peers.to_string();
        let _first = check_init(&first).await;
        let second = cluster.node("n2");
        let _second = join_after_a_lost_answer(&cluster, &first, &second).await;
        let third = cluster.node("n3");
        assert_eq!(third.join(&cluster).json["node"], 3);
        let third_process = third.start_and_wait().await;
        assert_eq!(cluster.run_node_command("promote 3").code_and_outcome(), (0, "promoted"));
        assert_eq!(cluster.run_node_command("promote 3").code_and_outcome(), (0, "promoted"));
        check_list(&cluster);
        check_refusals(&cluster);
        let result = cluster.run_node_command("transfer 2");
        assert_eq!(result.code_and_outcome(), (0, "leader_transferred"), "{result:?}");
        assert_eq!(cluster.run_node_command("list").json["leader"], 2);
        check_replace(&cluster, &third, third_process).await;
    });
}

async fn check_init(first: &ManualNode) -> ServerProcess {
    let result = first.init();
    assert_eq!(result.code_and_outcome(), (0, "created"));
    assert_eq!((&result.json["ok"], &result.json["node"]), (&json!(true), &json!(1)));
    assert_eq!(result.json["cluster"].as_str().unwrap().len(), 32, "{result:?}");
    assert_eq!(result.json["data"], text(&first.launch.data));
    let again = first.init();
    assert_eq!(again.code_and_outcome(), (1, "exists"));
    assert!(again.message().contains("to start it, run `sluice serve`"), "{again:?}");
    first.start_and_wait().await
}

/// The cluster adds the node, but the node does not receive the answer. Repeating the same `sluice
/// join` command completes the join.
async fn join_after_a_lost_answer(
    cluster: &ManualCluster,
    first: &ManualNode,
    second: &ManualNode,
) -> ServerProcess {
    let token = cluster.invite();
    let closed_address = free_address().unwrap().to_string();
    assert_eq!(
        second.join_with(&token, &closed_address, "200ms").code_and_outcome(),
        (3, "unavailable")
    );
    let proxy = Proxy::with_hooks(first.peers, JoinAnswerDropper::default);
    let unanswered = second.join_with(&token, &proxy.address().to_string(), "500ms");
    assert_eq!(unanswered.code_and_outcome(), (3, "unavailable"), "{unanswered:?}");
    assert!(unanswered.message().contains("run the same command again"), "{unanswered:?}");
    let roles = [(1, "leader"), (2, "learner")];
    // The cluster received the request.
    cluster.wait_for_roles(&roles).await;
    let thief = cluster.node("thief").join_with(&token, &cluster.peer_address, "10s");
    assert!(thief.message().contains("node 2 has already used the join token"), "{thief:?}");
    let result = second.join_with(&token, &cluster.peer_address, "10s");
    assert_eq!(
        (result.code_and_outcome(), &result.json["node"]),
        ((0, "joined"), &json!(2)),
        "{result:?}"
    );
    assert_eq!(second.join_with(&token, &cluster.peer_address, "10s").json, result.json);
    assert_eq!(second.join(cluster).code_and_outcome(), (1, "exists"), "another token");
    // The repeated command did not add another member.
    cluster.wait_for_roles(&roles).await;
    let early_promotion = cluster.run_node_command("promote 2 --deadline 500ms");
    assert_eq!(
        (early_promotion.code_and_outcome(), &early_promotion.json["reason"]),
        ((3, "refused"), &json!("unreachable")),
        "{early_promotion:?}"
    );
    assert!(early_promotion.message().contains("is it running"), "{early_promotion:?}");
    check_refusal_before_a_timeout(first);
    check_start_without_peer_port(second).await;
    let process = second.start_and_wait().await;
    let promoted = cluster.run_node_command("promote 2");
    assert_eq!(promoted.code_and_outcome(), (0, "promoted"), "{promoted:?}");
    // After a successful promotion, the disk of node 2 holds the log up to the promotion.
    let list = cluster.run_node_command("list");
    let row = &list.json["members"][1];
    assert_eq!((&row["node"], &row["role"]), (&json!(2), &json!("voter")), "{list:?}");
    assert!(
        row["match_index"].as_u64() >= promoted.json["index"].as_u64(),
        "{promoted:?} {list:?}"
    );
    process
}

/// The bug: if the deadline cut off the last attempt, the command said that no node had answered.
fn check_refusal_before_a_timeout(leader: &ManualNode) {
    let has_answered = AtomicBool::new(false);
    let hooks = move || MutedNode(has_answered.swap(true, Ordering::Relaxed));
    let proxy = Proxy::with_hooks(leader.peers, hooks);
    let address = proxy.address().to_string();
    let result = run_sluice(&["node", "promote", "2", "--deadline", "2s", "--cluster", &address]);
    assert_eq!(result.code_and_outcome(), (3, "refused"), "{result:?}");
    assert_eq!(result.json["reason"], "unreachable", "{result:?}");
    assert!(result.message().contains("may already have been made"), "{result:?}");
}

/// A joining node without a peer port must refuse to start. No other node could reach it, so it
/// would wait for ever.
async fn check_start_without_peer_port(node: &ManualNode) {
    let mut launch = node.launch.clone();
    launch.flags = ["--disk-free-min", "0"].map(str::to_owned).to_vec();
    let process = ServerProcess::start(&launch).unwrap();
    assert_eq!(
        process.wait_for_exit(TIMEOUT).await.unwrap().code(),
        Some(EXIT_USAGE),
        "{}",
        node.log_output()
    );
    assert!(node.log_output().contains("set peers.listen"), "{}", node.log_output());
}

fn check_list(cluster: &ManualCluster) {
    let result = cluster.run_node_command("list");
    assert_eq!(result.code_and_outcome(), (0, "cluster"));
    for key in ["cluster", "term", "leader", "commit_index", "reported_by", "members"] {
        assert!(!result.json[key].is_null(), "no {key} in {result:?}");
    }
    for (row, id) in result.json["members"].as_array().unwrap().iter().zip(1..) {
        assert_eq!(row["node"], id);
        for key in ["role", "peer_address", "client_address", "connected"] {
            assert!(!row[key].is_null(), "no {key} in {row}");
        }
    }
    let (code, output) = run_sluice_text(&["node", "list", "--cluster", &cluster.peer_address]);
    assert!(code == 0 && output.contains("leader") && output.contains("voter"), "{output}");
    let (code, output) =
        run_sluice_text(&["node", "list", "--cluster", &free_address().unwrap().to_string()]);
    assert!(code == 3 && output.contains("no node answered"), "{output}");
}

/// Impossible changes are refused permanently, and the message gives the reason.
fn check_refusals(cluster: &ManualCluster) {
    let remove_leader = format!("remove {}", cluster.run_node_command("list").json["leader"]);
    for (line, reason, message) in [
        (remove_leader.as_str(), "is_leader", "transfer the leadership first"),
        ("remove 77", "unknown_node", "there is no node 77"),
        ("promote 77", "unknown_node", "there is no node 77"),
        ("replace 3 --by 2", "already_voter", "node 2 already votes"),
        ("transfer 77", "unknown_node", "there is no node 77"),
    ] {
        let result = cluster.run_node_command(line);
        assert_eq!(result.code_and_outcome(), (1, "refused"), "{line}: {result:?}");
        assert_eq!(
            (&result.json["reason"], &result.json["retryable"]),
            (&json!(reason), &json!(false)),
            "{line}"
        );
        assert!(result.message().contains(message), "{line}: {result:?}");
    }
}

/// A learner replaces a voter. The process of the voter ends, and its id can never be used again.
async fn check_replace(cluster: &ManualCluster, third: &ManualNode, process: ServerProcess) {
    let fourth = cluster.node("n4");
    assert_eq!(fourth.join(cluster).json["node"], 4);
    let _fourth = fourth.start_and_wait().await;
    let result = cluster.run_node_command("replace 3 --by 4");
    assert_eq!(result.code_and_outcome(), (0, "replaced"), "{result:?}");
    assert!(result.json["index"].is_u64(), "{result:?}");
    assert_eq!(
        process.wait_for_exit(TIMEOUT).await.unwrap().code(),
        Some(EXIT_REFUSED),
        "{}",
        third.log_output()
    );
    assert!(third.log_output().contains("removed from the cluster"), "{}", third.log_output());
    let log_offset = third.log_output().len();
    assert_eq!(
        third.start().wait_for_exit(TIMEOUT).await.unwrap().code(),
        Some(EXIT_REFUSED),
        "{}",
        third.log_output()
    );
    assert!(third.log_output()[log_offset..].contains("removed"), "{}", third.log_output());
    assert_eq!(cluster.run_node_command("promote 3").code_and_outcome(), (1, "refused"));
    assert_eq!(cluster.run_node_command("replace 3 --by 4").code_and_outcome(), (0, "replaced"));
    assert_eq!(cluster.run_node_command("remove 3").code_and_outcome(), (0, "removed"));
    let fifth = cluster.node("n5");
    assert_eq!(fifth.join(cluster).json["node"], 5);
    assert_eq!(cluster.run_node_command("replace 3 --by 5").code_and_outcome(), (1, "refused"));
    assert_eq!(cluster.run_node_command("remove 5").code_and_outcome(), (0, "removed"));
    // Node 5 has never run, so it must ask the others to learn that it was removed.
    let status = fifth.start().wait_for_exit(TIMEOUT).await.unwrap();
    assert_eq!(status.code(), Some(EXIT_REFUSED), "{}", fifth.log_output());
    assert!(fifth.log_output().contains("removed from the cluster"), "{}", fifth.log_output());
    let ids: Vec<u64> = cluster.roles().into_iter().map(|(id, _)| id).collect();
    assert_eq!(ids, [1, 2, 4]);
    let sixth = cluster.node("n6");
    assert_eq!(sixth.join(cluster).json["node"], 6, "ids are never reused");
}

#[test]
fn a_cluster_grows_to_five_nodes_and_shrinks_without_a_failed_call() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &["--snapshot-every-bytes", "1MiB"]).await;
        let callers = RunningCallers::start(&harness).await;
        harness.wait("answers", callers.wait_for_answers(ANSWERS)).await;
        for id in [4, 5] {
            let launch = harness.launch.clone();
            assert_eq!(harness.cluster.add_node(&launch).await.unwrap(), id);
            harness.cluster.send_to_leader(OperatorRequest::Promote { node: id }).await.unwrap();
            harness.wait("answers", callers.wait_for_answers(ANSWERS)).await;
        }
        for id in [1, 2] {
            let log_offset = harness.node_log(id).len();
            // A leader refuses to remove itself. On a busy machine, the node can win an election
            // between the transfer and the removal.
            let remove = async {
                loop {
                    harness.transfer_leadership(5).await;
                    let request = OperatorRequest::Remove { node: id };
                    match harness.cluster.send_to_leader(request).await {
                        Err(error) if error.to_string().contains(&format!("node {id} leads")) => {}
                        result => break result.unwrap(),
                    }
                }
            };
            harness.wait("the removal", remove).await;
            let output = harness.wait_until_refused(id, log_offset).await;
            assert!(output.contains("removed from the cluster"), "{output}");
            harness.wait("answers", callers.wait_for_answers(ANSWERS)).await;
        }
        let audit_log = callers.finish(&harness).await;
        harness.sale.url = harness.cluster.url();
        harness.audit_on_every_node(&[audit_log]).await;
        harness.stop_and_compare().await;
    });
}

#[test]
fn a_node_that_was_down_for_long_catches_up_with_a_snapshot() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &["--snapshot-every-bytes", "1MiB"]).await;
        let callers = RunningCallers::start(&harness).await;
        harness.wait("answers", callers.wait_for_answers(ANSWERS)).await;
        let leader = harness.leader().await;
        let stopped = 1 + leader % 3;
        harness.kill(stopped);
        // The log of the killed node ends at about this index.
        let old_commit = harness.cluster.cluster_status(leader).unwrap().commit;
        let data = harness.cluster.node(leader).launch().data.clone();
        // The leader keeps its log back to the older of its two snapshots. When both are newer than
        // `old_commit`, the stopped node can catch up only with a snapshot.
        harness
            .fill_log_until(|| snapshots_in(&data).into_iter().min().unwrap() > old_commit)
            .await;
        let log_offset = harness.node_log(stopped).len();
        harness.restart(stopped).await;
        let in_use = || {
            harness.node_log(stopped)[log_offset..]
                .contains("a snapshot from a peer is in use")
                .then_some(())
        };
        harness.wait_until("a snapshot to arrive", in_use).await;
        harness.wait_until_caught_up().await;
        let audit_log = callers.finish(&harness).await;
        harness.audit_on_every_node(&[audit_log]).await;
        harness.stop_and_compare().await;
        let data = |id| harness.cluster.node(id).launch().data.clone();
        let complete = event_reader::read_complete(&data(leader)).unwrap();
        // The node fetches the events that it missed from its peers, but may not finish in time.
        // `consumers::missing_events` tests this.
        let incomplete = event_reader::read_events(&data(stopped)).unwrap();
        // The node that stops first may lack the last events of the other.
        let equal = incomplete
            .iter()
            .filter(|(sequence, event)| complete.get(sequence) == Some(event))
            .count();
        let newer = incomplete.range(complete.len() as u64 + 1..).count();
        assert_eq!(equal + newer, incomplete.len());
        assert!(
            harness.node_log(stopped)[log_offset..].contains("events are missing on this node")
        );
    });
}
