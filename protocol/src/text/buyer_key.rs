//! Buyer keys: hashes of a card, an address or a phone number, by which a sale can limit units.

use std::fmt;
use std::str::FromStr;

use ring::hmac;
use thiserror::Error;
use zerocopy::little_endian::{U32, U64};

use super::UserKey;
use crate::UserId;
use crate::folded::hash_words;
use crate::limits::{KEY_SECRET_MIN, ORDER_KEYS_MAX};
use crate::wire_type::layouts;

/// The most keys that the ledger stores with an order: its own, and those of periods.
pub const STORED_KEYS_MAX: usize = 2 * ORDER_KEYS_MAX;

/// Why a text is no buyer key, or cannot become one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum BuyerKeyError {
    /// The kind has other characters, or too many.
    #[error("the kind of a key has 1 to 8 small letters, digits or '_', such as `card`")]
    Kind,
    /// The kind is `user`.
    #[error("`user` is no kind of key, because each order has its user")]
    UserKind,
    /// The text is not the result of a hash. It may be a card number, so no error repeats it.
    #[error(
        "expected a hashed key such as card:5f0c2a91-83d1e07b64aa19c2. Make it with the \
        function of your package, or with `sluice key`"
    )]
    Form,
    /// The value is empty, so all buyers without one would share a key.
    #[error("the value of a key is empty")]
    EmptyValue,
    /// The secret is too short.
    #[error("the secret for keys needs at least {KEY_SECRET_MIN} bytes")]
    ShortSecret,
    /// An order has too many keys, or two of one kind.
    #[error("an order has at most {ORDER_KEYS_MAX} keys, and one of each kind")]
    TooMany,
}

layouts! {
    /// What a key stands for, such as `card`.
    pub struct KeyKind {
        /// 1 to 8 small letters, digits or `_`, followed by zeros.
        name: [u8; 8],
    }

    /// The hash of something that several accounts can share, such as a card. As text, it is the
    /// kind, a colon, the id of the secret, a hyphen and the hash, both in hexadecimal digits.
    pub struct BuyerKey {
        /// The number that its text has as a user. Limits, bans and lookups use it.
        number: U64 => UserId,
        /// The first 8 bytes of the HMAC-SHA-256 of `kind:value`, read big-endian. In the key of a
        /// period, the start of this period.
        hash: U64,
        /// The first 4 bytes of the HMAC-SHA-256 of `secret`, read big-endian. 0 in the key of a
        /// period, which only the ledger makes.
        secret_id: U32 => u32,
        /// The kind.
        pub kind: KeyKind,
    }
}

impl KeyKind {
    /// Stands for the account itself, in a limit that renews.
    pub const USER: Self = Self { name: *b"user\0\0\0\0" };

    /// The name. Empty if the bytes are no valid kind.
    pub fn as_str(&self) -> &str {
        let len = self.name.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        let is_allowed = |byte: &u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_');
        let name = Some(&self.name[..len]).filter(|name| name.iter().all(is_allowed));
        name.and_then(|name| str::from_utf8(name).ok()).unwrap_or_default()
    }

    #[doc(hidden)]
    pub fn to_bits(self) -> u64 {
        u64::from_le_bytes(self.name)
    }

    #[doc(hidden)]
    pub fn from_bits(bits: u64) -> Self {
        Self { name: bits.to_le_bytes() }
    }
}

impl FromStr for KeyKind {
    type Err = BuyerKeyError;

    fn from_str(text: &str) -> Result<Self, BuyerKeyError> {
        let mut kind = Self { name: [0; 8] };
        let name = kind.name.get_mut(..text.len()).ok_or(BuyerKeyError::Kind)?;
        name.copy_from_slice(text.as_bytes());
        if text.is_empty() || kind.as_str() != text {
            return Err(BuyerKeyError::Kind);
        }
        Ok(kind)
    }
}

impl fmt::Display for KeyKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl fmt::Debug for KeyKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let len = self.name.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        write!(f, "\"{}\"", self.name[..len].escape_ascii())
    }
}

impl BuyerKey {
    /// Hashes a value with the shop's secret, which Sluice never gets. Equal bytes give equal keys,
    /// so normalise an address first.
    ///
    /// # Errors
    /// If the secret is short, the kind is invalid, or the value is empty.
    pub fn new(secret: &[u8], kind: &str, value: &str) -> Result<Self, BuyerKeyError> {
        if secret.len() < KEY_SECRET_MIN {
            return Err(BuyerKeyError::ShortSecret);
        }
        if value.is_empty() {
            return Err(BuyerKeyError::EmptyValue);
        }
        let secret = hmac::Key::new(hmac::HMAC_SHA256, secret);
        let start_of_hmac = |message: &str| {
            let tag = hmac::sign(&secret, message.as_bytes());
            u64::from_be_bytes(*tag.as_ref().first_chunk().expect("SHA-256 has 32 bytes"))
        };
        let secret_id = start_of_hmac("secret") >> 32;
        let hash = start_of_hmac(&format!("{kind}:{value}"));
        kind.parse::<KeyKind>()?;
        format!("{kind}:{secret_id:08x}-{hash:016x}").parse()
    }

    /// The key under which the units of a user or of another key count in one period.
    #[doc(hidden)]
    pub fn of_period(kind: KeyKind, holder: UserId, start_ms: u64) -> Self {
        let number = hash_words(&[kind.to_bits(), holder.0, start_ms]) as u64;
        Self { number: number.into(), hash: start_ms.into(), secret_id: U32::ZERO, kind }
    }

    /// The start of the period, if this is the result of [`Self::of_period`].
    #[doc(hidden)]
    #[inline]
    pub fn period_start_ms(&self) -> Option<u64> {
        (self.secret_id() == 0).then(|| self.hash.get())
    }

    /// Whether a buyer's request can have these keys.
    #[doc(hidden)]
    pub fn are_of_one_order(keys: &[Self]) -> bool {
        let is_own = |(nth, key): (usize, &Self)| {
            key.secret_id() != 0
                && key.kind != KeyKind::USER
                && keys[..nth].iter().all(|earlier| earlier.kind != key.kind)
        };
        keys.len() <= ORDER_KEYS_MAX && keys.iter().enumerate().all(is_own)
    }
}

impl FromStr for BuyerKey {
    type Err = BuyerKeyError;

    fn from_str(text: &str) -> Result<Self, BuyerKeyError> {
        let (kind, digits) = text.split_once(':').ok_or(BuyerKeyError::Form)?;
        let (secret_id, hash) = digits.split_once('-').ok_or(BuyerKeyError::Form)?;
        let number_of = |digits: &str, len: usize| {
            let is_plain = digits.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
            let number = u64::from_str_radix(digits, 16).ok();
            number.filter(|_| is_plain && digits.len() == len).ok_or(BuyerKeyError::Form)
        };
        let key = Self {
            number: UserKey::from(text).id().0.into(),
            hash: number_of(hash, 16)?.into(),
            secret_id: (number_of(secret_id, 8)? as u32).into(),
            kind: kind.parse()?,
        };
        if key.secret_id() == 0 {
            return Err(BuyerKeyError::Form);
        }
        if key.kind == KeyKind::USER {
            return Err(BuyerKeyError::UserKind);
        }
        Ok(key)
    }
}

impl fmt::Display for BuyerKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.period_start_ms() {
            Some(start_ms) => write!(f, "{}:{start_ms}", self.kind),
            None => write!(f, "{}:{:08x}-{:016x}", self.kind, self.secret_id(), self.hash.get()),
        }
    }
}

impl fmt::Debug for BuyerKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Bans and lookups take a key in the place of a user.
impl From<&BuyerKey> for UserKey {
    fn from(key: &BuyerKey) -> Self {
        key.to_string().into()
    }
}

/// Writes the keys of a stored order as one text, with spaces between them.
pub fn keys_to_text(keys: &[BuyerKey]) -> String {
    keys.iter().map(BuyerKey::to_string).collect::<Vec<_>>().join(" ")
}

/// Reads the keys of a stored order of this user. `None` if a word is no key.
pub fn keys_from_words<'a>(
    words: impl IntoIterator<Item = &'a str>,
    user: UserId,
) -> Option<Vec<BuyerKey>> {
    let mut keys: Vec<BuyerKey> = Vec::new();
    for word in words {
        let of_period = || {
            let (kind, start_ms) = word.split_once(':')?;
            let kind = kind.parse().ok()?;
            let holder = match kind {
                KeyKind::USER => user,
                _ => keys.iter().find(|key| key.kind == kind)?.number(),
            };
            Some(BuyerKey::of_period(kind, holder, start_ms.parse().ok()?))
        };
        keys.push(word.parse().ok().or_else(of_period)?);
    }
    (keys.len() <= STORED_KEYS_MAX).then_some(keys)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECRET: &[u8] = b"sixteen bytes ok";

    #[test]
    fn stored_keys_come_back_from_their_text() {
        let card = BuyerKey::new(SECRET, "card", "fp_1").unwrap();
        let keys = [
            card,
            BuyerKey::of_period(KeyKind::USER, UserId(7), 86_400_000),
            BuyerKey::of_period(card.kind, card.number(), 0),
        ];
        let text = keys_to_text(&keys);
        assert_eq!(keys_from_words(text.split(' '), UserId(7)).unwrap(), keys);
        assert_eq!(UserKey::from(&card).id(), card.number());
    }

    #[test]
    fn a_value_that_was_not_hashed_is_no_key() {
        for text in ["4242424242424242", "card:4242424242424242", "card:4242-4242", "card:", ""] {
            assert_eq!(text.parse::<BuyerKey>(), Err(BuyerKeyError::Form), "{text}");
        }
        let key = |kind, value| BuyerKey::new(SECRET, kind, value);
        assert_eq!(key("card", ""), Err(BuyerKeyError::EmptyValue));
        assert_eq!(key("user", "x"), Err(BuyerKeyError::UserKind));
        for kind in ["", "Card", "telephone", "a:b", "a\0"] {
            assert_eq!(key(kind, "x"), Err(BuyerKeyError::Kind), "{kind:?}");
        }
    }
}
