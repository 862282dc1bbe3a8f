//! A file as JSON. It becomes TOML with one line for each value, so one reader checks both, and the
//! line of a mistake names its field.

use serde_json::{Map, Value as Json};

use crate::error::DropError;

/// Each line repeats its keys, so a small object could become a huge text.
const TEXT_BYTES_MAX: usize = 8 << 20;

/// A mistake in such a file.
#[derive(Debug)]
pub struct JsonFileError {
    /// The keys that lead to it. Empty if it concerns the whole file.
    pub field: Vec<String>,
    /// The mistake.
    pub error: DropError,
}

/// Passes the file to a reader of its text.
///
/// # Errors
/// The first mistake.
pub fn read_as_json<T>(
    table: &Map<String, Json>,
    read: impl FnOnce(&str) -> Result<T, DropError>,
) -> Result<T, JsonFileError> {
    let mut file = FlatFile::default();
    file.add_table(&mut Vec::new(), table)?;
    read(&file.text).map_err(|error| match error {
        DropError::File { line: Some(line), message } => {
            mistake(file.fields.get(line - 1).map_or(&[], Vec::as_slice), message)
        }
        error => JsonFileError { field: Vec::new(), error },
    })
}

#[derive(Default)]
struct FlatFile<'a> {
    text: String,
    /// The keys that lead to the value of each line.
    fields: Vec<Vec<&'a str>>,
}

impl<'a> FlatFile<'a> {
    fn add_table(
        &mut self,
        path: &mut Vec<&'a str>,
        table: &'a Map<String, Json>,
    ) -> Result<(), JsonFileError> {
        for (key, value) in table.iter().filter(|(_, value)| !value.is_null()) {
            if self.text.len() > TEXT_BYTES_MAX {
                return Err(mistake(&[], "The drop is too large for this form. Apply it as TOML."));
            }
            path.push(key);
            let text = match value {
                Json::Object(inner) if inner.values().all(Json::is_null) => Some("{}".to_owned()),
                Json::Object(inner) => self.add_table(path, inner).map(|()| None)?,
                Json::Array(list) => {
                    let texts: Option<Vec<_>> = list.iter().map(single_value).collect();
                    let texts = texts.ok_or_else(|| mistake(path, "expected a list of texts"))?;
                    Some(format!("[{}]", texts.join(", ")))
                }
                single => single_value(single),
            };
            if let Some(text) = text {
                let keys: Vec<_> = path.iter().map(|key| quoted(key)).collect();
                self.text += &format!("{} = {text}\n", keys.join("."));
                self.fields.push(path.clone());
            }
            path.pop();
        }
        Ok(())
    }
}

fn mistake(path: &[&str], message: impl Into<String>) -> JsonFileError {
    let field = path.iter().map(|key| (*key).to_owned()).collect();
    JsonFileError { field, error: DropError::File { line: None, message: message.into() } }
}

fn single_value(value: &Json) -> Option<String> {
    match value {
        Json::String(text) => Some(quoted(text)),
        Json::Number(_) | Json::Bool(_) => Some(value.to_string()),
        Json::Null | Json::Array(_) | Json::Object(_) => None,
    }
}

/// A string of JSON is one of TOML too, unless it contains the character DEL.
fn quoted(text: &str) -> String {
    Json::from(text).to_string().replace('\x7f', "\\u007f")
}
