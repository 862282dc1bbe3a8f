//! A shop with carts in a drop, whose nodes have a fail point in the ledger.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use serde_json::Value;
use sluice_launcher::{ServerProcess, free_address};
use sluice_testkit::{TIMEOUT, until};

use super::OperatorSite;

/// A command of the kind `Return`.
pub const RETURN: &str = "return cart-of-buyer0#1";

pub struct DoomedShop {
    pub site: OperatorSite,
    pub nodes: Vec<ServerProcess>,
    /// The fail point of the nodes that start next.
    pub fatal_step: String,
    /// Empty for a single node.
    peers: Vec<String>,
    backend: &'static str,
}

impl DoomedShop {
    pub fn new(members: usize, backend: &'static str) -> Self {
        let ports = if members == 1 { 0 } else { members };
        let peers = (0..ports).map(|_| free_address().unwrap().to_string()).collect();
        let mut site = OperatorSite::new();
        site.variables.push(("SLUICE_FATAL_STEP", "Return".into()));
        Self { site, nodes: Vec::new(), fatal_step: "Return".into(), peers, backend }
    }

    /// Kills the running nodes, and starts those of these directories.
    pub fn spawn(&mut self, dirs: &str) {
        self.nodes.clear();
        for (nth, dir) in dirs.split(' ').enumerate() {
            let mut flags = format!("--log-backend {}", self.backend);
            if let Some(own) = self.peers.get(nth) {
                flags += &format!(" --peer-listen {own} --peer-list {}", self.peers.join(","));
                flags += " --peer-secret-file ./other.key";
            }
            let mut launch = self.site.launch(dir, &flags);
            launch.variables.push(("SLUICE_FATAL_STEP".into(), self.fatal_step.clone()));
            self.nodes.push(ServerProcess::start(&launch).unwrap());
        }
    }

    pub async fn start(&mut self, dirs: &str) {
        self.spawn(dirs);
        for node in &mut self.nodes {
            node.wait_until_ready(TIMEOUT).await.unwrap();
        }
        self.site.select(&self.nodes[0]);
        if self.nodes.len() > 1 {
            let list = format!("node list --cluster {}", self.peers.join(","));
            let voters = || self.site.ok(&list).to_string().matches(r#":"voter""#).count();
            until("all voters", async || voters() + 1 == self.peers.len()).await;
        }
    }

    /// Each node takes a snapshot.
    pub fn stop(&mut self) {
        self.nodes.iter().for_each(|node| node.send_stop_signal().unwrap());
        self.nodes.drain(..).for_each(|node| assert!(node.wait(TIMEOUT).unwrap().success()));
    }

    pub fn open_drop(&self, stock: usize) {
        let file = format!(
            "drop = 'air'\nproducts.SHOE = {{ stock = {stock}, limit = 1 }}\n\
             waiting_room = {{ wave = '1s', ticket_time = '10m' }}"
        );
        fs::write(self.site.path("drop.toml"), file).unwrap();
        self.site.ok("group create mails; apply drop.toml; drop start air --yes");
    }

    /// Returns the command that waits for this user's ticket.
    pub fn join(&self, user: &str) -> String {
        let joined = self.site.ok(&format!("room join air --user {user}"));
        format!(
            "room claim air --user {user} --place {} --wait 1m",
            joined["place"].as_str().unwrap()
        )
    }

    pub fn hold(&self, user: &str, admission: &Value) {
        let ticket = admission["ticket"].as_str().unwrap();
        self.site.ok(&format!("cart hold cart-of-{user} SHOE --user {user} --ticket {ticket}"));
    }

    pub fn pay(&self, user: &str) {
        self.site.ok(&format!("pay cart-of-{user}"));
    }

    pub fn buy(&self, user: &str) {
        self.hold(user, &self.site.ok(&self.join(user)));
        self.pay(user);
    }

    /// Returns the entry that the nodes name.
    pub async fn send_fatal_command(&mut self) -> u64 {
        let mut command = self.site.command(RETURN).stdout(Stdio::null()).spawn().unwrap();
        let index = self.await_outage("a command of the kind Return").await;
        command.kill().unwrap();
        assert!(!command.wait().unwrap().success());
        index
    }

    /// Waits until the majority has ended, and the proposer too. Then kills the other nodes.
    ///
    /// A proposer that has lost the lead can outlive the others, and never learn of the commit.
    /// So this starts them again, as a service manager would.
    pub async fn await_outage(&mut self, cause: &str) -> u64 {
        let dirs: Vec<_> = self.nodes.iter().map(|node| node.launch().data.clone()).collect();
        let (mut logs, mut ended) = (Vec::new(), Vec::new());
        until("the fail point, which needs a build of `cargo test`", async || {
            for node in self.nodes.extract_if(.., |node| node.try_wait().unwrap().is_some()) {
                logs.push(fs::read_to_string(&node.launch().log).unwrap());
                ended.push(node);
            }
            if self.nodes.len() > self.peers.len() / 2 {
                return false;
            }
            let has_proposer = dirs.iter().any(|dir| marks_in(dir).concat().contains("proposed"));
            if self.nodes.is_empty() || has_proposer {
                return true;
            }
            let start = |node: ServerProcess| ServerProcess::start(node.launch()).unwrap();
            self.nodes.extend(ended.drain(..).map(start));
            false
        })
        .await;
        self.nodes.clear();
        let named: Vec<_> = logs.iter().map(|log| named_entry(log, cause)).collect();
        assert!(named.iter().all(|index| *index == named[0]), "{named:?}");
        named[0]
    }

    /// Declares the old nodes gone, and accepts no risk.
    pub fn resume_command(&self) -> String {
        let gone = if self.peers.is_empty() { "unknown".into() } else { self.peers.join(",") };
        format!("resume --gone {gone}")
    }

    pub fn checksums(&self, dirs: &str) -> BTreeMap<PathBuf, u32> {
        let mut sums = BTreeMap::new();
        let mut paths: Vec<_> = dirs.split(' ').map(|dir| self.site.path(dir)).collect();
        while let Some(path) = paths.pop() {
            if path.is_dir() {
                paths.extend(fs::read_dir(path).unwrap().map(|item| item.unwrap().path()));
            } else {
                sums.insert(path.clone(), crc32fast::hash(&fs::read(path).unwrap()));
            }
        }
        sums
    }
}

pub fn marks_in(dir: &Path) -> Vec<String> {
    let names = fs::read_dir(dir).unwrap().map(|it| it.unwrap().file_name().into_string().unwrap());
    names.filter(|name| name.starts_with("FATAL-")).collect()
}

/// Checks the last message about a fatal entry, and returns the index in its command.
pub fn named_entry(text: &str, cause: &str) -> u64 {
    let (_, rest) = text.rsplit_once("`sluice recover --before-entry ").expect(text);
    let index = rest.split('`').next().unwrap().parse().unwrap();
    assert!(text.contains(&format!("log entry {index} is fatal: {cause}")), "{text}");
    assert!(text.contains("running_entry.rs") && !text.contains("buyer0"), "{text}");
    index
}
