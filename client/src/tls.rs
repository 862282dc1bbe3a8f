//! The TLS settings of a client: which certificate authorities it trusts.
//!
//! Deliberately not here: the handshake ([`crate::connector`]).

use std::path::Path;
use std::sync::Arc;

use rustls::{ClientConfig, RootCertStore};

use crate::certificates::{client_config, read_authorities, system_authorities};
use crate::error::Error;

/// The TLS settings of a client. Pass them to [`Builder::tls`](crate::Builder::tls). The client
/// always checks that the certificate of a server names the host in its address.
#[derive(Clone, Debug)]
pub struct ClientTls(Arc<ClientConfig>);

impl ClientTls {
    /// Trusts only the certificate authorities in this PEM file.
    ///
    /// # Errors
    /// [`Error::Certificates`] if the file cannot be read, or contains no certificate.
    pub fn from_ca_file(path: impl AsRef<Path>) -> Result<Self, Error> {
        read_authorities(path.as_ref()).map(Self::trusting).map_err(|error| Error::Certificates {
            place: error.path.display().to_string(),
            why: error.why,
        })
    }

    /// Trusts the certificate authorities of the operating system.
    ///
    /// # Errors
    /// [`Error::Certificates`] if the system has none.
    pub fn from_system() -> Result<Self, Error> {
        let authorities = system_authorities();
        if authorities.is_empty() {
            let place = "the operating system".to_owned();
            let why = "it has none".to_owned();
            return Err(Error::Certificates { place, why });
        }
        Ok(Self::trusting(authorities))
    }

    /// Uses settings that you have built with rustls.
    pub fn from_config(config: Arc<ClientConfig>) -> Self {
        Self(config)
    }

    /// Returns the settings for rustls.
    pub fn config(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.0)
    }

    fn trusting(authorities: RootCertStore) -> Self {
        let config = client_config(authorities, None);
        Self(Arc::new(config.expect("only the files of a client certificate can fail")))
    }
}
