//! Finds the route of a request, and checks its path, its query, its headers and its body.
//!
//! Deliberately not here: tokens, and the checks against web pages (`handler`).

use std::cell::RefCell;
use std::fmt;
use std::time::Duration;

use hyper::http::request::Parts;
use hyper::{Method, StatusCode};
use percent_encoding::percent_decode_str;
use serde::de::{self, Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::{Map, Value as Json};

use super::arguments::RouteArguments;
use super::calls::HttpCall;
use super::connection;
use super::field::HttpField;
use super::problem::HttpProblem;
use super::routes::{HttpRoute, ROUTES};

/// Parses the bytes of a whole connection as the port does, without a socket and without an engine.
/// Returns the result of each complete request. The fuzz target `http_request` calls it.
///
/// # Panics
/// If it is called inside a tokio runtime.
pub fn parse_connection(bytes: &[u8]) -> Vec<Result<HttpCall, HttpProblem>> {
    let results = RefCell::new(Vec::new());
    let respond = |head: Parts, body: Vec<u8>| {
        results
            .borrow_mut()
            .push(find_route(&head).and_then(|route| parse_request(route, &head, &body)));
        std::future::ready(Default::default())
    };
    let mut settings = connection::settings();
    // The end of the bytes must not cancel the last request.
    settings.half_close(true);
    let stream = tokio::io::join(bytes, tokio::io::sink());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    let served = connection::serve(&settings, stream, Duration::from_secs(60), respond);
    // Malformed HTTP ends the connection with an error. The results before it are valid.
    let _ = runtime.expect("a runtime without I/O needs no resources").block_on(served);
    results.into_inner()
}

/// Converts a request to its call. `route` must be the result of [`find_route`].
pub(super) fn parse_request(
    route: &HttpRoute,
    head: &Parts,
    body: &[u8],
) -> Result<HttpCall, HttpProblem> {
    let mut arguments = RouteArguments::default();

    let fields = route.path_fields();
    let segments = head.uri.path().split('/').zip(route.path.split('/'));
    let segments = segments.filter(|(_, pattern)| pattern.starts_with('{'));
    let path =
        fields.iter().zip(segments).map(|(field, (text, _))| (field.name.into(), decode(text)));
    arguments.add(&fields, to_values(&fields, path)?)?;

    let pairs = head.uri.query().unwrap_or_default().split('&').filter(|pair| !pair.is_empty());
    let pairs = pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    let query = pairs.map(|(name, text)| (decode(name), decode(text)));
    arguments.add(route.query, to_values(route.query, query)?)?;

    let headers = route.headers.iter().flat_map(|field| {
        let values = head.headers.get_all(field.name).into_iter();
        values.map(|value| (field.name.into(), String::from_utf8_lossy(value.as_bytes()).into()))
    });
    arguments.add(route.headers, to_values(route.headers, headers)?)?;

    arguments.add(route.body, parse_body(body)?)?;
    Ok((route.to_call)(&arguments))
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
        let has_head = route.method == "GET" && !route.is_stream;
        if route.method == head.method.as_str() || has_head && head.method == Method::HEAD {
            return Ok(route);
        }
        methods.push(route.method);
        methods.extend(has_head.then_some("HEAD"));
    }
    if methods.is_empty() {
        let detail = "this path does not exist: /openapi.json lists all paths";
        return Err(HttpProblem::invalid(StatusCode::NOT_FOUND, detail));
    }
    Err(HttpProblem::wrong_method(&methods))
}

/// Converts the names and texts from a path, a query or headers to strings of JSON.
fn to_values(
    fields: &[HttpField],
    texts: impl Iterator<Item = (String, String)>,
) -> Result<Map<String, Json>, HttpProblem> {
    let mut values = Map::new();
    for (name, text) in texts {
        let is_known = fields.iter().any(|field| field.name == name);
        if values.insert(name.clone(), text.into()).is_some() && is_known {
            return Err(HttpProblem::invalid_field(&name, "must occur only once"));
        }
    }
    Ok(values)
}

fn parse_body(body: &[u8]) -> Result<Map<String, Json>, HttpProblem> {
    let invalid = |detail: String| HttpProblem::invalid(StatusCode::BAD_REQUEST, detail);
    if body.is_empty() {
        return Ok(Map::new());
    }
    if let Ok(RequestObject(object)) = serde_json::from_slice(body) {
        return Ok(object);
    }
    // The body may be a file, with a byte order mark or in UTF-16.
    let text = sluice_input::decode(body)
        .map_err(|error| invalid(format!("the body cannot be read: {error}")))?;
    match serde_json::from_str(&text) {
        Ok(RequestObject(object)) => Ok(object),
        Err(_) if text.trim().is_empty() => Ok(Map::new()),
        Err(error) if error.is_data() && !text.trim_start().starts_with('{') => {
            Err(invalid("the body must be a JSON object".to_owned()))
        }
        Err(error) => Err(invalid(format!("the body is not valid JSON: {error}"))),
    }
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

fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}
