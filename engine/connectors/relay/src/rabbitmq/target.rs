//! The RabbitMQ servers, the virtual host and the login. No message shows a login.

use std::fmt;
use std::path::{Path, PathBuf};

use percent_encoding::percent_decode_str;

use crate::setting::read_password;
use crate::socket::{DestinationHost, DestinationTls, TargetSyntaxError};

/// The nodes of one RabbitMQ cluster.
#[derive(Clone)]
pub struct RabbitmqTarget {
    pub(super) hosts: Vec<DestinationHost>,
    pub(super) virtual_host: String,
    pub(super) tls: Option<DestinationTls>,
    user: String,
    password: String,
    password_file: Option<PathBuf>,
}

impl RabbitmqTarget {
    /// Parses `amqp://[user:password@]host[:5672][,host2…][/vhost]`, or the same with `amqps://`
    /// and 5671. The defaults are `amqp://`, `guest:guest` and the virtual host `/`.
    ///
    /// # Errors
    /// The text is no such address.
    pub fn parse(text: &str) -> Result<Self, TargetSyntaxError> {
        let invalid = |why: &str| {
            TargetSyntaxError(format!(
                "invalid RabbitMQ address ({why}): write \
                 amqp://USER:PASSWORD@HOST:5672[,HOST2…][/VHOST], or amqps:// for TLS"
            ))
        };
        let decode = |text| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let (scheme, rest) = text.trim().split_once("://").unwrap_or(("amqp", text.trim()));
        let (port, tls) = match scheme.to_ascii_lowercase().as_str() {
            _ if rest.contains("://") => return Err(invalid("only the first host has a scheme")),
            "amqp" => (5672, None),
            "amqps" => (5671, Some(DestinationTls::default())),
            _ => return Err(invalid("unknown scheme")),
        };
        let (login, rest) = rest.rsplit_once('@').unwrap_or(("guest:guest", rest));
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        if rest.contains('?') {
            return Err(invalid("parameters are not supported, and certificates have flags"));
        }
        let (hosts, path) = rest.split_once('/').unwrap_or((rest, ""));
        let virtual_host = decode(if path.is_empty() { "/" } else { path });
        if virtual_host.len() > 255 || virtual_host.contains(char::is_control) {
            return Err(invalid("the virtual host is too long, or has a control character"));
        }
        let hosts = hosts.trim_end_matches(',').split(',');
        let hosts = hosts.map(|host| DestinationHost::parse(host.trim(), port));
        Ok(Self {
            hosts: hosts.collect::<Result<_, _>>().map_err(invalid)?,
            virtual_host,
            tls,
            user: decode(user),
            password: decode(password),
            password_file: None,
        })
    }

    /// Sets the certificate files.
    ///
    /// # Errors
    /// There are files, but the address does not start with `amqps://`.
    pub fn tls(mut self, files: DestinationTls) -> Result<Self, TargetSyntaxError> {
        files.assign_to(&mut self.tls, "amqps")?;
        Ok(self)
    }

    /// Takes the password from the first line of a file. A regular file is read for each login.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn password_file(mut self, path: &Path) -> Result<Self, TargetSyntaxError> {
        self.password = read_password(path)?;
        self.password_file = path.is_file().then(|| path.to_owned());
        Ok(self)
    }

    /// The message of the SASL mechanism PLAIN (RFC 4616).
    pub(super) fn plain_login(&self) -> Result<String, TargetSyntaxError> {
        let current = self.password_file.as_deref().map(read_password).transpose()?;
        Ok(format!("\0{}\0{}", self.user, current.as_ref().unwrap_or(&self.password)))
    }
}

impl fmt::Debug for RabbitmqTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RabbitmqTarget({:?})", self.hosts)
    }
}
