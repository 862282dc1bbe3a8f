//! Separates the keys of tickets and rooms from an image, for a backup. Their order is part of the
//! format of backups: for each sale its ticket keys and the signing key of its room, and then the
//! ordering key of each room. The secrets of the drops and of their later rooms follow.

use std::sync::Arc;

use sluice_protocol::ticket::{KeySecret, SECRET_LEN};

use super::Image;
use crate::rules::rooms::RoomRow;

/// The loader refuses a secret of zeros.
const PLACEHOLDER: KeySecret = KeySecret([0xff; SECRET_LEN]);

impl Image {
    /// Returns all secrets, and leaves a public placeholder for each. No node may start from this
    /// state before [`Self::put_secrets`] or [`Self::remove_keys_and_lines`].
    pub fn take_secrets(&mut self) -> Vec<u8> {
        self.secrets_mut().flat_map(|secret| std::mem::replace(secret, PLACEHOLDER).0).collect()
    }

    /// Undoes [`Self::take_secrets`]. Returns `false` if the number of secrets differs.
    #[must_use]
    pub fn put_secrets(&mut self, bytes: &[u8]) -> bool {
        self.secrets_mut().zip(bytes.as_chunks().0).for_each(|(secret, bytes)| secret.0 = *bytes);
        self.secrets_mut().count() * SECRET_LEN == bytes.len()
    }

    /// Removes everything that has a secret. The sales still require their tickets.
    pub fn remove_keys_and_lines(&mut self) {
        for sale in self.sales.iter_mut().map(Arc::make_mut) {
            sale.keys = Vec::new();
            sale.line_key = None;
        }
        self.lines = Vec::new();
        self.moved_places = Vec::new();
        self.drops.remove_secrets();
        self.header.lines_len = 0;
    }

    fn secrets_mut(&mut self) -> impl Iterator<Item = &mut KeySecret> {
        let of_sales = self.sales.iter_mut().map(Arc::make_mut).flat_map(|sale| {
            let own = sale.keys.iter_mut().map(|key| &mut key.secret);
            own.chain(sale.line_key.as_mut().map(|key| &mut key.secret))
        });
        of_sales
            .chain(self.lines.iter_mut().map(RoomRow::ordering_key_mut))
            .chain(self.drops.secrets_mut())
    }
}
