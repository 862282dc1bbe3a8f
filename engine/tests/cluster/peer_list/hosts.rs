//! Hosts with their own loopback addresses, whose nodes get all settings from the environment.

use std::collections::BTreeMap;
use std::fs::{self};
use std::net::TcpStream;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::PathBuf;
use std::process::{Command, ExitStatus, Stdio};
use std::time::Instant;

use rustix::process::Signal;
use serde_json::Value;
use sluice_access::role::Role;
use sluice_access::test_certificates::TestCertificates;
use sluice_client::{ClientTls, new_reservation_id};
use sluice_server::peers::operator::{ClusterStatus, OperatorRequest, OperatorResponse};
use sluice_testkit::cluster_security::ClusterSecurity;
use sluice_testkit::command::sluice_binary;
use sluice_testkit::harness::TIMEOUT;
use sluice_testkit::process::{TestProcess, append_to};
use sluice_testkit::{http_request, memory_dir, wait_for_value, wait_until};

pub const SECRET: &str = "any-text-with-32-characters-or-more";
pub const ALL: [u8; 3] = [1, 2, 3];
pub const CLIENT_PORT: u16 = 7500;
pub const PEER_PORT: u16 = 7501;
pub const HTTP_PORT: u16 = 7502;
pub const OPS_PORT: u16 = 7503;

pub struct ListedHosts {
    dir: tempfile::TempDir,
    network: String,
    security: Option<ClusterSecurity>,
    running: BTreeMap<u8, TestProcess>,
    /// The hosts in the list of a node that starts now.
    pub list: Vec<u8>,
}

impl ListedHosts {
    pub fn new() -> Self {
        let [second, third, ..] = getrandom::u32().unwrap().to_le_bytes();
        let (dir, network) = (memory_dir(), format!("127.{}.{third}", second.max(1)));
        let hosts =
            Self { dir, network, security: None, running: BTreeMap::new(), list: ALL.into() };
        (1..=9).for_each(|host| hosts.write_secret(host, SECRET));
        hosts
    }

    /// With TLS and accounts.
    pub fn secured() -> Self {
        let mut hosts = Self::new();
        let mut security = ClusterSecurity::create(&hosts.path(0, "accounts")).unwrap();
        let names = ALL.map(|host| format!("{}.{host}", hosts.network));
        security.certificates = TestCertificates::create(&hosts.path(0, "tls"), &names).unwrap();
        security.client_tls = ClientTls::from_ca_file(&security.certificates.ca).unwrap();
        hosts.security = Some(security);
        hosts
    }

    pub fn path(&self, host: u8, name: &str) -> PathBuf {
        self.dir.path().join(format!("{host}-{name}"))
    }

    pub fn address(&self, host: u8, port: u16) -> String {
        format!("{}.{host}:{port}", self.network)
    }

    /// Replaces the secret as Kubernetes does: with a link to a file that the group can read.
    pub fn write_secret(&self, host: u8, text: &str) {
        let file = self.path(host, &getrandom::u64().unwrap().to_string());
        fs::write(&file, text).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o440)).unwrap();
        symlink(file, self.path(host, "link")).unwrap();
        fs::rename(self.path(host, "link"), self.path(host, "secret")).unwrap();
    }

    /// `sluice`, with the environment of a host. `wrapper` is a program that runs it.
    pub fn command(&self, host: u8, wrapper: &[&str]) -> Command {
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL"]).args(wrapper).arg(sluice_binary());
        let list: Vec<_> = self.list.iter().map(|host| self.address(*host, PEER_PORT)).collect();
        command
            .env("SLUICE_PEERS_LIST", list.join(","))
            .env("SLUICE_PEERS_SECRET_FILE", self.path(host, "secret"))
            .env("SLUICE_PEERS_LISTEN", self.address(host, PEER_PORT))
            .env("SLUICE_PEERS_FOUNDING_WAIT", "0s")
            .env("SLUICE_NODE_DATA", self.path(host, "data"))
            .env("SLUICE_NODE_LISTEN", self.address(host, CLIENT_PORT))
            .env("SLUICE_OPS_LISTEN", self.address(host, OPS_PORT))
            .env("SLUICE_ADAPTERS_HTTP_LISTEN", self.address(host, HTTP_PORT))
            .env("SLUICE_ADAPTERS_DEADLINE", "30s")
            .env("SLUICE_LIMITS_RECORDS_EXPECTED", "1000")
            .env("SLUICE_LOG_DISK_FREE_MIN", "0")
            .env("SLUICE_PORT", "tcp://127.0.0.1:7500")
            .stdin(Stdio::null());
        command
    }

    pub fn start(&mut self, hosts: &[u8]) {
        hosts.iter().for_each(|host| self.start_with(*host, &[], &[]));
    }

    pub fn start_with(&mut self, host: u8, wrapper: &[&str], flags: &[&str]) {
        fs::create_dir_all(self.path(host, "data/lost+found")).unwrap();
        let log = append_to(&self.path(host, "log"));
        let mut command = self.command(host, wrapper);
        command.arg("serve").args(flags).args(self.security.iter().flat_map(|it| it.flags()));
        let child = TestProcess::spawn(command.stdout(Stdio::null()).stderr(log));
        assert!(self.running.insert(host, child).is_none());
    }

    pub fn kill(&mut self, hosts: &[u8]) {
        for host in hosts {
            assert_eq!(self.exit_status(*host), None, "host {host}");
            self.stop(*host, Signal::KILL);
        }
    }

    pub fn stop(&mut self, host: u8, signal: Signal) -> ExitStatus {
        self.running[&host].signal(signal);
        let status = wait_for_value("the end of a node", || self.exit_status(host));
        // The kernel closes the sockets of io_uring after the process. Until then, it accepts
        // connections that are meant for the next process, and resets them.
        let is_closed = |port| TcpStream::connect(self.address(host, port)).is_err();
        wait_until("closed ports", || is_closed(CLIENT_PORT) && is_closed(HTTP_PORT));
        status
    }

    pub fn exit_status(&mut self, host: u8) -> Option<ExitStatus> {
        let status = self.running.get_mut(&host).unwrap().try_wait().unwrap()?;
        self.running.remove(&host);
        Some(status)
    }

    pub fn wipe(&self, host: u8) {
        fs::remove_dir_all(self.path(host, "data")).unwrap();
    }

    pub fn move_disk(&self, from: u8, to: u8) {
        fs::rename(self.path(from, "data"), self.path(to, "data")).unwrap();
    }

    pub fn is_member(&self, host: u8) -> bool {
        self.path(host, "data/IDENTITY").exists()
    }

    pub fn ask(&self, host: u8, request: OperatorRequest) -> Option<OperatorResponse> {
        let client = self.security.as_ref().map(ClusterSecurity::operator).unwrap_or_default();
        client.send_request(&self.address(host, PEER_PORT), &request, Instant::now() + TIMEOUT).ok()
    }

    pub fn status(&self, host: u8) -> Option<ClusterStatus> {
        match self.ask(host, OperatorRequest::ListMembers)? {
            OperatorResponse::Members(status) => Some(status),
            _ => None,
        }
    }

    /// The status of the first host, if exactly the listed hosts are the voters of a cluster.
    pub fn formed(&self) -> Option<ClusterStatus> {
        let all: Vec<_> = self.list.iter().map(|host| self.status(*host)).collect::<Option<_>>()?;
        let is_complete = |status: &ClusterStatus| {
            let voters = status.members.iter().filter(|member| member.role != "learner");
            let voters: Vec<_> = voters.map(|it| it.connected && it.role == "voter").collect();
            status.leader != 0 && voters == vec![true; all.len()]
        };
        assert!(all.iter().all(|status| status.cluster == all[0].cluster), "{all:#?}");
        all.iter().all(is_complete).then(|| all[0].clone())
    }

    #[track_caller]
    pub fn wait_until_formed(&self) -> ClusterStatus {
        wait_for_value("a cluster of voters", || self.formed())
    }

    /// Sends an HTTP request when the port is open. Returns the status and the body.
    pub fn http(&self, host: u8, port: u16, request: &str) -> (u16, String) {
        let (address, id) = (self.address(host, port), new_reservation_id().to_string());
        wait_for_value("an open port", || TcpStream::connect(&address).ok());
        let security = self.security.as_ref();
        let token = security.map(|it| format!("Bearer {}", it.token(Role::Operate)));
        let headers = token.as_deref().map(|token| ("Authorization", token)).into_iter();
        let headers =
            headers.chain(request.starts_with("POST").then_some(("Idempotency-Key", &*id)));
        let headers = headers.chain([("Content-Type", "application/json")]);
        let tls = security.map(|it| it.client_tls.clone());
        let response = http_request::send(&address, tls, request, headers);
        (response.status, response.text())
    }

    /// Waits until the status of a node, with its reason and its warnings, contains the text.
    #[track_caller]
    pub fn wait_for_report(&self, host: u8, text: &str) {
        wait_until(text, || self.http(host, OPS_PORT, "GET /stats").1.contains(text));
    }

    /// Creates a product, and holds one unit.
    pub fn open_sale(&self, host: u8) {
        self.call(host, r#"PUT /v1/products/7 {"stock":"1000000"}"#);
        self.hold(host);
    }

    pub fn hold(&self, host: u8) {
        let user = getrandom::u32().unwrap();
        let body = format!(r#"{{"user":"{user}","items":[{{"product":"7","quantity":1}}]}}"#);
        self.call(host, &format!("PUT /v1/carts/cart-{user} {body}"));
    }

    pub fn held(&self, host: u8) -> u64 {
        self.call(host, "GET /v1/products/7")["held"].as_str().unwrap().parse().unwrap()
    }

    pub fn log(&self, host: u8) -> String {
        fs::read_to_string(self.path(host, "log")).unwrap_or_default()
    }

    fn call(&self, host: u8, request: &str) -> Value {
        let (status, body) = self.http(host, HTTP_PORT, request);
        assert_eq!(status, 200, "host {host}, {request}: {body}");
        serde_json::from_str(&body).unwrap()
    }
}

impl Drop for ListedHosts {
    fn drop(&mut self) {
        self.running.clear();
        for host in (1..=9).filter(|_| std::thread::panicking()) {
            self.log(host).lines().for_each(|line| eprintln!("{host}: {line}"));
        }
    }
}
