//! `sluice dead …`: lists, redelivers or drops the dead letters of a consumer group.

use clap::{Args, Subcommand};
use serde_json::{Value as Json, json};
use sluice_client::outcome::Outcome;
use sluice_client::{Client, NamedDeadLetter, Start};
use sluice_json::event::EventJson;
use sluice_postgres::sqlstate_from_cause;
use sluice_protocol::report::ReportStatus;

use crate::command::input::arguments::{parse_group, parse_sequence};
use crate::command::input::time::parse_start;
use crate::command::output::{CommandError, CommandOutput, Exit};
use crate::command::server_client::ServerArgs;
use crate::command::stream::group::{sequence_before, unknown_group};

/// Manage the dead letters of a consumer group.
#[derive(Debug, Subcommand)]
pub enum DeadLetterCommand {
    /// List the dead letters of a group, in the order of their events
    List(DeadLetterListArgs),
    /// Deliver dead letters again, although newer events were delivered already
    Redrive(DeadLetterArgs),
    /// Delete dead letters. The group never gets their events again
    Drop(DeadLetterArgs),
}

impl DeadLetterCommand {
    pub(crate) fn run(&self) -> Exit {
        match self {
            Self::List(args) => args.remote.run(async |client| args.list(&client).await),
            Self::Redrive(args) => args
                .remote
                .run(async |client| args.apply_to_each(&client, DeadLetterAction::Redrive).await),
            Self::Drop(args) => args
                .remote
                .run(async |client| args.apply_to_each(&client, DeadLetterAction::Drop).await),
        }
    }
}

/// The arguments of `sluice dead list`.
#[derive(Debug, Args)]
pub struct DeadLetterListArgs {
    /// Name of the group
    #[arg(value_parser = parse_group)]
    group: String,
    /// First event to list: `beginning`, `end`, a sequence, a time such as 2026-11-27T20:00Z, or
    /// 10m for ten minutes ago
    #[arg(long, value_name = "WHERE", default_value = "beginning", value_parser = parse_start)]
    from: Start,
    #[command(flatten)]
    remote: ServerArgs,
}

impl DeadLetterListArgs {
    async fn list(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        let first = match self.from {
            // A dead letter can be older than the first event that the stream still has.
            Start::Beginning => 0,
            start => sequence_before(client, start, &client.stream_bounds().await?).await? + 1,
        };
        let Some(letters) = client.named_dead_letters(&self.group, first).await? else {
            return Ok(unknown_group(&self.group));
        };
        let cause = |named: &NamedDeadLetter| {
            Some(format!("SQLSTATE {}", sqlstate_from_cause(named.letter.cause)?))
        };
        Ok(CommandOutput::list("dead_letters", letters.iter().map(dead_letter_row))
            .columns(&["sequence", "kind", "id", "cause", "redriven"])
            .cells("cause", letters.iter().map(cause)))
    }
}

fn dead_letter_row(NamedDeadLetter { letter, texts, .. }: &NamedDeadLetter) -> Json {
    let event = letter.event.as_ref();
    let common = json!(event.map(|event| EventJson::new(event, texts)));
    let mut row = json!({
        "sequence": letter.sequence,
        "kind": event.map_or("damaged", |event| event.kind.name()),
        "product": common["product"],
        "id": event.map(|event| texts.id_key(event.id).to_string()),
        "attempts": letter.attempts,
        "cause": letter.cause,
        // The PostgreSQL sink reports the SQLSTATE as a number.
        "sqlstate": sqlstate_from_cause(letter.cause),
        "dead_since_ms": letter.parked_ms,
        "redriven": letter.is_redriven,
    });
    let of_order = [
        "order",
        "version",
        "item",
        "item_count",
        "first_sequence",
        "drawn",
        "drop",
        "slot_ms",
        "trial",
    ];
    for name in ["product_number", "user", "note", "note_base64"].into_iter().chain(of_order) {
        if let Some(value) = common.get(name) {
            row[name] = value.clone();
        }
    }
    row
}

/// What to do with each dead letter.
#[derive(Clone, Copy, Debug)]
enum DeadLetterAction {
    Redrive,
    Drop,
}

/// The arguments of `sluice dead redrive` and `sluice dead drop`.
#[derive(Debug, Args)]
pub struct DeadLetterArgs {
    /// Name of the group
    #[arg(value_parser = parse_group)]
    group: String,
    /// Sequences of the dead letters, such as 1200 1207; see `sluice dead list`
    #[arg(value_name = "SEQUENCE", required_unless_present = "all", value_parser = parse_sequence)]
    sequences: Vec<u64>,
    /// Select all dead letters that the group has now
    #[arg(long, conflicts_with = "sequences")]
    all: bool,
    #[command(flatten)]
    remote: ServerArgs,
}

impl DeadLetterArgs {
    /// Processes the dead letters one after the other. After an error, the remaining ones are
    /// unchanged, and the operator can run the same command again.
    async fn apply_to_each(
        &self,
        client: &Client,
        action: DeadLetterAction,
    ) -> Result<CommandOutput, CommandError> {
        let sequences = if self.all {
            let Some(letters) = client.dead_letters(&self.group, 0).await? else {
                return Ok(unknown_group(&self.group));
            };
            letters.iter().map(|letter| letter.sequence).collect()
        } else {
            self.sequences.clone()
        };
        let mut done = 0;
        let mut not_found = Vec::new();
        for sequence in sequences {
            let outcome = match action {
                DeadLetterAction::Redrive => client.redrive(&self.group, sequence).await?,
                DeadLetterAction::Drop => client.drop_dead_letter(&self.group, sequence).await?,
            };
            let report = outcome.report();
            if report.is_success {
                done += 1;
            } else if report.status == ReportStatus::UnknownDeadLetter {
                not_found.push(sequence.to_string());
            } else {
                return CommandOutput::of("dead", json!({ "group": self.group }), &report);
            }
        }
        // The output uses this word twice: as the outcome, and as the name of the count field.
        let word = match action {
            DeadLetterAction::Redrive => "redriven",
            DeadLetterAction::Drop => "dropped",
        };
        let mut fields = json!({ "group": self.group, word: done });
        if !not_found.is_empty() {
            fields["not_found"] = json!(not_found.join(", "));
        }
        // With `--all`, a missing dead letter is no failure: another operator processed it after
        // the list was read.
        Ok(if not_found.is_empty() || self.all {
            CommandOutput::success(word, fields)
        } else {
            CommandOutput::missing(ReportStatus::UnknownDeadLetter, fields)
        })
    }
}
