//! The URL of a webhook. Its path and query can contain tokens, so messages show only the host.

use std::fmt;

use base64::prelude::{BASE64_STANDARD, Engine};
use hyper::Uri;
use percent_encoding::percent_decode_str;
use sluice_connector_base::DestinationIdentity;

use crate::socket::{DestinationHost, DestinationTls, TargetSyntaxError};

/// A parameter of the query is a password if its name ends like this. It is not part of the
/// destination's name.
const PASSWORD_ENDINGS: [&str; 7] =
    ["auth", "key", "password", "secret", "sig", "signature", "token"];

/// The endpoint that receives the requests.
#[derive(Clone)]
pub struct WebhookTarget {
    pub(super) host: DestinationHost,
    pub(super) host_header: String,
    pub(super) path_and_query: String,
    pub(super) authorization: Option<String>,
    pub(super) tls: Option<DestinationTls>,
}

impl WebhookTarget {
    /// Parses an `https://` or `http://` URL. A login in it is sent as basic authentication.
    ///
    /// # Errors
    /// The text is no such URL.
    pub fn parse(text: &str) -> Result<Self, TargetSyntaxError> {
        let invalid = |why: &str| {
            TargetSyntaxError(format!("invalid webhook URL ({why}): write https://HOST/PATH"))
        };
        let url = text.trim().parse::<Uri>().map_err(|error| invalid(&error.to_string()))?;
        let (authority, port, tls) = match (url.scheme_str(), url.authority()) {
            (Some("https"), Some(it)) => (it.as_str(), 443, Some(DestinationTls::default())),
            (Some("http"), Some(it)) => (it.as_str(), 80, None),
            _ => return Err(invalid("it starts with neither https:// nor http://")),
        };
        let (login, host) = authority.rsplit_once('@').unwrap_or(("", authority));
        let authorization = (!login.is_empty()).then(|| {
            let colon = (!login.contains(':')).then_some(b':');
            let login: Vec<u8> = percent_decode_str(login).chain(colon).collect();
            format!("Basic {}", BASE64_STANDARD.encode(login))
        });
        let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
        Ok(Self {
            host: DestinationHost::parse(host, port).map_err(invalid)?,
            host_header: host.to_owned(),
            path_and_query: format!("{}{query}", url.path()),
            authorization,
            tls,
        })
    }

    /// Sets the certificate files.
    ///
    /// # Errors
    /// There are files, but the URL starts with `http://`.
    pub fn tls(mut self, files: DestinationTls) -> Result<Self, TargetSyntaxError> {
        files.assign_to(&mut self.tls, "https")?;
        Ok(self)
    }

    /// The path and the query name the destination. A receiver has no id.
    pub(super) fn identity(&self) -> DestinationIdentity {
        let (path, query) =
            self.path_and_query.split_once('?').unwrap_or((&self.path_and_query, ""));
        let parameters = query.split('&').filter(|parameter| !parameter.is_empty());
        let (passwords, mut parameters): (Vec<_>, Vec<_>) =
            parameters.partition(|it| is_password(it));
        parameters.sort_unstable();
        DestinationIdentity {
            name: format!("webhook {path}?{}", parameters.join("&")),
            label: "a webhook".to_owned(),
            hosts: vec![self.host.to_string()],
            // A token can also select the receiver. So it may change, but two must not be in use.
            selection: passwords.join("&"),
            ..DestinationIdentity::default()
        }
    }
}

fn is_password(parameter: &str) -> bool {
    let name = parameter.split_once('=').map_or(parameter, |(name, _)| name).to_lowercase();
    // Azure Functions call their key `code`.
    name == "code" || PASSWORD_ENDINGS.iter().any(|ending| name.ends_with(ending))
}

impl fmt::Debug for WebhookTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "WebhookTarget({})", self.host)
    }
}
