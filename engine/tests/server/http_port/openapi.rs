//! The schemas in `/openapi.json`: responses may get additions, and requests are strict.

use serde_json::{Value, json};

use super::start;

/// Returns each object below `value`, with its path.
fn objects<'a>(path: &str, value: &'a Value) -> Vec<(String, &'a Value)> {
    let below = |(step, child): (String, &'a Value)| objects(&format!("{path}/{step}"), child);
    match value {
        Value::Object(object) => {
            let children = object.iter().map(|(name, child)| (name.clone(), child));
            children.flat_map(below).chain([(path.to_owned(), value)]).collect()
        }
        Value::Array(values) => {
            (0..).map(|at| format!("{at}")).zip(values).flat_map(below).collect()
        }
        _ => Vec::new(),
    }
}

#[test]
fn responses_allow_unknown_fields_and_names_and_requests_do_not() {
    let (_server, http) = start();
    let openapi = http.send_unchecked("GET /openapi.json").json;
    let is_request = |path: &str| path.contains("/requestBody") || path.contains("/parameters");
    let (mut open_lists, mut closed_lists) = (Vec::new(), Vec::new());
    for (path, schema) in objects("", &openapi) {
        // The reader of a drop's file checks its keys.
        if schema["type"] == "object" && !path.ends_with("/properties/file/anyOf/1") {
            let expected = if is_request(&path) { json!(false) } else { Value::Null };
            assert_eq!(schema["additionalProperties"], expected, "{path}");
        }
        if schema["anyOf"][1] == json!({ "type": "string" }) {
            assert!(!is_request(&path), "{path} allows any name");
            open_lists.push(schema["anyOf"][0]["enum"].as_array().unwrap());
        }
        if let Some(names) = schema["enum"].as_array().filter(|_| !path.ends_with("/anyOf/0")) {
            assert!(is_request(&path), "{path} allows only the known names");
            closed_lists.push(names);
        }
    }
    // A status, a kind of event, and a name of a server-sent event.
    for known in ["sold_out", "written_off", "batch"] {
        assert!(open_lists.iter().any(|names| names.contains(&json!(known))), "{known}");
    }
    assert!(closed_lists.iter().any(|names| names.contains(&json!("written_off"))));
    http.expect(r#"PUT /v1/products/1 {"stock":"1","colour":"red"}"#, 400, "invalid");
    http.expect(r#"PUT /v1/groups/orders {"kinds":["painted"]}"#, 400, "invalid");
}

#[test]
fn the_document_begins_with_the_two_requests_of_a_purchase() {
    let (_server, http) = start();
    let openapi = http.send_unchecked("GET /openapi.json").json;
    let paths = openapi["paths"].as_object().unwrap();
    let first = paths.values().take(2).filter_map(|path| path.as_object()?.values().next());
    let operations: Vec<_> = first.map(|operation| &operation["operationId"]).collect();
    assert_eq!(operations, ["holdCart", "settle"]);
    let introduction = openapi["info"]["description"].as_str().unwrap();
    assert!(introduction.contains("`holdCart`") && introduction.contains("`settle`"));
    let held = &paths["/v1/carts/{cart}"]["put"]["responses"]["200"];
    for field in ["\"reference\"", "\"ahead\"", "\"message\""] {
        assert!(held.to_string().contains(field), "{held}");
    }
}
