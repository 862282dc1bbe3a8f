//! A server process with a Redis port, with or without accounts.

use std::path::PathBuf;
use std::time::SystemTime;

use serde_json::Value;
use sluice_access::test_certificates::TestCertificates;
use sluice_access::token::AccessToken;
use sluice_testkit::process::ServingProcess;
use sluice_testkit::resp_client::RespValue;
use tempfile::TempDir;

use super::resp::ReplayConnection;

/// The name of the account with the role `buy`.
pub const SHOP_ACCOUNT: &str = "webshop";

/// A running server. Dropping it kills the process.
pub struct RedisPortServer {
    process: ServingProcess,
    /// Contains the files of the server. Tests put compiled programs there too.
    pub dir: TempDir,
    pub port: u16,
    /// The token of [`SHOP_ACCOUNT`].
    pub token: String,
    /// The token of an account with the role `operate`.
    pub operator_token: String,
}

impl RedisPortServer {
    /// Starts a server that has accounts, and product 42 with this stock.
    pub fn with_stock(stock: u32) -> Self {
        let server = Self::start(tempfile::tempdir().unwrap(), true, &[]);
        assert_eq!(server.operate(&format!("SLUICE.PRODUCT 42 PUT {stock}"))["status"], "done");
        server
    }

    /// Starts a server that has no accounts and no product.
    pub fn without_accounts() -> Self {
        Self::start(tempfile::tempdir().unwrap(), false, &[])
    }

    /// Starts a server that has accounts, TLS and no product. Also returns the certificate of the
    /// authority.
    pub fn with_tls() -> (Self, PathBuf) {
        let dir = tempfile::tempdir().unwrap();
        let files = TestCertificates::create(&dir.path().join("tls"), &[]).unwrap();
        let [ca, certificate, key] =
            [&files.ca, &files.certificate, &files.key].map(|path| path.to_str().unwrap());
        let flags = ["--tls-ca", ca, "--tls-certificate", certificate, "--tls-key", key];
        (Self::start(dir, true, &flags), files.ca)
    }

    /// Sends a command as an operator, and returns its JSON reply.
    pub fn operate(&self, command: &str) -> Value {
        let (login, command) = (format!("AUTH {}", self.operator_token), format!("{command} JSON"));
        let [login, reply] = ReplayConnection::open(self.port).pipeline([&login, &command]);
        assert_eq!(login, RespValue::Simple("OK".to_owned()));
        serde_json::from_str(reply.text()).unwrap()
    }

    /// The held units and the sold units of product 42.
    pub fn held_and_sold(&self) -> [u32; 2] {
        let product = self.operate("SLUICE.PRODUCT 42 SHOW");
        ["held", "sold"].map(|name| product[name].as_str().unwrap().parse().unwrap())
    }

    /// Kills the server, and returns its log.
    pub fn into_log(mut self) -> String {
        self.process.child.kill_and_read_stderr()
    }

    fn start(dir: TempDir, has_accounts: bool, flags: &[&str]) -> Self {
        let (shop, operator) = (AccessToken::generate(), AccessToken::generate());
        let accounts = dir.path().join("accounts.toml");
        let mut flags = flags.to_vec();
        // On a busy machine, a sync or a login may take longer than the defaults allow.
        flags.extend(["--adapter-deadline", "30s", "--handshake-timeout", "60s"]);
        if has_accounts {
            let text = format!(
                "[{SHOP_ACCOUNT}]\nroles = ['buy']\ntokens = ['{}']\n\
                 [operator]\nroles = ['operate']\ntokens = ['{}']\n",
                shop.hash(),
                operator.hash()
            );
            std::fs::write(&accounts, text).unwrap();
            flags.extend(["--accounts", accounts.to_str().unwrap()]);
        }
        let process = ServingProcess::start_with(&dir.path().join("data"), &flags);
        let (_, port) = process.redis.rsplit_once(':').unwrap();
        Self {
            port: port.parse().unwrap(),
            process,
            dir,
            token: shop.reveal().to_owned(),
            operator_token: operator.reveal().to_owned(),
        }
    }
}

/// The milliseconds since 1970.
pub fn now_ms() -> u128 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis()
}

/// Returns a new UUIDv7.
pub fn new_id() -> String {
    format!("{:012x}70008{:015x}", now_ms(), getrandom::u64().unwrap() >> 4)
}
