//! The requests about lines, as clients send them and as the log contains them.
//!
//! Deliberately not here: their effects ([`crate::model`]).

use std::hash::Hash;

use sluice_ledger::command::{
    BindCommand, ClaimCommand, LineCommand, MovePlaceCommand, WishCommand,
};
use sluice_protocol::UserId;
use sluice_protocol::line::{
    BindTicketItem, ClaimItem, JoinLineItem, JoinOnceItem, MovePlaceItem, MoveToTierItem,
    WantedUnits, WishItem,
};
use sluice_protocol::lots::DoorJoinItem;
use sluice_protocol::sale::SaleName;
use zerocopy::IntoBytes;

use crate::log_command::{CommandKind, LogCommand, hash_of};

/// A request of a client about a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineRequest {
    /// An operator changes a line.
    Change(LineCommand),
    /// A user joins a line.
    Join(JoinLineItem),
    /// The same, unless the user has had a turn.
    JoinOnce(JoinOnceItem),
    /// The same, with what a door has checked.
    JoinAtDoor(DoorJoinItem),
    /// A user presents a place.
    Claim(ClaimItem),
    /// A user presents a place, and names products.
    Wish(WishItem),
    /// A user gives a ticket back.
    Leave(ClaimItem),
    /// A user takes a ticket over.
    Bind(BindTicketItem),
    /// A user gives a place to another.
    Move(MovePlaceItem),
    /// The same, with the tier of the receiver.
    MoveToTier(MoveToTierItem),
    /// A client reads the public state of a line.
    Query(SaleName),
}

/// A command about a line in the log.
#[derive(Clone, Copy, Debug)]
pub enum LoggedLineCommand {
    /// An operator changes a line.
    Change(LineCommand),
    /// A user joins a line.
    Join(JoinLineItem),
    /// The same, unless the user has had a turn.
    JoinOnce(JoinOnceItem),
    /// The same, with what a door has checked.
    JoinAtDoor(DoorJoinItem),
    /// A user presents a place. A net thread has replaced the place with its position.
    Claim(ClaimCommand),
    /// The same with products.
    Wish(WishCommand),
    /// A user gives a ticket back.
    Leave(ClaimCommand),
    /// A user takes a ticket over. A net thread has replaced the ticket with its owner.
    Bind(BindCommand),
    /// A user gives a place to another.
    Move(MovePlaceCommand),
}

impl LineRequest {
    /// The place that the request presents.
    pub fn claim(&self) -> Option<ClaimItem> {
        match *self {
            Self::Claim(claim) | Self::Wish(WishItem { claim, .. }) | Self::Leave(claim) => {
                Some(claim)
            }
            Self::Move(item) => Some(item.claim),
            Self::MoveToTier(item) => Some(item.claim),
            Self::Change(_)
            | Self::Join(_)
            | Self::JoinOnce(_)
            | Self::JoinAtDoor(_)
            | Self::Bind(_)
            | Self::Query(_) => None,
        }
    }

    /// The join that the request asks for.
    pub fn join(&self) -> Option<JoinLineItem> {
        match self {
            Self::Join(item) => Some(*item),
            Self::JoinOnce(item) => Some(item.join),
            Self::JoinAtDoor(item) => Some(item.once.join),
            _ => None,
        }
    }

    /// The user to whom the request moves a place.
    pub fn receiver(&self) -> Option<UserId> {
        match self {
            Self::Move(item) => Some(item.user()),
            Self::MoveToTier(item) => Some(item.user()),
            _ => None,
        }
    }

    /// The command that this request writes to the log. `None` for a query.
    pub fn log_command(&self) -> Option<LogCommand> {
        match *self {
            Self::Change(command) => Some(LoggedLineCommand::Change(command).log_command()),
            Self::Join(item) => Some(LoggedLineCommand::Join(item).log_command()),
            Self::JoinOnce(item) => Some(LoggedLineCommand::JoinOnce(item).log_command()),
            Self::JoinAtDoor(item) => Some(LoggedLineCommand::JoinAtDoor(item).log_command()),
            Self::Claim(item) => Some(claim_command(item.name, item.user().0, item.quantity())),
            Self::Wish(WishItem { claim, wanted }) => {
                Some(wish_command(claim.name, claim.user().0, claim.quantity(), &wanted))
            }
            Self::Leave(item) => Some(hashed_command((6, item.name.as_bytes(), item.user().0))),
            Self::Bind(item) => {
                let ticket = item.ticket.claims();
                let is_bound = ticket.earliest_ms == 1;
                let giver = if is_bound { item.user() } else { ticket.user };
                Some(hashed_command((7, ticket.sale.as_bytes(), giver.0, item.user().0)))
            }
            Self::Move(_) | Self::MoveToTier(_) => {
                let claim = self.claim()?;
                Some(hashed_command((8, claim.name.as_bytes(), claim.user().0, self.receiver()?.0)))
            }
            Self::Query(_) => None,
        }
    }
}

impl LoggedLineCommand {
    /// The command in the form that all kinds share. Its subject is a hash.
    pub fn log_command(&self) -> LogCommand {
        match self {
            Self::Change(LineCommand::Put(item)) => hashed_command((0, item.as_bytes())),
            Self::Change(LineCommand::Remove(name)) => hashed_command((1, name.as_bytes())),
            Self::Change(LineCommand::BeaconValue(item)) => hashed_command((2, item.as_bytes())),
            Self::Join(item) => hashed_command((3, item.as_bytes())),
            Self::JoinOnce(item) => hashed_command((9, item.as_bytes())),
            Self::Change(LineCommand::Outage(item)) => hashed_command((10, item.as_bytes())),
            Self::JoinAtDoor(item) => hashed_command((11, item.as_bytes())),
            Self::Change(LineCommand::BanAddress(item)) => hashed_command((12, item.as_bytes())),
            Self::Claim(claim) => claim_command(claim.name, claim.user, claim.quantity),
            Self::Wish(WishCommand { claim, wanted }) => {
                wish_command(claim.name, claim.user, claim.quantity, wanted)
            }
            Self::Leave(claim) => hashed_command((6, claim.name.as_bytes(), claim.user)),
            Self::Bind(it) => hashed_command((7, it.name.as_bytes(), it.owner, it.user)),
            Self::Move(MovePlaceCommand { claim, place }) => {
                hashed_command((8, claim.name.as_bytes(), claim.user, place.holder().0))
            }
        }
    }
}

/// The place is not part of the command. The checker `lines` compares it with the log.
fn claim_command(name: SaleName, user: u64, quantity: u32) -> LogCommand {
    hashed_command((4, name.as_bytes(), user, quantity))
}

fn wish_command(name: SaleName, user: u64, quantity: u32, wanted: &WantedUnits) -> LogCommand {
    hashed_command((5, name.as_bytes(), user, quantity, wanted.as_bytes()))
}

fn hashed_command(fields: impl Hash) -> LogCommand {
    LogCommand::new(CommandKind::Line, hash_of(fields).into(), [])
}
