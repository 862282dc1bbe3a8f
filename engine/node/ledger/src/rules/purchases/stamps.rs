//! Keeps a late copy from undoing a newer request, by the *stamp* of each. A stamp is the revision
//! that a shop gives its cart, or in an older entry the time of the call.

use std::cmp::Ordering;

use sluice_protocol::ReservationState;

use super::hold_request::{HoldRequest, RequestStamp};
use crate::state::lists::WaitingCart;
use crate::state::records::CartRow;
use crate::views::purchase::Purchase;
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{CartOutcome, Refusal};

/// Whether the cart has the stamp of a request already. `None` if the request has none.
///
/// # Errors
/// The cart has accepted a later request.
#[inline]
pub(crate) fn compare_stamp(
    request: &HoldRequest<'_>,
    purchase: Purchase<'_>,
) -> Result<Option<bool>, Refusal> {
    let RequestStamp { value, is_time } = request.stamp;
    if value == 0 {
        return Ok(None);
    }
    let row = &purchase.cart.row;
    let known = if is_time { row.sent_us } else { row.revision };
    mutant!(LateCopyUndoesCart if value < known => let known = 0);
    match value.cmp(&known) {
        Ordering::Greater => Ok(Some(false)),
        Ordering::Equal if has_asked_for(request, purchase) => Ok(Some(true)),
        _ => Err(Refusal::CartOutdated { sent_us: row.sent_us }),
    }
}

/// The row of a cart that has accepted a request with this stamp.
pub(super) fn stamped(row: CartRow, stamp: RequestStamp) -> CartRow {
    match stamp.is_time {
        true => CartRow { sent_us: row.sent_us.max(stamp.value), ..row },
        false => CartRow { revision: stamp.value, ..row },
    }
}

/// The row of a cart with the stamp that it has in its list.
pub(super) fn row_while_waiting(row: CartRow, cart: &WaitingCart) -> CartRow {
    match cart.stamp {
        0 => row,
        sent_us if cart.is_stamp_time => CartRow { sent_us, ..row },
        revision => CartRow { revision, ..row },
    }
}

/// The outcome of a request that is older than the last one of a waiting cart.
pub(super) fn outdated_in_list(
    request: &HoldRequest<'_>,
    waiting: &WaitingCart,
    has_same_items: bool,
    row: CartRow,
) -> Option<CartOutcome> {
    let RequestStamp { value, is_time } = request.stamp;
    let is_repeat = value == waiting.stamp && has_same_items;
    let is_older = is_time == waiting.is_stamp_time && (1..=waiting.stamp).contains(&value);
    let CartRow { number, revision, sent_us, .. } = row_while_waiting(row, waiting);
    let outdated = Err(Refusal::CartOutdated { sent_us });
    (is_older && !is_repeat).then(|| CartOutcome::new(outdated, number, 0, revision))
}

/// Whether the last request that the cart has accepted can have been this one.
fn has_asked_for(request: &HoldRequest<'_>, Purchase { book, cart }: Purchase<'_>) -> bool {
    match &cart.last {
        Some(order) if order.state == ReservationState::Held || !cart.row.is_emptied => {
            request.matches(book, order.head)
        }
        _ => request.is_empty() == cart.row.is_emptied,
    }
}
