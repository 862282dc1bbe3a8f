//! A blocking client for the HTTP port. It opens a connection for each request, and compares each
//! JSON response with the schema in `/openapi.json`. Unlike this schema, it allows no unknown field
//! or name. Only the state of a line or a drop may be cacheable.

use std::io::{BufRead, Read};
use std::net::{SocketAddr, TcpStream};
use std::sync::OnceLock;

use serde_json::Value;
use sluice_client::ClientTls;
use sluice_server::http_client::OpsBody;

pub use crate::http_request::READ_TIMEOUT;
use crate::http_request::{self, OpenResponse};

/// The address of the port, and the headers of each request.
#[derive(Clone, Debug)]
pub struct HttpClient {
    pub address: SocketAddr,
    pub tls: Option<ClientTls>,
    headers: Vec<(String, String)>,
}

/// A complete response.
#[derive(Debug)]
pub struct HttpAnswer {
    pub status: u16,
    /// The headers, in lower case.
    pub head: String,
    pub json: Value,
}

/// An open response with server-sent events.
pub struct ServerEvents(OpsBody);

impl HttpClient {
    pub fn new(address: SocketAddr) -> Self {
        Self { address, tls: None, headers: Vec::new() }.with("Content-Type", "application/json")
    }

    /// Returns a client that sends this header instead of an earlier one with the same name.
    pub fn with(&self, name: &str, value: &str) -> Self {
        let mut client = self.clone();
        client.headers.retain(|(other, _)| other != name);
        client.headers.push((name.to_owned(), value.to_owned()));
        client
    }

    /// Sends a request such as `PUT /v1/products/1 {"stock":"5"}`.
    pub fn send(&self, request: &str) -> HttpAnswer {
        static OPENAPI: OnceLock<Value> = OnceLock::new();
        let openapi = OPENAPI.get_or_init(|| {
            let plain = Self { tls: self.tls.clone(), ..Self::new(self.address) };
            forbid_additions(plain.send_unchecked("GET /openapi.json").json)
        });
        let answer = self.send_unchecked(request);
        let (media_type, schema) = match answer.status {
            200 => ("application/json", success_schema(openapi, request)),
            _ => ("application/problem+json", &openapi["components"]["schemas"]["Problem"]),
        };
        assert!(answer.head.contains(&format!("content-type: {media_type}\r\n")), "{answer:?}");
        assert!(answer.status == 200 || answer.json["status"] == answer.status, "{answer:?}");
        let is_line_state =
            answer.status == 200 && request.starts_with("GET ") && answer.json["tiers"].is_array();
        let is_drop_state =
            request.starts_with("GET /v1/drops/") && answer.json["state"].is_string();
        let caching = if is_line_state || is_drop_state { "public, max-age=1" } else { "no-store" };
        assert!(answer.head.contains(&format!("cache-control: {caching}\r\n")), "{answer:?}");
        check_schema(openapi, schema, &answer.json);
        answer
    }

    /// Sends a request, checks its HTTP status and its status name, and returns its body.
    #[track_caller]
    pub fn expect(&self, request: &str, status: u16, name: &str) -> Value {
        let answer = self.send(request);
        let found = &answer.json[if answer.status == 200 { "status" } else { "code" }];
        assert_eq!((answer.status, found.as_str()), (status, Some(name)), "{request}: {answer:?}");
        answer.json
    }

    #[track_caller]
    pub fn done(&self, request: &str) -> Value {
        self.expect(request, 200, "done")
    }

    pub fn send_unchecked(&self, request: &str) -> HttpAnswer {
        let OpenResponse { status, head, body } = self.start(request);
        assert!(head.contains("content-length: "), "{request}: {head}");
        HttpAnswer { status, head, json: serde_json::from_reader(body).unwrap() }
    }

    pub fn events(&self, path: &str) -> ServerEvents {
        let OpenResponse { head, body, .. } = self.start(&format!("GET {path}"));
        assert!(head.contains("content-type: text/event-stream"), "{head}");
        ServerEvents(body)
    }

    fn start(&self, request: &str) -> OpenResponse {
        let headers = self.headers.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        http_request::send(&self.address.to_string(), self.tls.clone(), request, headers)
    }
}

impl ServerEvents {
    /// Returns the name and the data of the next message. `None` at the end of the stream.
    pub fn next_message(&mut self) -> Option<(String, Value)> {
        let mut lines = self.0.by_ref().lines().map(Result::unwrap);
        let name = lines.find_map(|line| Some(line.strip_prefix("event: ")?.to_owned()))?;
        Some((name, serde_json::from_str(lines.next()?.strip_prefix("data: ").unwrap()).unwrap()))
    }

    /// Returns the next batch that has events.
    pub fn next_batch(&mut self) -> Value {
        loop {
            let (name, batch) = self.next_message().expect("the stream has ended");
            assert_eq!(name, "batch", "{batch}");
            if !sequences(&batch).is_empty() {
                return batch;
            }
        }
    }
}

pub fn connect(address: SocketAddr) -> TcpStream {
    let socket = TcpStream::connect(address).unwrap();
    socket.set_read_timeout(Some(READ_TIMEOUT)).unwrap();
    socket.set_write_timeout(Some(READ_TIMEOUT)).unwrap();
    socket
}

/// The sequences of the events in a batch.
pub fn sequences(batch: &Value) -> Vec<u64> {
    let events = batch["events"].as_array().unwrap();
    events.iter().map(|event| event["sequence"].as_str().unwrap().parse().unwrap()).collect()
}

/// The request that acknowledges a batch of the group `orders`.
pub fn ack_request(batch: &Value) -> String {
    format!(r#"POST /v1/groups/orders/ack {{"receipt":{}}}"#, batch["receipt"])
}

/// Converts an OpenAPI document to one whose responses have only the documented fields and names.
/// The server that has sent the document must match it.
pub fn forbid_additions(mut document: Value) -> Value {
    match &mut document {
        Value::Array(values) => values.iter_mut().for_each(|v| *v = forbid_additions(v.take())),
        Value::Object(object) => {
            object.values_mut().for_each(|value| *value = forbid_additions(value.take()));
            if object.contains_key("properties") && object.contains_key("required") {
                object.insert("additionalProperties".to_owned(), false.into());
            }
            if let Some(known) = object.get("anyOf").and_then(|any| any[0].get("enum")).cloned() {
                object.remove("anyOf");
                object.insert("enum".to_owned(), known);
            }
        }
        _ => {}
    }
    document
}

fn success_schema<'a>(openapi: &'a Value, request: &str) -> &'a Value {
    let words: Vec<_> = request.split([' ', '?']).collect();
    let matches = |pattern: &str| {
        let mut pairs = pattern.split('/').zip(words[1].split('/'));
        pattern.matches('/').count() == words[1].matches('/').count()
            && pairs.all(|(pattern, segment)| pattern == segment || pattern.starts_with('{'))
    };
    let paths = openapi["paths"].as_object().unwrap();
    let (_, path) = paths.iter().find(|(pattern, _)| matches(pattern)).unwrap();
    &path[words[0].to_ascii_lowercase()]["responses"]["200"]["content"]["application/json"]["schema"]
}

/// Checks the names and the types of all fields, and the statuses and kinds of events.
fn check_schema(openapi: &Value, schema: &Value, value: &Value) {
    let schema = schema["$ref"].as_str().map_or(schema, |to| openapi.pointer(&to[1..]).unwrap());
    let is_known = schema["enum"].as_array().is_none_or(|known| known.contains(value));
    assert!(is_known, "{value} is not documented in {schema}");
    match (schema["type"].as_str(), value) {
        (Some("object"), Value::Object(fields)) => {
            for name in schema["required"].as_array().unwrap() {
                assert!(fields.contains_key(name.as_str().unwrap()), "{value} lacks {name}");
            }
            fields.iter().for_each(|(name, value)| {
                check_schema(openapi, &schema["properties"][name], value);
            });
        }
        (Some("array"), Value::Array(values)) => {
            values.iter().for_each(|value| check_schema(openapi, &schema["items"], value));
        }
        (Some("string"), Value::String(_))
        | (Some("integer"), Value::Number(_))
        | (Some("boolean"), Value::Bool(_)) => {}
        _ => panic!("{value} does not match the schema {schema}"),
    }
}
