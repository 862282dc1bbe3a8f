//! The TLS settings of a client: which certificate authorities it trusts.
//!
//! Deliberately not here: the handshake ([`crate::connector`]).

use std::path::Path;
use std::sync::Arc;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};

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
        let path = path.as_ref();
        let failure = |why: String| Error::Certificates { place: path.display().to_string(), why };
        let certificates = CertificateDer::pem_file_iter(path).and_then(Iterator::collect);
        Self::trusting(certificates.map_err(|error| failure(error.to_string()))?).map_err(failure)
    }

    /// Trusts the certificate authorities of the operating system.
    ///
    /// # Errors
    /// [`Error::Certificates`] if the system has none.
    pub fn from_system() -> Result<Self, Error> {
        Self::trusting(rustls_native_certs::load_native_certs().certs)
            .map_err(|why| Error::Certificates { place: "the operating system".to_owned(), why })
    }

    /// Uses settings that you have built with rustls.
    pub fn from_config(config: Arc<ClientConfig>) -> Self {
        Self(config)
    }

    /// Returns the settings for rustls.
    pub fn config(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.0)
    }

    fn trusting(certificates: Vec<CertificateDer<'static>>) -> Result<Self, String> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates);
        if roots.is_empty() {
            return Err("there is no valid certificate in the format PEM".to_owned());
        }
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .expect("ring supports the default versions of TLS")
            .with_root_certificates(roots)
            .with_no_client_auth();
        Ok(Self(Arc::new(config)))
    }
}
