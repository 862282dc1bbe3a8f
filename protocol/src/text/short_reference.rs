//! The short text of a reference: two check letters, and 30 digits of base 62.
//!
//! The digits have all 122 free bits of the cart's id, so chosen names collide no sooner than ids
//! do. That leaves 56 bits for the *position*: the sequence and the place in the cart. After a
//! restore, a sequence takes 51 of them. So only the usual places have space beside it, and the
//! ledger finds any other by the sequence.

use super::reference::Reference;
use crate::ReservationId;
use crate::limits::BASKET_VERSION_MAX;

pub(super) const TEXT_LEN: usize = 32;

const DIGITS: &[u8; 62] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
const BASE: u64 = DIGITS.len() as u64;

/// The last nine digits have the position, except for its three lowest bits.
const TAIL_END: u64 = BASE.pow(9);
const LOW_BITS: u32 = 3;

/// The numbers and the versions that have space beside the sequences below `sequences`.
struct Range {
    first_position: u64,
    sequences: u64,
    numbers: u16,
    versions: u16,
}

const EARLY: Range =
    Range { first_position: 0, sequences: 1 << 34, numbers: 256, versions: BASKET_VERSION_MAX };

/// As microseconds since 1970, these sequences last until 2060.
const LATE: Range = Range {
    first_position: EARLY.end(),
    sequences: 2_880_000_000_000_000,
    numbers: 5,
    versions: 7,
};

const _: () = assert!(LATE.end() <= TAIL_END << LOW_BITS);

/// The largest prime for which an upper-case and a lower-case letter have space, in any order.
const CHECK_MODULUS: u64 = 1327;

impl Range {
    fn of(sequence: u64) -> &'static Self {
        if sequence < EARLY.sequences { &EARLY } else { &LATE }
    }

    /// One more stands for all places without space.
    const fn places(&self) -> u64 {
        self.numbers as u64 * self.versions as u64 + 1
    }

    const fn end(&self) -> u64 {
        self.first_position + self.sequences * self.places()
    }
}

#[inline]
pub(super) fn has_space_for_place(reference: Reference) -> bool {
    let range = Range::of(reference.sequence());
    (1..=range.numbers).contains(&reference.number())
        && (1..=range.versions).contains(&reference.version())
}

/// `None` for a reference that no ledger issues before 2060.
pub(super) fn write(reference: Reference) -> Option<[u8; TEXT_LEN]> {
    let position = position_of(reference)?;
    let low = u128::from(position % (1 << LOW_BITS));
    let head = free_bits_of(reference.cart())? << LOW_BITS | low;
    let split = u128::from(BASE.pow(10));
    let upper = head / split;
    let mut text = [0; TEXT_LEN];
    write_digits((upper / split) as u64, &mut text[2..3]);
    write_digits((upper % split) as u64, &mut text[3..13]);
    write_digits((head % split) as u64, &mut text[13..23]);
    write_digits(position >> LOW_BITS, &mut text[23..]);
    text[..2].copy_from_slice(&check_letters(head, position >> LOW_BITS));
    Some(text)
}

pub(super) fn read(text: &[u8; TEXT_LEN]) -> Option<Reference> {
    let split = u128::from(BASE.pow(10));
    let part = |digits: &[u8]| read_digits(digits).map(u128::from);
    let head = (part(&text[2..3])? * split + part(&text[3..13])?) * split + part(&text[13..23])?;
    let tail = read_digits(&text[23..])?;
    if text[..2] != check_letters(head, tail) || head >> (122 + LOW_BITS) != 0 {
        return None;
    }
    let position = tail << LOW_BITS | (head as u64 % (1 << LOW_BITS));
    let range = if position < EARLY.end() { &EARLY } else { &LATE };
    let offset = position - range.first_position;
    let versions = u64::from(range.versions);
    let [number, version] = match (offset % range.places()).checked_sub(1) {
        Some(place) => [place / versions, place % versions].map(|it| it as u16 + 1),
        None => [0, 0],
    };
    let cart = cart_of(head >> LOW_BITS);
    let reference = Reference::new(cart, offset / range.places(), number, version).short_if(true);
    (position_of(reference) == Some(position)).then_some(reference)
}

fn position_of(reference: Reference) -> Option<u64> {
    let sequence = reference.sequence();
    let range = Range::of(sequence);
    let place = match [reference.number(), reference.version()].map(u64::from) {
        [0, 0] => 0,
        _ if !has_space_for_place(reference) => return None,
        [number, version] => (number - 1) * u64::from(range.versions) + version,
    };
    (sequence < range.sequences).then(|| range.first_position + sequence * range.places() + place)
}

/// The id of a text is a UUID of version 8. This removes its version and its variant.
fn free_bits_of(cart: ReservationId) -> Option<u128> {
    let bits = cart.0 >> 80 << 74 | (cart.0 >> 64 & 0xFFF) << 62 | cart.0 & ((1 << 62) - 1);
    (cart_of(bits) == cart).then_some(bits)
}

fn cart_of(bits: u128) -> ReservationId {
    let free = bits >> 74 << 80 | (bits >> 62 & 0xFFF) << 64 | bits & ((1 << 62) - 1);
    ReservationId(free | 8 << 76 | 0b10 << 62)
}

/// The remainder of all 30 digits as one number. Each wrong digit and each swap of neighbours
/// changes it. The letters differ in case, so no text in one case is a reference.
fn check_letters(head: u128, tail: u64) -> [u8; 2] {
    let of_head = (head % u128::from(CHECK_MODULUS)) as u64;
    let rest = (of_head * (TAIL_END % CHECK_MODULUS) + tail) % CHECK_MODULUS;
    let upper = b'A' + (rest / 2 / 26) as u8;
    let lower = b'a' + (rest / 2 % 26) as u8;
    if rest.is_multiple_of(2) { [upper, lower] } else { [lower, upper] }
}

#[inline]
fn write_digits(mut number: u64, digits: &mut [u8]) {
    for digit in digits.iter_mut().rev() {
        *digit = DIGITS[(number % BASE) as usize];
        number /= BASE;
    }
}

#[inline]
fn read_digits(digits: &[u8]) -> Option<u64> {
    digits.iter().try_fold(0, |number, digit| {
        let value = match digit {
            b'0'..=b'9' => digit - b'0',
            b'A'..=b'Z' => digit - b'A' + 10,
            b'a'..=b'z' => digit - b'a' + 36,
            _ => return None,
        };
        Some(number * BASE + u64::from(value))
    })
}
