//! A cluster with TLS and accounts behind HAProxy or nginx. The balancer runs its shipped file,
//! with the addresses, paths and user of the test.

use std::fs::{self, File};
use std::net::{SocketAddr, TcpStream};
use std::process::Command;

use rustix::process::Signal;
use sluice_access::role::Role;
use sluice_launcher::{FrontLaunch, FrontProcess, free_address};
use sluice_testkit::cluster_security::ClusterSecurity;
use sluice_testkit::command::sluice_binary;
use sluice_testkit::harness::{ClusterHarness, TIMEOUT, seed};
use sluice_testkit::http_client::HttpClient;
use sluice_testkit::process::TestProcess;
use sluice_testkit::{http_request, until};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BalancerKind {
    Haproxy,
    Nginx,
}

/// The addresses of a node, which it keeps over restarts.
#[derive(Clone, Copy)]
pub struct BalancedPorts {
    pub http: SocketAddr,
    pub redis: SocketAddr,
    pub ops: SocketAddr,
}

pub struct BalancedCluster {
    pub harness: ClusterHarness,
    pub security: ClusterSecurity,
    /// The nodes behind the balancer: the members, or else the front nodes.
    pub nodes: [BalancedPorts; 3],
}

/// Dropping it ends the balancer.
pub struct BalancerProcess {
    child: TestProcess,
    pub http: SocketAddr,
    pub redis: SocketAddr,
    pub public: SocketAddr,
}

impl BalancedPorts {
    fn new() -> Self {
        let [http, redis, ops] = [(); 3].map(|()| free_address().unwrap());
        Self { http, redis, ops }
    }

    fn flags(&self) -> Vec<String> {
        let ports = [("http", self.http), ("redis", self.redis), ("ops", self.ops)];
        ports.map(|(name, address)| [format!("--{name}-listen"), address.to_string()]).concat()
    }
}

impl BalancedCluster {
    /// Starts the cluster. Call `expose_members` or `start_front` next.
    pub async fn start(flags: &[&str]) -> Self {
        let (harness, security) = ClusterHarness::start_secured(seed(), flags).await;
        Self { harness, security, nodes: [(); 3].map(|()| BalancedPorts::new()) }
    }

    /// Restarts the members on the addresses in `nodes`.
    pub async fn expose_members(&mut self) {
        for (id, ports) in (1..).zip(self.nodes) {
            self.harness.stop(id).await;
            self.harness.cluster.node_mut(id).launch_mut().flags.extend(ports.flags());
            self.harness.restart(id).await;
        }
    }

    pub async fn start_front(&self, index: usize) -> FrontProcess {
        let ClusterSecurity { accounts, certificates, .. } = &self.security;
        let files = [
            ("--accounts", accounts),
            ("--tls-certificate", &certificates.certificate),
            ("--tls-key", &certificates.key),
            ("--trust", &certificates.ca),
            ("--token-file", &self.security.token_file(Role::Operate)),
        ];
        let files = files.map(|(flag, path)| [flag.to_owned(), path.display().to_string()]);
        let launch = FrontLaunch {
            binary: sluice_binary(),
            server: self.harness.url.clone(),
            log: self.harness.dir.path().join(format!("front{index}.log")),
            flags: [files.concat(), self.nodes[index].flags()].concat(),
        };
        FrontProcess::start(&launch, TIMEOUT).await.unwrap()
    }

    /// A client of an HTTP port, with the token of an operator.
    pub fn client(&self, address: SocketAddr) -> HttpClient {
        let mut http = HttpClient::new(address);
        http.tls = Some(self.security.client_tls.clone());
        http.with("Authorization", &format!("Bearer {}", self.security.token(Role::Operate)))
    }

    /// Sends a request without a token.
    pub fn send(&self, address: SocketAddr, request: &str) -> http_request::OpenResponse {
        let tls = Some(self.security.client_tls.clone());
        http_request::send(&address.to_string(), tls, request, [])
    }

    /// How many HTTP requests a node has received since its start.
    pub fn http_requests(&self, index: usize) -> u64 {
        let token = format!("Bearer {}", self.security.token(Role::Observe));
        let (ops, tls) = (self.nodes[index].ops.to_string(), self.security.client_tls.clone());
        let page =
            http_request::send(&ops, Some(tls), "GET /metrics", [("Authorization", &*token)]);
        let (text, name) = (page.text(), "sluice_port_requests_total{port=\"http\"} ");
        text.lines().find_map(|line| line.strip_prefix(name)).unwrap().parse().unwrap()
    }

    /// Starts a balancer, and waits until it uses all nodes. `changes` replace texts in its file.
    pub async fn balancer(&self, kind: BalancerKind, changes: &[(&str, &str)]) -> BalancerProcess {
        let [http, redis, public] = [(); 3].map(|()| free_address().unwrap());
        let (shipped, command): (_, &[&str]) = match kind {
            BalancerKind::Haproxy => {
                ("deploy/balancers/haproxy.cfg", &["/usr/sbin/haproxy", "-db", "-n", "400", "-f"])
            }
            BalancerKind::Nginx => (
                "deploy/balancers/nginx.conf",
                &["/usr/sbin/nginx", "-e", "stderr", "-g", "daemon off;", "-c"],
            ),
        };
        let mut text = self.localise(&fs::read_to_string(shipped).unwrap());
        for (port, address) in [(7380, http), (7379, redis), (443, public)] {
            text = text.replace(&format!("10.0.0.10:{port}"), &address.to_string());
        }
        for (from, to) in changes {
            assert!(text.contains(from), "{from}");
            text = text.replace(from, to);
        }
        assert!(!text.contains("10.0.0.") && !text.contains("port 7480"), "{text}");
        let [file, log] =
            ["conf", "log"].map(|end| self.harness.dir.path().join(format!("{kind:?}.{end}")));
        fs::write(&file, text).unwrap();
        let mut program = Command::new("setpriv");
        program.args(["--pdeathsig", "TERM"]).args(command).arg(file);
        let child = TestProcess::spawn(program.stderr(File::create(&log).unwrap()));
        let mut balancer = BalancerProcess { child, http, redis, public };
        let before = [0, 1, 2].map(|index| self.http_requests(index));
        until("requests on all nodes", async || {
            let exit = balancer.child.try_wait().unwrap();
            assert_eq!(exit, None, "{}", fs::read_to_string(&log).unwrap());
            TcpStream::connect(http).is_ok()
                && self.send(http, "GET /v1/products").status == 401
                && (0..3).all(|index| self.http_requests(index) > before[index])
        })
        .await;
        balancer
    }

    /// Writes the files that a configuration names, and returns it with the nodes of this site.
    fn localise(&self, shipped: &str) -> String {
        let certificates = &self.security.certificates;
        let dir = certificates.ca.parent().unwrap().to_str().unwrap();
        let pem = [&certificates.certificate, &certificates.key].map(|it| fs::read(it).unwrap());
        fs::write(format!("{dir}/balancer.pem"), pem.concat()).unwrap();
        let token = self.security.token(Role::Buy);
        let header = format!("proxy_set_header Authorization \"Bearer {token}\";");
        fs::write(format!("{dir}/line-token.conf"), header).unwrap();
        let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
            .map(|name| format!("{name}_temp_path {dir}/{name};"));
        let mut text = shipped
            .replace("/run/", &format!("{dir}/"))
            .replace("/var/lib/nginx", dir)
            .replace("/etc/sluice-balancer", dir)
            .replace("/var/log/nginx/error.log", "stderr")
            .replace("\nhttp {", &format!("\nhttp {{ {}", temporary.concat()))
            .replace("sluice.internal", "localhost")
            // nginx ignores this line unless root starts it.
            .replace("user www-data", "user root")
            .replace("    user haproxy\n    group haproxy\n", "");
        for (n, BalancedPorts { http, redis, ops }) in (1..).zip(self.nodes) {
            text = text
                .replace(&format!("10.0.0.{n}:7380"), &http.to_string())
                .replace(&format!("10.0.0.{n}:7379"), &redis.to_string())
                .replacen("port 7480", &format!("port {}", ops.port()), 1);
        }
        text
    }
}

impl Drop for BalancerProcess {
    fn drop(&mut self) {
        if self.child.try_wait().unwrap().is_none() {
            self.child.signal(Signal::TERM);
            self.child.wait().unwrap();
        }
    }
}
