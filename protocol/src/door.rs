//! What the doors of a sale tell each other through the leader. It needs version 3 of the protocol.
//!
//! The leader keeps the newest *bulletins* in its memory, and reads only their signs of life. They
//! cost no log entry, and a new leader has none. This module is internal to Sluice.

use zerocopy::little_endian::{U32, U64};
use zerocopy::{FromBytes, FromZeros};

use crate::request::RequestItem;
use crate::response::Answer;
use crate::sale::SaleName;
use crate::text::TextFields;
use crate::ticket::{KeySecret, TicketKey};
use crate::wire_type::layouts;

/// The length of a bulletin in bytes.
pub const BULLETIN_LEN: usize = 40;

/// The most bulletins in one request, and in its reply.
pub const BULLETINS_MAX: usize = 128;

/// The time after which doors sign with a new key, in milliseconds.
pub const KEY_PERIOD_MS: u64 = 6 * 3600 * 1000;

/// The number of earlier periods whose keys a reply contains. With more, a stolen key would stay
/// useful for longer. With fewer, an admission could not last a day.
pub const PAST_KEYS: usize = 4;

/// The number of changing keys in a reply: the earlier ones, the current one and the next.
pub const PERIOD_KEYS: usize = PAST_KEYS + 2;

/// The bytes of one bulletin.
pub type BulletinBytes = [u8; BULLETIN_LEN];

/// The kind of the bulletin with which a door shows twice a second that it runs.
pub const SIGN_OF_LIFE: u8 = 1;

/// The abilities in a sign of life. The doors of earlier releases have none.
pub const CHECKS_JOINS: u8 = 1;
pub const HAS_CAPTCHA: u8 = 2;
pub const HAS_LOGIN_PAGE: u8 = 4;

/// The start of each bulletin.
#[derive(Clone, Copy, Debug, FromBytes)]
#[repr(C)]
pub struct BulletinHead {
    pub kind: u8,
    /// In a sign of life, the abilities of the door.
    pub level: u8,
    reserved: [u8; 2],
    pub sender: U32,
    /// By the cluster's clock.
    pub time_ms: U64,
}

impl BulletinHead {
    pub fn of(bulletin: &BulletinBytes) -> Self {
        Self::read_from_prefix(bulletin).expect("a bulletin is longer than its head").0
    }
}

/// The note of each hold with which a door counts a visitor.
pub const SEAT_NOTE: &str = "sluice:visitor";

/// The room whose visitors a door would count in a product with this name.
pub fn room_of_seats(product: &str) -> Option<&str> {
    product.strip_suffix(".seats").or_else(|| product.strip_suffix(".extra"))
}

/// Whether a hold with these texts only counts a visitor. The note alone does not decide, because a
/// shop may let buyers write notes. The name of a seat's cart begins with the note too, and a seat
/// of version 0.1.3 has no name.
#[inline]
pub fn is_seat(texts: TextFields<'_>) -> bool {
    if texts.note != SEAT_NOTE.as_bytes() {
        return false;
    }
    let order_name = texts.link().map(|(_, name)| name).filter(|name| !name.is_empty());
    let is_unnamed = texts.id.is_empty() && texts.order.is_empty();
    (is_unnamed || order_name.unwrap_or(texts.id).starts_with(SEAT_NOTE.as_bytes()))
        && std::str::from_utf8(texts.product).ok().and_then(room_of_seats).is_some()
}

layouts! {
    /// Posts bulletins, and asks for those that were posted since the last reply.
    pub struct ExchangeItem: Debug, RequestItem {
        /// The sale.
        pub name: SaleName,
        /// The `board` of the last reply. With another, the reply starts at the oldest bulletin.
        board: U64 => u64,
        /// The `cursor` of the last reply.
        cursor: U64 => u64,
        /// The number of bulletins, up to 128.
        count: U32,
        flags: U32 {
            /// The sender has read that this is an ended drop, so no sale needs to have the name.
            const HAS_ENDED: u32 = 1;
        },
        /// 128 bulletins of 40 bytes. Unused ones are ignored.
        bulletins: [BulletinBytes; BULLETINS_MAX],
    }

    /// The reply to ExchangeBulletins. Everything after the answer is zero unless it is `Done`.
    pub struct ExchangeReply: Debug {
        /// `Done` or `UnknownSale`.
        pub answer: Answer,
        /// Identifies the process that keeps the bulletins.
        pub board: U64,
        /// Where the next request continues.
        pub cursor: U64,
        /// The ledger clock of the leader.
        pub clock_ms: U64,
        /// The line from whose key the secrets come. 0 if the sale has none, and they are zero.
        pub line_id: U64,
        /// The number of bulletins. If it is 128, more may be waiting.
        count: U32,
        reserved: [u8; 4] as WireForm::Reserved,
        /// It stays the same for the whole line.
        pub lasting_secret: KeySecret,
        /// One secret for each period of 6 hours: four before that of `clock_ms`, this one, and the
        /// next.
        pub period_secrets: [KeySecret; PERIOD_KEYS] as WireForm::Secret,
        /// 128 bulletins of 40 bytes, the oldest first. Unused ones are zero.
        bulletins: [BulletinBytes; BULLETINS_MAX],
    }
}

impl ExchangeItem {
    /// Creates the item.
    ///
    /// # Panics
    /// If there are more than [`BULLETINS_MAX`] bulletins.
    pub fn new(name: SaleName, board: u64, cursor: u64, bulletins: &[BulletinBytes]) -> Self {
        let mut item = Self { name, ..Self::new_zeroed() };
        item.board.set(board);
        item.cursor.set(cursor);
        item.count.set(bulletins.len() as u32);
        item.bulletins[..bulletins.len()].copy_from_slice(bulletins);
        item
    }

    /// Only a server that has answered with an `EndedDrop` accepts `true`.
    pub fn set_ended(&mut self, has_ended: bool) {
        self.flags.set(if has_ended { HAS_ENDED } else { 0 });
    }

    pub fn has_ended(&self) -> bool {
        self.flags.get() & HAS_ENDED != 0
    }

    /// The bulletins to post.
    pub fn bulletins(&self) -> &[BulletinBytes] {
        &self.bulletins[..BULLETINS_MAX.min(self.count.get() as usize)]
    }
}

impl ExchangeReply {
    /// Creates a reply without secrets, in which all numbers are 0.
    ///
    /// # Panics
    /// If there are more than [`BULLETINS_MAX`] bulletins.
    pub fn new(answer: Answer, bulletins: &[BulletinBytes]) -> Self {
        let mut reply = Self { answer, ..Self::new_zeroed() };
        reply.count.set(bulletins.len() as u32);
        reply.bulletins[..bulletins.len()].copy_from_slice(bulletins);
        reply
    }

    /// The bulletins of all doors, including the sender's.
    pub fn bulletins(&self) -> &[BulletinBytes] {
        &self.bulletins[..BULLETINS_MAX.min(self.count.get() as usize)]
    }

    /// The number of the period that has the first of the `period_secrets`.
    pub fn first_period(&self) -> u64 {
        (self.clock_ms.get() / KEY_PERIOD_MS).saturating_sub(PAST_KEYS as u64)
    }

    /// Lets the lasting secret of a drop end with its round, and so with the places of this round.
    pub fn limit_to_round(&mut self, round: u32) {
        self.lasting_secret = self.lasting_secret.derive(&round.to_be_bytes());
    }

    /// Derives the secrets from the key of a line, or of a drop. Set `clock_ms` first.
    ///
    /// Each secret is the signature of a message that is shorter than a ticket. So it reveals
    /// neither the key nor the signature of a ticket.
    pub fn derive_secrets(&mut self, line_id: u64, key: &TicketKey) {
        let secret_of = |period: u64| {
            KeySecret(key.signature_of(&[b"sluice door key", &period.to_be_bytes()[..]].concat()))
        };
        let first = self.first_period();
        self.line_id.set(line_id);
        self.lasting_secret = secret_of(u64::MAX);
        self.period_secrets = std::array::from_fn(|nth| secret_of(first + nth as u64));
    }
}
