//! Tells the packages of each release apart, and gives the older ones the answers that they know.
//!
//! A package without the header `Sluice-Protocol` knows no status `failed` or `returned`. Its
//! `Shop` reads both from a `sold` of which no unit is left.
//!
//! The packages of release eeea3107 use the name of a cart again. Their `hold_cart` reads the
//! orders `NAME#1`, `NAME#2` and so on. It takes a `confirmed` one for the sale of the present
//! cart, and relies on not finding a folded one. With the status `folded`, it goes on to the next
//! number.
//!
//! These packages name no version. But they send neither `User-Agent` nor `Accept`, whereas later
//! ones send both, and almost every HTTP library sends at least one.

use hyper::HeaderMap;
use hyper::header::HeaderValue;
use sluice_protocol::cart::split_cart_order_id;
use sluice_protocol::report::ReportStatus;

use crate::command::{AdapterCommand, AdapterReply};

const PROTOCOL_HEADER: &str = "sluice-protocol";
const PACKAGE_AGENTS: [&str; 3] = ["sluice-python/", "sluice-node/", "sluice-java/"];

/// With one of these headers, a request has passed a proxy.
const PROXY_HEADERS: [&str; 4] = ["via", "forwarded", "x-forwarded-for", "x-real-ip"];

/// Who has sent a request, as far as its headers show it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HttpCaller {
    MaybeReleasedPackage,
    /// A package of version 0.1.3 or older.
    OlderPackage,
    /// It repeats a short call with the tag of its cart.
    KnowsTags,
    Other,
}

impl HttpCaller {
    pub(super) fn of(headers: &HeaderMap) -> Self {
        Self::from_headers(|name| headers.get(name).map(HeaderValue::as_bytes))
    }

    /// `header` gets a name in lower case, and returns its value.
    pub(super) fn from_headers<'a>(header: impl Fn(&str) -> Option<&'a [u8]>) -> Self {
        if header(PROTOCOL_HEADER).is_some() {
            return Self::KnowsTags;
        }
        let agent = header("user-agent").and_then(|value| str::from_utf8(value).ok());
        if agent.is_some_and(|agent| PACKAGE_AGENTS.iter().any(|it| agent.contains(it))) {
            return Self::OlderPackage;
        }
        let has_header = |name| header(name).is_some();
        match (has_header("user-agent"), has_header("accept")) {
            (true, true) => Self::Other,
            (false, false) => Self::MaybeReleasedPackage,
            // The proxy may have added the one header.
            _ if PROXY_HEADERS.into_iter().any(has_header) => Self::MaybeReleasedPackage,
            _ => Self::Other,
        }
    }

    pub(super) fn adapt_reply(self, command: &AdapterCommand, reply: &mut AdapterReply) {
        if self == Self::OlderPackage
            && matches!(reply.report.status, ReportStatus::Failed | ReportStatus::Returned)
        {
            reply.report.status = ReportStatus::Sold;
            reply.report.is_success = true;
        }
        if self == Self::MaybeReleasedPackage
            && reply.shows_folded_order()
            && let AdapterCommand::ShowOrder(input) = command
            && input.id.0.text().is_some_and(|id| split_cart_order_id(id.as_bytes()).is_some())
        {
            reply.report.status = ReportStatus::Folded;
        }
    }
}
