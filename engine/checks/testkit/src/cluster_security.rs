//! Certificates and accounts for a test cluster that uses TLS and requires tokens.
//!
//! There is one account for each role. It has the name of its role.

use std::path::{Path, PathBuf};
use std::{fs, io};

use sluice_access::role::Role;
use sluice_access::test_certificates::TestCertificates;
use sluice_access::token::AccessToken;
use sluice_client::ClientTls;
use sluice_server::peers::operator_client::OperatorClient;

/// The files of a secured cluster. Pass [`ClusterSecurity::flags`] to each node, and
/// [`ClusterSecurity::operator`] to `LocalCluster::start_as`.
#[derive(Debug)]
pub struct ClusterSecurity {
    /// The certificates that all nodes use.
    pub certificates: TestCertificates,
    /// The TLS settings of a client that trusts the nodes.
    pub client_tls: ClientTls,
    /// The accounts file.
    pub accounts: PathBuf,
    /// The tokens, in the order of [`Role::ALL`].
    tokens: [AccessToken; Role::ALL.len()],
}

impl ClusterSecurity {
    /// Writes the files to a directory, which is created if necessary.
    ///
    /// # Errors
    /// The I/O error.
    pub fn create(dir: &Path) -> io::Result<Self> {
        let certificates = TestCertificates::create(dir, &[])?;
        let client_tls = ClientTls::from_ca_file(&certificates.ca).map_err(io::Error::other)?;
        let (accounts, tokens) =
            (dir.join("accounts.toml"), Role::ALL.map(|_| AccessToken::generate()));
        let security = Self { certificates, client_tls, accounts, tokens };
        let mut text = String::new();
        for (role, token) in Role::ALL.into_iter().zip(&security.tokens) {
            // Benchmarks also start released nodes, which cannot read these roles.
            if matches!(role, Role::Returns | Role::Backup | Role::Stock | Role::Sign) {
                continue;
            }
            fs::write(security.token_file(role), token.reveal())?;
            text += &format!("[{role}]\nroles = ['{role}']\ntokens = ['{}']\n", token.hash());
            if role == Role::Consume {
                text += "groups = ['*']\n";
            }
        }
        fs::write(&security.accounts, text)?;
        Ok(security)
    }

    /// The flags of `sluice init`, `join` and `serve` for these files.
    pub fn flags(&self) -> Vec<String> {
        let TestCertificates { ca, certificate, key } = &self.certificates;
        let names = ["--accounts", "--tls-ca", "--tls-certificate", "--tls-key"];
        let flags = names.into_iter().zip([&self.accounts, ca, certificate, key]);
        flags.flat_map(|(name, path)| [name.to_owned(), path.display().to_string()]).collect()
    }

    /// The token of the account with this role. `returns` and `backup` have no account.
    pub fn token(&self, role: Role) -> &str {
        self.tokens[role as usize].reveal()
    }

    /// The file with the token of the account with this role, for `--token-file`.
    pub fn token_file(&self, role: Role) -> PathBuf {
        self.accounts.with_file_name(format!("{role}.token"))
    }

    /// The credentials of the account with the role `operate`.
    pub fn operator(&self) -> OperatorClient {
        let token = self.token(Role::Operate).to_owned();
        OperatorClient { token, tls: Some(self.client_tls.clone()) }
    }
}
