//! Signs texts with the secret of the shop.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::hmac;

/// Signs texts for one purpose. A signature for one purpose is useless for any other.
pub(crate) struct Signer(hmac::Key);

impl Signer {
    pub(crate) fn new(secret: &str, purpose: &str) -> Self {
        let key =
            hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()), purpose.as_bytes());
        Self(hmac::Key::new(hmac::HMAC_SHA256, key.as_ref()))
    }

    /// The signature of a text, in base64url.
    pub(crate) fn sign(&self, text: &str) -> String {
        URL_SAFE_NO_PAD.encode(hmac::sign(&self.0, text.as_bytes()))
    }

    /// Whether this is the signature of the text. The comparison takes a constant time.
    pub(crate) fn verify(&self, text: &str, signature: &str) -> bool {
        let signature = URL_SAFE_NO_PAD.decode(signature).unwrap_or_default();
        hmac::verify(&self.0, text.as_bytes(), &signature).is_ok()
    }

    /// A number that follows from the text, and that only the shop can compute.
    pub(crate) fn number(&self, text: &str) -> u128 {
        let signature = hmac::sign(&self.0, text.as_bytes());
        u128::from_be_bytes(*signature.as_ref().first_chunk().expect("a signature has 32 bytes"))
    }
}
