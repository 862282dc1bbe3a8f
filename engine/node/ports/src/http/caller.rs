//! Tells the packages of each release apart, and gives a `Shop` of version 0.1.3 the answers that
//! it knows.
//!
//! A package without the header `Sluice-Protocol` knows no status `failed` or `returned`. Its
//! `Shop` reads both from a `sold` of which no unit is left.

use hyper::HeaderMap;
use hyper::header::HeaderValue;
use sluice_protocol::report::ReportStatus;

use crate::command::AdapterReply;

const PROTOCOL_HEADER: &str = "sluice-protocol";
const PACKAGE_AGENTS: [&str; 3] = ["sluice-python/", "sluice-node/", "sluice-java/"];

/// Who has sent a request, as far as its headers show it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HttpCaller {
    /// A package of version 0.1.3 or older.
    OlderPackage,
    /// It repeats a hold with the tag of its cart.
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
        Self::Other
    }

    pub(super) fn adapt_reply(self, reply: &mut AdapterReply) {
        if self == Self::OlderPackage
            && matches!(reply.report.status, ReportStatus::Failed | ReportStatus::Returned)
        {
            reply.report.status = ReportStatus::Sold;
            reply.report.is_success = true;
        }
    }
}
