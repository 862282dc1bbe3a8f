//! `sluice drop …`: shows and steers a drop. `sluice apply` creates and changes it.
//!
//! - `apply`, `plan_text`, `export`, `rehearse`: its file; `readiness`: what is missing in it
//! - `list`: all drops; `state`: its state; `results`, `payments`: what it has sold
//! - `steering`: pauses, another start, ending and calling off
//! - `hand_back`, `remove`: the last steps
//! - `trial`: a round for testers; `waiting`: the carts that wait
//! - `keys`, `key_file`: the keys that sign tickets; `secret`: the secret of buyer keys

pub(crate) mod apply;
mod export;
mod hand_back;
mod key_file;
mod keys;
mod list;
mod payments;
mod plan_text;
pub(crate) mod readiness;
pub(crate) mod rehearse;
mod remove;
mod results;
mod secret;
pub(crate) mod state;
mod steering;
mod trial;
mod waiting;

use clap::{Args, Subcommand};
use serde_json::json;
use sluice_client::{Client, LedgerPosition};
use sluice_protocol::drops::DropStatus;
use sluice_protocol::report::ReportStatus;

use self::keys::{KeySubcommand, TicketArgs};
use self::readiness::{CHECK_EXIT_CODES, check};
use crate::command::input::arguments::parse_sale;
use crate::command::older;
use crate::command::output::{CommandError, CommandOutput, Exit, printer};
use crate::command::server_client::ServerArgs;

/// Show and steer drops.
#[derive(Debug, Subcommand)]
pub enum DropSubcommand {
    /// List the drops, ordered by name
    List(list::DropListArgs),
    /// Check that a drop is ready for buyers, and list what is missing
    #[command(after_help = CHECK_EXIT_CODES)]
    Check(DropNameArgs),
    /// Show the state of a drop, with its current and its next round, and its keys
    Show(DropNameArgs),
    /// Show what a drop has sold
    Results(results::DropResultsArgs),
    /// Print each sale, refund and return with its payment, as CSV for an accountant
    Payments(payments::DropPaymentsArgs),
    /// Show the carts that wait for each product, and why they get no offer
    Waiting(waiting::DropWaitingArgs),
    /// Stop the new orders of a drop. Its schedule, places and tickets stay
    Pause(steering::PauseArgs),
    /// End the pause of a drop
    Resume(DropNameArgs),
    /// Move the start and the end of the running or the next round
    Postpone(steering::PostponeArgs),
    /// Start the next round now. Its end stays
    Start(steering::ConfirmedDropArgs),
    /// Let testers buy in an extra round, which spends neither the quota nor the draw
    Try(trial::TrialArgs),
    /// End a drop now, with all its slots. Its carts can still be paid
    End(steering::ConfirmedDropArgs),
    /// Take the free units of a drop that has ended out of Sluice, and end its late payments
    HandBack(hand_back::HandBackArgs),
    /// End a drop for good, and cancel its unpaid carts
    CallOff(steering::ConfirmedDropArgs),
    /// Remove a drop that does not run, and has no held or sold units
    Remove(remove::DropRemoveArgs),
    /// Accept only the buyer keys of another secret from now on, in all drops
    ChangeSecret(secret::ChangeSecretArgs),
    /// Add and remove the keys with which your shop signs tickets
    #[command(subcommand)]
    Key(KeySubcommand),
    /// Issue one ticket, to try a drop. The command needs no server
    #[command(
        override_usage = "sluice drop ticket <DROP> --user <USER> --key <KEY> --key-file <FILE>"
    )]
    Ticket(TicketArgs),
    /// Print a drop as a file for `sluice apply`, without its secrets
    Export(export::DropExportArgs),
    /// Print the JSON schema of a drop's file, with which editors complete it
    Schema,
}

impl DropSubcommand {
    pub(crate) fn run(&self) -> Exit {
        match self {
            Self::List(args) => args.run(),
            Self::Check(args) => args.remote.run(async |client| check(&client, args).await),
            Self::Show(args) => args.remote.run(async |client| state::show(&client, args).await),
            Self::Results(args) => args.run(),
            Self::Payments(args) => args.run(),
            Self::Waiting(args) => args.run(),
            Self::Pause(args) => args.run(),
            Self::Resume(args) => steering::resume(args),
            Self::Postpone(args) => args.run(),
            Self::Start(args) => args.start(),
            Self::Try(args) => args.run(),
            Self::End(args) => args.end(),
            Self::HandBack(args) => args.run(),
            Self::CallOff(args) => args.call_off(),
            Self::Remove(args) => args.run(),
            Self::ChangeSecret(args) => args.run(),
            Self::Key(command) => command.run(),
            Self::Ticket(args) => args.run(),
            Self::Export(args) => args.run(),
            Self::Schema => printer::print(&sluice_drop::drop_schema(), Exit::Done),
        }
    }
}

/// The name of a drop, and the servers that have it.
#[derive(Debug, Args)]
pub struct DropNameArgs {
    /// Name of the drop, such as friday-shoes
    #[arg(value_name = "DROP", value_parser = parse_sale)]
    name: String,

    #[command(flatten)]
    remote: ServerArgs,
}

impl DropNameArgs {
    /// Runs a command that only a drop has.
    fn run_on_drop(
        &self,
        command: impl AsyncFnOnce(
            &Client,
            DropStatus,
            LedgerPosition,
        ) -> Result<CommandOutput, CommandError>,
    ) -> Exit {
        self.remote.run(async |client| match client.drop_calls(&self.name)?.status().await? {
            Some((status, at)) if status.terms.is_some() => command(&client, status, at).await,
            Some(_) => Ok(older::sales::not_a_drop(&self.name)),
            None => Ok(self.unknown()),
        })
    }

    fn unknown(&self) -> CommandOutput {
        CommandOutput::missing(ReportStatus::UnknownSale, json!({ "drop": self.name }))
            .json_only(json!({ "sale": self.name }))
            .note("`sluice drop list` lists all drops.")
    }
}
