//! Splits a connection string of libpq into its parameters.
//!
//! No error quotes a value, because a misplaced password could be that value. Deliberately not
//! here: the meaning of the parameters ([`crate::parameters`]).

use std::collections::BTreeMap;
use std::str::Chars;

use percent_encoding::percent_decode_str;

/// The parameters of a connection string. If the string repeats a parameter, the last value counts.
/// The values are bytes, because a password need not be UTF-8.
#[derive(Default)]
pub(crate) struct ConnectionString {
    pub(crate) parameters: BTreeMap<String, Vec<u8>>,
}

impl ConnectionString {
    /// Splits a URL, or a list of `key=value` pairs.
    ///
    /// # Errors
    /// A message that says what is wrong with the syntax.
    pub(crate) fn split(text: &str) -> Result<Self, String> {
        let mut string = Self::default();
        let schemes = ["postgres://", "postgresql://"];
        match schemes.iter().find_map(|scheme| text.trim().strip_prefix(scheme)) {
            Some(url) => string.read_url(url)?,
            None => string.read_pairs(text)?,
        }
        Ok(string)
    }

    /// Reads `[user[:password]@][host[:port][,…]][/dbname][?key=value[&…]]`.
    fn read_url(&mut self, mut url: &str) -> Result<(), String> {
        if let Some((login, rest)) = url.split_once('@').filter(|(login, _)| is_login(login)) {
            let (user, password) = login.split_once(':').unwrap_or((login, ""));
            self.set_url_part("user", user);
            self.set_url_part("password", password);
            url = rest;
        }
        let (address, query) = url.split_once('?').unwrap_or((url, ""));
        let (hosts, dbname) = address.split_once('/').unwrap_or((address, ""));
        let (hosts, ports) = split_hosts(hosts).ok_or(
            "a host of the URL must be NAME, NAME:PORT or [IPV6]:PORT. In a password, write @ as %40",
        )?;
        self.set_url_part("host", &hosts.join(","));
        self.set_url_part("port", &ports.join(","));
        self.set_url_part("dbname", dbname);
        for pair in query.split_terminator('&') {
            let (key, value) =
                pair.split_once('=').ok_or("each parameter of the URL must be key=value")?;
            let key = percent_decode_str(key).decode_utf8_lossy();
            match (&*key, value) {
                // This is how JDBC asks for TLS.
                ("ssl", "true") => self.set("sslmode", b"require".to_vec()),
                _ => self.set(&key, percent_decode_str(value).collect()),
            }
        }
        Ok(())
    }

    fn read_pairs(&mut self, mut text: &str) -> Result<(), String> {
        let is_key =
            |key: &str| key.chars().all(|char| char.is_ascii_alphanumeric() || char == '_');
        while !text.trim().is_empty() {
            let pair = text.split_once('=').filter(|(key, _)| is_key(key.trim()));
            let (key, after_key) = pair.ok_or(
                "write a URL that starts with postgres://, or key=value pairs. Put a value with \
                 spaces into single quotes",
            )?;
            let mut chars = after_key.trim_start().chars();
            let value = read_value(&mut chars).ok_or("a value lacks its closing quote")?;
            self.set(key.trim(), value.into_bytes());
            text = chars.as_str();
        }
        Ok(())
    }

    /// Sets a part of a URL's address. An empty part sets nothing.
    fn set_url_part(&mut self, key: &str, encoded: &str) {
        if !encoded.is_empty() {
            self.set(key, percent_decode_str(encoded).collect());
        }
    }

    /// Sets a parameter under its present name.
    fn set(&mut self, key: &str, value: Vec<u8>) {
        let (key, value) = match key {
            "requiressl" if value.starts_with(b"1") => ("sslmode", b"require".to_vec()),
            "requiressl" => ("sslmode", b"prefer".to_vec()),
            // The name of tokio-postgres, which the releases accept.
            "keepalives_retries" => ("keepalives_count", value),
            _ => (key, value),
        };
        self.parameters.insert(key.to_owned(), value);
    }
}

/// Returns whether the text before the first `@` of a URL is the login. After a slash, the `@`
/// belongs to the path or the query, unless this slash can only be part of a password.
fn is_login(text: &str) -> bool {
    text.split_once('/').is_none_or(|(before_slash, _)| {
        let hosts = before_slash.split_once('?').map_or(before_slash, |(hosts, _)| hosts);
        split_hosts(hosts).is_none()
    })
}

/// Splits `host[:port][,…]` into the hosts and their ports. Returns `None` if it has another form.
fn split_hosts(text: &str) -> Option<(Vec<&str>, Vec<&str>)> {
    let hosts = text.split(',').map(|item| {
        let (host, after_host) = match item.strip_prefix('[') {
            Some(address) => address.split_once(']')?,
            None => item.split_at(item.find(':').unwrap_or(item.len())),
        };
        let port = if after_host.is_empty() { "" } else { after_host.strip_prefix(':')? };
        let is_valid = !host.contains('@') && port.bytes().all(|byte| byte.is_ascii_digit());
        is_valid.then_some((host, port))
    });
    hosts.collect()
}

/// Reads a value, and the space or the quote that ends it. A backslash escapes the next character.
/// Returns `None` if the closing quote is missing.
fn read_value(chars: &mut Chars<'_>) -> Option<String> {
    let is_quoted = chars.as_str().starts_with('\'');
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
