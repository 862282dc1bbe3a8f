//! The ids of products, users, reservations, nodes and clusters. Each kind of id has its own type,
//! so that the compiler reports an error if a user id is passed as a product id.
//!
//! Deliberately not here: the creation of ids. Clients choose the ids of reservations, and the shop
//! chooses those of products and users.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use thiserror::Error;

use crate::limits::SALE_NAME_MAX;
use crate::wire_type::name_type;

/// The number of hexadecimal digits in a 128-bit id.
const HEXADECIMAL_DIGITS: usize = 32;

/// The positions of the hyphens in a UUID of 36 characters.
const UUID_HYPHENS: [usize; 4] = [8, 13, 18, 23];

/// Why a text is not a valid id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum IdError {
    /// A 128-bit id has too many or too few digits. Shorter ids are not padded with zeros, because
    /// a truncated id could then be read as the id of another reservation.
    #[error(
        "expected 32 hexadecimal digits, with or without the hyphens of a UUID, \
         but got {got} digits"
    )]
    Digits {
        /// The number of hexadecimal digits in the text.
        got: usize,
    },
    /// The text contains a character that a 128-bit id cannot contain, or a hyphen at a wrong
    /// position.
    #[error(
        "expected 32 hexadecimal digits, with or without the hyphens of a UUID, but found {found:?}"
    )]
    Character {
        /// The invalid character.
        found: char,
    },
    /// The text is not a decimal number of at most 64 bits.
    #[error("expected a whole number from 0 to 18446744073709551615, without a sign or spaces")]
    Number,
}

macro_rules! id {
    ($(#[$doc:meta])* $name:ident($inner:ty)) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
        pub struct $name(pub $inner);

        impl From<$inner> for $name {
            fn from(value: $inner) -> Self {
                Self(value)
            }
        }
    };
}

macro_rules! decimal {
    ($($name:ident),*) => {$(
        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&self.0, f)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!(stringify!($name), "({})"), self.0)
            }
        }

        /// Accepts only decimal digits.
        impl FromStr for $name {
            type Err = IdError;

            fn from_str(text: &str) -> Result<Self, Self::Err> {
                parse_decimal(text).map(Self)
            }
        }
    )*};
}

macro_rules! hexadecimal {
    ($($name:ident),*) => {$(
        /// Writes 32 lower-case hexadecimal digits.
        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{:032x}", self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!(stringify!($name), "({:032x})"), self.0)
            }
        }

        /// Accepts exactly 32 hexadecimal digits, with or without the hyphens of a UUID.
        impl FromStr for $name {
            type Err = IdError;

            fn from_str(text: &str) -> Result<Self, Self::Err> {
                parse_hexadecimal(text).map(Self)
            }
        }
    )*};
}

id! {
    /// The id of a product. The shop chooses it.
    ProductId(u64)
}
id! {
    /// The id of a user. The shop chooses it. The limit of units for each user applies to this id.
    UserId(u64)
}
id! {
    /// The id of a reservation: 128 bits, chosen by the client and never used for another
    /// reservation. If the client repeats a request with the same id, it gets the same outcome.
    /// Restocks and write-offs also have such an id, which must differ from the ids of all
    /// reservations.
    ReservationId(u128)
}
id! {
    /// The id of a node. It is never 0. If a node was removed or has lost its disk, its id is never
    /// used again.
    NodeId(u64)
}
id! {
    /// The id of a cluster. It is chosen at random when the cluster is created, and is stored in
    /// each data directory.
    ClusterId(u128)
}
name_type! {
    /// The name of a sale: 1 to 32 characters of a–z, 0–9, `-`, `_` and `.`. On the wire it is
    /// padded with zeros.
    SaleName, SALE_NAME_MAX
}

decimal!(ProductId, UserId, NodeId);
hexadecimal!(ReservationId, ClusterId);

/// The bits of a UUID that contain its version and its variant (RFC 9562).
const UUID_KIND_MASK: u128 = 0xF << 76 | 0b11 << 62;
/// The value of these bits in a UUID of version 7.
const UUID_KIND_V7: u128 = 7 << 76 | 0b10 << 62;
/// The position of the time in a UUID of version 7.
const UUID_TIME_SHIFT: u32 = 80;
/// The years 1971 to 2021, in which no program made UUIDs of version 7. The year 1970 is left out,
/// because a clock that was never set shows it.
const BEFORE_VERSION_7_MS: Range<u64> = 31_536_000_000..1_640_995_200_000;
/// A time that is at most this far ahead comes from a wrong clock, and its client must be told. A
/// larger value refuses more ids of random bits: each day, one in 200 million.
const WRONG_CLOCK_LEAD_MS_MAX: u64 = 30 * 24 * 3600 * 1000;

impl ReservationId {
    /// Builds a UUID of version 7 from a time in milliseconds since 1970, and from the lowest 74
    /// bits of `unique`.
    pub fn with_time(created_ms: u64, unique: u128) -> Self {
        let upper = unique >> 62 & 0xFFF;
        let lower = unique & ((1 << 62) - 1);
        Self(u128::from(created_ms) << UUID_TIME_SHIFT | UUID_KIND_V7 | upper << 64 | lower)
    }

    /// When the id was created, in milliseconds since 1970. `None` unless it is a UUID of version
    /// 7. The ledger recognises an old id by this time, even after it has forgotten the id.
    #[inline]
    pub fn created_ms(self) -> Option<u64> {
        (self.0 & UUID_KIND_MASK == UUID_KIND_V7).then_some((self.0 >> UUID_TIME_SHIFT) as u64)
    }

    /// Like [`Self::created_ms`], but `None` if the time is before 2022 and not in 1970, or more
    /// than 30 days after `now_ms`. One in 64 ids of 128 random bits looks like a UUID of version
    /// 7, and nearly all of these have such a time. The ledger treats them as ids without a time.
    #[inline]
    pub fn plausible_created_ms(self, now_ms: u64) -> Option<u64> {
        self.created_ms().filter(|ms| {
            !BEFORE_VERSION_7_MS.contains(ms)
                && *ms <= now_ms.saturating_add(WRONG_CLOCK_LEAD_MS_MAX)
        })
    }
}

fn parse_decimal(text: &str) -> Result<u64, IdError> {
    // The parser of the standard library also accepts a plus sign.
    if !text.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(IdError::Number);
    }
    text.parse().map_err(|_| IdError::Number)
}

fn parse_hexadecimal(text: &str) -> Result<u128, IdError> {
    let mut value = 0_u128;
    let mut digits = 0;
    for found in text.chars().filter(|c| *c != '-') {
        let digit = found.to_digit(16).ok_or(IdError::Character { found })?;
        value = value << 4 | u128::from(digit);
        digits += 1;
    }
    if digits != HEXADECIMAL_DIGITS {
        return Err(IdError::Digits { got: digits });
    }
    let hyphens = text.len() - digits;
    let is_uuid =
        hyphens == UUID_HYPHENS.len() && UUID_HYPHENS.iter().all(|at| text.as_bytes()[*at] == b'-');
    if hyphens > 0 && !is_uuid {
        return Err(IdError::Character { found: '-' });
    }
    Ok(value)
}
