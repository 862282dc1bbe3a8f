//! The answer to a request that does not reach the shop: a page for a person, and JSON for an app.

use std::time::Duration;

use hyper::StatusCode;
use hyper::header::{ACCEPT_LANGUAGE, REFERER, REFRESH};
use serde_json::json;
use sluice_client::SaleName;

use super::clearance::room_to_wait_in;
use super::cors;
use super::responses::{DoorResponse, JSON, ResponseHeaders, personal, redirect};
use super::visit::{Visit, return_address};
use crate::metrics::RequestFate;
use crate::pages::HTML;

/// How long a refused reader should stay away.
const READER_PAUSE: Duration = Duration::from_secs(120);

#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::EnumString, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub(super) enum RefusalKind {
    /// The visitor has no badge, and must go to the waiting page.
    NotAdmitted,
    /// The visitor has no badge, and can probably get one at once.
    MayEnter,
    /// The door cannot check a badge, because it has not heard from the cluster. Another door may.
    NotReady,
    TooManyRequests,
    AddressBanned,
    ShopBusy,
    /// A reader cannot wait in the line, and the room has no space for it.
    ShopFull,
    /// The request was passed on, and has got no answer.
    ShopDown,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct DoorRefusal {
    pub(super) kind: RefusalKind,
    pub(super) retry_after: Duration,
    /// The room to wait in, if it does not follow from the request alone.
    pub(super) room: Option<SaleName>,
}

impl RefusalKind {
    pub(super) fn after(self, retry_after: Duration) -> DoorRefusal {
        DoorRefusal { kind: self, retry_after, room: None }
    }

    pub(super) fn fate(self) -> RequestFate {
        match self {
            Self::NotAdmitted | Self::MayEnter => RequestFate::SentToWait,
            Self::NotReady => RequestFate::NotReady,
            Self::TooManyRequests => RequestFate::Limited,
            Self::AddressBanned => RequestFate::Banned,
            Self::ShopBusy | Self::ShopFull | Self::ShopDown => RequestFate::ShopBusy,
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
        cors::make_readable(self.to_response(visit), visit)
    }

    /// For an answer that goes to the visitor whatever its status is.
    pub(super) fn respond_directly(self, visit: &Visit<'_>) -> DoorResponse {
        cors::answer_preflight(visit).unwrap_or_else(|| self.respond(visit))
    }

    fn to_response(self, visit: &Visit<'_>) -> DoorResponse {
        let named = visit.rules.rooms.iter().find(|room| Some(room.name) == self.room);
        let visit = &Visit { room: named.unwrap_or_else(|| room_to_wait_in(visit)), ..*visit };
        let status = match self.kind {
            RefusalKind::NotAdmitted => return send_to_wait(visit, visit.target),
            RefusalKind::ShopFull => return refuse_reader(visit, visit.target),
            RefusalKind::MayEnter => {
                return redirect(&format!(
                    "{}enter?{}",
                    visit.room.base,
                    return_address(visit.target)
                ));
            }
            RefusalKind::TooManyRequests | RefusalKind::AddressBanned => {
                StatusCode::TOO_MANY_REQUESTS
            }
            RefusalKind::NotReady | RefusalKind::ShopBusy => StatusCode::SERVICE_UNAVAILABLE,
            RefusalKind::ShopDown => StatusCode::BAD_GATEWAY,
        };
        let name = self.kind.into();
        let pages = &visit.door.pages;
        // A visitor with a place has limits of its own, so a ban of the address ends there.
        let is_crowded = self.kind == RefusalKind::TooManyRequests
            && visit.door.limits.is_crowded(visit.origin.subscriber(), visit.now);
        let link = (is_crowded || self.kind == RefusalKind::AddressBanned)
            .then(|| visit.waiting_address(visit.target));
        if !visit.wants_page() {
            let mut body =
                json!({ "error": name, "message": pages.english(&format!("{name}.text")) });
            if let Some(link) = link {
                body["page"] = link.into();
            }
            return personal(status, JSON, body.to_string()).with_retry_after(self.retry_after);
        }
        let page = pages.notice(name, link.as_deref(), visit.header(ACCEPT_LANGUAGE));
        let response = personal(status, HTML, page).with_retry_after(self.retry_after);
        let reloads = visit.is_read() && status == StatusCode::SERVICE_UNAVAILABLE;
        if reloads { response.with(REFRESH, "3") } else { response }
    }
}

/// After 503, a search engine keeps what it knows of the page, and comes again.
pub(super) fn refuse_reader(visit: &Visit<'_>, target: &str) -> DoorResponse {
    let pages = &visit.door.pages;
    let link = visit.waiting_address(target);
    let (media_type, body) = if visit.wants_page() {
        (HTML, pages.notice("shop_full", Some(&link), visit.header(ACCEPT_LANGUAGE)))
    } else {
        let message = pages.english("shop_full.text");
        (JSON, json!({ "error": "shop_full", "message": message, "page": link }).to_string())
    };
    personal(StatusCode::SERVICE_UNAVAILABLE, media_type, body).with_retry_after(READER_PAUSE)
}

/// The answer to a request for `target` that needs a badge.
pub(super) fn send_to_wait(visit: &Visit<'_>, target: &str) -> DoorResponse {
    if !visit.wants_page() {
        let base = &visit.room.base;
        let body = json!({
            "error": "not_admitted",
            "message": format!("Go to the waiting room first: open the page, or call POST {base}me."),
            "room": visit.room.sale,
            "api": base,
            "other_site": visit.header("sec-fetch-site") == "cross-site",
            "page": visit.waiting_address(target),
        });
        return personal(StatusCode::FORBIDDEN, JSON, body.to_string());
    }
    if visit.is_read() {
        return redirect(&visit.waiting_location(target));
    }
    // The door cannot keep a form, so the visitor returns to the page that has it.
    let referrer = visit.header(REFERER).split_once("://").map_or("", |(_, rest)| rest);
    let link = visit.waiting_address(referrer.find('/').map_or("/", |at| &referrer[at..]));
    let page = visit.door.pages.notice("form", Some(&link), visit.header(ACCEPT_LANGUAGE));
    personal(StatusCode::FORBIDDEN, HTML, page)
}
