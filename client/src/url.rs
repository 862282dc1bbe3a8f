//! Parses the addresses of the servers: `sluice://host:7400,host2:7400`, or the same without
//! `sluice://`.
//!
//! The client parses the URL once, before it connects. The result is a list with at least one
//! address. Deliberately not here: DNS lookups. Each connection attempt looks up its host.

use std::fmt;
use std::num::NonZeroU16;
use std::str::FromStr;

use sluice_protocol::DEFAULT_PORT;
use sluice_protocol::limits::ADDRESS_MAX;
use thiserror::Error;

/// The maximum number of addresses in a URL. Clusters have only a few nodes.
pub const ADDRESSES_MAX: usize = 16;

/// The scheme of a URL. It is optional.
const SCHEME: &str = "sluice";

/// The scheme of a URL whose connections must be encrypted.
const TLS_SCHEME: &str = "sluice+tls";

/// Why a URL is invalid.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum UrlError {
    /// The URL has another scheme than `sluice://` or `sluice+tls://`.
    #[error(
        "the address of a server does not start with {got}://: \
        write host:7400, or sluice://host:7400,host2:7400"
    )]
    Scheme {
        /// The scheme.
        got: String,
    },
    /// The URL contains a user or a password. The error does not contain the text, so that no
    /// password gets into a log.
    #[error(
        "the URL contains a user or a password before \"@\"; remove them, and pass \
        the token separately"
    )]
    Credentials,
    /// An address has no host.
    #[error("address {position} is empty; example of a URL: sluice://host:7400,host2:7400")]
    NoHost {
        /// The position of the address in the URL, starting at 1.
        position: usize,
    },
    /// The host contains an invalid character.
    #[error(
        "invalid host {got:?}: {found:?} is not allowed; \
        examples of URLs: sluice://host:7400,host2:7400 or sluice://[::1]:7400"
    )]
    Host {
        /// The host.
        got: String,
        /// The first invalid character.
        found: char,
    },
    /// The port is not a number from 1 to 65535.
    #[error("invalid port {got:?}; allowed is 1 to 65535, the default is 7400")]
    Port {
        /// The port.
        got: String,
    },
    /// Only one of the two brackets around an IPv6 address is present.
    #[error("{got:?} has only one bracket; example of an IPv6 address: [::1]:7400")]
    Bracket {
        /// The address.
        got: String,
    },
    /// An address is too long.
    #[error("an address has {got} bytes; the maximum is {ADDRESS_MAX}")]
    TooLong {
        /// The length of the address in bytes.
        got: usize,
    },
    /// There are more than [`ADDRESSES_MAX`] addresses.
    #[error("the URL has {got} addresses; the maximum is {ADDRESSES_MAX}")]
    TooMany {
        /// The number of addresses.
        got: usize,
    },
}

/// The host and port of a server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ServerAddress {
    host: String,
    port: NonZeroU16,
}

impl ServerAddress {
    /// Returns the name or IP address of the host. An IPv6 address has no brackets here.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// Returns the port.
    pub fn port(&self) -> u16 {
        self.port.get()
    }
}

/// Writes `host:port`, with brackets around an IPv6 address.
impl fmt::Display for ServerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

/// Parses `host`, `host:port`, `[ipv6]` or `[ipv6]:port`.
impl FromStr for ServerAddress {
    type Err = UrlError;

    fn from_str(text: &str) -> Result<Self, UrlError> {
        if text.len() > ADDRESS_MAX {
            return Err(UrlError::TooLong { got: text.len() });
        }
        let (host, port) = split_host_and_port(text)?;
        Ok(Self { host: host.to_owned(), port: parse_port(port)? })
    }
}

/// Splits an address into host and port, and checks the characters of the host.
fn split_host_and_port(text: &str) -> Result<(&str, Option<&str>), UrlError> {
    let bracket_error = || UrlError::Bracket { got: text.to_owned() };
    if let Some(rest) = text.strip_prefix('[') {
        let (host, after_bracket) = rest.split_once(']').ok_or_else(bracket_error)?;
        check_host(host, |c| c.is_ascii_hexdigit() || matches!(c, ':' | '.'))?;
        let port = match after_bracket {
            "" => None,
            _ => Some(after_bracket.strip_prefix(':').ok_or_else(bracket_error)?),
        };
        return Ok((host, port));
    }
    if text.contains(']') {
        return Err(bracket_error());
    }
    let (host, port) = match text.split_once(':') {
        None => (text, None),
        Some((host, port)) => (host, Some(port)),
    };
    check_host(host, |c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_'))?;
    Ok((host, port))
}

fn check_host(host: &str, allowed: impl Fn(char) -> bool) -> Result<(), UrlError> {
    if host.is_empty() {
        return Err(UrlError::NoHost { position: 1 });
    }
    match host.chars().find(|c| !allowed(*c)) {
        None => Ok(()),
        Some(found) => Err(UrlError::Host { got: host.to_owned(), found }),
    }
}

fn parse_port(text: Option<&str>) -> Result<NonZeroU16, UrlError> {
    let Some(text) = text else {
        return Ok(const { NonZeroU16::new(DEFAULT_PORT).expect("the default port is not zero") });
    };
    // `str::parse` would accept a plus sign.
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit());
    match text.parse() {
        Ok(port) if is_number => Ok(port),
        _ => Err(UrlError::Port { got: text.to_owned() }),
    }
}

/// Returns whether the scheme of a URL requires TLS.
pub(crate) fn requires_tls(url: &str) -> bool {
    url.split_once("://").is_some_and(|(scheme, _)| scheme == TLS_SCHEME)
}

/// Returns the addresses of a URL in their order, without duplicates.
///
/// # Errors
/// [`UrlError`], which names the invalid part.
pub(crate) fn parse(url: &str) -> Result<Vec<ServerAddress>, UrlError> {
    let rest = match url.split_once("://") {
        None => url,
        Some((SCHEME | TLS_SCHEME, rest)) => rest,
        Some((scheme, _)) => return Err(UrlError::Scheme { got: scheme.to_owned() }),
    };
    if rest.contains('@') {
        return Err(UrlError::Credentials);
    }
    let rest = rest.strip_suffix('/').unwrap_or(rest);
    let count = rest.split(',').count();
    if count > ADDRESSES_MAX {
        return Err(UrlError::TooMany { got: count });
    }
    let mut addresses = Vec::with_capacity(count);
    for (index, text) in rest.split(',').enumerate() {
        let address = text.parse().map_err(|error| match error {
            UrlError::NoHost { .. } => UrlError::NoHost { position: index + 1 },
            other => other,
        })?;
        if !addresses.contains(&address) {
            addresses.push(address);
        }
    }
    Ok(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(url: &str) -> Vec<String> {
        parse(url).unwrap().iter().map(ToString::to_string).collect()
    }

    #[test]
    fn valid_urls_are_parsed() {
        assert_eq!(parsed("sluice://localhost"), ["localhost:7400"]);
        assert_eq!(parsed("sluice://10.0.0.1:9/"), ["10.0.0.1:9"]);
        assert_eq!(parsed("sluice://a:1,b_2,c-3.example:3"), ["a:1", "b_2:7400", "c-3.example:3"]);
        assert_eq!(parsed("sluice://[::1],[fe80::1]:12"), ["[::1]:7400", "[fe80::1]:12"]);
        assert_eq!(parsed("sluice://a,a:7400,b"), ["a:7400", "b:7400"]);
        assert_eq!(parsed("localhost:7400"), ["localhost:7400"]);
        assert_eq!(parsed("a:1,[::1]:2"), ["a:1", "[::1]:2"]);
    }

    #[test]
    fn invalid_urls_are_rejected() {
        let rows: [(&str, UrlError); 19] = [
            ("", UrlError::NoHost { position: 1 }),
            ("me:secret@a:7400", UrlError::Credentials),
            ("http://me:secret@a", UrlError::Scheme { got: "http".into() }),
            ("sluice://", UrlError::NoHost { position: 1 }),
            ("sluice:///", UrlError::NoHost { position: 1 }),
            ("sluice://a,,b", UrlError::NoHost { position: 2 }),
            ("sluice://a,", UrlError::NoHost { position: 2 }),
            ("sluice://a,:7400", UrlError::NoHost { position: 2 }),
            ("sluice://[]:1", UrlError::NoHost { position: 1 }),
            ("sluice://a:", UrlError::Port { got: String::new() }),
            ("sluice://a:0", UrlError::Port { got: "0".into() }),
            ("sluice://a:+1", UrlError::Port { got: "+1".into() }),
            ("sluice://a:65536", UrlError::Port { got: "65536".into() }),
            ("sluice://::1", UrlError::NoHost { position: 1 }),
            ("sluice://[::1", UrlError::Bracket { got: "[::1".into() }),
            ("sluice://me@a", UrlError::Credentials),
            ("sluice://me:secret@a:7400", UrlError::Credentials),
            ("sluice://a:7400,me:se,cret@b", UrlError::Credentials),
            ("sluice://a/b", UrlError::Host { got: "a/b".into(), found: '/' }),
        ];
        for (url, expected) in rows {
            assert_eq!(parse(url), Err(expected), "{url}");
        }
    }

    #[test]
    fn too_many_or_too_long_addresses_are_rejected() {
        let many = format!("sluice://{}", vec!["a"; ADDRESSES_MAX + 1].join(","));
        assert_eq!(parse(&many), Err(UrlError::TooMany { got: ADDRESSES_MAX + 1 }));
        let long = format!("sluice://{}", "a".repeat(ADDRESS_MAX + 1));
        assert_eq!(parse(&long), Err(UrlError::TooLong { got: ADDRESS_MAX + 1 }));
    }
}
