//! Invariant 2: no product is oversold. Three independent sources are checked: the counters of a
//! ledger, its individual reservations, and the replies to the clients. The events show that no
//! unit beyond a count is sold.

use std::collections::{BTreeMap, BTreeSet};

use sluice_core::ledger::Ledger;
use sluice_model::history::{RecordedCall, RecordedRequest};
use sluice_model::violation::Violation;
use sluice_protocol::event::{Event, EventKind};
use sluice_protocol::response::ProductView;
use sluice_protocol::{ProductId, ReservationId, ReservationState, Status};

use super::setup::violation;
use super::sold_carts::sold_items;

/// The units of a product according to the requests and replies of clients.
#[derive(Debug, Default)]
struct ClientSideTotals {
    /// The highest stock with which the product can have been created.
    initial_max: u64,
    /// Units of all restocks and counts that may have been executed. One that was sent before the
    /// product was created can be executed after it.
    restocked: u64,
    /// The units that clients know to be sold.
    sold: u64,
    /// Whether the product is unlimited, so that it cannot be oversold.
    is_unlimited: bool,
}

/// Checks products, reservations and replies for oversold units.
#[derive(Debug, Default)]
pub struct OversellChecker {
    /// The number of checked products and reservations.
    pub checks: u64,
}

impl OversellChecker {
    /// Checks one product. `view` is what the node's ledger returns after the entry `index`.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_product(
        &mut self,
        node: u64,
        index: u64,
        view: &ProductView,
    ) -> Result<(), Violation> {
        self.checks += 1;
        let taken = view.held.checked_add(view.sold);
        if view.terms.unlimited || taken.is_some_and(|taken| taken <= view.stock) {
            return Ok(());
        }
        violation!(
            "oversell",
            "node {node}, index {index}: held and sold units exceed the stock: {view:?}"
        )
    }

    /// Adds up the reservations of a ledger and compares them with its counters.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_reservations(&mut self, node: u64, ledger: &Ledger) -> Result<(), Violation> {
        let mut ids = Vec::new();
        ledger.known_ids().for_each(|id| ids.push(id));
        let mut counted: BTreeMap<u64, (u64, u64)> = BTreeMap::new();
        for (state, view) in ids.into_iter().filter_map(|id| ledger.reservation(id)) {
            self.checks += 1;
            let (held, sold) = counted.entry(view.product.0).or_default();
            match state {
                ReservationState::Held => *held += u64::from(view.quantity),
                ReservationState::Confirmed => *sold += u64::from(view.quantity),
                _ => {}
            }
        }
        for view in ledger.products_from(ProductId(0)) {
            let (held, sold) = counted.remove(&view.product.0).unwrap_or_default();
            let sold = sold + ledger.folded(view.product).units;
            let [returned, ..] = ledger.product_reply(view).answer.numbers();
            // The counter `held` still includes holds whose deadline has passed, until they are
            // swept.
            if sold != view.sold + returned || held > view.held {
                return violation!(
                    "oversell",
                    "node {node}, index {}: the reservations have {held} held and {sold} \
                     sold units, the counters are {view:?}",
                    ledger.index()
                );
            }
        }
        Ok(())
    }

    /// Checks that from the moment of a count until the next count, a product sells at most the
    /// counted units and those of its restocks. Sales that precede the count in the log cannot be
    /// undone, so they only use units up. `events` is the whole stream.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_counts(&mut self, events: &[Event]) -> Result<(), Violation> {
        let counts = events.iter().filter(|event| event.kind == EventKind::Counted);
        let count_events: BTreeSet<_> = counts.clone().map(|it| (it.id, it.index)).collect();
        let added_units = |event: &Event| match event.kind {
            EventKind::Confirmed => -i128::from(event.quantity),
            EventKind::Restocked if !count_events.contains(&(event.id, event.index)) => {
                event.quantity.into()
            }
            _ => 0,
        };
        for count in counts {
            self.checks += 1;
            let own = events.iter().filter(|event| event.product == count.product);
            let (earlier, later): (Vec<&Event>, Vec<_>) =
                own.partition(|it| it.sequence <= count.sequence);
            let since_moment = earlier.into_iter().filter(|event| event.time_ms > count.detail);
            let mut units =
                (i128::from(count.quantity) + since_moment.map(added_units).sum::<i128>()).max(0);
            for event in later.into_iter().take_while(|event| event.kind != EventKind::Counted) {
                units += added_units(event);
                if units < 0 {
                    return violation!("oversell", "{event:?} sells units beyond {count:?}");
                }
            }
        }
        Ok(())
    }

    /// Compares the units that replies report as sold with the stock that the clients may have
    /// added.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_replies(&mut self, calls: &[RecordedCall]) -> Result<(), Violation> {
        let mut totals: BTreeMap<u64, ClientSideTotals> = BTreeMap::new();
        let mut counted_restocks = BTreeSet::new();
        for call in calls {
            let status = call.reply.as_ref().and_then(|(_, reply)| reply.answer()?.status());
            match &call.request {
                RecordedRequest::PutProduct(item) => {
                    let product = totals.entry(item.product().0).or_default();
                    product.initial_max = product.initial_max.max(item.stock().unwrap_or(0));
                    product.is_unlimited |= item.terms().unlimited;
                }
                RecordedRequest::SetStock(item) => {
                    totals.entry(item.product().0).or_default().restocked += item.stock();
                }
                // If clients sent different quantities with the same id, each quantity is added
                // once, because any of them may have been the executed one.
                request => {
                    if let Some(change @ (_, product, units)) = added_units(request, status)
                        && counted_restocks.insert(change)
                    {
                        totals.entry(product.0).or_default().restocked += u64::from(units);
                    }
                }
            }
        }
        for (_, item) in sold_items(calls) {
            totals.entry(item.product.0).or_default().sold += u64::from(item.quantity);
        }
        for (product, totals) in totals {
            self.checks += 1;
            let stock_max = totals.initial_max + totals.restocked;
            if !totals.is_unlimited && totals.sold > stock_max {
                return violation!(
                    "oversell",
                    "clients know of {} sold units of product {product}, but can have added at most {}",
                    totals.sold,
                    stock_max
                );
            }
        }
        Ok(())
    }
}

/// The id, the product and the most units that a request may have added.
fn added_units(
    request: &RecordedRequest,
    status: Option<Status>,
) -> Option<(ReservationId, ProductId, u32)> {
    match request {
        RecordedRequest::Restock(item) if !is_refusal(status) => {
            Some((item.id(), item.product(), item.quantity()))
        }
        // An order of a lost cluster gets its units even if the stock lacks them.
        RecordedRequest::TakeOver(item) if !is_refusal(status) => {
            Some((item.id(), item.product(), item.quantity()))
        }
        RecordedRequest::Deliver(item) => Some((item.delivery(), item.product(), item.quantity())),
        RecordedRequest::SetCount(item) => Some((item.id(), item.product(), item.units())),
        _ => None,
    }
}

/// Whether the status is a refusal. The protocol reserves the numbers 16 to 47 for refusals.
fn is_refusal(status: Option<Status>) -> bool {
    status.is_some_and(|status| (16..48).contains(&(status as u8)))
}
