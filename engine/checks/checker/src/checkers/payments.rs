//! Invariant 24: each payment has one final answer, each cart keeps one payment, a payment buys the
//! goods of its reference, and no reference is issued twice. No entry of a list gets two offers.
//!
//! This checker reads only what a shop sees: its calls, and the events. So it also finds an error
//! that the ledger and the model share. Deliberately not here: payments that staff settle anew.

use std::collections::{BTreeMap, HashMap, HashSet};

use sluice_model::history::{RecordedCall, RecordedRequest};
use sluice_model::violation::Violation;
use sluice_model::waits::open_waits;
use sluice_protocol::event::{Event, EventKind};
use sluice_protocol::payment::Reference;
use sluice_protocol::{ProductId, ReservationId, ReservationState, Status, Texts};

use super::setup::violation;

/// The ordered units of each product, by its name or else its number.
#[derive(Debug, Default, PartialEq)]
struct OrderedGoods(BTreeMap<String, u64>);

/// What the events say.
#[derive(Default)]
struct PaymentBooks {
    /// The goods of each reference, and the time at which it was issued.
    issued: HashMap<Reference, (OrderedGoods, u64)>,
    /// The end of each payment of a cart, with the sequence of its event.
    ends: BTreeMap<(ReservationId, String), (ReservationState, u64)>,
    /// The earliest time at which each cart can be held again after its last sale.
    opens_ms: BTreeMap<ReservationId, u64>,
    /// The payments that a client has reported as failed.
    failures: HashSet<(Reference, Vec<u8>)>,
}

/// Checks a whole run. A paid cart must stay closed at least for `retention_ms`, unless its payment
/// fails. Returns the number of references and payments.
///
/// # Errors
/// [`Violation`]
pub fn check_run(
    calls: &[RecordedCall],
    events: &[(Event, Texts)],
    retention_ms: u64,
) -> Result<u64, Violation> {
    if let Err(what) = open_waits(events) {
        return violation!("payments", "{what}");
    }
    let failures = calls.iter().filter_map(|call| match call.request {
        RecordedRequest::ReturnPurchase(.., paid) => {
            Some((paid, call.texts.fields().note.to_vec()))
        }
        _ => None,
    });
    let mut books = PaymentBooks { failures: failures.collect(), ..PaymentBooks::default() };
    for lines in events.chunk_by(|_, (_, next)| next.order().is_some_and(|it| it.line > 1)) {
        books.add_step(lines, retention_ms)?;
    }
    calls.iter().try_for_each(|call| books.check_call(call))?;
    Ok((books.issued.len() + books.ends.len()) as u64)
}

impl OrderedGoods {
    fn add(&mut self, product: ProductId, texts: &Texts, units: u64) {
        let name = texts.product().map_or(product.to_string(), str::to_owned);
        *self.0.entry(name).or_default() += units;
    }
}

impl PaymentBooks {
    /// Adds the events of all lines of one order.
    fn add_step(&mut self, lines: &[(Event, Texts)], retention_ms: u64) -> Result<(), Violation> {
        let (first, texts) = &lines[0];
        if let Some(refund) = first.refund_due(texts) {
            return self.add_end(
                refund.reference,
                &refund.payment,
                ReservationState::Cancelled,
                first,
            );
        }
        let Some(reference) = texts.reference() else { return Ok(()) };
        let mut goods = OrderedGoods::default();
        for (event, texts) in lines.iter().filter(|it| it.1.order().is_none_or(|it| !it.is_drawn)) {
            goods.add(event.product, texts, event.quantity);
        }
        if first.kind == EventKind::Reserved {
            return match self.issued.insert(reference, (goods, first.time_ms)) {
                Some(_) => violation!("payments", "{reference:?} is issued twice: {first:?}"),
                None => Ok(()),
            };
        }
        if first.kind != EventKind::Confirmed {
            return Ok(());
        }
        // An exchange or a transfer has the payment of the order that it replaces.
        if first.part_of().is_some() {
            return match self.opens_ms.contains_key(&reference.cart()) {
                true => Ok(()),
                false => violation!("payments", "{first:?} replaces the unpaid {reference:?}"),
            };
        }
        let Some((_, issued_ms)) = self.issued.get(&reference).filter(|it| it.0 == goods) else {
            return violation!("payments", "{reference:?} buys other goods: {goods:?}");
        };
        let has_failed =
            texts.payment().is_some_and(|id| self.failures.contains(&(reference, id.into())));
        let opens_ms = first.time_ms + if has_failed { 0 } else { retention_ms };
        if self.opens_ms.insert(reference.cart(), opens_ms).is_some_and(|ms| *issued_ms < ms) {
            return violation!("payments", "the cart of {reference:?} is sold twice: {first:?}");
        }
        texts
            .payment()
            .map_or(Ok(()), |id| self.add_end(reference, id, ReservationState::Confirmed, first))
    }

    fn add_end(
        &mut self,
        reference: Reference,
        payment: &str,
        state: ReservationState,
        event: &Event,
    ) -> Result<(), Violation> {
        match self.ends.insert((reference.cart(), payment.to_owned()), (state, event.sequence)) {
            Some(end) => violation!("payments", "{payment} ends twice: {end:?}, and {event:?}"),
            None => Ok(()),
        }
    }

    fn check_call(&self, call: &RecordedCall) -> Result<(), Violation> {
        let Some(answer) = call.reply.as_ref().and_then(|it| it.1.answer()) else { return Ok(()) };
        match call.request {
            RecordedRequest::Hold(hold)
                if matches!(answer.status(), Some(Status::Reserved | Status::Already)) =>
            {
                let Some(reference) = answer.reference_in(hold.id) else {
                    return Ok(());
                };
                let mut goods = OrderedGoods::default();
                for (item, texts) in hold.items.iter().zip(call.item_texts()) {
                    goods.add(item.product, &texts, item.quantity.into());
                }
                if self.issued.get(&reference).is_none_or(|it| it.0 != goods) {
                    return violation!("payments", "{reference:?} is not issued for {goods:?}");
                }
            }
            RecordedRequest::Settle(item) if answer.state() != ReservationState::None => {
                let payment = String::from_utf8_lossy(call.texts.fields().note).into_owned();
                let end = self.ends.get(&(item.reference.cart(), payment));
                if end != Some(&(answer.state(), answer.sequence())) {
                    return violation!("payments", "the events say {end:?} about {call:?}");
                }
            }
            _ => {}
        }
        Ok(())
    }
}
