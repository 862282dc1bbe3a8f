//! Starts a NATS server with JetStream. Its data is in a temporary folder. It listens on a loopback
//! port that stays the same after a restart.
//!
//! The variable `SLUICE_TEST_NATS_SERVER` names the program. The default is `nats-server`.
//!
//! The server ends when its [`NatsServer`] is dropped. The kernel also kills it when the thread
//! that started it ends, so start it from a thread that lives as long as the test. Deliberately not
//! here: a NATS client, except for the check whether the server is ready.

use std::ffi::OsString;
use std::fs::{self, OpenOptions};
use std::io::{BufRead, BufReader, ErrorKind};
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use sluice_access::test_certificates::TestCertificates;
use tempfile::TempDir;

use crate::fixed_port::fixed_address;

/// The command that installs the server.
const INSTALL: &str = "apt-get install --no-install-recommends nats-server";

/// Maximum time until the server answers, including recovery after a kill.
const READY_TIMEOUT: Duration = Duration::from_secs(60);

/// Interval between two checks whether the server answers.
const POLL: Duration = Duration::from_millis(10);

/// A running NATS server. Dropping it kills the process and removes its data.
#[derive(Debug)]
pub struct NatsServer {
    folder: TempDir,
    address: SocketAddr,
    server: Option<Child>,
}

impl NatsServer {
    /// Starts a server without authentication.
    ///
    /// # Panics
    /// If NATS is not installed (the message says how to install it), or if it does not start.
    pub fn start() -> Self {
        Self::start_with("")
    }

    /// Starts a server that requires TLS, and a client certificate of the same authority. The
    /// server reads the files again when it restarts.
    ///
    /// # Panics
    /// As [`NatsServer::start`].
    pub fn start_with_tls(certificates: &TestCertificates) -> Self {
        let TestCertificates { ca, certificate, key } = certificates;
        // The default timeout of 2 seconds for a handshake is too short on a busy machine.
        Self::start_with(&format!(
            "tls {{ cert_file: {certificate:?}, key_file: {key:?}, ca_file: {ca:?}, verify: true, \
             timeout: 60 }}"
        ))
    }

    /// Starts a server with additional lines in its configuration file.
    ///
    /// # Panics
    /// As [`NatsServer::start`].
    pub fn start_with(configuration: &str) -> Self {
        let mut nats = Self::stopped(configuration);
        nats.restart();
        nats
    }

    /// Configures three servers as one cluster. Start each with [`NatsServer::restart`]. The
    /// cluster works when the first `founders` have started. The others can join later.
    pub fn stopped_cluster(founders: usize) -> [Self; 3] {
        let routes = [(); 3].map(|()| fixed_address());
        routes.map(|own| Self::stopped(&cluster_configuration(own, &routes[..founders])))
    }

    /// Starts a server of a cluster again, with its data, but without a route to the others.
    ///
    /// # Panics
    /// As [`NatsServer::restart`].
    pub fn restart_cut_off(&mut self) {
        let own = fixed_address();
        self.configure(&cluster_configuration(own, &[own]));
        self.restart();
    }

    /// The name of the server in its cluster.
    pub fn name(&self) -> String {
        format!("nats-{}", self.address.port())
    }

    /// The URL for clients. It stays the same after a restart.
    pub fn url(&self) -> String {
        format!("nats://{}", self.address)
    }

    /// The address on which the server listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Kills the server with SIGKILL, so it cannot finish its work. Data that it has written stays
    /// in the page cache of the kernel.
    ///
    /// # Panics
    /// If the process cannot be killed.
    pub fn kill(&mut self) {
        let Some(mut server) = self.server.take() else { return };
        server.kill().expect("the process can be killed until it is waited for");
        server.wait().expect("the server is a child of this process");
    }

    /// Stops the process with SIGSTOP, until [`NatsServer::resume`].
    ///
    /// # Panics
    /// If the server is not running.
    pub fn pause(&self) {
        self.signal(Signal::STOP);
    }

    /// Continues a paused process.
    ///
    /// # Panics
    /// If the server is not running.
    pub fn resume(&self) {
        self.signal(Signal::CONT);
    }

    /// Starts the server again on the same port and data, and waits until it answers.
    ///
    /// # Panics
    /// If the server does not answer in time.
    pub fn restart(&mut self) {
        self.kill();
        let log = OpenOptions::new().create(true).append(true).open(self.log_path());
        let log = log.expect("the log file can be opened");
        // With `--pdeathsig`, the kernel kills the server when the thread that started it ends.
        let mut command = Command::new("setpriv");
        command
            .args(["--pdeathsig", "KILL"])
            .arg(program())
            .arg("-c")
            .arg(self.folder.path().join("nats.conf"));
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        assert!(is_installed(), "{:?} is missing. Install NATS with `{INSTALL}`", program());
        self.server = Some(command.spawn().expect("setpriv is installed (package util-linux)"));
        let deadline = Instant::now() + READY_TIMEOUT;
        while !self.is_ready() {
            let ended =
                self.server.as_mut().is_some_and(|server| matches!(server.try_wait(), Ok(Some(_))));
            assert!(!ended && Instant::now() < deadline, "NATS did not start: {}", self.log_text());
            thread::sleep(POLL);
        }
    }

    fn stopped(configuration: &str) -> Self {
        let folder = tempfile::Builder::new().prefix("sluice-nats-").tempdir();
        let folder = folder.expect("a temporary folder can be created");
        let nats = Self { folder, address: fixed_address(), server: None };
        nats.configure(configuration);
        nats
    }

    fn configure(&self, configuration: &str) {
        let contents = format!(
            "server_name: {}\nlisten: \"{}\"\nlog_file: {:?}\njetstream {{ store_dir: {:?} }}\n\
             {configuration}\n",
            self.name(),
            self.address,
            self.log_path(),
            self.folder.path().join("jetstream"),
        );
        fs::write(self.folder.path().join("nats.conf"), contents)
            .expect("the configuration can be written");
    }

    /// Whether the server is ready. Its first line on a new connection says whether JetStream runs.
    fn is_ready(&self) -> bool {
        let Ok(stream) = TcpStream::connect(self.address) else { return false };
        let mut line = String::new();
        BufReader::new(stream).read_line(&mut line).is_ok() && line.contains("\"jetstream\":true")
    }

    fn signal(&self, signal: Signal) {
        let server = self.server.as_ref().expect("the server is running");
        kill_process(Pid::from_child(server), signal)
            .expect("the process exists until it is waited for");
    }

    fn log_path(&self) -> PathBuf {
        self.folder.path().join("log")
    }

    fn log_text(&self) -> String {
        fs::read_to_string(self.log_path()).unwrap_or_else(|error| error.to_string())
    }
}

impl Drop for NatsServer {
    fn drop(&mut self) {
        if let Some(server) = &mut self.server {
            // Both calls fail only if the process has already ended.
            let _ = server.kill();
            let _ = server.wait();
        }
    }
}

fn cluster_configuration(own: SocketAddr, routes: &[SocketAddr]) -> String {
    let routes: Vec<String> = routes.iter().map(|route| format!("nats://{route}")).collect();
    format!("cluster {{ name: test, listen: \"{own}\", routes: {routes:?} }}")
}

fn program() -> OsString {
    std::env::var_os("SLUICE_TEST_NATS_SERVER").unwrap_or_else(|| "nats-server".into())
}

fn is_installed() -> bool {
    let status = Command::new(program())
        .arg("--version")
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status();
    !matches!(status, Err(error) if error.kind() == ErrorKind::NotFound)
}
