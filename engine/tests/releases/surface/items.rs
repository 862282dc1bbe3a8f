//! Converts JSON, metrics and the OpenAPI document to items.
//!
//! Deliberately not here: values that differ between two runs, such as numbers, ids and messages.

use serde_json::Value;

use super::Items;

/// The fields at the top of an object whose values programs switch on.
const WORD_FIELDS: [&str; 17] = [
    "code",
    "condition",
    "error",
    "fault",
    "field",
    "finding",
    "hand_off",
    "kind",
    "outcome",
    "phase",
    "postgres_sink",
    "relay",
    "scope",
    "stage",
    "state",
    "status",
    "with",
];

/// The objects that have a key only after something has happened. The metrics have the same keys.
const COUNT_FIELDS: [&str; 2] = ["answers", "rejections"];

/// Adds the fields of an object with their types, and its words. `source` has printed the object.
pub fn add_json(source: &str, object: &Value, items: &mut Items) {
    items.extend(
        fields("", object).iter().map(|(path, kind)| format!("json {source}: {path} {kind}")),
    );
    for field in WORD_FIELDS {
        let word = object[field].as_str().filter(|text| !text.contains(' '));
        items.extend(word.map(|word| format!("word {source}: {field} {word}")));
    }
}

/// Returns the path and the type of each value, such as `groups[].lag` and `number`.
pub fn fields(path: &str, value: &Value) -> Vec<(String, &'static str)> {
    let kind = match value {
        Value::Object(_) if COUNT_FIELDS.iter().any(|name| path.ends_with(name)) => "object",
        Value::Object(object) => {
            let dot = if path.is_empty() { "" } else { "." };
            let below = |(name, value)| fields(&format!("{path}{dot}{name}"), value);
            return object.iter().flat_map(below).collect();
        }
        Value::Array(values) => {
            let elements = values.iter().flat_map(|value| fields(&format!("{path}[]"), value));
            return elements.chain([(path.to_owned(), "array")]).collect();
        }
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(_) => "number",
        Value::String(_) => "string",
    };
    vec![(path.to_owned(), kind)]
}

/// Adds each metric with its type, and each value of its labels.
pub fn add_metrics(scrape: &str, items: &mut Items) {
    let mut metric = "";
    for line in scrape.lines() {
        if let Some(name_and_type) = line.strip_prefix("# TYPE ") {
            items.insert(format!("metric {name_and_type}"));
            metric = name_and_type.split(' ').next().unwrap();
        } else if let Some((_, labels)) = line.split_once('{').filter(|_| !line.starts_with('#')) {
            let labels = labels.split('}').next().unwrap().split(',');
            // The buckets of a histogram may change, and not every machine allows io_uring.
            let labels = labels.filter(|l| !l.starts_with("le=") && !l.contains("io_uring"));
            items.extend(labels.map(|label| format!("metric {metric} {label}")));
        }
    }
}

/// Adds the routes of the HTTP port with their parameters, fields and statuses.
pub fn add_openapi(document: &Value, items: &mut Items) {
    let entries = |object: &Value| object.as_object().cloned().unwrap_or_default();
    for (name, schema) in entries(&document["components"]["schemas"]) {
        add_schema(&format!("http {name}"), schema_items("", &schema, "always"), items);
    }
    for (path, methods) in entries(&document["paths"]) {
        for (method, operation) in entries(&methods) {
            let route = format!("http {} {path}", method.to_uppercase());
            items.insert(format!("{route} operation {}", text(&operation["operationId"])));
            for parameter in operation["parameters"].as_array().unwrap() {
                let name = text(&parameter["name"]);
                let mut found = schema_items(name, &parameter["schema"], "optional");
                found.extend((parameter["required"] == false).then(|| format!("{name} optional")));
                add_schema(&format!("{route} {}", text(&parameter["in"])), found, items);
            }
            let request = &operation["requestBody"]["content"]["application/json"]["schema"];
            add_schema(&format!("{route} request"), schema_items("", request, "optional"), items);
            for (status, response) in entries(&operation["responses"]) {
                items.insert(format!("http status {status}"));
                for (media_type, content) in entries(&response["content"]) {
                    items.insert(format!("{route} {status} {media_type}"));
                    let found = schema_items("", &content["schema"], "always");
                    add_schema(&format!("{route} {status}"), found, items);
                }
            }
        }
    }
}

fn add_schema(source: &str, found: Vec<String>, items: &mut Items) {
    items.extend(found.into_iter().map(|item| format!("{source}: {}", item.trim_start())));
}

/// Returns the fields of a schema with their types and known values. A client can rely on a field
/// of a request that is `optional`, and on a field of a response that is `always` there. `promise`
/// is one of these two words.
fn schema_items(path: &str, schema: &Value, promise: &str) -> Vec<String> {
    let elements = |keyword| schema[keyword].as_array().into_iter().flatten();
    let mut found: Vec<_> =
        elements("enum").map(|name| format!("{path} = {}", text(name))).collect();
    let kind = schema["type"].as_str().or(schema["$ref"].as_str());
    found.extend(kind.map(|kind| format!("{path} {}", kind.rsplit('/').next().unwrap())));
    for inner in elements("anyOf").chain(schema.get("contentSchema")) {
        found.extend(schema_items(path, inner, promise));
    }
    if let Some(element) = schema.get("items") {
        found.extend(schema_items(&format!("{path}[]"), element, promise));
    }
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let path = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
        found.extend(schema_items(&path, field, promise));
        if elements("required").any(|required| required == name) == (promise == "always") {
            found.push(format!("{path} {promise}"));
        }
    }
    found
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}
