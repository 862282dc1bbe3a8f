//! Provokes each warning on real processes. Every node must show it, in `sluice status` and in the
//! figures of the dashboard, until its cause is removed.

mod accounts;
mod certificates;
mod connections;
mod disks;
mod memory;

use sluice_access::role::Role;
use sluice_launcher::ServerProcess;
use sluice_launcher::cluster::LocalCluster;
use sluice_server::http_client::OpsCredentials;
use sluice_server::peers::operator::OperatorRequest;
use sluice_testkit::cluster_security::ClusterSecurity;
use sluice_testkit::command::run_sluice;
use sluice_testkit::harness::{TIMEOUT, run};
use sluice_testkit::launch::cluster_launch;
use sluice_testkit::until;

/// An operator who reads the ops ports. The default has neither a token nor TLS.
#[derive(Default)]
struct OnCall {
    credentials: OpsCredentials,
    flags: Vec<String>,
}

impl OnCall {
    fn with_role(security: &ClusterSecurity, role: Role) -> Self {
        let (token, tls) = (security.token(role).to_owned(), Some(security.client_tls.clone()));
        let flags = vec![
            format!("--trust={}", security.certificates.ca.display()),
            format!("--token-file={}", security.token_file(role).display()),
        ];
        Self { credentials: OpsCredentials { token, tls }, flags }
    }

    fn command(&self, line: &str) -> (i32, serde_json::Value) {
        let words = line.split(' ').chain(self.flags.iter().map(String::as_str));
        let result = run_sluice(&words.collect::<Vec<_>>());
        (result.code, result.json)
    }

    fn get(&self, node: &ServerProcess, path: &str) -> String {
        self.credentials.get(node.ops_address(), path, TIMEOUT).unwrap().1
    }

    fn metric(&self, node: &ServerProcess, name: &str) -> f64 {
        let text = self.get(node, "/metrics");
        let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        value.unwrap().parse().unwrap()
    }

    /// Waits until each running node shows a warning with this text.
    async fn expect_warning(&self, cluster: &LocalCluster, text: &str) {
        for node in cluster.ids().filter_map(|id| cluster.node(id).process()) {
            until(text, async || self.get(node, "/dashboard/figures").contains(text)).await;
            until(text, async || {
                let (code, json) = self.command(&format!("status --ops {}", node.ops_address()));
                code != 0 && json["problems"].to_string().contains(text)
            })
            .await;
        }
    }

    async fn expect_all_well(&self, cluster: &LocalCluster) {
        for id in cluster.ids() {
            let line = format!("status --ops {}", process(cluster, id).ops_address());
            until("the end of the warnings", async || self.command(&line).0 == 0).await;
        }
    }
}

fn process(cluster: &LocalCluster, id: u64) -> &ServerProcess {
    cluster.node(id).process().unwrap()
}

/// Changes a flag for the next start of a node.
fn set_flag(cluster: &mut LocalCluster, id: u64, name: &str, value: &str) {
    let flags = &mut cluster.node_mut(id).launch_mut().flags;
    let at = flags.iter().position(|flag| flag == name).unwrap();
    value.clone_into(&mut flags[at + 1]);
}

mod thorough {
    use super::*;

    #[test]
    fn a_forgotten_promotion_is_reported_until_three_nodes_vote() {
        run(async {
            let (dir, operator) = (tempfile::tempdir().unwrap(), OnCall::default());
            let launch = cluster_launch(dir.path(), 1, &[]);
            let mut cluster = LocalCluster::start(&launch).await.unwrap();
            operator.expect_all_well(&cluster).await;
            for _ in 0..2 {
                cluster.add_node(&launch).await.unwrap();
            }
            for (node, voters) in [(2, 1), (3, 2)] {
                operator.expect_warning(&cluster, &format!("Only {voters} of the 3 nodes")).await;
                operator
                    .expect_warning(&cluster, &format!("Run `sluice node promote {node}`"))
                    .await;
                let counts = ["sluice_raft_voters", "sluice_raft_learners"]
                    .map(|name| operator.metric(process(&cluster, 3), name) as u64);
                assert_eq!(counts, [voters, 3 - voters]);
                cluster.send_to_leader(OperatorRequest::Promote { node }).await.unwrap();
            }
            operator.expect_all_well(&cluster).await;
        });
    }
}
