//! `sluice drop key …` and `sluice drop ticket`: manage the keys of a drop, and issue a ticket.
//!
//! No argument and no output contains a secret, because other users of the machine can see
//! arguments, and outputs end up in logs.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand, ValueHint};
use serde_json::json;
use sluice_client::outcome::Outcome;
use sluice_client::{Client, KeySecret, KeyView, Ticket, TicketIssuer, UserKey};
use sluice_json::views::KeyJson;

use super::DropNameArgs;
use super::key_file::{create_secret, read_secret};
use crate::command::input::arguments::{parse_sale, parse_small, parse_tier, parse_user_key};
use crate::command::input::file::{is_standard_input, usage_error};
use crate::command::input::time::{TimeArg, now_ms, parse_duration, parse_time};
use crate::command::output::{CommandError, CommandOutput, Exit, merged, printer, user_json};

/// By default, the earliest use of a ticket is this many milliseconds in the past. So the ticket
/// works at once, even if the clock of this machine is a little ahead of the servers.
const CLOCK_MARGIN_MS: u64 = 10_000;

/// The end of `sluice drop key add --help`.
const ADD_EXAMPLES: &str = "\
The secret is 64 hexadecimal digits. The servers store it in their data
directories, and no command prints it.

Examples:
  sluice drop key add sneakers 1 --key-file 1.key --generate
  sluice drop key add sneakers 2 --key-file - < 2.key";

/// The end of `sluice drop ticket --help`.
const TICKET_EXAMPLES: &str = "\
A drop with a waiting room refuses these tickets. Use `sluice room claim`.

Examples:
  ticket=$(sluice drop ticket sneakers --key 1 --key-file 1.key --user ada)
  sluice cart hold cart-1 SNK-AIR-42 --user ada --ticket $ticket";

/// Manage the ticket keys of a drop.
#[derive(Debug, Subcommand)]
pub enum KeySubcommand {
    /// Add a key. The other keys stay valid
    Add(KeyAddArgs),
    /// Remove a key. The tickets that it has signed are then refused
    Remove(KeyRemoveArgs),
}

impl KeySubcommand {
    pub(crate) fn run(&self) -> Exit {
        match self {
            Self::Add(args) => {
                args.drop.remote.run_with(args.given_secret(), async |client, given| {
                    args.add(&client, given).await
                })
            }
            Self::Remove(args) => args.drop.remote.run(async |client| args.remove(&client).await),
        }
    }
}

/// Add a key. The other keys stay valid.
#[derive(Debug, Args)]
#[command(after_help = ADD_EXAMPLES)]
pub struct KeyAddArgs {
    /// File with the secret, or - for standard input
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    key_file: PathBuf,
    /// Generate the secret, and write it to the file, which must not exist yet
    #[arg(long)]
    generate: bool,
    #[command(flatten)]
    drop: DropNameArgs,
    /// Id of the new key, such as 1. Each ticket names the key that has signed it
    #[arg(value_parser = parse_key)]
    key: u32,
}

impl KeyAddArgs {
    /// Reads the secret. Returns `None` if it must be generated.
    fn given_secret(&self) -> Result<Option<KeySecret>, CommandError> {
        match self.generate {
            true if is_standard_input(&self.key_file) => {
                Err(usage_error("--generate never prints the secret; give the name of a new file"))
            }
            true => Ok(None),
            false => read_secret(&self.key_file).map(Some),
        }
    }

    /// Adds the key. A generated secret is stored before it is sent, so that no drop gets a key
    /// whose secret is lost.
    async fn add(
        &self,
        client: &Client,
        given: Option<KeySecret>,
    ) -> Result<CommandOutput, CommandError> {
        let name = &self.drop.name;
        let file = self.key_file.display();
        let secret = given.map_or_else(|| create_secret(&self.key_file), Ok)?;
        let outcome = client.add_sale_key(name, self.key, &secret).await.map_err(|error| {
            let advice = format!("The secret is in {file}, so omit --generate when you repeat it");
            let error = CommandError::from(error);
            if self.generate { error.with_advice(&advice) } else { error }
        })?;
        let fields = json!({ "sale": name, "key": self.key });
        let output = CommandOutput::of("drop key add", fields, &outcome.report())?;
        if !output.is_success() {
            let note = format!("The drop does not have the new secret. You can delete {file}.");
            return Ok(output.note_if(self.generate, note));
        }
        let fingerprint = TicketIssuer::new(name, self.key, &secret)?.fingerprint();
        Ok(output.fields(json!(KeyJson::from(&KeyView { id: self.key, fingerprint }))))
    }
}

/// Arguments of `sluice drop key remove`.
#[derive(Debug, Args)]
pub struct KeyRemoveArgs {
    /// Remove the key. Without this flag, the command only shows what it would remove
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    drop: DropNameArgs,
    /// Id of the key, as `sluice drop key add` has set it
    #[arg(value_parser = parse_key)]
    key: u32,
}

impl KeyRemoveArgs {
    async fn remove(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        let name = &self.drop.name;
        let Some(sale) = client.sale(name).await? else { return Ok(self.drop.unknown()) };
        // The server accepts the removal of an unknown key. But an operator who mistypes the id of
        // a leaked key must not see a success.
        let Some(key) = sale.keys.iter().find(|key| key.id == self.key) else {
            let fields = json!({ "sale": name, "key": self.key });
            return Ok(CommandOutput::refusal("unknown_key", fields).at(sale.at));
        };
        let others = json!({ "other_keys": sale.keys.len() - 1 });
        let fields = merged([json!({ "sale": name }), json!(KeyJson::from(key)), others]);
        if !self.yes {
            let note = "The tickets that this key has signed will be refused.";
            return Ok(CommandOutput::confirmation_required(fields).note(note).at(sale.at));
        }
        let outcome = client.remove_sale_key(name, self.key).await?;
        CommandOutput::of("drop key remove", fields, &outcome.report())
    }
}

/// Issue one ticket, to try a drop. The command needs no server.
#[derive(Debug, Args)]
#[command(after_help = TICKET_EXAMPLES)]
pub struct TicketArgs {
    /// Name of the drop, such as black-friday
    #[arg(value_name = "DROP", value_parser = parse_sale)]
    sale: String,
    /// Number or name of the user, such as 7 or ann@example.com
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    user: UserKey,
    /// Id of the key that signs the ticket
    #[arg(long, value_name = "KEY", value_parser = parse_key)]
    key: u32,
    /// File with the secret of this key, or - for standard input
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    key_file: PathBuf,
    /// Tier of the user, 1 to 255 [default: none]
    #[arg(long, value_name = "TIER", value_parser = parse_tier)]
    tier: Option<u8>,
    /// Earliest use, such as +10m or 2026-11-27T20:00Z [default: now]
    #[arg(long, value_name = "WHEN", value_parser = parse_earliest)]
    earliest: Option<TimeArg>,
    /// How long the ticket is valid from its earliest use
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = parse_duration)]
    valid_for: Duration,
    /// Let the ticket serve only one order
    #[arg(long)]
    single_use: bool,
    /// Print JSON with all claims, instead of only the ticket
    #[arg(long)]
    json: bool,
}

impl TicketArgs {
    pub(crate) fn run(&self) -> Exit {
        match self.issue(now_ms()) {
            Ok(ticket) if !self.json => printer::print(&format!("{ticket}\n"), Exit::Done),
            result => printer::print_result(
                result.map(|ticket| ticket_output(&ticket, &self.user)),
                self.json,
            ),
        }
    }

    fn issue(&self, now_ms: u64) -> Result<Ticket, CommandError> {
        let issuer = TicketIssuer::new(&self.sale, self.key, &read_secret(&self.key_file)?)?;
        let given_ms = self.earliest.map(|when| when.resolve_ms(now_ms));
        let earliest_ms = given_ms.unwrap_or(now_ms.saturating_sub(CLOCK_MARGIN_MS));
        let latest_ms = TimeArg::After(self.valid_for).resolve_ms(given_ms.unwrap_or(now_ms));
        let tier = self.tier.unwrap_or(0);
        let period_ms = earliest_ms..=latest_ms;
        Ok(if self.single_use {
            issuer.issue_single_use(&self.user, tier, period_ms)
        } else {
            issuer.issue(&self.user, tier, period_ms)
        })
    }
}

fn ticket_output(ticket: &Ticket, user: &UserKey) -> CommandOutput {
    let claims = ticket.claims();
    let fields = json!({
        "ticket": ticket.to_string(),
        "sale": claims.sale.as_str(),
        "user": user_json(user),
        "tier": claims.tier,
        "key": ticket.key_id(),
        "earliest_ms": claims.earliest_ms,
        "latest_ms": claims.latest_ms,
        "id": claims.reservation.map(|id| id.to_string()),
    });
    CommandOutput::success("ticket", fields)
}

fn parse_key(text: &str) -> Result<u32, String> {
    parse_small(text, 0..=u32::MAX, "the id of a key is a number, for example 1")
}

fn parse_earliest(text: &str) -> Result<TimeArg, String> {
    match parse_time(text)? {
        TimeArg::Never => Err("the earliest use is a time, for example +10m".to_owned()),
        when => Ok(when),
    }
}
