//! The HTTP port: JSON over HTTP/1.1. `docs/reference/http.md` describes it for users.
//!
//! The modules from the top down. No module uses one above it:
//! - `handler`: answers one request; `event_stream`: the body with server-sent events
//! - `request`: converts a request to an [`HttpCall`]
//! - `openapi`: generates `/openapi.json` from the routes
//! - `routes`: all routes; `calls`: creates the call of a route from its arguments
//! - `fields`: the fields of requests and responses
//! - `arguments`: the checked values of a request; `field`: the types of fields
//! - `number_pattern`: a range of numbers as a regular expression
//! - `connection`: the limits of a connection; `timed_stream`: its timeouts
//! - `problem`: the responses for errors and refusals
//!
//! Deliberately not here: the calls of the engine ([`crate::command`]), and TLS.

mod arguments;
mod calls;
mod connection;
mod event_stream;
mod field;
mod fields;
mod handler;
mod number_pattern;
mod openapi;
mod problem;
mod request;
mod routes;
mod timed_stream;

use std::io;
use std::sync::Arc;

use tokio::io::{AsyncRead, AsyncWrite};

pub use self::calls::{EventStreamRequest, HttpCall};
pub(crate) use self::handler::respond;
pub use self::problem::HttpProblem;
pub use self::request::parse_connection;
use crate::context::AdapterContext;

/// The response to a connection beyond the maximum.
pub(crate) const TOO_MANY_CONNECTIONS: &[u8] = b"HTTP/1.1 503 Service Unavailable\r\n\
    connection: close\r\nretry-after: 1\r\ncontent-length: 0\r\n\r\n";

/// The response to a connection without TLS, if the port uses TLS. It ends with the connection.
pub(crate) const TLS_REQUIRED: &[u8] = b"HTTP/1.1 400 Bad Request\r\nconnection: close\r\n\
    content-type: text/plain\r\n\r\nthis port requires TLS: connect with https://\n";

/// Serves one connection until it ends.
pub(crate) async fn serve(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    context: Arc<AdapterContext>,
) -> io::Result<()> {
    let timeout = context.node.limits.request_timeout;
    let answer = |head, body| respond(Arc::clone(&context), head, body);
    connection::serve(&connection::settings(), stream, timeout, answer).await
}
