//! Compares a request with its cart. Nothing here changes the state.

use super::hold_request::HoldRequest;
use super::stamps::compare_stamp;
use crate::state::records::{CartOrder, CartOrderId, FoundCart};
use crate::views::book::OrderBook;
use crate::views::purchase::Purchase;
use crate::vocabulary::outcome::{CartOutcome, Refusal};

/// What makes the hold of a cart equal to a request.
#[derive(Clone, Copy)]
pub(crate) enum HoldStep<'a> {
    /// Nothing: the cart stays as it is.
    Unchanged(CartOutcome),
    /// The hold is right. Only the row of the cart changes.
    Keep(&'a CartOrder<'a>),
    /// The cart must have no hold.
    Release,
    /// This order must get the items, as its first version or as a change.
    Take { id: &'a CartOrderId<'a>, version: u16 },
}

/// The step of a request, or the refusal that it gets if nothing else answers it before.
pub(crate) type HoldPlan<'a> = Result<HoldStep<'a>, Refusal>;

/// Says what a request must do with a cart whose hold is not due. It changes nothing, so the
/// replica uses it too, for the answers that need no log entry.
#[inline]
pub(super) fn plan_hold<'a>(
    request: &HoldRequest<'_>,
    book: &OrderBook<'_>,
    cart: &'a FoundCart<'a>,
) -> HoldPlan<'a> {
    let purchase = Purchase::of(book, cart);
    let unchanged = |refusal| Ok(HoldStep::Unchanged(purchase.outcome(Err(refusal))));
    if let Some(sold) = purchase.sale() {
        return unchanged(book.orders.too_late(sold));
    }
    if book.log.claims().keep(cart.row.key) {
        return unchanged(Refusal::HoldConfirmed { sequence: 0 });
    }
    let is_row_current = match compare_stamp(request, purchase) {
        Err(outdated) => return unchanged(outdated),
        Ok(Some(is_repeat)) => is_repeat,
        // A repeat also gives the cart another tag, or the late copy of a change could undo it.
        Ok(None) => cart.has_row && request.tag.is_none(),
    };
    plan_items(request, book, cart, is_row_current, |head| {
        request.note == book.orders.texts().get(head).note
            && purchase.has_sound_reference()
            && has_wanted_terms(request, book, head)
    })
}

/// Compares the items, for a request that may change its cart. `may_stay` says whether the hold
/// with this head is right in all but its user, its items and its keys.
#[inline]
pub(crate) fn plan_items<'a>(
    request: &HoldRequest<'_>,
    book: &OrderBook<'_>,
    cart: &'a FoundCart<'a>,
    is_row_current: bool,
    may_stay: impl FnOnce(u32) -> bool,
) -> HoldPlan<'a> {
    if request.is_empty() {
        return Ok(HoldStep::Release);
    }
    if let Some(next) = &cart.next {
        book.stock.check_numbers(request.named_items())?;
        return Ok(HoldStep::Take { id: next, version: 1 });
    }
    let hold = cart.last.as_ref().expect("a hold keeps the cart");
    // A request without keys keeps those of the hold.
    let has_key = |key| book.orders.texts().get(hold.head).keys.contains(key);
    if !(may_stay(hold.head)
        && request.matches(book, hold.head)
        && request.keys.iter().all(has_key))
    {
        book.stock.check_numbers(request.named_items())?;
        return Ok(HoldStep::Take { id: &hold.id, version: book.unused_version(hold.head)? });
    }
    Ok(match is_row_current {
        true => HoldStep::Unchanged(already_held(Purchase::of(book, cart), hold.head)),
        false => HoldStep::Keep(hold),
    })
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
    let reference = orders.reference(head);
    hold.sequence = reference.map_or(hold.sequence, |it| it.sequence());
    let outcome = purchase.outcome(Err(purchase.book.earlier_outcome(&hold)));
    outcome.with_hold(head, reference.is_some_and(|it| it.is_short()))
}
