//! What a door finds out about itself, for `sluice status`.

use sluice_access::tls::{CertificateOrigin, NodeTls};

/// The health of a door at one moment.
#[derive(Clone, Copy, Debug, Default)]
pub struct DoorHealth {
    /// What its probes have found, also while no room guards.
    pub shop: ShopCondition,
    /// Whether the file of the rules has a change that the door cannot use.
    pub has_stale_rules: bool,
    /// Whether the certificate or its key has a change that the door cannot use.
    pub has_stale_certificate: bool,
    /// When the certificate that it serves expires, in seconds since 1970.
    pub certificate_expiry_seconds: Option<u64>,
    /// Who has issued it, and for how long.
    pub certificate_origin: CertificateOrigin,
}

impl DoorHealth {
    pub(crate) fn set_certificate(&mut self, tls: &NodeTls) {
        self.certificate_expiry_seconds = tls.expiry_seconds;
        self.certificate_origin = tls.origin;
    }
}

/// Whether the shop works for one door.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ShopCondition {
    /// The first probes have no result yet.
    #[default]
    Awaited,
    /// The door has no probe, or gets an answer that proves nothing.
    NotWatched,
    /// The last probe has succeeded.
    Works,
    /// Several probes in a row have failed.
    Fails,
}
