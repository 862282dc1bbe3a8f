//! A reply: a status and named fields. Each port encodes it in its own format.

use serde::ser::{Serialize, SerializeMap, Serializer};
use sluice_client::ReservationId;

use super::status::ReplyStatus;

/// The name of the field with the explanation of an error.
const DETAIL: &str = "detail";

/// The largest integer that JavaScript does not round.
pub(crate) const COUNT_MAX: u64 = (1 << 53) - 1;

/// The reply to a command. As JSON, it is an object with `status` and the fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdapterReply {
    /// The status.
    pub status: ReplyStatus,
    /// Whether the state is now what the command asked for. For example, the status `cancelled` is
    /// a success for a cancel, and not for a confirm.
    pub is_success: bool,
    /// The name and the value of each field.
    pub fields: Vec<(&'static str, ReplyValue)>,
}

/// The value of a field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplyValue {
    /// A number of 64 bits. JSON contains it as a string, because JavaScript would round it.
    Long(u64),
    /// A number below 2^53. JSON contains it as a number, so that a browser can compute with it.
    Count(u64),
    /// A number of 32 bits.
    Number(u32),
    /// Yes or no.
    Flag(bool),
    /// The id of a reservation or of a stock change.
    Id(ReservationId),
    /// A text.
    Text(String),
    /// Several values.
    List(Vec<ReplyValue>),
    /// The name and the value of several fields.
    Object(Vec<(&'static str, ReplyValue)>),
}

impl AdapterReply {
    /// Creates the reply to a command that has succeeded.
    pub(crate) fn success(status: ReplyStatus) -> Self {
        Self { status, is_success: true, fields: Vec::new() }
    }

    /// Creates the reply to a command that the engine has refused.
    pub(crate) fn refusal(status: ReplyStatus) -> Self {
        Self { status, is_success: false, fields: Vec::new() }
    }

    /// Creates an error. `detail` says what is wrong, and what the client should do.
    pub(crate) fn error(status: ReplyStatus, detail: impl std::fmt::Display) -> Self {
        Self::refusal(status).with_detail(detail)
    }

    /// Adds an explanation for people, which replaces that of the status.
    pub(crate) fn with_detail(self, detail: impl std::fmt::Display) -> Self {
        self.with(DETAIL, detail.to_string())
    }

    /// Adds a field.
    pub(crate) fn with(mut self, name: &'static str, value: impl Into<ReplyValue>) -> Self {
        self.fields.push((name, value.into()));
        self
    }

    /// Adds a field if it has a value.
    pub(crate) fn with_optional(
        mut self,
        name: &'static str,
        value: Option<impl Into<ReplyValue>>,
    ) -> Self {
        self.fields.extend(value.map(|value| (name, value.into())));
        self
    }

    /// An explanation for people.
    pub fn detail(&self) -> &str {
        match self.fields.iter().find(|(name, _)| *name == DETAIL) {
            Some((_, ReplyValue::Text(detail))) => detail,
            _ => self.status.description(),
        }
    }
}

impl ReplyValue {
    /// Creates a [`Self::Count`]. A number beyond [`COUNT_MAX`] becomes this maximum.
    pub(crate) fn count(number: u64) -> Self {
        Self::Count(number.min(COUNT_MAX))
    }
}

impl Serialize for AdapterReply {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut object = serializer.serialize_map(Some(1 + self.fields.len()))?;
        object.serialize_entry("status", self.status.name())?;
        self.fields.iter().try_for_each(|(name, value)| object.serialize_entry(name, value))?;
        object.end()
    }
}

impl Serialize for ReplyValue {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Long(number) => serializer.serialize_str(itoa::Buffer::new().format(*number)),
            Self::Count(number) => serializer.serialize_u64(*number),
            Self::Number(number) => serializer.serialize_u32(*number),
            Self::Flag(flag) => serializer.serialize_bool(*flag),
            Self::Id(id) => serializer.collect_str(id),
            Self::Text(text) => serializer.serialize_str(text),
            Self::List(values) => serializer.collect_seq(values),
            Self::Object(fields) => serializer.collect_map(fields.iter().map(|(k, v)| (k, v))),
        }
    }
}

impl FromIterator<ReplyValue> for ReplyValue {
    fn from_iter<I: IntoIterator<Item = Self>>(values: I) -> Self {
        Self::List(values.into_iter().collect())
    }
}

macro_rules! value_from {
    ($($type:ty => $variant:ident),*) => {$(
        impl From<$type> for ReplyValue {
            fn from(value: $type) -> Self {
                Self::$variant(value.into())
            }
        }
    )*};
}

value_from!(u64 => Long, u32 => Number, bool => Flag, ReservationId => Id, String => Text, &str => Text);
