//! An order that wants units, as admission and the records see it.

use sluice_protocol::text::BuyerKey;

use crate::vocabulary::command::TicketVerdict;

/// The number of a product, its units, and the verdict on the ticket for them.
pub(crate) type WantedItem = (u64, u32, TicketVerdict);

/// One version of an order, before it has records. Its items are in a demand.
#[derive(Clone, Copy)]
pub(crate) struct NewOrder<'a> {
    pub(crate) id: u128,
    /// 1 for a new order, and higher for the change of a hold.
    pub(crate) version: u16,
    pub(crate) user: u64,
    pub(crate) keys: &'a [BuyerKey],
    /// `None` = the shortest hold time of its products.
    pub(crate) hold_ms: Option<u32>,
    /// Whether the same command sells it, so that it is never an unpaid hold.
    pub(crate) is_sold_at_once: bool,
    pub(crate) has_single_use_ticket: bool,
}

impl NewOrder<'_> {
    /// An order without keys, tickets and a hold time of its own.
    #[inline]
    pub(crate) fn new(id: u128, version: u16, user: u64) -> Self {
        Self {
            id,
            version,
            user,
            keys: &[],
            hold_ms: None,
            is_sold_at_once: false,
            has_single_use_ticket: false,
        }
    }
}
