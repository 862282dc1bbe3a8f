//! Finds the route of a request, and creates its command from its path, its query, its headers and
//! its body.

use std::cell::RefCell;
use std::fmt;
use std::time::{Duration, Instant};

use hyper::http::request::Parts;
use hyper::{Method, StatusCode};
use serde::de::{self, Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::{Map, Value as Json};

use super::attempts::{attempt_in, stamp_hold};
use super::caller::HttpCaller;
use super::connection::{self, PORT_RULES, WhenIdle};
use super::framing::RequestRules;
use super::problem::HttpProblem;
use super::routes::{HttpRoute, ID_FIELD, ID_HEADER, ROUTES, TRACE_HEADER, path_field};
use super::text_forms::{
    PATH_PARAMETER, SEGMENT_IN_QUERY, read_id_header, read_query_part, read_segment,
};
use crate::command::{AdapterCommand, ArgumentError, ReplyDelivery, check_names};

const GZIP_START: &[u8] = b"\x1f\x8b";

/// Parses the bytes of a whole connection as the port does, without a socket and without an engine.
/// Returns the result of each complete request. The fuzz target `http_request` calls it.
///
/// # Panics
/// If it is called inside a tokio runtime.
pub fn parse_connection(bytes: &[u8]) -> Vec<Result<AdapterCommand, HttpProblem>> {
    let results = RefCell::new(Vec::new());
    let respond = |head: Parts, body: Vec<u8>| {
        results
            .borrow_mut()
            .push(find_route(&head).and_then(|route| parse_request(route, &head, &body)));
        std::future::ready(Default::default())
    };
    // The parser of hot requests also leaves `Host` to its caller.
    let rules = RequestRules { needs_host: false, ..PORT_RULES };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    let runtime = runtime.expect("a runtime without I/O needs no resources");
    let timeout = Duration::from_secs(60);
    let mut rest = bytes.to_vec();
    while !rest.is_empty() {
        let stream = tokio::io::join(&rest[..], tokio::io::sink());
        let limits = (timeout, Instant::now() + timeout);
        // Malformed HTTP ends the connection. The results before it are valid.
        let served =
            connection::serve(&rules, stream, limits, WhenIdle::GiveBack, |_| None, respond);
        let unused = runtime.block_on(served);
        rest = unused.map_or(Vec::new(), |(read, stream)| [&read[..], *stream.reader()].concat());
    }
    results.into_inner()
}

/// Converts a request to its command. `route` must be the result of [`find_route`].
pub(super) fn parse_request(
    route: &HttpRoute,
    head: &Parts,
    body: &[u8],
) -> Result<AdapterCommand, HttpProblem> {
    let name_header = |mut error: ArgumentError| {
        if route.has_id_header && error.field == ID_FIELD {
            ID_HEADER.clone_into(&mut error.field);
        }
        error
    };
    let mut fields = parse_body(body)?;
    let shown = fields.keys().map(String::as_str).filter(|name| !route.hidden.contains(name));
    check_names(shown, &route.body)?;
    for (name, text) in parameters(route, head)? {
        let Some(text) = text else {
            return Err(
                name_header(ArgumentError { field: name, why: "must be UTF-8".into() }).into()
            );
        };
        if fields.insert(name.clone(), text.into()).is_some() {
            let why = "must occur only once".to_owned();
            return Err(name_header(ArgumentError { field: name, why }).into());
        }
    }
    let mut command =
        (route.command.parse)(&(&Json::Object(fields)).into()).map_err(name_header)?;
    stamp_hold(&mut command, HttpCaller::of(&head.headers), attempt_in(&head.headers)?);
    Ok(command)
}

pub(super) fn find_route(head: &Parts) -> Result<&'static HttpRoute, HttpProblem> {
    let segments: Vec<_> = head.uri.path().split('/').collect();
    let has_path = |route: &&HttpRoute| {
        let mut patterns = route.path.split('/');
        let matches =
            |text: &&str| patterns.next().is_some_and(|p| p == *text || p.starts_with('{'));
        segments.iter().all(matches) && patterns.next().is_none()
    };
    let mut methods = Vec::new();
    for route in ROUTES.iter().filter(has_path) {
        // A stream takes events from its group, so it has no HEAD. hyper omits the body.
        let has_head =
            route.method == "GET" && route.command.reply.delivery != ReplyDelivery::Streamed;
        if route.method == head.method.as_str() || has_head && head.method == Method::HEAD {
            return Ok(route);
        }
        methods.push(route.method);
        methods.extend(has_head.then_some("HEAD"));
    }
    if let ["", "v1", "reservations", _, "resolve"] = segments[..] {
        return Err(HttpProblem::of_resolve());
    }
    if methods.is_empty() {
        let detail = "this path does not exist: /openapi.json lists all paths";
        return Err(HttpProblem::invalid(StatusCode::NOT_FOUND, detail));
    }
    Err(HttpProblem::wrong_method(&methods))
}

/// The names and the values of the fields in the query, the path and the headers. A value that is
/// not UTF-8 is `None`.
fn parameters(
    route: &HttpRoute,
    head: &Parts,
) -> Result<Vec<(String, Option<String>)>, ArgumentError> {
    let pairs = head.uri.query().unwrap_or_default().split('&').filter(|pair| !pair.is_empty());
    let pairs = pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    let read_name = |name: &str| read_query_part(name).unwrap_or_else(|| name.to_owned());
    let mut found: Vec<_> =
        pairs.map(|(name, text)| (read_name(name), read_query_part(text))).collect();
    let mut of_path = Vec::new();
    for (pattern, segment) in route.path.split('/').zip(head.uri.path().split('/')) {
        let Some(name) = path_field(pattern) else { continue };
        let text = match segment {
            SEGMENT_IN_QUERY => take_path_parameter(&mut found, name)?,
            _ => read_segment(segment),
        };
        of_path.push((name.to_owned(), text));
    }
    check_names(found.iter().map(|(name, _)| name.as_str()), &route.query)?;
    found.append(&mut of_path);
    if route.has_id_header {
        for value in head.headers.get_all(ID_HEADER) {
            found.push((ID_FIELD.to_owned(), read_id_header(value.as_bytes())));
        }
    }
    // Two such headers are invalid, so they are ignored too.
    let mut traces = head.headers.get_all(TRACE_HEADER).iter();
    if let (Some(value), None, true) = (traces.next(), traces.next(), route.command.is_traced()) {
        found.push((TRACE_HEADER.into(), Some(String::from_utf8_lossy(value.as_bytes()).into())));
    }
    Ok(found)
}

fn take_path_parameter(
    query: &mut Vec<(String, Option<String>)>,
    field: &str,
) -> Result<Option<String>, ArgumentError> {
    let parameter = format!("{PATH_PARAMETER}{field}");
    let mut values = query.extract_if(.., |(name, _)| *name == parameter);
    let why = match (values.next(), values.next()) {
        (Some((_, text)), None) => return Ok(text),
        (Some(_), Some(_)) => "must occur only once".to_owned(),
        (None, _) => format!("must be in the query as {parameter}: a proxy must pass on the query"),
    };
    Err(ArgumentError { field: field.to_owned(), why })
}

pub(super) fn parse_body(body: &[u8]) -> Result<Map<String, Json>, HttpProblem> {
    let invalid = |detail: String| HttpProblem::invalid(StatusCode::BAD_REQUEST, detail);
    if body.is_empty() {
        return Ok(Map::new());
    }
    if let Ok(RequestObject(object)) = serde_json::from_slice(body) {
        return Ok(object);
    }
    let text = body_text(body)?;
    match serde_json::from_str(&text) {
        Ok(RequestObject(object)) => Ok(object),
        Err(_) if text.trim().is_empty() => Ok(Map::new()),
        Err(error) if error.is_data() && !text.trim_start().starts_with('{') => {
            Err(invalid("the body must be a JSON object".to_owned()))
        }
        Err(error) => Err(invalid(format!("the body is not valid JSON: {error}"))),
    }
}

/// The body may be a file, with a byte order mark or in UTF-16.
pub(super) fn body_text(body: &[u8]) -> Result<String, HttpProblem> {
    if body.starts_with(GZIP_START) {
        let detail = "the body is compressed: send it without Content-Encoding";
        return Err(HttpProblem::invalid(StatusCode::UNSUPPORTED_MEDIA_TYPE, detail));
    }
    sluice_input::decode(body).map_err(|error| {
        HttpProblem::invalid(StatusCode::BAD_REQUEST, format!("the body cannot be read: {error}"))
    })
}

/// The object in a body. Unlike a [`Map`], it refuses a field with two different values.
struct RequestObject(Map<String, Json>);

impl<'de> Deserialize<'de> for RequestObject {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self(Map::new()))
    }
}

impl<'de> Visitor<'de> for RequestObject {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut fields: A) -> Result<Self, A::Error> {
        while let Some((name, value)) = fields.next_entry::<String, Json>()? {
            if self.0.get(&name).is_some_and(|earlier| *earlier != value) {
                let name = sluice_input::quote(&name);
                return Err(de::Error::custom(format!("the field {name} has two values")));
            }
            self.0.insert(name, value);
        }
        Ok(self)
    }
}
