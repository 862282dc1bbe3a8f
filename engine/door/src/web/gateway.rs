//! Answers the forward-auth requests of a gateway, which passes the request on itself.
//!
//! APISIX, Caddy and Traefik send a refusal to the visitor as it is. nginx takes only a status and
//! headers, so it gets the kind of the refusal, and asks for the response in a second request.
//!
//! A question does not show whether a request has a body, and a gateway cannot hide the page that
//! some shops send after `OPTIONS`. So no preflight passes a protected path, and the door answers
//! those of a storefront itself.

use std::time::Duration;

use hyper::header::{HeaderName, HeaderValue};
use hyper::{Method, Response, StatusCode};
use sluice_client::SaleName;

use super::cors::answer_preflight;
use super::guard::await_passage;
use super::refusal::{DoorRefusal, RefusalKind};
use super::responses::{DoorResponse, error, whole_seconds};
use super::visit::{Visit, without_site};
use crate::address::DoorPeer;
use crate::host::forwarded_host;

const FORWARDED_URI: HeaderName = HeaderName::from_static("x-forwarded-uri");
const FORWARDED_METHOD: HeaderName = HeaderName::from_static("x-forwarded-method");
const REFUSAL: HeaderName = HeaderName::from_static("sluice-refusal");

/// The gateway changes this status to 204. With that, the door would let the request pass.
const PREFLIGHT_ANSWERED: StatusCode = StatusCode::PRECONDITION_REQUIRED;

/// What a gateway asks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum GatewayQuestion {
    Auth,
    NginxAuth,
    NginxRefusal,
    /// Traefik can change a status only if it asks for the response again.
    TraefikPreflight,
}

impl GatewayQuestion {
    /// These paths are outside of `/_sluice/`, which a gateway opens to visitors.
    pub(super) fn of_path(path: &str) -> Option<Self> {
        match path {
            "/_sluice-auth" => Some(Self::Auth),
            "/_sluice-auth/nginx" => Some(Self::NginxAuth),
            "/_sluice-auth/refusal" => Some(Self::NginxRefusal),
            "/_sluice-auth/preflight" => Some(Self::TraefikPreflight),
            _ => None,
        }
    }

    pub(super) async fn answer(self, question: &Visit<'_>, peer: DoorPeer) -> DoorResponse {
        if !peer.is_trusted {
            let why = format!("If {} is your gateway, add it to --trusted-proxy.", peer.address);
            return error(StatusCode::INTERNAL_SERVER_ERROR, "untrusted_gateway", &why);
        }
        if self == Self::TraefikPreflight {
            let visit = Visit { method: &Method::OPTIONS, ..*question };
            return refuse(RefusalKind::NotAdmitted.into(), &visit);
        }
        let target = question.headers.get(FORWARDED_URI).map(HeaderValue::as_bytes);
        let method = Method::from_bytes(question.header(FORWARDED_METHOD).as_bytes());
        let (Some(target), Ok(method)) = (target.map(String::from_utf8_lossy), method) else {
            let why = "The gateway must send X-Forwarded-Uri and X-Forwarded-Method.";
            return error(StatusCode::INTERNAL_SERVER_ERROR, "incomplete_question", why);
        };
        // nginx passes a forged header on unless its file replaces it, so `Host` must agree.
        let host = match self {
            Self::Auth => forwarded_host(question.headers).unwrap_or_default(),
            _ => question.host,
        };
        // A request line can have a whole URL, and a gateway may pass it on so.
        let visit = Visit {
            target: without_site(&target),
            method: &method,
            host,
            has_body: true,
            ..*question
        };
        if self == Self::NginxRefusal {
            let (kind, rest) = visit.header(REFUSAL).split_once(' ').unwrap_or_default();
            let (seconds, room) = rest.split_once(' ').unwrap_or((rest, ""));
            let kind = kind.parse().unwrap_or(RefusalKind::NotAdmitted);
            let seconds: u32 = seconds.parse().unwrap_or(1);
            let refusal = kind.after(Duration::from_secs(seconds.into()));
            return DoorRefusal { room: SaleName::new(room), ..refusal }.respond_directly(&visit);
        }
        match await_passage(&visit).await {
            Ok(passage) => {
                let mut response = Response::default();
                passage.add_headers(response.headers_mut());
                response
            }
            Err(refusal) if self == Self::Auth => refuse(refusal, &visit),
            Err(refusal) => refuse_nginx(refusal),
        }
    }
}

fn refuse(refusal: DoorRefusal, visit: &Visit<'_>) -> DoorResponse {
    if let Some(mut response) = answer_preflight(visit) {
        *response.status_mut() = PREFLIGHT_ANSWERED;
        return response;
    }
    let mut response = refusal.respond(visit);
    if refusal.kind == RefusalKind::NotReady {
        response.headers_mut().insert(REFUSAL, describe(refusal));
    }
    response
}

/// After a 403, nginx asks the next door. After a 503, it would avoid this door for open paths too.
fn refuse_nginx(refusal: DoorRefusal) -> DoorResponse {
    let tries_next = refusal.kind == RefusalKind::NotReady;
    let mut response = Response::default();
    *response.status_mut() =
        if tries_next { StatusCode::FORBIDDEN } else { StatusCode::UNAUTHORIZED };
    response.headers_mut().insert(REFUSAL, describe(refusal));
    response
}

fn describe(refusal: DoorRefusal) -> HeaderValue {
    let kind: &str = refusal.kind.into();
    let room = refusal.room.map(|room| format!(" {room}")).unwrap_or_default();
    format!("{kind} {}{room}", whole_seconds(refusal.retry_after)).try_into().expect("it is ASCII")
}
