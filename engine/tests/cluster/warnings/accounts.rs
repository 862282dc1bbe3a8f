//! A changed accounts file reaches only one of three nodes.

use std::fs;
use std::process::Command;

use sluice_access::role::Role;
use sluice_launcher::{ServerLaunch, ServerProcess, free_address};
use sluice_testkit::command::{run_sluice, succeed};
use sluice_testkit::harness::{ClusterHarness, TIMEOUT, run, seed};
use sluice_testkit::until;

use super::{OnCall, process, set_flag};

/// The first answer of the ops port of a node that waits for its disk.
async fn status_during_recovery(launch: &ServerLaunch, caller: &OnCall) -> u16 {
    let identity = launch.data.join("IDENTITY");
    let bytes = fs::read(&identity).unwrap();
    fs::remove_file(&identity).unwrap();
    succeed(Command::new("mkfifo").arg(&identity));
    let (mut launch, ops) = (launch.clone(), free_address().unwrap().to_string());
    launch.flags.extend(["--ops-listen".to_owned(), ops.clone()]);
    let node = ServerProcess::start(&launch).unwrap();
    let ask = || caller.credentials.get(&ops, "/metrics", TIMEOUT);
    until("the ops port", async || ask().is_ok()).await;
    let (status, _) = ask().unwrap();
    node.kill().unwrap();
    fs::remove_file(&identity).unwrap();
    fs::write(&identity, bytes).unwrap();
    status
}

mod thorough {
    use super::*;

    #[test]
    fn nodes_with_an_old_file_refuse_a_revoked_token_and_are_named() {
        run(async {
            let (mut harness, security) = ClusterHarness::start_secured(seed(), &[]).await;
            let operator = OnCall::with_role(&security, Role::Operate);
            let thief = OnCall::with_role(&security, Role::Observe);
            let is_refused = |harness: &ClusterHarness, id| {
                let ops = process(&harness.cluster, id).ops_address();
                thief.credentials.get(ops, "/stats", TIMEOUT).unwrap().0 == 401
            };
            let newer = security.accounts.with_extension("new");
            let newer = newer.to_str().unwrap();
            fs::copy(&security.accounts, newer).unwrap();
            harness.kill(2);
            set_flag(&mut harness.cluster, 2, "--accounts", newer);
            harness.restart(2).await;
            assert!(!is_refused(&harness, 1));

            harness.kill(3);
            for step in ["rotate", "revoke"] {
                assert_eq!(run_sluice(&["account", step, "observe", "--file", newer]).code, 0);
            }
            until("the refusal", async || is_refused(&harness, 1)).await;
            operator.expect_warning(&harness.cluster, "have different accounts").await;

            // Now no running node has the newer file, and node 1 has only its disk.
            let stored = harness.cluster.node(1).launch().data.join("REVOKED");
            until("the stored list", async || stored.exists()).await;
            harness.kill(2);
            harness.kill(1);
            assert_eq!(status_during_recovery(harness.cluster.node(1).launch(), &thief).await, 401);
            harness.start_without_waiting(1);
            harness.restart(3).await;
            until("the refusal by the absent node", async || is_refused(&harness, 3)).await;

            fs::copy(newer, &security.accounts).unwrap();
            harness.restart(2).await;
            let status = format!("status --ops {}", process(&harness.cluster, 2).ops_address());
            until("the end of the warning", async || operator.command(&status).0 == 0).await;
        });
    }
}
