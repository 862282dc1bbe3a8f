//! Creates a certificate authority and a certificate for the nodes of a test cluster.
//!
//! The key of the authority is not stored, so it can never sign another certificate. Deliberately
//! not here: renewal and revocation. A production cluster needs its own authority for these.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use rustls::pki_types::ServerName;

use crate::tls::TlsFiles;

/// The hosts for which every test certificate is valid.
pub const LOOPBACK_HOSTS: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// How many days the certificates are valid.
pub const VALID_DAYS: u64 = 365;

/// The files of a test cluster. All its nodes use the same ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TestCertificates {
    /// The certificate of the authority, which clients must trust.
    pub ca: PathBuf,
    /// The certificate of the nodes. It is valid for servers and for clients.
    pub certificate: PathBuf,
    /// The private key of the nodes. Only its owner can read the file.
    pub key: PathBuf,
}

impl TestCertificates {
    /// Writes `ca.pem`, `node.pem` and `node.key` to a directory, which is created if necessary.
    /// The certificate is valid for [`LOOPBACK_HOSTS`], and for the names and addresses in `hosts`.
    ///
    /// # Errors
    /// The I/O error, also if one of the files exists or a host is invalid.
    pub fn create(directory: &Path, hosts: &[String]) -> io::Result<Self> {
        let [ca, certificate, key] = ["ca.pem", "node.pem", "node.key"].map(|n| directory.join(n));
        if let Some(path) = [&ca, &certificate, &key].into_iter().find(|path| path.exists()) {
            let why = format!("{} exists", path.display());
            return Err(io::Error::new(io::ErrorKind::AlreadyExists, why));
        }
        // rcgen accepts any text, but no client would accept the certificate for it.
        if let Some(host) = hosts.iter().find(|host| ServerName::try_from(host.as_str()).is_err()) {
            let why = format!("{host:?} must be a host name or an IP address, without a port");
            return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
        }
        let texts =
            sign(hosts).map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?;
        std::fs::create_dir_all(directory)?;
        for ((path, mode), text) in
            [(&ca, 0o644), (&certificate, 0o644), (&key, 0o600)].into_iter().zip(texts)
        {
            let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(path)?;
            file.write_all(text.as_bytes())?;
        }
        Ok(Self { ca, certificate, key })
    }

    /// The files in the form that a node needs.
    pub fn node_files(&self) -> TlsFiles {
        let Self { ca, certificate, key } = self.clone();
        TlsFiles { certificate, key, ca: Some(ca) }
    }
}

/// Returns [`LOOPBACK_HOSTS`] and then `hosts`, each host once.
pub fn with_loopback_hosts(hosts: &[String]) -> Vec<String> {
    let mut all = LOOPBACK_HOSTS.map(str::to_owned).to_vec();
    for host in hosts {
        if !all.contains(host) {
            all.push(host.clone());
        }
    }
    all
}

/// Returns the certificate of a new authority, the certificate of the nodes, and its key.
fn sign(hosts: &[String]) -> Result<[String; 3], rcgen::Error> {
    let ca_key = KeyPair::generate()?;
    let node_key = KeyPair::generate()?;
    let ca = authority_parameters("Sluice test authority", VALID_DAYS)?;
    let ca_text = ca.self_signed(&ca_key)?.pem();
    let node = node_parameters("Sluice test node", with_loopback_hosts(hosts), VALID_DAYS)?;
    let node_text = node.signed_by(&node_key, &Issuer::new(ca, ca_key))?.pem();
    Ok([ca_text, node_text, node_key.serialize_pem()])
}

pub(crate) fn authority_parameters(
    name: &str,
    days: u64,
) -> Result<CertificateParams, rcgen::Error> {
    let mut ca = parameters(name, Vec::new(), days)?;
    ca.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    ca.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    Ok(ca)
}

pub(crate) fn node_parameters(
    name: &str,
    hosts: Vec<String>,
    days: u64,
) -> Result<CertificateParams, rcgen::Error> {
    let mut node = parameters(name, hosts, days)?;
    node.use_authority_key_identifier_extension = true;
    node.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    node.extended_key_usages =
        vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    Ok(node)
}

fn parameters(
    name: &str,
    hosts: Vec<String>,
    days: u64,
) -> Result<CertificateParams, rcgen::Error> {
    let mut parameters = CertificateParams::new(hosts)?;
    let now = rcgen::date_time_ymd(1970, 1, 1) + UNIX_EPOCH.elapsed().unwrap_or_default();
    parameters.distinguished_name.push(DnType::CommonName, name);
    // The clock of another machine may lag.
    parameters.not_before = now - Duration::from_hours(24);
    parameters.not_after = now + Duration::from_hours(24 * days);
    Ok(parameters)
}
