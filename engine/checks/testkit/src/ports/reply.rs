//! The reply of any port, in the form that all of them can give.

use std::collections::BTreeMap;
use std::ops::Index;

use serde_json::Value;

/// A status with its fields. Each field is a text, as on the Redis port: a flag is `1` or `0`, and
/// a list is its JSON.
#[derive(Clone, Debug)]
pub struct Reply {
    pub status: String,
    /// Whether the state is now what the request has asked for.
    pub is_success: bool,
    pub(super) fields: BTreeMap<String, String>,
}

impl Reply {
    pub(super) fn from_json(status: &str, is_success: bool, object: &Value) -> Self {
        let fields = object.as_object().unwrap().iter();
        let fields = fields.map(|(name, value)| (name.clone(), as_text(value))).collect();
        Self { status: status.to_owned(), is_success, fields }
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.fields.get(name).map(String::as_str)
    }

    #[track_caller]
    pub fn number(&self, name: &str) -> u64 {
        self[name].parse().unwrap()
    }

    #[track_caller]
    pub fn list(&self, name: &str) -> Value {
        self[name].parse().unwrap()
    }

    /// Whether [`Self::assert_has`] would pass.
    pub fn has(&self, expected: &str) -> bool {
        let mut words = expected.split_whitespace();
        let has_field = |word: &str| match (word.split_once('='), word.strip_prefix('!')) {
            (Some((name, value)), _) => self.get(name) == Some(value),
            (None, Some(name)) => self.get(name).is_none(),
            (None, None) => self.get(word).is_some(),
        };
        words.next() == Some(&self.status) && words.all(has_field)
    }

    /// `expected` is the status, and then fields: `name=value`, `name` for any value, or `!name`
    /// for a field that must be absent.
    #[track_caller]
    pub fn assert_has(&self, expected: &str) {
        assert!(self.has(expected), "expected {expected}, but got {self:?}");
    }
}

impl Index<&str> for Reply {
    type Output = str;

    #[track_caller]
    fn index(&self, name: &str) -> &str {
        let Some(text) = self.get(name) else { panic!("{self:?} lacks {name}") };
        text
    }
}

pub(super) fn as_text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Bool(flag) => u8::from(*flag).to_string(),
        Value::Null | Value::Number(_) | Value::Array(_) | Value::Object(_) => value.to_string(),
    }
}
