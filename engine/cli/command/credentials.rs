//! The token and the TLS settings with which a command connects to a node.
//!
//! There is no flag for the token itself, because other users of the machine can read the arguments
//! of a process.

use std::fmt::Display;
use std::fs::File;
use std::path::PathBuf;

use clap::Args;
use sluice_client::ClientTls;
use sluice_input::read_secret;

use super::input::file::read_secret_text;
use super::output::{CommandError, Exit};

/// The environment variable with the token.
const TOKEN_VARIABLE: &str = "SLUICE_TOKEN";

/// How a command proves its account, and which servers it trusts.
#[derive(Clone, Debug, Default, Args)]
pub(super) struct CredentialArgs {
    /// Read the token of your account from this file, and not from SLUICE_TOKEN
    #[arg(long, value_name = "FILE", env = "SLUICE_TOKEN_FILE", hide_env_values = true)]
    token_file: Option<PathBuf>,
    /// Use TLS, and trust the certificate authorities in this file
    #[arg(long, value_name = "FILE", env = "SLUICE_TRUST", hide_env_values = true)]
    trust: Option<PathBuf>,
}

impl CredentialArgs {
    /// Returns the token. It is empty if there is none.
    pub(super) fn token(&self) -> Result<String, CommandError> {
        let token = self.unchecked_token()?;
        match (&self.token_file, token.lines().count()) {
            (Some(path), lines @ 2..) => Err(token_refused(format_args!(
                "{} has {lines} lines, but must contain only the token",
                path.display()
            ))),
            _ => Ok(token),
        }
    }

    /// The token for the ops port, whose client checks the text itself and has its own error code.
    pub(super) fn unchecked_token(&self) -> Result<String, CommandError> {
        let Some(path) = &self.token_file else {
            return Ok(read_secret(&std::env::var(TOKEN_VARIABLE).unwrap_or_default()).to_owned());
        };
        File::open(path).and_then(read_secret_text).map_err(|error| {
            let why = format!("cannot read the token from {}: {error}", path.display());
            CommandError::new(Exit::Usage, "token_file", why)
        })
    }

    /// Reads both files.
    pub(super) fn check(&self) -> Result<(), CommandError> {
        self.token()?;
        self.tls().map(drop)
    }

    /// Returns the flags for a suggested command that needs the same credentials.
    pub(super) fn arguments(&self) -> Vec<String> {
        let flags = [("--token-file", &self.token_file), ("--trust", &self.trust)];
        let words = |(flag, path): (&str, &Option<PathBuf>)| {
            Some([flag.to_owned(), path.as_ref()?.display().to_string()])
        };
        flags.into_iter().filter_map(words).flatten().collect()
    }

    /// Returns the TLS settings. `None` without `--trust`.
    pub(super) fn tls(&self) -> Result<Option<ClientTls>, CommandError> {
        let tls = self.trust.as_ref().map(ClientTls::from_ca_file).transpose();
        tls.map_err(|error| CommandError::new(Exit::Usage, "certificates", error.to_string()))
    }
}

/// The error for a token that a node has refused. The advice also fits a node without accounts,
/// which refuses every token.
pub(super) fn token_refused(why: impl Display) -> CommandError {
    let message = format!("{why}. The command reads its token from --token-file or SLUICE_TOKEN");
    CommandError::new(Exit::Usage, "token_refused", message).field("retryable", false)
}

/// The error for TLS settings that do not match those of a node.
pub(super) fn tls_mismatch(why: impl Display) -> CommandError {
    let message = format!(
        "{why}. If the node uses TLS, add --trust FILE with its certificate authority. If it does \
        not, use neither --trust nor SLUICE_TRUST, and no scheme for TLS in the address"
    );
    CommandError::new(Exit::Usage, "tls", message).field("retryable", false)
}
