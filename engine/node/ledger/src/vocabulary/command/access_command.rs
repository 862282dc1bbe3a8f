//! The commands that change sales, and the result of a ticket check in a reserve command.

use rkyv::{Archive, Deserialize, Serialize, rancor};
use sluice_protocol::basket::SaleLimitItem;
use sluice_protocol::sale::{PutSaleItem, SaleKeyItem, SaleName, SaleProductItem};
use sluice_protocol::ticket::TicketFault;

use super::wire_bytes::WireBytes;

/// A change of a sale.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum SaleCommand {
    /// Create a sale, or change its settings.
    Put(#[rkyv(with = WireBytes<80>)] PutSaleItem),
    /// Open a sale at the ledger time of the entry.
    Open(#[rkyv(with = WireBytes<32>)] SaleName),
    /// Close a sale at the ledger time of the entry.
    Close(#[rkyv(with = WireBytes<32>)] SaleName),
    /// Remove a sale with its keys.
    Remove(#[rkyv(with = WireBytes<32>)] SaleName),
    /// Add a product to a sale.
    AddProduct(#[rkyv(with = WireBytes<40>)] SaleProductItem),
    /// Remove a product from a sale.
    RemoveProduct(#[rkyv(with = WireBytes<40>)] SaleProductItem),
    /// Add a ticket key.
    AddKey(#[rkyv(with = WireBytes<72>)] SaleKeyItem),
    /// Remove a ticket key.
    RemoveKey(#[rkyv(with = WireBytes<72>)] SaleKeyItem),
    /// Set the most units that one user may have of all products of a sale.
    SetLimit(#[rkyv(with = WireBytes<40>)] SaleLimitItem),
}

impl SaleCommand {
    /// The sale that the command changes.
    pub fn name(&self) -> SaleName {
        match self {
            Self::Put(item) => item.name,
            Self::SetLimit(item) => item.name,
            Self::Open(name) | Self::Close(name) | Self::Remove(name) => *name,
            Self::AddProduct(item) | Self::RemoveProduct(item) => item.name,
            Self::AddKey(item) | Self::RemoveKey(item) => item.name,
        }
    }
}

impl From<&ArchivedSaleCommand> for SaleCommand {
    fn from(command: &ArchivedSaleCommand) -> Self {
        rkyv::deserialize::<_, rancor::Failure>(command).expect("any bytes are a valid item")
    }
}

/// The result of checking the ticket of a reserve request. A net thread makes this check, so the
/// log contains no tickets, and the replica thread computes no signatures.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TicketVerdict {
    /// The request has no ticket.
    #[default]
    Absent,
    /// The ticket is valid, and names this tier. 0 = none.
    Valid(u8),
    /// The ticket is not valid. The value is the number of a [`TicketFault`].
    Invalid(u8),
    /// Like `Valid`, and the ticket names the id of the request. Format 1 has `Valid` instead.
    SingleUse(u8),
}

impl TicketVerdict {
    /// The tier of the user. 0 without a valid ticket.
    #[inline]
    pub fn tier(self) -> u8 {
        if let Self::Valid(tier) | Self::SingleUse(tier) = self { tier } else { 0 }
    }

    /// Why the request must be refused. `None` if it may proceed.
    #[inline]
    pub fn fault(self, requires_ticket: bool) -> Option<TicketFault> {
        match self {
            Self::Absent => requires_ticket.then_some(TicketFault::Missing),
            Self::Valid(_) | Self::SingleUse(_) => None,
            Self::Invalid(fault) => TicketFault::from_byte(fault).or(Some(TicketFault::Malformed)),
        }
    }
}

impl From<&ArchivedTicketVerdict> for TicketVerdict {
    #[inline]
    fn from(verdict: &ArchivedTicketVerdict) -> Self {
        match *verdict {
            ArchivedTicketVerdict::Absent => Self::Absent,
            ArchivedTicketVerdict::Valid(tier) => Self::Valid(tier),
            ArchivedTicketVerdict::Invalid(fault) => Self::Invalid(fault),
            ArchivedTicketVerdict::SingleUse(tier) => Self::SingleUse(tier),
        }
    }
}
