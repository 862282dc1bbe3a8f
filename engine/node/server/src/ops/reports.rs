//! The routes below `/reports`. A shop sends the results of its reconciliation and the funnel of
//! its gateway there, and the node shows them with its own metrics. An operator lets the leader
//! forget the services that have ended.
//!
//! Deliberately not here: the limits and the storage of reports ([`crate::metrics::reports`]).

use std::sync::Arc;
use std::time::Instant;

use axum::Router;
use axum::extract::rejection::JsonRejection;
use axum::extract::{Extension, State};
use axum::http::StatusCode;
use axum::middleware::from_fn_with_state;
use axum::response::{IntoResponse, Json, Response};
use axum::routing::{get, post};
use serde::Deserialize;
use serde_json::json;
use sluice_access::AUDIT_TARGET;
use sluice_access::role::{ALL_GROUPS, Account, Permission};
use sluice_adapter::http::explain_json;

use super::guard::{self, OpsGuard};
use crate::metrics::Metrics;
use crate::metrics::report_types::{ReportError, ReportedFunnel, ReportedReconciliation};
use crate::metrics::reports::StoredReports;
use crate::metrics::services::ServiceKind;

/// The routes. The caller adds the checks of `Host` and `Origin`. The extractor `Json` requires
/// the content type of JSON, which a page of another site cannot send.
pub(super) fn routes<S: Clone + Send + Sync + 'static>(guard: &OpsGuard) -> Router<S> {
    let needs = |permission| from_fn_with_state((guard.clone(), permission), guard::require);
    // A reconciliation already needs this permission to read a statement.
    let report = Permission::Consume(ALL_GROUPS);
    Router::new()
        .route("/reports", get(list).route_layer(needs(Permission::Observe)))
        .route("/reports/reconciliation", post(put_reconciliation).route_layer(needs(report)))
        .route("/reports/funnel", post(put_funnel).route_layer(needs(report)))
        .route("/reports/forget", post(forget).route_layer(needs(Permission::Operate)))
        .with_state(Arc::clone(&guard.metrics))
}

async fn list(State(metrics): State<Arc<Metrics>>) -> Json<StoredReports> {
    Json(metrics.reports.get(Instant::now()))
}

async fn put_reconciliation(
    State(metrics): State<Arc<Metrics>>,
    body: Result<Json<ReportedReconciliation>, JsonRejection>,
) -> Response {
    store(body, |report| metrics.reports.put_reconciliation(report, Instant::now()))
}

async fn put_funnel(
    State(metrics): State<Arc<Metrics>>,
    body: Result<Json<ReportedFunnel>, JsonRejection>,
) -> Response {
    store(body, |report| metrics.reports.put_funnel(report, Instant::now()))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct EndedServices {
    kind: ServiceKind,
}

async fn forget(
    State(metrics): State<Arc<Metrics>>,
    Extension(account): Extension<Account>,
    body: Result<Json<EndedServices>, JsonRejection>,
) -> Response {
    let kind = match body {
        Ok(Json(ended)) => ended.kind,
        Err(error) => return refuse_body(&error),
    };
    let Some(count) = metrics.services.forget(kind) else {
        let error = "only the leader can forget services: use its ops port";
        return refusal(StatusCode::SERVICE_UNAVAILABLE, "not_leader", error);
    };
    let kind = kind.name();
    tracing::info!(target: AUDIT_TARGET, account = account.name, kind, count, "forgot services");
    Json(json!({ "ok": true, "services": count })).into_response()
}

fn store<R>(
    body: Result<Json<R>, JsonRejection>,
    put: impl FnOnce(R) -> Result<(), ReportError>,
) -> Response {
    match body.map(|Json(report)| put(report)) {
        Ok(Ok(())) => Json(json!({ "ok": true })).into_response(),
        Ok(Err(error @ ReportError::TooManySources)) => {
            refusal(StatusCode::CONFLICT, "too_many_sources", &error.to_string())
        }
        Ok(Err(error)) => refusal(StatusCode::BAD_REQUEST, "invalid", &error.to_string()),
        Err(error) => refuse_body(&error),
    }
}

fn refuse_body(error: &JsonRejection) -> Response {
    if matches!(error, JsonRejection::MissingJsonContentType(_)) {
        return refusal(StatusCode::UNSUPPORTED_MEDIA_TYPE, "not_json", &explain_json(error));
    }
    refusal(StatusCode::BAD_REQUEST, "invalid", &explain_json(error))
}

fn refusal(status: StatusCode, code: &str, error: &str) -> Response {
    (status, Json(json!({ "error": error, "code": code }))).into_response()
}
