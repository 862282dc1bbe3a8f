//! The key in `backup.key_file`. It encrypts the secrets in backups, and the entries of their logs.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce};
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::hmac;
use sluice_storage::rescue::log_file::NO_KEY;

/// There is no slow hash, so the key must be random. This many hexadecimal digits have 128 bits.
const KEY_LEN_MIN: usize = 32;
const FILE_LEN_MAX: u64 = 64 << 10;

const SALT_LEN: usize = 32;

/// There is no `Debug`, because it is secret.
pub(crate) struct BackupKey(String);

impl BackupKey {
    /// The error names the file, and never quotes it.
    pub(crate) fn read(path: &Path) -> Result<Self, String> {
        let name = format!("backup.key_file {}", path.display());
        let text = File::open(path).and_then(|file| sluice_input::decode(file.take(FILE_LEN_MAX)));
        let text = text.map_err(|error| format!("cannot read {name}: {error}"))?;
        let key = sluice_input::read_secret(&text);
        if key.len() < KEY_LEN_MIN || !key.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(format!(
                "{name} must have one line of at least {KEY_LEN_MIN} random characters without \
                spaces, as from `openssl rand -hex 32`"
            ));
        }
        Ok(Self(key.to_owned()))
    }

    /// `context` is not encrypted, but [`Self::open`] needs the same.
    pub(crate) fn seal(&self, mut secrets: Vec<u8>, context: &[u8]) -> Vec<u8> {
        let mut salt = [0; SALT_LEN];
        getrandom::fill(&mut salt).expect("the node has got random numbers at its start");
        let (key, nonce) = self.derive(&salt);
        key.seal_in_place_append_tag(nonce, Aad::from(context), &mut secrets)
            .expect("keys and entries are small");
        [&salt[..], &secrets].concat()
    }

    /// `None` if another key has sealed the bytes.
    pub(crate) fn open(&self, sealed: &[u8], context: &[u8]) -> Option<Vec<u8>> {
        let (salt, encrypted) = sealed.split_at_checked(SALT_LEN)?;
        let (key, nonce) = self.derive(salt);
        let mut bytes = encrypted.to_vec();
        let len = key.open_in_place(nonce, Aad::from(context), &mut bytes).ok()?.len();
        bytes.truncate(len);
        Some(bytes)
    }

    /// Tells keys apart, and reveals nothing of them.
    pub(crate) fn id_of(key: Option<&Self>) -> [u8; 8] {
        let Some(key) = key else { return NO_KEY };
        let key = hmac::Key::new(hmac::HMAC_SHA256, key.0.as_bytes());
        *hmac::sign(&key, b"sluice backup id").as_ref().first_chunk().expect("SHA-256 has 32 bytes")
    }

    /// Each seal has its own random salt and so its own key. Therefore the nonce can be constant.
    fn derive(&self, salt: &[u8]) -> (LessSafeKey, Nonce) {
        let secret = Salt::new(HKDF_SHA256, salt).extract(self.0.as_bytes());
        let key = secret.expand(&[b"sluice backup 1"], &CHACHA20_POLY1305).expect("a key is short");
        (LessSafeKey::new(key.into()), Nonce::assume_unique_for_key([0; NONCE_LEN]))
    }
}
