//! The headers with which a package keeps a delayed hold from undoing a later one.
//!
//! Each request with holds has a random number. If the package has no answer, it lists this number
//! in its next request for the same cart. The port gives these attempts up before anything else.
//!
//! A copy whose sender never comes back is stopped by the tag of its cart.

use futures_util::future::try_join_all;
use hyper::HeaderMap;
use sluice_access::accounts::Login;
use sluice_access::role::ALL_GROUPS;
use sluice_protocol::operation::Operation;

use super::caller::HttpCaller;
use super::problem::HttpProblem;
use crate::command::{AdapterCommand, AdapterReply, ArgumentError};
use crate::context::AdapterContext;
use sluice_protocol::report::ReportStatus;

pub(super) const ATTEMPT_HEADER: &str = "sluice-attempt";
pub(super) const GIVEN_UP_HEADER: &str = "sluice-given-up";

const GIVEN_UP_MAX: usize = 1024;

/// Reads 16 hexadecimal digits.
pub(super) fn read_attempt(text: &[u8]) -> Option<u64> {
    let is_valid = text.len() == 16 && text.iter().all(u8::is_ascii_hexdigit);
    u64::from_str_radix(str::from_utf8(text).ok().filter(|_| is_valid)?, 16).ok()
}

pub(super) fn attempt_in(headers: &HeaderMap) -> Result<Option<u64>, ArgumentError> {
    Ok(numbers_in(headers, ATTEMPT_HEADER, 1)?.pop())
}

pub(super) fn stamp_hold(command: &mut AdapterCommand, caller: HttpCaller, attempt: Option<u64>) {
    if let (AdapterCommand::HoldCart(hold), Some(attempt)) = (command, attempt) {
        hold.cart.set_attempt(stored_number(caller, attempt));
    }
}

/// Beside a tag, only 32 bits are left for an attempt. A hold that meets the number of another's
/// attempt is only sent again.
pub(super) fn folded(attempt: u64) -> u32 {
    ((attempt ^ attempt >> u32::BITS) as u32).max(1)
}

fn stored_number(caller: HttpCaller, attempt: u64) -> u64 {
    if caller == HttpCaller::KnowsTags { folded(attempt).into() } else { attempt }
}

/// After an error, the request must not run.
pub(super) async fn give_up_listed(
    context: &AdapterContext,
    login: &Login,
    headers: &HeaderMap,
    caller: HttpCaller,
) -> Result<(), HttpProblem> {
    let attempts = numbers_in(headers, GIVEN_UP_HEADER, GIVEN_UP_MAX)?;
    // The holds of such an account are refused themselves.
    if login.account().check_request(Operation::HoldPurchase, ALL_GROUPS).is_err() {
        return Ok(());
    }
    let client = context.client();
    let calls = attempts.into_iter().map(|it| client.give_up_attempt(stored_number(caller, it)));
    try_join_all(calls).await.map(drop).map_err(|error| {
        let detail = format!("an earlier attempt could not be given up: {error}");
        AdapterReply::error(ReportStatus::Unavailable, detail).into()
    })
}

fn numbers_in(headers: &HeaderMap, name: &str, max: usize) -> Result<Vec<u64>, ArgumentError> {
    let values = headers.get_all(name).iter();
    let texts = values.flat_map(|value| value.as_bytes().split(|byte| *byte == b','));
    let numbers: Option<Vec<_>> = texts.map(|text| read_attempt(text.trim_ascii())).collect();
    numbers.filter(|numbers| numbers.len() <= max).ok_or_else(|| {
        ArgumentError::new(name, format!("must have up to {max} numbers of 16 hexadecimal digits"))
    })
}
