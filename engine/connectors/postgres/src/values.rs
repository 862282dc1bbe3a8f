//! Converts the numbers of Sluice to PostgreSQL's binary format and back.
//!
//! PostgreSQL has no unsigned type with 64 bits, so ids and quantities are stored as `numeric(20)`.
//! A query then shows the same digits as Sluice does, while a `bigint` would show large ids as
//! negative numbers. Reservation ids are stored as `uuid`, with the hexadecimal digits that Sluice
//! prints. Sequences are stored as `bigint`, because there will never be 2^63 events.
//!
//! Deliberately not here: which column has which type ([`crate::tables`], [`crate::orders`]).

use std::error::Error;

use bytes::{BufMut, BytesMut};
use thiserror::Error as ThisError;
use tokio_postgres::types::{FromSql, IsNull, ToSql, Type, accepts, to_sql_checked};

/// A value in the database that the sink never writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ThisError)]
#[error(
    "the database contains {found}, which the sink never writes: another program has changed the row"
)]
pub(crate) struct UnexpectedValue {
    pub(crate) found: &'static str,
}

type ConversionResult<T> = Result<T, Box<dyn Error + Sync + Send>>;

/// A `numeric` that is an integer from 0 to 2^64 - 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Numeric(pub(crate) u64);

/// The base of the digits in which PostgreSQL encodes a `numeric`.
const DIGIT_BASE: u64 = 10_000;

/// The maximum number of these digits. 2^64 has 20 decimal digits.
const DIGITS_MAX: usize = 5;

/// The length of the header in bytes: number of digits, weight of the first digit, sign, and number
/// of decimals to display, with 2 bytes each. The weight is an exponent: the first digit is
/// multiplied by [`DIGIT_BASE`] to the power of the weight.
const HEADER_LEN: usize = 8;

impl ToSql for Numeric {
    fn to_sql(&self, _: &Type, out: &mut BytesMut) -> ConversionResult<IsNull> {
        let mut digits = [0_u16; DIGITS_MAX];
        let mut rest = self.0;
        let mut count = 0;
        while rest > 0 {
            digits[count] = (rest % DIGIT_BASE) as u16;
            rest /= DIGIT_BASE;
            count += 1;
        }
        out.put_u16(count as u16);
        out.put_i16(count as i16 - 1);
        // The sign (positive) and the number of decimals (none).
        out.put_u32(0);
        for digit in digits[..count].iter().rev() {
            out.put_u16(*digit);
        }
        Ok(IsNull::No)
    }

    accepts!(NUMERIC);
    to_sql_checked!();
}

impl FromSql<'_> for Numeric {
    fn from_sql(_: &Type, raw: &[u8]) -> ConversionResult<Self> {
        let (header, digits) = raw
            .split_at_checked(HEADER_LEN)
            .ok_or(UnexpectedValue { found: "a truncated numeric" })?;
        let field = |offset: usize| i16::from_be_bytes([header[offset], header[offset + 1]]);
        let weight = field(2);
        let sign = field(4);
        if sign != 0 || (weight < 0 && !digits.is_empty()) {
            return Err(UnexpectedValue { found: "a negative or fractional numeric" }.into());
        }
        let mut number = 0_u64;
        // PostgreSQL omits zeros at the end.
        for position in 0..=weight as usize {
            let digit = digits
                .get(position * 2..position * 2 + 2)
                .map_or(0, |raw| u16::from_be_bytes([raw[0], raw[1]]));
            let next = number
                .checked_mul(DIGIT_BASE)
                .and_then(|shifted| shifted.checked_add(digit.into()));
            number = next.ok_or(UnexpectedValue { found: "a numeric above 64 bits" })?;
            if weight < 0 {
                // The number is zero: it has no digits, and `to_sql` encodes it with the weight -1.
                break;
            }
        }
        if digits.len() / 2 > (weight + 1) as usize {
            return Err(UnexpectedValue { found: "a fractional numeric" }.into());
        }
        Ok(Self(number))
    }

    accepts!(NUMERIC);
}

/// A `uuid` as a number of 128 bits, with the most significant byte first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Uuid(pub(crate) u128);

impl ToSql for Uuid {
    fn to_sql(&self, _: &Type, out: &mut BytesMut) -> ConversionResult<IsNull> {
        out.put_u128(self.0);
        Ok(IsNull::No)
    }

    accepts!(UUID);
    to_sql_checked!();
}

impl FromSql<'_> for Uuid {
    fn from_sql(_: &Type, raw: &[u8]) -> ConversionResult<Self> {
        let bytes = raw.try_into().map_err(|_| UnexpectedValue { found: "an invalid uuid" })?;
        Ok(Self(u128::from_be_bytes(bytes)))
    }

    accepts!(UUID);
}

/// A `timestamptz` in milliseconds since 1970. A time that is too late for PostgreSQL is stored as
/// `infinity`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TimeMs(pub(crate) u64);

/// PostgreSQL counts microseconds from the start of the year 2000.
const YEAR_2000_MS: i64 = 946_684_800_000;

/// The end of the year 294276 in microseconds since 2000. PostgreSQL accepts only timestamps before
/// it.
const END_US: i64 = 9_223_371_331_200_000_000;

/// The encoding of `infinity`.
const INFINITY_US: i64 = i64::MAX;

impl ToSql for TimeMs {
    fn to_sql(&self, _: &Type, out: &mut BytesMut) -> ConversionResult<IsNull> {
        let since_2000 = i64::try_from(self.0).ok().map(|ms| ms - YEAR_2000_MS);
        let micros =
            since_2000.and_then(|ms| ms.checked_mul(1_000)).filter(|micros| *micros < END_US);
        out.put_i64(micros.unwrap_or(INFINITY_US));
        Ok(IsNull::No)
    }

    accepts!(TIMESTAMPTZ);
    to_sql_checked!();
}

impl FromSql<'_> for TimeMs {
    fn from_sql(_: &Type, raw: &[u8]) -> ConversionResult<Self> {
        let bytes =
            raw.try_into().map_err(|_| UnexpectedValue { found: "an invalid timestamp" })?;
        let micros = i64::from_be_bytes(bytes);
        if micros == INFINITY_US {
            return Ok(Self(u64::MAX));
        }
        let since_1970 =
            micros.checked_div_euclid(1_000).and_then(|ms| ms.checked_add(YEAR_2000_MS));
        let since_1970 = since_1970.and_then(|ms| u64::try_from(ms).ok());
        Ok(Self(since_1970.ok_or(UnexpectedValue { found: "a time before 1970" })?))
    }

    accepts!(TIMESTAMPTZ);
}

/// Converts a sequence or the reason of a cancellation to a `bigint`.
pub(crate) fn bigint(number: u64) -> i64 {
    i64::try_from(number).expect("sequences stay below 2^63, and reasons have 32 bits")
}

/// Converts a `bigint` to a sequence or to the reason of a cancellation.
///
/// # Errors
/// [`UnexpectedValue`] if the number is negative.
pub(crate) fn sequence_from_bigint(number: i64) -> Result<u64, UnexpectedValue> {
    u64::try_from(number).map_err(|_| UnexpectedValue { found: "a negative sequence" })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn round_trip<T: ToSql + for<'a> FromSql<'a>>(value: &T, kind: &Type) -> T {
        let mut bytes = BytesMut::new();
        value.to_sql(kind, &mut bytes).expect("the value can be encoded");
        T::from_sql(kind, &bytes).expect("an encoded value can be decoded")
    }

    #[test]
    fn numbers_of_64_bits_are_encoded_as_numeric_and_decoded_unchanged() {
        let powers = (0..64).flat_map(|bit| [(1_u64 << bit) - 1, 1 << bit, (1 << bit) + 1]);
        let tens = (0..20).map(|n| 10_u64.pow(n));
        for number in powers.chain(tens).chain([u64::MAX, u64::MAX - 1, 100_000_000, 99_999_999]) {
            assert_eq!(round_trip(&Numeric(number), &Type::NUMERIC), Numeric(number));
        }
    }

    #[test]
    fn an_invalid_numeric_is_rejected() {
        let numeric = |weight: i16, sign: u16, digits: &[u16]| {
            let mut raw = BytesMut::new();
            raw.put_u16(digits.len() as u16);
            raw.put_i16(weight);
            raw.put_u16(sign);
            raw.put_u16(0);
            digits.iter().for_each(|digit| raw.put_u16(*digit));
            Numeric::from_sql(&Type::NUMERIC, &raw).map_err(|error| error.to_string())
        };
        assert_eq!(numeric(1, 0, &[1]), Ok(Numeric(10_000)));
        assert_eq!(numeric(-1, 0, &[]), Ok(Numeric(0)));
        assert!(numeric(0, 0x4000, &[1]).is_err(), "negative");
        assert!(numeric(0, 0xc000, &[]).is_err(), "not a number");
        assert!(numeric(0, 0, &[1, 5000]).is_err(), "a fraction");
        assert!(numeric(-1, 0, &[5000]).is_err(), "a fraction without an integer part");
        assert!(numeric(4, 0, &[1845]).is_err(), "a little more than 64 bits");
    }

    #[test]
    fn a_reservation_id_is_encoded_with_the_most_significant_byte_first() {
        let mut bytes = BytesMut::new();
        Uuid(0x0123_4567_89ab_cdef_0011_2233_4455_6677)
            .to_sql(&Type::UUID, &mut bytes)
            .expect("the value can be encoded");
        assert_eq!(bytes[..4], [0x01, 0x23, 0x45, 0x67]);
        assert_eq!(round_trip(&Uuid(u128::MAX - 1), &Type::UUID), Uuid(u128::MAX - 1));
    }

    #[test]
    fn times_are_decoded_unchanged_and_times_beyond_the_maximum_become_infinity() {
        for ms in [0, 1, 946_684_800_000, 1_790_000_000_123, 9_224_318_015_999_999] {
            assert_eq!(round_trip(&TimeMs(ms), &Type::TIMESTAMPTZ), TimeMs(ms));
        }
        for ms in [9_224_318_016_000_000, u64::MAX] {
            assert_eq!(round_trip(&TimeMs(ms), &Type::TIMESTAMPTZ), TimeMs(u64::MAX));
        }
    }
}
