//! Decides who may send a request to the ops port: it checks `Host`, `Origin` and the token.
//!
//! Deliberately not here: which permission a path needs (`server`).

use std::pin::pin;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Json, Response};
use serde_json::json;
use sluice_access::accounts::{Login, LoginError};
use sluice_access::role::Permission;
use sluice_access::web_guard::WebRequest;
use sluice_access::{Access, RECHECK_INTERVAL};
use tokio::time::timeout;

use super::staff_proxy::StaffProxy;
use crate::metrics::Metrics;

/// Checks the requests of the ops port, and counts those that it rejects.
#[derive(Clone, Debug)]
pub(super) struct OpsGuard {
    pub(super) access: Arc<Access>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) proxy: Option<Arc<StaffProxy>>,
}

impl OpsGuard {
    /// Returns whether the account of a request has a permission. Use it for paths that answer
    /// every client, but give details only to some.
    pub(super) fn allows(&self, headers: &HeaderMap, permission: Permission<'_>) -> bool {
        self.log_in(headers).is_ok_and(|login| login.account().check(permission).is_ok())
    }

    /// The name from the proxy counts first, because a proxy may also pass on a token of its own.
    pub(super) fn log_in(&self, headers: &HeaderMap) -> Result<Login, LoginError> {
        match self.naming_proxy(headers) {
            Some(proxy) => proxy.log_in(&self.access.accounts, headers),
            None => self.access.accounts.log_in(bearer_token(headers).unwrap_or_default()),
        }
    }

    fn naming_proxy(&self, headers: &HeaderMap) -> Option<&StaffProxy> {
        self.proxy.as_deref().filter(|proxy| proxy.names_person(headers))
    }
}

/// Rejects a request that may come from a web page.
pub(super) async fn reject_web_pages(
    State(guard): State<OpsGuard>,
    request: Request,
    next: Next,
) -> Response {
    let headers = request.headers();
    let value = |name| headers.get(name).map(HeaderValue::as_bytes);
    let checked = guard.access.web_guard.check(&WebRequest {
        // Each route that accepts a body requires JSON itself. So a wrong method still gets 405.
        method: "GET",
        // The health checks of some load balancers have no `Host`. A browser always sends it.
        host: value(header::HOST).or(Some(b"localhost")),
        origin: value(header::ORIGIN),
        content_type: None,
    });
    match checked {
        Ok(()) => next.run(request).await,
        Err(error) => rejection(StatusCode::FORBIDDEN, "foreign_site", &error),
    }
}

/// Rejects a request whose account does not have the permission. Otherwise adds the account to
/// the extensions of the request. A statement or a digest can wait for minutes, so a read
/// is checked again while it waits, and before it is answered.
pub(super) async fn require(
    State((guard, permission)): State<(OpsGuard, Permission<'static>)>,
    mut request: Request,
    next: Next,
) -> Response {
    let headers = request.headers().clone();
    let is_read = request.method().is_safe();
    let login = match authorize(&guard, &headers, permission) {
        Ok(login) => login,
        Err(rejection) => return *rejection,
    };
    request.extensions_mut().insert(login.account().clone());
    let mut answered = pin!(next.run(request));
    if !is_read {
        return answered.await;
    }
    loop {
        let response = timeout(RECHECK_INTERVAL, &mut answered).await.ok();
        let rejection = authorize(&guard, &headers, permission).err().map(|rejection| *rejection);
        if let Some(response) = rejection.or(response) {
            return response;
        }
    }
}

/// The response to a request that has no account.
pub(super) fn refuse_login(guard: &OpsGuard, error: LoginError) -> Response {
    guard.metrics.logins_refused.inc();
    let challenge = match error {
        LoginError::UnknownPerson | LoginError::UnclearPerson => {
            return rejection(StatusCode::FORBIDDEN, "forbidden", &error);
        }
        LoginError::MissingToken => r#"Bearer realm="sluice""#,
        LoginError::UnknownToken | LoginError::NoAccounts => {
            r#"Bearer realm="sluice", error="invalid_token""#
        }
    };
    let response = rejection(StatusCode::UNAUTHORIZED, "unauthenticated", &error);
    ([(header::WWW_AUTHENTICATE, challenge)], response).into_response()
}

/// Returns the login of a request, or the response that rejects it.
fn authorize(
    guard: &OpsGuard,
    headers: &HeaderMap,
    permission: Permission<'_>,
) -> Result<Login, Box<Response>> {
    let login = guard.log_in(headers).map_err(|error| refuse_login(guard, error))?;
    let Err(error) = login.account().check(permission) else { return Ok(login) };
    // The anonymous account does not have the permission, but an account with a token may.
    if bearer_token(headers).is_none() && guard.naming_proxy(headers).is_none() {
        return Err(refuse_login(guard, LoginError::MissingToken).into());
    }
    guard.metrics.requests_forbidden.inc();
    Err(rejection(StatusCode::FORBIDDEN, "forbidden", &error).into())
}

/// Returns the token in `Authorization: Bearer …`. Other schemes are ignored, because they may be
/// for a proxy.
fn bearer_token(headers: &HeaderMap) -> Option<&[u8]> {
    const SCHEME: &[u8] = b"Bearer ";
    let value = headers.get(header::AUTHORIZATION)?.as_bytes();
    let (scheme, token) = value.split_at_checked(SCHEME.len())?;
    scheme.eq_ignore_ascii_case(SCHEME).then(|| token.trim_ascii())
}

fn rejection(status: StatusCode, code: &str, error: &impl ToString) -> Response {
    (status, Json(json!({ "error": error.to_string(), "code": code }))).into_response()
}
