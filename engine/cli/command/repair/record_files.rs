//! The flags with which a shop names what it knows about a lost cluster, besides an order table.
//!
//! Deliberately not here: the formats (`records`), and the takeover (`catch_up`).

use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use serde_json::Value as Json;
use sluice_client::Client;
use sluice_sink::reconcile::record::Record;

use super::records::message_files::read_path;
use super::records::messages::SavedMessages;
use super::records::nats::NatsStreamArgs;
use super::restore_output::not_restored;
use crate::command::input::file::{is_standard_input, usage_error};
use crate::command::output::CommandError;
use crate::command::stock::payment_list::PaymentList;

/// Saved messages, a relay's stream, and a list of payments.
#[derive(Debug, Args)]
pub(crate) struct RecordFiles {
    /// Catch up from the saved messages of a relay or of an older backup: files, folders,
    /// or - for standard input
    #[arg(long, value_name = "PATH", num_args = 1.., value_hint = ValueHint::AnyPath)]
    messages: Vec<PathBuf>,
    #[command(flatten)]
    nats: NatsStreamArgs,
    /// Your provider's export of its payments, to compare with or to catch up from
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    payments: Option<PathBuf>,
}

/// What the flags name. Give it to [`super::catch_up::run`].
pub(crate) struct SavedRecords {
    /// What the messages say. `None` without messages.
    pub(crate) record: Option<Record>,
    /// Describes the messages in the output.
    pub(super) message_fields: Option<Json>,
    pub(super) payments: Option<PaymentList>,
}

impl RecordFiles {
    /// Whether a flag names any record.
    pub(crate) fn is_given(&self) -> bool {
        self.has_messages() || self.has_payments()
    }

    pub(crate) fn has_payments(&self) -> bool {
        self.payments.is_some()
    }

    pub(crate) fn payments(&self) -> Option<&Path> {
        self.payments.as_deref()
    }

    pub(crate) fn has_messages(&self) -> bool {
        !self.messages.is_empty() || self.nats.is_given()
    }

    /// Reads and checks everything for this restored cluster. It changes nothing.
    pub(crate) async fn read(&self, client: &Client) -> Result<SavedRecords, CommandError> {
        let paths = self.messages.iter().map(PathBuf::as_path).chain(self.payments.as_deref());
        if paths.filter(|path| is_standard_input(path)).count() > 1 {
            return Err(usage_error("only one input can be -, because standard input ends"));
        }
        let status = client.restore_status().await?.ok_or_else(not_restored)?;
        let payments = self.payments.as_deref().map(PaymentList::read).transpose()?;
        let mut saved = SavedRecords { record: None, message_fields: None, payments };
        // A cluster that sells takes nothing over, so reading messages would only take time.
        if !self.has_messages() || status.is_selling() {
            return Ok(saved);
        }
        let mut messages = SavedMessages::new(client, &status).await?;
        for path in &self.messages {
            read_path(path, &mut messages)?;
        }
        self.nats.read(&mut messages).await?;
        messages.check(client).await?;
        let (record, fields) = messages.into_record();
        saved.record = Some(record);
        saved.message_fields = Some(fields);
        Ok(saved)
    }
}
