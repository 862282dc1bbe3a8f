//! What all kinds of rows in a takeover share.

use sluice_protocol::basket::line_id;
use sluice_protocol::limits::{BASKET_LINES_MAX, PRODUCT_DRAWS_MAX};
use sluice_protocol::restore::TakeOverItem;

/// The most lines of an order, with the drawn ones.
pub(super) const LINES_MAX: u64 = (BASKET_LINES_MAX * (1 + PRODUCT_DRAWS_MAX)) as u64;

/// What a row has done.
#[derive(Clone, Copy, Debug)]
pub(super) struct RowEffect {
    pub(super) has_changed: bool,
    /// Whether the ledger has the lines of an order only as plain reservations.
    pub(super) is_split: bool,
}

impl RowEffect {
    pub(super) const NONE: Self = Self::whole(false);

    pub(super) const fn whole(has_changed: bool) -> Self {
        Self { has_changed, is_split: false }
    }
}

/// The id of this line.
pub(super) fn id_of(item: &TakeOverItem) -> u128 {
    line_id(item.id(), item.version(), item.line()).0
}

/// The sequence of the last event of this line.
pub(super) fn sequence_of(item: &TakeOverItem) -> u64 {
    item.sequence() + u64::from(item.line()) - 1
}
