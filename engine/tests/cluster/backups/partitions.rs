//! One node of three is restored, while the two others still sell. A partition hides them, and
//! heals.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use serde_json::{Value, json};
use sluice_launcher::{ServerLaunch, ServerProcess};
use sluice_testkit::command::sluice_binary;
use sluice_testkit::harness::run;
use sluice_testkit::isolation::{IsolatedResource, run_isolated};
use sluice_testkit::{TIMEOUT, until};

use super::{OperatorSite, metric};
use crate::network::netns::NetnsNetwork;

pub const RESUME: &str = "resume --skip-catch-up --accept-risk";

/// Hosts with their own addresses, and the same ports.
pub struct SiteHosts {
    pub site: OperatorSite,
    binary: PathBuf,
    network: [u8; 3],
    /// The hosts in the list of a node that starts now.
    pub list: Vec<u8>,
}

impl SiteHosts {
    pub fn on_loopback() -> Self {
        let [second, third, ..] = getrandom::u32().unwrap().to_le_bytes();
        Self::new(sluice_binary(), [127, second.max(1), third])
    }

    fn new(binary: PathBuf, network: [u8; 3]) -> Self {
        Self { site: OperatorSite::new(), binary, network, list: vec![1, 2, 3] }
    }

    pub fn peer(&self, host: u8) -> String {
        self.address(host, 7501).to_string()
    }

    pub fn spawn(&self, host: u8, data: &str) -> ServerProcess {
        let list: Vec<_> = self.list.iter().map(|host| self.peer(*host)).collect();
        let flags = format!(
            "--peer-listen {} --peer-list {} --peer-secret-file ./other.key --ops-listen {} \
             --insecure-plaintext --insecure-no-accounts",
            self.peer(host),
            list.join(","),
            self.address(host, 7503)
        );
        let (binary, listen) = (self.binary.clone(), self.address(host, 7500));
        let launch = ServerLaunch { binary, listen, ..self.site.launch(data, &flags) };
        ServerProcess::start(&launch).unwrap()
    }

    /// Starts the directories `<prefix><host>`, and sends the next commands to the first.
    pub async fn start<const N: usize>(
        &mut self,
        hosts: [u8; N],
        prefix: &str,
    ) -> [ServerProcess; N] {
        let mut nodes = hosts.map(|host| self.spawn(host, &format!("{prefix}{host}")));
        for node in &mut nodes {
            node.wait_until_ready(TIMEOUT).await.unwrap();
        }
        self.site.select(&nodes[0]);
        nodes
    }

    fn address(&self, host: u8, port: u16) -> SocketAddr {
        let [first, second, third] = self.network;
        (Ipv4Addr::new(first, second, third, host), port).into()
    }
}

/// Runs a resume that must be refused. Returns the listed addresses.
#[track_caller]
pub fn refused(site: &OperatorSite, line: &str, outcome: &str) -> Value {
    let output = site.lines(1, line).remove(0);
    assert_eq!(output["outcome"], outcome, "{output}");
    output["old_nodes"].as_array().unwrap().iter().map(|row| row["address"].clone()).collect()
}

/// Waits until `sluice status` ends with 1, and has the text. Returns this problem.
pub async fn await_problem(site: &OperatorSite, text: &str) -> String {
    let mut found = None;
    until(text, async || {
        let output = site.command("status").output().unwrap();
        let status: Value = serde_json::from_slice(&output.stdout).unwrap();
        let problems = status["problems"].as_array().into_iter().flatten();
        found = problems.filter_map(Value::as_str).find(|it| it.contains(text)).map(str::to_owned);
        found.is_some() && output.status.code() == Some(1)
    })
    .await;
    found.unwrap()
}

/// Waits until the selected node refuses buyers for this reason. This cancel changes no stock.
pub async fn await_stop(site: &OperatorSite, reason: &str) {
    until(reason, async || {
        let output = site.sluice("cancel no-such-order --deadline 1s --json").output().unwrap();
        String::from_utf8_lossy(&output.stdout).contains(reason)
    })
    .await;
}

/// `set_cut` separates the restored node from the old ones, or connects them again.
async fn partition_heals(mut hosts: SiteHosts, set_cut: impl Fn(&[ServerProcess], bool)) {
    let [first, old @ ..] = hosts.start([1, 2, 3], "old").await;
    hosts.site.ok("product put CONSOLE --stock 3; backup b");
    drop(first);
    hosts.site.ok("restore b --data new1");
    let [new] = hosts.start([1], "new").await;
    let (others, site) = (json!([hosts.peer(2), hosts.peer(3)]), &hosts.site);
    let declared = format!("{RESUME} --gone {},{}", hosts.peer(2), hosts.peer(3));
    assert_eq!(refused(site, RESUME, "old_nodes_answer"), others);

    let output = site.sluice("resume --deadline 60s").output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.starts_with("old nodes answer") && text.contains("Nothing was changed"), "{text}");

    set_cut(&old, true);
    let half = format!("{RESUME} --gone {}", hosts.peer(2));
    assert_eq!(refused(site, &half, "old_nodes_not_reached"), others);
    await_stop(site, "sluice resume").await;

    set_cut(&old, false);
    until("the old nodes", async || {
        site.lines(1, RESUME)[0]["old_nodes"][1]["found"].to_string().contains("cluster")
    })
    .await;
    assert_eq!(refused(site, &declared, "old_nodes_answer"), others);
    // A paused cluster stops nobody.
    hosts.site.select(&old[0]);
    hosts.site.ok("cart hold cart-ann CONSOLE --user ann");

    set_cut(&old, true);
    hosts.site.select(&new);
    hosts.site.resume();
    hosts.site.ok("cart hold cart-bob CONSOLE --user bob");

    set_cut(&old, false);
    await_problem(&hosts.site, "another one with the same stock runs at").await;
    hosts.site.ok("cart hold cart-cy CONSOLE --user cy");
    until("the metric", async || metric(&new, "sluice_rival_cluster") == Some(1)).await;
    let mut fences = Vec::new();
    for (node, host) in old.iter().zip(2..) {
        hosts.site.select(node);
        let problem = await_problem(&hosts.site, &format!("old{host}/FENCED")).await;
        fences.push(problem.rsplit_once(' ').unwrap().1.trim_end_matches('.').to_owned());
    }
    await_stop(&hosts.site, "another one has the same stock").await;

    // The fence outlasts the restored cluster and a restart, until the operator removes it.
    drop((new, old));
    let _old = hosts.start([2, 3], "old").await;
    await_stop(&hosts.site, "another one has the same stock").await;
    fences.iter().for_each(|file| fs::remove_file(file).unwrap());
    hosts.site.ok("cart hold cart-dee CONSOLE --user dee");
}

/// To the restored node, frozen processes look like a partition.
#[test]
fn a_false_declaration_fences_the_old_nodes_when_they_answer_again() {
    run(partition_heals(SiteHosts::on_loopback(), |old, is_cut| {
        for node in old {
            if is_cut { node.pause() } else { node.resume() }.unwrap();
        }
    }));
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs network namespaces, and `ip`: apt-get install iproute2"]
    fn a_false_declaration_fences_the_old_nodes_when_the_partition_heals() {
        let test = a_false_declaration_fences_the_old_nodes_when_the_partition_heals;
        run_isolated(IsolatedResource::Network, test, async {
            let network = NetnsNetwork::new(3);
            let hosts = SiteHosts::new(network.binary.clone(), [10, 77, 0]);
            let set_cut = |_: &[ServerProcess], is_cut: bool| {
                network.heal();
                for (from, to) in [(1, 2), (1, 3), (2, 1), (3, 1)].into_iter().filter(|_| is_cut) {
                    network.block(from, to);
                }
            };
            partition_heals(hosts, set_cut).await;
        });
    }
}
