//! The part of `sluice resume` that keeps a restored cluster from selling beside the old one.
//!
//! The leader does the check, and enforces it. This module shows what it has found, and turns the
//! declaration of the operator into the fingerprint that the leader demands.

use clap::Args;
use serde_json::json;
use sluice_client::Client;
use sluice_protocol::old_nodes::{OldNodeReply, OldNodeState, UNKNOWN_NODES};

use crate::command::output::{CommandError, CommandOutput, ShellCommand};

const ANSWERS_NOTE: &str = "Nothing was changed: two clusters would sell the same units. If the \
    old cluster still sells, keep it, and stop this one. Otherwise stop these nodes, and run the \
    command again. To rehearse a restore, use `sluice drill`.";

const NOT_REACHED_NOTE: &str = "Nothing was changed. These nodes may be cut off, and still sell. \
    Make sure that each of them, and any node that was added later, is stopped and cannot start \
    again. Then declare them gone with the command above.";

const UNKNOWN_NOTE: &str = "`unknown` stands for all nodes of the old cluster.";

/// The operator's declaration.
#[derive(Debug, Args)]
pub(super) struct GoneArgs {
    /// Declare that these old nodes, which the cluster cannot reach, are stopped for good
    #[arg(long, value_name = "HOST:PORT,…", value_delimiter = ',')]
    gone: Vec<String>,
}

/// The result of a check.
pub(super) enum OldNodeVerdict {
    /// The pause may end. The number declares the nodes gone that were not reached.
    Clear(u64),
    /// The pause must go on.
    Refused(Box<CommandOutput>),
}

impl GoneArgs {
    /// Lets the cluster look for the old nodes.
    pub(super) async fn check(&self, client: &Client) -> Result<OldNodeVerdict, CommandError> {
        let rows = client.check_old_nodes().await?;
        let with_state = |state| rows.iter().filter(|row| row.state() == state).collect::<Vec<_>>();
        let answering = with_state(OldNodeState::Answers);
        if !answering.is_empty() {
            let output = refusal("old_nodes_answer", &answering).note(ANSWERS_NOTE);
            return Ok(OldNodeVerdict::Refused(output.into()));
        }
        let silent = with_state(OldNodeState::NotReached);
        if silent.iter().all(|row| self.declares(row.address())) {
            return Ok(OldNodeVerdict::Clear(silent.first().map_or(0, |row| row.fingerprint())));
        }
        let addresses: Vec<_> = silent.iter().map(|row| row.address()).collect();
        let output = refusal("old_nodes_not_reached", &silent)
            .command("next_command", declaring_command(&addresses))
            .note(NOT_REACHED_NOTE)
            .note_if(addresses.contains(&UNKNOWN_NODES), UNKNOWN_NOTE);
        Ok(OldNodeVerdict::Refused(output.into()))
    }

    fn declares(&self, address: &str) -> bool {
        self.gone.iter().any(|gone| gone.trim().eq_ignore_ascii_case(address))
    }
}

fn refusal(outcome: &'static str, rows: &[&OldNodeReply]) -> CommandOutput {
    let row = |it: &&OldNodeReply| json!({ "address": it.address(), "found": it.detail() });
    CommandOutput::refusal(outcome, json!({})).table("old_nodes", rows.iter().map(row))
}

/// The command line of this process, with these addresses as its declaration.
fn declaring_command(addresses: &[&str]) -> ShellCommand {
    let mut given = std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned());
    let mut words = Vec::new();
    while let Some(word) = given.next() {
        if word == "--gone" {
            given.next();
        } else if !word.starts_with("--gone=") {
            words.push(word);
        }
    }
    words.extend(["--gone".to_owned(), addresses.join(",")]);
    ShellCommand::new(words)
}
