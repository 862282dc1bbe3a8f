//! The words by which shops name the state of an order.

use sluice_input::quote;
use sluice_protocol::ReservationState::{self, Cancelled, Confirmed, Expired, Held};

use crate::words::{fold_name, is_among};

/// A refunded order takes no units, like a cancelled one.
const WORDS: [(ReservationState, &str); 4] = [
    (
        Confirmed,
        "paid sold confirmed complete completed processing fulfilled shipped delivered \
         partiallyrefunded",
    ),
    (Held, "held reserved pending pendingpayment unpaid onhold authorized authorised"),
    (Cancelled, "cancelled canceled voided failed refunded returned"),
    (Expired, "expired"),
];

/// Whether a state says that the shop has given the payment back.
pub(super) fn is_refund(cell: &str) -> bool {
    is_among(&folded_word(cell), "refunded voided")
}

/// `None` if the cell is empty.
pub(super) fn read_state(cell: &str) -> Result<Option<ReservationState>, String> {
    if cell.is_empty() {
        return Ok(None);
    }
    let word = folded_word(cell);
    match WORDS.iter().find(|(_, words)| is_among(&word, words)) {
        Some((state, _)) => Ok(Some(*state)),
        None => Err(format!("{} is no state: write paid, held, cancelled or expired", quote(cell))),
    }
}

/// WooCommerce stores its states with a prefix.
fn folded_word(cell: &str) -> String {
    fold_name(cell.strip_prefix("wc-").unwrap_or(cell))
}
