//! Answers the forward-auth requests of a gateway, which passes the request on itself.
//!
//! APISIX, Caddy and Traefik send a refusal to the visitor as it is. nginx takes only a status and
//! headers, so it gets the kind of the refusal, and asks for the response in a second request.

use std::time::Duration;

use hyper::header::{HeaderName, HeaderValue};
use hyper::{Method, Response, StatusCode};

use super::guard::await_passage;
use super::refusal::RefusalKind;
use super::responses::{DoorResponse, error, whole_seconds};
use super::visit::{Visit, without_site};
use crate::address::DoorPeer;

const FORWARDED_URI: HeaderName = HeaderName::from_static("x-forwarded-uri");
const FORWARDED_METHOD: HeaderName = HeaderName::from_static("x-forwarded-method");
const REFUSAL: HeaderName = HeaderName::from_static("sluice-refusal");

/// What a gateway asks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum GatewayQuestion {
    Auth,
    NginxAuth,
    NginxRefusal,
}

impl GatewayQuestion {
    /// These paths are outside of `/_sluice/`, which a gateway opens to visitors.
    pub(super) fn of_path(path: &str) -> Option<Self> {
        match path {
            "/_sluice-auth" => Some(Self::Auth),
            "/_sluice-auth/nginx" => Some(Self::NginxAuth),
            "/_sluice-auth/refusal" => Some(Self::NginxRefusal),
            _ => None,
        }
    }

    pub(super) async fn answer(self, question: &Visit<'_>, peer: DoorPeer) -> DoorResponse {
        if !peer.is_trusted {
            let why = format!("If {} is your gateway, add it to --trusted-proxy.", peer.address);
            return error(StatusCode::INTERNAL_SERVER_ERROR, "untrusted_gateway", &why);
        }
        let target = question.headers.get(FORWARDED_URI).map(HeaderValue::as_bytes);
        let method = Method::from_bytes(question.header(FORWARDED_METHOD).as_bytes());
        let (Some(target), Ok(method)) = (target.map(String::from_utf8_lossy), method) else {
            let why = "The gateway must send X-Forwarded-Uri and X-Forwarded-Method.";
            return error(StatusCode::INTERNAL_SERVER_ERROR, "incomplete_question", why);
        };
        // A request line can have a whole URL, and a gateway may pass it on so.
        let visit = Visit { target: without_site(&target), method: &method, ..*question };
        if self == Self::NginxRefusal {
            let (kind, seconds) = visit.header(REFUSAL).split_once(' ').unwrap_or_default();
            let kind = kind.parse().unwrap_or(RefusalKind::NotAdmitted);
            let seconds: u32 = seconds.parse().unwrap_or(1);
            return kind.after(Duration::from_secs(seconds.into())).respond(&visit);
        }
        let mut response = Response::default();
        match await_passage(&visit).await {
            Ok(passage) => passage.add_headers(response.headers_mut()),
            Err(refusal) if self == Self::Auth => return refusal.respond(&visit),
            Err(refusal) => {
                let kind: &str = refusal.kind.into();
                let value = format!("{kind} {}", whole_seconds(refusal.retry_after));
                response.headers_mut().insert(REFUSAL, value.try_into().expect("it is ASCII"));
                *response.status_mut() = StatusCode::UNAUTHORIZED;
            }
        }
        response
    }
}
