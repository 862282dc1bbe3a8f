//! What version 5 of the protocol says about deals. `docs/reference/deals.md` has the rules.

use zerocopy::FromZeros;
use zerocopy::little_endian::{U32, U64};

use crate::DropRound;
pub use crate::availability::DealOffer;
use crate::availability::{AvailabilityReply, ProductAvailability};
use crate::response::LedgerPosition;
use crate::sale::SaleName;
pub use crate::status::Binding;
use crate::wire_type::{flags_where, layouts};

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
            /// The drop lets carts wait.
            const HAS_LIST: u32 = 32;
        },
        reserved: [u8; 4] as WireForm::Reserved,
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
            (deal.has_list, HAS_LIST),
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
            has_list: has(HAS_LIST),
            turn_ms: Some(self.turn_ms.get()).filter(|turn_ms| *turn_ms > 0),
        });
        Some(ProductAvailability { deal, ..self.product.view()? })
    }
}
