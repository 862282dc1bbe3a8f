//! The command for one item of a cart.

use rkyv::with::Skip;
use rkyv::{Archive, Archived, Deserialize, Serialize};
use sluice_protocol::cart::CartStamp;

use super::BasketCommand;

/// One item of a cart. All its items follow each other in one batch.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct CartCommand {
    /// The item, as one of a new basket. The text of its id names the cart. With `confirms`, the
    /// command only sells a hold that has these items.
    pub item: BasketCommand,
    /// What a cart has besides.
    pub terms: CartTerms,
}

/// What the command for a cart has, and that for a basket lacks.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct CartTerms {
    /// The revision or the time of the request. 0 = none.
    pub stamp: u64,
    /// Whether `stamp` is a time.
    pub is_time: bool,
    /// The user to whom a line has given the request's ticket, or else the user of the request.
    pub ticket_holder: u64,
    /// The id in the request's ticket, if this is single-use. Otherwise 0.
    #[rkyv(with = Skip)]
    pub ticket_id: u128,
}

impl CartTerms {
    /// Creates the terms of a request.
    pub fn new(stamp: CartStamp, ticket_holder: u64) -> Self {
        let (stamp, is_time) = match stamp {
            CartStamp::Revision(stamp) => (stamp, false),
            CartStamp::SentUs(stamp) => (stamp, true),
            _ => (0, false),
        };
        Self { stamp, is_time, ticket_holder, ticket_id: 0 }
    }
}

impl CartCommand {
    /// Reads a command that was stored together with the id of its ticket.
    pub fn with_ticket_id(stored: &Archived<(Self, u128)>) -> Self {
        let mut command = Self::from(&stored.0);
        command.terms.ticket_id = stored.1.to_native();
        command
    }

    /// What all items of a cart have in common.
    #[inline]
    pub fn shared(&self) -> (u8, impl PartialEq + use<>) {
        let (item_count, shared) = self.item.shared();
        (item_count, (shared, self.terms.stamp, self.terms.is_time))
    }
}

impl From<&ArchivedCartCommand> for CartCommand {
    #[inline]
    fn from(command: &ArchivedCartCommand) -> Self {
        let terms = CartTerms {
            stamp: command.terms.stamp.to_native(),
            is_time: command.terms.is_time,
            ticket_holder: command.terms.ticket_holder.to_native(),
            ticket_id: 0,
        };
        Self { item: (&command.item).into(), terms }
    }
}
