//! Computes signatures and fingerprints from the secret of a key.

use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;

/// The number that reads show instead of a secret.
pub(super) fn fingerprint(secret: &[u8; 32]) -> u64 {
    let signature = signature(secret, b"sluice key fingerprint");
    signature[..8].iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

pub(super) fn signature(secret: &[u8; 32], message: &[u8]) -> [u8; 32] {
    let hmac = Hmac::<Sha256>::new_from_slice(secret).expect("HMAC accepts keys of any length");
    hmac.chain_update(message).finalize().into_bytes().into()
}
