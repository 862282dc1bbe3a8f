//! The released spellings of `--json`. They are additions to the common JSON. Where a released
//! field has another type or meaning than the common one, the released field wins.
//!
//! The command line applies [`command_object`], and then [`add_id_strings`]. A new command or field
//! needs no row here.

use std::sync::LazyLock;

use serde_json::{Map, Value as Json, json};
use sluice_client::{LedgerPosition, NOT_SCHEDULED, Utc};
use sluice_protocol::report::{COUNT_MAX, Report, ReportStatus as Is};

/// The name of a field, and its released name in the same object.
type RenamedField = (&'static str, &'static str);

/// Selects the objects that have a field, as in `"refusal"`, or a value, as in `"outcome=line"`.
type ObjectKind = &'static str;

/// A field, a value, and the released value in its place. An absent field counts as null.
type ReplacedValue = (ObjectKind, &'static str, Json, Json);

/// The `outcome` of a command, where it is not the name of the status.
const WORDS: &[(&str, Is, &str)] = &[
    ("cancel", Is::Confirmed, "already_confirmed"),
    ("drop call-off", Is::Done, "called_off"),
    ("drop end", Is::Done, "closed"),
    ("drop key add", Is::Done, "added"),
    ("drop key remove", Is::Done, "removed"),
    ("drop pause", Is::Done, "paused"),
    ("drop remove", Is::Done, "removed"),
    ("drop resume", Is::Done, "resumed"),
    ("group remove", Is::Done, "removed"),
    ("group seek", Is::Done, "moved"),
    ("limits", Is::Done, "limits"),
    ("product retire", Is::Done, "retired"),
    ("product seal", Is::Done, "sealed"),
    ("room remove", Is::Done, "removed"),
];

const FIELDS: &[(ObjectKind, RenamedField)] = &[
    ("product_count", ("product_count", "products")),
    ("refusal", ("refusal", "status")),
    ("retention_ms", ("retention_ms", "outcome_retention_ms")),
    ("status=closed", ("closes_ms", "closed_ms")),
    ("status=in_use", ("last_sequence", "last_event")),
];

static VALUES: LazyLock<Vec<ReplacedValue>> = LazyLock::new(|| {
    let no_limit = json!({ "requests": 0, "period_ms": 0, "burst": 0 });
    vec![
        ("opens_ms", "opens_ms", json!(NOT_SCHEDULED), json!(0)),
        ("start_ms", "start_ms", json!(NOT_SCHEDULED), json!(0)),
        ("sale_rate", "sale_rate", no_limit.clone(), Json::Null),
        ("user_rate", "user_rate", no_limit, Json::Null),
        // The command line sends no tier that is out of range, so only a line refuses one.
        ("outcome=invalid", "field", json!("tier"), json!("line_tiers")),
        // The view of a line omits these until they exist.
        ("outcome=line", "beacon_value", Json::Null, Json::Null),
        ("outcome=line", "ordering_key", Json::Null, Json::Null),
        ("outcome=line", "root", Json::Null, Json::Null),
        ("outcome=line", "seed", Json::Null, Json::Null),
    ]
});

/// The times that are also a text in UTC, in a field without `_ms`. The text for 0 is null.
const TIMES: &[&str] = &[
    "closed_ms",
    "closes_ms",
    "dead_since_ms",
    "deadline_ms",
    "earliest_ms",
    "earliest_return_ms",
    "early_until_ms",
    "ended_ms",
    "expires_ms",
    "latest_ms",
    "listed_ms",
    "opens_ms",
    "set_aside_until_ms",
    "since_ms",
    "start_ms",
    "until_ms",
    "wave_ends_ms",
];

/// The fields that contain an id, and those that contain a list of ids. The ids of nodes need no
/// string, because the cluster counts them from 1.
const ID_FIELDS: [&str; 3] = ["line_id", "product", "user"];
const ID_LIST_FIELDS: [&str; 2] = ["folded_not_compared", "products"];

/// The `outcome` of a command such as `product seal`.
pub fn outcome_word(command: &str, report: &Report) -> &'static str {
    let changes_nothing = report.sequence == Some(0) || report.changed == Some(false);
    if report.status == Is::Done && changes_nothing && command != "room remove" {
        return "unchanged";
    }
    match WORDS.iter().find(|(name, status, _)| (*name, *status) == (command, report.status)) {
        Some((.., word)) => word,
        None if report.refusal.is_some() => "refused_earlier",
        None => report.status.name(),
    }
}

/// The object that a command prints for these common fields.
pub fn command_object(
    is_ok: bool,
    outcome: &str,
    fields: Map<String, Json>,
    at: Option<LedgerPosition>,
) -> Json {
    let mut object = Map::new();
    object.insert("ok".to_owned(), json!(is_ok));
    object.insert("outcome".to_owned(), json!(outcome));
    object.extend(fields);
    if let Some(at) = at {
        object.insert("index".to_owned(), json!(at.index));
        object.insert("ledger_time_ms".to_owned(), json!(at.time_ms));
    }
    let mut object = Json::Object(object);
    add_spellings(&mut object);
    object
}

/// Adds the released spellings to an object, and to the rows of its tables.
pub fn add_spellings(object: &mut Json) {
    let Some(fields) = object.as_object_mut() else { return };
    fields.values_mut().filter_map(Json::as_array_mut).flatten().for_each(add_spellings);
    for (kind, (name, released)) in FIELDS {
        if let Some(value) = object.get(name).filter(|_| is_of_kind(object, kind)) {
            object[released] = value.clone();
        }
    }
    for (kind, name, value, released) in VALUES.iter() {
        if is_of_kind(object, kind) && object[name] == *value {
            object[name] = released.clone();
        }
    }
    for name in TIMES {
        if let Some(ms) = object[name].as_u64() {
            object[name.trim_end_matches("_ms")] = json!((ms != 0).then(|| Utc(ms).to_string()));
        }
    }
}

/// Adds `user_str` beside `user`, and so on, at every depth. JavaScript and some versions of jq
/// round numbers above 2^53, so a script would name another user or product. A name is in both
/// fields. Returns the name of a field that has such a number.
pub fn add_id_strings(json: &mut Json) -> Option<&'static str> {
    let object = match json {
        Json::Object(object) => object,
        Json::Array(values) => return values.iter_mut().filter_map(add_id_strings).max(),
        _ => return None,
    };
    let mut rounded = object.values_mut().filter_map(add_id_strings).max();
    for name in ID_FIELDS.into_iter().chain(ID_LIST_FIELDS) {
        let mut to_text = |id: &Json| {
            if id.is_string() {
                return Some(id.clone());
            }
            let id = id.as_u64()?;
            if id > COUNT_MAX {
                rounded.get_or_insert(name);
            }
            Some(Json::from(id.to_string()))
        };
        let text = match object.get(name) {
            Some(Json::Array(ids)) => ids.iter().map(to_text).collect(),
            Some(id) if ID_FIELDS.contains(&name) => to_text(id),
            _ => None,
        };
        object.extend(text.map(|text: Json| (format!("{name}_str"), text)));
    }
    rounded
}

fn is_of_kind(object: &Json, kind: ObjectKind) -> bool {
    match kind.split_once('=') {
        Some((field, value)) => object[field] == value,
        None => object.get(kind).is_some(),
    }
}
