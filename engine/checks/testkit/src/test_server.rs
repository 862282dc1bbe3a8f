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

/// A running server. Dropping it stops the server and removes its data.
#[derive(Debug)]
pub struct TestServer {
    node: Option<Node>,
    _data: tempfile::TempDir,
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
        let data = tempfile::tempdir().expect("a temporary directory can be created");
        let args = local_config(&data.path().join("data"));
        let config = Config::load(&change(args)).expect("the settings of the test are valid");
        let node =
            Node::start(&config).expect("a server starts on an empty directory and free ports");
        Self { node: Some(node), _data: data }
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
