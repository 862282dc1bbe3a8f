//! The certificates of a node, and the settings of rustls that are built from them.
//!
//! Deliberately not here: handshakes, and the reload of changed files (`access`).

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::ring::kx_group::{SECP256R1, X25519};
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::{CertificateError, ClientConfig, RootCertStore, ServerConfig};
use thiserror::Error;

pub use crate::expiry::CertificateOrigin;
use crate::expiry::first_expiry_seconds;

/// The files of a node for TLS. All have the format PEM.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    /// The certificate of this node, followed by the intermediate certificates.
    pub certificate: PathBuf,
    /// The private key of the certificate.
    pub key: PathBuf,
    /// The certificate authorities that have signed the certificates of the nodes. A single node
    /// does not need them.
    pub ca: Option<PathBuf>,
}

/// Why a file for TLS cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("cannot use {} for TLS: {why}", .path.display())]
pub struct TlsFileError {
    /// The file.
    pub path: PathBuf,
    /// What is wrong.
    pub why: String,
}

/// The settings for the TLS connections of a node, from one version of its files.
#[derive(Clone, Debug)]
pub struct NodeTls {
    /// For the ports on which clients connect. Clients need no certificate.
    pub server: Arc<ServerConfig>,
    /// For the connections between nodes. `None` if there is no file of certificate authorities.
    pub mutual: Option<MutualTls>,
    /// When the certificate or one of its issuers expires, in seconds since 1970.
    pub expiry_seconds: Option<u64>,
    /// Who has issued the certificate, and for how long.
    pub origin: CertificateOrigin,
}

/// The settings for connections in which both sides have a certificate of the same authorities.
#[derive(Clone, Debug)]
pub struct MutualTls {
    /// For the peer port. It checks a certificate if the other side presents one. Operators have
    /// none, so the caller must check that a node has presented one.
    pub server: Arc<ServerConfig>,
    /// For connections to any port of another node.
    pub client: Arc<ClientConfig>,
    /// The certificate of this node, followed by the intermediate certificates.
    chain: Vec<CertificateDer<'static>>,
    client_verifier: Arc<dyn ClientCertVerifier>,
    server_verifier: Arc<WebPkiServerVerifier>,
}

impl NodeTls {
    /// Reads the files, and checks that the key belongs to the certificate.
    ///
    /// # Errors
    /// [`TlsFileError`], which names the file.
    pub fn load(files: &TlsFiles) -> Result<Self, TlsFileError> {
        let chain = read_certificates(&files.certificate)?;
        let key = PrivateKeyDer::from_pem_slice(read_pem(&files.key)?.as_bytes())
            .map_err(pem_error(&files.key, "private key without a password"))?;
        let bad_key = |error| TlsFileError {
            path: files.key.clone(),
            why: format!("it is not a key for {}: {error}", files.certificate.display()),
        };
        let servers = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect("ring supports the default versions of TLS");
        let server = servers.clone().with_no_client_auth();
        let server = server.with_single_cert(chain.clone(), key.clone_key()).map_err(bad_key)?;
        let authorities = files.ca.as_deref().map_or(Ok(Vec::new()), read_certificates)?;
        let expiry_seconds = first_expiry_seconds(&chain, &authorities);
        let origin = CertificateOrigin::of(&chain);
        let Some(ca) = &files.ca else {
            return Ok(Self { server: Arc::new(server), mutual: None, expiry_seconds, origin });
        };
        let mut roots = RootCertStore::empty();
        for certificate in authorities {
            roots.add(certificate).map_err(file_error(ca))?;
        }
        let roots = Arc::new(roots);
        let client_verifier =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), provider())
                .allow_unauthenticated()
                .build()
                .map_err(file_error(ca))?;
        let server_verifier = WebPkiServerVerifier::builder_with_provider(roots, provider())
            .build()
            .map_err(file_error(ca))?;
        let peer_server = servers
            .with_client_cert_verifier(Arc::clone(&client_verifier))
            .with_single_cert(chain.clone(), key.clone_key())
            .map_err(bad_key)?;
        let client = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect("ring supports the default versions of TLS")
            .with_webpki_verifier(Arc::clone(&server_verifier))
            .with_client_auth_cert(chain.clone(), key)
            .map_err(bad_key)?;
        let mutual = MutualTls {
            server: Arc::new(peer_server),
            client: Arc::new(client),
            chain,
            client_verifier,
            server_verifier,
        };
        Ok(Self { server: Arc::new(server), mutual: Some(mutual), expiry_seconds, origin })
    }

    /// Checks the certificate of this node as another node with the same authorities does. Returns
    /// each problem with advice. A node without `advertised_hosts` has no peer port, so nothing is
    /// checked.
    pub fn check_own_certificate(&self, advertised_hosts: &[String]) -> Vec<String> {
        let Some(mutual) = &self.mutual else { return Vec::new() };
        let (own, intermediates) = mutual.chain.split_first().expect("a chain is never empty");
        let now = UnixTime::now();
        let mut problems = Vec::new();
        for host in advertised_hosts {
            let as_client = mutual.client_verifier.verify_client_cert(own, intermediates, now);
            let as_server = ServerName::try_from(host.as_str())
                .map_err(|_| CertificateError::NotValidForName.into())
                .and_then(|name| {
                    mutual.server_verifier.verify_server_cert(own, intermediates, &name, &[], now)
                });
            for (error, usage) in [(as_client.err(), "clientAuth"), (as_server.err(), "serverAuth")]
            {
                let problem = error.map(|error| explain_rejection(&error, usage, host));
                problems.extend(problem.filter(|problem| !problems.contains(problem)));
            }
        }
        problems
    }
}

/// Says why a verifier has rejected the certificate for this extended key usage and this host.
fn explain_rejection(error: &rustls::Error, usage: &str, host: &str) -> String {
    use CertificateError as E;
    let rustls::Error::InvalidCertificate(error) = error else { return error.to_string() };
    match error {
        E::UnknownIssuer | E::BadSignature => "no authority in tls.ca has signed it: add its \
            authority to tls.ca, or append the intermediate certificates to tls.certificate"
            .to_owned(),
        E::Expired | E::ExpiredContext { .. } => {
            "it has expired: renew it, or correct the clock".to_owned()
        }
        E::NotValidYet | E::NotValidYetContext { .. } => {
            "it is not valid yet: check the clock".to_owned()
        }
        E::InvalidPurpose | E::InvalidPurposeContext { .. } => {
            format!(
                "it lacks the extended key usage {usage}: get one with serverAuth and clientAuth"
            )
        }
        E::NotValidForName | E::NotValidForNameContext { .. } => format!(
            "it does not name the advertised host {host}: get one that names it, or change \
             node.advertise and peers.advertise"
        ),
        other => format!("it is invalid ({other}): get a new one"),
    }
}

/// The cryptography of all TLS ports. It lacks the key exchange P-384, which is slow. rustls would
/// prefer that, and so ask each browser for a second hello. TLS 1.3 requires P-256 of each client.
#[expect(deprecated, reason = "the manifest of the workspace says why it is ring")]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(CryptoProvider { kx_groups: vec![X25519, SECP256R1], ..ring::default_provider() })
}

fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsFileError> {
    let certificates: Vec<_> = CertificateDer::pem_slice_iter(read_pem(path)?.as_bytes())
        .collect::<Result<_, _>>()
        .map_err(pem_error(path, "certificate"))?;
    if certificates.is_empty() {
        return Err(pem_error(path, "certificate")(pem::Error::NoItemsFound));
    }
    Ok(certificates)
}

/// Replaces the errors of the PEM parser. They quote the file, which may contain a private key.
fn pem_error(path: &Path, expected: &'static str) -> impl Fn(pem::Error) -> TlsFileError {
    move |_| file_error(path)(format!("it contains no valid {expected} in the format PEM"))
}

fn read_pem(path: &Path) -> Result<String, TlsFileError> {
    sluice_input::read_pem_file(path).map_err(file_error(path))
}

fn file_error<E: ToString>(path: &Path) -> impl Fn(E) -> TlsFileError {
    move |error| TlsFileError { path: path.to_owned(), why: error.to_string() }
}
