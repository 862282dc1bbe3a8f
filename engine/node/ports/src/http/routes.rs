//! The routes of the HTTP port. They follow from the table of commands and from the schemas of its
//! inputs. The parser and `/openapi.json` both use them, so they agree on every field.

use std::sync::LazyLock;

use serde_json::{Map, Value as Json};

use super::schema::input_fields;
use crate::command::{COMMANDS, CommandDeclaration, HIDDEN_HOLD_FIELDS};

/// The field that is a header, unless the path has it.
pub(super) const ID_FIELD: &str = "id";
pub(super) const ID_HEADER: &str = "Idempotency-Key";

/// The name of the header, and of its field.
pub(super) const TRACE_HEADER: &str = "traceparent";

pub(super) static ROUTES: LazyLock<Vec<HttpRoute>> =
    LazyLock::new(|| COMMANDS.iter().map(HttpRoute::new).collect());

/// One method of one path.
pub(super) struct HttpRoute {
    pub(super) command: &'static CommandDeclaration,
    /// The name of the command with a small first letter.
    pub(super) operation: String,
    pub(super) method: &'static str,
    pub(super) path: &'static str,
    pub(super) query: Vec<&'static str>,
    pub(super) has_id_header: bool,
    pub(super) body: Vec<String>,
    /// Further fields of the body, which neither a schema nor an error shows.
    pub(super) hidden: &'static [&'static str],
    /// The schema of each field of the input.
    pub(super) fields: Map<String, Json>,
}

impl HttpRoute {
    fn new(command: &'static CommandDeclaration) -> Self {
        let (method, target) = command.route.split_once(' ').expect("a route has a method");
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let query: Vec<_> = query.split_terminator('&').collect();
        let fields = input_fields(command.input);
        let mut body: Vec<_> = fields.keys().cloned().collect();
        for name in path.split('/').filter_map(path_field).chain(query.iter().copied()) {
            let at = body.iter().position(|field| field == name);
            body.remove(at.expect("the input has each field of its route"));
        }
        let has_id_header = body.iter().any(|name| name == ID_FIELD);
        body.retain(|name| name != ID_FIELD);
        let (initial, rest) = command.name.split_at(1);
        let operation = initial.to_ascii_lowercase() + rest;
        let hidden: &[_] = if command.name == "HoldCart" { &HIDDEN_HOLD_FIELDS } else { &[] };
        Self { command, operation, method, path, query, has_id_header, body, hidden, fields }
    }

    /// Whether a request of this route has a JSON body.
    pub(super) fn has_body(&self) -> bool {
        matches!(self.method, "POST" | "PUT" | "PATCH")
    }
}

/// The name of the field, if this segment of a route's path is one.
pub(super) fn path_field(segment: &str) -> Option<&str> {
    segment.strip_prefix('{')?.strip_suffix('}')
}
