//! Who may use the peer port of real processes: join tokens, the roles of operators, mutual TLS,
//! and the replacement of certificates and of the cluster secret.
//!
//! Deliberately not here: false handshakes, which the unit tests of `sluice_server::peers` send.

use std::fs;
use std::path::Path;
use std::time::Instant;

use sluice_access::role::Role;
use sluice_access::test_certificates::TestCertificates;
use sluice_client::ClientTls;
use sluice_launcher::cluster::{ClusterLaunch, LocalCluster};
use sluice_launcher::free_address;
use sluice_server::peers::operator::{OperatorRequest, OperatorResponse};
use sluice_server::peers::operator_client::OperatorClient;
use sluice_testkit::command::{CommandResult, run_sluice, run_sluice_text};
use sluice_testkit::harness::{ClusterHarness, TIMEOUT, run, seed};

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

/// Runs `sluice join` for a new node with the data directory `name`.
fn join(harness: &ClusterHarness, name: &str, flags: &[&str]) -> CommandResult {
    join_with(run_sluice, harness, name, flags)
}

/// Same as [`join`], with another function that runs the command.
fn join_with<T>(run: fn(&[&str]) -> T, harness: &ClusterHarness, name: &str, flags: &[&str]) -> T {
    let (data, cluster) =
        (harness.dir.path().join(name), harness.cluster.peer_addresses().join(","));
    let listen = free_address().unwrap().to_string();
    let mut args = vec!["join", "--deadline", "30s", "--cluster", &cluster];
    args.extend(["--data", text(&data), "--peer-listen", &listen]);
    args.extend(harness.launch.flags.iter().map(String::as_str).chain(flags.iter().copied()));
    run(&args)
}

/// Checks that the cluster refuses the token, and that the node does not get the secret.
fn check_refused(harness: &ClusterHarness, token: &str, reason: &str) {
    let result = join(harness, "refused", &["--join-token", token]);
    assert_eq!(result.code_and_outcome(), (1, "refused"), "{result:?}");
    assert!(result.message().contains(reason), "{result:?}");
    assert!(!harness.dir.path().join("refused/SECRET").exists());
}

fn all_logs(harness: &ClusterHarness) -> String {
    harness.cluster.ids().map(|id| harness.node_log(id)).collect()
}

/// Stops all nodes, calls `change`, starts them, and waits until they replicate again.
async fn restart_all(harness: &mut ClusterHarness, change: impl FnOnce()) {
    harness.cluster.ids().for_each(|id| harness.kill(id));
    change();
    harness.cluster.ids().for_each(|id| harness.start_without_waiting(id));
    harness.wait_until_caught_up().await;
}

mod thorough {
    use super::*;

    #[test]
    fn a_join_token_works_once_across_leader_changes_and_restarts() {
        run(async {
            let mut harness = ClusterHarness::start(seed(), &[]).await;
            let token = harness.cluster.invite().await.unwrap();
            let second_token = harness.cluster.invite().await.unwrap();
            harness.transfer_leadership(1 + harness.leader().await % 3).await;
            assert_eq!(join(&harness, "n4", &["--join-token", &token]).json["node"], 4);
            let secret =
                |name: &str| fs::read(harness.dir.path().join(name).join("SECRET")).unwrap();
            assert_eq!(secret("n4"), secret("n1"));
            check_refused(&harness, &token, "node 4 has already used the join token");
            harness.transfer_leadership(1 + harness.leader().await % 3).await;
            restart_all(&mut harness, || {}).await;
            check_refused(&harness, &token, "node 4 has already used the join token");
            let file = harness.dir.path().join("token");
            fs::write(&file, format!("{second_token}\n")).unwrap();
            assert_eq!(join(&harness, "n5", &["--join-token-file", text(&file)]).json["node"], 5);
            harness.cluster.send_to_leader(OperatorRequest::Remove { node: 4 }).await.unwrap();
            harness.wait_until_caught_up().await;
            check_refused(&harness, &token, "used the join token");
            assert!(!all_logs(&harness).contains(&token));
        });
    }

    #[test]
    fn a_node_cannot_join_without_a_valid_token() {
        run(async {
            let harness = ClusterHarness::start(seed(), &[]).await;
            let missing = join(&harness, "refused", &[]);
            assert_eq!(missing.code_and_outcome(), (2, "join_token"));
            assert!(missing.message().contains("node invite --cluster"), "{missing:?}");
            let malformed = join(&harness, "refused", &["--join-token", "sluice_join_abc"]);
            assert_eq!(malformed.code_and_outcome(), (2, "join_token"));
            let expired =
                harness.cluster.send_to_leader(OperatorRequest::Invite { valid_ms: 0 }).await;
            let Ok(OperatorResponse::Invited { token: expired, .. }) = expired else { panic!() };
            check_refused(&harness, &expired, "has expired");
            // This character is one of the highest digits of the expiry.
            let mut extended = expired;
            assert_eq!(&extended[35..36], "A");
            extended.replace_range(35..36, "B");
            check_refused(&harness, &extended, "was changed, or another cluster has printed it");
            let dir = harness.dir.path().join("other");
            fs::create_dir(&dir).unwrap();
            let other = ClusterLaunch { dir, nodes: 1, ..harness.launch.clone() };
            let foreign = LocalCluster::start(&other).await.unwrap().invite().await.unwrap();
            check_refused(&harness, &foreign, "was changed, or another cluster has printed it");
            let too_long = OperatorRequest::Invite { valid_ms: u64::MAX };
            let error = harness.cluster.send_to_leader(too_long).await.unwrap_err();
            assert!(error.to_string().contains("at most 7 days"), "{error}");
            let status =
                harness.wait_for_status(harness.leader().await, "a status", |_| true).await;
            assert_eq!(status.members.len(), 3);
        });
    }

    #[test]
    fn operators_need_a_role_and_their_changes_are_logged() {
        run(async {
            let (harness, security) = ClusterHarness::start_secured(seed(), &[]).await;
            let cluster = harness.cluster.peer_addresses().join(",");
            let node_command = |command: &[&str], token_file: &Path| {
                let mut args = vec!["node"];
                args.extend(command);
                args.extend(["--cluster", &cluster, "--token-file", text(token_file)]);
                args.extend(["--trust", text(&security.certificates.ca)]);
                run_sluice(&args)
            };
            let [buy, observe, operate] =
                [Role::Buy, Role::Observe, Role::Operate].map(|role| security.token_file(role));
            let [empty, wrong] = ["empty", "wrong"].map(|name| harness.dir.path().join(name));
            fs::write(&empty, "").unwrap();
            fs::write(&wrong, "sluice_wrong").unwrap();
            for (command, token_file, reason) in [
                (&["list"][..], &empty, "token_refused"),
                (&["list"], &wrong, "token_refused"),
                (&["list"], &buy, "forbidden"),
                (&["invite"], &observe, "forbidden"),
                (&["remove", "3"], &observe, "forbidden"),
                (&["promote", "3"], &observe, "forbidden"),
                (&["replace", "3", "--by", "2"], &observe, "forbidden"),
            ] {
                let result = node_command(command, token_file);
                assert_eq!(result.code_and_outcome(), (2, reason), "{command:?}: {result:?}");
                assert!(
                    reason == "forbidden" || result.message().contains("--token-file"),
                    "{result:?}"
                );
            }
            assert_eq!(node_command(&["list"], &observe).code_and_outcome(), (0, "cluster"));
            for command in [&["list"][..], &["invite"], &["promote", "3"], &["transfer", "3"]] {
                let result = run_sluice(&[&["node"], command, &["--cluster", &cluster]].concat());
                assert_eq!(result.code_and_outcome(), (2, "tls"), "{command:?}: {result:?}");
                assert!(result.message().contains("needs --trust"), "{result:?}");
            }
            let invited = node_command(&["invite", "--valid", "10m"], &operate);
            let token = invited.json["token"].as_str().unwrap();
            let (code, joined) =
                join_with(run_sluice_text, &harness, "n4", &["--join-token", token]);
            assert!(code == 0 && joined.contains("--token-file"), "{joined}");
            assert_eq!(node_command(&["remove", "4"], &operate).code_and_outcome(), (0, "removed"));
            let logs = all_logs(&harness);
            for change in ["Invite { valid_ms: 600000 }", "Remove { node: 4 }"] {
                let is_record =
                    |line: &str| line.contains("account=operate") && line.contains(change);
                assert!(logs.lines().any(is_record), "{change}\n{logs}");
            }
            assert!(!logs.contains(token) && !logs.contains(security.token(Role::Operate)));
        });
    }

    #[test]
    fn a_cluster_with_mutual_tls_replicates_while_its_authority_is_replaced() {
        run(async {
            let (mut harness, security) = ClusterHarness::start_secured(seed(), &[]).await;
            let old = &security.certificates;
            let new = TestCertificates::create(&harness.dir.path().join("new"), &[]).unwrap();
            let operator = OperatorClient {
                tls: Some(ClientTls::from_ca_file(&new.ca).unwrap()),
                ..security.operator()
            };
            // The running nodes reload the files. A restarted node trusts only the new authority.
            for (from, to) in
                [(&new.ca, &old.ca), (&new.certificate, &old.certificate), (&new.key, &old.key)]
            {
                fs::copy(from, to).unwrap();
            }
            for address in harness.cluster.peer_addresses() {
                let list = || {
                    let deadline = Instant::now() + TIMEOUT;
                    operator.send_request(&address, &OperatorRequest::ListMembers, deadline).ok()
                };
                harness.wait_until("the new certificate", list).await;
            }
            harness.cluster.set_operator(operator);
            let leader = harness.leader().await;
            harness.kill(leader);
            harness.restart(leader).await;
            let launch = harness.launch.clone();
            assert_eq!(harness.cluster.add_node(&launch).await.unwrap(), 4);
            harness.cluster.send_to_leader(OperatorRequest::Promote { node: 4 }).await.unwrap();
            harness.wait_until_caught_up().await;
            harness.transfer_leadership(4).await;
        });
    }

    #[test]
    fn a_new_secret_locks_out_a_node_and_a_token_of_the_old_secret() {
        run(async {
            let mut harness = ClusterHarness::start(seed(), &[]).await;
            let old_token = harness.cluster.invite().await.unwrap();
            let files = [1, 2, 3].map(|id| harness.cluster.node(id).launch().data.join("SECRET"));
            harness.cluster.ids().for_each(|id| harness.kill(id));
            for file in &files[..2] {
                fs::write(file, format!("{}\n", "5a".repeat(32))).unwrap();
            }
            harness.cluster.ids().for_each(|id| harness.start_without_waiting(id));
            let is_rejected =
                || harness.node_log(3).contains("not proved the cluster secret").then_some(());
            harness.wait_until("node 3 to be rejected", is_rejected).await;
            harness.kill(3);
            check_refused(&harness, &old_token, "another cluster has printed it");
            fs::remove_file(&files[2]).unwrap();
            let log_offset = harness.node_log(3).len();
            harness.start_without_waiting(3);
            let output = harness.wait_until_refused(3, log_offset).await;
            assert!(output.contains("copy this file from the data directory"), "{output}");
            restart_all(&mut harness, || assert_eq!(fs::copy(&files[0], &files[2]).unwrap(), 65))
                .await;
            harness.transfer_leadership(3).await;
        });
    }
}
