//! What a new order of a product would meet, for display. The request needs version 4.

use zerocopy::FromZeros;
use zerocopy::little_endian::{U32, U64};

use crate::response::{Answer, LedgerPosition};
use crate::sale::SaleName;
use crate::schedule::Schedule;
use crate::wire_type::{flags_where, layouts};
use crate::{DropRound, Status};

/// The most items of QueryAvailability in one frame. Their rows then fit into a reply.
pub(crate) const AVAILABILITIES_MAX: usize = 512;

/// The units and the terms that a new order of a product meets as of `at`. They are those of a drop
/// while it offers the product, unless it has usual orders. Times and limits are those of a user
/// without a tier.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ProductAvailability {
    /// The free units that the quota and the components allow, with those that are set aside. It is
    /// 2^40 if nothing limits them.
    pub available: u64,
    /// Those that users without a tier can reserve now. 0 unless it is open for them.
    pub for_public: u64,
    /// The units of the product that can still become available: they are in holds, or a presale
    /// must leave them.
    pub held: u64,
    /// When it opens, or [`NOT_SCHEDULED`](crate::sale::NOT_SCHEDULED).
    pub opens_ms: u64,
    /// When it closes. 0 = never.
    pub closes_ms: u64,
    /// The most units of this product for one user. 0 = no limit.
    pub per_user_limit: u32,
    /// The same for all products of its sale or drop.
    pub sale_limit: u32,
    /// The sale or the drop whose rules apply.
    pub sale: Option<SaleName>,
    /// Whether `sale` is a drop.
    pub is_drop: bool,
    /// Whether staff have paused it.
    pub is_paused: bool,
    /// What an item meets that asks for the deal, if one runs or is still to come.
    pub deal: Option<DealOffer>,
    /// When this was true.
    pub at: LedgerPosition,
}

/// The running or next deal of a product, for display. Times are in milliseconds since 1970. They
/// and the limit are those of a user without a tier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DealOffer {
    /// Its drop and its slot.
    pub round: DropRound,
    /// The free units that its quotas and the stock allow. It is 2^40 if nothing limits them.
    pub left: u64,
    /// The units that can still become free: they are in holds, or a presale must leave them.
    pub held: u64,
    /// The quota of the product, or that of the whole drop if it is lower.
    pub quota: Option<u64>,
    /// The most units for one user.
    pub limit: Option<u32>,
    /// When it opens, if that is known.
    pub opens_ms: Option<u64>,
    /// When it closes.
    pub closes_ms: Option<u64>,
    /// The opening of the first slot that has not opened yet.
    pub next_slot_ms: Option<u64>,
    /// Whether it is within its times, and not paused. It can still be sold out.
    pub is_open: bool,
    /// Whether staff have paused it.
    pub is_paused: bool,
    /// Whether the product also sells on its own terms, so that an item must ask for the deal.
    pub has_usual_orders: bool,
    /// Whether a cart needs a ticket for it.
    pub needs_ticket: bool,
    /// Whether the waiting room of its drop gives these tickets.
    pub has_room: bool,
    /// How long a turn lasts, if this room gives turns.
    pub turn_ms: Option<u32>,
    /// Whether its drop lets carts wait.
    pub has_list: bool,
}

impl DealOffer {
    /// A deal without units and times.
    pub fn new(round: DropRound) -> Self {
        Self {
            round,
            left: 0,
            held: 0,
            quota: None,
            limit: None,
            opens_ms: None,
            closes_ms: None,
            next_slot_ms: None,
            is_open: false,
            is_paused: false,
            has_usual_orders: false,
            needs_ticket: false,
            has_room: false,
            turn_ms: None,
            has_list: false,
        }
    }
}

layouts! {
    /// The reply to QueryAvailability. Times and limits are those of a user without a tier.
    pub struct AvailabilityReply: Debug {
        /// `Done` with the available units in a, those that the public can reserve now in b, and
        /// those that can still become available in c. Otherwise the rest is zero.
        pub answer: Answer,
        /// The sale or the drop whose rules apply. Zero if there is none.
        sale: SaleName,
        /// 2^64 − 1 = not scheduled.
        opens_ms: U64,
        /// 0 = never.
        closes_ms: U64,
        /// The limit for this product. 0 = none.
        per_user_limit: U32,
        /// The limit for all products of the sale. 0 = none.
        sale_limit: U32,
        flags: U32 {
            /// The sale is a drop.
            const IS_DROP: u32 = 1;
            /// It is paused.
            const IS_PAUSED: u32 = 2;
        },
        reserved: [u8; 4] as WireForm::Reserved,
    }
}

impl ProductAvailability {
    /// When it is open, unless it is paused.
    pub fn schedule(&self) -> Schedule {
        Schedule::from_fields(self.opens_ms, self.closes_ms)
    }
}

impl AvailabilityReply {
    /// Creates the reply. `None` stands for an unknown product.
    pub fn new(at: LedgerPosition, found: Option<ProductAvailability>) -> Self {
        let Some(found) = found else {
            let answer = Answer::status_only(at, Status::UnknownProduct);
            return Self { answer, ..Self::new_zeroed() };
        };
        Self {
            answer: Answer::done(at, 0).with_numbers(found.available, found.for_public, found.held),
            sale: found.sale.unwrap_or(SaleName::NONE),
            opens_ms: found.opens_ms.into(),
            closes_ms: found.closes_ms.into(),
            per_user_limit: found.per_user_limit.into(),
            sale_limit: found.sale_limit.into(),
            flags: flags_where([(found.is_drop, IS_DROP), (found.is_paused, IS_PAUSED)]).into(),
            reserved: [0; 4],
        }
    }

    /// `None` if the product does not exist.
    pub fn view(&self) -> Option<ProductAvailability> {
        let [available, for_public, held] = self.answer.numbers();
        (self.answer.status() == Some(Status::Done)).then(|| ProductAvailability {
            available,
            for_public,
            held,
            opens_ms: self.opens_ms.get(),
            closes_ms: self.closes_ms.get(),
            per_user_limit: self.per_user_limit.get(),
            sale_limit: self.sale_limit.get(),
            sale: Some(self.sale).filter(SaleName::is_valid),
            is_drop: self.flags.get() & IS_DROP != 0,
            is_paused: self.flags.get() & IS_PAUSED != 0,
            deal: None,
            at: self.answer.as_of(),
        })
    }
}
