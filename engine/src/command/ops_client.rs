//! Sends HTTP requests to the ops port of a node, and converts its errors into errors of a command.
//!
//! Deliberately not here: what is requested.

use std::fmt::Display;
use std::io::{BufReader, Read};
use std::net::TcpStream;
use std::time::Duration;

use serde_json::Value as Json;
use sluice_server::http_client;

use super::exit::Exit;
use super::printer::CommandError;

const HTTP_OK: u16 = 200;
const HTTP_UNAVAILABLE: u16 = 503;

/// Maximum time to wait for further data from the node. A node with ten million reservations needs
/// a few seconds before it can return their totals.
const READ_TIMEOUT: Duration = Duration::from_secs(120);

/// How many bytes of an error response are read.
const ERROR_BODY_BYTES_MAX: u64 = 64 * 1024;

/// Sends a request to `host:port` and returns the body of the response as a stream. `timeout`
/// limits the time to connect. `wait` is how long the node may wait for the requested event before
/// it answers, so it is added to the read timeout.
pub(super) fn get_streaming(
    address: &str,
    path: &str,
    timeout: Duration,
    wait: Duration,
) -> Result<BufReader<TcpStream>, CommandError> {
    // The operating system rejects a socket timeout of 0.
    let timeout = timeout.max(Duration::from_millis(1));
    let response = http_client::get_streaming(address, path, timeout, wait + READ_TIMEOUT);
    let (status, mut body) = response.map_err(|error| unavailable(address, error))?;
    if status == HTTP_OK {
        return Ok(body);
    }
    let mut text = String::new();
    // If the body of an error response cannot be read, the error has no details.
    let _ = (&mut body).take(ERROR_BODY_BYTES_MAX).read_to_string(&mut text);
    Err(response_error(address, status, &serde_json::from_str(&text).unwrap_or_default()))
}

/// The error for a missing or unusable response.
pub(super) fn unavailable(address: &str, why: impl Display) -> CommandError {
    let message = format!(
        "no answer from the ops port at {address}: {why}. Check that the node is running, and that --ops is \
        the address of its ops port"
    );
    CommandError::new(Exit::Unavailable, "unavailable", message)
}

fn response_error(address: &str, status: u16, body: &Json) -> CommandError {
    let why = body["error"]
        .as_str()
        .unwrap_or("the response contains no reason; the node may run an older version");
    let (exit, code) = match (body["code"].as_str(), status) {
        (Some("not_reached"), _) => (Exit::Unavailable, "not_reached"),
        (Some("not_retained"), _) => (Exit::Refused, "not_retained"),
        (Some("too_many_changes"), _) => (Exit::Refused, "too_many_changes"),
        (Some("damaged"), _) => (Exit::Refused, "damaged"),
        (_, HTTP_UNAVAILABLE) => (Exit::Unavailable, "busy"),
        _ => (Exit::Unavailable, "unavailable"),
    };
    let error = CommandError::new(exit, code, format!("{address}: {why}")).field("status", status);
    let numbers = ["current_sequence", "lowest_available"]
        .into_iter()
        .filter_map(|name| Some((name, body[name].as_u64()?)));
    numbers.fold(error, |error, (name, number)| error.field(name, number))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_error_response_keeps_its_numbers() {
        let body =
            json!({ "error": "too long ago", "code": "not_retained", "lowest_available": 7 });
        let json = response_error("h:1", 410, &body).json();
        assert_eq!(
            (&json["exit"], &json["error"], &json["lowest_available"]),
            (&json!(1), &json!("not_retained"), &json!(7))
        );
        let json =
            response_error("h:1", 404, &json!({ "error": "there is nothing at /digest" })).json();
        assert_eq!((&json["exit"], &json["status"]), (&json!(3), &json!(404)));
    }
}
