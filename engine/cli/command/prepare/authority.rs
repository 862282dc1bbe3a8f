//! The certificate authority of a cluster, and the certificates that it signs for the hosts.
//!
//! No host gets the key of the authority, and a run reads it only to sign. A renewal keeps the key
//! of the host, so it changes one file, which a running process can reload at any moment.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ECDSA_P256_SHA256,
};
use sluice_access::tls::{NodeTls, TlsFiles};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;

use super::folder::{ProductionFolder, checksum};
use super::hosts::ServiceKind;
use super::secrets::random_bytes;
use crate::command::input::file::usage_error;
use crate::command::output::CommandError;

/// The authorities that nodes and clients trust.
pub(super) const AUTHORITIES: &str = "certificates/ca.pem";

const AUTHORITY_KEY: &str = "certificates/ca.key";

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Each client needs a new file when the authority changes, so it lasts long.
const AUTHORITY_DAYS: u32 = 20 * 365;

/// Nothing revokes a certificate, so this limits the use of a stolen key.
const HOST_DAYS: u32 = 365;

/// A run warns this long before a certificate expires.
const WARNING_DAYS: u32 = 30;

/// The certificate of a node or a door.
pub(super) struct HostCertificate {
    pub(super) path: String,
    pub(super) key_path: String,
    kind: ServiceKind,
    names: Vec<String>,
}

impl HostCertificate {
    pub(super) fn new(host: &str, kind: ServiceKind, further_names: &[String]) -> Self {
        let stem = format!("certificates/{host}/{}", kind.name());
        let names = [&[host.to_owned()], further_names].concat();
        Self { path: format!("{stem}.pem"), key_path: format!("{stem}.key"), kind, names }
    }

    /// Signs the certificate if it is missing or `renews` is set. Otherwise checks it.
    pub(super) fn prepare(
        &self,
        folder: &mut ProductionFolder,
        renews: bool,
    ) -> Result<(), CommandError> {
        if !folder.has(&self.key_path) {
            if !renews && (folder.has(&self.path) || folder.is_recorded(&self.key_path)) {
                let why = "it is missing. Put it back, or add --renew for a new key";
                return Err(folder.error(&self.key_path, why));
            }
            folder.put(&self.key_path, new_key());
        }
        if folder.has(&self.path) && !renews {
            return self.check(folder);
        }
        let text = self.sign(&read_key(folder, &self.key_path)?, &read_issuer(folder)?);
        folder.put(&self.path, text.map_err(|error| folder.error(&self.path, error))?);
        Ok(())
    }

    fn sign(&self, key: &KeyPair, issuer: &Issuer<'_, KeyPair>) -> Result<String, rcgen::Error> {
        let mut certificate = parameters(&format!("Sluice {}", self.kind.name()), HOST_DAYS);
        certificate.subject_alt_names =
            CertificateParams::new(self.names.clone())?.subject_alt_names;
        certificate.use_authority_key_identifier_extension = true;
        certificate.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        certificate.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        if self.kind == ServiceKind::Node {
            certificate.extended_key_usages.push(ExtendedKeyUsagePurpose::ClientAuth);
        }
        Ok(certificate.signed_by(key, issuer)?.pem())
    }

    fn check(&self, folder: &mut ProductionFolder) -> Result<(), CommandError> {
        let advice = "For a new certificate, add --renew";
        let is_node = self.kind == ServiceKind::Node;
        let authorities = is_node.then_some(AUTHORITIES);
        let tls = check_pair(folder, &self.path, &self.key_path, authorities)
            .map_err(|error| error.with_advice(advice))?;
        match tls.check_own_certificate(&self.names).first() {
            Some(problem) => Err(folder.error(&self.path, problem).with_advice(advice)),
            None => Ok(()),
        }
    }
}

/// Creates the authority in the first run.
pub(super) fn prepare_authority(folder: &mut ProductionFolder) -> Result<(), CommandError> {
    if folder.has(AUTHORITIES) || !folder.is_new() {
        return folder.bytes(AUTHORITIES).map(drop);
    }
    folder.put_once(AUTHORITY_KEY, new_key());
    let key = read_key(folder, AUTHORITY_KEY)?;
    let certificate = authority_parameters(&key).self_signed(&key);
    folder.put(AUTHORITIES, certificate.map_err(|error| folder.error(AUTHORITY_KEY, error))?.pem());
    Ok(())
}

/// Checks that a stored certificate has this key, and warns if it expires soon.
pub(super) fn check_pair(
    folder: &mut ProductionFolder,
    certificate: &str,
    key: &str,
    authorities: Option<&str>,
) -> Result<NodeTls, CommandError> {
    let files = TlsFiles {
        certificate: folder.path(certificate),
        key: folder.path(key),
        ca: authorities.map(|path| folder.path(path)),
    };
    let tls = NodeTls::load(&files).map_err(|error| usage_error(error.to_string()))?;
    let soon = SystemTime::now() + DAY * WARNING_DAYS;
    if tls.expiry_seconds.is_some_and(|end| UNIX_EPOCH + Duration::from_secs(end) < soon) {
        folder.warn(format!("{certificate} is not valid for {WARNING_DAYS} more days: renew it"));
    }
    Ok(tls)
}

fn read_issuer(folder: &ProductionFolder) -> Result<Issuer<'static, KeyPair>, CommandError> {
    let key = read_key(folder, AUTHORITY_KEY)?;
    let name = authority_name(&key);
    let is_trusted = CertificateDer::pem_slice_iter(folder.text(AUTHORITIES)?.as_bytes())
        .map_while(Result::ok)
        .any(|certificate| certificate.windows(name.len()).any(|bytes| bytes == name.as_bytes()));
    if !is_trusted {
        let why = "it lacks the authority that this command has made with ca.key, so the command \
                   cannot sign. Put the certificates of your own authority into the folders beside it";
        return Err(folder.error(AUTHORITIES, why));
    }
    Ok(Issuer::new(authority_parameters(&key), key))
}

/// Follows from the key, so that a client can trust the authorities of several clusters.
fn authority_name(key: &KeyPair) -> String {
    format!("Sluice authority {}", &checksum(key.public_key_raw())[..16])
}

fn authority_parameters(key: &KeyPair) -> CertificateParams {
    let mut authority = parameters(&authority_name(key), AUTHORITY_DAYS);
    authority.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    authority.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    authority
}

fn parameters(name: &str, valid_days: u32) -> CertificateParams {
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name.push(DnType::CommonName, name);
    // By default, the number follows from the key, so a renewal would repeat it.
    parameters.serial_number = Some(random_bytes::<16>().to_vec().into());
    let now = rcgen::date_time_ymd(1970, 1, 1) + UNIX_EPOCH.elapsed().unwrap_or_default();
    // The clock of a host may lag.
    parameters.not_before = now - DAY;
    parameters.not_after = now + DAY * valid_days;
    parameters
}

/// With the library's default, P-384, a handshake costs a door several times as much.
fn new_key() -> String {
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256);
    key.expect("the operating system provides random bytes").serialize_pem()
}

fn read_key(folder: &ProductionFolder, path: &str) -> Result<KeyPair, CommandError> {
    let why = "it has no private key in the format PKCS #8 without a password";
    KeyPair::from_pem(&folder.text(path)?).map_err(|_| folder.error(path, why))
}
