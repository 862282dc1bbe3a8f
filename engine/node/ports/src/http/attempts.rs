//! The headers with which a package keeps a delayed hold from undoing a later one.
//!
//! Each request with holds has a random number. If the package has no answer, it lists this number
//! in its next request for the same cart. The port gives these attempts up before anything else.

use futures_util::future::try_join_all;
use hyper::HeaderMap;
use sluice_access::accounts::Login;
use sluice_access::role::ALL_GROUPS;
use sluice_protocol::operation::Operation;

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

#[inline]
pub(super) fn give_number(commands: &mut [AdapterCommand], attempt: Option<u64>) {
    let Some(attempt) = attempt else { return };
    for command in commands {
        if let AdapterCommand::HoldCart(hold) = command {
            hold.cart.set_attempt(attempt);
        }
    }
}

/// After an error, the request must not run.
pub(super) async fn give_up_listed(
    context: &AdapterContext,
    login: &Login,
    headers: &HeaderMap,
) -> Result<(), HttpProblem> {
    let attempts = numbers_in(headers, GIVEN_UP_HEADER, GIVEN_UP_MAX)?;
    // The holds of such an account are refused themselves.
    if login.account().check_request(Operation::HoldPurchase, ALL_GROUPS).is_err() {
        return Ok(());
    }
    let client = context.client();
    let calls = attempts.into_iter().map(|attempt| client.give_up_attempt(attempt));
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
