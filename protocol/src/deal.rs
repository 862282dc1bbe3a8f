//! What version 5 of the protocol says about deals. `docs/reference/deals.md` has the rules.

use zerocopy::FromZeros;
use zerocopy::little_endian::{U32, U64};

use crate::DropRound;
use crate::availability::{AvailabilityReply, ProductAvailability};
use crate::response::LedgerPosition;
use crate::sale::SaleName;
use crate::status::byte_enum;
use crate::wire_type::{flags_where, layouts};

byte_enum! {
    /// What limits the units that an item can have.
    #[non_exhaustive]
    Binding {
        /// The free units of the product.
        Stock = 1,
        /// The quota of the product in its drop.
        Quota = 2,
        /// The quota that all products of the drop share.
        SharedQuota = 3,
        /// The part of a quota that members can buy before the public.
        Presale = 4,
        /// The places of a capacity.
        Capacity = 5,
        /// A round of a drop needs free units.
        Kept = 6,
        /// Free units are for another tier, or are promised to tickets.
        SetAside = 7,
    }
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
}

layouts! {
    /// The reply to QueryDeal. Everything after `product` is zero if there is no deal.
    pub struct DealReply: Debug {
        /// What an item meets that does not ask for the deal.
        product: AvailabilityReply,
        /// The drop.
        drop: SaleName,
        /// The regular start of the slot. 0 without slots.
        slot_ms: U64,
        /// The free units. 2^40 = no limit.
        left: U64,
        /// The units that can still become free.
        held: U64,
        /// 2^64 − 1 = none.
        quota: U64,
        /// 2^64 − 1 = not scheduled.
        opens_ms: U64,
        /// 2^64 − 1 = never.
        closes_ms: U64,
        /// 2^64 − 1 = none.
        next_slot_ms: U64,
        /// The most units for one user. 0 = no limit.
        limit: U32,
        /// The length of a turn. 0 = none.
        turn_ms: U32,
        flags: U32 {
            /// It is within its times, and not paused.
            const IS_OPEN: u32 = 1;
            /// It is paused.
            const IS_PAUSED: u32 = 2;
            /// Only the items that ask get it.
            const HAS_USUAL_ORDERS: u32 = 4;
            /// It needs a ticket.
            const NEEDS_TICKET: u32 = 8;
            /// The waiting room of the drop is on.
            const HAS_ROOM: u32 = 16;
        },
        reserved: [u8; 4] as WireForm::Reserved,
    }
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
        }
    }
}

impl DealReply {
    /// Creates the reply. `None` stands for an unknown product.
    pub fn new(at: LedgerPosition, found: Option<ProductAvailability>) -> Self {
        let product = AvailabilityReply::new(at, found);
        let Some(deal) = found.and_then(|found| found.deal) else {
            return Self { product, ..Self::new_zeroed() };
        };
        let field = |value: Option<u64>| value.unwrap_or(u64::MAX).into();
        let flags = flags_where([
            (deal.is_open, IS_OPEN),
            (deal.is_paused, IS_PAUSED),
            (deal.has_usual_orders, HAS_USUAL_ORDERS),
            (deal.needs_ticket, NEEDS_TICKET),
            (deal.has_room, HAS_ROOM),
        ]);
        Self {
            product,
            drop: deal.round.drop,
            slot_ms: deal.round.slot_ms.into(),
            left: deal.left.into(),
            held: deal.held.into(),
            quota: field(deal.quota),
            opens_ms: field(deal.opens_ms),
            closes_ms: field(deal.closes_ms),
            next_slot_ms: field(deal.next_slot_ms),
            limit: deal.limit.unwrap_or(0).into(),
            turn_ms: deal.turn_ms.unwrap_or(0).into(),
            flags: flags.into(),
            reserved: [0; 4],
        }
    }

    /// `None` if the product does not exist.
    pub fn view(&self) -> Option<ProductAvailability> {
        let value = |field: U64| Some(field.get()).filter(|value| *value != u64::MAX);
        let has = |flag| self.flags.get() & flag != 0;
        let deal = self.drop.is_valid().then(|| DealOffer {
            round: DropRound::new(self.drop, self.slot_ms.get(), false),
            left: self.left.get(),
            held: self.held.get(),
            quota: value(self.quota),
            limit: Some(self.limit.get()).filter(|limit| *limit > 0),
            opens_ms: value(self.opens_ms),
            closes_ms: value(self.closes_ms),
            next_slot_ms: value(self.next_slot_ms),
            is_open: has(IS_OPEN),
            is_paused: has(IS_PAUSED),
            has_usual_orders: has(HAS_USUAL_ORDERS),
            needs_ticket: has(NEEDS_TICKET),
            has_room: has(HAS_ROOM),
            turn_ms: Some(self.turn_ms.get()).filter(|turn_ms| *turn_ms > 0),
        });
        Some(ProductAvailability { deal, ..self.product.view()? })
    }
}
