//! Tries the hosts of a [`MysqlTarget`] in turn. Each attempt reads the password and the
//! certificates again, so that an operator can replace them.

use std::path::Path;
use std::time::Duration;

use mysql_async::{ClientIdentity, Conn, DriverError, Error, IoError, OptsBuilder, SslOpts};
use sluice_client::certificates::{TlsSettingNames, explain_handshake, read_authorities};
use sluice_input::{read_pem_file, read_secret, read_text_file};
use tokio::time::timeout;

use crate::connection::MysqlConnection;
use crate::error::MysqlError;
use crate::target::{MysqlTarget, MysqlTlsMode, UrlOptions};

/// How long one host may take, including the login. The server gives a client as long.
const CONNECT_TIMEOUT_DEFAULT: Duration = Duration::from_secs(10);

/// The driver skips the check of the host only if the text of rustls's error contains this word.
/// That text has the expected name, but not the word. rustls checks the name after all else.
const ANY_HOST: &str = "NotValidForName.invalid";

/// In the name of the authority that MySQL makes at its first start. Its certificates name no host.
const GENERATED_AUTHORITY: &[u8] = b"_Auto_Generated_CA_Certificate";

const HOST_NOT_CHECKED: &str = "the name of the host is not checked, because ssl-ca is the \
    authority that MySQL has generated, whose certificates have none. Confirm this with \
    ssl-mode=verify_ca in the URL";

impl MysqlTarget {
    /// Reads the password and the certificates, as each connection does.
    #[doc(hidden)]
    pub fn check_files(&self) -> Result<(), MysqlError> {
        self.read_password()?;
        tls_settings(&self.options, self.options.mode).map(drop)
    }

    /// Connects to the first host that answers.
    ///
    /// # Errors
    /// The first error that needs a person, or else [`MysqlError::Unavailable`].
    pub async fn connect(&self) -> Result<MysqlConnection, MysqlError> {
        self.search(false, false).await
    }

    /// Connects to the first host that answers and is not read-only.
    ///
    /// # Errors
    /// As [`Self::connect`].
    pub async fn connect_to_primary(&self) -> Result<MysqlConnection, MysqlError> {
        self.search(true, false).await
    }

    /// If the settings have worked before, a TLS error is transient, and so is a refused login
    /// while another host may come back.
    pub(crate) async fn search(
        &self,
        must_write: bool,
        has_connected: bool,
    ) -> Result<MysqlConnection, MysqlError> {
        let time_limit = self.options.connect_timeout.unwrap_or(CONNECT_TIMEOUT_DEFAULT);
        let mut permanent = Vec::new();
        let mut reasons = Vec::new();
        for (host, port) in &self.hosts {
            let error = match timeout(time_limit, self.try_host(host, *port, must_write)).await {
                Ok(Ok(connection)) => return Ok(connection),
                Ok(Err(error)) => error,
                Err(_) => MysqlError::Unavailable(format!("no answer within {time_limit:?}")),
            };
            let place = self.options.socket.clone().unwrap_or(format!("{host} port {port}"));
            reasons.push(format!("{place}: {error}"));
            if !(error.is_transient() || has_connected && matches!(error, MysqlError::Tls(_))) {
                permanent.push(error);
            }
        }
        let may_recover = has_connected && permanent.len() < self.hosts.len();
        let permanent = permanent.into_iter().next().filter(|_| !may_recover);
        Err(permanent.unwrap_or_else(|| MysqlError::Unavailable(reasons.join("; "))))
    }

    async fn try_host(
        &self,
        host: &str,
        port: u16,
        must_write: bool,
    ) -> Result<MysqlConnection, MysqlError> {
        let plain = OptsBuilder::default()
            .ip_or_hostname(host)
            .tcp_port(port)
            .socket(self.options.socket.clone())
            // Otherwise the driver would move to any local socket that has the server's path.
            .prefer_socket(false)
            .user(Some(&self.user))
            .pass(self.read_password()?)
            .db_name(Some(&self.database));
        let mode = effective_mode(&self.options)?;
        let secure = plain.clone().ssl_opts(tls_settings(&self.options, mode)?);
        let driver = match Conn::new(secure).await.map_err(explain_tls) {
            Err(MysqlError::Tls(_)) if self.options.mode == MysqlTlsMode::Preferred => {
                Conn::new(plain).await?
            }
            result => result?,
        };
        let mut connection = MysqlConnection::open(driver).await?;
        connection.tls_warning = (mode != self.options.mode).then_some(HOST_NOT_CHECKED);
        if must_write {
            connection.check_writable().await?;
        }
        Ok(connection)
    }

    fn read_password(&self) -> Result<Option<String>, MysqlError> {
        let Some(file) = &self.options.password_file else { return Ok(self.password.clone()) };
        let text = read_text_file(file).map_err(|error| {
            MysqlError::Invalid(format!("cannot read password-file {}: {error}", file.display()))
        })?;
        let password = read_secret(&text);
        if password.lines().count() != 1 {
            let why = "must have the password as its only line";
            return Err(MysqlError::Invalid(format!("password-file {} {why}", file.display())));
        }
        Ok(Some(password.to_owned()))
    }
}

fn effective_mode(options: &UrlOptions) -> Result<MysqlTlsMode, MysqlError> {
    let Some(file) = options.authorities.as_ref() else {
        return Ok(options.mode);
    };
    if !options.is_mode_implied {
        return Ok(options.mode);
    }
    let authorities = read_authorities(file).map_err(|error| MysqlError::Tls(error.to_string()))?;
    let is_generated =
        |name: &[u8]| name.windows(GENERATED_AUTHORITY.len()).any(|it| it == GENERATED_AUTHORITY);
    if authorities.roots.iter().all(|authority| is_generated(&authority.subject)) {
        Ok(MysqlTlsMode::VerifyCa)
    } else {
        Ok(options.mode)
    }
}

fn tls_settings(options: &UrlOptions, mode: MysqlTlsMode) -> Result<Option<SslOpts>, MysqlError> {
    if mode == MysqlTlsMode::Disabled {
        return Ok(None);
    }
    let read = |file: &Path| match read_pem_file(file) {
        Ok(text) => Ok(text.into_bytes().into()),
        Err(error) => Err(MysqlError::Tls(format!("cannot read {}: {error}", file.display()))),
    };
    let mut tls = SslOpts::default()
        .with_danger_accept_invalid_certs(mode < MysqlTlsMode::VerifyCa)
        .with_danger_tls_hostname_override(options.server_name.clone());
    if mode == MysqlTlsMode::VerifyCa {
        tls = tls
            .with_danger_skip_domain_validation(true)
            .with_danger_tls_hostname_override(Some(ANY_HOST));
    }
    if let Some(file) = &options.authorities {
        read_authorities(file).map_err(|error| MysqlError::Tls(error.to_string()))?;
        tls = tls.with_disable_built_in_roots(true).with_root_certs(vec![read(file)?]);
    }
    if let (Some(certificate), Some(key)) = (&options.certificate, &options.key) {
        tls = tls.with_client_identity(Some(ClientIdentity::new(read(certificate)?, read(key)?)));
    }
    Ok(Some(tls))
}

fn explain_tls(error: Error) -> MysqlError {
    let names =
        TlsSettingNames { authorities: "ssl-ca", client_certificate: "ssl-cert and ssl-key" };
    let explanation = match &error {
        Error::Driver(DriverError::NoClientSslFlagFromServer) => {
            Some("the server does not offer TLS, but the URL requires it".to_owned())
        }
        Error::Driver(DriverError::NoKeyFound) => Some("ssl-key has no private key".to_owned()),
        Error::Io(IoError::Tls(why)) => Some(format!("{why}. Check ssl-ca, ssl-cert and ssl-key")),
        _ => explain_handshake(&error, names).map(|why| {
            if why.contains("another host") {
                why + ", or set ssl-server-name. ssl-mode=verify_ca checks only the authority"
            } else {
                why
            }
        }),
    };
    explanation.map_or(MysqlError::Driver(error), MysqlError::Tls)
}
