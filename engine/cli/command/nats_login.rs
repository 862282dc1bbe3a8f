//! The flags with which the relay and a catch-up log in to NATS.

use std::path::PathBuf;

use clap::{Args, ValueHint};
use sluice_relay::nats::{NatsTarget, NatsTargetError};

use super::output::{CommandError, Exit};

/// The command must have the flag `--nats`, which each of these requires.
#[derive(Debug, Args)]
#[group(requires = "nats")]
pub(super) struct NatsLoginArgs {
    /// File with the credentials of a NATS user
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    creds: Option<PathBuf>,
    /// Use TLS to NATS, and trust only the certificate authorities in this file [default: those of
    /// the operating system]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    nats_trust: Option<PathBuf>,
    /// Use TLS to NATS, and send the client certificate in this file
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, requires = "nats_key")]
    nats_certificate: Option<PathBuf>,
    /// File with the private key of --nats-certificate
    #[arg(
        long,
        value_name = "FILE",
        value_hint = ValueHint::FilePath,
        requires = "nats_certificate"
    )]
    nats_key: Option<PathBuf>,
}

impl NatsLoginArgs {
    pub(super) fn files(&self) -> [&Option<PathBuf>; 4] {
        [&self.creds, &self.nats_trust, &self.nats_certificate, &self.nats_key]
    }

    /// The servers at this address, with the login.
    pub(super) fn target(&self, address: &str) -> Result<NatsTarget, CommandError> {
        let mut target = NatsTarget::parse(address)?;
        if let Some(path) = &self.creds {
            target = target.credentials(path);
        }
        if let Some(path) = &self.nats_trust {
            target = target.trust(path);
        }
        if let (Some(certificate), Some(key)) = (&self.nats_certificate, &self.nats_key) {
            target = target.client_certificate(certificate, key);
        }
        Ok(target)
    }
}

impl From<NatsTargetError> for CommandError {
    fn from(error: NatsTargetError) -> Self {
        Self::new(Exit::Usage, "usage", error.to_string())
    }
}
