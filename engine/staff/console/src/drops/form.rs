//! The *form* of a drop is its file as JSON, with a text for each value. The editor changes the
//! keys that it knows, and passes the others back. So one reader checks a file and a form, and one
//! plan serves both.

use std::borrow::Cow;
use std::collections::HashSet;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use sluice_client::ProductKey;
use sluice_drop::{
    CountClaim, Doubt, DoubtAnswers, DropError, PlanOptions, PlanRemark, PlanSubject, drop_schema,
    read_as_json,
};

use crate::desk::parsed;
use crate::error::{ConsoleError, ConsoleResult};

/// The consumer groups belong to the order systems, so a merchandiser cannot change them.
const OPERATORS_TABLE: &str = "groups";

#[derive(Serialize)]
pub(super) struct DropForm(Json);

#[derive(Serialize, JsonSchema)]
pub(crate) struct LoadedDrop {
    pub(super) form: DropForm,
    pub(super) revision: String,
    pub(super) has_ended: bool,
}

/// What the editor sends for a review, and for a save.
#[derive(Deserialize)]
pub(crate) struct EditedDrop {
    pub(super) form: Map<String, Json>,
    /// The revision that the editor has loaded. `None` for a new drop.
    pub(super) loaded: Option<String>,
    /// The capacities whose places the person has typed.
    restocked: Vec<String>,
    #[serde(default)]
    pub(super) counts: Vec<UploadedCount>,
    #[serde(default)]
    pub(super) deliveries: Vec<TypedDelivery>,
    /// For a save: the revision of the plan that the person has seen.
    pub(super) planned: Option<String>,
    /// For a save: the doubts of that plan to which the person has agreed.
    #[serde(default)]
    agreed: Vec<Doubt>,
}

/// The unsold units that a product of the form had at some moment.
#[derive(Deserialize)]
pub(super) struct UploadedCount {
    #[serde(deserialize_with = "parsed")]
    pub(super) product: ProductKey,
    pub(super) units: u32,
    pub(super) taken_ms: u64,
    /// Whether the person has named this moment.
    #[serde(default)]
    is_dated: bool,
    /// Whether it is from a file, or the person has entered the sold units in it.
    #[serde(default)]
    is_net: bool,
}

impl UploadedCount {
    pub(super) fn claim(&self) -> CountClaim {
        CountClaim {
            is_net: self.is_net,
            ..CountClaim::net(self.is_dated.then_some(self.taken_ms))
        }
    }
}

/// Units that have arrived for a product of the form.
#[derive(Deserialize)]
pub(super) struct TypedDelivery {
    #[serde(deserialize_with = "parsed")]
    pub(super) product: ProductKey,
    pub(super) units: u32,
    /// Such as the number of the delivery note.
    pub(super) id: Option<String>,
}

impl EditedDrop {
    /// A delivery without an id counts once too: a save that has added it has changed the revision.
    pub(super) fn check_deliveries(&self, revision: &str) -> Option<PlanRemark> {
        let loaded = self.loaded.as_deref().filter(|it| !it.is_empty()).unwrap_or("0");
        let text = "has changed since you opened it, so your delivery may be in the stock already. \
            Load it again, and check the unsold units";
        (loaded != revision && self.deliveries.iter().any(|it| it.id.is_none()))
            .then(|| PlanRemark { subject: PlanSubject::Drop, text: text.to_owned() })
    }

    /// The editor shows the whole drop. So what the form lacks or reopens, a person has chosen.
    pub(super) fn options(&self) -> PlanOptions {
        let restocked: HashSet<_> = self.restocked.iter().map(ProductKey::from).collect();
        PlanOptions {
            prunes: true,
            changes_stock: Some(restocked).filter(|keys| !keys.is_empty()),
            reopens: true,
            is_by_staff: true,
            answers: DoubtAnswers::agreeing_to(&self.agreed),
            ..PlanOptions::default()
        }
    }
}

impl JsonSchema for DropForm {
    fn schema_name() -> Cow<'static, str> {
        "DropForm".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let mut form = json!({ "required": ["drop", "time_zone"] });
        let file: Json = drop_schema().parse().expect("a schema is JSON");
        add_schema(&mut form, &file, &file);
        let keys = form["properties"].as_object_mut().expect("a file has keys");
        keys.retain(|key, _| {
            ![OPERATORS_TABLE, "stock_file", "each_product"].contains(&key.as_str())
        });
        let text = json!({ "type": "string" });
        let table = json!({ "type": "object", "additionalProperties": text });
        keys["capacities"]["additionalProperties"] = json!({ "anyOf": [text, table] });
        Schema::try_from(form).expect("it is an object")
    }
}

/// The form of an exported file.
pub(super) fn form_of(file: &str) -> DropForm {
    let mut table: toml::Table = file.parse().expect("an exported file is valid");
    table.remove(OPERATORS_TABLE);
    DropForm(to_json(toml::Value::Table(table)))
}

/// An error names the field with the mistake.
pub(super) fn read_form<T>(
    form: &Map<String, Json>,
    read: fn(&str) -> Result<T, DropError>,
) -> ConsoleResult<T> {
    if form.contains_key(OPERATORS_TABLE) {
        return Err(ConsoleError::forbidden("Only an operator can change consumer groups."));
    }
    read_as_json(form, read).map_err(|it| ConsoleError::from(it.error).at(it.field))
}

/// Adds a part of the schema of a file to that of a form, in which each single value is a text.
fn add_schema(form: &mut Json, part: &Json, file: &Json) {
    let named = part["$ref"].as_str().and_then(|path| file.pointer(&path[1..]));
    if let Some(inner) = named.or(part["anyOf"].get(0)).or(part["allOf"].get(0)) {
        return add_schema(form, inner, file);
    }
    if let Some(keys) = part["properties"].as_object() {
        form["type"] = "object".into();
        for (key, inner) in keys {
            add_schema(&mut form["properties"][key], inner, file);
        }
    } else if let Some(inner) = part.get("additionalProperties") {
        form["type"] = "object".into();
        add_schema(&mut form["additionalProperties"], inner, file);
    } else if let Some(inner) = part.get("items") {
        form["type"] = "array".into();
        add_schema(&mut form["items"], inner, file);
    } else {
        form["type"] = "string".into();
    }
}

fn to_json(value: toml::Value) -> Json {
    match value {
        toml::Value::Table(table) => {
            Json::Object(table.into_iter().map(|(key, value)| (key, to_json(value))).collect())
        }
        toml::Value::Array(list) => list.into_iter().map(to_json).collect(),
        toml::Value::String(text) => Json::String(text),
        other => Json::String(other.to_string()),
    }
}

#[cfg(test)]
mod tests {

    use sluice_drop::read_drop_text;

    use super::*;

    fn mistake_in(form: &Json) -> Json {
        json!(read_form(form.as_object().unwrap(), read_drop_text).unwrap_err())
    }

    #[test]
    fn a_mistake_names_its_field_and_no_text_becomes_a_key() {
        let sku = "a\"\n]\x7f = \\ 李";
        let form =
            json!({ "drop": "d", "waiting_room": {}, "products": { sku: { "stock": "1" } } });
        assert_eq!(
            read_form(form.as_object().unwrap(), read_drop_text).unwrap().name.as_str(),
            "d"
        );
        let form =
            json!({ "drop": "d", "products": { sku: { "stock": "1", "limit": "x\ny = 1" } } });
        assert_eq!(mistake_in(&form)["field"], json!(["products", sku, "limit"]));
    }

    #[test]
    fn a_long_key_with_many_values_is_refused() {
        let values: Map<_, _> = (0..1000).map(|key| (key.to_string(), json!(""))).collect();
        let mistake = mistake_in(&json!({ "k".repeat(50_000): values }));
        assert!(mistake["error"].as_str().unwrap().contains("too large"));
    }

    #[test]
    fn a_form_reads_no_file_of_the_node_and_changes_no_group() {
        let form = json!({ "drop": "d", "stock_file": { "path": "/etc/passwd" } });
        assert_eq!(mistake_in(&form)["error"], "upload the file instead");
        assert_eq!(mistake_in(&json!({ "drop": "d", "groups": {} }))["code"], "forbidden");
    }
}
