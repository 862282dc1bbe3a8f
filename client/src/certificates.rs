//! Reads certificate files for the client side of TLS, and explains failed handshakes. The client,
//! the PostgreSQL sink and the relay share this code.
//!
//! Each function reads its files when it is called, and blocks until it has read them. Deliberately
//! not here: a cache, and the handshake.

use std::error::Error;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::crypto::ring::kx_group::{SECP256R1, SECP384R1, X25519};
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{CertificateError, ClientConfig, RootCertStore};
use thiserror::Error;

/// The PEM files with which a client proves its identity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientCertificate {
    /// The certificate of the client, followed by those of intermediate authorities.
    pub certificate: PathBuf,
    /// The private key. It must not be encrypted.
    pub key: PathBuf,
}

/// A file with certificates or a key cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("cannot use {} for TLS: {why}", path.display())]
pub struct CertificateFileError {
    /// The path of the file.
    pub path: PathBuf,
    /// The reason.
    pub why: String,
}

/// The names of the settings that [`explain_handshake`] tells the operator to change.
#[derive(Clone, Copy, Debug)]
pub struct TlsSettingNames {
    /// The setting for the file of trusted authorities.
    pub authorities: &'static str,
    /// The settings for the certificate and the key of the client.
    pub client_certificate: &'static str,
}

/// Reads the certificate authorities in a PEM file.
///
/// # Errors
/// The file cannot be read, or contains no valid certificate.
pub fn read_authorities(path: &Path) -> Result<RootCertStore, CertificateFileError> {
    let mut authorities = RootCertStore::empty();
    authorities.add_parsable_certificates(read_certificates(path)?);
    if authorities.is_empty() {
        return Err(file_error(path, NO_CERTIFICATE));
    }
    Ok(authorities)
}

/// Reads the certificate authorities of the operating system. The result may be empty.
pub fn system_authorities() -> RootCertStore {
    let mut authorities = RootCertStore::empty();
    authorities.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    authorities
}

/// Returns settings that trust these authorities and check the host name. They do not depend on
/// the default crypto provider of the process.
///
/// # Errors
/// A file of `client` cannot be read, or the key does not belong to the certificate.
pub fn client_config(
    authorities: RootCertStore,
    client: Option<&ClientCertificate>,
) -> Result<ClientConfig, CertificateFileError> {
    // The first hello has a key for the first of these. A node takes that one.
    let kx_groups = vec![X25519, SECP256R1, SECP384R1];
    #[expect(deprecated, reason = "the manifest of the workspace says why it is ring")]
    let provider = Arc::new(CryptoProvider { kx_groups, ..ring::default_provider() });
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("ring supports the default versions of TLS")
        .with_root_certificates(authorities);
    let Some(ClientCertificate { certificate, key: key_path }) = client else {
        return Ok(builder.with_no_client_auth());
    };
    let chain = read_certificates(certificate)?;
    let key = PrivateKeyDer::from_pem_slice(read_pem(key_path)?.as_bytes()).map_err(|_| {
        file_error(key_path, "there is no unencrypted private key in the format PEM")
    })?;
    builder.with_client_auth_cert(chain, key).map_err(|error| {
        let why = format!("it is not a valid key for {} ({error})", certificate.display());
        file_error(key_path, &why)
    })
}

/// Says why a TLS handshake failed, and what the operator can do. Returns `None` if rustls is not
/// the cause of `error`, for example if the connection was lost.
pub fn explain_handshake(error: &(dyn Error + 'static), names: TlsSettingNames) -> Option<String> {
    use CertificateError::{BadSignature, NotValidForName, NotValidForNameContext, UnknownIssuer};
    use rustls::Error::{AlertReceived, InvalidCertificate};

    let TlsSettingNames { authorities, client_certificate } = names;
    // `io::Error::source` skips the error that the `io::Error` wraps.
    let cause = std::iter::successors(Some(error), |&error| error.source()).find_map(|error| {
        error.downcast_ref::<io::Error>()?.get_ref()?.downcast_ref::<rustls::Error>()
    })?;
    Some(match cause {
        InvalidCertificate(UnknownIssuer | BadSignature) => format!(
            "no trusted authority has signed the certificate of the server. Set {authorities} to \
             the file with the certificate of its authority"
        ),
        InvalidCertificate(why @ (NotValidForName | NotValidForNameContext { .. })) => format!(
            "the certificate of the server is for another host ({why}). Connect to a host that \
             the certificate names"
        ),
        InvalidCertificate(CertificateError::Other(why)) => format!(
            "the certificate of the server is not supported ({why}). The server needs a \
             certificate of X.509 version 3 that is not the certificate of an authority"
        ),
        InvalidCertificate(why) => format!(
            "the certificate of the server is invalid ({why}). Check the clock of this machine, \
             or give the server a new certificate"
        ),
        AlertReceived(alert) => format!(
            "the server ended the handshake ({alert:?}). Read the log of the server. If it \
             requires a certificate of the client, check {client_certificate}"
        ),
        other => format!("the handshake failed ({other}). Check that the server offers TLS"),
    })
}

const NO_CERTIFICATE: &str = "there is no valid certificate in the format PEM";

fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, CertificateFileError> {
    match CertificateDer::pem_slice_iter(read_pem(path)?.as_bytes()).collect::<Result<Vec<_>, _>>()
    {
        Ok(certificates) if !certificates.is_empty() => Ok(certificates),
        _ => Err(file_error(path, NO_CERTIFICATE)),
    }
}

fn read_pem(path: &Path) -> Result<String, CertificateFileError> {
    sluice_text_file::read_pem_file(path).map_err(|error| file_error(path, &error.to_string()))
}

fn file_error(path: &Path, why: &str) -> CertificateFileError {
    CertificateFileError { path: path.to_owned(), why: why.to_owned() }
}
