//! Signs certificates as the templates of the Helm chart do, also with an authority from them.

use std::error::Error;

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rcgen::{CertificateParams, DnType, DnValue, Issuer, KeyIdMethod, KeyPair};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use x509_cert::der::asn1::{Any, ObjectIdentifier};
use x509_cert::der::{Decode, Encode, Tag};
use x509_cert::ext::pkix::SubjectKeyIdentifier;
use x509_cert::spki::AlgorithmIdentifierOwned;
use x509_cert::{Certificate, TbsCertificate};

use crate::test_certificates::{authority_parameters, node_parameters};

const AUTHORITY_DAYS: u64 = 3650;
const NODE_DAYS: u64 = 730;

const RSA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.1");

/// A certificate and its private key, as PEM. There is no `Debug`, because the key is secret.
pub struct ChartCertificate {
    /// The certificate.
    pub certificate: String,
    /// The key.
    pub key: String,
}

impl ChartCertificate {
    /// Creates an authority.
    ///
    /// # Errors
    /// The name has a character that Kubernetes does not allow either.
    pub fn new_authority(name: &str) -> Result<Self, Box<dyn Error>> {
        let key = KeyPair::generate()?;
        let certificate = named_authority(name)?.self_signed(&key)?.pem();
        Ok(Self { certificate, key: key.serialize_pem() })
    }

    /// Lets this authority, which has this name, sign a new certificate for the nodes.
    ///
    /// # Errors
    /// The authority is damaged, or the chart has not made it.
    pub fn sign(&self, name: &str, hosts: Vec<String>) -> Result<Self, Box<dyn Error>> {
        let own = self.parse()?;
        let own_key = self.read_key()?;
        if own.subject_public_key_info().subject_public_key.raw_bytes() != own_key.public_key_raw()
        {
            return Err("its key does not belong to its certificate".into());
        }
        let mut authority = named_authority(name)?;
        if let Some((_, SubjectKeyIdentifier(id))) = own.get_extension()? {
            authority.key_identifier_method = KeyIdMethod::PreSpecified(id.into_bytes().into());
        }
        let key = KeyPair::generate()?;
        let node = node_parameters("Sluice node", hosts, NODE_DAYS)?;
        let certificate = node.signed_by(&key, &Issuer::new(authority, own_key))?.pem();
        let signed = Self { certificate, key: key.serialize_pem() };
        if signed.parse()?.issuer() != own.subject() {
            return Err("the chart has not made this authority".into());
        }
        Ok(signed)
    }

    /// Whether a certificate of the nodes has its key, and at least half of its time is left.
    pub fn is_fresh(&self) -> bool {
        let due = SystemTime::now() + Duration::from_hours(24 * NODE_DAYS / 2);
        let end = |it: TbsCertificate| UNIX_EPOCH + it.validity().not_after.to_unix_duration();
        self.read_key().is_ok() && self.parse().is_ok_and(|it| end(it) > due)
    }

    fn parse(&self) -> Result<TbsCertificate, Box<dyn Error>> {
        let der = CertificateDer::from_pem_slice(self.certificate.as_bytes())?;
        Ok(Certificate::from_der(&der)?.tbs_certificate().clone())
    }

    /// Helm writes PKCS #1, and rcgen reads only PKCS #8, which wraps it (RFC 5208, section 5).
    fn read_key(&self) -> Result<KeyPair, Box<dyn Error>> {
        let key = PrivateKeyDer::from_pem_slice(self.key.as_bytes())?;
        if !matches!(key, PrivateKeyDer::Pkcs1(_)) {
            return Ok(KeyPair::try_from(&key)?);
        }
        let version = 0_u8.to_der()?;
        let algorithm = AlgorithmIdentifierOwned { oid: RSA, parameters: Some(Any::null()) };
        let contents = Any::new(Tag::OctetString, key.secret_der())?;
        let fields = [version, algorithm.to_der()?, contents.to_der()?].concat();
        Ok(KeyPair::try_from(Any::new(Tag::Sequence, fields)?.to_der()?)?)
    }
}

/// Clients compare the name of an issuer byte by byte, so it has the type that Helm gives it.
fn named_authority(name: &str) -> Result<CertificateParams, rcgen::Error> {
    let mut authority = authority_parameters(name, AUTHORITY_DAYS)?;
    let printable = DnValue::PrintableString(name.try_into()?);
    authority.distinguished_name.push(DnType::CommonName, printable);
    Ok(authority)
}
