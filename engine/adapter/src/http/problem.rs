//! The responses for errors and refusals: problem documents, as RFC 9457 defines them.

use std::fmt::Display;

use axum::body::Body;
use hyper::header::{
    ALLOW, CACHE_CONTROL, CONTENT_TYPE, HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE,
};
use hyper::{Response, StatusCode};
use serde_json::{Value as Json, json};

use crate::command::{AdapterReply, ReplyStatus, ReplyValue};

/// The media types of responses.
pub(super) const JSON: &str = "application/json";
pub(super) const PROBLEM_JSON: &str = "application/problem+json";
pub(super) const EVENT_STREAM: &str = "text/event-stream";

/// The header `Cache-Control` of a response that is the same for all users.
pub(super) const CACHEABLE: &str = "public, max-age=1";

/// Why a request has not succeeded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpProblem {
    status: StatusCode,
    reply: AdapterReply,
    /// The methods of the path, if the request has another one.
    allow: Option<String>,
}

impl HttpProblem {
    /// The problem document.
    pub fn document(&self) -> Json {
        let code = self.reply.status;
        let mut document = json!({
            "type": format!("urn:sluice:problem:{}", code.name()),
            "title": code.name().replace('_', " "),
            "status": self.status.as_u16(),
            "detail": self.reply.detail(),
            "code": code.name(),
        });
        for (name, value) in &self.reply.fields {
            document[name] = json!(value);
        }
        document
    }

    /// Creates the problem of a request that the port cannot read.
    pub(super) fn invalid(status: StatusCode, detail: impl Display) -> Self {
        Self { status, reply: AdapterReply::error(ReplyStatus::Invalid, detail), allow: None }
    }

    /// Creates the problem of a request with a wrong field. `why` continues a sentence that starts
    /// with the name.
    pub(super) fn invalid_field(name: &str, why: impl Display) -> Self {
        let problem = Self::invalid(StatusCode::BAD_REQUEST, format!("{name} {why}"));
        Self { reply: problem.reply.with("field", name), ..problem }
    }

    pub(super) fn wrong_method(allowed: &[&str]) -> Self {
        let allow = allowed.join(", ");
        let detail = format!("this path has only the methods {allow}");
        Self { allow: Some(allow), ..Self::invalid(StatusCode::METHOD_NOT_ALLOWED, detail) }
    }

    pub(super) fn into_response(self) -> Response<Body> {
        let mut response = response(PROBLEM_JSON, self.document().to_string());
        *response.status_mut() = self.status;
        let headers = response.headers_mut();
        match self.status {
            StatusCode::UNAUTHORIZED => {
                headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
            }
            StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE => {
                headers.insert(RETRY_AFTER, self.retry_after_seconds().into());
            }
            _ => {}
        }
        if let Some(allow) = self.allow {
            headers.insert(ALLOW, allow.try_into().expect("the names of methods are ASCII"));
        }
        response
    }

    fn retry_after_seconds(&self) -> u32 {
        match self.reply.fields.iter().find(|(name, _)| *name == "retry_after_ms") {
            Some((_, ReplyValue::Number(milliseconds))) => milliseconds.div_ceil(1000).max(1),
            _ => 1,
        }
    }
}

impl From<AdapterReply> for HttpProblem {
    fn from(reply: AdapterReply) -> Self {
        let status = match reply.status {
            ReplyStatus::Unauthenticated => StatusCode::UNAUTHORIZED,
            ReplyStatus::Forbidden => StatusCode::FORBIDDEN,
            ReplyStatus::UnknownProduct
            | ReplyStatus::UnknownReservation
            | ReplyStatus::UnknownSale
            | ReplyStatus::UnknownLine
            | ReplyStatus::UnknownGroup => StatusCode::NOT_FOUND,
            ReplyStatus::Limited | ReplyStatus::Queueing => StatusCode::TOO_MANY_REQUESTS,
            ReplyStatus::Unavailable | ReplyStatus::OutcomeUnknown => {
                StatusCode::SERVICE_UNAVAILABLE
            }
            // This includes `invalid`. The port has checked the range of each field, so the engine
            // has found a conflict with another field or with its state.
            _ => StatusCode::CONFLICT,
        };
        Self { status, reply, allow: None }
    }
}

/// Creates a response with the status 200 that no cache may store.
pub(super) fn response(media_type: &'static str, body: impl Into<Body>) -> Response<Body> {
    let mut response = Response::new(body.into());
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(media_type));
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
