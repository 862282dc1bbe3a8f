//! Starts RabbitMQ in a temporary folder, alone or as a cluster. All its ports are on loopback, and
//! stay the same after a restart. Tests read queues through the management plugin, so they do not
//! depend on the AMQP client of the relay.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};
use sluice_access::test_certificates::TestCertificates;
use tempfile::TempDir;

use crate::fixed_port::fixed_address;
use crate::foreign_process::{ForeignProcess, PASSWORD, installed_program, output_of};
use crate::http_request;
use crate::memory_dir::memory_dir;

/// Idle schedulers sleep instead of spinning, and Erlang starts no name server of its own.
const ERLANG_FLAGS: &str = "+S 2:2 +sbwt none +sbwtdcpu none +sbwtdio none -start_epmd false \
    -kernel inet_dist_use_interface {127,0,0,1}";

/// The line that a node logs when all its ports work.
const READY: &str = "Server startup complete";

/// A running node, which ends like a [`ForeignProcess`]. Each method panics if it fails.
#[derive(Debug)]
pub struct RabbitmqServer {
    process: Option<ForeignProcess>,
    folder: TempDir,
    names: Arc<NameServer>,
    scheme: &'static str,
    address: SocketAddr,
    management: SocketAddr,
    peer_port: u16,
}

impl RabbitmqServer {
    /// Starts a single node.
    pub fn start() -> Self {
        Self::start_with("")
    }

    /// Starts a single node with further lines in `rabbitmq.conf`.
    pub fn start_with(configuration: &str) -> Self {
        Self::create(NameServer::start(), "amqp", configuration)
    }

    /// Starts a single node that accepts AMQP only with TLS.
    pub fn start_with_tls(certificates: &TestCertificates) -> Self {
        let TestCertificates { ca, certificate, key } = certificates;
        let files = [("cacertfile", ca), ("certfile", certificate), ("keyfile", key)]
            .map(|(name, path)| format!("ssl_options.{name} = {}\n", path.display()));
        Self::create(NameServer::start(), "amqps", &files.concat())
    }

    /// Starts three nodes as one cluster. The node that declares a queue is its first leader.
    pub fn start_cluster() -> [Self; 3] {
        let names = NameServer::start();
        let mut nodes = [(); 3].map(|()| Self::stopped(Arc::clone(&names), "amqp"));
        let seed = nodes[0].name();
        nodes[0].configure("");
        nodes[0].restart();
        for node in &mut nodes[1..] {
            node.configure(&format!(
                "cluster_formation.peer_discovery_backend = classic_config\n\
                 cluster_formation.classic_config.nodes.1 = {seed}\n\
                 cluster_formation.classic_config.nodes.2 = {}",
                node.name()
            ));
            node.restart();
        }
        let members = nodes[0].api("GET /api/nodes?columns=name");
        assert_eq!(members.as_array().map(Vec::len), Some(3), "{members}");
        nodes
    }

    /// The URL for clients.
    pub fn url(&self) -> String {
        format!("{}://shop:{PASSWORD}@{}/%2f", self.scheme, self.address)
    }

    /// The address for AMQP.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The name of the node in its cluster.
    pub fn name(&self) -> String {
        format!("rabbit-{}@localhost", self.address.port())
    }

    /// Declares a durable topic exchange, a quorum queue with these arguments, and their binding.
    pub fn declare_queue(&self, queue: &str, exchange: &str, key: &str, mut arguments: Value) {
        arguments["x-queue-type"] = "quorum".into();
        let settings = json!({ "durable": true, "arguments": arguments });
        self.api(&format!(
            r#"PUT /api/exchanges/%2f/{exchange} {{"type":"topic","durable":true}}"#
        ));
        self.api(&format!("PUT /api/queues/%2f/{queue} {settings}"));
        let binding = json!({ "routing_key": key });
        self.api(&format!("POST /api/bindings/%2f/e/{exchange}/q/{queue} {binding}"));
    }

    /// Removes all messages from a queue. Each has `routing_key`, `payload` and `properties`.
    pub fn take_messages(&self, queue: &str) -> Vec<Value> {
        let page = json!({ "count": 500, "ackmode": "ack_requeue_false", "encoding": "auto" });
        let mut messages = Vec::new();
        loop {
            match self.api(&format!("POST /api/queues/%2f/{queue}/get {page}")) {
                Value::Array(more) if more.is_empty() => return messages,
                Value::Array(more) => messages.extend(more),
                other => panic!("expected messages: {other}"),
            }
        }
    }

    /// Sends a request such as `PUT /api/policies/%2f/name {…}` to the management plugin.
    pub fn api(&self, request: &str) -> Value {
        let login = format!("Basic {}", BASE64_STANDARD.encode(format!("shop:{PASSWORD}")));
        let headers = [("Authorization", login.as_str()), ("Content-Type", "application/json")];
        let response = http_request::send(&self.management.to_string(), None, request, headers);
        let (status, text) = (response.status, response.text());
        assert!(status < 300, "{request}: {status} {text}");
        serde_json::from_str(&text).unwrap_or_default()
    }

    /// Runs `rabbitmqctl`, and returns its output.
    pub fn control(&self, arguments: &[&str]) -> String {
        output_of(self.command("rabbitmqctl").args(arguments))
            .unwrap_or_else(|error| panic!("rabbitmqctl {arguments:?}: {error}"))
    }

    /// Kills the node with SIGKILL.
    pub fn kill(&mut self) {
        self.process = None;
    }

    /// Starts the node again on the same ports and data, and waits until it answers.
    pub fn restart(&mut self) {
        self.kill();
        let log = self.path("log");
        fs::write(&log, "").expect("the log can be emptied");
        let mut process = ForeignProcess::spawn(&mut self.command("rabbitmq-server"), &log);
        let is_ready = || fs::read_to_string(&log).is_ok_and(|text| text.contains(READY));
        process.wait_until("RabbitMQ to start", is_ready);
        self.process = Some(process);
    }

    /// Stops the process until [`Self::resume`].
    pub fn pause(&self) {
        self.process.as_ref().expect("the node is running").pause();
    }

    /// Continues a paused node.
    pub fn resume(&self) {
        self.process.as_ref().expect("the node is running").resume();
    }

    fn create(names: Arc<NameServer>, scheme: &'static str, configuration: &str) -> Self {
        let mut node = Self::stopped(names, scheme);
        node.configure(configuration);
        node.restart();
        node
    }

    fn stopped(names: Arc<NameServer>, scheme: &'static str) -> Self {
        let [address, management, peers] = [(); 3].map(|()| fixed_address());
        let (folder, peer_port) = (memory_dir(), peers.port());
        Self { process: None, folder, names, scheme, address, management, peer_port }
    }

    fn configure(&self, more: &str) {
        let listener = match self.scheme {
            "amqps" => "listeners.tcp = none\nssl_handshake_timeout = 60000\nlisteners.ssl.1",
            _ => "listeners.tcp.1",
        };
        let configuration = format!(
            "{listener} = {}\nmanagement.tcp.ip = 127.0.0.1\nmanagement.tcp.port = {}\n\
             default_user = shop\ndefault_pass = {PASSWORD}\n{more}\n",
            self.address,
            self.management.port()
        );
        fs::write(self.path("rabbitmq.conf"), configuration).expect("the folder is writable");
        fs::write(self.path("plugins"), "[rabbitmq_management].").expect("the folder is writable");
    }

    fn command(&self, script: &str) -> Command {
        let script = installed_program(&format!("rabbitmq/lib/rabbitmq/sbin/{script}"));
        let path = format!("{}:/usr/bin:/bin", installed_program("rabbitmq/bin").display());
        let mut command = ForeignProcess::command(script);
        command.current_dir(self.folder.path()).env_clear().envs([
            ("PATH", path.as_str()),
            ("LANG", "C.UTF-8"),
            ("ERL_FLAGS", ERLANG_FLAGS),
            ("ERL_EPMD_ADDRESS", "127.0.0.1"),
            ("ERL_EPMD_PORT", &self.names.port.to_string()),
            ("RABBITMQ_NODENAME", &self.name()),
            ("RABBITMQ_DIST_PORT", &self.peer_port.to_string()),
            ("RABBITMQ_LOGS", "-"),
            // The script then replaces itself with the server, so signals reach the server.
            ("RABBITMQ_ALLOW_INPUT", "1"),
            ("RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS", "-noinput +P 65536 +stbt u"),
        ]);
        command.env("HOME", self.names.home.path()).envs([
            ("RABBITMQ_CONFIG_FILE", self.path("rabbitmq.conf")),
            ("RABBITMQ_CONF_ENV_FILE", self.path("no-variables")),
            ("RABBITMQ_ENABLED_PLUGINS_FILE", self.path("plugins")),
            ("RABBITMQ_MNESIA_BASE", self.path("data")),
            ("RABBITMQ_LOG_BASE", self.path("logs")),
        ]);
        command
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }
}

/// The `epmd` of one cluster. Erlang would start it as a daemon, which outlives the test.
#[derive(Debug)]
struct NameServer {
    _process: ForeignProcess,
    /// The first node writes the cluster's secret here.
    home: TempDir,
    port: u16,
}

impl NameServer {
    fn start() -> Arc<Self> {
        let (home, address) = (memory_dir(), fixed_address());
        let mut command = ForeignProcess::command(installed_program("rabbitmq/bin/epmd"));
        command.args(["-address", "127.0.0.1", "-port", &address.port().to_string()]);
        let mut process = ForeignProcess::spawn(&mut command, &home.path().join("log"));
        process.wait_until("epmd to listen", || TcpStream::connect(address).is_ok());
        Arc::new(Self { _process: process, home, port: address.port() })
    }
}
