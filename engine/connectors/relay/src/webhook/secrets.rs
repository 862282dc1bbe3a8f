//! The secrets of a webhook, and the symmetric signatures (`v1`) of Standard Webhooks.

use std::path::{Path, PathBuf};

use base64::prelude::{BASE64_STANDARD, BASE64_STANDARD_NO_PAD, Engine};
use ring::hmac;

use crate::socket::TargetSyntaxError;

/// Each secret adds a signature to each request. A rotation needs two.
const SECRETS_MAX: usize = 8;

/// One secret, or several during a rotation. `Debug` does not show them.
#[derive(Clone, Debug)]
pub struct WebhookSecrets {
    keys: Vec<hmac::Key>,
    file: Option<PathBuf>,
}

impl WebhookSecrets {
    /// Parses secrets such as `whsec_MfKQ…`, between blanks or line breaks. `#` starts a comment.
    ///
    /// # Errors
    /// There is none, or one is not the base64 of 24 to 64 bytes.
    pub fn parse(text: &str) -> Result<Self, TargetSyntaxError> {
        let invalid = |why: &str| {
            TargetSyntaxError(format!(
                "{why}. Create one with `echo whsec_$(openssl rand -base64 32)`"
            ))
        };
        let lines = text.lines().filter_map(|line| line.split('#').next());
        let mut keys = Vec::new();
        for word in lines.flat_map(str::split_whitespace).map(sluice_input::read_secret) {
            let encoded = word.strip_prefix("whsec_").unwrap_or(word).trim_end_matches('=');
            match BASE64_STANDARD_NO_PAD.decode(encoded) {
                Ok(bytes) if (24..=64).contains(&bytes.len()) => {
                    keys.push(hmac::Key::new(hmac::HMAC_SHA256, &bytes));
                }
                _ => {
                    return Err(invalid("a webhook secret is whsec_ and 24 to 64 bytes in base64"));
                }
            }
        }
        if !(1..=SECRETS_MAX).contains(&keys.len()) {
            return Err(invalid(&format!("a webhook needs 1 to {SECRETS_MAX} secrets")));
        }
        Ok(Self { keys, file: None })
    }

    /// Like [`Self::parse`]. A regular file is read again for each request.
    ///
    /// # Errors
    /// The file cannot be read, or as [`Self::parse`].
    pub fn read(path: &Path) -> Result<Self, TargetSyntaxError> {
        if path.to_string_lossy().starts_with("whsec_") && !path.exists() {
            return Err(TargetSyntaxError("expected a file, and got the secret itself".to_owned()));
        }
        let invalid = |why| TargetSyntaxError(format!("cannot use {}: {why}", path.display()));
        let text =
            sluice_input::read_text_file(path).map_err(|error| invalid(error.to_string()))?;
        let secrets = Self::parse(&text).map_err(|error| invalid(error.0))?;
        Ok(Self { file: path.is_file().then(|| path.to_owned()), ..secrets })
    }

    /// Returns the value of the header `webhook-signature`.
    pub(super) fn sign(
        &mut self,
        id: &str,
        timestamp: u64,
        body: &[u8],
    ) -> Result<String, TargetSyntaxError> {
        if let Some(path) = &self.file {
            self.keys = Self::read(path)?.keys;
        }
        let signed = [format!("{id}.{timestamp}.").as_bytes(), body].concat();
        let signature = |key| format!("v1,{}", BASE64_STANDARD.encode(hmac::sign(key, &signed)));
        Ok(self.keys.iter().map(signature).collect::<Vec<_>>().join(" "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_in_place_of_its_file_is_not_shown() {
        let error = WebhookSecrets::read(Path::new("whsec_c2VjcmV0")).unwrap_err();
        assert!(!error.0.contains("c2VjcmV0"), "{error}");
    }
}
