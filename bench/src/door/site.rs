//! A node with a drop, and its doors.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::error::BenchError;
use crate::process::ProcessStats;
use crate::server::OwnedChild;
use crate::server::sluice::{SluiceServer, binary, create_data_folder};

pub(super) const DROP: &str = "drop";
pub(super) const PRODUCT: &str = "SHOE";

pub(super) struct DoorSite {
    pub(super) server: SluiceServer,
}

impl DoorSite {
    /// The drop is not open yet. `room` has the keys of its waiting room.
    pub(super) fn start(folder: &Path, units: u32, room: &str) -> Result<Self, BenchError> {
        let site = Self { server: SluiceServer::start(folder, &[])? };
        let files = create_data_folder(folder)?;
        let file = files.path().join("drop.toml");
        let text = format!(
            "drop = '{DROP}'\nuser_rate = '5/s'\nwaiting_room = {{ {room} }}\n\
             products.{PRODUCT} = {{ stock = {units}, limit = 1 }}"
        );
        std::fs::write(&file, text).map_err(BenchError::io("writing the drop's file"))?;
        site.run(&["apply", &file.to_string_lossy()])?;
        Ok(site)
    }

    pub(super) fn open(&self) -> Result<(), BenchError> {
        self.run(&["drop", "start", DROP, "--yes"])
    }

    /// Runs a command of `sluice` against the node.
    fn run(&self, words: &[&str]) -> Result<(), BenchError> {
        let mut command = Command::new(binary()?);
        command.args(words).args(["--deadline", "60s", "--server", &self.server.url()]);
        let output = command.output().map_err(BenchError::io("running sluice"))?;
        if output.status.success() {
            return Ok(());
        }
        let said =
            String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        Err(BenchError::Protocol(format!("`sluice {}` has failed: {said}", words.join(" "))))
    }

    /// Starts a door with one thread. `command` runs the binary `sluice`.
    pub(super) fn door(
        &self,
        mut command: Command,
        shop: Option<SocketAddr>,
        flags: &[&str],
    ) -> Result<BenchDoor, BenchError> {
        command.args("door --json --protect /checkout --threads 1 --listen 127.0.0.1:0".split(' '));
        command.args(["--drop", DROP, "--server", &self.server.url()]);
        command.args(["--trusted-proxy", "127.0.0.1"]);
        command.args(shop.map(|shop| format!("--upstream=http://{shop}")));
        command.args(flags).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = OwnedChild(command.spawn().map_err(BenchError::io("starting a door"))?);
        let mut line = String::new();
        let output = child.0.stdout.take().expect("the output is piped");
        BufReader::new(output).read_line(&mut line).map_err(BenchError::io("starting a door"))?;
        let urls: Value = serde_json::from_str(&line).unwrap_or_default();
        match urls["url"].as_str().and_then(|url| url.strip_prefix("http://")?.parse().ok()) {
            Some(address) => Ok(BenchDoor { address, child }),
            None => Err(BenchError::NotStarted { program: "sluice door".to_owned(), output: line }),
        }
    }
}

pub(super) struct BenchDoor {
    pub(super) address: SocketAddr,
    child: OwnedChild,
}

impl BenchDoor {
    pub(super) fn process(&self) -> ProcessStats {
        ProcessStats::new(self.child.0.id())
    }
}
