//! Sends any well-formed HTTP request to a port of a node, on a connection of its own.

use std::io::{self, BufReader};
use std::time::Duration;

use sluice_client::ClientTls;
use sluice_server::http_client::OpsBody;
pub use sluice_server::http_client::agent;
use ureq::http::Request;

/// The longest wait for bytes from the server.
pub const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// A response whose body has not been read.
pub struct OpenResponse {
    /// The HTTP status.
    pub status: u16,
    /// The headers, in lower case. Each ends with CRLF.
    pub head: String,
    /// The body.
    pub body: OpsBody,
}

impl OpenResponse {
    /// Reads the whole body. Bytes that are not UTF-8 are replaced.
    pub fn text(mut self) -> String {
        let mut bytes = Vec::new();
        io::copy(&mut self.body, &mut bytes).expect("the body is complete");
        String::from_utf8_lossy(&bytes).into_owned()
    }
}

/// Sends a request such as `PUT /v1/products/1 {"stock":"5"}`.
///
/// # Panics
/// If the request is malformed, or gets no response.
pub fn send<'a>(
    address: &str,
    tls: Option<ClientTls>,
    request: &str,
    headers: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> OpenResponse {
    let mut words = request.splitn(3, ' ');
    let [method, target, body] = [(); 3].map(|()| words.next().unwrap_or_default());
    let mut builder = Request::builder().method(method).uri(format!("http://{address}{target}"));
    for (name, value) in headers {
        builder = builder.header(name, value);
    }
    if builder.headers_ref().is_some_and(|headers| !headers.contains_key("Connection")) {
        builder = builder.header("Connection", "close");
    }
    let sent = builder.body(body).map_err(ureq::Error::from);
    let sent = sent.and_then(|request| agent(tls, READ_TIMEOUT, READ_TIMEOUT).run(request));
    let (head, body) = sent.unwrap_or_else(|error| panic!("{request}: {error}")).into_parts();
    let lines = head.headers.iter().map(|(name, value)| {
        format!("{name}: {}\r\n", String::from_utf8_lossy(value.as_bytes()).to_lowercase())
    });
    let body = BufReader::new(body.into_reader());
    OpenResponse { status: head.status.as_u16(), head: lines.collect(), body }
}
