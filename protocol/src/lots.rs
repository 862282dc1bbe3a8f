//! Lots: the guests who have joined a draw from one address. They need version 5 of the protocol.
//!
//! Doors and staff name an address by its keyed hash. The key changes with each round of a drop.

use zerocopy::little_endian::{U32, U64};

use crate::drops::{AddedRoom, Packed};
use crate::ids::SaleName;
use crate::line::JoinOnceItem;
use crate::request::RequestItem;
use crate::response::LedgerPosition;
use crate::status::byte_enum;
use crate::wire_type::layouts;
use crate::{Answer, Status, packed};

byte_enum! {
    /// Why a visitor must prove more to join.
    #[non_exhaustive]
    JoinObstacle {
        /// The drop needs a login.
        Login = 1,
        /// The drop needs a captcha.
        Captcha = 2,
        /// The address has no lot left, or the table of lots is full. A captcha or a login helps.
        AddressFull = 3,
        /// Staff have banned the address. Only a login helps.
        AddressBanned = 4,
    }
}

/// What a door has checked about a visitor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct JoinProofs {
    pub has_login: bool,
    pub has_captcha: bool,
    /// Whether the visitor has a place in this round, and only moves to another draw or tier.
    pub has_place: bool,
}

layouts! {
    /// Adds a visitor of a door to a line.
    pub struct DoorJoinItem: Debug, RequestItem {
        /// The join.
        pub once: JoinOnceItem,
        /// The keyed hash of the visitor's address.
        address: U64 => u64,
        /// The line with which the key has come. If it has ended, the answer is `UnknownLine`.
        line_id: U64 => u64,
        flags: U32 {
            /// The user is an account for which the shop has vouched.
            const HAS_LOGIN: u32 = 1;
            /// The visitor has passed a captcha.
            const HAS_CAPTCHA: u32 = 2;
            /// The visitor has a place in this round already.
            const HAS_PLACE: u32 = 4;
        },
        reserved: [u8; 4] as WireForm::Reserved,
    }

    /// Bans an address from a line, or lifts its ban.
    pub struct AddressBanItem: Debug, RequestItem {
        /// The sale.
        pub name: SaleName,
        /// The keyed hash of the address.
        address: U64 => u64,
        /// The line with which the key has come. If it has ended, the answer is `UnknownLine`.
        line_id: U64 => u64,
        flags: U32 {
            /// Without it, the ban is lifted.
            const IS_BANNED: u32 = 1;
        },
        reserved: [u8; 4] as WireForm::Reserved,
    }
}

packed! {
    /// What ReadDrop says about the lots of a sale. Each list has addresses with their lots.
    #[derive(Default)]
    pub struct LotSummary {
        /// The line of the sale.
        pub line_id: u64,
        pub lots: u64,
        /// Whether the table takes no further lot.
        pub is_full: bool,
        /// The first has the most.
        pub leading: Vec<(u64, u32)>,
        pub banned: Vec<(u64, u32)>,
    }

    /// What ReadDrop says about the lots from the page `from` on. The first is 1.
    #[derive(Default)]
    #[doc(hidden)]
    pub struct LotPage {
        /// Each address with its lots.
        pub addresses: Vec<(u64, u32)>,
        pub next: Option<u64>,
    }
}

impl DoorJoinItem {
    pub fn new(once: JoinOnceItem, address: u64, line_id: u64, proofs: JoinProofs) -> Self {
        let flags = u32::from(proofs.has_login) * HAS_LOGIN
            + u32::from(proofs.has_captcha) * HAS_CAPTCHA
            + u32::from(proofs.has_place) * HAS_PLACE;
        Self {
            once,
            address: address.into(),
            line_id: line_id.into(),
            flags: flags.into(),
            reserved: [0; 4],
        }
    }

    pub fn proofs(&self) -> JoinProofs {
        JoinProofs {
            has_login: self.flags.get() & HAS_LOGIN != 0,
            has_captcha: self.flags.get() & HAS_CAPTCHA != 0,
            has_place: self.flags.get() & HAS_PLACE != 0,
        }
    }
}

impl AddressBanItem {
    pub fn new(name: SaleName, address: u64, line_id: u64, is_banned: bool) -> Self {
        let flags = U32::new(if is_banned { IS_BANNED } else { 0 });
        Self { name, address: address.into(), line_id: line_id.into(), flags, reserved: [0; 4] }
    }

    pub fn is_banned(&self) -> bool {
        self.flags.get() & IS_BANNED != 0
    }
}

impl AddedRoom {
    /// Whether it has a setting that older doors cannot enforce.
    pub fn restricts_joins(&self) -> bool {
        self.needs_login
            || self.needs_captcha
            || self.list_opens_ms > 0
            || self.lots_per_address > 0
    }
}

impl JoinObstacle {
    pub fn answer(self, at: LedgerPosition) -> Answer {
        Answer::new(Status::LimitReached, at).with_aux(self as u32)
    }

    /// Reads an answer to JoinAtDoor.
    pub fn from_answer(answer: &Answer) -> Option<Self> {
        let obstacle = Self::from_byte(answer.aux().try_into().ok()?)?;
        (answer.status() == Some(Status::LimitReached)).then_some(obstacle)
    }
}
