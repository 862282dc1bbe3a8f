//! Generates the TypeScript types of the console's replies, and checks that their file is current.
//! With `SLUICE_RECORD=1`, it writes the file. `.ci/scripts` checks the pages against it.

use std::path::Path;
use std::{env, fs};

use serde_json::{Map, Value, json};

const FILE: &str = "staff/console/web/replies.d.ts";

const RECORD_COMMAND: &str =
    "SLUICE_RECORD=1 cargo test --workspace --test command_line console_types::";

const LONG: &str = "/* oxlint-disable max-lines -- this is a generated table */\n";

#[test]
fn the_types_of_the_pages_are_current() {
    let mut schemas = sluice_console::reply_schemas();
    schemas.sort_keys();
    let declare = |(name, schema)| format!("\nexport type {name} = {};\n", type_of(schema, ""));
    let types: String = schemas.iter().map(declare).collect();
    let text = format!(
        "// Do not edit. This command writes the file:\n// {RECORD_COMMAND}\n{LONG}{types}"
    );
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(FILE);
    if env::var_os("SLUICE_RECORD").is_some() {
        fs::write(&path, &text).unwrap();
    }
    assert!(fs::read_to_string(path).unwrap() == text, "{FILE} is out of date: {RECORD_COMMAND}");
    let calls = schemas["Replies"]["properties"].as_object().unwrap();
    let untyped: Vec<_> = calls.keys().filter(|call| calls[*call] == true).collect();
    assert!(untyped.is_empty(), "these calls reply with JSON that has no type: {untyped:?}");
}

#[test]
fn a_schema_becomes_the_type_of_the_same_values() {
    let number = json!({ "type": "integer" });
    let choices = json!([{ "$ref": "#/$defs/A" }, { "const": "b" }]);
    for (schema, expected) in [
        (json!({ "type": ["array", "null"], "items": number }), "Array<number> | null"),
        (json!({ "type": "array", "prefixItems": [number, true] }), "[number, unknown]"),
        (json!({ "type": "string", "enum": ["a", "b"] }), r#""a" | "b""#),
        (json!({ "type": "object", "additionalProperties": number }), "Record<string, number>"),
        (
            json!({ "type": "object", "properties": { "a-b": number }, "oneOf": choices }),
            "{\n  \"a-b\"?: number;\n} & (A | \"b\")",
        ),
    ] {
        assert_eq!(type_of(&schema, ""), expected);
    }
}

/// Each keyword of a schema narrows it, so the type is the intersection of their unions.
fn type_of(schema: &Value, indent: &str) -> String {
    let list = |keyword: &str| schema[keyword].as_array().into_iter().flatten();
    let mut unions = vec![own_types(schema, indent)];
    for keyword in ["oneOf", "anyOf"] {
        unions.push(list(keyword).map(|choice| type_of(choice, indent)).collect());
    }
    unions.extend(list("allOf").map(|part| vec![format!("({})", type_of(part, indent))]));
    unions.extend(schema["$ref"].as_str().map(|path| vec![path.replace("#/$defs/", "")]));
    unions.retain(|union| !union.is_empty());
    let enclose = |union: &Vec<String>| match &union[..] {
        [only] => only.clone(),
        several => format!("({})", several.join(" | ")),
    };
    match &unions[..] {
        [] => "unknown".to_owned(),
        [only] => only.join(" | "),
        several => several.iter().map(enclose).collect::<Vec<_>>().join(" & "),
    }
}

fn own_types(schema: &Value, indent: &str) -> Vec<String> {
    if let Some(value) = schema.get("const") {
        return vec![value.to_string()];
    }
    if let Some(values) = schema["enum"].as_array() {
        return values.iter().map(Value::to_string).collect();
    }
    let kinds = schema["type"].as_array().cloned().unwrap_or_else(|| vec![schema["type"].clone()]);
    let translate = |kind| match kind {
        "integer" => "number".to_owned(),
        "array" => array_type(schema, indent),
        "object" => object_type(schema, indent),
        same => same.to_owned(),
    };
    kinds.iter().filter_map(Value::as_str).map(translate).collect()
}

fn array_type(schema: &Value, indent: &str) -> String {
    let Some(items) = schema["prefixItems"].as_array() else {
        return format!("Array<{}>", type_of(&schema["items"], indent));
    };
    let items: Vec<_> = items.iter().map(|item| type_of(item, indent)).collect();
    format!("[{}]", items.join(", "))
}

fn object_type(schema: &Value, indent: &str) -> String {
    let Some(fields) = schema["properties"].as_object() else {
        let by_pattern = schema["patternProperties"].as_object().into_iter().flat_map(Map::values);
        return match by_pattern.chain(schema.get("additionalProperties")).next() {
            Some(values) => format!("Record<string, {}>", type_of(values, indent)),
            None => "object".to_owned(),
        };
    };
    let inner = format!("{indent}  ");
    let declare = |(name, field): (&String, &Value)| {
        let is_required = schema["required"].as_array().is_some_and(|it| it.contains(&json!(name)));
        let mark = if is_required { "" } else { "?" };
        let key = if name.contains('-') { format!("{name:?}") } else { name.clone() };
        format!("{inner}{key}{mark}: {};\n", type_of(field, &inner))
    };
    format!("{{\n{}{indent}}}", fields.iter().map(declare).collect::<String>())
}
