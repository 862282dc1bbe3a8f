//! The server's side of a comparison: its stock statement, and the wait until the sinks have it.

use std::io::IsTerminal;
use std::time::Duration;

use indicatif::ProgressBar;
use sluice_client::Client;
use sluice_client::statement::StatementIntegrityError;
use sluice_sink::reconcile::reconciliation::wait_for;
use sluice_sink::reconcile::{ComparisonError, DetailedStatement, StatementTexts};

use super::reconcile_databases::{OrderTargets, in_shard};
use crate::command::ops_client::OpsArgs;
use crate::command::output::CommandError;
use crate::command::server_client::ServerArgs;

pub(super) struct StatementSource<'a> {
    pub(super) ops: &'a OpsArgs,
    pub(super) remote: &'a ServerArgs,
    /// The longest wait for the node, and for each sink.
    pub(super) wait: Duration,
}

impl StatementSource<'_> {
    /// Reads the whole statement into memory, with the texts up to a sequence.
    pub(super) fn fetch(
        &self,
        at: Option<u64>,
        texts_through: u64,
    ) -> Result<(DetailedStatement, StatementTexts), CommandError> {
        let at = at.map_or(String::new(), |at| format!("&at={at}"));
        let path = format!("/statement?version=4&wait_ms={}{at}", self.wait.as_millis());
        let ops = self.ops.choose(self.remote)?;
        let body = ops.get_as_of(&path, self.wait)?;
        match DetailedStatement::read_with_texts(body, texts_through) {
            Ok(statement) => Ok(statement),
            Err(error @ (StatementIntegrityError::Io(_) | StatementIntegrityError::Damaged(_))) => {
                Err(ops.unavailable(error))
            }
            Err(error) => Err(ComparisonError::from(error).into()),
        }
    }

    pub(super) async fn await_sinks(
        &self,
        client: &Client,
        targets: &OrderTargets,
        sequence: u64,
    ) -> Result<(), CommandError> {
        let is_shown = !self.remote.is_json() && std::io::stderr().is_terminal();
        for (shard, group) in &targets.groups {
            let bar = if is_shown { ProgressBar::new_spinner() } else { ProgressBar::hidden() };
            let progress =
                |at: u64| bar.set_message(format!("{group} is at event {at} of {sequence}"));
            let waited = wait_for(client, group, sequence, self.wait, progress).await;
            bar.finish_and_clear();
            waited.map_err(|error| in_shard(*shard, error))?;
        }
        Ok(())
    }
}
