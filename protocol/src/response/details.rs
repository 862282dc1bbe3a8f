//! Details that an answer has beside its status: whether its state is final, what has come back
//! of an order, what has caused a refusal, the stock that a put has not set, and why the server is
//! busy.
//!
//! An older server sends zeros in their place. So zero never promises anything.

use zerocopy::little_endian::U64;

use super::{
    Answer, FLAG_BY_KEY, FLAG_CART, FLAG_FAILED_LINE, FLAG_FINAL_EXPIRY, FLAG_FOLDED,
    FLAG_FORGOTTEN_EARLY, FLAG_UNVERIFIED, ReservationState, Status,
};
use super::{BINDING_BITS, FLAG_LIST, FLAG_OF_DROP, FLAG_TURN, LedgerPosition, PAYMENT_BITS};
use crate::schedule::NOT_SCHEDULED;
use crate::status::Binding;

/// The bits of the number `c` in the answer to a put.
const PRODUCT_EXISTED: u64 = 1;
const PRODUCT_UNLIMITED: u64 = 2;
const PRODUCT_SEALED: u64 = 4;

/// The number `a` of `Busy` if not all members of the cluster know the request.
const BUSY_NEEDS_UPGRADE: u64 = 1;

/// The wait in such an answer, in milliseconds. A member that has only not introduced itself yet
/// does so within a few of these waits.
const UPGRADE_RETRY_MS: u32 = 200;

/// The stock of a product that a put has found, and has therefore not set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ExistingStock {
    /// The present stock: free, held and sold units. 0 if the product is unlimited.
    pub stock: u64,
    /// Whether the product has unlimited stock.
    pub unlimited: bool,
    /// Whether the product is sealed, so that its stock can never grow.
    pub sealed: bool,
}

impl Answer {
    /// The answer without the log index and the time at which it was true.
    #[doc(hidden)]
    #[inline]
    #[must_use]
    pub fn without_position(self) -> Self {
        Self { index: U64::ZERO, time_ms: U64::ZERO, ..self }
    }

    /// The wait in `Busy` if the disk of the leader is nearly full or too slow, in milliseconds. No
    /// other cause has this wait.
    pub const DISK_FULL_RETRY_MS: u32 = 1000;

    /// The same if the request has kept the answers of others waiting. Only a port gets it.
    #[doc(hidden)]
    pub const PUT_OFF_RETRY_MS: u32 = 1;

    /// Adds whether a late confirm is impossible. This has an effect only on the state `Expired`.
    #[must_use]
    pub fn with_final_expiry(mut self, is_final: bool) -> Self {
        if is_final && self.state() == ReservationState::Expired {
            self.flags[0] |= FLAG_FINAL_EXPIRY;
        }
        self
    }

    /// Whether no confirm, cancel or expiry can change the state in this answer. It is `false` for
    /// a hold, for an answer without a state, and for an expiry while a late confirm is possible.
    pub fn is_final(&self) -> bool {
        match self.state() {
            ReservationState::None | ReservationState::Held => false,
            ReservationState::Expired => {
                self.status() == Some(Status::Expired) || self.flags[0] & FLAG_FINAL_EXPIRY != 0
            }
            _ => true,
        }
    }

    /// Marks the answer to an item for which its basket or its return is refused.
    #[must_use]
    pub fn for_failed_line(mut self) -> Self {
        self.flags[0] |= FLAG_FAILED_LINE;
        self
    }

    /// Whether this is the result of [`Answer::for_failed_line`].
    pub fn is_failed_line(&self) -> bool {
        self.flags[0] & FLAG_FAILED_LINE != 0
    }

    /// Adds whether a return was, or would be, unverified.
    #[must_use]
    pub fn with_unverified(mut self, is_unverified: bool) -> Self {
        self.flags[0] |= if is_unverified { FLAG_UNVERIFIED } else { 0 };
        self
    }

    /// Whether this answers a return whose order has no record in the ledger.
    pub fn is_unverified(&self) -> bool {
        self.flags[0] & FLAG_UNVERIFIED != 0
    }

    /// Adds to `Already` with the state `Confirmed` how many ordered units have come back, and how
    /// many are still sold. It adds nothing if none has come back.
    #[must_use]
    pub fn with_order_returns(mut self, returned: u64, still_sold: u64) -> Self {
        if returned > 0 {
            self.c = U64::new(returned);
            self = self.with_aux(still_sold.try_into().unwrap_or(u32::MAX));
        }
        self
    }

    /// The numbers of [`Answer::with_order_returns`]. `None` if no unit has come back.
    pub fn order_returns(&self) -> Option<(u64, u64)> {
        let is_sale =
            self.status() == Some(Status::Already) && self.state() == ReservationState::Confirmed;
        (is_sale && self.c.get() > 0 && !self.has_cart_flag())
            .then(|| (self.c.get(), self.aux().into()))
    }

    /// Adds to a refusal which product lacks the units or has the limit: 0 for the ordered one, or
    /// the position from 1 of one on which it draws.
    #[must_use]
    pub fn with_refusing_draw(self, position: usize) -> Self {
        self.with_aux(position as u32)
    }

    /// The position from 1 among the draws of the ordered product, if this is the result of
    /// [`Answer::with_refusing_draw`] for a draw.
    pub fn refusing_draw(&self) -> Option<usize> {
        use Status::{Insufficient, LimitReached, SoldOut};
        let has_draw = matches!(self.status(), Some(Insufficient | LimitReached | SoldOut));
        (has_draw && self.aux() != 0).then(|| self.aux() as usize)
    }

    /// Marks the answer beside a reservation that is folded.
    #[must_use]
    pub fn with_folded(mut self) -> Self {
        self.flags[0] |= FLAG_FOLDED;
        self
    }

    /// Whether this is the result of [`Answer::with_folded`].
    pub fn is_folded(&self) -> bool {
        self.flags[0] & FLAG_FOLDED != 0
    }

    /// Adds that the ledger may have forgotten an order of which the answer should know, before the
    /// end of its return period.
    #[must_use]
    pub fn with_forgotten_early(mut self) -> Self {
        self.flags[0] |= FLAG_FORGOTTEN_EARLY;
        self
    }

    /// Whether this is the result of [`Answer::with_forgotten_early`].
    pub fn is_forgotten_early(&self) -> bool {
        self.flags[0] & FLAG_FORGOTTEN_EARLY != 0
    }

    /// Staff have paused the sale. It is `NotOpen` without a time.
    pub fn paused(at: LedgerPosition) -> Self {
        Self::not_open(at, NOT_SCHEDULED).with_drop_flag(true)
    }

    /// Whether this is the answer of [`Answer::paused`].
    pub fn is_paused(&self) -> bool {
        self.has_drop_flag(Status::NotOpen)
    }

    /// The user has left this many holds of a drop unpaid. It is `LimitReached`.
    pub fn too_many_unpaid(at: LedgerPosition, limit: u32, holds: u64) -> Self {
        Self::limit_reached(at, limit, holds).with_drop_flag(true)
    }

    /// Whether this is the answer of [`Answer::too_many_unpaid`].
    pub fn is_too_many_unpaid(&self) -> bool {
        self.has_drop_flag(Status::LimitReached)
    }

    /// Adds whether a product is a capacity, to the answer beside it or to its refused return.
    #[must_use]
    pub fn with_capacity(self, is_capacity: bool) -> Self {
        self.with_drop_flag(is_capacity)
    }

    /// Whether the product of this answer is only sold and returned as a component.
    pub fn is_capacity(&self) -> bool {
        self.has_drop_flag(Status::Done) || self.has_drop_flag(Status::WrongPhase)
    }

    /// Adds to `LimitReached` when the limit renews, or removes it with 0. The upper half of `a`
    /// has it in seconds, so a client before version 4 must not get it.
    #[must_use]
    pub fn with_renewal(mut self, time_ms: u64) -> Self {
        if self.status() == Some(Status::LimitReached) {
            let seconds = u32::try_from(time_ms.div_ceil(1000)).unwrap_or(0);
            self.a = U64::new(u64::from(seconds) << 32 | self.limit());
        }
        self
    }

    /// When the limit that has refused starts afresh, in milliseconds since 1970.
    pub fn renews_ms(&self) -> Option<u64> {
        let seconds = self.a.get() >> 32;
        (self.status() == Some(Status::LimitReached) && seconds != 0).then_some(seconds * 1000)
    }

    pub(crate) fn with_drop_flag(mut self, is_set: bool) -> Self {
        self.flags[0] |= if is_set { FLAG_OF_DROP } else { 0 };
        self
    }

    pub(crate) fn has_drop_flag(&self, status: Status) -> bool {
        self.status() == Some(status) && self.flags[0] & FLAG_OF_DROP != 0
    }

    /// Adds what has too few units.
    #[inline]
    #[must_use]
    pub fn with_binding(mut self, binds: Option<Binding>) -> Self {
        let bits = binds.map_or(0, |it| (it as u16) << BINDING_BITS.trailing_zeros());
        self.flags = (u16::from_le_bytes(self.flags) | bits).to_le_bytes();
        self
    }

    /// What has too few units for this item of a purchase.
    #[inline]
    pub fn binding(&self) -> Option<Binding> {
        let bits = u16::from_le_bytes(self.flags) & BINDING_BITS;
        Binding::from_byte((bits >> BINDING_BITS.trailing_zeros()) as u8)
    }

    pub(crate) fn with_payment_bits(mut self, number: u8) -> Self {
        let bits = u16::from(number) << PAYMENT_BITS.trailing_zeros();
        self.flags = (u16::from_le_bytes(self.flags) | bits).to_le_bytes();
        self
    }

    pub(crate) fn payment_bits(&self) -> u8 {
        (u16::from_le_bytes(self.flags) >> PAYMENT_BITS.trailing_zeros()) as u8
    }

    /// Replaces the revision of a cart with the end of its turn, unless this is 0.
    #[inline]
    #[must_use]
    pub fn with_turn_end(mut self, ends_ms: u64) -> Self {
        if ends_ms != 0 {
            self.flags = (u16::from_le_bytes(self.flags) | FLAG_TURN).to_le_bytes();
            self.c = U64::new(ends_ms);
        }
        self
    }

    /// Until when the cart of this answer can grow without a further ticket.
    #[inline]
    pub fn turn_ends_ms(&self) -> Option<u64> {
        (u16::from_le_bytes(self.flags) & FLAG_TURN != 0).then(|| self.c.get())
    }

    pub(crate) fn with_list_flag(mut self) -> Self {
        self.flags = (u16::from_le_bytes(self.flags) | FLAG_LIST).to_le_bytes();
        self
    }

    /// Whether it is about a list of waiting carts.
    #[doc(hidden)]
    #[inline]
    pub fn has_list_flag(&self) -> bool {
        u16::from_le_bytes(self.flags) & FLAG_LIST != 0
    }

    pub(crate) fn with_cart_flag(mut self) -> Self {
        self.flags[0] |= FLAG_CART;
        self
    }

    pub(crate) fn has_cart_flag(&self) -> bool {
        self.flags[0] & FLAG_CART != 0
    }

    pub(crate) fn with_key_bits(mut self, kind: u64) -> Self {
        self.flags[0] |= FLAG_BY_KEY;
        self.c = U64::new(kind);
        self
    }

    #[inline]
    pub(crate) fn key_bits(&self) -> Option<u64> {
        (self.flags[0] & FLAG_BY_KEY != 0).then(|| self.c.get())
    }

    /// Adds the status of the refusal to the answer beside a refused id.
    #[must_use]
    pub fn with_refusal(self, status: Status) -> Self {
        self.with_aux(status as u32)
    }

    /// Adds the present stock to the answer to a put that has named the stock of an existing
    /// product (for `Done` and `StockDiffers`).
    #[must_use]
    pub fn with_existing_stock(mut self, stock: u64, unlimited: bool, sealed: bool) -> Self {
        let unlimited = if unlimited { PRODUCT_UNLIMITED } else { 0 };
        let sealed = if sealed { PRODUCT_SEALED } else { 0 };
        self.b = U64::new(stock);
        self.c = U64::new(PRODUCT_EXISTED | unlimited | sealed);
        self
    }

    /// The stock that a put has not set, because the product existed. `None` if the put has created
    /// the product or has named no stock. Call it only for the answer to a put.
    pub fn existing_stock(&self) -> Option<ExistingStock> {
        let [_, stock, bits] = self.numbers();
        let has_stock = matches!(self.status(), Some(Status::Done | Status::StockDiffers));
        (has_stock && bits & PRODUCT_EXISTED != 0).then_some(ExistingStock {
            stock,
            unlimited: bits & PRODUCT_UNLIMITED != 0,
            sealed: bits & PRODUCT_SEALED != 0,
        })
    }

    /// Nothing was done, because a member of the cluster may run a release without this request.
    pub fn busy_until_upgrade() -> Self {
        Self::busy(UPGRADE_RETRY_MS).with_numbers(BUSY_NEEDS_UPGRADE, 0, 0)
    }

    /// Sluice no longer has this request, and has done nothing. It is a `Forbidden` with a = 1,
    /// because only this status ends a call of 0.1.3 at once, and keeps the doubt about its earlier
    /// attempts.
    pub fn retired_request() -> Self {
        Self::status_only(LedgerPosition::default(), Status::Forbidden).with_numbers(1, 0, 0)
    }

    /// Whether this is the answer of [`Answer::busy_until_upgrade`].
    pub fn needs_upgrade(&self) -> bool {
        self.status() == Some(Status::Busy) && self.a.get() == BUSY_NEEDS_UPGRADE
    }
}

impl std::fmt::Debug for Answer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.status() {
            Some(status) => write!(f, "{status:?}")?,
            None => write!(f, "Status({})", self.status)?,
        }
        if self.state() != ReservationState::None {
            write!(f, "/{:?}", self.state())?;
        }
        if self.flags[0] != 0 {
            write!(f, "/flags{}", self.flags[0])?;
        }
        if let Some(state) = self.payment_state() {
            write!(f, "/{state:?}")?;
        }
        let LedgerPosition { index, time_ms } = self.as_of();
        write!(f, "@{index}t{time_ms}(aux {} a {} b {} c {})", self.aux, self.a, self.b, self.c)
    }
}
