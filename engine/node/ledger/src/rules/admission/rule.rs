//! The checks of admission, in the order of "Order of the checks" in `docs/internals/protocol.md`.
//!
//! Nothing here changes anything, or allocates. The functions are inlined into each caller, so a
//! net thread pays for no check whose facts its view lacks.

use std::iter::{self, Empty};

use sluice_protocol::response::LedgerPosition;
use sluice_protocol::schedule::NOT_SCHEDULED;
use sluice_protocol::ticket::TicketFault;

use crate::state::catalogue::{ProductState, is_of_drop};
use crate::views::demand::{CartDemand, ProductDemand, WantedComponent, free_units};
use crate::vocabulary::outcome::{Refusal, check_limit};

/// The components of a product that is no bundle.
pub const NO_COMPONENTS: Empty<WantedComponent<'static>> = iter::empty();

/// The state as the request of one user meets it.
///
/// A view that does not know a fact must answer in favour of the user. Then it refuses nobody whom
/// the ledger would admit, and the ledger makes the check later.
pub trait AdmissionView {
    /// The position at which the view is true.
    fn position(&self) -> LedgerPosition;

    /// The time that counts for an opening. It is ahead of the position's time if the log entry of
    /// the request would move ledger time forward.
    fn clock_ms(&self) -> u64;

    /// The refusal `Banned`, if the user or a key has a ban.
    fn ban(&self) -> Option<Refusal>;

    /// Why the room of the item's sale has no ticket of the user for its `ticket_units`.
    fn line_fault(&self, item: &ProductDemand) -> Option<TicketFault>;

    /// Whether the request needs free units of this product that a room has promised to others.
    fn takes_promised_units(&self, part: &ProductDemand) -> bool;

    /// The held and sold units that the user has of this product.
    fn product_units(&self, part: &ProductDemand) -> u64;

    /// The units of the user that count towards the limit of this product's sale.
    fn sale_units(&self, part: &ProductDemand) -> u64;

    /// The answer if a key of the request would have too many units of this product's sale, or the
    /// user too many unpaid holds.
    fn key_refusal(&self, part: &ProductDemand) -> Option<Refusal>;
}

/// Decides one ordered product.
///
/// # Errors
/// The first reason for which the user may not have the units.
#[inline(always)]
pub fn check_item<'a>(
    view: &impl AdmissionView,
    item: &ProductDemand,
    components: impl Iterator<Item = WantedComponent<'a>> + Clone,
) -> Result<(), Refusal> {
    let at = view.position();
    let offer = item.offer.as_ref().ok_or(Refusal::UnknownProduct)?;
    if components.clone().any(|(source, _)| source.offer.is_none()) {
        return Err(Refusal::UnknownProduct);
    }
    if let Some(banned) = view.ban() {
        return Err(banned);
    }
    if item.asks_deal && !is_of_drop(item.round) {
        return Err(Refusal::Closed { closes_ms: 0 });
    }
    if item.needs_ticket()
        && let Some(fault) = item.ticket.fault(offer.requires_ticket)
    {
        return Err(Refusal::BadTicket { fault });
    }
    let schedule = offer.state.schedule();
    if item.orders_more() && (offer.is_retired || schedule.has_closed(at.time_ms)) {
        return Err(Refusal::Closed { closes_ms: offer.state.closes_ms });
    }
    if item.orders_more() && offer.is_paused {
        return Err(Refusal::Paused);
    }
    if item.orders_more() && !schedule.has_opened(view.clock_ms()) {
        return Err(Refusal::NotOpen { opens_ms: offer.state.opens_ms });
    }
    if let Some((source, _)) = components.clone().find(|(source, _)| is_foreign(source, item)) {
        let ends_ms = source.known_offer().state.schedule().closing_ms();
        let ends_ms = ends_ms.filter(|ends_ms| *ends_ms > at.time_ms).unwrap_or(NOT_SCHEDULED);
        return Err(Refusal::NotOpen { opens_ms: ends_ms });
    }
    if item.needs_ticket()
        && let Some(fault) = view.line_fault(item)
    {
        return Err(Refusal::BadTicket { fault });
    }
    if view.takes_promised_units(item)
        || components.clone().any(|(source, _)| view.takes_promised_units(source))
    {
        return Err(Refusal::UnitsPromised);
    }
    check_units(view, item, components)
}

/// Whether a bundle would take further units from a round to which it does not belong.
#[inline(always)]
fn is_foreign(source: &ProductDemand, bundle: &ProductDemand) -> bool {
    source.scope().excludes(bundle.scope()) && bundle.orders_more()
}

/// Decides each ordered product of a basket, and stores the refusals in the demand.
///
/// # Errors
/// The refusal `Banned`, which concerns the whole basket.
#[inline]
pub fn check_basket(view: &impl AdmissionView, demand: &mut CartDemand) -> Result<(), Refusal> {
    for nth in 0..demand.ordered().len() {
        let refusal = check_item(view, &demand.products[nth], demand.components_of(nth)).err();
        if let Some(banned @ Refusal::Banned { .. }) = refusal {
            return Err(banned);
        }
        demand.products[nth].refusal = refusal;
    }
    Ok(())
}

/// The last checks of [`check_item`], for known products. A late confirm makes only these, because
/// its hold has passed the others.
#[inline(always)]
pub(crate) fn check_units<'a>(
    view: &impl AdmissionView,
    item: &ProductDemand,
    components: impl Iterator<Item = WantedComponent<'a>> + Clone,
) -> Result<(), Refusal> {
    check_limits(view, item)?;
    for (nth, (source, _)) in components.clone().enumerate() {
        check_limits(view, source).map_err(|refusal| refusal.of_component(nth))?;
    }
    if item.lacks_units() {
        return Err(shortage(item, free_units(item, components)));
    }
    for (nth, (source, _)) in components.clone().enumerate() {
        if source.lacks_units() {
            return Err(shortage(source, free_units(item, components)).of_component(nth));
        }
    }
    Ok(())
}

/// Checks each limit that covers an ordered product or a component.
#[inline(always)]
fn check_limits(view: &impl AdmissionView, part: &ProductDemand) -> Result<(), Refusal> {
    let offer = part.known_offer();
    let growth = part.user_growth();
    check_limit(offer.state.per_user_limit, growth, || view.product_units(part))?;
    check_limit(offer.sale_limit, part.sale_growth, || view.sale_units(part))?;
    view.key_refusal(part).map_or(Ok(()), Err)
}

/// The answer for an item of which `part` lacks units. `free` is the most that it could have.
#[inline(always)]
fn shortage(part: &ProductDemand, free: Option<u64>) -> Refusal {
    let state = part.known_offer().state;
    let free = free.expect("a product that lacks units is not unlimited");
    // Units that are too few for one item can still be sold otherwise, so they are not sold out.
    let sealed = state.sealed && state.free == 0;
    ProductState { free, sealed, ..state }.shortage()
}
