//! Parses the requests that each buyer causes, in their usual form, without hyper.
//!
//! This parser reports no error. It leaves each invalid or unusual request to hyper. So it must
//! accept only requests for which hyper and `request` give the same command and the same length.

use std::borrow::Cow;
use std::mem::MaybeUninit;
use std::sync::LazyLock;

use sluice_access::web_guard::WebRequest;
use sluice_input::plain_digits;

use super::attempts::{ATTEMPT_HEADER, GIVEN_UP_HEADER, read_attempt, stamp_hold};
use super::batch::BATCH_PATH;
use super::caller::HttpCaller;
use super::routes::{HttpRoute, ROUTES, TRACE_HEADER, path_field};
use super::shop_frame::is_frame_type;
use super::text_forms::{PATH_PARAMETER, SEGMENT_IN_QUERY, read_segment};
use crate::command::{AdapterCommand, Argument};

/// The most bytes of a head, and of a body. An incomplete request is parsed again after each read.
const PART_BYTES_MAX: usize = 4 * 1024;

/// The most bytes of the body of a batch. With its head, it must fit the input of a connection.
const BATCH_BYTES_MAX: usize = 24 * 1024;

const HEADERS_MAX: usize = 48;

/// Each of these is a `POST` or a `PUT` without query fields and without `Idempotency-Key`, whose
/// response no cache may store.
static HOT_ROUTES: LazyLock<[&HttpRoute; 5]> = LazyLock::new(|| {
    ["HoldCart", "Settle", "AnnouncePayment", "JoinLine", "ClaimTicket"].map(|name| {
        ROUTES.iter().find(|route| route.command.name == name).expect("the table has the command")
    })
});

/// A complete request. The caller must check `web` and `authorization`.
pub(super) struct HotRequest<'a> {
    pub(super) content: HotContent<'a>,
    pub(super) web: WebRequest<'a>,
    pub(super) authorization: Option<&'a [u8]>,
    /// The bytes of the head and the body.
    pub(super) len: usize,
}

pub(super) enum HotContent<'a> {
    Command(AdapterCommand, HttpCaller),
    /// The body of a batch. It is worth parsing only if the request is allowed.
    Batch(&'a str, HttpCaller, Option<u64>),
    /// The same for a shop's frame.
    Frame(&'a [u8], Option<u64>),
}

/// Why the bytes do not start with a hot request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HotMiss {
    Incomplete,
    Unusual,
}

/// The command and the length of the first request, if it is hot and no batch. The fuzz target
/// `http_request` compares them with those of hyper.
pub fn parse_hot(bytes: &[u8]) -> Option<(AdapterCommand, usize)> {
    match parse(bytes).ok()? {
        HotRequest { content: HotContent::Command(command, _), len, .. } => Some((command, len)),
        _ => None,
    }
}

pub(super) fn parse(bytes: &[u8]) -> Result<HotRequest<'_>, HotMiss> {
    use HotMiss::{Incomplete, Unusual};
    let may_start_with = |start: &[u8]| start.starts_with(&bytes[..bytes.len().min(start.len())]);
    let method = if may_start_with(b"POST /") {
        "POST"
    } else if may_start_with(b"PUT /v1/carts/") {
        "PUT"
    } else {
        return Err(Unusual);
    };
    let mut headers = [const { MaybeUninit::uninit() }; HEADERS_MAX];
    let mut head = httparse::Request::new(&mut []);
    let start = &bytes[..bytes.len().min(PART_BYTES_MAX)];
    let head_len = match head.parse_with_uninit_headers(start, &mut headers) {
        Ok(httparse::Status::Complete(len)) if head.version == Some(1) => len,
        Ok(httparse::Status::Partial) if start.len() < PART_BYTES_MAX => return Err(Incomplete),
        _ => return Err(Unusual),
    };
    let (route, body_len_max) = match head.path.ok_or(Unusual)? {
        BATCH_PATH => (None, BATCH_BYTES_MAX),
        path => (Some(find_route(method, path).ok_or(Unusual)?), PART_BYTES_MAX),
    };
    let [host, origin, content_type, authorization, length, trace, attempt] =
        read_headers(head.headers).ok_or(Unusual)?;
    let attempt = attempt.map(|text| read_attempt(text).ok_or(Unusual)).transpose()?;
    let body_len = match length {
        Some(digits) => plain_digits(digits).ok_or(Unusual)?,
        None => 0,
    };
    if body_len > body_len_max as u64 {
        return Err(Unusual);
    }
    let len = head_len + body_len as usize;
    let body = bytes.get(head_len..len).ok_or(Incomplete)?;
    let caller = HttpCaller::from_headers(|name| {
        head.headers.iter().find(|it| it.name.eq_ignore_ascii_case(name)).map(|it| it.value)
    });
    let content = match route {
        Some((route, in_path)) => {
            let mut command = read_command(route, in_path, trace, body).ok_or(Unusual)?;
            stamp_hold(&mut command, caller, attempt);
            HotContent::Command(command, caller)
        }
        None if is_frame_type(content_type) => HotContent::Frame(body, attempt),
        None => HotContent::Batch(str::from_utf8(body).map_err(|_| Unusual)?, caller, attempt),
    };
    let web = WebRequest { method, host, origin, content_type };
    Ok(HotRequest { content, web, authorization, len })
}

/// The name of a field in a path, and its encoded value.
type PathField<'a> = Option<(&'static str, &'a str)>;

fn find_route<'a>(method: &str, path: &'a str) -> Option<(&'static HttpRoute, PathField<'a>)> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~%:@".contains(&byte);
    HOT_ROUTES.iter().filter(|route| route.method == method).find_map(|&route| {
        let Some(start) = route.path.find('{') else {
            return (route.path == path).then_some((route, None));
        };
        let (before, rest) = route.path.split_at(start);
        let (field, after) = rest.split_at(rest.find('}')? + 1);
        let name = path_field(field)?;
        let rest = path.strip_prefix(before)?;
        // Without a `+` or a comma, a text has the same form in a query and in a path.
        let text = match rest.strip_prefix(SEGMENT_IN_QUERY) {
            Some(rest) => {
                let query = rest.strip_prefix(after)?.strip_prefix('?')?;
                query.strip_prefix(PATH_PARAMETER)?.strip_prefix(name)?.strip_prefix('=')?
            }
            None => rest.strip_suffix(after)?,
        };
        text.bytes().all(is_plain).then_some((route, Some((name, text))))
    })
}

/// `None` if one of these headers occurs twice, or if another one needs the general way.
fn read_headers<'a>(headers: &[httparse::Header<'a>]) -> Option<[Option<&'a [u8]>; 7]> {
    let names = [
        "host",
        "origin",
        "content-type",
        "authorization",
        "content-length",
        TRACE_HEADER,
        ATTEMPT_HEADER,
    ];
    let mut values = [None; 7];
    for header in headers {
        let is = |name: &&str| header.name.eq_ignore_ascii_case(name);
        let is_unusual = match names.iter().position(is) {
            Some(index) => values[index].replace(header.value).is_some(),
            // The HTTP client of Java offers an upgrade in each request, which the port ignores.
            None if is(&"connection") => ![&b"keep-alive"[..], b"upgrade, http2-settings"]
                .iter()
                .any(|value| header.value.eq_ignore_ascii_case(value)),
            None => ["transfer-encoding", "expect", GIVEN_UP_HEADER].iter().any(is),
        };
        if is_unusual {
            return None;
        }
    }
    Some(values)
}

fn read_command(
    route: &HttpRoute,
    in_path: PathField<'_>,
    trace: Option<&[u8]>,
    body: &[u8],
) -> Option<AdapterCommand> {
    let of_head: Option<(_, Cow<'_, str>)> = match in_path {
        Some((name, text)) if text.contains('%') => Some((name, read_segment(text)?.into())),
        Some((name, text)) => Some((name, text.into())),
        None => None,
    };
    let json = if body.is_empty() { "{}" } else { str::from_utf8(body).ok()? };
    let Argument::Object(mut fields) = serde_json::from_str(json).ok()? else { return None };
    let is_known = |name| route.body.iter().any(|it| it == name) || route.hidden.contains(&name);
    if !fields.iter().all(|(name, _)| is_known(*name)) {
        return None;
    }
    fields.extend(of_head.as_ref().map(|(name, text)| (*name, Argument::Text(text))));
    if let Some(trace) = trace
        && route.command.is_traced()
    {
        fields.push((TRACE_HEADER, Argument::Word(trace)));
    }
    (route.command.parse)(&Argument::Object(fields)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::parse_connection;

    const BODY: &str = r#"{"user":8,"items":[{"product":"7","quantity":1}],"note":null}"#;

    fn post(path: &str, headers: &str, body: &str) -> Vec<u8> {
        let len = body.len();
        format!("POST /v1/{path} HTTP/1.1\r\n{headers}Content-Length: {len}\r\n\r\n{body}").into()
    }

    fn put(path: &str, headers: &str, body: &str) -> Vec<u8> {
        [b"PUT", &post(path, headers, body)[4..]].concat()
    }

    #[test]
    fn hot_requests_and_their_mutations_have_the_command_that_hyper_gives() {
        let trace = "TraceParent: 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01\r\n";
        let attempt = "Sluice-Attempt: 00f067aa0ba902b7\r\n";
        let empty = r#"{"user":"a","items":[]}"#;
        let reference = r#""reference":"rAQAAAAAAAAAAAAAAAAAAAAEAAAAAAAAAAQABAL-Qx7s""#;
        for request in [
            put("carts/a", "idempotency-key: order-1\r\nConnection: Keep-Alive\r\n", BODY),
            put("carts/a%23", trace, empty),
            put("carts/,query?path_cart=a%2Fb", "", empty),
            put("carts/a", attempt, r#"{"user":"a","items":[],"one_purchase":true}"#),
            post("payments/notice", "", &format!("{{{reference}}}")),
            post("payments/settle", trace, &format!(r#"{{{reference},"payment":"a"}}"#)),
            post("sales/s/line/join", "", r#"{"user":"a"}"#),
        ] {
            assert_eq!(parse(&request).map(|hot| hot.len), Ok(request.len()));
            for at in 0..request.len() {
                assert_eq!(parse(&request[..at]).err(), Some(HotMiss::Incomplete));
                for byte in *b" \n\"%+,/?#0\\\xff" {
                    let mut changed = request.clone();
                    changed[at] = byte;
                    if let Some((command, len)) = parse_hot(&changed) {
                        assert_eq!(parse_connection(&changed[..len]), [Ok(command)]);
                    }
                }
            }
        }
    }

    #[test]
    fn a_segment_in_the_query_needs_exactly_one_text() {
        let cancel = |target: &str| {
            parse_connection(&post(&format!("reservations/{target}"), "", "")).remove(0)
        };
        assert_eq!(cancel(",query/cancel?path_id=a/b+c"), cancel("a%2Fb%20c/cancel"));
        assert_eq!(cancel(",query/cancel?path_id=,query"), cancel("%2Cquery/cancel"));
        for query in ["", "?path_id=", "?path_id=%ff", "?path_id=a&path_id=b", "?id=a"] {
            let problem = cancel(&format!(",query/cancel{query}")).unwrap_err();
            assert_eq!(problem.document()["field"], "id", "{query}");
        }
        assert!(cancel("a/cancel?path_id=b").is_err());
    }

    #[test]
    fn an_ambiguous_request_is_left_to_hyper() {
        for (header, body) in [
            ("Content-Length: 0", BODY),
            ("Transfer-Encoding: chunked", BODY),
            ("Connection: keep-alive, close", BODY),
            ("Expect: 100-continue", BODY),
            ("Host: b", BODY),
            ("A: b", &BODY.replace("note", "user")),
            ("A: b", &BODY.replace("\"note\":null", "\"cart\":\"b\"")),
        ] {
            let request = put("carts/a", &format!("Host: a\r\n{header}\r\n"), body);
            assert_eq!(parse(&request).err(), Some(HotMiss::Unusual), "{header} {body}");
        }
    }
}
