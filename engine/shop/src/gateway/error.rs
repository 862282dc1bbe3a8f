//! The errors of the API. A refusal of Sluice is no error, but a state of the buyer.

use std::time::Duration;

use axum::extract::rejection::JsonRejection;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Json, Response};
use serde_json::json;
use sluice_client::outcome::Outcome;
use thiserror::Error;

use crate::settings::ShopError;

#[derive(Debug, Error)]
pub(super) enum ApiError {
    #[error("{0}")]
    Invalid(String),
    #[error("Log in first.")]
    NotLoggedIn,
    #[error("The signature is wrong.")]
    WrongSignature,
    #[error("This account sends too many requests. Wait, and repeat the request.")]
    AccountLimited(Duration),
    /// The cause goes to the log, and not to the buyer.
    #[error("The outcome is unknown. Repeat the same request.")]
    Unavailable(#[from] ShopError),
}

impl From<sluice_client::Error> for ApiError {
    fn from(error: sluice_client::Error) -> Self {
        Self::Unavailable(error.into())
    }
}

impl From<JsonRejection> for ApiError {
    fn from(rejection: JsonRejection) -> Self {
        Self::Invalid(sluice_adapter::http::explain_json(&rejection))
    }
}

impl ApiError {
    /// The error for an outcome that the settings of this shop cannot cause.
    pub(super) fn unexpected(outcome: &impl Outcome) -> Self {
        let report = outcome.report();
        Self::Unavailable(format!("unexpected answer of Sluice: {}", report.explanation()).into())
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let (status, code) = match &self {
            Self::Invalid(_) => (StatusCode::BAD_REQUEST, "invalid"),
            Self::NotLoggedIn => (StatusCode::UNAUTHORIZED, "not_logged_in"),
            Self::WrongSignature => (StatusCode::FORBIDDEN, "wrong_signature"),
            Self::AccountLimited(_) => (StatusCode::TOO_MANY_REQUESTS, "account_limited"),
            Self::Unavailable(cause) => {
                tracing::warn!(%cause, "a request failed; the client will repeat it");
                (StatusCode::SERVICE_UNAVAILABLE, "unavailable")
            }
        };
        let retry_after_s = match self {
            Self::AccountLimited(wait) => Some(wait.as_millis().div_ceil(1000).max(1)),
            Self::Unavailable(_) => Some(1),
            _ => None,
        };
        let retry_after = retry_after_s.map(|wait| [(header::RETRY_AFTER, wait.to_string())]);
        let body = Json(json!({ "error": code, "message": self.to_string() }));
        (status, retry_after, body).into_response()
    }
}

/// The JSON body of a request. A form on another site cannot send this content type.
pub(super) type JsonBody<T> = Result<Json<T>, JsonRejection>;
