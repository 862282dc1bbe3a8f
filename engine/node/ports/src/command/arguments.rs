//! The unchecked values of a request on either port, and how serde fills a struct from them.
//!
//! The deserialiser passes every field of a struct in its order, and an omitted one as
//! [`Argument::Missing`]. So each error names its field, `null` counts as omitted, and the type of
//! the field says what it expects. In return, an input cannot use `flatten` or `alias`.

use std::fmt::{self, Display};

use serde::de::value::{MapDeserializer, SeqDeserializer};
use serde::de::{
    self, Deserialize, DeserializeSeed, Deserializer, IntoDeserializer, MapAccess, SeqAccess,
    Visitor,
};
use serde_json::{Number, Value as Json};
use thiserror::Error;

/// A value in a request.
#[derive(Debug)]
pub(crate) enum Argument<'a> {
    Missing,
    /// A word of a Redis command. A person may have typed it.
    Word(&'a [u8]),
    /// A string of JSON, or a parameter of an HTTP request.
    Text(&'a str),
    Number(Number),
    Flag(bool),
    List(Vec<Self>),
    Object(Vec<(&'a str, Self)>),
}

/// What is wrong with a request. `why` continues a sentence that starts with the name of the field.
#[derive(Debug, Error)]
#[error("{field} {why}")]
pub(crate) struct ArgumentError {
    /// The innermost field. It is empty until the error reaches the object of this field.
    pub(crate) field: String,
    pub(crate) why: String,
}

impl ArgumentError {
    #[cold]
    pub(crate) fn new(field: &str, why: impl Into<String>) -> Self {
        Self { field: field.to_owned(), why: why.into() }
    }

    /// A rule about several fields of an input names the wrong one, as `field: why`.
    pub(super) fn of_rule(text: &str) -> Self {
        let (field, why) = text.split_once(": ").unwrap_or(("", text));
        Self::new(field, why)
    }
}

/// Reads a whole input.
#[inline]
pub(crate) fn read_input<'a, T: Deserialize<'a>>(
    arguments: &'a Argument<'a>,
) -> Result<T, ArgumentError> {
    T::deserialize(arguments).map_err(|error| {
        if error.field.is_empty() { ArgumentError::of_rule(&error.why) } else { error }
    })
}

/// Reads the value of one field.
#[inline]
pub(super) fn read_field<'a, T: Deserialize<'a>>(
    name: &str,
    value: &'a Argument<'a>,
) -> Result<T, ArgumentError> {
    T::deserialize(value).map_err(|error| ArgumentError::new(name, error.why))
}

/// Reads the end of a short call: nothing, or an object with some of the allowed fields.
#[inline]
pub(super) fn read_options<'a>(
    rest: &'a [Argument<'a>],
    allowed: &[&str],
) -> Result<&'a [(&'a str, Argument<'a>)], ArgumentError> {
    match rest {
        [] | [Argument::Missing] => Ok(&[]),
        [Argument::Object(options)] => {
            check_names(options.iter().map(|(name, _)| *name), allowed)?;
            Ok(options)
        }
        _ => Err(ArgumentError::new("options", "must be one object at the end of the call")),
    }
}

/// Checks that a request has only the allowed fields.
pub(crate) fn check_names<'a>(
    mut names: impl Iterator<Item = &'a str>,
    allowed: &[impl std::borrow::Borrow<str>],
) -> Result<(), ArgumentError> {
    match names.find(|name| allowed.iter().all(|known| known.borrow() != *name)) {
        Some(name) => Err(ArgumentError {
            field: format!("{name:.64}"),
            why: format!("is unknown here; allowed are [{}]", allowed.join(", ")),
        }),
        None => Ok(()),
    }
}

impl<'a> Argument<'a> {
    /// Gets a single value back from a deserialiser. One that cannot be read becomes an empty list.
    pub(super) fn single(deserializer: impl Deserializer<'a>) -> Self {
        deserializer.deserialize_any(ArgumentVisitor).unwrap_or(Self::List(Vec::new()))
    }

    /// Says that this is not what was expected.
    pub(super) fn mismatch(&self, expected: &str) -> String {
        match self {
            Self::Missing => format!("is missing, and must be {expected}"),
            _ => format!("must be {expected}"),
        }
    }
}

impl<'a> From<&'a Json> for Argument<'a> {
    fn from(json: &'a Json) -> Self {
        match json {
            Json::Null => Self::Missing,
            Json::String(text) => Self::Text(text),
            Json::Number(number) => Self::Number(number.clone()),
            Json::Bool(flag) => Self::Flag(*flag),
            Json::Array(values) => Self::List(values.iter().map(Self::from).collect()),
            Json::Object(fields) => {
                Self::Object(fields.iter().map(|(name, value)| (&name[..], value.into())).collect())
            }
        }
    }
}

/// Reads JSON without a copy. It fails for a string with an escape, and for a repeated field.
impl<'de> Deserialize<'de> for Argument<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ArgumentVisitor)
    }
}

impl de::Error for ArgumentError {
    fn custom<T: Display>(why: T) -> Self {
        Self { field: String::new(), why: why.to_string() }
    }
}

impl<'de> Deserializer<'de> for &'de Argument<'de> {
    type Error = ArgumentError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ArgumentError> {
        // Only a value of any shape, such as the file of a drop, takes a list or an object here.
        let not_single = |_: ArgumentError| de::Error::custom(self.mismatch("a single value"));
        match self {
            Argument::Missing => visitor.visit_unit(),
            Argument::Word(word) => visitor.visit_borrowed_bytes(word),
            Argument::Text(text) => visitor.visit_borrowed_str(text),
            Argument::Number(number) => number.deserialize_any(visitor).map_err(de::Error::custom),
            Argument::Flag(flag) => visitor.visit_bool(*flag),
            Argument::List(values) => {
                visitor.visit_seq(SeqDeserializer::new(values.iter())).map_err(not_single)
            }
            Argument::Object(fields) => {
                let fields = fields.iter().map(|(name, value)| (*name, value));
                visitor.visit_map(MapDeserializer::new(fields)).map_err(not_single)
            }
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ArgumentError> {
        match self {
            Argument::Missing => visitor.visit_none(),
            _ => visitor.visit_some(self),
        }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ArgumentError> {
        match self {
            Argument::List(values) => visitor.visit_seq(SeqDeserializer::new(values.iter())),
            _ => Err(de::Error::custom(self.mismatch("an array"))),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        names: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ArgumentError> {
        visitor.visit_seq(StructFields::new(names, self)?)
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf unit unit_struct
        newtype_struct tuple tuple_struct map enum identifier ignored_any
    }
}

impl<'de> IntoDeserializer<'de, ArgumentError> for &'de Argument<'de> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

/// The fields of a struct that are not filled yet, and all values of its object.
struct StructFields<'a> {
    names: &'static [&'static str],
    values: &'a [(&'a str, Argument<'a>)],
}

impl<'a> StructFields<'a> {
    fn new(names: &'static [&str], object: &'a Argument<'a>) -> Result<Self, ArgumentError> {
        let Argument::Object(values) = object else {
            return Err(de::Error::custom(object.mismatch("an object")));
        };
        check_names(values.iter().map(|(name, _)| *name), names)?;
        Ok(Self { names, values })
    }
}

impl<'de> SeqAccess<'de> for StructFields<'de> {
    type Error = ArgumentError;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, ArgumentError> {
        let Some(&name) = self.names.split_off_first() else { return Ok(None) };
        let found = self.values.iter().find(|(other, _)| *other == name);
        match seed.deserialize(found.map_or(&Argument::Missing, |(_, value)| value)) {
            Err(error) if error.field.is_empty() => {
                Err(ArgumentError { field: name.to_owned(), ..error })
            }
            result => result.map(Some),
        }
    }
}

struct ArgumentVisitor;

impl<'de> Visitor<'de> for ArgumentVisitor {
    type Value = Argument<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a single value")
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(Argument::Missing)
    }

    fn visit_borrowed_bytes<E>(self, word: &'de [u8]) -> Result<Self::Value, E> {
        Ok(Argument::Word(word))
    }

    fn visit_borrowed_str<E>(self, text: &'de str) -> Result<Self::Value, E> {
        Ok(Argument::Text(text))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Self::Value, E> {
        Ok(Argument::Number(number.into()))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Self::Value, E> {
        Ok(Argument::Number(number.into()))
    }

    fn visit_f64<E>(self, number: f64) -> Result<Self::Value, E> {
        Ok(Argument::Number(Number::from_f64(number).expect("a number of JSON is finite")))
    }

    fn visit_bool<E>(self, flag: bool) -> Result<Self::Value, E> {
        Ok(Argument::Flag(flag))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Self::Value, A::Error> {
        let mut values = Vec::with_capacity(6);
        while let Some(value) = list.next_element()? {
            values.push(value);
        }
        Ok(Argument::List(values))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Self::Value, A::Error> {
        let mut fields: Vec<(&str, _)> = Vec::with_capacity(8);
        while let Some((name, value)) = object.next_entry::<&str, _>()? {
            if fields.iter().any(|(other, _)| *other == name) {
                return Err(de::Error::custom("a field is repeated"));
            }
            fields.push((name, value));
        }
        Ok(Argument::Object(fields))
    }
}
