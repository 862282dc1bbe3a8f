//! The outcome of a reserve, a basket or a change that its id and its version decide.
//!
//! A folded order answers as it did before it was folded, with one difference. A request that would
//! have got `IdConflict`, because it has another user or other items, may use the id again.

use sluice_protocol::ReservationState;
use sluice_protocol::text::TextFields;

use crate::state::records::{IdPayload, IdUse};
use crate::views::book::{OrderBook, is_same_name};
use crate::vocabulary::command::{BasketCommand, ReserveCommand, named_items, texts_of};
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::Refusal;

/// The outcome of a reserve whose id has the record in this slot.
pub(super) fn outcome_of_reserve(
    book: &OrderBook<'_>,
    slot: u32,
    command: &ReserveCommand,
    texts: TextFields<'_>,
) -> Refusal {
    if !book.orders.get(slot).is_in_order() {
        return book.outcome_of_repeat(slot, &IdPayload::from(command), texts);
    }
    let own = book.orders.find(command.id);
    let refusal = own.and_then(|slot| order_outcome(book, slot, &[(*command).into()], &[texts]));
    refusal.expect("the id has an outcome, and version 1 is no change")
}

/// The outcome of a basket whose id has the record in this slot. `None` for a new change.
pub(super) fn order_outcome(
    book: &OrderBook<'_>,
    slot: u32,
    items: &[BasketCommand],
    texts: &[TextFields<'_>],
) -> Option<Refusal> {
    let first = &items[0];
    let conflict = Refusal::IdConflict;
    if !is_same_order(book, slot, first, texts_of(texts, 0)) {
        return Some(conflict);
    }
    let head = book.orders.head_of(slot);
    let order = book.orders.get(head);
    if !order.has_taken_units() {
        return Some(book.repeated_outcome(order));
    }
    let version = book.orders.order(head).version();
    if first.version < version {
        return Some(Refusal::OtherVersion { state: order.state(), version });
    }
    if first.version == version {
        let wanted = named_items(items.iter(), texts);
        let is_repeat = book.has_portions_for(head, &wanted);
        return Some(if is_repeat { book.earlier_outcome(order) } else { conflict });
    }
    if order.has_state(ReservationState::Confirmed) {
        return Some(book.orders.too_late(head));
    }
    if !order.has_state(ReservationState::Held) {
        return Some(book.earlier_outcome(order));
    }
    // The change is new, unless the id of its portion 1 has a record.
    let earlier = book.orders.get(book.orders.find(first.refusal_id())?);
    let is_refused = earlier.has_state(ReservationState::Refused);
    Some(if is_refused { book.earlier_outcome(earlier) } else { conflict })
}

/// The outcome of a reserve, a basket or a change that means a folded order.
pub(super) fn folded_outcome(
    book: &OrderBook<'_>,
    items: &[BasketCommand],
    texts: &[TextFields<'_>],
) -> Option<Refusal> {
    mutant!(FoldedOrderSellsAgain => return None);
    let first = &items[0];
    let head = book.orders.newest_folded(first.reserve.id)?;
    let order = book.orders.get(head);
    let later = book.orders.find(first.reserve.id).map(|slot| book.orders.get(slot));
    if order.folded_order_id() != first.reserve.id
        || order.folded_portion().is_superseded
        || later.is_some_and(|record| record.has_taken_units())
    {
        return None;
    }
    let version = book.orders.order(head).version();
    let is_owner = order.user == first.reserve.user;
    let is_same = is_owner && book.has_portions_for(head, &named_items(items.iter(), texts));
    let extras = book.orders.folded_extras(head);
    let knows_first_version = extras.first_portions > 0;
    let was_owner = knows_first_version && extras.first_user == first.reserve.user;
    let changed = Refusal::OtherVersion { state: ReservationState::Confirmed, version };
    match first.version {
        given if given == version && is_same => Some(book.orders.already_sold(head)),
        1 if knows_first_version => {
            (was_owner && may_be_first_version(book, head, items, texts)).then_some(changed)
        }
        1 => is_same.then_some(changed),
        given if given < version && (is_owner || was_owner) => Some(changed),
        given if given > version && is_owner => Some(book.orders.too_late(head)),
        _ => Some(Refusal::IdConflict),
    }
}

/// Whether a basket with this first item means the order or the tombstone in this slot.
fn is_same_order(
    book: &OrderBook<'_>,
    slot: u32,
    first: &BasketCommand,
    texts: TextFields<'_>,
) -> bool {
    let record = book.orders.get(slot);
    if record.has_state(ReservationState::Tombstone) {
        return !book.orders.belongs_to_other_text(record.id, texts.id);
    }
    let is_of_user = |slot| {
        book.orders.get(slot).user == first.reserve.user
            && is_same_name(book.orders.texts().get(slot).user, texts.user)
    };
    // After a move, the first owner can only learn that the hold has changed.
    let head = book.orders.head_of(slot);
    let is_outdated = || first.version < book.orders.order(head).version();
    record.kind() == IdUse::Reserve
        && (is_of_user(head) || (is_of_user(slot) && is_outdated()))
        && book.orders.texts().get(slot).id == texts.id
        && book.orders.link_of(slot).order().0 == record.id
}

/// Of the first version of a changed order, only the first portion and their number remain.
fn may_be_first_version(
    book: &OrderBook<'_>,
    head: u32,
    items: &[BasketCommand],
    texts: &[TextFields<'_>],
) -> bool {
    let extras = book.orders.folded_extras(head);
    let product = book.stock.get(extras.first_product.get());
    let mut units = 0;
    let mut has_others = false;
    for (number, name, quantity) in named_items(items.iter(), texts) {
        if number == product.id || (!name.is_empty() && name == product.name()) {
            units += u64::from(quantity);
        } else {
            has_others = true;
        }
    }
    let had_others = usize::from(extras.first_portions.get()) > 1 + product.components().len();
    units == u64::from(extras.first_quantity.get()) && has_others == had_others
}
