//! The values of one request, from its path, its query, its headers and its body.

use std::str::FromStr;

use serde_json::{Map, Value as Json};

use super::field::{FieldType, HttpField, read_object, unquote};
use super::problem::HttpProblem;

/// Values that their fields have accepted. The methods panic if the route does not have the field.
/// So a route cannot read a field that `/openapi.json` does not show.
#[derive(Debug, Default)]
pub(super) struct RouteArguments {
    /// The value of each field. It is `null` if the request has omitted the field.
    values: Map<String, Json>,
}

impl RouteArguments {
    /// Checks and adds the values from one part of the request.
    pub(super) fn add(
        &mut self,
        fields: &[HttpField],
        mut values: Map<String, Json>,
    ) -> Result<(), HttpProblem> {
        read_object(fields, &mut values)?;
        for field in fields {
            let value = values.remove(field.name).filter(|value| !value.is_null());
            let value = value.unwrap_or_else(|| field.default.into());
            let earlier = self.values.insert(field.name.to_owned(), value);
            assert!(earlier.is_none(), "the route has two fields with the name {}", field.name);
        }
        Ok(())
    }

    pub(super) fn text(&self, field: HttpField) -> &str {
        self.values[field.name].as_str().expect("the field is a required string")
    }

    /// Parses a required string.
    pub(super) fn value<T: FromStr>(&self, field: HttpField) -> T {
        self.optional_value(field).expect("the field is required")
    }

    pub(super) fn optional_value<T: FromStr>(&self, field: HttpField) -> Option<T> {
        let text = unquote(self.values[field.name].as_str()?);
        Some(text.parse().ok().expect("the field has checked its value"))
    }

    pub(super) fn number(&self, field: HttpField) -> u32 {
        self.optional_number(field).expect("the field is required, or has a default")
    }

    pub(super) fn optional_number(&self, field: HttpField) -> Option<u32> {
        self.values[field.name].as_f64().map(|number| number as u32)
    }

    pub(super) fn flag(&self, field: HttpField) -> Option<bool> {
        self.values[field.name].as_bool()
    }

    /// The strings of a list. There are none if the request has omitted the list.
    pub(super) fn texts(&self, field: HttpField) -> impl Iterator<Item = &str> {
        self.values[field.name].as_array().into_iter().flatten().filter_map(Json::as_str)
    }

    /// The values of an object. `None` if the request has omitted the object.
    pub(super) fn object(&self, field: HttpField) -> Option<Self> {
        let FieldType::Object(fields) = field.kind else { panic!("the field is not an object") };
        let mut object = Self::default();
        let added = object.add(fields, self.values[field.name].as_object()?.clone());
        added.expect("the field has checked its value");
        Some(object)
    }
}
