//! The responses for errors and refusals: problem documents, as RFC 9457 defines them.

use std::fmt::Display;

use axum::body::Body;
use hyper::header::{
    ALLOW, CACHE_CONTROL, CONTENT_TYPE, HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE,
};
use hyper::{Response, StatusCode};
use serde_json::Value as Json;
use sluice_json::unmet::explanation;
use sluice_protocol::report::{ReportStatus, StatusClass, refusal};

use super::text_forms::segment;
use crate::command::{AdapterCommand, AdapterReply, ArgumentError, BatchReply, SharedRefusal};

/// The media types of responses.
pub(super) const JSON: &str = "application/json";
pub(super) const PROBLEM_JSON: &str = "application/problem+json";
pub(super) const EVENT_STREAM: &str = "text/event-stream";

/// The header `Cache-Control` of a response that is the same for all users.
pub(super) const CACHEABLE: &str = "public, max-age=1";

/// Why a request has not succeeded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpProblem {
    pub(super) status: StatusCode,
    pub(super) reply: AdapterReply,
    /// The methods of the path, if the request has another one.
    allow: Option<String>,
    /// After `limit_reached`, the path that lists the orders of the user or the key.
    pub(super) lookup: Option<String>,
}

impl HttpProblem {
    /// The problem document.
    pub fn document(&self) -> Json {
        serde_json::from_str(&self.clone().into_body()).expect("the body is JSON")
    }

    /// The text of the document. Most responses of a sale are refusals, so it builds no tree.
    pub(super) fn into_body(mut self) -> String {
        use sluice_json::port::to_string;
        let report = &mut *self.reply.report;
        let code = report.status.name();
        let detail = to_string(explanation(report));
        report.detail = None;
        let fields = to_string(report);
        // The report starts with its own field `status`, which is the code here.
        let code_and_fields = &fields[r#"{"status":"#.len()..fields.len() - 1];
        let mut body = String::with_capacity(128 + detail.len() + fields.len());
        body.extend([r#"{"type":"urn:sluice:problem:"#, code, r#"","title":""#]);
        body.extend(code.chars().map(|letter| if letter == '_' { ' ' } else { letter }));
        body.extend([r#"","status":"#, self.status.as_str(), r#","detail":"#, &detail]);
        body.extend([r#","code":"#, code_and_fields]);
        if let Some(lookup) = &self.lookup {
            body.extend([r#","lookup":"#, &to_string(lookup)]);
        }
        body + "}"
    }

    /// The value of the header `Retry-After`.
    pub(super) fn retry_after_s(&self) -> Option<u32> {
        matches!(self.status, StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE)
            .then(|| self.reply.report.retry_after_ms.unwrap_or(0).div_ceil(1000).max(1))
    }

    /// Creates the problem of a request that the port cannot read.
    pub(super) fn invalid(status: StatusCode, detail: impl Display) -> Self {
        Self { status, ..AdapterReply::error(ReportStatus::Invalid, detail).into() }
    }

    /// A package of 0.1.3 resolves the id of a change whose answer it has lost. It would report
    /// `invalid` as the answer to that change, which may have been made.
    pub(super) fn of_resolve() -> Self {
        let detail = "resolve is gone: send the request again with the same id";
        AdapterReply::error(ReportStatus::OutcomeUnknown, detail).into()
    }

    pub(super) fn wrong_method(allowed: &[&str]) -> Self {
        let allow = allowed.join(", ");
        let detail = format!("this path has only the methods {allow}");
        Self { allow: Some(allow), ..Self::invalid(StatusCode::METHOD_NOT_ALLOWED, detail) }
    }

    pub(super) fn into_response(mut self) -> Response<Body> {
        let status = self.status;
        let retry_after_s = self.retry_after_s();
        let allow = self.allow.take();
        let mut response = response(PROBLEM_JSON, self.into_body());
        *response.status_mut() = status;
        let headers = response.headers_mut();
        if status == StatusCode::UNAUTHORIZED {
            headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        if let Some(seconds) = retry_after_s {
            headers.insert(RETRY_AFTER, seconds.into());
        }
        if let Some(allow) = allow {
            headers.insert(ALLOW, allow.try_into().expect("the names of methods are ASCII"));
        }
        response
    }
}

impl From<AdapterReply> for HttpProblem {
    fn from(reply: AdapterReply) -> Self {
        let status = match reply.report.status.class() {
            StatusClass::Unauthenticated => StatusCode::UNAUTHORIZED,
            StatusClass::Forbidden => StatusCode::FORBIDDEN,
            StatusClass::Missing => StatusCode::NOT_FOUND,
            StatusClass::Later => StatusCode::TOO_MANY_REQUESTS,
            StatusClass::Unanswered => StatusCode::SERVICE_UNAVAILABLE,
            // This includes `invalid`. The port has checked the range of each field, so the engine
            // has found a conflict with another field or with its state.
            StatusClass::Decided | StatusClass::Rejected => StatusCode::CONFLICT,
        };
        Self { status, reply, allow: None, lookup: None }
    }
}

impl From<ArgumentError> for HttpProblem {
    fn from(error: ArgumentError) -> Self {
        let report = refusal(ReportStatus::Invalid).detail(error.to_string()).field(error.field);
        Self { status: StatusCode::BAD_REQUEST, ..AdapterReply::from(report).into() }
    }
}

/// The problem for a reply that is no success.
pub(super) fn problem_of(reply: AdapterReply, command: &AdapterCommand) -> HttpProblem {
    let is_at_limit = reply.report.status == ReportStatus::LimitReached;
    let mut problem = HttpProblem::from(reply);
    let key_kind = problem.reply.report.key_name.as_deref();
    problem.lookup = is_at_limit.then(|| lookup_target(command, key_kind)).flatten();
    problem
}

/// The document of this refusal, without `lookup`.
pub(super) fn shared_document(refusal: &SharedRefusal) -> &str {
    refusal.problem_document.get_or_init(|| HttpProblem::from(refusal.reply.clone()).into_body())
}

/// The whole document of a reply with the status 409, if other requests get the same.
pub(super) fn frequent_conflict(reply: &BatchReply) -> Option<&str> {
    let BatchReply::Refused(refusal) = reply else { return None };
    let status = refusal.reply.report.status;
    let is_whole = status.class() == StatusClass::Decided && status != ReportStatus::LimitReached;
    is_whole.then(|| shared_document(refusal))
}

/// Creates a response with the status 200 that no cache may store.
pub(super) fn response(media_type: &'static str, body: impl Into<Body>) -> Response<Body> {
    let mut response = Response::new(body.into());
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(media_type));
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

/// The path that lists the orders which count towards the limit.
fn lookup_target(command: &AdapterCommand, key_kind: Option<&str>) -> Option<String> {
    let holder = command.limit_holder(key_kind)?;
    Some(format!("/v1/users/{}/reservations", segment(holder)))
}
