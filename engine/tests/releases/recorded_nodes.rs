//! Runs this build on the data directories of an archive from `recorder/`.
//!
//! An archive has a directory `nN` for each node with the id N. It may have `accounts.toml`, and
//! the tokens of these accounts. Deliberately not here: what the nodes must answer.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use sluice_client::Client;
use sluice_launcher::{ServerLaunch, ServerProcess, free_address};
use sluice_storage::data_dir::with_checksum;
use sluice_testkit::harness::TIMEOUT;
use sluice_testkit::http_client::HttpClient;
use tempfile::TempDir;

use crate::recorded::{json_lines, unpack};

/// The flags of each node. With them, it keeps all events, and accepts data of any age.
const FLAGS: &str =
    "--disk-free-min 0 --records-expected 1000 --stream-retention 365d --time-jump-max 36500d";

/// The nodes of one archive, on free ports. Dropping it kills them and deletes their files.
pub struct RecordedNodes {
    processes: Vec<ServerProcess>,
    launches: Vec<ServerLaunch>,
    /// The peer addresses, in the order of `launches`. Only the nodes of a cluster use them.
    peers: Vec<String>,
    opened: Instant,
    pub dir: TempDir,
}

impl RecordedNodes {
    /// Unpacks `NAME.tar.gz` of a release, and starts its nodes.
    pub async fn open(release: &str, name: &str) -> Self {
        let dir = unpack(release, &format!("{name}.tar.gz"));
        let data = |id: &u64| dir.path().join(format!("n{id}"));
        let ids: Vec<u64> = (1..10).filter(|id| data(id).exists()).collect();
        let peers: Vec<String> = ids.iter().map(|_| free_address().unwrap().to_string()).collect();
        let accounts = dir.path().join("accounts.toml");
        let launch = |(id, peer): (&u64, &String)| {
            let mut flags: Vec<String> = FLAGS.split(' ').map(str::to_owned).collect();
            if accounts.exists() {
                flags.extend(["--accounts".to_owned(), accounts.display().to_string()]);
            }
            if ids.len() > 1 {
                flags.extend(["--peer-listen".to_owned(), peer.clone()]);
                replace_peer_addresses(&data(id), &ids, &peers);
            }
            ServerLaunch {
                binary: env!("CARGO_BIN_EXE_sluice").into(),
                data: data(id),
                log: data(id).with_extension("log"),
                listen: free_address().unwrap(),
                flags,
                variables: Vec::new(),
            }
        };
        let launches = ids.iter().zip(&peers).map(launch).collect();
        let mut nodes =
            Self { processes: Vec::new(), launches, peers, opened: Instant::now(), dir };
        nodes.start().await;
        nodes
    }

    /// Starts all nodes, and waits until they are ready.
    pub async fn start(&mut self) {
        let start = |launch| ServerProcess::start(launch).unwrap();
        self.processes = self.launches.iter().map(start).collect();
        for nth in 0..self.processes.len() {
            let ready = self.processes[nth].wait_until_ready(TIMEOUT).await;
            ready.unwrap_or_else(|error| panic!("{error}\n{}", self.log_output()));
        }
    }

    /// Stops the nodes one after the other. Each of them saves a snapshot.
    pub fn stop(&mut self) {
        for process in std::mem::take(&mut self.processes) {
            let status = process.terminate(TIMEOUT).unwrap();
            assert!(status.success(), "{status}\n{}", self.log_output());
        }
    }

    pub fn kill(&mut self) {
        for process in std::mem::take(&mut self.processes) {
            process.kill().unwrap_or_else(|error| panic!("{error}\n{}", self.log_output()));
        }
    }

    /// Freezes all nodes for this long.
    pub async fn stall(&self, time: Duration) {
        self.processes.iter().for_each(|process| process.pause().unwrap());
        tokio::time::sleep(time).await;
        self.processes.iter().for_each(|process| process.resume().unwrap());
    }

    /// The time since just before the first start of the nodes.
    pub fn age(&self) -> Duration {
        self.opened.elapsed()
    }

    /// The address of the port `redis` or `http` of the first node.
    pub fn port_address(&self, name: &str) -> &str {
        self.processes[0].port_address(name)
    }

    /// Prepares `sluice LINE --json` for these nodes, with the account `admin` if there is one.
    pub fn command(&self, line: &str) -> Command {
        let servers: Vec<_> = self.launches.iter().map(|node| node.listen.to_string()).collect();
        let mut command = Command::new(env!("CARGO_BIN_EXE_sluice"));
        command.args(line.split(' ')).arg("--json").current_dir(&self.dir).stdin(Stdio::null());
        command.env("SLUICE_SERVER", servers.join(","));
        command.env("SLUICE_OPS", self.processes[0].ops_address());
        command.env("SLUICE_CLUSTER", self.peers.join(","));
        if self.dir.path().join("admin.token").exists() {
            command.env("SLUICE_TOKEN_FILE", "admin.token");
        }
        command
    }

    /// Connects to the first node, with the account `admin` if there is one.
    pub async fn client(&self) -> Client {
        let builder = match fs::read_to_string(self.dir.path().join("admin.token")) {
            Ok(token) => Client::builder().token(token.trim()),
            Err(_) => Client::builder(),
        };
        builder.connect(&format!("sluice://{}", self.launches[0].listen)).await.unwrap()
    }

    /// Reads a path on the HTTP port of the first node.
    pub fn get(&self, path: &str) -> Value {
        self.http().send(&format!("GET {path}")).json
    }

    /// A client of that port, with the account `admin` if there is one.
    pub fn http(&self) -> HttpClient {
        let client = HttpClient::new(self.port_address("http").parse().unwrap());
        match fs::read_to_string(self.dir.path().join("admin.token")) {
            Ok(token) => client.with("Authorization", &format!("Bearer {}", token.trim())),
            Err(_) => client,
        }
    }

    /// Runs a command. Returns its exit code as `code`, and the objects that it printed as `lines`.
    pub fn run(&self, line: &str) -> Value {
        let output = self.command(line).output().unwrap();
        let lines = json_lines(&String::from_utf8(output.stdout).unwrap());
        json!({ "code": output.status.code(), "lines": lines })
    }

    /// Runs a command that must succeed, and returns the last object that it printed.
    pub fn answer(&self, line: &str) -> Value {
        let result = self.run(line);
        assert_eq!(result["code"], 0, "{line}: {result}");
        result["lines"].as_array().unwrap().last().unwrap().clone()
    }

    /// The logs of all nodes.
    pub fn log_output(&self) -> String {
        self.launches.iter().map(|node| fs::read_to_string(&node.log).unwrap()).collect()
    }
}

/// Writes the new peer addresses to the file `PEERS`, because nodes that all have new addresses
/// cannot find each other. Removed nodes are left out, so that no node uses a recorded address.
fn replace_peer_addresses(data: &Path, ids: &[u64], peers: &[String]) {
    let file = data.join("PEERS");
    let recorded = fs::read_to_string(&file).unwrap();
    let mut text = format!("{}\n", recorded.lines().next().unwrap());
    for (id, peer) in ids.iter().zip(peers) {
        let line = recorded.lines().find(|line| line.starts_with(&format!("node={id} ")));
        let mut words: Vec<&str> = line.unwrap().split(' ').collect();
        // The client address is replaced as soon as this node announces itself.
        words[2..4].fill(peer);
        text += &format!("{}\n", words.join(" "));
    }
    fs::write(file, with_checksum(text)).unwrap();
}
