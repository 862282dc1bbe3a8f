//! Tells the door's own paths from the shop's, and answers the simple ones.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use http_body_util::{BodyExt, Limited};
use hyper::body::{Body, Bytes, Incoming};
use hyper::header::{
    ACCEPT, ACCEPT_ENCODING, ACCEPT_LANGUAGE, ACCESS_CONTROL_REQUEST_HEADERS,
    ACCESS_CONTROL_REQUEST_METHOD, CONTENT_ENCODING, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST,
    HeaderName, HeaderValue, ORIGIN, VARY, X_CONTENT_TYPE_OPTIONS,
};
use hyper::{HeaderMap, Method, Request, StatusCode};
use serde_json::json;

use super::clearance::likeliest_room;
use super::gateway::GatewayQuestion;
use super::guard::{await_shop, decide};
use super::proxy::ShopProxy;
use super::refusal::{DoorRefusal, RefusalKind};
use super::responses::{
    DoorResponse, JSON, PRIVATE, ResponseHeaders, error, json, redirect, with_body,
};
use super::shortcuts::WantedShortcuts;
use super::upload::ReadyBody;
use super::visit::Visit;
use super::{cors, entrance, joining, probe, readers, staff_entry, standing};
use crate::address::{DoorPeer, RequestOrigin};
use crate::cluster::REPLACED_ADVICE;
use crate::door::Door;
use crate::host::host_of;
use crate::metrics::RequestFate;
use crate::outage::is_cut_off;
use crate::rules::DoorRules;

/// A longer cache would make called visitors miss a short wave.
const STATE_CACHE: &str = "public, max-age=1";
const FILE_CACHE: &str = "public, max-age=300, stale-if-error=86400";

/// The limits of the body of a call. The token of a captcha can have some thousand characters.
const BODY_BYTES_MAX: usize = 16 * 1024;
const BODY_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) async fn answer(
    door: &Arc<Door>,
    proxy: Option<&ShopProxy>,
    peer: DoorPeer,
    request: Request<Incoming>,
) -> DoorResponse {
    let (head, body) = request.into_parts();
    let rules = door.rules.load_full();
    let visit = Visit {
        door,
        rules: &rules,
        room: &rules.first_room,
        host: host_of(&head.headers, peer.is_trusted),
        headers: &head.headers,
        method: &head.method,
        target: head.uri.path_and_query().map_or("", |target| target.as_str()),
        has_body: !body.is_end_stream(),
        origin: peer.origin(&head.headers, &door.settings.trusted_proxies),
        now: door.clock.now(),
    };
    if !visit.target.starts_with('/') || !has_plain_host(&head.headers) {
        return error(StatusCode::BAD_REQUEST, "invalid", "A request needs a path and one host.");
    }
    if let Some(name) = visit.path().strip_prefix("/_sluice/") {
        door.metrics.count(RequestFate::Room);
        return match cors::answer_preflight(&visit) {
            Some(response) => response,
            None => cors::make_readable(answer_in_room(&visit, name, peer, body).await, &visit),
        };
    }
    if let Some(question) = GatewayQuestion::of_path(visit.path()) {
        return question.answer(&visit, peer).await;
    }
    let Some(proxy) = proxy else {
        let why = "This door has no --upstream. A gateway must ask it at /_sluice-auth.";
        return error(StatusCode::NOT_FOUND, "not_found", why);
    };
    // The body comes before the shop's rate, or a script could collect slots and use all at once.
    let decision = decide(&visit).await;
    let body = if decision.is_ok() && !body.is_end_stream() {
        match Box::pin(proxy.uploads.read(body)).await {
            Ok(body) => body,
            Err(error) => return cors::make_readable(error.respond(), &visit),
        }
    } else {
        ReadyBody::default()
    };
    let passage = match await_shop(&visit, decision).await {
        Ok(passage) => passage,
        Err(refusal) => return refusal.respond_directly(&visit),
    };
    let remains = RequestRemains::of(&visit);
    let mut request = body.into_request(head);
    readers::remove_mark(request.uri_mut());
    match proxy.pass_on(request, &passage, peer, remains.origin).await {
        Some(response) if passage.hides_content => cors::without_content(&response),
        Some(response) => response,
        None => remains.report_shop_down(door, &rules),
    }
}

/// What a refusal needs of a request that has gone to the shop.
struct RequestRemains {
    values: [Option<HeaderValue>; 5],
    is_options: bool,
    origin: RequestOrigin,
}

impl RequestRemains {
    const NAMES: [HeaderName; 5] = [
        ACCEPT,
        ACCEPT_LANGUAGE,
        ORIGIN,
        ACCESS_CONTROL_REQUEST_METHOD,
        ACCESS_CONTROL_REQUEST_HEADERS,
    ];

    fn of(visit: &Visit<'_>) -> Self {
        Self {
            values: Self::NAMES.map(|name| visit.headers.get(name).cloned()),
            is_options: visit.method == Method::OPTIONS,
            origin: visit.origin,
        }
    }

    fn report_shop_down(self, door: &Arc<Door>, rules: &DoorRules) -> DoorResponse {
        let pairs = Self::NAMES.into_iter().zip(self.values);
        let headers: HeaderMap = pairs.filter_map(|(name, value)| Some((name, value?))).collect();
        let visit = Visit {
            door,
            rules,
            room: &rules.first_room,
            host: "",
            headers: &headers,
            method: if self.is_options { &Method::OPTIONS } else { &Method::POST },
            target: "/",
            has_body: true,
            origin: self.origin,
            now: door.clock.now(),
        };
        DoorRefusal::from(RefusalKind::ShopDown).respond_directly(&visit)
    }
}

/// A shop that joins the host and the path to a URL would read `shop/checkout?` as a path.
fn has_plain_host(headers: &HeaderMap) -> bool {
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"-._:[]".contains(byte);
    let mut hosts = headers.get_all(HOST).iter();
    hosts.next().is_none_or(|host| host.as_bytes().iter().all(is_plain)) && hosts.next().is_none()
}

/// `name` follows `/_sluice/`, and can begin with the folder of a room.
async fn answer_in_room(
    visit: &Visit<'_>,
    name: &str,
    peer: DoorPeer,
    body: Incoming,
) -> DoorResponse {
    if name == "wait" && visit.room.label.is_some() {
        // The return address is in the query, or in the fragment, which the browser keeps.
        let query = &visit.target[visit.path().len()..];
        return redirect(&format!("{}wait{query}", likeliest_room(visit).base));
    }
    let (room, name) = match name.strip_prefix("rooms/").and_then(|rest| rest.split_once('/')) {
        Some((sale, name)) => (visit.rules.room(sale), name),
        None => (Some(visit.room), name),
    };
    let Some(room) = room else {
        Box::pin(read_body(body)).await;
        return error(StatusCode::NOT_FOUND, "unknown_room", "This door serves no such drop.");
    };
    let visit = Visit { room, ..*visit };
    match shared_file(&visit, name) {
        Some(response) => response,
        None => answer_own(&visit, name, peer, body).await,
    }
}

fn shared_file(visit: &Visit<'_>, name: &str) -> Option<DoorResponse> {
    if !visit.is_read() {
        return None;
    }
    if name == "state" {
        return Some(with_body(JSON, STATE_CACHE, visit.room.view.load().public.clone()));
    }
    let pages = &visit.door.pages;
    let file = pages.file(name)?;
    let gzip = file.gzip.as_ref().filter(|_| accepts_gzip(visit.header(ACCEPT_ENCODING)));
    let mut response = with_body(file.media_type, FILE_CACHE, gzip.unwrap_or(&file.bytes).clone())
        .with(CONTENT_SECURITY_POLICY, pages.security_policy)
        .with(X_CONTENT_TYPE_OPTIONS, "nosniff");
    if file.gzip.is_some() {
        response = response.with(VARY, "accept-encoding");
    }
    Some(if gzip.is_some() { response.with(CONTENT_ENCODING, "gzip") } else { response })
}

/// A weight of 0 refuses a coding (RFC 9110, 12.5.3).
fn accepts_gzip(accepted: &str) -> bool {
    accepted.split(',').any(|entry| {
        let (coding, weight) = entry.split_once(';').unwrap_or((entry, "q=1"));
        coding.trim().eq_ignore_ascii_case("gzip") && weight.contains(|it| matches!(it, '1'..='9'))
    })
}

async fn answer_own(visit: &Visit<'_>, name: &str, peer: DoorPeer, body: Incoming) -> DoorResponse {
    // A form of another site cannot send this type.
    let is_call = visit.method == Method::POST && visit.header(CONTENT_TYPE).starts_with(JSON);
    // The boxed futures are large, and most connections never need them.
    let body = if body.is_end_stream() { Bytes::new() } else { Box::pin(read_body(body)).await };
    match name {
        "enter" => Box::pin(entrance::enter(visit)).await,
        "join" if is_call => Box::pin(joining::join(visit, &body)).await,
        "me" if is_call => standing::show(visit, WantedShortcuts::read(&body)).await,
        "leave" if is_call => Box::pin(standing::leave(visit)).await,
        "state" if is_call => with_body(JSON, PRIVATE, visit.room.view.load().public.clone()),
        "join" | "me" | "leave" => {
            error(StatusCode::BAD_REQUEST, "invalid", "Use POST with the type application/json.")
        }
        "try" => joining::try_drop(visit),
        "pass" => staff_entry::take_pass(visit),
        "health" => health(visit.door),
        "probe" => probe::answer(visit, peer),
        _ => error(StatusCode::NOT_FOUND, "not_found", "The door has no such path."),
    }
}

/// Empty if the body is too long or too slow. Even an unneeded body must be read: otherwise the
/// connection ends after the answer, and a gateway that uses it again fails its next visitor.
async fn read_body(body: Incoming) -> Bytes {
    let body =
        tokio::time::timeout(BODY_TIMEOUT, Limited::new(body, BODY_BYTES_MAX).collect()).await;
    body.ok().and_then(Result::ok).map(|body| body.to_bytes()).unwrap_or_default()
}

fn health(door: &Door) -> DoorResponse {
    if door.is_cluster_replaced.load(Ordering::Relaxed) {
        return error(StatusCode::SERVICE_UNAVAILABLE, "unavailable", REPLACED_ADVICE);
    }
    if is_cut_off(door) {
        let why = "This door cannot reach the shop, but another can. Its log has the cause.";
        return error(StatusCode::SERVICE_UNAVAILABLE, "unavailable", why);
    }
    if door.is_informed() && !door.is_stopping.load(Ordering::Relaxed) {
        return json(&json!({ "ready": true }));
    }
    let why = "The door is stopping, or has not heard from the cluster yet.";
    error(StatusCode::SERVICE_UNAVAILABLE, "unavailable", why)
}
