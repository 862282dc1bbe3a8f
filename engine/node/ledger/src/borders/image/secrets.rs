//! Separates the keys of tickets and rooms from an image, for a backup. Their order is part of the
//! format of backups: for each sale its ticket keys and the signing key of its room, and then the
//! ordering key of each room. The secrets of the drops and of their later rooms follow.

use std::sync::Arc;

use sluice_protocol::ticket::{KeySecret, SECRET_LEN};

use super::Image;
use crate::rules::rooms::RoomRow;
use crate::vocabulary::command::stand_in;

/// What the backups of 0.1.3 and earlier have in place of each secret, even of a public key.
const PLACEHOLDER: KeySecret = KeySecret([0xff; SECRET_LEN]);

impl Image {
    /// Returns all secrets, and leaves a stand-in for each that is not public yet. No node may
    /// start from this state before [`Self::put_secrets`] or [`Self::renew_secrets`].
    pub fn take_secrets(&mut self) -> Vec<u8> {
        let take = |(secret, is_public): (&mut KeySecret, bool)| {
            std::mem::replace(secret, if is_public { *secret } else { stand_in(secret) }).0
        };
        self.secrets_mut().flat_map(take).collect()
    }

    /// Gives the drops and the rooms new secrets, and removes the ticket keys, which only their
    /// gateways can give again. Finished draws keep their keys.
    pub fn renew_secrets(&mut self, mut new_secret: impl FnMut() -> KeySecret) {
        self.sales.iter_mut().for_each(|sale| Arc::make_mut(sale).keys.clear());
        for (secret, _) in self.secrets_mut().filter(|(_, is_public)| !is_public) {
            *secret = new_secret();
        }
        for sale in self.sales.iter_mut().map(Arc::make_mut) {
            sale.line_key = self.drops.line_key_of(sale.id).or(sale.line_key);
        }
    }

    /// Whether it lacks the keys of finished draws too, so that its rooms cannot go on.
    pub fn has_placeholders(&mut self) -> bool {
        self.secrets_mut().any(|(secret, _)| *secret == PLACEHOLDER)
    }

    /// Undoes [`Self::take_secrets`]. Returns `false` if the number of secrets differs.
    #[must_use]
    pub fn put_secrets(&mut self, bytes: &[u8]) -> bool {
        self.secrets_mut().zip(bytes.as_chunks().0).for_each(|((it, _), bytes)| it.0 = *bytes);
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

    /// Each secret, and whether it is public.
    fn secrets_mut(&mut self) -> impl Iterator<Item = (&mut KeySecret, bool)> {
        let of_sales = self.sales.iter_mut().map(Arc::make_mut).flat_map(|sale| {
            let own = sale.keys.iter_mut().map(|key| &mut key.secret);
            own.chain(sale.line_key.as_mut().map(|key| &mut key.secret))
        });
        of_sales
            .map(|secret| (secret, false))
            .chain(self.lines.iter_mut().map(RoomRow::ordering_key_mut))
            .chain(self.drops.secrets_mut())
    }
}
