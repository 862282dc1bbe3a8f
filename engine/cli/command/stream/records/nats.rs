//! Reads the messages that a backup lacks from the stream of `sluice relay --nats`.

use std::path::PathBuf;

use clap::{Args, ValueHint};
use sluice_json::saved_messages::{MessagePart, read_messages};
use sluice_relay::DestinationError;
use sluice_relay::nats::history::{StoredMessage, StreamHistory};
use sluice_relay::nats::{NatsError, NatsTarget, STREAM_DEFAULT};

use super::messages::SavedMessages;
use crate::command::output::{CommandError, Exit, printable};

/// The flags of the relay that find its stream.
#[derive(Debug, Args)]
pub(crate) struct NatsStreamArgs {
    /// Catch up from the stream of the relay on these NATS servers. It is only read
    #[arg(long, value_name = "HOST:PORT,…")]
    nats: Option<String>,
    /// JetStream stream of --nats [default: SLUICE]
    #[arg(long, value_name = "NAME", requires = "nats")]
    stream: Option<String>,
    /// File with the credentials of a NATS user
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, requires = "nats")]
    creds: Option<PathBuf>,
    /// Use TLS to NATS, and trust only the certificate authorities in this file
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, requires = "nats")]
    nats_trust: Option<PathBuf>,
    /// Use TLS to NATS, and send the client certificate in this file
    #[arg(
        long,
        value_name = "FILE",
        value_hint = ValueHint::FilePath,
        requires_all = ["nats", "nats_key"]
    )]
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

impl NatsStreamArgs {
    pub(crate) fn is_given(&self) -> bool {
        self.nats.is_some()
    }

    /// Reads backwards, until it reaches an event that the backup has.
    pub(crate) async fn read(&self, messages: &mut SavedMessages) -> Result<(), CommandError> {
        let Some(address) = &self.nats else { return Ok(()) };
        let stream = self.stream.as_deref().unwrap_or(STREAM_DEFAULT);
        let name = format!("the stream {}", printable(stream));
        let history = StreamHistory::open(&self.target(address)?, stream).await;
        let Some(mut history) = history.map_err(nats_error)? else {
            return Err(messages.error(&name, "NATS does not have it. Check --stream"));
        };
        let mut has_messages = false;
        while let Some(page) = history.older_page().await.map_err(nats_error)? {
            for message in &page {
                let place = || format!("{name}, message {}", message.position);
                add(message, messages).map_err(|cause| messages.error(&place(), &cause))?;
            }
            has_messages |= !page.is_empty();
            if page.iter().any(|message| messages.is_in_backup(message.sequence)) {
                break;
            }
        }
        if !has_messages {
            return Err(messages.error(&name, "it has no message of Sluice. Check --stream"));
        }
        Ok(())
    }

    fn target(&self, address: &str) -> Result<NatsTarget, CommandError> {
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

fn add(message: &StoredMessage, messages: &mut SavedMessages) -> Result<(), String> {
    messages.add(MessagePart::Source(message.source.clone()))?;
    let result = read_messages(&mut &message.json[..], &mut |part| messages.add(part));
    result.map_err(|error| error.cause)
}

fn nats_error(error: NatsError) -> CommandError {
    let message = format!("nothing was changed: {error}");
    match error.into() {
        DestinationError::Transient(_) => CommandError::new(Exit::Unavailable, "nats", message),
        DestinationError::Permanent(_) => CommandError::new(Exit::Usage, "nats", message),
    }
}
