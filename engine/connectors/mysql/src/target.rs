//! Parses the URL of a database. Its parameters have the names of the options of `mysql`.
//!
//! No error quotes the URL, because a password with a special character can end up in any part.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use percent_encoding::percent_decode_str;

use crate::error::MysqlError;

const PORT_DEFAULT: u16 = 3306;

/// A database to connect to. Parse it from a URL such as
/// `mysql://shop@db1,db2:3307/shop?ssl-ca=ca.pem&password-file=secret`.
///
/// `docs/reference/databases.md` lists the parameters. `Debug` does not show the password.
#[derive(Clone)]
pub struct MysqlTarget {
    pub(crate) hosts: Vec<(String, u16)>,
    pub(crate) user: String,
    pub(crate) password: Option<String>,
    pub(crate) database: String,
    pub(crate) options: UrlOptions,
}

#[derive(Clone, Default)]
pub(crate) struct UrlOptions {
    pub(crate) password_file: Option<PathBuf>,
    pub(crate) socket: Option<String>,
    pub(crate) connect_timeout: Option<Duration>,
    pub(crate) mode: MysqlTlsMode,
    /// Whether the mode is `VerifyIdentity` only because the URL has `ssl-ca`.
    pub(crate) is_mode_implied: bool,
    pub(crate) authorities: Option<PathBuf>,
    pub(crate) certificate: Option<PathBuf>,
    pub(crate) key: Option<PathBuf>,
    pub(crate) server_name: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum MysqlTlsMode {
    Disabled,
    #[default]
    Preferred,
    Required,
    VerifyCa,
    VerifyIdentity,
}

impl MysqlTarget {
    /// The hosts to which a connection may go without TLS, although the URL does not switch it off.
    #[doc(hidden)]
    pub fn hosts_with_optional_tls(&self) -> Vec<String> {
        if self.options.mode != MysqlTlsMode::Preferred {
            return Vec::new();
        }
        self.hosts.iter().map(|(name, _)| name.clone()).collect()
    }
}

impl fmt::Debug for MysqlTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("MysqlTarget");
        fields.field("hosts", &self.hosts).field("database", &self.database).finish_non_exhaustive()
    }
}

impl FromStr for MysqlTarget {
    type Err = MysqlError;

    fn from_str(url: &str) -> Result<Self, MysqlError> {
        parse(url.trim()).map_err(|why| MysqlError::Invalid(why.to_owned()))
    }
}

fn parse(url: &str) -> Result<MysqlTarget, &'static str> {
    let (scheme, rest) = url.split_once("://").unwrap_or_default();
    if !matches!(&*scheme.to_lowercase(), "mysql" | "mariadb") {
        return Err("the URL must start with mysql:// or mariadb://");
    }
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (login, rest) = rest.rsplit_once('@').unwrap_or_default();
    let (user, password) = login.split_once(':').map_or((login, None), |(a, b)| (a, Some(b)));
    if user.is_empty() {
        return Err("the URL needs a user before an @. In a password, write ? as %3F");
    }
    let (hosts, database) = rest.split_once('/').unwrap_or_default();
    if database.is_empty() {
        return Err("the URL needs the name of a database after the host");
    }
    let options = parse_options(query)?;
    if password.is_some() && options.password_file.is_some() {
        return Err("the URL has both a password and password-file");
    }
    Ok(MysqlTarget {
        hosts: hosts.split(',').map(parse_host).collect::<Result<_, _>>()?,
        user: decode(user)?,
        password: password.map(decode).transpose()?,
        database: decode(database)?,
        options,
    })
}

fn parse_host(text: &str) -> Result<(String, u16), &'static str> {
    let (name, port) = match text.rsplit_once(':').filter(|_| !text.ends_with(']')) {
        Some((name, port)) => (name, port.parse().unwrap_or(0)),
        None => (text, PORT_DEFAULT),
    };
    let address = name.strip_prefix('[').and_then(|name| name.strip_suffix(']'));
    if port == 0 || name.is_empty() || (address.is_none() && name.contains([':', '(', ' '])) {
        return Err(
            "each host must be NAME, NAME:PORT or [IPv6]:PORT, with a port from 1 to 65535",
        );
    }
    Ok((address.unwrap_or(name).to_owned(), port))
}

fn parse_options(query: &str) -> Result<UrlOptions, &'static str> {
    let mut options = UrlOptions::default();
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let (name, value) = pair.split_once('=').ok_or("each parameter needs a value after =")?;
        let value = decode(value)?;
        let path = || sluice_input::read_path(value.as_ref()).map_err(|_| "a path is invalid");
        match &*plain(name) {
            "passwordfile" => options.password_file = Some(path()?),
            "socket" => options.socket = Some(value),
            "connecttimeout" => {
                let seconds = value.parse().ok().filter(|seconds| (1..=600).contains(seconds));
                let seconds = seconds.ok_or("connect-timeout must be 1 to 600, in seconds")?;
                options.connect_timeout = Some(Duration::from_secs(seconds));
            }
            "sslmode" => options.mode = parse_mode(&value)?,
            "sslca" => options.authorities = Some(path()?),
            "sslcert" => options.certificate = Some(path()?),
            "sslkey" => options.key = Some(path()?),
            "sslservername" => options.server_name = Some(value),
            "charset" if value == "utf8mb4" => {}
            _ => {
                return Err("a parameter is unknown. The URL can have password-file, socket, \
                    connect-timeout, ssl-mode, ssl-ca, ssl-cert, ssl-key and ssl-server-name");
            }
        }
    }
    if options.certificate.is_some() != options.key.is_some() {
        return Err("set both ssl-cert and ssl-key, or none of them");
    }
    complete_mode(&mut options)?;
    if options.socket.is_some() {
        if options.mode >= MysqlTlsMode::Required {
            return Err("a socket has no TLS");
        }
        options.mode = MysqlTlsMode::Disabled;
    }
    Ok(options)
}

fn complete_mode(options: &mut UrlOptions) -> Result<(), &'static str> {
    if options.mode == MysqlTlsMode::VerifyCa && options.authorities.is_none() {
        return Err("ssl-mode=verify_ca needs ssl-ca");
    }
    if options.authorities.is_none() && options.server_name.is_none() {
        return Ok(());
    }
    if options.mode == MysqlTlsMode::Disabled {
        return Err("ssl-ca and ssl-server-name need TLS, but ssl-mode is disabled");
    }
    if options.server_name.is_some() {
        options.mode = MysqlTlsMode::VerifyIdentity;
    }
    if options.mode < MysqlTlsMode::VerifyCa {
        options.mode = MysqlTlsMode::VerifyIdentity;
        options.is_mode_implied = true;
    }
    Ok(())
}

fn parse_mode(text: &str) -> Result<MysqlTlsMode, &'static str> {
    match &*plain(text) {
        "disabled" => Ok(MysqlTlsMode::Disabled),
        "preferred" => Ok(MysqlTlsMode::Preferred),
        "required" => Ok(MysqlTlsMode::Required),
        "verifyca" => Ok(MysqlTlsMode::VerifyCa),
        "verifyidentity" => Ok(MysqlTlsMode::VerifyIdentity),
        _ => Err("ssl-mode must be disabled, preferred, required, verify_ca or verify_identity"),
    }
}

/// Drivers write `ssl-mode`, `ssl_mode` or `sslMode`.
fn plain(word: &str) -> String {
    word.replace(['-', '_'], "").to_lowercase()
}

fn decode(text: &str) -> Result<String, &'static str> {
    let decoded = percent_decode_str(text).decode_utf8();
    decoded.map(Into::into).map_err(|_| "the URL is not UTF-8. In a password, write % as %25")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_has_several_hosts_and_a_password_with_any_characters() {
        let target = parse("mariadb://a%40b:p@/:%3F@db,[::1],[::2]:7/shop?ssl_ca=/a@b").unwrap();
        assert_eq!((&*target.user, target.password.as_deref()), ("a@b", Some("p@/:?")));
        assert_eq!(target.hosts, [("db".into(), 3306), ("::1".into(), 3306), ("::2".into(), 7)]);
        assert_eq!(target.options.mode, MysqlTlsMode::VerifyIdentity);
        assert!(!format!("{target:?}").contains("p@"));
    }

    #[test]
    fn an_invalid_url_names_its_cause() {
        for (rest, cause) in [
            ("u:p?w@h/d", "%3F"),
            ("u@h", "name of a database"),
            ("u@h:65536/d", "65535"),
            ("u@h,/d", "each host"),
            ("u@h/d?useSSL=true", "ssl-mode"),
            ("u@h/d?sslMode=VERIFY_CA", "needs ssl-ca"),
            ("u@h/d?connectTimeout=5000", "seconds"),
            ("u@h/d?ssl-key=k", "both"),
            ("u@h/d?socket=/s&ssl-mode=required", "no TLS"),
        ] {
            assert!(parse(&format!("mysql://{rest}")).unwrap_err().contains(cause), "{rest}");
        }
    }
}
