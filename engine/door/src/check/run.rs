//! Sends the requests of a check, reads their answers, and collects the findings.

use axum::body::Body;
use bytes::Bytes;
use hyper::header::{AsHeaderName, LOCATION};
use hyper::{Method, Request, Response};
use serde_json::Value;

use super::plan::{CheckAdvice, CheckFinding, CheckPlan, CheckResult, DoorCheckReport};
use crate::http_client::{SiteClient, SiteUrl, fetch};

/// The visitor of the badge with which the check enters, and the one that it forges.
pub(super) const GENUINE_VISITOR: &str = "door-check-genuine";
pub(super) const FORGED_VISITOR: &str = "door-check-forged";

/// A name that no page of a shop has.
pub(super) const MISSING_NAME: &str = "sluicedoorcheck";

pub(super) struct CheckRun<'a> {
    pub(super) plan: &'a CheckPlan,
    pub(super) http: SiteClient,
    /// The folder of the room's routes.
    pub(super) base: String,
    /// While the drop is far off: the cookie that makes the door apply its rules to the sender.
    pub(super) guard_cookie: Option<String>,
    pub(super) report: DoorCheckReport,
}

pub(super) type Fetched = Result<Response<Bytes>, String>;

impl CheckRun<'_> {
    /// Asks for a page.
    pub(super) async fn get(
        &self,
        site: &SiteUrl,
        path: &str,
        headers: &[(&str, &str)],
    ) -> Fetched {
        let headers = [&[("accept", "text/html")], headers].concat();
        self.send(Method::GET, format!("{site}{path}"), &headers).await
    }

    /// Asks a route of the room.
    pub(super) async fn ask_door(&self, name: &str, headers: &[(&str, &str)]) -> Fetched {
        self.get(&self.plan.site, &format!("{}{name}", self.base), headers).await
    }

    pub(super) async fn send(
        &self,
        method: Method,
        url: String,
        headers: &[(&str, &str)],
    ) -> Fetched {
        // A preflight has no cookies.
        let guard_cookie = self.guard_cookie.as_deref().filter(|_| method == Method::GET);
        let mut request = Request::builder().method(method).uri(url);
        let mut cookies = Vec::from_iter(guard_cookie);
        for (name, value) in headers.iter().filter(|(_, value)| !value.is_empty()) {
            match *name {
                "cookie" => cookies.push(value),
                _ => request = request.header(*name, *value),
            }
        }
        if !cookies.is_empty() {
            request = request.header("cookie", cookies.join("; "));
        }
        fetch(&self.http, request.body(Body::empty()).map_err(|error| error.to_string())?).await
    }

    pub(super) fn ok(&mut self, code: &'static str, message: impl Into<String>) {
        self.add(code, CheckResult::Ok, message);
    }

    pub(super) fn problem(&mut self, code: &'static str, message: impl Into<String>) {
        self.add(code, CheckResult::Problem, message);
    }

    pub(super) fn not_checked(&mut self, code: &'static str, message: impl Into<String>) {
        self.add(code, CheckResult::NotChecked, message);
    }

    pub(super) fn advise(&mut self, code: &'static str, message: impl Into<String>) {
        self.report.advice.push(CheckAdvice { code, message: message.into() });
    }

    fn add(&mut self, code: &'static str, result: CheckResult, message: impl Into<String>) {
        self.report.findings.push(CheckFinding { code, result, message: message.into() });
    }
}

pub(super) fn is_success(fetched: &Fetched) -> bool {
    fetched.as_ref().is_ok_and(|response| response.status().is_success())
}

/// Whether a limit or a fault has hidden what the site would answer.
pub(super) fn is_unanswered(fetched: &Fetched) -> bool {
    !fetched.as_ref().is_ok_and(|it| it.status() != 429 && !it.status().is_server_error())
}

/// Whether the door has refused the request. Only a shop that has got it redirects with `again`.
pub(super) fn is_sent_to_wait(fetched: &Fetched) -> bool {
    let next = header_of(fetched, LOCATION);
    next.starts_with("/_sluice/") && !next.contains("wait?again")
}

pub(super) fn header_of(fetched: &Fetched, name: impl AsHeaderName) -> &str {
    let value = fetched.as_ref().ok().and_then(|response| response.headers().get(name));
    value.and_then(|value| value.to_str().ok()).unwrap_or_default()
}

pub(super) fn json_of(fetched: &Fetched) -> Value {
    let body = fetched.as_ref().map(|response| serde_json::from_slice(response.body()));
    body.ok().and_then(Result::ok).unwrap_or_default()
}

pub(super) fn describe(fetched: &Fetched) -> String {
    match fetched {
        Ok(response) => format!("the status {}", response.status().as_u16()),
        Err(why) => format!("no answer ({why})"),
    }
}
