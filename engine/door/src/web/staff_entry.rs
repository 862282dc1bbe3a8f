//! Gives a browser the pass that `sluice door pass` has made.

use hyper::StatusCode;

use super::refusal::{DoorRefusal, RefusalKind};
use super::responses::{DoorResponse, ResponseHeaders, error, redirect};
use super::visit::Visit;
use crate::visitor::{StaffPass, cookies};

/// `GET pass?PASS`. Mail and chat programs can append parameters to the link.
pub(super) fn take_pass(visit: &Visit<'_>) -> DoorResponse {
    let Some(keys) = visit.room.keys.load_full() else {
        return DoorRefusal::from(RefusalKind::NotReady).respond(visit);
    };
    let sealed = visit.query().split(['&', '=']).next().unwrap_or_default();
    if StaffPass::open(sealed.as_bytes(), &keys, visit.now.ms).is_none() {
        let why = "This link is incomplete, or has expired. Get one with `sluice door pass`.";
        return error(StatusCode::NOT_FOUND, "not_found", why);
    }
    redirect("/").with_cookie(cookies::PASS, sealed, visit)
}
