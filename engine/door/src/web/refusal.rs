//! The answer to a request that does not reach the shop: a page for a person, and JSON for an app.

use std::time::Duration;

use hyper::StatusCode;
use hyper::header::{ACCEPT_LANGUAGE, REFERER, REFRESH};
use serde_json::json;

use super::responses::{DoorResponse, JSON, ResponseHeaders, personal, redirect};
use super::visit::{Visit, return_address, waiting_address};
use crate::metrics::RequestFate;
use crate::pages::HTML;

#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::EnumString, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub(super) enum RefusalKind {
    /// The visitor has no badge, and must go to the waiting page.
    NotAdmitted,
    /// The visitor has no badge, and can probably get one at once.
    MayEnter,
    TooManyRequests,
    AddressBanned,
    ShopBusy,
    /// The request was passed on, and has got no answer.
    ShopDown,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct DoorRefusal {
    pub(super) kind: RefusalKind,
    pub(super) retry_after: Duration,
}

impl RefusalKind {
    pub(super) fn after(self, retry_after: Duration) -> DoorRefusal {
        DoorRefusal { kind: self, retry_after }
    }

    pub(super) fn fate(self) -> RequestFate {
        match self {
            Self::NotAdmitted | Self::MayEnter => RequestFate::SentToWait,
            Self::TooManyRequests => RequestFate::Limited,
            Self::AddressBanned => RequestFate::Banned,
            Self::ShopBusy | Self::ShopDown => RequestFate::ShopBusy,
        }
    }
}

impl From<RefusalKind> for DoorRefusal {
    fn from(kind: RefusalKind) -> Self {
        kind.after(Duration::from_secs(1))
    }
}

impl DoorRefusal {
    pub(super) fn respond(self, visit: &Visit<'_>) -> DoorResponse {
        let status = match self.kind {
            RefusalKind::NotAdmitted => return send_to_wait(visit, visit.target),
            RefusalKind::MayEnter => {
                return redirect(format!("/_sluice/enter?{}", return_address(visit.target)));
            }
            RefusalKind::TooManyRequests | RefusalKind::AddressBanned => {
                StatusCode::TOO_MANY_REQUESTS
            }
            RefusalKind::ShopBusy => StatusCode::SERVICE_UNAVAILABLE,
            RefusalKind::ShopDown => StatusCode::BAD_GATEWAY,
        };
        let name = self.kind.into();
        let pages = &visit.door.pages;
        if !visit.wants_page() {
            let body = json!({ "error": name, "message": pages.english(&format!("{name}.text")) });
            return personal(status, JSON, body.to_string()).with_retry_after(self.retry_after);
        }
        // A visitor with a place has limits of its own, so a ban of the address ends there.
        let link = (self.kind == RefusalKind::AddressBanned).then(|| waiting_address(visit.target));
        let page = pages.notice(name, link.as_deref(), visit.header(ACCEPT_LANGUAGE));
        let response = personal(status, HTML, page).with_retry_after(self.retry_after);
        let reloads = visit.is_read() && self.kind == RefusalKind::ShopBusy;
        if reloads { response.with(REFRESH, "3") } else { response }
    }
}

/// The answer to a request for `target` that needs a badge.
pub(super) fn send_to_wait(visit: &Visit<'_>, target: &str) -> DoorResponse {
    if !visit.wants_page() {
        let body = json!({
            "error": "not_admitted",
            "message": "Wait in the line first: open the page, or call POST /_sluice/me.",
            "page": waiting_address(target),
        });
        return personal(StatusCode::FORBIDDEN, JSON, body.to_string());
    }
    if visit.is_read() {
        return redirect(waiting_address(target));
    }
    // The door cannot keep a form, so the visitor returns to the page that has it.
    let referrer = visit.header(REFERER).split_once("://").map_or("", |(_, rest)| rest);
    let link = waiting_address(referrer.find('/').map_or("/", |at| &referrer[at..]));
    let page = visit.door.pages.notice("form", Some(&link), visit.header(ACCEPT_LANGUAGE));
    personal(StatusCode::FORBIDDEN, HTML, page)
}
