//! The *form* of a drop is its file as JSON, with a text for each value. So one reader checks a
//! file and a form, and one plan serves both.
//!
//! The editor sends only what the person has changed, as a JSON merge patch. It applies to the form
//! as it is by then, so what a colleague has changed meanwhile stays.

use std::borrow::Cow;
use std::collections::HashSet;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use sluice_client::{ProductKey, ReservationKey};
use sluice_drop::{
    CountClaim, Doubt, DoubtAnswers, DropError, PlanOptions, drop_schema, read_as_json,
};

use crate::desk::parsed;
use crate::error::{ConsoleError, ConsoleResult};

/// The consumer groups belong to the order systems, so a merchandiser cannot change them.
const OPERATORS_TABLE: &str = "groups";

#[derive(Clone, Serialize)]
pub(super) struct DropForm(pub(super) Json);

#[derive(Serialize, JsonSchema)]
pub(crate) struct LoadedDrop {
    pub(super) form: DropForm,
    pub(super) has_ended: bool,
}

/// The drop from which the editor starts.
#[derive(Deserialize)]
pub(crate) struct FormSource {
    pub(super) sale: String,
    /// Whether the editor makes another drop from it, which gets the times that were planned.
    #[serde(default)]
    pub(super) is_copy: bool,
}

/// What the editor sends for a review, and for a save.
#[derive(Deserialize)]
pub(crate) struct EditedDrop {
    /// `None` for a drop from an empty form.
    pub(super) source: Option<FormSource>,
    /// The merge patch.
    pub(super) form: Map<String, Json>,
    #[serde(default)]
    pub(super) counts: Vec<UploadedCount>,
    #[serde(default)]
    pub(super) deliveries: Vec<TypedDelivery>,
    /// For a save: the revision of the plan that the person has seen.
    pub(super) planned: Option<String>,
    /// For a save: the doubts of that plan to which the person has agreed.
    #[serde(default)]
    pub(super) agreed: Vec<Doubt>,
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
    pub(super) is_dated: bool,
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
    /// The number of its note, or else a random one. So it counts once.
    #[serde(deserialize_with = "parsed")]
    pub(super) id: ReservationKey,
    /// If it is typed: when the editor has read the stock.
    pub(super) seen_ms: Option<u64>,
}

impl EditedDrop {
    /// The editor shows the whole drop. So what the form lacks or reopens, a person has chosen.
    pub(super) fn options(&self) -> PlanOptions {
        let capacities =
            self.form.get("capacities").and_then(Json::as_object).into_iter().flatten();
        let restocked = capacities.filter(|(_, terms)| terms.get("stock").is_some());
        let restocked: HashSet<_> = restocked.map(|(name, _)| ProductKey::from(name)).collect();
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
        let table = json!({ "type": "object", "additionalProperties": { "type": "string" } });
        keys["capacities"]["additionalProperties"] = table;
        Schema::try_from(form).expect("it is an object")
    }
}

/// The form of an exported file. It lacks the units of products, because a total would undo what
/// others add or write off.
pub(super) fn form_of(file: &str) -> DropForm {
    let mut table: toml::Table = file.parse().expect("an exported file is valid");
    table.remove(OPERATORS_TABLE);
    let mut form = to_json(toml::Value::Table(table));
    for product in values_at(&mut form, "products").filter_map(Json::as_object_mut) {
        product.retain(|key, value| key != "stock" || *value == "unlimited");
    }
    for capacity in values_at(&mut form, "capacities").filter(|it| it.is_string()) {
        *capacity = json!({ "stock": capacity.take() });
    }
    DropForm(form)
}

/// Applies a merge patch, as RFC 7396 has it.
pub(super) fn merge(form: &mut Map<String, Json>, patch: &Map<String, Json>) {
    for (key, value) in patch {
        match value {
            Json::Null => _ = form.remove(key),
            Json::Object(inner) => {
                let old = form.get_mut(key).and_then(Json::as_object_mut);
                let mut table = old.map(std::mem::take).unwrap_or_default();
                merge(&mut table, inner);
                form.insert(key.clone(), table.into());
            }
            _ => _ = form.insert(key.clone(), value.clone()),
        }
    }
}

fn values_at<'a>(form: &'a mut Json, key: &str) -> impl Iterator<Item = &'a mut Json> + use<'a> {
    form.get_mut(key).and_then(Json::as_object_mut).into_iter().flat_map(Map::values_mut)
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
