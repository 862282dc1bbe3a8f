//! What a shop tells its buyer about an outcome. The ports send these sentences to all packages.
//!
//! A sentence names a product only if the ledger knows it, because a buyer can make up other names.
//! It has no time, which only the shop can show in the buyer's zone.

use std::borrow::Cow;

use sluice_protocol::deal::Binding;
use sluice_protocol::report::{ItemReport, NumberOrText, Report, ReportStatus as Is};
use sluice_protocol::ticket::TicketFault;

pub(crate) const PAID: &str = "This order is paid already.";
pub(crate) const PAYMENT_FAILED: &str =
    "Your payment has failed, so you have no order. Please try again.";
pub(crate) const TAKEN_BACK: &str = "This order was taken back.";
pub(crate) const NOT_HELD: &str = "Your items are no longer reserved.";
pub(crate) const PAUSED: &str = "The sale is paused. Please try again later.";
pub(crate) const NOT_OPEN: &str = "The sale has not started yet.";
pub(crate) const CLOSED: &str = "The sale has ended.";
pub(crate) const UNKNOWN_PRODUCT: &str = "This item is not for sale.";

/// Gives a refusal or a sale its `message`, unless it has one, such as what staff have said about a
/// pause. Removes an opening time that is none.
pub fn for_buyer(mut report: Report) -> Report {
    if report.scheduled == Some(false) {
        report.opens_ms = None;
        report.detail = report.detail.filter(|_| report.paused.is_some());
    }
    if report.message.is_none() && (!report.is_success || report.status == Is::Sold) {
        report.message = Some(sentence(&report).into_owned());
    }
    report
}

/// Like [`for_buyer`], for a cart that wants to wait. A list has other times than its sale.
pub(crate) fn for_entrant(mut report: Report) -> Report {
    let message = match report.status {
        _ if report.failed_items.is_some() => return for_buyer(report),
        Is::Waiting => waiting_sentence(report.places_ahead.is_some()),
        Is::NotOpen => "Entries have not opened yet.",
        Is::Closed => "Entries have closed.",
        _ => return for_buyer(report),
    };
    report.closed_ms = report.closed_ms.filter(|ms| *ms > 0);
    report.message = Some(message.to_owned());
    for_buyer(report)
}

/// A cart without a place can have missed the raffle, so the sentence promises no lot.
pub(crate) fn waiting_sentence(has_place: bool) -> &'static str {
    match has_place {
        true => "You are on the waiting list. We will tell you if we have it for you.",
        false => "We have your entry. We will tell you if you win.",
    }
}

pub(crate) fn sold_sentence(returned: u64) -> &'static str {
    match returned {
        0 => "Thank you. Your order is confirmed.",
        _ => "Your order is confirmed. A part of it was taken back.",
    }
}

/// `free` is what the buyer could have of the product, and `held` what can still come back.
pub(crate) fn shortage_sentence(product: Option<&str>, free: u64, held: u64) -> String {
    let product = product.unwrap_or("this item");
    match (free, held) {
        (0, 0) => format!("Sorry, {product} is sold out."),
        (0, _) => format!("Sorry, {product} is reserved for other buyers. Please try again later."),
        (1, _) => format!("Sorry, there is not enough of {product}. Only 1 is available."),
        _ => format!("Sorry, there is not enough of {product}. Only {free} are available."),
    }
}

fn sentence(report: &Report) -> Cow<'static, str> {
    let asks_deal = causing_item(report).is_some_and(|item| item.asks_deal);
    Cow::Borrowed(match report.status {
        Is::Sold => sold_sentence(report.returned.unwrap_or(0)),
        Is::Failed => PAYMENT_FAILED,
        Is::Returned => TAKEN_BACK,
        Is::Paid | Is::Confirmed => PAID,
        Is::NotHeld | Is::Expired | Is::Cancelled => NOT_HELD,
        Is::Insufficient | Is::SoldOut => return shortage_of(report).into(),
        Is::LimitReached => return limit_sentence(report),
        Is::NotOpen if report.paused.is_some() => PAUSED,
        Is::NotOpen if asks_deal => "The deal has not started yet.",
        Is::NotOpen => NOT_OPEN,
        Is::Closed if asks_deal => "This deal is no longer offered.",
        // A cart keeps its slot, so it cannot grow while the next one sells.
        Is::Closed if report.failed_items.is_some() => {
            "This sale or time slot has ended. For a later one, please begin a new cart."
        }
        Is::Closed => CLOSED,
        Is::UnknownProduct => UNKNOWN_PRODUCT,
        Is::AlreadyWaiting => {
            return format!("Only one entry per {} is allowed.", holder_of(report)).into();
        }
        Is::ListFull => "Sorry, the waiting list is full.",
        Is::NoList => "This item has no waiting list.",
        Is::Banned => "We cannot accept this order.",
        Is::BadTicket => ticket_sentence(report, false),
        Is::Full => "We cannot take further orders right now. Please try again later.",
        Is::Limited | Is::Queueing | Is::Unavailable => {
            "We are busy. Please try again in a moment."
        }
        Is::OutcomeUnknown => "We have no answer yet. Please try again in a moment.",
        Is::Changed => "Your cart has changed in the meantime. Please check it.",
        Is::NotSold => "These items cannot be returned, or have been returned already.",
        Is::UnknownReservation | Is::Folded | Is::Unverifiable => {
            "We cannot find this order, or its time for returns is over."
        }
        Is::Sealed | Is::Retired => "We cannot take these items back. Please contact us.",
        _ => "We cannot process this request. Please contact us.",
    })
}

pub(crate) fn binding_of(item: &ItemReport) -> Option<Binding> {
    Binding::ALL.iter().copied().find(|binds| Some(binds.name()) == item.binds)
}

fn causing_item(report: &Report) -> Option<&ItemReport> {
    report.failed_items.iter().flatten().find(|item| item.status == report.status)
}

fn shortage_of(report: &Report) -> String {
    let item = causing_item(report);
    let product = item.and_then(|item| match &item.product {
        NumberOrText::Text(name) => Some(name.as_str()),
        NumberOrText::Number(_) => None,
    });
    // The number of the whole report can be that of a bundle's part.
    let free = item.and_then(|item| item.free).or(report.free).unwrap_or(0);
    let held = report.held.unwrap_or(0);
    let name = product.unwrap_or("this item");
    match item.and_then(binding_of) {
        Some(Binding::Presale) if free == 0 => {
            format!("Sorry, the presale of {name} is taken. More comes with the public sale.")
        }
        Some(Binding::Kept) if free == 0 => {
            format!("Sorry, the rest of {name} is kept for a deal.")
        }
        // The buyer of an item that does not ask may know of no deal.
        Some(Binding::Quota | Binding::SharedQuota) if item.is_some_and(|it| it.asks_deal) => {
            shortage_sentence(Some(&format!("the deal on {name}")), free, held)
        }
        _ => shortage_sentence(product, free, held),
    }
}

fn limit_sentence(report: &Report) -> Cow<'static, str> {
    if report.unpaid_holds.is_some() {
        return "You have left too many orders of this sale unpaid.".into();
    }
    if report.unpaid_cart.is_some() {
        return "You have another cart that is not paid yet. Please finish that one, or wait until it \
                expires."
            .into();
    }
    let Some(limit) = report.limit else { return "This order would exceed your limit.".into() };
    let holder = holder_of(report);
    let period = if report.renews_ms.is_some() { " in this period" } else { "" };
    format!("This order would exceed the limit of {limit} per {holder}{period}.").into()
}

fn holder_of(report: &Report) -> &str {
    report.key_name.as_deref().filter(|kind| *kind != "user").unwrap_or("customer")
}

/// Whether a new ticket can end this refusal. Otherwise a room would only send its buyer back.
pub(crate) fn needs_new_ticket(report: &Report) -> bool {
    use TicketFault::{BadSignature, Expired, Missing, NotAdmitted, UnknownKey};
    matches!(fault_of(report), Missing | Expired | NotAdmitted | UnknownKey | BadSignature)
}

/// The ticket of an earlier draw has a bad signature, so no sentence accuses the buyer.
pub(crate) fn ticket_sentence(report: &Report, has_room: bool) -> &'static str {
    use TicketFault as Fault;
    match (fault_of(report), has_room) {
        (Fault::Missing, true) => {
            "You need a turn to add these items. Please go to the waiting room."
        }
        (Fault::Missing | Fault::WrongSale, _) => {
            "You need to be admitted first. Please start on the page of the sale."
        }
        (Fault::Expired | Fault::NotAdmitted | Fault::UnknownKey | Fault::BadSignature, true) => {
            "Your admission is no longer valid. To add these items, please go to the waiting room."
        }
        (Fault::Expired | Fault::NotAdmitted | Fault::UnknownKey, false) => {
            "Your admission is no longer valid. Please start again on the page of the sale."
        }
        (Fault::Malformed | Fault::BadSignature, _) => {
            "We cannot verify your admission. Please contact us."
        }
        (Fault::WrongUser, _) => "Your admission belongs to another account.",
        (Fault::WrongReservation, true) => {
            "Your turn belongs to another cart. Please go on with that one."
        }
        (Fault::WrongReservation, false) => "Your admission was used for another order.",
        (Fault::TooEarly, _) => "It is not your turn yet.",
        (Fault::TooManyUnits, _) => {
            "Your turn does not cover all of these items. Please choose fewer or others."
        }
    }
}

fn fault_of(report: &Report) -> TicketFault {
    let mut faults = TicketFault::ALL.iter().copied();
    faults.find(|fault| Some(fault.name()) == report.fault).unwrap_or(TicketFault::Malformed)
}
