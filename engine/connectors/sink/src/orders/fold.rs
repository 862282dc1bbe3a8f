//! Merges the events of a batch into one [`Order`] for each reservation. This is a fold in the
//! sense of `Iterator::fold`, and is not related to the ledger's folding of old reservations.
//!
//! The event with the highest sequence determines the state. An earlier event only adds the
//! deadline and the reservation time, even if it arrives later. So the result does not depend on
//! how the events are divided into batches, and a redriven dead letter cannot overwrite a newer
//! state. The table merges these orders with its rows by the same rule.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::collections::hash_map::Entry;

use sluice_client::statement::StatementReturn;
use sluice_client::{Event, EventKind, ReservationId, Texts, TraceParent};
use sluice_protocol::door::is_seat;

use super::row::{Order, OrderState, link_of};

/// Returns the order with the fields that this event contains. `None` if the event changes the
/// state of no reservation.
fn order_from_event(event: &Event) -> Option<Order> {
    let state = match event.kind {
        EventKind::Reserved => OrderState::Held,
        EventKind::Confirmed => OrderState::Sold,
        EventKind::Cancelled => OrderState::Cancelled,
        EventKind::Expired => OrderState::Expired,
        _ => return None,
    };
    let is_reserve_event = state == OrderState::Held;
    Some(Order {
        reservation: event.id,
        product: event.product,
        user: event.user,
        quantity: event.quantity,
        state,
        reason: match state {
            OrderState::Cancelled => Some(event.detail),
            _ => event.part_of().map(|kind| kind.reason().into()),
        },
        deadline_ms: is_reserve_event.then_some(event.detail),
        sequence: event.sequence,
        reserved_ms: is_reserve_event.then_some(event.time_ms),
        updated_ms: event.time_ms,
    })
}

/// Merges two versions of the same order.
fn merge(left: &Order, right: &Order) -> Order {
    let (newer, older) =
        if left.sequence >= right.sequence { (left, right) } else { (right, left) };
    Order {
        deadline_ms: newer.deadline_ms.or(older.deadline_ms),
        reserved_ms: newer.reserved_ms.or(older.reserved_ms),
        ..*newer
    }
}

/// Returns one order for each reservation in these events. They must be
/// [without reuse](super::reuse::runs_without_reuse).
pub fn fold_events(events: &[Event]) -> Vec<Order> {
    let mut orders: Vec<Order> = Vec::with_capacity(events.len());
    let mut order_indexes = HashMap::with_capacity(events.len());
    for order in events.iter().filter_map(order_from_event) {
        match order_indexes.entry(order.reservation) {
            Entry::Occupied(slot) => {
                let existing: &mut Order = &mut orders[*slot.get()];
                *existing = merge(existing, &order);
            }
            Entry::Vacant(slot) => {
                slot.insert(orders.len());
                orders.push(order);
            }
        }
    }
    orders
}

/// Returns one order for each hold that these events extend, with its last deadline. An extension
/// does not name the event that made the hold, so the sequence is 0 and the reservation time is
/// missing.
pub fn fold_extensions(events: &[Event]) -> Vec<Order> {
    let mut extensions: Vec<_> =
        events.iter().filter(|event| event.kind == EventKind::Extended).collect();
    extensions.sort_unstable_by_key(|event| (event.id, Reverse(event.sequence)));
    extensions.dedup_by_key(|event| event.id);
    let hold = |event: &Event| order_from_event(&Event { kind: EventKind::Reserved, ..*event });
    let holds = extensions.into_iter().filter_map(hold);
    holds.map(|hold| Order { sequence: 0, reserved_ms: None, ..hold }).collect()
}

/// Orders with their texts.
pub type NamedOrders = Vec<(Order, Texts)>;

/// The results of [`fold_events`] and of [`fold_extensions`], with their texts. The seat of a
/// door's visitor is no order, unless somebody sells it.
pub fn fold_rows(named: &[(Event, &Texts)]) -> (NamedOrders, NamedOrders) {
    let orders = named
        .iter()
        .filter(|(it, texts)| it.kind == EventKind::Confirmed || !is_seat(texts.fields()));
    let events: Vec<_> = orders.map(|(event, _)| *event).collect();
    let texts = fold_texts(named);
    let row =
        |order: Order| (order, texts.get(&order.reservation).copied().cloned().unwrap_or_default());
    let rows = |orders: Vec<Order>| orders.into_iter().map(row).collect();
    (rows(fold_events(&events)), rows(fold_extensions(&events)))
}

/// The texts of the last event of each reservation. Empty if no event of a user has a text.
fn fold_texts<'a>(events: &[(Event, &'a Texts)]) -> HashMap<ReservationId, &'a Texts> {
    let mut own: Vec<_> = events.iter().filter(|(event, _)| event.kind.has_user()).collect();
    if own.iter().all(|(_, texts)| texts.fields().without_trace().is_empty()) {
        return HashMap::new();
    }
    // A return can have the id of a forgotten reservation, whose texts must win.
    own.sort_by_key(|(event, _)| (event.kind != EventKind::Returned, event.sequence));
    own.into_iter().map(|(event, texts)| (event.id, *texts)).collect()
}

/// The trace of the request that made each reservation, if it had one.
pub fn fold_traces(events: &[(Event, &Texts)]) -> HashMap<ReservationId, TraceParent> {
    let reserved = events.iter().filter(|(event, _)| event.kind == EventKind::Reserved);
    reserved.filter_map(|(event, texts)| Some((event.id, texts.traceparent()?))).collect()
}

/// The items of the returns among these events.
pub fn returned_items(events: &[(Event, &Texts)]) -> Vec<StatementReturn> {
    let linked = events.iter().filter(|(_, texts)| link_of(texts).is_some());
    linked.filter_map(|(event, texts)| StatementReturn::from_event(event, texts)).collect()
}

#[cfg(test)]
mod tests {
    use sluice_client::{Event, ProductId, ReservationId, UserId};

    use super::*;

    fn event(sequence: u64, kind: EventKind, id: u128, detail: u64) -> Event {
        Event {
            sequence,
            index: sequence,
            time_ms: 1_000 + sequence,
            kind,
            product: ProductId(u64::MAX),
            user: UserId(u64::MAX - 1),
            quantity: 2,
            id: ReservationId(id),
            detail,
        }
    }

    #[test]
    fn each_kind_of_event_leads_to_the_expected_state() {
        let rows = [
            (EventKind::Reserved, Some((OrderState::Held, None, Some(9)))),
            (EventKind::Confirmed, Some((OrderState::Sold, None, None))),
            (EventKind::Cancelled, Some((OrderState::Cancelled, Some(9), None))),
            (EventKind::Expired, Some((OrderState::Expired, None, None))),
            (EventKind::Restocked, None),
            (EventKind::WrittenOff, None),
            (EventKind::TermsChanged, None),
            (EventKind::Sealed, None),
            (EventKind::Retired, None),
            (EventKind::Joined, None),
        ];
        assert_eq!(rows.len(), EventKind::Joined as usize);
        for (kind, expected) in rows {
            let orders = fold_events(&[event(5, kind, 1, 9)]);
            let got = orders.first().map(|order| (order.state, order.reason, order.deadline_ms));
            assert_eq!(got, expected, "{kind:?}");
        }
    }

    #[test]
    fn the_last_event_determines_the_state_and_fields_of_earlier_events_remain() {
        let reserved = event(3, EventKind::Reserved, 1, 60_000);
        let expired = event(7, EventKind::Expired, 1, 0);
        let confirmed = event(9, EventKind::Confirmed, 1, 0);
        let other = event(8, EventKind::Reserved, u128::MAX, u64::MAX);
        let [first, second] = fold_events(&[reserved, expired, other, confirmed])[..] else {
            panic!("expected two orders")
        };
        assert_eq!((first.state, first.sequence, first.updated_ms), (OrderState::Sold, 9, 1_009));
        assert_eq!((first.deadline_ms, first.reserved_ms), (Some(60_000), Some(1_003)));
        assert_eq!(
            (second.reservation, second.state),
            (ReservationId(u128::MAX), OrderState::Held)
        );
        assert_eq!(second.deadline_ms, Some(u64::MAX));
    }

    #[test]
    fn an_earlier_event_that_arrives_later_only_fills_in_empty_fields() {
        let reserved = event(3, EventKind::Reserved, 1, 60_000);
        let cancelled = event(4, EventKind::Cancelled, 1, 77);
        assert_eq!(fold_events(&[cancelled, reserved]), fold_events(&[reserved, cancelled]));
        assert_eq!(fold_events(&[cancelled, reserved])[0].reason, Some(77));
    }

    #[test]
    fn extensions_change_no_state_and_the_last_one_of_each_hold_counts() {
        let extended =
            |sequence, id, deadline_ms| event(sequence, EventKind::Extended, id, deadline_ms);
        let reserved = event(3, EventKind::Reserved, 1, 60);
        let events = [reserved, extended(4, 1, 70), extended(5, 2, 75), extended(6, 1, 80)];
        assert_eq!(fold_events(&events), fold_events(&[reserved]));
        let deadline = |order: &Order| (order.reservation.0, order.deadline_ms, order.sequence);
        let deadlines: Vec<_> = fold_extensions(&events).iter().map(deadline).collect();
        assert_eq!(deadlines, [(1, Some(80), 0), (2, Some(75), 0)]);
    }

    #[test]
    fn the_reason_of_a_cancellation_is_removed_when_the_state_changes() {
        let cancelled = event(4, EventKind::Cancelled, 1, 77);
        let confirmed = event(5, EventKind::Confirmed, 1, 0);
        assert_eq!(fold_events(&[cancelled, confirmed])[0].reason, None);
    }
}
