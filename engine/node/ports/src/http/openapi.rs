//! Generates the OpenAPI document from the routes.

use std::sync::LazyLock;

use schemars::JsonSchema;
use serde_json::{Value as Json, json};
use sluice_protocol::report::{Report, ReportStatus};

use super::batch::{BATCH_PATH, CALL_FIELD, is_batched};
use super::lookup_csv::{CSV, EARLY_HEADER, HORIZON_HEADER, NEXT_HEADER};
use super::problem::{CACHEABLE, EVENT_STREAM, JSON, PROBLEM_JSON};
use super::routes::{HttpRoute, ID_FIELD, ID_HEADER, ROUTES, path_field};
use super::schema::{open_list, parameter, request_object, response_object};
use super::shop_frame::SHOP_FRAME;
use super::text_forms::ID_HEADER_PATTERN;
use crate::command::{CALLS_MAX, RESERVATION, ReplyDelivery, ReplyShape};

/// The path of the document.
pub(super) const OPENAPI_PATH: &str = "/openapi.json";

/// The document as text.
pub(super) static OPENAPI: LazyLock<String> = LazyLock::new(|| document().to_string());

/// Marks the operations that a batch can have.
const BATCHED_MARK: &str = "x-batched";

/// What a reader of the document sees first.
const INTRODUCTION: &str = "The stock engine of flash sales. A shop sells with two requests. \
    `holdCart` holds the items of a cart, and returns a `reference`. When the buyer has paid, \
    `settle` takes this reference and the id of the payment, and sells the cart. Each cart is one \
    purchase, so the next purchase needs a new name. `applyDrop` sets up what is on sale.\n\n\
    Numbers of 64 bits are strings. Times are in milliseconds since 1970. A node without accounts \
    needs no token. Later versions may add fields, statuses and kinds of events to responses.";

/// The HTTP statuses of problems.
const PROBLEM_STATUSES: [(&str, &str); 9] = [
    ("400", "The request is malformed. Nothing was done."),
    ("401", "The token is missing or unknown. Nothing was done."),
    ("403", "The account, the host or the origin is not allowed. Nothing was done."),
    ("404", "The product, the order, the drop, the waiting room or the group does not exist."),
    ("409", "The engine has refused the request. `code` says why."),
    ("413", "The body is too large. Nothing was done."),
    ("415", "The header Content-Type is not application/json. Nothing was done."),
    ("429", "A limit is reached. Send the same request again after `Retry-After` seconds."),
    ("503", "The outcome is not known. Send the same request again."),
];

fn document() -> Json {
    let mut report = response_object(Report::json_schema)["properties"].take();
    report["status"] = json!({ "$ref": "#/components/schemas/Status" });
    report["failed_items"]["items"]["properties"]["status"] = report["status"].clone();
    let mut document = json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Sluice",
            "version": env!("CARGO_PKG_VERSION"),
            "description": INTRODUCTION,
        },
        "security": [{ "token": [] }],
        "components": {
            "securitySchemes": { "token": { "type": "http", "scheme": "bearer" } },
            "schemas": { "Problem": problem_schema(&report), "Status": status_schema() },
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
    for route in ROUTES.iter() {
        document["paths"][route.path][route.method.to_ascii_lowercase()] =
            operation(route, &report);
    }
    document["paths"][BATCH_PATH]["post"] = batch_operation(&report);
    document
}

/// `report` has the schema of each field of a report.
fn operation(route: &HttpRoute, report: &Json) -> Json {
    let path = route.path.split('/').filter_map(path_field).map(|name| (name, "path"));
    let named = path.chain(route.query.iter().map(|name| (*name, "query")));
    let parameters = named.map(|(name, place)| parameter(name, place, &route.fields[name]));
    let header = route.has_id_header.then(|| id_header(&route.fields[ID_FIELD]));
    let mut operation = json!({
        "operationId": route.operation,
        "summary": route.command.summary,
        "tags": [route.path.split('/').nth(2)],
        "parameters": parameters.chain(header).collect::<Json>(),
        "responses": { "200": success_response(route.command.reply, report) },
    });
    add_problems(&mut operation);
    if is_batched(route) {
        operation[BATCHED_MARK] = true.into();
    }
    if route.command.reply.delivery == ReplyDelivery::Cacheable {
        operation["responses"]["200"]["headers"]["Cache-Control"] =
            json!({ "required": true, "schema": { "type": "string", "const": CACHEABLE } });
    }
    if route.command.reply.delivery == ReplyDelivery::JsonOrCsv {
        describe_lookup(&mut operation["responses"]["200"], report);
    }
    if route.has_body() {
        // Even a body without fields is required, so that generated clients send its Content-Type.
        let fields = route.body.iter().map(|name| (name.clone(), route.fields[name].clone()));
        let content = json!({ JSON: { "schema": request_object(fields.collect()) } });
        operation["requestBody"] = json!({ "required": true, "content": content });
    }
    operation
}

/// A call has no schema, because the batch succeeds even if the call is invalid.
fn batch_operation(report: &Json) -> Json {
    let call = format!(
        "An object. `{CALL_FIELD}` is the id of an operation with `{BATCHED_MARK}`. The other \
         fields are those of its path and its body, `id` for `{ID_HEADER}`, and `traceparent`. \
         Or a short call: `[\"hold\", cart, user, [product, quantity, ...], options]` or \
         `[\"settle\", reference, payment, options]`."
    );
    let calls = json!({ "type": "array", "maxItems": CALLS_MAX, "items": { "description": call } });
    let request = json!({
        "type": "object",
        "properties": { "calls": calls },
        "required": ["calls"],
        "additionalProperties": false,
    });
    let answer = "The body that the route of the call would send. A problem has a `code`. \
        A short call can also get an array that starts with `held` or `sold`, or the index of an \
        equal refusal.";
    let answers = json!({ "type": "array", "items": { "description": answer } });
    let response = json!({
        "type": "object",
        "properties": { "status": report["status"], "answers": answers },
        "required": ["status", "answers"],
    });
    let mut operation = json!({
        "operationId": "batch",
        "summary": "Make many calls in one request",
        "description": format!("The body can also be a shop's frame, of the type {SHOP_FRAME}."),
        "tags": ["batch"],
        "parameters": [],
        "requestBody": { "required": true, "content": { JSON: { "schema": request } } },
        "responses": { "200": {
            "description": "Each call has its answer, in the order of the calls.",
            "content": { JSON: { "schema": response } },
        } },
    });
    add_problems(&mut operation);
    operation
}

fn add_problems(operation: &mut Json) {
    for (status, _) in PROBLEM_STATUSES {
        operation["responses"][status]["$ref"] =
            format!("#/components/responses/Problem{status}").into();
    }
}

fn id_header(field: &Json) -> Json {
    let mut header = parameter(ID_HEADER, "header", field);
    header["schema"]["pattern"] = ID_HEADER_PATTERN.into();
    header
}

/// Adds the CSV to the response of a lookup. Of all fields of a report, leaves those that a listed
/// reservation can have.
fn describe_lookup(response: &mut Json, report: &Json) {
    let page = &mut response["content"][JSON]["schema"]["properties"];
    let fields = &mut page["reservations"]["items"]["properties"];
    let is_kept = |name: &str| report.get(name).is_none() || RESERVATION.sometimes.contains(&name);
    fields.as_object_mut().expect("a reservation has fields").retain(|name, _| is_kept(name));
    fields["status"] = report["status"].clone();
    let header = |help| json!({ "description": help, "schema": { "type": "string" } });
    response["content"][CSV] = json!({ "schema": { "type": "string" } });
    response["headers"][NEXT_HEADER] = header("Only with CSV: the field `next`.");
    response["headers"][HORIZON_HEADER] = header("Only with CSV: the field `remembers_from_ms`.");
    response["headers"][EARLY_HEADER] = header("Only with CSV: the field `forgotten_early`.");
}

fn success_response(reply: ReplyShape, report: &Json) -> Json {
    let mut schema = reply.view.map_or(json!({ "type": "object" }), response_object);
    for name in ["status"].iter().chain(reply.always).chain(reply.sometimes) {
        schema["properties"][name] = report.get(name).expect("a report has this field").clone();
    }
    let mut required = schema["required"].as_array().cloned().unwrap_or_default();
    required.extend(["status"].iter().chain(reply.always).map(|name| json!(name)));
    schema["required"] = required.into();
    if reply.delivery != ReplyDelivery::Streamed {
        let help = "The request has succeeded. `status` names the state.";
        return json!({ "description": help, "content": { JSON: { "schema": schema } } });
    }
    let data = json!({ "anyOf": [schema, { "$ref": "#/components/schemas/Problem" }] });
    let message = json!({
        "type": "object",
        "properties": {
            "event": open_list(["batch", "problem"]),
            "data": { "type": "string", "contentMediaType": JSON, "contentSchema": data },
        },
    });
    json!({
        "description": "Server-sent events. The schema describes one of them.",
        "content": { EVENT_STREAM: { "schema": message } },
    })
}

/// A problem can have each field of a report. Its `code` is the status of this report.
fn problem_schema(report: &Json) -> Json {
    let text = |help| json!({ "type": "string", "description": help });
    let mut fields = report.clone();
    fields["type"] = text("`urn:sluice:problem:` and the code.");
    fields["title"] = text("The code as words.");
    fields["lookup"] =
        text("After `limit_reached`, the path that lists what the user or the key has.");
    fields["code"] = fields["status"].take();
    fields["status"] = json!({
        "type": "integer", "minimum": 400, "maximum": 599, "description": "The HTTP status.",
    });
    let required = ["type", "title", "status", "detail", "code"];
    json!({ "type": "object", "properties": fields, "required": required })
}

fn status_schema() -> Json {
    let statuses = ReportStatus::ALL.iter();
    let help = statuses.clone().map(|s| format!("- `{}`: {}\n", s.name(), s.description()));
    let mut schema = open_list(statuses.map(|status| status.name()).collect::<Json>());
    schema["description"] = help.collect::<String>().into();
    schema
}
