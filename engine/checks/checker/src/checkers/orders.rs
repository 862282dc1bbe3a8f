//! Invariant 22: the lines of an order change together, a change leaves a hold of a higher version,
//! and no more units of a line come back than it has sold.
//!
//! This checker reads only the events, as an order system does. So it also finds an error that the
//! ledger and the model share.

use std::collections::BTreeMap;

use sluice_model::violation::Violation;
use sluice_protocol::Texts;
use sluice_protocol::basket::{OrderLink, REASON_CHANGED, line_id};
use sluice_protocol::event::{Event, EventKind};

use super::setup::violation;

/// Checks the whole stream.
///
/// # Errors
/// [`Violation`]
pub fn check_events<'a>(events: impl Iterator<Item = &'a (Event, Texts)>) -> Result<(), Violation> {
    let linked = |(event, texts): &'a (Event, Texts)| {
        let alone = OrderLink::new(event.id, 1, 1, 1, false);
        (event, texts.fields().link().map_or(alone, |(link, _)| link))
    };
    let (mut events, mut sold) = (events.map(linked).peekable(), BTreeMap::new());
    while let Some(&(first, link)) = events.peek() {
        let step = |event: &Event, it: &OrderLink| {
            (event.kind, event.index, event.user, it.order(), it.version(), it.lines())
        };
        for line in 1..=link.lines().max(1) {
            let next = events
                .next_if(|(event, it)| step(event, it) == step(first, &link) && it.line() == line);
            let Some((event, _)) = next else {
                return violation!("orders", "line {line} is missing beside {first:?}, {link:?}");
            };
            if event.kind == EventKind::Confirmed {
                sold.insert(event.id, event.quantity);
            } else if let Some(units) = event.returned().filter(|units| units.order_line != 0) {
                match sold.get_mut(&line_id(link.order(), link.version(), units.order_line)) {
                    Some(left) if *left >= event.quantity => *left -= event.quantity,
                    left => return violation!("orders", "{event:?} exceeds {left:?} sold units"),
                }
            }
        }
        let has_successor = events.peek().is_some_and(|(event, next)| {
            (event.kind, next.order()) == (EventKind::Reserved, link.order())
                && next.version() > link.version()
        });
        if (first.kind, first.detail) == (EventKind::Cancelled, REASON_CHANGED.into())
            && !has_successor
        {
            return violation!("orders", "no higher version follows {first:?}, {link:?}");
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use sluice_protocol::event::{Event, EventKind};
    use sluice_protocol::text::TextFields;
    use sluice_protocol::{ProductId, ReservationId, UserId};

    use super::*;

    /// The events of both lines of an order.
    fn step(kind: EventKind, version: u16) -> [(Event, Texts); 2] {
        [1, 2].map(|line| {
            let (order, mut link) = (ReservationId(7), Vec::new());
            OrderLink::new(order, version, line, 2, false).write(&[], &mut link);
            let is_return = kind == EventKind::Returned;
            let view = Event {
                sequence: 0,
                index: 1,
                time_ms: 1,
                kind: EventKind::Reserved,
                product: ProductId(line.into()),
                user: UserId(1),
                quantity: 1,
                id: line_id(order, version, line),
                detail: if is_return { u64::from(line) << 16 } else { REASON_CHANGED.into() },
            };
            (Event { kind, ..view }, TextFields { order: &link, ..TextFields::NONE }.into())
        })
    }

    #[test]
    fn half_a_basket_a_lost_hold_and_a_second_return_are_found() {
        use EventKind::{Cancelled, Confirmed, Reserved, Returned};
        let steps = [(Reserved, 1), (Cancelled, 1), (Reserved, 3), (Confirmed, 3), (Returned, 3)];
        let events = steps.map(|(kind, version)| step(kind, version)).concat();
        check_events(events.iter()).unwrap();
        for lost in 0..events.len() {
            assert!(check_events(events[..lost].iter().chain(&events[lost + 1..])).is_err());
        }
        assert!(check_events(events[..4].iter().chain(&events[..2])).is_err());
        assert!(check_events(events.iter().chain(&events[8..])).is_err());
    }
}
