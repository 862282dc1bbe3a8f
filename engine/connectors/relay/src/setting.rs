//! The checks of settings that all destinations share.

use std::path::Path;

use thiserror::Error;

use crate::socket::TargetSyntaxError;

/// A setting has a value that is not allowed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("invalid {setting} {got:?}: expected {allowed}")]
pub struct SettingError {
    /// The name of the setting.
    pub setting: &'static str,
    /// The rejected value.
    pub got: String,
    /// A description of the allowed values.
    pub allowed: &'static str,
}

/// Returns the name of a cluster if ids and headers can contain it.
pub(crate) fn check_source(source: String) -> Result<String, SettingError> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    if (1..=64).contains(&source.len()) && source.chars().all(is_allowed) {
        return Ok(source);
    }
    let allowed = "1 to 64 letters, digits, -, _ and .";
    Err(SettingError { setting: "source", got: source, allowed })
}

/// Returns the first line of a file.
pub(crate) fn read_password(path: &Path) -> Result<String, TargetSyntaxError> {
    match sluice_input::read_text_file(path) {
        Ok(text) => Ok(text.lines().next().unwrap_or_default().to_owned()),
        Err(error) => Err(TargetSyntaxError(format!("cannot read {}: {error}", path.display()))),
    }
}
