//! A real server inside a test process. It has its own data directory, listens on free loopback
//! ports, and accepts all requests even if the disk is nearly full. All other settings have their
//! default values.
//!
//! The tests, examples and documentation of this repository use it.
//!
//! Deliberately not here: killing the server. A test that needs this starts the binary `sluice`
//! (`sluice-launcher`).

use std::net::SocketAddr;
use std::path::Path;

use sluice_server::config::{Config, ConfigArgs};
use sluice_server::node::Node;

use crate::older::{self, OlderLog};

/// A running server. Dropping it stops the server and removes its data.
#[derive(Debug)]
pub struct TestServer {
    node: Option<Node>,
    args: ConfigArgs,
    dir: tempfile::TempDir,
}

impl TestServer {
    /// Starts a server.
    ///
    /// # Panics
    /// If the server cannot be started.
    pub fn start() -> Self {
        Self::start_with_config(|config| config)
    }

    /// Starts a server with changed settings.
    ///
    /// # Panics
    /// If the server cannot be started or the settings are invalid.
    pub fn start_with_config(change: impl FnOnce(ConfigArgs) -> ConfigArgs) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory can be created");
        let args = change(local_config(&dir.path().join("data")));
        Self { node: Some(start_node(&args)), args, dir }
    }

    /// Stops the server, lets `write` append older data to its log, and starts it again with the
    /// same ports and settings.
    pub fn older(&mut self, write: impl FnOnce(&mut OlderLog)) {
        let node = self.node.take().expect("the node exists until the server is dropped");
        let mut args = self.args.clone();
        for (key, address) in [
            ("node.listen", Some(node.address())),
            ("ops.listen", Some(node.ops_address())),
            ("adapters.redis_listen", node.redis_address()),
            ("adapters.http_listen", node.http_address()),
        ] {
            if let Some(address) = address {
                args = args.with(key, address);
            }
        }
        node.stop();
        older::append(&self.dir.path().join("data"), write);
        self.node = Some(start_node(&args));
        assert!(self.node().health().wait_until_up());
    }

    /// The address for clients.
    pub fn address(&self) -> SocketAddr {
        self.node().address()
    }

    /// The address of the ops port.
    pub fn ops_address(&self) -> SocketAddr {
        self.node().ops_address()
    }

    /// The address of the Redis port.
    pub fn redis_address(&self) -> SocketAddr {
        self.node().redis_address().expect("the Redis port is on")
    }

    /// The address of the HTTP port.
    pub fn http_address(&self) -> SocketAddr {
        self.node().http_address().expect("the HTTP port is on")
    }

    /// The URL for clients.
    pub fn url(&self) -> String {
        format!("sluice://{}", self.address())
    }

    /// The node that runs in this process.
    pub fn node(&self) -> &Node {
        self.node.as_ref().expect("the node exists until the server is dropped")
    }
}

impl Drop for TestServer {
    fn drop(&mut self) {
        if let Some(node) = self.node.take() {
            node.stop();
        }
    }
}

/// The settings of a [`TestServer`], for a test that starts a [`Node`] on this data directory.
pub fn local_config(data: &Path) -> ConfigArgs {
    ConfigArgs::default()
        .with("node.data", data.display())
        .with("node.listen", "127.0.0.1:0")
        .with("ops.listen", "127.0.0.1:0")
        .with("log.disk_free_min", "0")
}

fn start_node(args: &ConfigArgs) -> Node {
    let config = Config::load(args).expect("the settings of the test are valid");
    Node::start(&config).expect("a server starts on its own directory and ports")
}
