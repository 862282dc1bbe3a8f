//! A node, a shop, and doors between them and the visitors.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use sluice_testkit::memory_dir;
use sluice_testkit::process::ServingProcess;
use tempfile::TempDir;

use crate::shop::EchoShop;
use crate::visitor::Visitor;
pub use crate::visitor::wait_until;

pub struct Site {
    pub node: ServingProcess,
    pub shop: EchoShop,
    pub folder: TempDir,
}

impl Site {
    pub fn without_sale() -> Self {
        let folder = memory_dir();
        let node = ServingProcess::start(&folder.path().join("data"));
        Self { node, shop: EchoShop::start(), folder }
    }

    /// The sale `drop` has this many units of `SHOE`, one for each user. It is not open yet.
    pub fn before_the_sale(stock: u32) -> Self {
        let site = Self::without_sale();
        site.done("sale put drop");
        site.done(&format!("product put SHOE --stock {stock} --per-user-limit 1 --hold 1h"));
        site.done("sale product add drop SHOE");
        site.done("line put drop --wave 500ms --ticket-time 1h");
        site
    }

    pub fn selling(stock: u32) -> Self {
        let site = Self::before_the_sale(stock);
        site.done("sale open drop");
        site
    }

    pub fn done(&self, line: &str) -> Value {
        let (exit, output) = self.node.run_command(line);
        assert_eq!(exit, 0, "{line}: {output}");
        output
    }

    pub fn file(&self, name: &str, contents: impl AsRef<[u8]>) -> PathBuf {
        let path = self.folder.path().join(name);
        std::fs::write(&path, contents).unwrap();
        path
    }

    /// A door that believes the addresses of visitors, and protects `/checkout`.
    pub fn door(&self, flags: &[&str]) -> DoorProcess {
        let shop = format!("http://{}", self.shop.address);
        self.bare_door(&[&["--upstream", &shop, "--trusted-proxy", "127.0.0.1"], flags].concat())
    }

    pub fn bare_door(&self, flags: &[&str]) -> DoorProcess {
        DoorProcess::start(&mut self.door_command(flags))
    }

    pub fn door_command(&self, flags: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_sluice"));
        command
            .args("door --json --sale drop --protect /checkout --work 20 --threads 1".split(' '));
        command.args(["--listen", "127.0.0.1:0", "--metrics-listen", "127.0.0.1:0"]);
        command.args(flags).env("SLUICE_SERVER", &self.node.url);
        command
    }

    pub fn signal_node(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.node.child), signal).unwrap();
    }

    /// The three lines of a shop. Returns the outcome of a failed binding, or of the reserve.
    pub fn buy(&self, visitor: &mut Visitor, account: &str, id: &str) -> String {
        let ticket = visitor.get("/checkout").seen_by_shop("sluice-ticket").unwrap().to_owned();
        let (_, bound) =
            self.node.run_command(&format!("line bind --ticket {ticket} --user {account}"));
        let Some(ticket) = bound["ticket"].as_str() else {
            return bound["outcome"].as_str().unwrap().to_owned();
        };
        self.node.outcome(&format!("reserve SHOE --user {account} --id {id} --ticket {ticket}")).1
    }
}

/// Dropping it kills the door.
pub struct DoorProcess {
    pub address: SocketAddr,
    pub http_address: Option<SocketAddr>,
    metrics: SocketAddr,
    pub child: Child,
}

impl DoorProcess {
    pub fn start(command: &mut Command) -> Self {
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
        let urls: Value = line.parse().expect("the door has started");
        let address = |name: &str| urls[name].as_str()?.split('/').nth(2)?.parse().ok();
        Self {
            address: address("url").unwrap(),
            http_address: address("http"),
            metrics: address("metrics").unwrap(),
            child,
        }
    }

    /// A new visitor from an address such as `192.0.2.1`.
    pub fn visitor(&self, address: &str) -> Visitor {
        Visitor::new(self.address, address)
    }

    /// A new visitor who has a badge.
    pub fn admitted(&self, address: &str) -> Visitor {
        let mut visitor = self.visitor(address);
        visitor.join();
        visitor.wait_for("admitted");
        visitor
    }

    pub fn wait_for_phase(&self, phase: &str) {
        wait_until(phase, || self.visitor("").get("/_sluice/state").json()["phase"] == phase);
    }

    pub fn wait_for_metric(&self, line: &str) {
        let has_line =
            || Visitor::new(self.metrics, "").get("/metrics").body.lines().any(|it| it == line);
        wait_until(line, has_line);
    }
}

impl Drop for DoorProcess {
    fn drop(&mut self) {
        _ = self.child.kill();
        _ = self.child.wait();
    }
}
