//! The records of reservations and products. In the reply to a query, a record follows each answer.

use zerocopy::FromZeros;
use zerocopy::little_endian::{U32, U64, U128};

use super::Answer;
use crate::ids::{ProductId, ReservationId, UserId};
use crate::request::ProductTerms;
use crate::wire_type::layouts;

layouts! {
    /// A reservation, restock or write-off in the reply to a query.
    pub struct ReservationRecord: Debug {
        id: U128,
        product: U64,
        /// 0 for a restock or write-off.
        user: U64,
        quantity: U32,
        /// Of the cancellation. Otherwise 0.
        reason: U32,
        /// Of the event that led to this state. 0 for a refusal, a tombstone, or an expiry without
        /// an event yet.
        sequence: U64,
        /// 0 unless the units are held.
        deadline_ms: U64,
        /// When it reached this state, or when its refusal was pinned. 0 while the units are held.
        ended_ms: U64,
    }
}

/// The decoded fields of a [`ReservationRecord`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct ReservationView {
    /// The id of the reservation.
    pub id: ReservationId,
    /// The reserved product.
    pub product: ProductId,
    /// The user who reserved.
    pub user: UserId,
    /// The number of units.
    pub quantity: u32,
    /// Why the reservation was cancelled: a code that the shop defines. Otherwise 0.
    pub reason: u32,
    /// The sequence of the event that led to the current state. 0 if there is none.
    pub sequence: u64,
    /// The deadline of the hold in ledger time, in milliseconds since 1970. 0 if the units are not
    /// held.
    pub deadline_ms: u64,
    /// When the id was confirmed, cancelled, expired or refused, or became a tombstone. In ledger
    /// time, in milliseconds since 1970. 0 while the units are held.
    pub ended_ms: u64,
}

impl From<ReservationView> for ReservationRecord {
    fn from(view: ReservationView) -> Self {
        Self {
            id: U128::new(view.id.0),
            product: U64::new(view.product.0),
            user: U64::new(view.user.0),
            quantity: U32::new(view.quantity),
            reason: U32::new(view.reason),
            sequence: U64::new(view.sequence),
            deadline_ms: U64::new(view.deadline_ms),
            ended_ms: U64::new(view.ended_ms),
        }
    }
}

impl From<ReservationRecord> for ReservationView {
    fn from(record: ReservationRecord) -> Self {
        Self {
            id: ReservationId(record.id.get()),
            product: ProductId(record.product.get()),
            user: UserId(record.user.get()),
            quantity: record.quantity.get(),
            reason: record.reason.get(),
            sequence: record.sequence.get(),
            deadline_ms: record.deadline_ms.get(),
            ended_ms: record.ended_ms.get(),
        }
    }
}

layouts! {
    /// A product in the reply to a query, or in a page of products. Its terms are those of a
    /// PutProduct, without the schedule of its sale.
    pub struct ProductRecord: Debug {
        product: U64,
        /// `free` + `held` + `sold`.
        stock: U64,
        /// Including set-aside units.
        free: U64,
        held: U64,
        sold: U64,
        opens_ms: U64,
        closes_ms: U64,
        per_user_limit: U32,
        hold_ms: U32,
        flags: u8 {
            /// The product is unlimited, so `stock` and `free` are 0.
            const FLAG_UNLIMITED: u8 = 1;
            /// It is sealed.
            const FLAG_SEALED: u8 = 4;
            /// It is retired.
            const FLAG_RETIRED: u8 = 8;
            /// It forbids late confirms.
            const FLAG_NO_LATE_CONFIRMS: u8 = 16;
            /// It has forgotten its buyers, so it cannot get a limit for each user.
            const FLAG_FORGOTTEN_BUYERS: u8 = 64;
            /// Another product draws on it.
            const FLAG_DRAWN_ON: u8 = 128;
        },
        /// The limit for each user of its sale, as a number of 24 bits. 0 = none.
        sale_limit: [u8; 3],
        /// The maximum age of a hold, as a number of 32 bits. 0 = twice `hold_ms`.
        hold_age_ms_max: [u8; 4],
        /// When the first hold can end. 0 = nothing is held.
        earliest_return_ms: U64,
    }
}

impl ProductRecord {
    /// Adds whether the product allows late confirms. A [`ProductView`] does not contain this.
    #[must_use]
    pub fn with_late_confirms(mut self, are_allowed: bool) -> Self {
        let flag = if are_allowed { 0 } else { FLAG_NO_LATE_CONFIRMS };
        self.flags = self.flags & !FLAG_NO_LATE_CONFIRMS | flag;
        self
    }

    /// Adds the maximum age of a hold. 0 = twice the hold time.
    #[must_use]
    pub fn with_hold_age_ms(self, age_ms: u32) -> Self {
        Self { hold_age_ms_max: age_ms.to_le_bytes(), ..self }
    }

    /// Adds the limit for each user of the product's sale.
    #[must_use]
    pub fn with_sale_limit(self, limit: u32) -> Self {
        let [sale_limit @ .., high] = limit.to_le_bytes();
        assert_eq!(high, 0, "the limit of a sale is at most SALE_USER_LIMIT_MAX");
        Self { sale_limit, ..self }
    }

    /// Adds whether the product has forgotten its buyers.
    #[must_use]
    pub fn with_forgotten_buyers(self, has_forgotten: bool) -> Self {
        Self { flags: self.flags | if has_forgotten { FLAG_FORGOTTEN_BUYERS } else { 0 }, ..self }
    }

    /// Adds whether another product draws on it.
    #[must_use]
    pub fn with_drawn_on(self, is_drawn_on: bool) -> Self {
        Self { flags: self.flags | if is_drawn_on { FLAG_DRAWN_ON } else { 0 }, ..self }
    }

    /// The most units that one user may have of all products of its sale. 0 = no limit.
    pub fn sale_limit(&self) -> u32 {
        let [low, middle, high] = self.sale_limit;
        u32::from_le_bytes([low, middle, high, 0])
    }

    /// Whether the ledger has folded sales without their buyers.
    pub fn has_forgotten_buyers(&self) -> bool {
        self.flags & FLAG_FORGOTTEN_BUYERS != 0
    }

    /// Whether another product draws on it.
    pub fn is_drawn_on(&self) -> bool {
        self.flags & FLAG_DRAWN_ON != 0
    }

    /// Whether the maximum age of a hold was set, and so does not follow the hold time.
    pub fn has_own_hold_age(&self) -> bool {
        self.hold_age_ms_max != [0; 4]
    }

    /// The longest time from a reserve to its deadline.
    pub fn hold_age_ms_max(&self) -> u32 {
        match u32::from_le_bytes(self.hold_age_ms_max) {
            0 => self.hold_ms.get().saturating_mul(2),
            age_ms => age_ms,
        }
    }

    /// Whether a hold that starts now can be confirmed after it has expired.
    pub fn late_confirms(&self) -> bool {
        self.flags & FLAG_NO_LATE_CONFIRMS == 0
    }
}

/// The decoded fields of a [`ProductRecord`]. For an unlimited product, `stock` and `free` are 0,
/// but `held` and `sold` are counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProductView {
    /// The id of the product.
    pub product: ProductId,
    /// The number of units that were ever added, minus those that were written off.
    pub stock: u64,
    /// The number of units that can be reserved.
    pub free: u64,
    /// The number of units of held reservations.
    pub held: u64,
    /// The number of units of confirmed reservations.
    pub sold: u64,
    /// The terms of the product.
    pub terms: ProductTerms,
    /// Whether the product is sealed, so that its stock can never grow.
    pub sealed: bool,
    /// Whether the product is retired, so that its counters are final.
    pub retired: bool,
    /// The earliest time at which a hold can end, in ledger time, in milliseconds since 1970. 0 if
    /// no units are held.
    pub earliest_return_ms: u64,
}

impl From<ProductView> for ProductRecord {
    fn from(view: ProductView) -> Self {
        let unlimited = if view.terms.unlimited { FLAG_UNLIMITED } else { 0 };
        let retired = if view.retired { FLAG_RETIRED } else { 0 };
        let sealed = if view.sealed { FLAG_SEALED } else { 0 };
        Self {
            product: U64::new(view.product.0),
            stock: U64::new(view.stock),
            free: U64::new(view.free),
            held: U64::new(view.held),
            sold: U64::new(view.sold),
            opens_ms: U64::new(view.terms.opens_ms),
            closes_ms: U64::new(view.terms.closes_ms),
            per_user_limit: U32::new(view.terms.per_user_limit),
            hold_ms: U32::new(view.terms.hold_ms),
            flags: unlimited | sealed | retired,
            sale_limit: [0; 3],
            hold_age_ms_max: [0; 4],
            earliest_return_ms: U64::new(view.earliest_return_ms),
        }
    }
}

impl From<ProductRecord> for ProductView {
    fn from(record: ProductRecord) -> Self {
        Self {
            product: ProductId(record.product.get()),
            stock: record.stock.get(),
            free: record.free.get(),
            held: record.held.get(),
            sold: record.sold.get(),
            terms: ProductTerms {
                opens_ms: record.opens_ms.get(),
                closes_ms: record.closes_ms.get(),
                per_user_limit: record.per_user_limit.get(),
                hold_ms: record.hold_ms.get(),
                unlimited: record.flags & FLAG_UNLIMITED != 0,
            },
            sealed: record.flags & FLAG_SEALED != 0,
            retired: record.flags & FLAG_RETIRED != 0,
            earliest_return_ms: record.earliest_return_ms.get(),
        }
    }
}

layouts! {
    /// One item of the reply to a reservation query.
    pub struct ReservationReply: Debug {
        /// `Done` with the state of the reservation, or the reason why there is no record.
        pub answer: Answer,
        /// The reservation. All zero unless the answer is `Done`.
        pub record: ReservationRecord,
    }

    /// One item of the reply to a product query, or of a page of products.
    pub struct ProductReply: Debug {
        /// `Done`, or the reason why there is no record.
        pub answer: Answer,
        /// The product. All zero unless the answer is `Done`.
        pub record: ProductRecord,
    }
}

impl From<(Answer, Option<ReservationView>)> for ReservationReply {
    fn from((answer, view): (Answer, Option<ReservationView>)) -> Self {
        let record = view.map_or_else(ReservationRecord::new_zeroed, ReservationRecord::from);
        Self { answer, record }
    }
}

impl From<(Answer, Option<ProductView>)> for ProductReply {
    fn from((answer, view): (Answer, Option<ProductView>)) -> Self {
        let record = view.map_or_else(ProductRecord::new_zeroed, ProductRecord::from);
        Self { answer, record }
    }
}
