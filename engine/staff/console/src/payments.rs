//! The payments that have bought nothing: the refunds in the index, and those that staff must
//! decide.

use std::time::{Duration, Instant};

use serde::de::IgnoredAny;
use sluice_client::{Reference, UserId};
use sluice_server::ops::payments::UndecidedPayments;
use sluice_support::{SupportWords, ToldPayment};

use crate::desk::StaffDesk;
use crate::error::ConsoleResult;

/// A page tells this many refunds, the newest first. Only a bug gives one cart more.
const TOLD_MAX: usize = 50;

/// The index reads new events twice a second, but lags during a rush.
const INDEX_WAIT: Duration = Duration::from_secs(2);
const INDEX_POLL: Duration = Duration::from_millis(20);

pub(crate) async fn unknown(
    desk: &StaffDesk<'_>,
    _: IgnoredAny,
) -> ConsoleResult<UndecidedPayments> {
    Ok(UndecidedPayments::of(desk.published))
}

/// Tells those that `is_wanted` chooses by their reference, their id and the user of their hold.
pub(crate) fn tell_unsold(
    desk: &StaffDesk<'_>,
    words: &SupportWords<'_>,
    is_wanted: impl Fn(Reference, &str, Option<UserId>) -> bool,
) -> Vec<ToldPayment> {
    let mut told = Vec::new();
    if let Some(index) = desk.index {
        let refunds = index.refunds();
        let wanted = refunds.iter().rev().filter(|refund| {
            is_wanted(refund.reference, &refund.payment, refund.hold.as_ref().map(|it| it.user))
        });
        told.extend(wanted.take(TOLD_MAX).map(|refund| ToldPayment::of_refund(refund, words)));
    }
    for unknown in desk.published.unknown_payments.load_full().iter() {
        let reference = unknown.reference();
        let id = String::from_utf8_lossy(unknown.id());
        if is_wanted(reference, &id, None) {
            told.push(ToldPayment::of_unknown(reference, id.into(), unknown.since_ms(), words));
        }
    }
    told
}

/// Waits briefly until the index has all that has happened. Returns why it can lack refunds.
pub(crate) async fn gap_in_refunds(desk: &StaffDesk<'_>) -> ConsoleResult<Option<&'static str>> {
    let Some(index) = desk.index else {
        return Ok(Some("The index of this node is switched off, so refunds are not listed."));
    };
    let last = desk.client.stream_bounds().await?.last;
    let started = Instant::now();
    while !index.names().has_reached(last) {
        if started.elapsed() > INDEX_WAIT {
            return Ok(Some("The newest refunds can be missing. Try again in a moment."));
        }
        tokio::time::sleep(INDEX_POLL).await;
    }
    let has_forgotten = index.refunds().forgotten_before_ms > 0;
    Ok(has_forgotten.then_some("Older refunds are missing, because the index is full."))
}
