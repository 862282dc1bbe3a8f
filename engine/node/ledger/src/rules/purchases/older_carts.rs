//! The carts that came before purchases, and the clocks and revisions that order their requests.
//! A purchase without a revision needs nothing in this file.
//!
//! Such a cart has no references, and a confirm sells it. Its request has a *stamp*: a revision, or
//! the time of the call. A late copy with an older stamp changes nothing. With a time, a cart that
//! was paid can be used again.

use std::cmp::Ordering;

use sluice_protocol::ReservationState;
use sluice_protocol::text::TextFields;

use super::Purchases;
use super::hold_request::{HoldRequest, RequestStamp};
use crate::state::lists::WaitingCart;
use crate::state::records::{CartRow, FoundCart, OutcomeRecord};
use crate::views::book::OrderBook;
use crate::views::purchase::Purchase;
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{CartOutcome, Refusal};

/// What the stamp of a request and the last sale of its cart say.
pub(super) enum OlderCart {
    /// The cart stays as it is.
    Answered(CartOutcome),
    /// The items decide. With `has_stamp`, the row of the cart needs no change for the request.
    Open { has_stamp: bool },
}

impl Purchases<'_, '_> {
    /// Confirms the last order of a cart, if it has the user and the items that were paid for.
    pub(super) fn confirm_cart(
        &mut self,
        request: &HoldRequest<'_>,
        cart: &FoundCart<'_>,
    ) -> Result<CartOutcome, Refusal> {
        let Some(order) = &cart.last else { return Err(self.book().unknown_id(cart.row.key)) };
        let decision = if request.matches(&self.book(), order.head) {
            let texts = TextFields { keys: request.keys, ..TextFields::NONE };
            self.checkout().confirm(order.id.id, &texts)
        } else {
            Err(Refusal::OtherVersion { state: order.state, version: 0 })
        };
        match decision {
            Ok(_)
            | Err(Refusal::Already(_) | Refusal::OtherVersion { .. })
            | Err(Refusal::HoldExpired { .. }) => {
                Ok(Purchase::of(&self.book(), cart).outcome(decision))
            }
            Err(refusal) => Err(refusal),
        }
    }
}

pub(super) fn judge_older_cart(request: &HoldRequest<'_>, purchase: Purchase<'_>) -> OlderCart {
    let Purchase { book, cart } = purchase;
    let answer = |refusal| OlderCart::Answered(purchase.outcome(Err(refusal)));
    if let Some(sold) = purchase.sale().filter(|sold| !may_buy_again(request, book, *sold)) {
        return answer(book.orders.sold_outcome(sold, request.matches(book, sold)));
    }
    let RequestStamp { value, is_time } = request.stamp;
    let known = if is_time { cart.row.sent_us } else { cart.row.revision };
    mutant!(LateCopyUndoesCart if value < known => let known = 0);
    let is_repeat = match value.cmp(&known) {
        _ if value == 0 => false,
        Ordering::Greater => false,
        Ordering::Equal if has_asked_for(request, purchase) => true,
        _ => return answer(Refusal::CartOutdated { sent_us: cart.row.sent_us }),
    };
    match purchase.sale() {
        Some(sold) if is_repeat && !request.is_empty() => answer(book.orders.already_sold(sold)),
        Some(sold) if cart.next.is_none() => {
            // It is a success only if the units that are still sold are those of the request.
            let is_same =
                book.has_units_for(sold, &request.named_items(), OutcomeRecord::sold_units);
            answer(book.orders.sold_outcome(sold, is_same))
        }
        _ => OlderCart::Open { has_stamp: is_repeat || (value == 0 && cart.has_row) },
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

/// Whether the time of a request may begin another order in a paid cart. It does not depend on the
/// stored stamps, because a restore loses them.
fn may_buy_again(request: &HoldRequest<'_>, book: &OrderBook<'_>, sold: u32) -> bool {
    let paid = book.orders.order(sold);
    if !request.stamp.is_time || paid.is_paid_purchase() {
        return false;
    }
    if paid.is_sold_after(request.stamp.value / 1000) {
        return false;
    }
    let would_empty_it = request.is_empty() && paid.returned_and_sold().1 > 0;
    !(would_empty_it && book.log.rules().keeps_paid_carts)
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
