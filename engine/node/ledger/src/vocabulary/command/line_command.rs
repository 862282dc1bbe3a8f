//! The commands that change lines.

use rkyv::{Archive, Deserialize, Serialize, rancor};
use sluice_protocol::line::{BeaconValueItem, OutageItem, Place, PutLineItem, WantedUnits};
use sluice_protocol::lots::AddressBanItem;
use sluice_protocol::sale::SaleName;

use super::wire_bytes::WireBytes;

/// A change of a line by an operator or a door.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineCommand {
    /// Create the line of a sale, or change its settings.
    Put(#[rkyv(with = WireBytes<168>)] PutLineItem),
    /// Remove the line of a sale.
    Remove(#[rkyv(with = WireBytes<32>)] SaleName),
    /// Pass in the value of the beacon.
    BeaconValue(#[rkyv(with = WireBytes<64>)] BeaconValueItem),
    /// Say that the shop is down.
    Outage(#[rkyv(with = WireBytes<40>)] OutageItem),
    /// Ban an address, or lift its ban.
    BanAddress(#[rkyv(with = WireBytes<56>)] AddressBanItem),
}

impl LineCommand {
    /// The sale whose line the command changes.
    pub fn name(&self) -> SaleName {
        match self {
            Self::Put(item) => item.name,
            Self::Remove(name) => *name,
            Self::BeaconValue(item) => item.name,
            Self::Outage(item) => item.name,
            Self::BanAddress(item) => item.name,
        }
    }
}

impl From<&ArchivedLineCommand> for LineCommand {
    fn from(command: &ArchivedLineCommand) -> Self {
        rkyv::deserialize::<_, rancor::Failure>(command).expect("any bytes are a valid item")
    }
}

/// Presents a place that a net thread has verified. The log contains no places, and the replica
/// thread computes no signatures.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClaimCommand {
    /// The sale.
    #[rkyv(with = WireBytes<32>)]
    pub name: SaleName,
    /// The line whose key has signed the place. 0 if the net thread knew no line of this sale.
    pub line_id: u64,
    /// User id.
    pub user: u64,
    /// The position of the place, or [`Self::OTHER_LINE`].
    pub position: u64,
    /// The number of units that the user wants.
    pub quantity: u32,
    /// The tier in the place.
    pub tier: u8,
}

impl ClaimCommand {
    /// The position of a place that names a newer line than `line_id`. The net thread could not
    /// verify it. If `line_id` is still the line of the sale, the place is forged.
    pub const OTHER_LINE: u64 = u64::MAX;

    /// The position of a place that leaves a line in which the net thread has seen no draw.
    pub const BEFORE_DRAW: u64 = u64::MAX - 1;
}

impl From<&ArchivedClaimCommand> for ClaimCommand {
    fn from(command: &ArchivedClaimCommand) -> Self {
        rkyv::deserialize::<_, rancor::Failure>(command).expect("any bytes are a valid command")
    }
}

/// A claim that names its products.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct WishCommand {
    /// Its quantity is the fewest units that the user accepts.
    pub claim: ClaimCommand,
    /// The most that the user wants.
    #[rkyv(with = WireBytes<96>)]
    pub wanted: WantedUnits,
}

impl From<&ArchivedWishCommand> for WishCommand {
    fn from(command: &ArchivedWishCommand) -> Self {
        rkyv::deserialize::<_, rancor::Failure>(command).expect("any bytes are a valid command")
    }
}

/// Moves a ticket that a net thread has verified.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct BindCommand {
    /// The sale.
    #[rkyv(with = WireBytes<32>)]
    pub name: SaleName,
    /// The line whose key has signed the ticket. 0 if the net thread knew no line of this sale.
    pub line_id: u64,
    /// The user whom the ticket names.
    pub owner: u64,
    /// The user who gets it.
    pub user: u64,
}

impl From<&ArchivedBindCommand> for BindCommand {
    fn from(command: &ArchivedBindCommand) -> Self {
        rkyv::deserialize::<_, rancor::Failure>(command).expect("any bytes are a valid command")
    }
}

/// Moves a place that a net thread has verified.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct MovePlaceCommand {
    /// The place as its giver presents it.
    pub claim: ClaimCommand,
    /// The place of the receiver, without its signature.
    #[rkyv(with = WireBytes<112>)]
    pub place: Place,
}

impl From<&ArchivedMovePlaceCommand> for MovePlaceCommand {
    fn from(command: &ArchivedMovePlaceCommand) -> Self {
        rkyv::deserialize::<_, rancor::Failure>(command).expect("any bytes are a valid command")
    }
}
