//! `sluice door` as a process, between its visitors and a shop.
//!
//! - [`visitor`]: sends requests to a door, solves its puzzles, and keeps its cookies
//! - [`shop`]: answers each request with the request itself

pub mod shop;
pub mod visitor;

use std::net::SocketAddr;
use std::process::{Command, Stdio};

use serde_json::Value;

use self::visitor::Visitor;
use crate::process::TestProcess;
use crate::wait_until;

/// Dropping it kills the door.
pub struct DoorProcess {
    pub address: SocketAddr,
    pub http_address: Option<SocketAddr>,
    metrics: SocketAddr,
    pub child: TestProcess,
}

impl DoorProcess {
    /// Starts `sluice door --json`, and waits until it listens.
    pub fn start(command: &mut Command) -> Self {
        let mut child = TestProcess::spawn(command.stdout(Stdio::piped()));
        let urls: Value = child.ready_line().parse().expect("the door has started");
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
