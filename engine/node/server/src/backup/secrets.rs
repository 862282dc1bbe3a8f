//! Tells whether a backup lacks a secret. No event has one, so only a new backup can add it.

use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use sluice_core::published::PublishedState;

/// Stands for the secrets of all sales at one moment, and reveals none of them. A backup that
/// starts later has these secrets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretsMark {
    index: u64,
    digest: u64,
}

impl SecretsMark {
    pub(crate) fn of(published: &PublishedState) -> Self {
        let index = published.applied().index;
        let mut sum = 0_u64;
        for sale in published.all_sales() {
            for secret in sale.root_secrets() {
                let hash = digest(&SHA256, &[&sale.id.to_le_bytes()[..], &secret.0].concat());
                let start = hash.as_ref().first_chunk().expect("SHA-256 has 32 bytes");
                sum = sum.wrapping_add(u64::from_le_bytes(*start));
            }
        }
        Self { index, digest: sum }
    }

    pub(crate) fn is_empty(self) -> bool {
        self.digest == 0
    }

    /// The marks may come from different nodes. One that lags has nothing to add.
    pub(crate) fn has_changed_since(self, earlier: Self) -> bool {
        self.index > earlier.index && self.digest != earlier.digest
    }
}
