//! A product, a user or a reservation as its shop names it: by number or UUID, or else by text.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::str::FromStr;

use ring::digest::{SHA256, digest};

use super::{TextError, check_name};
use crate::{ProductId, ReservationId, UserId};

/// The bits of a UUID that contain its version and its variant, and their value in version 8.
const UUID_KIND_MASK: u128 = 0xF << 76 | 0b11 << 62;
const UUID_KIND_V8: u128 = 8 << 76 | 0b10 << 62;

/// The number that a text is, if it has only digits and no leading zero, and fits into 64 bits.
#[inline]
pub(super) fn plain_number(text: &str) -> Option<u64> {
    match text.as_bytes() {
        [b'0'] | [b'1'..=b'9', ..] => text.parse().ok(),
        _ => None,
    }
}

/// The UUID that a text is, if it has 32 hexadecimal digits, with or without hyphens.
#[inline]
pub(super) fn plain_uuid(text: &str) -> Option<ReservationId> {
    match text.len() {
        32 | 36 => text.parse().ok(),
        _ => None,
    }
}

fn sha256_prefix<const LEN: usize>(text: &str) -> [u8; LEN] {
    *digest(&SHA256, text.as_bytes()).as_ref().first_chunk().expect("SHA-256 has 32 bytes")
}

fn id_of_text(text: &str) -> ReservationId {
    ReservationId(u128::from_be_bytes(sha256_prefix(text)) & !UUID_KIND_MASK | UUID_KIND_V8)
}

macro_rules! key {
    ($(#[$doc:meta])* $name:ident($id:ty) = $plain:expr, else $of_text:expr) => {
        $(#[$doc])*
        ///
        /// `parse` checks a text at once. After `into`, the call that gets the key checks it. Keys
        /// are equal if they print alike. `Display` prints the exact text, and `Debug` escapes it.
        #[derive(Clone, Eq)]
        pub struct $name {
            id: $id,
            text: Option<Box<str>>,
        }

        impl $name {
            #[doc(hidden)]
            pub fn from_parts(id: $id, text: Option<&str>) -> Self {
                Self { id, text: text.map(Into::into) }
            }

            /// The id and the text that [`Self::from_str`] would give, without an allocation.
            ///
            /// # Errors
            /// The same.
            #[doc(hidden)]
            #[inline]
            pub fn read_parts(text: &str) -> Result<($id, &str), TextError> {
                check_name(text)?;
                Ok($plain(text).map_or_else(|| ($of_text(text), text), |id| (id.into(), "")))
            }

            /// The number under which the ledger stores it.
            pub fn id(&self) -> $id {
                self.id
            }

            /// The text. `None` for a plain number or UUID.
            pub fn text(&self) -> Option<&str> {
                self.text.as_deref()
            }

            /// The bytes for a list of texts.
            #[doc(hidden)]
            #[inline]
            pub fn checked_bytes(&self) -> Result<&[u8], TextError> {
                self.text().map_or(Ok(&[]), |text| check_name(text).map(|()| text.as_bytes()))
            }
        }

        impl<T: Into<$id>> From<T> for $name {
            #[inline]
            fn from(id: T) -> Self {
                Self { id: id.into(), text: None }
            }
        }

        impl From<&str> for $name {
            #[inline]
            fn from(text: &str) -> Self {
                match $plain(text) {
                    Some(id) => id.into(),
                    None => Self { id: $of_text(text), text: Some(text.into()) },
                }
            }
        }

        impl From<&String> for $name {
            fn from(text: &String) -> Self {
                text.as_str().into()
            }
        }

        impl From<String> for $name {
            #[inline]
            fn from(text: String) -> Self {
                match $plain(&text) {
                    Some(id) => id.into(),
                    None => Self { id: $of_text(&text), text: Some(text.into()) },
                }
            }
        }

        impl From<&$name> for $name {
            fn from(key: &$name) -> Self {
                key.clone()
            }
        }

        impl FromStr for $name {
            type Err = TextError;

            #[inline]
            fn from_str(text: &str) -> Result<Self, TextError> {
                check_name(text).map(|()| text.into())
            }
        }

        impl PartialEq for $name {
            fn eq(&self, other: &Self) -> bool {
                self.text == other.text && (self.text.is_some() || self.id == other.id)
            }
        }

        impl Hash for $name {
            fn hash<H: Hasher>(&self, state: &mut H) {
                self.text().ok_or(self.id).hash(state);
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self.text() {
                    Some(text) => f.pad(text),
                    None => fmt::Display::fmt(&self.id, f),
                }
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self.text() {
                    Some(text) => fmt::Debug::fmt(text, f),
                    None => fmt::Debug::fmt(&self.id, f),
                }
            }
        }
    };
}

key! {
    /// A product: its number, or a text such as a SKU. The ledger gives each named product a
    /// number, so [`Self::id`] is 0 for a text that has not come from a server.
    ProductKey(ProductId) = plain_number, else |_| ProductId(0)
}
key! {
    /// A user: a number, or a text. The number of a text is the first eight bytes of its SHA-256,
    /// big-endian. Limits, bans and tickets apply to this number.
    UserKey(UserId) = plain_number, else |text| UserId(u64::from_be_bytes(sha256_prefix(text)))
}
key! {
    /// A reservation or a stock change: a UUID, or a text such as an order number. The id of a text
    /// is the first 16 bytes of its SHA-256, made a UUID of version 8. So it never has a time.
    ReservationKey(ReservationId) = plain_uuid, else id_of_text
}

impl ProductKey {
    /// The number that a text of digits with leading zeros was before texts existed.
    #[doc(hidden)]
    pub fn padded_number(text: &[u8]) -> Option<ProductId> {
        str::from_utf8(text).ok().filter(|text| text.starts_with('0'))?.parse().ok()
    }
}

impl UserKey {
    /// The number that a text of digits with leading zeros was before texts existed.
    #[doc(hidden)]
    pub fn padded_number(text: &[u8]) -> Option<UserId> {
        ProductKey::padded_number(text).map(|number| UserId(number.0))
    }
}
