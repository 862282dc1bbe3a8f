//! Splits a connection string of libpq into its TLS parameters and the rest.
//!
//! tokio-postgres parses the rest. It rejects `sslrootcert`, `sslcert`, `sslkey` and two values of
//! `sslmode`, so it must not see them. Text that this module cannot parse stays in the rest, so
//! that tokio-postgres reports it. Deliberately not here: the meaning of the parameters.

use std::str::Chars;

use percent_encoding::percent_decode_str;

/// The parts of a connection string. A parameter is empty if the string does not set it. If the
/// string repeats a parameter, the last value counts.
#[derive(Default)]
pub(crate) struct ConnectionString {
    pub(crate) sslmode: String,
    pub(crate) sslrootcert: String,
    pub(crate) sslcert: String,
    pub(crate) sslkey: String,
    /// The connection string without these parameters. It may contain a password.
    pub(crate) rest: String,
}

impl ConnectionString {
    /// Splits a URL, or a list of `key=value` pairs.
    pub(crate) fn split(text: &str) -> Self {
        let is_url = text.starts_with("postgres://") || text.starts_with("postgresql://");
        if is_url { Self::split_url(text) } else { Self::split_pairs(text) }
    }

    fn split_url(text: &str) -> Self {
        let mut parts = Self::default();
        // The password may contain a question mark.
        let host_at = text.find('@').unwrap_or(0);
        let query_at = text[host_at..].find('?').map_or(text.len(), |at| host_at + at + 1);
        let (address, query) = text.split_at(query_at);
        parts.rest.push_str(address);
        let decode = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        for pair in query.split_inclusive('&') {
            let key_and_value = pair.trim_end_matches('&').split_once('=');
            if !key_and_value.is_some_and(|(key, value)| parts.set(&decode(key), decode(value))) {
                parts.rest.push_str(pair);
            }
        }
        parts
    }

    fn split_pairs(mut text: &str) -> Self {
        let mut parts = Self::default();
        while let Some((key, after_key)) = text.split_once('=') {
            let mut chars = after_key.trim_start().chars();
            let Some(value) = read_value(&mut chars) else { break };
            let (pair, after_pair) = text.split_at(text.len() - chars.as_str().len());
            if !parts.set(key.trim(), value) {
                parts.rest.push_str(pair);
            }
            text = after_pair;
        }
        parts.rest.push_str(text);
        parts
    }

    /// Stores a TLS parameter. Returns `false` if `key` is another parameter.
    fn set(&mut self, key: &str, value: String) -> bool {
        let parameter = match key {
            "sslmode" => &mut self.sslmode,
            "sslrootcert" => &mut self.sslrootcert,
            "sslcert" => &mut self.sslcert,
            "sslkey" => &mut self.sslkey,
            _ => return false,
        };
        *parameter = value;
        true
    }
}

/// Reads a value, and the space or the quote that ends it. A backslash escapes the next character.
/// Returns `None` if the value or its closing quote is missing.
fn read_value(chars: &mut Chars<'_>) -> Option<String> {
    let is_quoted = chars.clone().next()? == '\'';
    if is_quoted {
        chars.next();
    }
    let mut value = String::new();
    loop {
        match chars.next() {
            None if is_quoted => return None,
            None => return Some(value),
            Some('\'') if is_quoted => return Some(value),
            Some(space) if space.is_whitespace() && !is_quoted => return Some(value),
            Some('\\') => value.extend(chars.next()),
            Some(other) => value.push(other),
        }
    }
}
