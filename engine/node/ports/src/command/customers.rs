//! The buyer keys of a request, and the input for forgetting a customer.

use std::borrow::Cow;
use std::fmt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, de};
use sluice_client::{BuyerKey, BuyerKeyError};
use sluice_protocol::limits::ORDER_KEYS_MAX;

use super::arguments::{Argument, ArgumentError};
use super::values::UserValue;

/// The buyer keys of a request. No error repeats one, because it may be a card number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct KeysValue(pub(super) Vec<BuyerKey>);

impl KeysValue {
    /// Adds one key.
    pub(super) fn push(&mut self, word: &[u8]) -> Result<(), BuyerKeyError> {
        self.0.push(str::from_utf8(word).map_err(|_| BuyerKeyError::Form)?.parse()?);
        BuyerKey::are_of_one_order(&self.0).then_some(()).ok_or(BuyerKeyError::TooMany)
    }

    /// Adds the value of an option `keys` in a frame.
    pub(super) fn push_option(&mut self, text: &str) -> Result<(), ArgumentError> {
        let pushed = self.push(text.as_bytes());
        pushed.map_err(|error| ArgumentError::new("keys", format!("is invalid: {error}")))
    }

    pub(super) fn of(keys: Option<&Self>) -> &[BuyerKey] {
        keys.map_or(&[], |keys| &keys.0)
    }
}

impl<'de> Deserialize<'de> for KeysValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut keys = Self::default();
        for key in Vec::<Argument<'de>>::deserialize(deserializer)? {
            let word = match key {
                Argument::Word(word) => word,
                Argument::Text(text) => text.as_bytes(),
                _ => &[],
            };
            keys.push(word).map_err(|error| de::Error::custom(format!("is invalid: {error}")))?;
        }
        Ok(keys)
    }
}

impl JsonSchema for KeysValue {
    fn schema_name() -> Cow<'static, str> {
        "KeysValue".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        // The id of a secret is never 0.
        let after_zeros = |zeros| format!("0{{{zeros}}}[1-9a-f][0-9a-f]{{{}}}", 7 - zeros);
        let secret_id = (0..8).map(after_zeros).collect::<Vec<_>>().join("|");
        let pattern = format!("^[a-z0-9_]{{1,8}}:({secret_id})-[0-9a-f]{{16}}$");
        json_schema!({
            "description": "Hashes of a card or an address, with one of each kind.",
            "type": "array",
            "maxItems": ORDER_KEYS_MAX,
            "uniqueItems": true,
            "items": { "type": "string", "pattern": pattern },
        })
    }
}

/// A customer who is to be forgotten. The name is in the body, because proxies log paths.
#[derive(Clone, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct ForgetInput {
    pub(super) user: UserValue,
}

/// The audit log must not keep the name.
impl fmt::Debug for ForgetInput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ForgetInput").field("user", &self.user.0.id()).finish()
    }
}
