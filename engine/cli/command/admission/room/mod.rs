//! `sluice room …`: manages the waiting room of a drop, waits in it, and checks its order.
//!
//! - `buyer`: joins a room, claims a ticket, binds it, and gives it back; moves a place; reads a
//!   turn
//! - `draws`: lists and finds the draws of a drop, and passes in the value of a beacon
//! - `early_list`: reads the early list from the events, and exports it to a file
//! - `verify`: checks the order, and computes one place
//! - `state`: the public state as text and as JSON
//!
//! The rules of the check are in [`sluice_client::line_audit`].

mod buyer;
mod draws;
mod early_list;
mod state;
mod verify;

use clap::{Args, Subcommand};
use serde_json::json;
use sluice_client::outcome::Outcome;
use sluice_client::{Bytes32, Client, Line, Place};
use sluice_protocol::report::ReportStatus;
use sluice_support::is_list_draw;

use super::SaleNameArgs;
use crate::command::output::{CommandError, CommandOutput, Exit};
use buyer::{RoomBindArgs, RoomClaimArgs, RoomJoinArgs, RoomLeaveArgs, RoomMoveArgs, RoomTurnArgs};
use draws::{ChosenDrawArgs, RoomValueArgs};
use early_list::RoomExportArgs;
use verify::RoomVerifyArgs;

/// Manage waiting rooms.
#[derive(Debug, Subcommand)]
pub enum RoomSubcommand {
    /// Show the public state of a waiting room
    Show(ChosenDrawArgs),
    /// List the draws of a drop
    List(SaleNameArgs),
    /// End all places and tickets of a drop, and keep the settings of its waiting room
    Reset(RoomEndArgs),
    /// Remove a waiting room with its settings. All its places and tickets become invalid
    Remove(RoomEndArgs),
    /// Pass in the value of the beacon, after the early list has closed and before the start
    Value(RoomValueArgs),
    /// Add a user to a waiting room, and print the place
    Join(RoomJoinArgs),
    /// Present a place, and print the ticket if the user is admitted
    Claim(Box<RoomClaimArgs>),
    /// Move an unused ticket to a user, and print the ticket of this user
    Bind(Box<RoomBindArgs>),
    /// Give a place to another user, and print the place of that user
    Move(Box<RoomMoveArgs>),
    /// Give back the unused ticket of a place, or withdraw its claim
    Leave(Box<RoomLeaveArgs>),
    /// Show what has become of the last ticket of a user
    Turn(RoomTurnArgs),
    /// Write a draw to a file that names nobody, so that others can check the order
    Export(RoomExportArgs),
    /// Check that the order of a draw is fair, and compute the exact place of a user
    Verify(Box<RoomVerifyArgs>),
}

impl RoomSubcommand {
    pub(crate) fn run(&self) -> Exit {
        match self {
            Self::Show(args) => args.sale.remote.run(async |client| {
                let Some(line) = args.read(&client).await? else { return Ok(args.unknown()) };
                if is_list_draw(&line.state, &draws::open_lists(&client, &args.sale.name).await?) {
                    return Ok(state::raffle_output(&line));
                }
                let room = client.room(&args.sale.name).await?;
                Ok(state::advised_state_output(&line, room.as_ref()))
            }),
            Self::List(args) => {
                args.remote.run(async |client| draws::list(&client, &args.name).await)
            }
            Self::Reset(args) => args.drop.remote.run(async |client| args.reset(&client).await),
            Self::Remove(args) => args.drop.remote.run(async |client| args.remove(&client).await),
            Self::Value(args) => args.run(),
            Self::Join(args) => args.run(),
            Self::Claim(args) => args.run(),
            Self::Bind(args) => args.run(),
            Self::Move(args) => args.run(),
            Self::Leave(args) => args.run(),
            Self::Turn(args) => args.run(),
            Self::Export(args) => args.run(),
            Self::Verify(args) => args.run(),
        }
    }
}

/// Arguments of `sluice room reset` and `remove`.
#[derive(Debug, Args)]
pub struct RoomEndArgs {
    /// End the places and tickets. Without this flag, the command only counts them
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    drop: SaleNameArgs,
}

impl RoomEndArgs {
    async fn reset(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        let name = &self.drop.name;
        let Some(line) = client.kept_line(name).await? else { return Ok(unknown_line(name, None)) };
        if !self.yes {
            return Ok(ask_to_end(name, &line));
        }
        let advice = "If the drop has lost its waiting room, `sluice door on` brings it back.";
        if let Err(error) = sluice_drop::reset_room(client, name).await {
            let has_room = matches!(client.kept_line(name).await, Ok(Some(_)));
            let error = CommandError::from(error);
            return Err(if has_room { error } else { error.with_lines(&[advice.to_owned()]) });
        }
        Ok(CommandOutput::success("reset", json!({ "sale": name }))
            .note("Each buyer must join again. Carts stay held, and can be paid."))
    }

    async fn remove(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        let name = &self.drop.name;
        let Some(line) = client.kept_line(name).await? else { return Ok(unknown_line(name, None)) };
        if !self.yes {
            let note = "To keep the waiting room of a drop, use `sluice room reset`.";
            return Ok(ask_to_end(name, &line).note(note));
        }
        let was_on = client.line(name).await?.is_some();
        let report = client.remove_line(name).await?.report();
        let output = CommandOutput::of("room remove", json!({ "sale": name }), &report)?;
        let note = "The drop still requires tickets. It accepts those of its own keys. \
            `sluice door on` brings the waiting room back.";
        Ok(output.note_if(report.is_success && was_on, note))
    }
}

fn ask_to_end(name: &str, line: &Line) -> CommandOutput {
    let joins = line.state.early_joins + line.state.late_joins;
    let fields = json!({ "sale": name, "joins": joins, "tickets": line.state.tickets });
    let note = "All places and tickets of the waiting room will be refused.";
    CommandOutput::confirmation_required(fields).note(note).at(line.at)
}

fn unknown_line(name: &str, line_id: Option<u64>) -> CommandOutput {
    match line_id {
        None => CommandOutput::missing(ReportStatus::UnknownLine, json!({ "sale": name })),
        Some(id) => CommandOutput::refusal("unknown_line", json!({ "sale": name, "line_id": id }))
            .note("The drop has no draw with this id. See `sluice room list`."),
    }
}

fn parse_value(text: &str) -> Result<Bytes32, String> {
    sluice_input::trim(text)
        .parse()
        .map_err(|_| "the value of a beacon has 64 hexadecimal digits".to_owned())
}

fn parse_place(text: &str) -> Result<Place, String> {
    sluice_input::trim(text)
        .parse()
        .map_err(|error| format!("{error}; `sluice room join` prints one"))
}
