//! Users such as `007`, in a ledger that is older than names.
//!
//! Release 71fa258f read this text as user 7, and its bans and limits must keep applying. Release
//! 856d6e24 read it as a name, and may have stored it. So in such a ledger the text is the number,
//! unless the ledger had the name at its first entry of format 3.
//!
//! No rule of the ledger depends on this. The frontend replaces the text before the log.

use std::sync::Arc;

use sluice_protocol::{UserId, UserKey};

use super::Limits;
use crate::vocabulary::image_parts::{ArchivedRowSection, ImageError};

/// One hash in 16 million is lower than this. The numbers of most shops are.
pub(crate) const HASH_MIN: u64 = 1 << 40;

/// The longest text that [`PaddedUsers::is_spelling_of`] tries. Each length costs one hash.
const SPELLING_LEN_MAX: usize = 32;

/// The numbers in one section of an image.
pub(crate) const PADDED_USERS_PER_SECTION: usize = 8192;

/// Reads the texts of users in a ledger that is older than names.
#[derive(Debug, PartialEq, Eq)]
pub struct PaddedUsers {
    /// The hashes of the texts that stay names, in ascending order.
    names: Vec<u64>,
}

impl PaddedUsers {
    /// The number that this text means. `None` if it is a name.
    pub fn number_of(&self, text: &[u8], hash: UserId) -> Option<UserId> {
        UserKey::padded_number(text).filter(|_| !self.is_name(hash))
    }

    /// Whether `hash` is that of a text that means this user. Tickets and claims have only that.
    #[cold]
    pub fn is_spelling_of(&self, hash: UserId, user: UserId) -> bool {
        if hash.0 < HASH_MIN || self.is_name(hash) {
            return false;
        }
        let longest = format!("{:0SPELLING_LEN_MAX$}", user.0);
        (0..SPELLING_LEN_MAX).any(|start| {
            let text = &longest[start..];
            UserKey::padded_number(text.as_bytes()) == Some(user)
                && UserKey::from(text).id() == hash
        })
    }

    pub(crate) fn is_name(&self, hash: UserId) -> bool {
        self.names.binary_search(&hash.0).is_ok()
    }

    /// The rows of an image: the number of names, and then their hashes.
    pub(crate) fn to_rows(&self) -> Vec<u64> {
        [&[self.names.len() as u64], &self.names[..]].concat()
    }

    pub(crate) fn new(mut names: Vec<u64>) -> Self {
        names.sort_unstable();
        names.dedup();
        Self { names }
    }

    pub(crate) fn has_names(&self) -> bool {
        !self.names.is_empty()
    }
}

/// The rows of [`PaddedUsers::to_rows`] while an image is loaded.
#[derive(Default)]
pub(crate) struct PaddedUserRows(Vec<u64>);

impl PaddedUserRows {
    pub(crate) fn load(
        &mut self,
        index: u64,
        section: &ArchivedRowSection<'_, u64>,
    ) -> Result<(), ImageError> {
        section.check_position(index, self.0.len() as u32)?;
        self.0.extend(section.rows.iter().map(|row| row.to_native()));
        Ok(())
    }

    /// `None` if the image has no rows.
    pub(crate) fn finish(self) -> Result<Option<Arc<PaddedUsers>>, ImageError> {
        let Some((len, names)) = self.0.split_first() else { return Ok(None) };
        if *len != names.len() as u64 || !names.is_sorted_by(|name, next| name < next) {
            return Err(ImageError::Damaged("the names with leading zeros are invalid"));
        }
        Ok(Some(Arc::new(PaddedUsers { names: names.to_vec() })))
    }
}

impl Limits {
    /// `None` until the names are settled.
    pub(crate) fn settled_padded_users(&self) -> Option<&Arc<PaddedUsers>> {
        self.padded_users.as_ref()
    }

    pub(crate) fn adopt_padded_users(&mut self, padded: Option<Arc<PaddedUsers>>) {
        self.padded_users = padded;
    }
}
