//! Admission tickets, and the keys that sign them.
//!
//! A *ticket* allows one user to reserve products of one sale during a period. A gateway of the
//! shop issues it, and the server verifies it. Both know the same secret key. The signature is an
//! HMAC-SHA-256 (RFC 2104).

use std::fmt;
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::hmac;
use thiserror::Error;
use zerocopy::little_endian::{U32, U64, U128};
use zerocopy::{FromBytes, IntoBytes};

use crate::ids::{ReservationId, SaleName, UserId};
use crate::request::RequestItem;
use crate::status::byte_enum;
use crate::wire_type::{WireForm, WireType, layouts, wire_type};

/// The length of a ticket in bytes.
pub const TICKET_LEN: usize = size_of::<Ticket>();

/// The length of the secret of a key in bytes.
pub const SECRET_LEN: usize = 32;

const VERSION: u8 = 1;

/// The number of bytes that the signature covers.
pub(crate) const SIGNED_LEN: usize = 80;

/// A key signs this message to compute its fingerprint. The signed part of a ticket has another
/// length. So a fingerprint does not help an attacker to forge a ticket.
const FINGERPRINT_MESSAGE: &[u8] = b"sluice key fingerprint";

byte_enum! {
    /// Why a request was refused with [`Status::BadTicket`](crate::Status::BadTicket).
    TicketFault {
        /// The sale requires a ticket, and the request has none.
        Missing = 1,
        /// The version or a reserved byte is wrong, or the time in the reservation id differs from
        /// the earliest use.
        Malformed = 2,
        /// The product does not belong to the sale that the ticket names.
        WrongSale = 3,
        /// The ticket names another user.
        WrongUser = 4,
        /// The ticket names another reservation id.
        WrongReservation = 5,
        /// The time of the earliest use has not come yet.
        TooEarly = 6,
        /// The time of the latest use has passed.
        Expired = 7,
        /// The sale has no key with this id. A sale with a line has only the key of its line.
        UnknownKey = 8,
        /// The signature does not match the ticket.
        BadSignature = 9,
        /// The sale has a line, and the line has no valid ticket for the user. The ticket was used,
        /// or the line has withdrawn it.
        NotAdmitted = 10,
        /// The request asks for more units than the line has promised to the ticket, or for units
        /// that it keeps for other users.
        TooManyUnits = 11,
    }
}

/// What a ticket allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TicketClaims {
    /// The sale.
    pub sale: SaleName,
    /// The user who may reserve.
    pub user: UserId,
    /// The tier of the user. 0 = none.
    pub tier: u8,
    /// The earliest use, in ledger time, in milliseconds since 1970.
    pub earliest_ms: u64,
    /// The latest use. The ticket is still valid in this millisecond.
    pub latest_ms: u64,
    /// The only reservation id with which the ticket may be used. An id has one outcome, so such a
    /// ticket buys at most once. The id must be a UUID of version 7 with the time `earliest_ms`.
    pub reservation: Option<ReservationId>,
}

layouts! {
    /// A signed ticket. As text, it is in base64url without padding (RFC 4648). `Debug` omits the
    /// signature, so that a log does not contain usable tickets.
    pub struct Ticket: Debug {
        /// 1.
        version: u8,
        /// 0 = none.
        tier: u8,
        reserved: [u8; 2] as WireForm::Reserved,
        /// The id of the key that has signed the ticket.
        key_id: U32 => u32,
        sale: SaleName,
        user: U64,
        /// The first valid time.
        earliest_ms: U64,
        /// The last valid time.
        latest_ms: U64,
        /// The only id for this ticket. 0 = any.
        reservation: U128,
        /// HMAC-SHA-256 of bytes 0 to 79, with the secret as the key.
        signature: [u8; 32] as WireForm::Secret,
    }
}

impl Ticket {
    /// Reads a ticket from its bytes, without any check.
    pub fn from_bytes(bytes: [u8; TICKET_LEN]) -> Self {
        zerocopy::transmute!(bytes)
    }

    /// The bytes of the ticket.
    pub fn to_bytes(self) -> [u8; TICKET_LEN] {
        zerocopy::transmute!(self)
    }

    /// What the ticket claims to allow. Do not rely on it before [`TicketKey::has_signed`] has
    /// returned true.
    #[inline]
    pub fn claims(&self) -> TicketClaims {
        let reservation = self.reservation.get();
        TicketClaims {
            sale: self.sale,
            user: UserId(self.user.get()),
            tier: self.tier,
            earliest_ms: self.earliest_ms.get(),
            latest_ms: self.latest_ms.get(),
            reservation: (reservation != 0).then_some(ReservationId(reservation)),
        }
    }

    /// Whether the ticket has version 1, its reserved bytes are zero, and the time in its
    /// reservation id equals its earliest use. The id needs a time, so that the ledger answers
    /// `TooOld` after it has forgotten the id. Otherwise the ticket could buy again.
    #[inline]
    pub fn is_well_formed(&self) -> bool {
        let claims = self.claims();
        let has_time = |id: ReservationId| {
            id.plausible_created_ms(claims.earliest_ms) == Some(claims.earliest_ms)
        };
        (self.version, self.reserved) == (VERSION, [0; 2])
            && claims.reservation.is_none_or(has_time)
    }
}

impl fmt::Display for Ticket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&URL_SAFE_NO_PAD.encode(self.as_bytes()))
    }
}

impl FromStr for Ticket {
    type Err = TicketTextError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut bytes = [0; size_of::<Self>()];
        let len = URL_SAFE_NO_PAD.decode_slice(text, &mut bytes).unwrap_or(0);
        Self::read_from_bytes(&bytes[..len]).map_err(|_| TicketTextError::Ticket)
    }
}

/// Why a text is not a ticket or a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum TicketTextError {
    /// The text is not a ticket.
    #[error("expected a ticket: 150 characters of base64url, without padding")]
    Ticket,
    /// The text is not the secret of a key.
    #[error("expected the secret of a key: 64 hexadecimal digits")]
    Secret,
}

wire_type! {
    /// The secret of a ticket key: 32 random bytes. `Debug` does not print it.
    pub struct KeySecret(pub [u8; SECRET_LEN]);
}

impl WireType for KeySecret {
    const FORM: WireForm = WireForm::Secret;
}

impl fmt::Debug for KeySecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("KeySecret(hidden)")
    }
}

/// Accepts exactly 64 hexadecimal digits.
impl FromStr for KeySecret {
    type Err = TicketTextError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let digits: Option<Vec<u32>> = text.chars().map(|digit| digit.to_digit(16)).collect();
        let digits = digits.filter(|digits| digits.len() == 2 * SECRET_LEN);
        let digits = digits.ok_or(TicketTextError::Secret)?;
        Ok(Self(std::array::from_fn(|at| (digits[2 * at] << 4 | digits[2 * at + 1]) as u8)))
    }
}

/// A key that signs and verifies tickets. Create it once and keep it, because creating it costs
/// about as much as one signature.
#[derive(Clone)]
pub struct TicketKey {
    id: u32,
    hmac: hmac::Key,
}

impl TicketKey {
    /// Creates the key. The sale must have the same secret under the same id.
    pub fn new(id: u32, secret: &KeySecret) -> Self {
        Self { id, hmac: hmac::Key::new(hmac::HMAC_SHA256, &secret.0) }
    }

    /// The id of the key.
    pub fn id(&self) -> u32 {
        self.id
    }

    /// Issues a ticket with these claims.
    pub fn sign(&self, claims: &TicketClaims) -> Ticket {
        let mut ticket = Ticket {
            version: VERSION,
            tier: claims.tier,
            reserved: [0; 2],
            key_id: U32::new(self.id),
            sale: claims.sale,
            user: U64::new(claims.user.0),
            earliest_ms: U64::new(claims.earliest_ms),
            latest_ms: U64::new(claims.latest_ms),
            reservation: U128::new(claims.reservation.map_or(0, |id| id.0)),
            signature: [0; 32],
        };
        ticket.signature = self.signature_of(&ticket.as_bytes()[..SIGNED_LEN]);
        ticket
    }

    /// Whether this key has signed the ticket. The time of the comparison does not depend on the
    /// signature, so an attacker cannot guess it byte by byte.
    pub fn has_signed(&self, ticket: &Ticket) -> bool {
        self.verifies(&ticket.as_bytes()[..SIGNED_LEN], &ticket.signature)
    }

    /// A number that identifies the secret and does not reveal it: the first eight bytes of the
    /// signature of the text `sluice key fingerprint`, as a big-endian number.
    pub fn fingerprint(&self) -> u64 {
        let signature = self.signature_of(FINGERPRINT_MESSAGE);
        u64::from_be_bytes(*signature.first_chunk().expect("a signature has 32 bytes"))
    }

    pub(crate) fn verifies(&self, message: &[u8], signature: &[u8; 32]) -> bool {
        hmac::verify(&self.hmac, message, signature).is_ok()
    }

    pub(crate) fn signature_of(&self, message: &[u8]) -> [u8; 32] {
        hmac::sign(&self.hmac, message).as_ref().try_into().expect("a signature has 32 bytes")
    }
}

impl fmt::Debug for TicketKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TicketKey").field("id", &self.id).finish_non_exhaustive()
    }
}

layouts! {
    /// Asks for a ticket with these fields.
    pub struct SignTicketItem: Debug, RequestItem {
        /// The sale.
        sale: SaleName,
        /// The user.
        user: U64,
        /// The first valid time.
        earliest_ms: U64,
        /// The last valid time.
        latest_ms: U64,
        /// The only id for this ticket. 0 = any.
        reservation: U128,
        /// The id of the key that signs.
        key_id: U32 => u32,
        /// 0 = none.
        tier: u8,
        reserved: [u8; 3] as WireForm::Reserved,
    }
}

impl SignTicketItem {
    /// Creates the item.
    pub fn new(key_id: u32, claims: &TicketClaims) -> Self {
        Self {
            sale: claims.sale,
            user: U64::new(claims.user.0),
            earliest_ms: U64::new(claims.earliest_ms),
            latest_ms: U64::new(claims.latest_ms),
            reservation: U128::new(claims.reservation.map_or(0, |id| id.0)),
            key_id: U32::new(key_id),
            tier: claims.tier,
            reserved: [0; 3],
        }
    }

    /// What the ticket will allow.
    pub fn claims(&self) -> TicketClaims {
        let reservation = self.reservation.get();
        TicketClaims {
            sale: self.sale,
            user: UserId(self.user.get()),
            tier: self.tier,
            earliest_ms: self.earliest_ms.get(),
            latest_ms: self.latest_ms.get(),
            reservation: (reservation != 0).then_some(ReservationId(reservation)),
        }
    }
}
