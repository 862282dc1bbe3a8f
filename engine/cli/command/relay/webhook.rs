//! The flags of `sluice relay --webhook`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueHint};
use sluice_relay::webhook::{WebhookDestination, WebhookSecrets, WebhookTarget};
use sluice_relay::{DestinationTls, SettingError};

use crate::command::input::arguments::parse_number;
use crate::command::input::time::parse_duration;
use crate::command::output::{CommandError, Exit};

#[derive(Debug, Args)]
#[group(requires = "webhook")]
pub(super) struct WebhookArgs {
    /// Post signed batches to this URL, such as https://orders.example/sluice
    #[arg(long, value_name = "URL", env = "SLUICE_WEBHOOK", hide_env_values = true)]
    pub(super) webhook: Option<String>,
    /// Sign with each secret in this file [default: those in the variable SLUICE_WEBHOOK_SECRET]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    webhook_secret_file: Option<PathBuf>,
    /// Put at most this many events into one request
    #[arg(long, value_name = "EVENTS", default_value = "50", value_parser = parse_batch)]
    webhook_batch: usize,
    /// Repeat a request that has no answer after this time
    #[arg(long, value_name = "TIME", default_value = "15s", value_parser = parse_duration)]
    webhook_timeout: Duration,
    /// Make an event a dead letter if the webhook keeps refusing it with one of these statuses
    /// [default: none]
    #[arg(
        long,
        value_name = "STATUS,…",
        value_delimiter = ',',
        value_parser = parse_status
    )]
    dead_letter_status: Vec<u16>,
    /// Trust only the certificate authorities in this file for the webhook [default: those of the
    /// operating system]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    webhook_trust: Option<PathBuf>,
    /// Send the client certificate in this file to the webhook
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, requires = "webhook_key")]
    webhook_certificate: Option<PathBuf>,
    /// File with the private key of --webhook-certificate
    #[arg(
        long,
        value_name = "FILE",
        value_hint = ValueHint::FilePath,
        requires = "webhook_certificate"
    )]
    webhook_key: Option<PathBuf>,
}

impl WebhookArgs {
    pub(super) fn files(&self) -> [&Option<PathBuf>; 4] {
        [
            &self.webhook_secret_file,
            &self.webhook_trust,
            &self.webhook_certificate,
            &self.webhook_key,
        ]
    }

    pub(super) fn target(
        &self,
        url: &str,
    ) -> Result<(WebhookTarget, WebhookSecrets), CommandError> {
        let files = [&self.webhook_trust, &self.webhook_certificate, &self.webhook_key];
        let target = WebhookTarget::parse(url)?.tls(tls_files(files))?;
        match (&self.webhook_secret_file, std::env::var("SLUICE_WEBHOOK_SECRET")) {
            (Some(path), _) => Ok((target, WebhookSecrets::read(path)?)),
            (None, Ok(text)) => Ok((target, WebhookSecrets::parse(&text)?)),
            (None, Err(_)) => Err(CommandError::new(
                Exit::Usage,
                "usage",
                "--webhook needs a secret in --webhook-secret-file or SLUICE_WEBHOOK_SECRET. \
                 Create one with `echo whsec_$(openssl rand -base64 32)`",
            )),
        }
    }

    pub(super) fn destination(
        &self,
        (target, secrets): (WebhookTarget, WebhookSecrets),
        source: String,
    ) -> Result<WebhookDestination, SettingError> {
        WebhookDestination::new(target, secrets, source)?
            .batch_max(self.webhook_batch)?
            .timeout(self.webhook_timeout)?
            .dead_letter_statuses(&self.dead_letter_status)
    }
}

pub(super) fn tls_files([trust, certificate, key]: [&Option<PathBuf>; 3]) -> DestinationTls {
    let mut files = DestinationTls::default();
    if let Some(path) = trust {
        files = files.trust(path);
    }
    if let (Some(certificate), Some(key)) = (certificate, key) {
        files = files.client_certificate(certificate, key);
    }
    files
}

fn parse_batch(text: &str) -> Result<usize, String> {
    let rule = "expected a number of events, for example 50";
    parse_number(text, 1..=1_000, rule).map(|number| number as usize)
}

fn parse_status(text: &str) -> Result<u16, String> {
    let rule = "expected an HTTP status, for example 422";
    parse_number(text, 400..=500, rule).map(|number| number as u16)
}
