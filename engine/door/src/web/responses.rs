//! Builds the door's own responses. Only those with a public `Cache-Control` may be cached.

use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use hyper::header::{CACHE_CONTROL, CONTENT_TYPE, HeaderName, HeaderValue, LOCATION, RETRY_AFTER};
use hyper::{Response, StatusCode};
use percent_encoding::{CONTROLS, utf8_percent_encode};
use serde::Serialize;
use serde_json::json;

use super::room_cookies::set_cookie;
use super::visit::Visit;

pub(super) const JSON: &str = "application/json";

pub(super) const PRIVATE: &str = "private, no-store";

pub(super) type DoorResponse = Response<Body>;

pub(super) fn with_body(
    media_type: &'static str,
    cache: &'static str,
    body: Bytes,
) -> DoorResponse {
    Response::new(body.into()).with(CONTENT_TYPE, media_type).with(CACHE_CONTROL, cache)
}

pub(super) fn personal(status: StatusCode, media_type: &'static str, body: String) -> DoorResponse {
    let mut response = with_body(media_type, PRIVATE, body.into());
    *response.status_mut() = status;
    response
}

pub(super) fn json(body: &impl Serialize) -> DoorResponse {
    let mut text = Vec::with_capacity(256);
    serde_json::to_writer(&mut text, body).expect("the keys are texts");
    with_body(JSON, PRIVATE, text.into())
}

pub(super) fn error(status: StatusCode, code: &str, message: &str) -> DoorResponse {
    personal(status, JSON, json!({ "error": code, "message": message }).to_string())
}

/// The visitor repeats the request at `address`, with its method and its body. The address can have
/// parts of her request, and so any letter.
pub(super) fn redirect(address: &str) -> DoorResponse {
    let mut response = personal(StatusCode::TEMPORARY_REDIRECT, "text/plain", String::new());
    let address = HeaderValue::try_from(utf8_percent_encode(address, CONTROLS).to_string());
    let address = address.expect("it is printable ASCII");
    response.headers_mut().insert(LOCATION, address);
    response
}

/// Adds headers to a response.
pub(super) trait ResponseHeaders {
    fn with(self, name: HeaderName, value: &'static str) -> Self;
    fn with_cookie(self, name: &str, value: &str, visit: &Visit<'_>) -> Self;
    fn with_retry_after(self, wait: Duration) -> Self;
}

impl ResponseHeaders for DoorResponse {
    fn with(mut self, name: HeaderName, value: &'static str) -> Self {
        self.headers_mut().insert(name, HeaderValue::from_static(value));
        self
    }

    fn with_cookie(mut self, name: &str, value: &str, visit: &Visit<'_>) -> Self {
        set_cookie(self.headers_mut(), name, value, visit);
        self
    }

    fn with_retry_after(mut self, wait: Duration) -> Self {
        self.headers_mut().insert(RETRY_AFTER, whole_seconds(wait).into());
        self
    }
}

pub(super) fn whole_seconds(wait: Duration) -> u64 {
    (wait.as_millis().div_ceil(1000) as u64).max(1)
}
