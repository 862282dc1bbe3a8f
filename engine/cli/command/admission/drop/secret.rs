//! `sluice drop change-secret`. The ledger has one secret of buyer keys for all drops, and takes a
//! new one together with a limit of any of them.

use clap::Args;
use serde_json::json;
use sluice_client::outcome::Outcome;
use sluice_client::{Client, KeyKind, KeyLimit};

use super::DropNameArgs;
use crate::command::output::{CommandError, CommandOutput, Exit};

/// The end of `sluice drop change-secret --help`.
const EXAMPLE: &str = "\
Limits and bans no longer find the keys of the old secret, so change it between
two drops. The limits of the named drop stay as they are.

Example, if `sluice key` prints card:1a2b3c4d-… with the new secret:
  sluice drop change-secret sneakers --secret-id 1a2b3c4d";

const BAN_AGAIN: &str = "All drops now refuse the keys of any other secret. Ban the cards and \
    addresses again, under their new keys.";

/// Arguments of `sluice drop change-secret`.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLE)]
pub struct ChangeSecretArgs {
    /// Accept only the keys with this id between their colon and their hyphen
    #[arg(long, value_name = "ID", value_parser = parse_secret_id)]
    secret_id: u32,
    #[command(flatten)]
    drop: DropNameArgs,
}

impl ChangeSecretArgs {
    pub(super) fn run(&self) -> Exit {
        self.drop.remote.run_repeatable(async |client| self.change(&client).await)
    }

    async fn change(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        let name = &self.drop.name;
        let Some(limits) = client.key_limits(name).await? else { return Ok(self.drop.unknown()) };
        // The request repeats a limit of the drop, or removes one that it does not have.
        let limit = limits.first().copied().unwrap_or_else(|| KeyLimit::new(KeyKind::USER, 0));
        let report = client.set_key_limit(name, limit, Some(self.secret_id)).await?.report();
        let fields = json!({ "drop": name, "secret_id": format!("{:08x}", self.secret_id) });
        let output = CommandOutput::of("drop change-secret", fields, &report)?;
        Ok(output.named("done").note_if(report.is_success, BAN_AGAIN))
    }
}

fn parse_secret_id(text: &str) -> Result<u32, &'static str> {
    let id = u32::from_str_radix(text, 16).ok().filter(|id| text.len() == 8 && *id != 0);
    id.ok_or("expected the 8 hexadecimal digits between the colon and the hyphen of a key")
}
