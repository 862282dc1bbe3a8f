//! Sends requests with curl, which has HTTP/2 and forms from other code than the door's.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;

use sluice_access::test_certificates::TestCertificates;
use sluice_testkit::TIMEOUT;
use sluice_testkit::door::DoorProcess;

use crate::guarded_shop::GuardedShop;

/// Whatever a URL names, it connects only to its address.
#[derive(Clone)]
pub struct Curl {
    address: SocketAddr,
    version: &'static str,
    ca: Option<PathBuf>,
}

pub struct CurlReply {
    pub status: u16,
    pub head: String,
    pub body: Vec<u8>,
}

impl CurlReply {
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }
}

impl Curl {
    pub fn http1(address: SocketAddr) -> Self {
        Self { address, version: "--http1.1", ca: None }
    }

    pub fn http2(address: SocketAddr) -> Self {
        Self { address, version: "--http2-prior-knowledge", ca: None }
    }

    /// Starts a door with TLS and these flags, to which curl offers both versions.
    pub fn with_secure_door(site: &GuardedShop, flags: &[&str]) -> (Self, DoorProcess) {
        let folder = site.path("certificates");
        let files = TestCertificates::create(&folder, &["shop.example".to_owned()]).unwrap();
        let [certificate, key] = [&files.certificate, &files.key].map(|it| it.to_str().unwrap());
        let tls = ["--tls-certificate", certificate, "--tls-key", key];
        let door = site.bare_door(&[&tls, flags].concat());
        (Self { address: door.address, version: "--http2", ca: Some(files.ca) }, door)
    }

    pub fn command(&self, target: &str) -> Command {
        let mut command = Command::new("curl");
        command.args(["--disable", "--silent", "--show-error", "--noproxy", "*", "--include"]);
        command.args([self.version, "--globoff", "--path-as-is"]);
        command.args(["--max-time", &TIMEOUT.as_secs().to_string()]);
        command.args(["--connect-to", &format!("::{}", self.address)]);
        if let Some(ca) = &self.ca {
            command.arg("--cacert").arg(ca);
        }
        let scheme = if self.ca.is_some() { "https" } else { "http" };
        command.arg(format!("{scheme}://shop.example{target}"));
        command
    }

    pub fn send(&self, target: &str, flags: &[&str]) -> CurlReply {
        reply_of(self.command(target).args(flags)).unwrap_or_else(|why| panic!("{target}: {why}"))
    }
}

/// The final response, or the message of curl.
pub fn reply_of(command: &mut Command) -> Result<CurlReply, String> {
    let output = command.output().expect("curl is installed");
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).trim().to_owned());
    }
    let mut rest = &output.stdout[..];
    loop {
        let end = rest.windows(4).position(|it| it == b"\r\n\r\n").unwrap();
        let head = String::from_utf8_lossy(&rest[..end]).into_owned();
        let status = head.split_whitespace().nth(1).unwrap().parse().unwrap();
        rest = &rest[end + 4..];
        if status >= 200 {
            return Ok(CurlReply { status, head, body: rest.to_vec() });
        }
    }
}
