//! Runs a real gateway with a configuration that is shipped.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::Command;

use sluice_testkit::door::visitor::Visitor;
use sluice_testkit::{ForeignProcess, fixed_address, installed_program, memory_dir};
use tempfile::TempDir;

/// The addresses in the files.
const DOOR: &str = "127.0.0.1:7280";
const SHOP: &str = "127.0.0.1:8000";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GatewayKind {
    Nginx,
    Caddy,
    DebianCaddy,
    Traefik,
}

impl GatewayKind {
    pub const ALL: [Self; 4] = [Self::Nginx, Self::Caddy, Self::DebianCaddy, Self::Traefik];

    pub fn shipped(self) -> GatewayConfig {
        GatewayConfig { kind: self, text: shipped(self.file_name()), flags: Vec::new() }
    }

    fn file_name(self) -> &'static str {
        match self {
            Self::Nginx => "nginx.conf",
            Self::Caddy | Self::DebianCaddy => "Caddyfile",
            Self::Traefik => "traefik.yml",
        }
    }
}

pub struct GatewayConfig {
    kind: GatewayKind,
    text: String,
    flags: Vec<&'static str>,
}

pub struct Gateway {
    pub address: SocketAddr,
    _process: ForeignProcess,
    _folder: TempDir,
}

impl GatewayConfig {
    pub fn with(mut self, changes: &[(&str, &str)]) -> Self {
        for (old, new) in changes {
            assert!(self.text.contains(old), "{old}");
            self.text = self.text.replace(old, new);
        }
        self
    }

    /// Takes the step of the guide, with the test itself as the load balancer.
    pub fn behind_balancer(self) -> Self {
        match self.kind {
            GatewayKind::Nginx => self.with(&[
                ("# set_real_ip_from 10.0.0.0/8", "set_real_ip_from 127.0.0.1"),
                ("# real_ip_header", "real_ip_header"),
            ]),
            GatewayKind::Caddy | GatewayKind::DebianCaddy => {
                self.with(&[("# trusted_proxies 10.0.0.0/8", "trusted_proxies 127.0.0.1")])
            }
            GatewayKind::Traefik => {
                let flags = vec!["--entryPoints.web.forwardedHeaders.trustedIPs=127.0.0.1"];
                Self { flags, ..self }
            }
        }
    }

    pub fn start(&self, doors: &[SocketAddr], shop: SocketAddr) -> Gateway {
        let folder = memory_dir();
        let address = fixed_address();
        let text = self.text.replace(SHOP, &shop.to_string());
        let launch = GatewayLaunch { text, doors, address, folder: folder.path() };
        let mut command = match self.kind {
            GatewayKind::Nginx => launch.nginx(),
            GatewayKind::Caddy => launch.caddy("gateways/bin/caddy"),
            GatewayKind::DebianCaddy => launch.caddy("debian-caddy/usr/bin/caddy"),
            GatewayKind::Traefik => launch.traefik(),
        };
        let log = folder.path().join("log");
        let mut process = ForeignProcess::spawn(command.args(&self.flags), &log);
        // Traefik listens before it has read its files.
        let is_ready = || {
            self.kind != GatewayKind::Traefik
                || Visitor::new(address, "").get("/_sluice/probe").body.contains("serial")
        };
        process.wait_until("its port", || TcpStream::connect(address).is_ok() && is_ready());
        Gateway { address, _process: process, _folder: folder }
    }
}

pub fn shipped(name: &str) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("deploy/door");
    fs::read_to_string(folder.join(name)).unwrap()
}

struct GatewayLaunch<'a> {
    text: String,
    doors: &'a [SocketAddr],
    address: SocketAddr,
    folder: &'a Path,
}

impl GatewayLaunch<'_> {
    fn nginx(&self) -> Command {
        let folder = self.folder.display();
        let text = self.text.replace("listen 8080", &format!("listen {}", self.address));
        let paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
        let paths = paths.map(|it| format!("{it}_temp_path {folder};")).concat();
        let whole = format!(
            "daemon off; master_process off; pid {folder}/pid; events {{}}
             http {{ access_log off; {paths} {text} }}"
        );
        let mut command = ForeignProcess::command("/usr/sbin/nginx");
        command.args(["-e", "stderr", "-c", &self.write("nginx.conf", &whole)]);
        command
    }

    fn caddy(&self, program: &str) -> Command {
        let site = format!(":{} {{\n\tbind {}", self.address.port(), self.address.ip());
        let whole = format!("{{\n\tadmin off\n}}\n{}", self.text.replace(":8080 {", &site));
        let mut command = ForeignProcess::command(installed_program(program));
        command.args(["run", "--adapter=caddyfile", "--config", &self.write("Caddyfile", &whole)]);
        command.env("XDG_CONFIG_HOME", self.folder).env("XDG_DATA_HOME", self.folder);
        command
    }

    fn traefik(&self) -> Command {
        let mut command = ForeignProcess::command(installed_program("gateways/bin/traefik"));
        command.args(["--global.checkNewVersion=false", "--providers.file.watch=false"]);
        command.arg(format!("--providers.file.directory={}", self.folder.display()));
        command.arg(format!("--entryPoints.web.address={}", self.address));
        let mut text = self.text.clone();
        if self.doors.len() > 1 {
            let inner = fixed_address().to_string();
            command.arg(format!("--entryPoints.sluice-doors.address={inner}"));
            command.arg("--entryPoints.sluice-doors.forwardedHeaders.trustedIPs=127.0.0.1");
            self.write("traefik-doors.yml", &shipped("traefik-doors.yml"));
            text = text.replace(DOOR, &inner);
        }
        self.write("traefik.yml", &text);
        command
    }

    /// Repeats each line that names a door for all doors, and returns the path of the file.
    fn write(&self, name: &str, text: &str) -> String {
        let for_doors = |line: &str| match line.contains(DOOR) {
            true => self.doors.iter().map(|door| line.replace(DOOR, &door.to_string())).collect(),
            false => line.to_owned(),
        };
        let path = self.folder.join(name);
        fs::write(&path, text.split_inclusive('\n').map(for_doors).collect::<String>()).unwrap();
        path.display().to_string()
    }
}
