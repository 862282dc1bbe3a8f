//! The meaning of the parameters of a connection string, as libpq defines it.
//!
//! A parameter or a value that cannot have this meaning here is an error that lists what is
//! accepted. Deliberately not here: the syntax ([`crate::connection_string`]).

use std::net::IpAddr;
use std::str::FromStr;
use std::time::Duration;

use sluice_client::certificates::ClientCertificate;
use tokio_postgres::Config;
use tokio_postgres::config::{ChannelBinding, Host, LoadBalanceHosts, SslNegotiation};

use crate::connection_string::ConnectionString;
use crate::target::{PostgresHost, PostgresTarget, PostgresTargetError, WantedSession};
use crate::tls::{PostgresTls, PostgresTlsMode, TrustedAuthorities};

/// The port of a host for which the connection string names none.
pub(crate) const PORT_DEFAULT: u16 = 5432;

/// TCP waits at least this long before it sends again, so a shorter `tcp_user_timeout` would end
/// the connection at the first lost packet. Such a value is in seconds, as in release 71fa258f.
const USER_TIMEOUT_MS_MIN: u32 = 200;

/// The parameters that have an effect.
const EFFECTIVE: &str = "host, hostaddr, port, dbname, user, password, passfile, options, \
    application_name, fallback_application_name, connect_timeout, tcp_user_timeout, keepalives, \
    keepalives_idle, keepalives_interval, keepalives_count, target_session_attrs, \
    load_balance_hosts, channel_binding, sslmode, sslnegotiation, sslrootcert, sslcert, sslkey";

/// The parameters whose value changes nothing here. The text of the connection is always UTF-8,
/// which PostgreSQL converts to the encoding of the database. There is no GSSAPI or compression.
const IGNORED: [&str; 5] =
    ["client_encoding", "sslcompression", "krbsrvname", "gsslib", "gssdelegation"];

/// The parameters that cannot be changed, each with the values that allow what happens anyway.
const FIXED: [(&str, &[&str]); 8] = [
    ("gssencmode", &["disable", "prefer"]),
    ("replication", &["false", "off", "no", "0"]),
    ("sslsni", &["1"]),
    ("sslcertmode", &["allow"]),
    ("ssl_min_protocol_version", &["TLSv1", "TLSv1.1", "TLSv1.2"]),
    ("ssl_max_protocol_version", &["TLSv1.3"]),
    ("min_protocol_version", &["3.0"]),
    ("max_protocol_version", &["3.0", "3.2", "latest"]),
];

const SESSIONS: [(&str, WantedSession); 6] = [
    ("any", WantedSession::Any),
    ("read-write", WantedSession::ReadWrite),
    ("read-only", WantedSession::ReadOnly),
    ("primary", WantedSession::Primary),
    ("standby", WantedSession::Standby),
    ("prefer-standby", WantedSession::PreferStandby),
];

impl FromStr for PostgresTarget {
    type Err = PostgresTargetError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut string = ConnectionString::split(text).map_err(PostgresTargetError::Syntax)?;
        let tls = string.take_tls()?;
        let hosts = string.take_hosts()?;
        let mut config = Config::new();
        string.take_login(&mut config)?;
        string.take_transport(&mut config)?;
        let wanted = string.take_choice("target_session_attrs", &SESSIONS)?;
        let passfile = string.take("passfile")?.map(Into::into);
        string.check_rest()?;
        if passfile.is_some() && config.get_user().is_none() {
            return Err(invalid("passfile needs user"));
        }
        let is_direct = config.get_ssl_negotiation() == SslNegotiation::Direct;
        if is_direct && tls.mode == PostgresTlsMode::Prefer {
            return Err(invalid(
                "sslnegotiation=direct needs sslmode require, verify-ca or verify-full",
            ));
        }
        if hosts.iter().any(|host| host.name == Host::Tcp(String::new())) {
            return Err(invalid(
                "a host is missing: give a name, an address, or the folder of a socket, such as \
                 host=/var/run/postgresql",
            ));
        }
        Ok(Self { hosts, config, tls, wanted: wanted.unwrap_or(WantedSession::Any), passfile })
    }
}

impl ConnectionString {
    /// Checks the TLS parameters, and applies their defaults.
    fn take_tls(&mut self) -> Result<PostgresTls, PostgresTargetError> {
        let authorities = self.take("sslrootcert")?.map(|path| match path.as_str() {
            "system" => TrustedAuthorities::System,
            _ => TrustedAuthorities::File(path.into()),
        });
        let trusts_system = authorities == Some(TrustedAuthorities::System);
        let mode = match self.parameters.remove("sslmode").as_deref() {
            None if trusts_system => PostgresTlsMode::VerifyFull,
            None | Some(b"prefer") => PostgresTlsMode::Prefer,
            Some(b"disable") => PostgresTlsMode::Disable,
            Some(b"require") => PostgresTlsMode::Require,
            Some(b"verify-ca") => PostgresTlsMode::VerifyCa,
            Some(b"verify-full") => PostgresTlsMode::VerifyFull,
            Some(_) => return Err(PostgresTargetError::Mode),
        };
        if trusts_system && mode != PostgresTlsMode::VerifyFull {
            return Err(PostgresTargetError::SystemWithoutHostCheck);
        }
        let verifies = matches!(mode, PostgresTlsMode::VerifyCa | PostgresTlsMode::VerifyFull);
        if verifies && authorities.is_none() {
            return Err(PostgresTargetError::NoAuthorities);
        }
        let client = match (self.take("sslcert")?, self.take("sslkey")?) {
            (None, None) => None,
            (Some(certificate), Some(key)) => {
                Some(ClientCertificate { certificate: certificate.into(), key: key.into() })
            }
            _ => return Err(PostgresTargetError::IncompleteClientCertificate),
        };
        Ok(PostgresTls { mode, authorities, client })
    }

    /// Combines the lists `host`, `hostaddr` and `port`. A host without a name and an address gets
    /// an empty name.
    fn take_hosts(&mut self) -> Result<Vec<PostgresHost>, PostgresTargetError> {
        let names = self.take_list("host")?;
        let addresses = self.take_list("hostaddr")?;
        let ports = self.take_list("port")?;
        let count = names.len().max(addresses.len()).max(1);
        if ![names.len(), addresses.len()].iter().all(|len| [0, count].contains(len)) {
            return Err(invalid("host and hostaddr must have the same number of items"));
        }
        if ports.len() > 1 && ports.len() != count {
            return Err(invalid("give one port, or one for each host"));
        }
        let host = |index: usize| -> Result<PostgresHost, PostgresTargetError> {
            let address = addresses.get(index).filter(|address| !address.is_empty());
            let name = names.get(index).filter(|name| !name.is_empty());
            // With an address, the connection uses TCP, and TLS needs a name that is no folder.
            let name = name.filter(|name| address.is_none() || !name.starts_with('/'));
            let name = match name.or(address).cloned().unwrap_or_default() {
                folder if folder.starts_with('/') => Host::Unix(folder.into()),
                name if name.contains('@') => {
                    return Err(invalid("host must be a name, an address, or a folder"));
                }
                name => Host::Tcp(name),
            };
            let address = address.map(|address| address.parse::<IpAddr>()).transpose();
            let address = address.map_err(|_| invalid("hostaddr must be an IP address"))?;
            let port = match ports.get(index).or(ports.first()).filter(|port| !port.is_empty()) {
                None => Some(PORT_DEFAULT),
                Some(port) => port.parse::<u16>().ok().filter(|port| *port > 0),
            };
            let port = port.ok_or_else(|| invalid("port must be a number from 1 to 65535"))?;
            Ok(PostgresHost { name, address, port })
        };
        (0..count).map(host).collect()
    }

    fn take_login(&mut self, config: &mut Config) -> Result<(), PostgresTargetError> {
        if let Some(user) = self.take("user")? {
            config.user(user);
        }
        if let Some(password) = self.parameters.remove("password").filter(|text| !text.is_empty()) {
            config.password(password);
        }
        if let Some(dbname) = self.take("dbname")? {
            config.dbname(dbname);
        }
        if let Some(options) = self.take("options")? {
            config.options(options);
        }
        let fallback_name = self.take("fallback_application_name")?;
        if let Some(name) = self.take("application_name")?.or(fallback_name) {
            config.application_name(name);
        }
        let bindings = [
            ("disable", ChannelBinding::Disable),
            ("prefer", ChannelBinding::Prefer),
            ("require", ChannelBinding::Require),
        ];
        if let Some(binding) = self.take_choice("channel_binding", &bindings)? {
            config.channel_binding(binding);
        }
        Ok(())
    }

    fn take_transport(&mut self, config: &mut Config) -> Result<(), PostgresTargetError> {
        if let Some(seconds) = self.take_positive("connect_timeout", "seconds")? {
            config.connect_timeout(Duration::from_secs(seconds.into()));
        }
        if let Some(time) = self.take_positive("tcp_user_timeout", "milliseconds")? {
            let ms = if time < USER_TIMEOUT_MS_MIN { time * 1000 } else { time };
            config.tcp_user_timeout(Duration::from_millis(ms.into()));
        }
        if let Some(switch) = self.take("keepalives")? {
            let switch = switch.trim().parse::<i32>();
            config.keepalives(switch.map_err(|_| invalid("keepalives must be 0 or 1"))? != 0);
        }
        if let Some(seconds) = self.take_positive("keepalives_idle", "seconds")? {
            config.keepalives_idle(Duration::from_secs(seconds.into()));
        }
        if let Some(seconds) = self.take_positive("keepalives_interval", "seconds")? {
            config.keepalives_interval(Duration::from_secs(seconds.into()));
        }
        if let Some(count) = self.take_positive("keepalives_count", "probes")? {
            config.keepalives_retries(count);
        }
        let orders = [("disable", LoadBalanceHosts::Disable), ("random", LoadBalanceHosts::Random)];
        if let Some(order) = self.take_choice("load_balance_hosts", &orders)? {
            config.load_balance_hosts(order);
        }
        let starts = [("postgres", SslNegotiation::Postgres), ("direct", SslNegotiation::Direct)];
        if let Some(start) = self.take_choice("sslnegotiation", &starts)? {
            config.ssl_negotiation(start);
        }
        Ok(())
    }

    /// Checks the parameters that are left after all effective ones were taken.
    fn check_rest(mut self) -> Result<(), PostgresTargetError> {
        for (key, values) in FIXED {
            let choices: Vec<_> = values.iter().map(|value| (*value, ())).collect();
            self.take_choice(key, &choices)?;
        }
        let Some(key) = self.parameters.keys().find(|key| !IGNORED.contains(&key.as_str())) else {
            return Ok(());
        };
        let others = [&IGNORED[..], &FIXED.map(|(key, _)| key)[..]].concat().join(", ");
        Err(invalid(format!(
            "the parameter {key:?} is not supported. Accepted are {EFFECTIVE}, and without an \
             effect {others}"
        )))
    }

    /// Removes a parameter, and returns its value. An empty value selects the default.
    fn take(&mut self, key: &str) -> Result<Option<String>, PostgresTargetError> {
        let value = self.parameters.remove(key).filter(|value| !value.is_empty());
        let text = value.map(String::from_utf8).transpose();
        text.map_err(|_| invalid(format!("{key} must be UTF-8")))
    }

    fn take_list(&mut self, key: &str) -> Result<Vec<String>, PostgresTargetError> {
        let list = self.take(key)?;
        let items = list.iter().flat_map(|list| list.split(','));
        Ok(items.map(|item| item.trim().to_owned()).collect())
    }

    /// Takes a whole number. Zero and negative numbers select the default.
    fn take_positive(&mut self, key: &str, unit: &str) -> Result<Option<u32>, PostgresTargetError> {
        let Some(text) = self.take(key)? else { return Ok(None) };
        let number = text.trim().parse::<i32>().map_err(|_| {
            invalid(format!("{key} must be a whole number of {unit}, without a unit"))
        })?;
        Ok(u32::try_from(number).ok().filter(|number| *number > 0))
    }

    fn take_choice<T: Copy>(
        &mut self,
        key: &str,
        choices: &[(&str, T)],
    ) -> Result<Option<T>, PostgresTargetError> {
        let Some(text) = self.take(key)? else { return Ok(None) };
        match choices.iter().find(|(name, _)| *name == text) {
            Some((_, choice)) => Ok(Some(*choice)),
            None => {
                let names: Vec<_> = choices.iter().map(|(name, _)| *name).collect();
                Err(invalid(format!("{key} accepts only {}", names.join(", "))))
            }
        }
    }
}

fn invalid(message: impl Into<String>) -> PostgresTargetError {
    PostgresTargetError::Syntax(message.into())
}
