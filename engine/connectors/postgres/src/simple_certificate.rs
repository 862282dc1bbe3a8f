//! The certificates that libpq accepts and rustls does not: those of X.509 version 1, and a
//! self-signed one that the server and its clients share. OpenSSL makes both by default.
//!
//! Deliberately not here: host names, and intermediate authorities.

use rustls::pki_types::{CertificateDer, SignatureVerificationAlgorithm, TrustAnchor, UnixTime};
use rustls::{CertificateError, RootCertStore};
use x509_cert::der::asn1::AnyRef;
use x509_cert::der::{Decode, Encode, Tag};
use x509_cert::spki::SubjectPublicKeyInfoOwned;
use x509_cert::{Certificate, Version};

type Algorithms<'a> = &'a [&'static dyn SignatureVerificationAlgorithm];

pub(crate) struct SimpleCertificate(Certificate);

impl SimpleCertificate {
    /// `None` unless the certificate has version 1, or names itself as its issuer.
    pub(crate) fn parse(der: &CertificateDer<'_>) -> Option<Self> {
        let certificate = Self(Certificate::from_der(der).ok()?);
        let fields = certificate.0.tbs_certificate();
        (certificate.is_version_1() || fields.issuer() == fields.subject()).then_some(certificate)
    }

    pub(crate) fn is_version_1(&self) -> bool {
        self.0.tbs_certificate().version() == Version::V1
    }

    /// Checks the dates, and that one of the authorities has signed it.
    pub(crate) fn verify(
        &self,
        authorities: &RootCertStore,
        algorithms: Algorithms<'_>,
        now: UnixTime,
    ) -> Result<(), CertificateError> {
        if !authorities.roots.iter().any(|it| self.is_issued_by(it, algorithms) == Some(true)) {
            return Err(CertificateError::UnknownIssuer);
        }
        let validity = self.0.tbs_certificate().validity();
        if now.as_secs() < validity.not_before.to_unix_duration().as_secs() {
            return Err(CertificateError::NotValidYet);
        }
        if now.as_secs() > validity.not_after.to_unix_duration().as_secs() {
            return Err(CertificateError::Expired);
        }
        Ok(())
    }

    /// Whether the key of this certificate has signed a message with one of these algorithms.
    pub(crate) fn has_signed(
        &self,
        message: &[u8],
        signature: &[u8],
        algorithms: Algorithms<'_>,
    ) -> bool {
        let key = self.0.tbs_certificate().subject_public_key_info();
        algorithms.iter().any(|algorithm| is_signature(key, *algorithm, message, signature))
    }

    /// `None` if a part cannot be encoded or decoded.
    fn is_issued_by(
        &self,
        authority: &TrustAnchor<'_>,
        algorithms: Algorithms<'_>,
    ) -> Option<bool> {
        let fields = self.0.tbs_certificate();
        // Nothing here could check the names to which an authority is limited.
        if authority.name_constraints.is_some() || *authority.subject != contents(fields.issuer())?
        {
            return Some(false);
        }
        let key = AnyRef::new(Tag::Sequence, &authority.subject_public_key_info).ok()?;
        let key = SubjectPublicKeyInfoOwned::from_der(&key.to_der().ok()?).ok()?;
        // Nor could it check the extensions of version 3, so that must be the authority's own key.
        if !self.is_version_1() && key != *fields.subject_public_key_info() {
            return Some(false);
        }
        let message = fields.to_der().ok()?;
        let signature = self.0.signature().as_bytes()?;
        let used = contents(fields.signature())?;
        let mut fitting = algorithms.iter().filter(|it| *it.signature_alg_id() == used);
        Some(fitting.any(|algorithm| is_signature(&key, *algorithm, &message, signature)))
    }
}

fn is_signature(
    key: &SubjectPublicKeyInfoOwned,
    algorithm: &dyn SignatureVerificationAlgorithm,
    message: &[u8],
    signature: &[u8],
) -> bool {
    contents(&key.algorithm).is_some_and(|kind| *algorithm.public_key_alg_id() == kind)
        && algorithm
            .verify_signature(key.subject_public_key.raw_bytes(), message, signature)
            .is_ok()
}

/// The encoding of a value without its tag and its length, which is the form that rustls keeps.
fn contents(value: &impl Encode) -> Option<Vec<u8>> {
    Some(AnyRef::from_der(&value.to_der().ok()?).ok()?.value().to_vec())
}
