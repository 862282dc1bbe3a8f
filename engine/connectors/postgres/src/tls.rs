//! The TLS settings of a connection to PostgreSQL, with the meaning that they have in libpq.
//!
//! Deliberately not here: the syntax of a connection string, and the connection itself
//! ([`crate::connect`]).

use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, RootCertStore, SignatureScheme};
use sluice_client::certificates::{
    CertificateFileError, ClientCertificate, TlsSettingNames, client_config, explain_handshake,
    read_authorities, system_authorities,
};
use thiserror::Error;
use tokio_postgres_rustls::MakeRustlsConnect;

use crate::simple_certificate::SimpleCertificate;

/// The reason why there is no TLS connection to PostgreSQL. Each message says what to do.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum PostgresTlsError {
    /// The file of `sslrootcert`, `sslcert` or `sslkey` cannot be used.
    #[error(transparent)]
    File(#[from] CertificateFileError),
    /// The mode requires TLS, but the server has declined it.
    #[error(
        "PostgreSQL does not offer TLS, but sslmode requires it. Set ssl = on in the server, and \
         connect over TCP"
    )]
    NotOffered,
    /// The handshake failed, usually because one side does not accept the other's certificate.
    #[error("no TLS connection to PostgreSQL: {0}")]
    Handshake(String),
}

impl PostgresTlsError {
    /// Returns the TLS error that caused a failed connection attempt, if there is one.
    pub(crate) fn find_in(error: &tokio_postgres::Error) -> Option<Self> {
        // tokio-postgres has no type for this error.
        if error.source()?.to_string() == "server does not support TLS" {
            return Some(Self::NotOffered);
        }
        let names = TlsSettingNames {
            authorities: "sslrootcert",
            client_certificate: "sslcert and sslkey",
        };
        explain_handshake(error, names).map(Self::Handshake)
    }
}

/// The values of `sslmode`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PostgresTlsMode {
    Disable,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

/// The values of `sslrootcert`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TrustedAuthorities {
    System,
    File(PathBuf),
}

/// The TLS parameters of a connection string.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PostgresTls {
    pub(crate) mode: PostgresTlsMode,
    /// If there are authorities, each mode with TLS checks that one of them has signed the
    /// certificate of the server. `VerifyCa` and `VerifyFull` always have authorities.
    pub(crate) authorities: Option<TrustedAuthorities>,
    pub(crate) client: Option<ClientCertificate>,
}

impl PostgresTls {
    /// Reads the files, and returns the connector for one connection attempt.
    pub(crate) fn connector(&self) -> Result<MakeRustlsConnect, CertificateFileError> {
        if self.mode == PostgresTlsMode::Disable {
            return client_config(RootCertStore::empty(), None).map(MakeRustlsConnect::new);
        }
        let authorities = match &self.authorities {
            None => None,
            Some(TrustedAuthorities::System) => Some(system_authorities()),
            Some(TrustedAuthorities::File(path)) => Some(read_authorities(path)?),
        };
        let trusted = authorities.clone().unwrap_or_else(RootCertStore::empty);
        let mut config = client_config(trusted, self.client.as_ref())?;
        if self.mode != PostgresTlsMode::VerifyFull {
            let algorithms = config.crypto_provider().signature_verification_algorithms;
            let verifier = AnyHostVerifier { authorities, algorithms };
            config.dangerous().set_certificate_verifier(Arc::new(verifier));
        }
        // `sslnegotiation=direct` requires this protocol name.
        config.alpn_protocols = vec![b"postgresql".to_vec()];
        Ok(MakeRustlsConnect::new(config))
    }
}

/// The check for all modes except `verify-full`. It ignores the host name. The server must always
/// prove that it has the key of its certificate, because channel binding relies on that.
#[derive(Debug)]
struct AnyHostVerifier {
    /// `None` accepts each certificate.
    authorities: Option<RootCertStore>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl AnyHostVerifier {
    /// Checks the signature of a handshake. `None` unless the certificate has X.509 version 1.
    fn verify_with_version_1(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Option<Result<HandshakeSignatureValid, rustls::Error>> {
        let simple =
            SimpleCertificate::parse(certificate).filter(SimpleCertificate::is_version_1)?;
        let of_scheme = self.algorithms.mapping.iter().find(|it| it.0 == signature.scheme);
        let algorithms = of_scheme.map_or(&[][..], |it| it.1);
        Some(if simple.has_signed(message, signature.signature(), algorithms) {
            Ok(HandshakeSignatureValid::assertion())
        } else {
            Err(CertificateError::BadSignature.into())
        })
    }
}

impl ServerCertVerifier for AnyHostVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _host: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let Some(authorities) = &self.authorities else {
            return Ok(ServerCertVerified::assertion());
        };
        let algorithms = self.algorithms.all;
        let verified = ParsedCertificate::try_from(certificate).and_then(|parsed| {
            verify_server_cert_signed_by_trust_anchor(
                &parsed,
                authorities,
                intermediates,
                now,
                algorithms,
            )
        });
        if let Err(error) = verified {
            let simple = SimpleCertificate::parse(certificate).ok_or(error)?;
            simple.verify(authorities, algorithms, now)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        match self.verify_with_version_1(message, certificate, signature) {
            Some(result) => result,
            None => verify_tls12_signature(message, certificate, signature, &self.algorithms),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        match self.verify_with_version_1(message, certificate, signature) {
            Some(result) => result,
            None => verify_tls13_signature(message, certificate, signature, &self.algorithms),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
