//! The routes of the console: its files, and its calls below `/console/api/`.
//!
//! Deliberately not here: what a call does, and which role it needs (`sluice-console`).

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Bytes;
use axum::extract::{ConnectInfo, DefaultBodyLimit, Path, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::middleware::map_response;
use axum::response::{Html, IntoResponse, Json, Redirect, Response};
use axum::routing::{get, post};
use schemars::SchemaGenerator;
use serde_json::json;
use sluice_access::web_guard::WebGuardError;

use super::bounded::TimeExtension;
use super::browser_rules::add_browser_rules;
use super::dashboard::{FiguresReply, not_started};
use super::guard::{self, OpsGuard};
use crate::console::{ConsoleReply, NodeConsole, SharedConsole};
use crate::metrics::reports::StoredReports;

const CALLS_PATH: &str = "/console/api/";

/// The time for an upload over a slow line, or for saving the largest drop during a sale.
const CALL_TIME_MAX: Duration = Duration::from_mins(10);

/// Adds the types that the pages get from other routes than their calls.
pub fn add_console_schemas(generator: &mut SchemaGenerator) {
    generator.subschema_for::<FiguresReply>();
    generator.subschema_for::<StoredReports>();
}

pub(super) fn routes<S: Clone + Send + Sync + 'static>(
    guard: &OpsGuard,
    console: &SharedConsole,
) -> Router<S> {
    let calls = Router::new().route("/api/{call}", post(call).layer(DefaultBodyLimit::disable()));
    let (_, _, page) = console.files()[0];
    let files = console.files().iter().fold(calls, |router, (path, media_type, content)| {
        router.route(path, get(([(header::CONTENT_TYPE, *media_type)], *content)))
    });
    Router::new()
        .route("/", get(Redirect::temporary("/console")))
        .route("/console/", get(Redirect::temporary("/console")))
        // A released address, whose status must stay 200. The page itself goes on to the servers.
        .route("/dashboard", get(Html(page)))
        .nest("/console", files)
        .layer(map_response(add_browser_rules))
        .with_state((guard.clone(), Arc::clone(console)))
}

/// The limit for the body of this request, if it is not the usual one. The account is checked
/// first, so that a stranger cannot fill the memory.
pub(super) fn body_limit(
    guard: &OpsGuard,
    console: &dyn NodeConsole,
    head: &Parts,
    time: &TimeExtension,
) -> Option<usize> {
    let call = head.uri.path().strip_prefix(CALLS_PATH)?;
    let login = guard.log_in(&head.headers).ok()?;
    console.large_body_limit(call, login.account()).inspect(|_| time.grant(CALL_TIME_MAX))
}

async fn call(
    State((guard, console)): State<(OpsGuard, SharedConsole)>,
    ConnectInfo(time): ConnectInfo<TimeExtension>,
    Path(name): Path<String>,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let account = match guard.log_in(&headers) {
        Ok(login) => login.account().clone(),
        Err(error) => return guard::refuse_login(&guard, error),
    };
    // The form of another site cannot send this type, and a proxy signs in by a cookie.
    if headers.get(header::CONTENT_TYPE) != Some(&HeaderValue::from_static("application/json")) {
        let body = json!({ "error": WebGuardError::NotJson.to_string(), "code": "invalid" });
        return (StatusCode::UNSUPPORTED_MEDIA_TYPE, Json(body)).into_response();
    }
    time.grant(CALL_TIME_MAX);
    let Some(ConsoleReply { status, json }) = console.call(account, name, body.into()).await else {
        return not_started();
    };
    let status = StatusCode::from_u16(status).expect("the console knows its statuses");
    if status == StatusCode::FORBIDDEN {
        guard.metrics.requests_forbidden.inc();
    }
    (status, [(header::CONTENT_TYPE, "application/json")], json).into_response()
}
