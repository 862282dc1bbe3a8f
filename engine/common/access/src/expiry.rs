//! Finds out when the certificate of a node stops being accepted, and who has issued it.

use rustls::pki_types::CertificateDer;
use x509_cert::Certificate;
use x509_cert::der::Decode;

/// What the first certificate of a chain says about its renewal and its issuer.
#[derive(Clone, Copy, Debug, Default)]
pub struct CertificateOrigin {
    /// From when only a quarter of its life is left, in seconds since 1970.
    pub overdue_seconds: u64,
    /// Whether the authority of `sluice prepare` has issued it.
    pub is_private: bool,
}

impl CertificateOrigin {
    pub(crate) fn of(chain: &[CertificateDer<'_>]) -> Self {
        let Some(own) = chain.first().and_then(|der| Certificate::from_der(der).ok()) else {
            return Self::default();
        };
        let validity = own.tbs_certificate().validity();
        let [start, end] =
            [validity.not_before, validity.not_after].map(|it| it.to_unix_duration());
        let issuer = own.tbs_certificate().issuer().to_string();
        Self {
            overdue_seconds: end.saturating_sub(end.saturating_sub(start) / 4).as_secs(),
            is_private: issuer.starts_with("CN=Sluice authority "),
        }
    }
}

/// The first end of validity in the chain and its authority, in seconds since 1970. `None` if no
/// certificate can be parsed. Authorities that have not issued the chain do not count, and of a
/// renewed authority only the latest certificate does.
pub(crate) fn first_expiry_seconds(
    chain: &[CertificateDer<'_>],
    authorities: &[CertificateDer<'_>],
) -> Option<u64> {
    let parse = |der: &CertificateDer<'_>| Certificate::from_der(der).ok();
    let end =
        |it: &Certificate| it.tbs_certificate().validity().not_after.to_unix_duration().as_secs();
    let chain: Vec<_> = chain.iter().filter_map(parse).collect();
    let issuers = authorities.iter().filter_map(parse).filter(|authority| {
        chain
            .iter()
            .any(|it| it.tbs_certificate().issuer() == authority.tbs_certificate().subject())
    });
    chain.iter().map(end).chain(issuers.map(|it| end(&it)).max()).min()
}
