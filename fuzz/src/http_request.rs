//! Parses arbitrary bytes as one connection to the HTTP port. The parser must not panic, each
//! problem must be a complete document, and the end of the bytes must not change earlier requests.
//!
//! The first byte selects whether the other bytes are used unchanged, or become one request with a
//! valid head. With a valid head, the fuzzer reaches the checks of the fields. Deliberately not
//! here: tokens, and the execution of a request.

use serde_json::Value;
use sluice_adapter::http::{answer_batch, parse_connection, parse_hot};

/// The fuzz target.
pub fn target(data: &[u8]) {
    let Some((mode, bytes)) = data.split_first() else { return };
    check_batch(bytes);
    let bytes = if mode & 1 == 1 { with_valid_head(bytes) } else { bytes.to_vec() };
    let results = parse_connection(&bytes);
    for problem in results.iter().filter_map(|result| result.as_ref().err()) {
        let document = problem.document();
        assert!(matches!(document["status"].as_u64(), Some(400 | 404 | 405 | 415)), "{document}");
        assert_eq!(document["code"], "invalid");
        let detail = document["detail"].as_str().expect("a problem has a detail");
        assert!((1..1000).contains(&detail.len()), "a problem quotes little of the request");
    }
    // A net thread must read a request exactly as hyper does.
    if let Some((command, len)) = parse_hot(&bytes) {
        assert_eq!(parse_connection(&bytes[..len]), [Ok(command)]);
        assert_eq!(parse_connection(&bytes[..len - 1]), []);
    }
    // A request that is cut off must never become another valid request.
    let cut = bytes.len().saturating_sub(usize::from(mode >> 1) + 1);
    assert!(results.starts_with(&parse_connection(&bytes[..cut])));
}

/// If the bytes are the body of a batch, each of its calls must get one answer.
fn check_batch(bytes: &[u8]) {
    let Ok(body) = str::from_utf8(bytes) else { return };
    let response = answer_batch(body).ok();
    // After a blank, the body is split into its calls first.
    assert_eq!(response, answer_batch(&format!(" {body}")).ok());
    let Some(response) = response else { return };
    let response: Value = serde_json::from_str(&response).expect("the response is JSON");
    // This fails for a call with a huge number, or with half of a surrogate pair.
    let Ok(request) = serde_json::from_slice::<Value>(bytes) else { return };
    let len = |list: &Value| list.as_array().expect("this is a list").len();
    assert_eq!(len(&response["answers"]), len(&request["calls"]));
}

/// Converts `METHOD TARGET`, a line feed and a body to a request.
fn with_valid_head(bytes: &[u8]) -> Vec<u8> {
    let mut parts = bytes.splitn(2, |byte| *byte == b'\n');
    let line = parts.next().unwrap_or_default();
    let body = parts.next().unwrap_or_default();
    let key = "01990000-0000-7000-8000-0000000000a1";
    let headers =
        format!(" HTTP/1.1\r\nIdempotency-Key: {key}\r\nContent-Length: {}\r\n\r\n", body.len());
    [line, headers.as_bytes(), body].concat()
}
