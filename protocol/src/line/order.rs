//! The hashes that fix the order of a line. `docs/internals/protocol.md` specifies them for
//! other languages.
//!
//! 1. When the line is created, it publishes the [`commitment`] to its ordering key.
//! 2. When the early list closes, it publishes the Merkle root of the list ([`root_of`]).
//! 3. A public beacon then publishes a value that no person knew before.
//! 4. At the start, the line publishes the key and the value. The three inputs give the [`Draw`].
//!
//! Deliberately not here: signatures. The ordering key signs nothing, so it can become public.

use std::fmt;
use std::str::FromStr;

use ring::{digest, hmac};
use thiserror::Error;

use crate::ids::UserId;
use crate::ticket::KeySecret;
use crate::wire_type::{WireForm, WireType, wire_type};

/// All positions of the early crowd are below this number, and all later ones start at it. It is
/// small enough for the numbers of JavaScript.
pub const EARLY_END: u64 = 1 << 52;

wire_type! {
    /// 32 public bytes: a hash, a revealed key, or the value of a beacon. As text, they are 64
    /// hexadecimal digits.
    #[derive(Default)]
    pub struct Bytes32(pub [u8; 32]);
}

impl WireType for Bytes32 {
    const FORM: WireForm = WireForm::Value;
}

impl fmt::Display for Bytes32 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for Bytes32 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A text is not a [`Bytes32`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("expected 64 hexadecimal digits")]
pub struct HexError;

impl FromStr for Bytes32 {
    type Err = HexError;

    fn from_str(text: &str) -> Result<Self, HexError> {
        text.parse().map(|KeySecret(bytes)| Self(bytes)).map_err(|_| HexError)
    }
}

/// The SHA-256 hash of a key. It binds the line to the key, and does not reveal the key.
pub fn commitment(key: &[u8; 32]) -> Bytes32 {
    Bytes32(sha256(&[key]))
}

/// Adds a user to a Merkle tree (RFC 6962) that has `len` leaves. `peaks` contains the roots of its
/// complete subtrees, the largest first. There is one for each bit that is set in `len`.
///
/// # Panics
/// If `peaks` has fewer elements than that.
pub fn push_leaf(peaks: &mut Vec<[u8; 32]>, len: u64, user: UserId) {
    let mut hash = sha256(&[&[0], &user.0.to_be_bytes()]);
    for _ in 0..len.trailing_ones() {
        let left = peaks.pop().expect("each bit of the length has a peak");
        hash = sha256(&[&[1], &left, &hash]);
    }
    peaks.push(hash);
}

/// The root of the Merkle tree with these peaks. See [`push_leaf`].
pub fn root_of(peaks: &[[u8; 32]]) -> Bytes32 {
    let root = peaks.iter().copied().rev().reduce(|right, left| sha256(&[&[1], &left, &right]));
    Bytes32(root.unwrap_or_else(|| sha256(&[])))
}

/// The order of the early crowd. Create it once and keep it.
#[derive(Clone, Debug)]
pub struct Draw {
    seed: Bytes32,
    hmac: hmac::Key,
}

impl Draw {
    /// Combines the ordering key, the root of the early list and the value of the beacon.
    pub fn new(key: &Bytes32, root: &Bytes32, value: Option<&Bytes32>) -> Self {
        let seed = sha256(&[&key.0, &root.0, value.map_or(&[][..], |value| &value.0)]);
        Self { seed: Bytes32(seed), hmac: hmac::Key::new(hmac::HMAC_SHA256, &seed) }
    }

    /// The SHA-256 hash of the inputs. A browser needs only this hash to compute a position.
    pub fn seed(&self) -> Bytes32 {
        self.seed
    }

    /// The position of an early user: the first 52 bits of the HMAC-SHA-256 of the user id. It does
    /// not depend on when or how often the user has joined.
    pub fn position(&self, user: UserId) -> u64 {
        let tag = hmac::sign(&self.hmac, &user.0.to_be_bytes());
        let first = tag.as_ref().first_chunk().expect("an HMAC has 32 bytes");
        u64::from_be_bytes(*first) >> (u64::BITS - EARLY_END.ilog2())
    }
}

/// The position of the late user with this number. The first number is 1.
pub fn late_position(number: u64) -> u64 {
    (EARLY_END - 1).saturating_add(number)
}

/// The estimated number of places from position `from` up to `to`, without `to`. `crowd` is the
/// number of early users.
pub fn places_between(from: u64, to: u64, crowd: u64) -> u64 {
    let early = to.min(EARLY_END).saturating_sub(from);
    let early = u128::from(early) * u128::from(crowd) / u128::from(EARLY_END);
    (early as u64).saturating_add(to.saturating_sub(from.max(EARLY_END)))
}

/// The position that is about `places` places after `from`. It reverses [`places_between`].
pub fn position_after(from: u64, places: u64, crowd: u64) -> u64 {
    let early_left = places_between(from, EARLY_END, crowd);
    if places >= early_left {
        return from.max(EARLY_END).saturating_add(places - early_left);
    }
    from + (u128::from(places) * u128::from(EARLY_END) / u128::from(crowd)) as u64
}

fn sha256(parts: &[&[u8]]) -> [u8; 32] {
    let mut context = digest::Context::new(&digest::SHA256);
    parts.iter().for_each(|part| context.update(part));
    context.finish().as_ref().try_into().expect("a SHA-256 hash has 32 bytes")
}
