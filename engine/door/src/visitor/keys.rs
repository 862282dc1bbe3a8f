//! Seals the values that visitors keep for the door.
//!
//! The cluster derives the keys from the key of the line. So all doors of a sale have the same keys
//! without any setting, and none of them can sign a ticket. A drop has the same keys in all its
//! draws, except that each round has its own for places.
//!
//! A sealed value is the base64url of its purpose, the period of its key, its contents, and the
//! HMAC-SHA-256 of these. It is not encrypted.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::hmac;
use sluice_client::KeySecret;
use sluice_protocol::door::{ExchangeReply, KEY_PERIOD_MS, PAST_KEYS, PERIOD_KEYS};

use crate::address::Subscriber;

/// The rounds of the hash of an address. Four make it a pseudorandom permutation.
const HASH_ROUNDS: u8 = 6;

/// The longest text that the door tries to open. Its own are shorter.
const SEALED_LEN_MAX: usize = 1024;

const HEAD_LEN: usize = 5;
const SIGNATURE_LEN: usize = 32;

/// A value that was sealed for one purpose is useless for any other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SealPurpose {
    Badge = 1,
    /// A visitor can join days before the sale, so its key does not change.
    Place = 2,
    Puzzle = 3,
    /// An id for a visitor who can enter without waiting.
    Offer = 4,
    /// The place in the link of a tester. Nobody can make one of a cookie, to replace the place of
    /// another visitor.
    Trial = 5,
    /// A limit of its own for a visitor of a room that is off.
    Permit = 8,
    /// Lets staff in without a turn.
    Pass = 9,
}

pub(crate) struct DoorKeys {
    line_id: u64,
    first_period: u64,
    lasting: hmac::Key,
    periods: [hmac::Key; PERIOD_KEYS],
}

impl DoorKeys {
    /// The shortest time for which a sealed value can be opened, in milliseconds.
    pub(crate) const LIFE_MS: u64 = PAST_KEYS as u64 * KEY_PERIOD_MS;

    /// `None` if the sale has no line.
    pub(crate) fn from_reply(reply: &ExchangeReply) -> Option<Self> {
        let key = |secret: KeySecret| hmac::Key::new(hmac::HMAC_SHA256, &secret.0);
        (reply.line_id.get() != 0).then(|| Self {
            line_id: reply.line_id.get(),
            first_period: reply.first_period(),
            lasting: key(reply.lasting_secret),
            periods: reply.period_secrets.map(key),
        })
    }

    pub(crate) fn is_from(&self, reply: &ExchangeReply) -> bool {
        (self.line_id, self.first_period) == (reply.line_id.get(), reply.first_period())
    }

    pub(crate) fn line_id(&self) -> u64 {
        self.line_id
    }

    pub(crate) fn seal(&self, purpose: SealPurpose, contents: &[u8]) -> String {
        let period = (self.first_period + PAST_KEYS as u64) as u32;
        let key = self.key_of(purpose, period).expect("the current period has a key");
        let mut bytes = [&[purpose as u8], &period.to_le_bytes()[..], contents].concat();
        bytes.extend_from_slice(hmac::sign(key, &bytes).as_ref());
        URL_SAFE_NO_PAD.encode(bytes)
    }

    /// The contents, if a door has sealed them for this purpose with a key that is still valid.
    pub(crate) fn open(&self, purpose: SealPurpose, sealed: &[u8]) -> Option<Vec<u8>> {
        if sealed.len() > SEALED_LEN_MAX {
            return None;
        }
        let mut bytes = URL_SAFE_NO_PAD.decode(sealed).ok()?;
        let (signed, signature) = bytes.split_last_chunk::<SIGNATURE_LEN>()?;
        let [stated_purpose, period @ ..] = *signed.first_chunk::<HEAD_LEN>()?;
        if stated_purpose != purpose as u8 {
            return None;
        }
        hmac::verify(self.key_of(purpose, u32::from_le_bytes(period))?, signed, signature).ok()?;
        bytes.truncate(bytes.len() - SIGNATURE_LEN);
        bytes.drain(..HEAD_LEN);
        Some(bytes)
    }

    /// What the cluster knows of an address. It is a Feistel network (Luby and Rackoff, 1988), so
    /// two addresses never share their lots, and staff can find the address with the key.
    pub(crate) fn hash_of(&self, address: Subscriber) -> u64 {
        (0..HASH_ROUNDS)
            .fold(address.to_number(), |bits, round| self.mix(bits, round).rotate_left(32))
    }

    pub(crate) fn address_of(&self, hash: u64) -> Subscriber {
        let undo = |bits: u64, round| self.mix(bits.rotate_left(32), round);
        Subscriber::from_number((0..HASH_ROUNDS).rev().fold(hash, undo))
    }

    /// Changes the lower half by a signature of the upper one. No sealed value begins with 0.
    fn mix(&self, bits: u64, round: u8) -> u64 {
        let message = u64::from(round) << 32 | bits >> 32;
        let signature = hmac::sign(&self.lasting, &message.to_be_bytes());
        let mask = *signature.as_ref().first_chunk().expect("a signature has 32 bytes");
        bits ^ u64::from(u32::from_be_bytes(mask))
    }

    fn key_of(&self, purpose: SealPurpose, period: u32) -> Option<&hmac::Key> {
        if purpose == SealPurpose::Place {
            return Some(&self.lasting);
        }
        self.periods.get(u64::from(period).checked_sub(self.first_period)? as usize)
    }
}

#[cfg(test)]
impl DoorKeys {
    pub(crate) fn at_period(period: u64) -> Self {
        use sluice_protocol::ticket::TicketKey;
        let mut reply = ExchangeReply::new(sluice_protocol::Answer::busy(0), &[]);
        reply.clock_ms.set(period * KEY_PERIOD_MS);
        reply.derive_secrets(1, &TicketKey::new(1, &KeySecret([1; 32])));
        Self::from_reply(&reply).unwrap()
    }
}

#[cfg(test)]
mod tests {
    use super::SealPurpose::{Badge, Place, Puzzle};
    use super::*;

    #[test]
    fn a_badge_opens_for_a_day_and_a_place_for_ever() {
        let opens = |purpose, period| {
            let sealed = DoorKeys::at_period(100).seal(purpose, b"a");
            DoorKeys::at_period(period).open(purpose, sealed.as_bytes()).is_some()
        };
        let periods: Vec<u64> = (90..110).filter(|period| opens(Badge, *period)).collect();
        assert_eq!(periods, [99, 100, 101, 102, 103, 104]);
        assert!(opens(Place, 1000));
    }

    #[test]
    fn a_changed_value_does_not_open() {
        let keys = DoorKeys::at_period(100);
        let sealed = keys.seal(Badge, b"contents").into_bytes();
        assert_eq!(keys.open(Badge, &sealed).unwrap(), b"contents");
        assert_eq!(keys.open(Puzzle, &sealed), None);
        for at in 0..sealed.len() {
            let mut changed = sealed.clone();
            changed[at] = if changed[at] == b'A' { b'B' } else { b'A' };
            assert_eq!(keys.open(Badge, &changed), None);
            assert_eq!(keys.open(Badge, &sealed[..at]), None);
        }
    }
}
