//! Compares a request with its cart. Nothing here changes the state.

use super::hold_request::HoldRequest;
use super::older_carts::{OlderCart, judge_older_cart};
use crate::state::records::{CartOrder, CartOrderId, FoundCart};
use crate::views::book::OrderBook;
use crate::views::purchase::Purchase;
use crate::vocabulary::outcome::{CartOutcome, Refusal};

/// What makes the hold of a cart equal to a request.
pub(super) enum HoldStep<'a> {
    /// Nothing: the cart stays as it is.
    Unchanged(CartOutcome),
    /// The hold is right. Only the row of the cart changes.
    Keep(&'a CartOrder<'a>),
    /// The cart must have no hold.
    Release,
    /// This order must get the items, as its first version or as a change.
    Take { id: &'a CartOrderId<'a>, version: u16 },
}

/// Says what a request must do with a cart whose hold is not due. It changes nothing, so the
/// replica uses it too, for the answers that need no log entry.
#[inline]
pub(super) fn plan_hold<'a>(
    request: &HoldRequest<'_>,
    book: &OrderBook<'_>,
    cart: &'a FoundCart<'a>,
) -> Result<HoldStep<'a>, Refusal> {
    let purchase = Purchase::of(book, cart);
    if let Some(sold) = purchase.sale().filter(|_| request.is_purchase) {
        return Ok(HoldStep::Unchanged(purchase.outcome(Err(book.orders.too_late(sold)))));
    }
    // A repeat also gives the cart another tag, or the late copy of a change could undo it.
    let mut is_row_current = cart.has_row && request.tag.is_none();
    if !request.is_purchase || request.stamp.value != 0 {
        match judge_older_cart(request, purchase) {
            OlderCart::Answered(outcome) => return Ok(HoldStep::Unchanged(outcome)),
            OlderCart::Open { has_stamp } => is_row_current = has_stamp,
        }
    }
    if request.is_empty() {
        return Ok(HoldStep::Release);
    }
    if let Some(next) = &cart.next {
        book.stock.check_numbers(request.named_items())?;
        return Ok(HoldStep::Take { id: next, version: 1 });
    }
    let hold = cart.last.as_ref().expect("a hold keeps the cart");
    if !holds_all_of(request, purchase, hold.head) {
        book.stock.check_numbers(request.named_items())?;
        return Ok(HoldStep::Take { id: &hold.id, version: book.unused_version(hold.head)? });
    }
    Ok(match is_row_current {
        true => HoldStep::Unchanged(already_held(purchase, hold.head)),
        false => HoldStep::Keep(hold),
    })
}

/// A request without keys keeps those of the hold. Outside purchases, so it is with the note.
fn holds_all_of(request: &HoldRequest<'_>, purchase: Purchase<'_>, head: u32) -> bool {
    let book = purchase.book;
    let stored = book.orders.texts().get(head);
    let is_current = match request.is_purchase {
        true => {
            request.note == stored.note
                && purchase.has_sound_reference()
                && has_wanted_terms(request, book, head)
        }
        false => request.note.is_empty() || request.note == stored.note,
    };
    is_current
        && request.matches(book, head)
        && request.keys.iter().all(|key| stored.keys.contains(key))
}

/// Whether a hold has each product on the terms that its item wants: the deal, or the usual ones.
fn has_wanted_terms(request: &HoldRequest<'_>, book: &OrderBook<'_>, head: u32) -> bool {
    book.orders.order(head).ordered_portions().all(|portion| {
        let product = book.stock.get(portion.row.product).id;
        let mut items = request.items.iter();
        let asks = items.any(|it| it.item.reserve.product == product && it.terms.asks_deal());
        book.drops.suits(book.limit_check().round_of(portion.slot), asks)
    })
}

/// The outcome for a hold that is right already. A takeover can have changed its sequence, but the
/// client needs that of its reference.
pub(super) fn already_held(purchase: Purchase<'_>, head: u32) -> CartOutcome {
    let orders = purchase.book.orders;
    let mut hold = *orders.get(head);
    hold.sequence = orders.reference(head).map_or(hold.sequence, |it| it.sequence());
    purchase.outcome(Err(purchase.book.earlier_outcome(&hold))).with_hold(head)
}
