//! The reference of a hold, and its two texts. `docs/internals/protocol.md` has both formats.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use thiserror::Error;
use zerocopy::little_endian::{U16, U64, U128};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use super::short_reference;
use crate::ReservationId;
use crate::wire_type::{WireForm, WireType, layouts};

/// A long text begins with a letter, so it is no flag of a command and no formula.
const LONG_PREFIX: &str = "r";
const CHECKED_LEN: usize = size_of::<Reference>() + size_of::<u32>();

/// The bit of the field `sequence` that asks for the short text.
const IS_SHORT: u64 = 1 << 63;

layouts! {
    /// What a payment is for: one version of one hold of a cart.
    struct ReferenceFields: Debug {
        /// The id of the cart's first order, `NAME#1`.
        cart: U128,
        /// The sequence of the first event of this version. Not even a restore uses it again. The
        /// highest bit is no part of it, and says that the text is short.
        sequence: U64,
        /// The number of the order in its cart. 0 if a short text has no space for it.
        number: U16,
        /// The version of the order. 0 if the number is.
        version: U16,
    }
}

/// What a payment is for: one version of one hold of a cart.
///
/// Its text has 32 letters and digits. A hold from before ledger format 7 keeps its text of 44
/// characters. Two references are equal if they name the same version, whatever their texts are.
#[derive(Clone, Copy, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(transparent)]
pub struct Reference(ReferenceFields);

/// A text is no reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("expected a reference: the text that the hold of a cart has returned, unchanged")]
#[non_exhaustive]
pub struct ReferenceError;

impl Reference {
    /// The number of characters in the text of a new hold.
    pub const TEXT_LEN: usize = short_reference::TEXT_LEN;

    /// The same for a hold from before ledger format 7.
    pub const TEXT_LEN_MAX: usize = 44;

    /// A reference with the long text.
    #[doc(hidden)]
    #[inline]
    pub fn new(cart: ReservationId, sequence: u64, number: u16, version: u16) -> Self {
        let [number, version] = [number, version].map(U16::new);
        Self(ReferenceFields { cart: cart.0.into(), sequence: sequence.into(), number, version })
    }

    /// The same reference with the short text, which has all that the result has.
    #[doc(hidden)]
    #[must_use]
    #[inline]
    pub fn short_if(self, is_short: bool) -> Self {
        if !is_short {
            return self;
        }
        let keeps_place = short_reference::has_space_for_place(self);
        let [number, version] = if keeps_place { [self.number(), self.version()] } else { [0, 0] };
        Self::new(self.cart(), self.sequence() | IS_SHORT, number, version)
    }

    /// Whether it was issued with the short text.
    #[doc(hidden)]
    #[inline]
    pub fn is_short(&self) -> bool {
        self.0.sequence.get() & IS_SHORT != 0
    }

    /// The id of the cart's first order, `NAME#1`.
    #[inline]
    pub fn cart(&self) -> ReservationId {
        self.0.cart.get().into()
    }

    /// The sequence of the first event of this version.
    #[inline]
    pub fn sequence(&self) -> u64 {
        self.0.sequence.get() & !IS_SHORT
    }

    /// The number of the order in its cart. 0 if the text has no space for it.
    #[inline]
    pub fn number(&self) -> u16 {
        self.0.number.get()
    }

    /// The version of the order. 0 if the text has no space for it.
    #[inline]
    pub fn version(&self) -> u16 {
        self.0.version.get()
    }

    /// Whether only its sequence tells which version of its cart it names.
    #[doc(hidden)]
    #[inline]
    pub fn lacks_place(&self) -> bool {
        self.number() == 0 && self.is_short()
    }

    /// Whether this version of this order would have it, if it had its sequence.
    #[doc(hidden)]
    #[inline]
    pub fn suits(&self, number: u16, version: u16) -> bool {
        let own = Self::new(self.cart(), self.sequence(), number, version);
        let own = own.short_if(self.is_short());
        (own.number(), own.version()) == (self.number(), self.version())
    }

    /// Its text, without the cost of a formatter.
    #[doc(hidden)]
    pub fn write_text<'a>(&self, buffer: &'a mut [u8; Self::TEXT_LEN_MAX]) -> &'a str {
        let len = match self.is_short().then(|| short_reference::write(*self)).flatten() {
            Some(text) => {
                buffer[..text.len()].copy_from_slice(&text);
                text.len()
            }
            None => {
                let (prefix, rest) = buffer.split_at_mut(LONG_PREFIX.len());
                prefix.copy_from_slice(LONG_PREFIX.as_bytes());
                URL_SAFE_NO_PAD.encode_slice(self.with_checksum(), rest).expect("it has space");
                Self::TEXT_LEN_MAX
            }
        };
        str::from_utf8(&buffer[..len]).expect("both texts are ASCII")
    }

    fn read_long(text: &str) -> Option<Self> {
        let encoded =
            text.strip_prefix(LONG_PREFIX).filter(|_| text.len() == Self::TEXT_LEN_MAX)?;
        let mut bytes = [0; CHECKED_LEN];
        URL_SAFE_NO_PAD.decode_slice(encoded, &mut bytes).ok()?;
        let (reference, _) = Self::read_from_prefix(&bytes).expect("the bytes are longer");
        (reference.with_checksum() == bytes).then_some(reference)
    }

    fn with_checksum(&self) -> [u8; CHECKED_LEN] {
        let mut bytes = [0; CHECKED_LEN];
        let (own, checksum) = bytes.split_at_mut(size_of::<Self>());
        own.copy_from_slice(self.as_bytes());
        checksum.copy_from_slice(&crc32fast::hash(self.as_bytes()).to_le_bytes());
        bytes
    }
}

impl WireType for Reference {
    const FORM: WireForm = ReferenceFields::FORM;
}

/// A client of protocol version 6 works out the long text for each hold, also for a new one.
impl PartialEq for Reference {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        let place = |it: &Self| (it.number(), it.version());
        (self.cart(), self.sequence()) == (other.cart(), other.sequence())
            && (place(self) == place(other) || self.lacks_place() || other.lacks_place())
    }
}

impl Eq for Reference {}

impl Hash for Reference {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.cart(), self.sequence()).hash(state);
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.write_text(&mut [0; Self::TEXT_LEN_MAX]))
    }
}

impl fmt::Debug for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}v{}@{}", self.cart(), self.number(), self.version(), self.sequence())
    }
}

impl FromStr for Reference {
    type Err = ReferenceError;

    fn from_str(text: &str) -> Result<Self, ReferenceError> {
        match text.as_bytes().try_into() {
            Ok(short) => short_reference::read(short),
            Err(_) => Self::read_long(text),
        }
        .ok_or(ReferenceError)
    }
}
