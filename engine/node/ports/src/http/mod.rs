//! The HTTP port: JSON over HTTP/1.1. `docs/reference/http.md` describes it for users.
//!
//! The modules from the top down. No module uses one above it:
//! - `session`: a connection on a net thread; `hot_request`: the requests that it parses itself
//! - `tunnel`: passes all other requests to hyper
//! - `handler`: answers one request; `event_stream`: the body with server-sent events
//! - `openapi`: generates `/openapi.json` from the routes
//! - `batch`: many calls in one request; `short_calls`: those that are arrays
//! - `shop_frame`: the binary batch of a `Shop`
//! - `frequent_replies`: the replies that need no report
//! - `request`: converts a request to its command
//! - `leader_hint`: the header that says which node leads
//! - `lookup_csv`: a page of reservations as CSV
//! - `attempts`: the headers against delayed holds; `caller`: which package has sent a request
//! - `routes`: all routes, from the table of commands
//! - `schema`: the schemas of requests and responses
//! - `connection`: runs hyper on a connection; `timed_stream`: its timeouts and its end
//! - `framing`: the size and the form of a request
//! - `problem`: the responses for errors and refusals
//! - `text_forms`: texts in paths, queries and headers

mod attempts;
mod batch;
mod caller;
mod connection;
mod event_stream;
mod framing;
mod frequent_replies;
mod handler;
mod hot_request;
mod leader_hint;
mod lookup_csv;
mod openapi;
mod problem;
mod request;
mod routes;
mod schema;
mod session;
mod shop_frame;
mod short_calls;
mod text_forms;
mod timed_stream;
mod tunnel;

pub use self::batch::answer_batch;
pub use self::connection::serve_routes;
pub use self::framing::{RequestFault, RequestRules, explain_json};
pub(crate) use self::frequent_replies::write_items;
pub use self::hot_request::parse_hot;
pub use self::problem::HttpProblem;
pub use self::request::parse_connection;
pub(crate) use self::session::HttpSession;
pub(crate) use self::shop_frame::{answer_frame, read_frame};

/// The response to a connection beyond the maximum.
pub(crate) const TOO_MANY_CONNECTIONS: &[u8] = b"HTTP/1.1 503 Service Unavailable\r\n\
    connection: close\r\nretry-after: 1\r\ncontent-type: application/problem+json\r\n\
    content-length: 177\r\n\r\n{\"type\":\"urn:sluice:problem:unavailable\",\
    \"title\":\"unavailable\",\"status\":503,\"code\":\"unavailable\",\
    \"detail\":\"this node has reached limits.connections_max: send the request again\"}";

/// The response to a connection without TLS, if the port uses TLS. It ends with the connection.
pub(crate) const TLS_REQUIRED: &[u8] = b"HTTP/1.1 400 Bad Request\r\nconnection: close\r\n\
    content-type: text/plain\r\n\r\nthis port requires TLS: connect with https://\n";
