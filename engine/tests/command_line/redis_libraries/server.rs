//! A server process with a Redis port, with or without accounts.

use std::path::PathBuf;

use serde_json::Value;
use sluice_access::test_certificates::TestCertificates;
use sluice_access::token::AccessToken;
use sluice_testkit::command::{sluice_command, succeed};
use sluice_testkit::process::ServingProcess;
use sluice_testkit::resp_client::RespValue;
use tempfile::TempDir;

use super::resp::ReplayConnection;
use crate::redis_libraries::EXAMPLES;

/// The name of the account with the role `buy`.
pub const SHOP_ACCOUNT: &str = "webshop";

/// The product of the examples and the probes.
pub const SKU: &str = "SNK-AIR-42";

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
    /// The certificate of the authority, if the server has TLS.
    pub ca: Option<PathBuf>,
}

/// Each server has the drop of the examples, which offers 100 units of [`SKU`].
impl RedisPortServer {
    pub fn with_accounts() -> Self {
        Self::start(tempfile::tempdir().unwrap(), true, None)
    }

    pub fn without_accounts() -> Self {
        Self::start(tempfile::tempdir().unwrap(), false, None)
    }

    /// Starts a server that has accounts and TLS.
    pub fn with_tls() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let files = TestCertificates::create(&dir.path().join("tls"), &[]).unwrap();
        Self::start(dir, true, Some(files))
    }

    /// Sends a command as an operator, and returns its JSON reply.
    pub fn operate(&self, command: &str) -> Value {
        let (login, command) = (format!("AUTH {}", self.operator_token), format!("{command} JSON"));
        let [login, reply] = ReplayConnection::open(self.port).pipeline([&login, &command]);
        assert_eq!(login, RespValue::Simple("OK".to_owned()));
        serde_json::from_str(reply.text()).unwrap()
    }

    /// The held units and the sold units of [`SKU`].
    pub fn held_and_sold(&self) -> [u32; 2] {
        let product = self.operate(&format!("SLUICE.PRODUCT {SKU} SHOW"));
        ["held", "sold"].map(|name| product[name].as_str().unwrap().parse().unwrap())
    }

    /// Kills the server, and returns its log.
    pub fn into_log(mut self) -> String {
        self.process.child.kill_and_read_stderr()
    }

    fn start(dir: TempDir, has_accounts: bool, tls: Option<TestCertificates>) -> Self {
        let (shop, operator) = (AccessToken::generate(), AccessToken::generate());
        let accounts = dir.path().join("accounts.toml");
        // On a busy machine, a sync or a login may take longer than the defaults allow.
        let mut flags = vec!["--adapter-deadline", "30s", "--handshake-timeout", "60s"];
        if let Some(files) = &tls {
            let [ca, certificate, key] =
                [&files.ca, &files.certificate, &files.key].map(|path| path.to_str().unwrap());
            flags.extend(["--tls-ca", ca, "--tls-certificate", certificate, "--tls-key", key]);
        }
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
        let server = Self {
            port: port.parse().unwrap(),
            process,
            dir,
            token: shop.reveal().to_owned(),
            operator_token: operator.reveal().to_owned(),
            ca: tls.map(|files| files.ca),
        };
        server.open_drop(has_accounts);
        server
    }

    /// Runs the commands of the examples' README.
    fn open_drop(&self, has_accounts: bool) {
        let token_file = self.dir.path().join("operator.token");
        std::fs::write(&token_file, &self.operator_token).unwrap();
        for line in ["apply drop.toml", "drop start sneakers"] {
            let mut command = sluice_command();
            command.current_dir(EXAMPLES).args(line.split(' '));
            command.args(["--server", &self.process.url]);
            if has_accounts {
                command.arg("--token-file").arg(&token_file);
            }
            if let Some(ca) = &self.ca {
                command.arg("--trust").arg(ca);
            }
            succeed(&mut command);
        }
    }
}

/// Returns the name of a new cart.
pub fn new_cart() -> String {
    format!("cart-{:x}", getrandom::u64().unwrap())
}
