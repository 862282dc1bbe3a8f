//! The headers that protect the console in a browser.

use axum::http::{HeaderValue, header};
use axum::response::Response;

/// The page loads nothing from other sites, and no other site can show it in a frame. The browser
/// also refuses each script that assigns a string to `innerHTML`.
const CONTENT_POLICY: &str = "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; \
    form-action 'none'; require-trusted-types-for 'script'";

pub(super) async fn add_browser_rules(mut response: Response) -> Response {
    for (name, value) in [
        (header::CONTENT_SECURITY_POLICY, CONTENT_POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CACHE_CONTROL, "no-store"),
    ] {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}
