//! Starts `sluice serve` from the binary in the same folder as this program.

use std::io::{BufRead, BufReader};
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;
use tempfile::TempDir;

use super::OwnedChild;
use crate::error::BenchError;
use crate::process::ProcessStats;

/// A running single node. Dropping it stops the process.
#[derive(Debug)]
pub struct SluiceServer {
    child: OwnedChild,
    address: SocketAddr,
    /// `None` if the Redis port is off.
    redis_address: Option<SocketAddr>,
    /// `None` if the HTTP port is off, or uses TLS.
    http_address: Option<SocketAddr>,
    /// `None` if the ops port uses TLS.
    ops_address: Option<SocketAddr>,
    /// The data folder, if it must be removed together with this value.
    _data: Option<TempDir>,
}

impl SluiceServer {
    /// Starts a node with its data in a new folder below `parent`, and waits until it serves.
    /// `settings` are flags of `sluice serve`.
    ///
    /// # Errors
    /// If the binary does not exist, or the node does not start.
    pub fn start(parent: &Path, settings: &[String]) -> Result<Self, BenchError> {
        let data = create_data_folder(parent)?;
        let server = Self::start_on(&data.path().join("data"), settings)?;
        Ok(Self { _data: Some(data), ..server })
    }

    /// Starts a node with its data in the folder `data`, and waits until it serves. If the folder
    /// already contains data, the node continues with it.
    ///
    /// # Errors
    /// As [`start`](SluiceServer::start).
    pub fn start_on(data: &Path, settings: &[String]) -> Result<Self, BenchError> {
        let mut command = Command::new(binary()?);
        command
            .args([
                "serve",
                "--json",
                "--listen",
                "127.0.0.1:0",
                "--ops-listen",
                "127.0.0.1:0",
                "--log-filter",
                "warn",
            ])
            .arg("--data")
            .arg(data)
            .args(settings);
        Self::spawn(&mut command, None)
    }

    /// Starts a front node before this node. Its address for native clients is that of this node.
    pub(crate) fn start_front(&self) -> Result<Self, BenchError> {
        let (mut command, url) = (Command::new(binary()?), self.url());
        command.args(["front", "--json", "--server", &url]);
        for flag in ["--redis-listen", "--http-listen", "--ops-listen"] {
            command.args([flag, "127.0.0.1:0"]);
        }
        Self::spawn(&mut command, Some(&url))
    }

    fn spawn(command: &mut Command, leader_url: Option<&str>) -> Result<Self, BenchError> {
        let child = command
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(BenchError::io("starting sluice"))?;
        let mut child = OwnedChild(child);
        let mut line = String::new();
        let stdout = child.0.stdout.take().expect("stdout is piped");
        // If reading fails, `line` does not contain a URL, and the check below returns the error.
        let _ = BufReader::new(stdout).read_line(&mut line);
        let startup_report: Value = serde_json::from_str(&line).unwrap_or_default();
        let url = leader_url.or(startup_report["url"].as_str());
        let Some(url) = url.filter(|_| startup_report["ops"].is_string()) else {
            return Err(BenchError::NotStarted {
                program: command.get_program().display().to_string(),
                output: line + &child.kill_and_read_stderr(),
            });
        };
        let address_of = |port: &str, scheme: &str| {
            startup_report[port].as_str()?.strip_prefix(scheme)?.parse().ok()
        };
        Ok(Self {
            child,
            address: resolve(url)?,
            redis_address: address_of("redis", "redis://"),
            http_address: address_of("http", "http://"),
            ops_address: address_of("ops", "http://"),
            _data: None,
        })
    }

    /// The address for clients.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The address of the Redis port.
    ///
    /// # Panics
    /// If the port is off.
    pub fn redis_address(&self) -> SocketAddr {
        self.redis_address.expect("the Redis port is on")
    }

    /// The address of the HTTP port. `None` if the port is off, or uses TLS.
    pub fn http_address(&self) -> Option<SocketAddr> {
        self.http_address
    }

    /// The address of the ops port. `None` if the port uses TLS.
    pub fn ops_address(&self) -> Option<SocketAddr> {
        self.ops_address
    }

    /// The URL for clients.
    pub fn url(&self) -> String {
        format!("sluice://{}", self.address)
    }

    /// Kills the process with SIGKILL and waits until it has ended.
    pub fn kill(mut self) {
        // Killing fails only if the process has already ended. Dropping the child waits for it.
        let _ = self.child.0.kill();
    }

    /// The process of the node.
    pub fn process(&self) -> ProcessStats {
        ProcessStats::new(self.child.0.id())
    }
}

/// Creates a data folder that is removed when the returned value is dropped.
///
/// # Errors
/// Errors of the file system.
pub fn create_data_folder(parent: &Path) -> Result<TempDir, BenchError> {
    TempDir::with_prefix_in("sluice-bench-", parent)
        .map_err(BenchError::io("creating a data folder"))
}

/// Resolves the address in `sluice://host:port`.
///
/// # Errors
/// If the URL has another form, or the host name cannot be resolved.
pub fn resolve(url: &str) -> Result<SocketAddr, BenchError> {
    let address_error = || BenchError::Address(url.to_owned());
    let host = url.strip_prefix("sluice://").ok_or_else(address_error)?;
    host.to_socket_addrs().ok().and_then(|mut addresses| addresses.next()).ok_or_else(address_error)
}

/// Returns the path of the server's binary. The build puts it into the same folder as this program.
///
/// # Errors
/// If the binary does not exist, or the path of this program is unknown.
pub fn binary() -> Result<PathBuf, BenchError> {
    let this_program =
        std::env::current_exe().map_err(BenchError::io("finding the path of this program"))?;
    let binary = this_program.with_file_name("sluice");
    if binary.exists() { Ok(binary) } else { Err(BenchError::NoServer(binary)) }
}
