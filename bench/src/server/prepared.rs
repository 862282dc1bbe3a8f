//! The services of `sluice prepare`, with a loopback address for each of three hosts. The first
//! host also runs the door, the sink and the backup.

use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use crate::error::BenchError;
use crate::process::ProcessStats;
use crate::server::OwnedChild;
use crate::server::sluice::create_data_folder;

pub(crate) const DROP: &str = "air";

/// Only root may use the port 443.
const DOOR_PORT: u16 = 8443;

pub(crate) struct PreparedHosts {
    /// The services end in the order of these fields, and the data is deleted last.
    services: Vec<(&'static str, OwnedChild)>,
    nodes: Vec<OwnedChild>,
    addresses: [Ipv4Addr; 3],
    binary: PathBuf,
    folder: TempDir,
}

impl PreparedHosts {
    /// Starts the nodes. `flags` are further ones of `sluice prepare`.
    pub(crate) fn start(binary: &Path, parent: &Path, flags: &[&str]) -> Result<Self, BenchError> {
        // The ports are fixed, so each run has its own network.
        let network = [fastrand::u8(1..=254), fastrand::u8(1..=254)];
        let mut hosts = Self {
            services: Vec::new(),
            nodes: Vec::new(),
            addresses: [2, 3, 4].map(|host| Ipv4Addr::new(127, network[0], network[1], host)),
            binary: binary.to_owned(),
            folder: create_data_folder(parent)?,
        };
        let names = hosts.addresses.map(|it| it.to_string()).join(",");
        let mut prepare = Command::new(binary);
        prepare.arg("prepare").arg(hosts.path(""));
        output_of(prepare.args(["--host", &names, "--drop", DROP]).args(flags))?;
        for address in hosts.addresses {
            let node = hosts.start_node(address)?;
            hosts.nodes.push(node);
        }
        Ok(hosts)
    }

    pub(crate) fn start_services(&mut self) -> Result<(), BenchError> {
        let backup = self.root(self.addresses[0]).join("backup");
        fs::create_dir(&backup).map_err(BenchError::io("creating a folder"))?;
        let backup = ["backup", &backup.to_string_lossy(), "--follow"];
        // The visitors have their addresses in a header.
        let door = ["door", "--work", "1", "--trusted-proxy", "127.0.0.0/8"];
        self.start_service("door", "door/door.env", &door)?;
        self.start_service("sink", "connector/orders.env", &[])?;
        self.start_service("backup", "backup/backup.env", &backup)
    }

    /// A file of the prepared folder.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join("production").join(name)
    }

    pub(crate) fn door_address(&self) -> SocketAddr {
        (self.addresses[0], DOOR_PORT).into()
    }

    pub(crate) fn urls(&self, scheme: &str, port: u16) -> String {
        self.addresses.map(|address| format!("{scheme}{address}:{port}")).join(",")
    }

    /// The ids of the processes of all services, with their names.
    pub(crate) fn service_ids(&self) -> impl Iterator<Item = (&'static str, u32)> {
        self.services.iter().map(|(name, child)| (*name, child.0.id()))
    }

    /// Each node, named by its role.
    pub(crate) fn named_nodes(&self) -> Result<Vec<(&'static str, ProcessStats)>, BenchError> {
        let mut named = Vec::new();
        for (address, node) in self.addresses.iter().zip(&self.nodes) {
            let status = self.operate(&["status", "--ops", &format!("{address}:7480")])?;
            let role = if status["node"]["role"] == "leader" { "leader" } else { "followers" };
            named.push((role, ProcessStats::new(node.0.id())));
        }
        match named.iter().filter(|(role, _)| *role == "leader").count() {
            1 => Ok(named),
            _ => Err(BenchError::CheckFailed("the cluster has no leader")),
        }
    }

    /// Runs a command of the operator, and returns its JSON.
    pub(crate) fn operate(&self, words: &[&str]) -> Result<Value, BenchError> {
        let mut command = Command::new("sh");
        command.args(["-c", r#". "$0" && exec "$@""#]).arg(self.path("operator/env"));
        output_of(command.arg(&self.binary).args(words).arg("--json"))
    }

    fn root(&self, address: Ipv4Addr) -> PathBuf {
        self.path(&format!("hosts/{address}"))
    }

    /// A prepared file, with the paths and the addresses that its host has here.
    fn localised(&self, address: Ipv4Addr, file: &str) -> Result<String, BenchError> {
        let root = self.root(address);
        let text = fs::read_to_string(root.join(file)).map_err(BenchError::io("reading a file"))?;
        let root = root.display();
        Ok(text
            .replace("/etc/sluice", &format!("{root}/etc/sluice"))
            .replace("/var/lib/", &format!("{root}/"))
            .replace(" --http-listen 0.0.0.0:80", "")
            .replace("0.0.0.0:443", &format!("0.0.0.0:{DOOR_PORT}"))
            .replace("0.0.0.0:", &format!("{address}:"))
            .replace("listen 127.0.0.1:", &format!("listen {address}:")))
    }

    fn start_node(&self, address: Ipv4Addr) -> Result<OwnedChild, BenchError> {
        let [settings, permit] =
            ["sluice.toml", "new-cluster"].map(|it| self.root(address).join(it));
        fs::write(&settings, self.localised(address, "etc/sluice.toml")?)
            .and_then(|()| fs::write(&permit, ""))
            .map_err(BenchError::io("writing the settings of a node"))?;
        let mut command = Command::new(&self.binary);
        command.args(["serve", "--config"]).arg(settings);
        self.spawn(command.env("SLUICE_PEERS_FOUNDING_PERMIT", permit), &address.to_string())
    }

    /// Reads the file of variables as systemd does.
    fn start_service(
        &mut self,
        name: &'static str,
        file: &str,
        words: &[&str],
    ) -> Result<(), BenchError> {
        let text = self.localised(self.addresses[0], &format!("etc/sluice/{file}"))?;
        let mut command = Command::new(&self.binary);
        command.args(words);
        for line in text.replace("\\\n", "").lines().filter(|line| !line.starts_with('#')) {
            match line.split_once('=') {
                Some(("ARGUMENTS", value)) => command.args(value.split_whitespace()),
                Some((variable, value)) => command.env(variable, value.trim_matches('"')),
                None => continue,
            };
        }
        let child = self.spawn(&mut command, name)?;
        self.services.push((name, child));
        Ok(())
    }

    fn spawn(&self, command: &mut Command, name: &str) -> Result<OwnedChild, BenchError> {
        let log = File::create(self.folder.path().join(format!("{name}.log")));
        let child = log.and_then(|log| command.stdout(log.try_clone()?).stderr(log).spawn());
        Ok(OwnedChild(child.map_err(BenchError::io("starting sluice"))?))
    }

    /// Fails with the log of a service that has ended.
    pub(crate) fn check_services(&mut self) -> Result<(), BenchError> {
        for (name, child) in &mut self.services {
            if !matches!(child.0.try_wait(), Ok(None)) {
                let log = fs::read_to_string(self.folder.path().join(format!("{name}.log")));
                let log = log.unwrap_or_default();
                return Err(BenchError::Protocol(format!("the {name} has ended: {log}")));
            }
        }
        Ok(())
    }
}

fn output_of(command: &mut Command) -> Result<Value, BenchError> {
    let output = command.output().map_err(BenchError::io("starting sluice"))?;
    let json: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    // A status with a warning has the exit code 1.
    if output.status.success() || json["node"].is_object() {
        return Ok(json);
    }
    let said = [output.stdout, output.stderr].concat();
    Err(BenchError::Protocol(format!("{command:?}: {}", String::from_utf8_lossy(&said))))
}
