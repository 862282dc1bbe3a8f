//! Generates the OpenAPI document from the routes and their fields.
//!
//! The schema of a request has the forms that programs write, and leaves out those that only people
//! type, such as `10,000`. The schema of a response also allows what a later version may add:
//! fields, statuses and kinds of events.

use std::sync::LazyLock;

use serde_json::{Value as Json, json};

use super::field::{HttpField, body_schema, object_schema};
use super::fields::PROBLEM;
use super::problem::{CACHEABLE, EVENT_STREAM, JSON, PROBLEM_JSON};
use super::routes::{HttpRoute, ROUTES};
use crate::command::ReplyStatus;

/// The path of the document.
pub(super) const OPENAPI_PATH: &str = "/openapi.json";

/// The document as text.
pub(super) static OPENAPI: LazyLock<String> = LazyLock::new(|| document().to_string());

/// The HTTP statuses of problems.
const PROBLEM_STATUSES: [(&str, &str); 9] = [
    ("400", "The request is malformed. Nothing was done."),
    ("401", "The token is missing or unknown. Nothing was done."),
    ("403", "The account, the host or the origin is not allowed. Nothing was done."),
    ("404", "The product, the reservation, the sale, the line or the group does not exist."),
    ("409", "The engine has refused the request. `code` says why."),
    ("413", "The body is too large. Nothing was done."),
    ("415", "The header Content-Type is not application/json. Nothing was done."),
    ("429", "A limit is reached. Send the same request again after `Retry-After` seconds."),
    ("503", "The outcome is not known. Send the same request again."),
];

fn document() -> Json {
    let mut document = json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Sluice",
            "version": env!("CARGO_PKG_VERSION"),
            "description": "The stock engine of flash sales. Numbers of 64 bits are strings. \
                Times are in milliseconds since 1970. A node without accounts needs no token. \
                Later versions may add fields, statuses and kinds of events to responses.",
        },
        "security": [{ "token": [] }],
        "components": {
            "securitySchemes": { "token": { "type": "http", "scheme": "bearer" } },
            "schemas": { "Problem": schema_with_status(PROBLEM, "code"), "Status": status_schema() },
        },
    });
    for (status, help) in PROBLEM_STATUSES {
        let schema = json!({ "$ref": "#/components/schemas/Problem" });
        let mut response =
            json!({ "description": help, "content": { PROBLEM_JSON: { "schema": schema } } });
        if matches!(status, "429" | "503") {
            response["headers"]["Retry-After"] = json!({ "schema": { "type": "integer" } });
        }
        document["components"]["responses"][format!("Problem{status}")] = response;
    }
    for route in ROUTES {
        document["paths"][route.path][route.method.to_ascii_lowercase()] = operation(route);
    }
    document
}

fn operation(route: &HttpRoute) -> Json {
    let path = route.path_fields();
    let places = [("path", &path[..]), ("query", route.query), ("header", route.headers)];
    let parameters = places.into_iter().flat_map(|(place, fields)| {
        fields.iter().map(move |field| {
            let HttpField { name, is_required, .. } = field;
            json!({ "name": name, "in": place, "required": is_required, "schema": field.schema() })
        })
    });
    let mut operation = json!({
        "operationId": route.name,
        "summary": route.summary,
        "tags": [route.path.split('/').nth(2)],
        "parameters": parameters.collect::<Json>(),
        "responses": { "200": success_response(route) },
    });
    for (status, _) in PROBLEM_STATUSES {
        operation["responses"][status]["$ref"] =
            format!("#/components/responses/Problem{status}").into();
    }
    if route.is_cacheable {
        operation["responses"]["200"]["headers"]["Cache-Control"] =
            json!({ "required": true, "schema": { "type": "string", "const": CACHEABLE } });
    }
    if route.has_body() {
        // Even a body without fields is required, so that generated clients send its Content-Type.
        let content = json!({ JSON: { "schema": body_schema(route.body) } });
        operation["requestBody"] = json!({ "required": true, "content": content });
    }
    operation
}

fn success_response(route: &HttpRoute) -> Json {
    let schema = schema_with_status(route.reply, "status");
    if !route.is_stream {
        let help = "The request has succeeded. `status` names the state.";
        return json!({ "description": help, "content": { JSON: { "schema": schema } } });
    }
    let data = json!({ "anyOf": [schema, { "$ref": "#/components/schemas/Problem" }] });
    let message = json!({
        "type": "object",
        "properties": {
            "event": allow_additions(json!({ "type": "string", "enum": ["batch", "problem"] })),
            "data": { "type": "string", "contentMediaType": JSON, "contentSchema": data },
        },
    });
    json!({
        "description": "Server-sent events. The schema describes one of them.",
        "content": { EVENT_STREAM: { "schema": message } },
    })
}

/// The schema of an object with these fields, and with a status in the field `name`.
fn schema_with_status(fields: &[HttpField], name: &str) -> Json {
    let mut schema = allow_additions(object_schema(fields));
    schema["properties"][name] = json!({ "$ref": "#/components/schemas/Status" });
    schema["required"].as_array_mut().expect("the schema has this list").push(name.into());
    schema
}

fn status_schema() -> Json {
    let statuses = ReplyStatus::ALL.iter();
    let help = statuses.clone().map(|s| format!("- `{}`: {}\n", s.name(), s.description()));
    allow_additions(json!({
        "type": "string",
        "enum": statuses.map(|status| status.name()).collect::<Json>(),
        "description": help.collect::<String>(),
    }))
}

/// Converts a strict schema to one that allows unknown fields and unknown names, at every depth.
/// The known names become the first of two alternatives.
fn allow_additions(mut schema: Json) -> Json {
    let keywords = schema.as_object_mut().expect("a schema is an object");
    keywords.remove("additionalProperties");
    if let Some(known) = keywords.remove("enum") {
        let choices = json!([{ "type": "string", "enum": known }, { "type": "string" }]);
        keywords.insert("anyOf".to_owned(), choices);
    }
    if let Some(items) = keywords.get_mut("items") {
        *items = allow_additions(items.take());
    }
    if let Some(Json::Object(fields)) = keywords.get_mut("properties") {
        fields.values_mut().for_each(|field| *field = allow_additions(field.take()));
    }
    schema
}
