//! One row of the record table: an id with its outcome, the folded units of one buyer, or a portion
//! of a folded order.
//!
//! Deliberately not here: the table and its lists (`records::table`).

pub(super) mod folded;

use rkyv::{Archive, Deserialize, Serialize, rancor};
use sluice_protocol::basket::ReturnedUnits;
use sluice_protocol::limits::{HOLD_AGE_MS_MAX, RECORDS_MAX};
use sluice_protocol::{ReservationState, Status};

use crate::containers::NO_ROW;
use crate::vocabulary::command::ReserveCommand;

/// The bits of a record's byte `kind` beside its [`IdUse`]: see `orders` and `carried_carts`.
const IS_PORTION: u8 = 1 << 7;
const IS_ANCHOR: u8 = 1 << 6;
const CARRIES_CART: u8 = 1 << 5;
const USE_MASK: u8 = CARRIES_CART - 1;

/// The bit in the id of a buyer total that counts the units of a key.
const OF_KEY: u128 = 1 << 127;

/// The bit in the detail of a return whose request has named no portions.
const IS_WHOLE_RETURN: u32 = 4;

/// The bits beside the target: there is one, and too few units were free to reach it.
pub(crate) const HAS_TARGET: u64 = 1 << 63;
pub(crate) const IS_UNMET: u64 = 1 << 62;

/// What an id was used for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum IdUse {
    /// The id is a tombstone, or the row is free.
    None = 0,
    /// A reservation.
    Reserve = 1,
    /// A restock.
    Restock = 2,
    /// A write-off.
    WriteOff = 3,
    /// The row has no id. It counts the folded units that one user has of one product.
    BuyerTotal = 4,
    /// A count.
    Count = 5,
    /// A portion of a return.
    Return = 6,
    /// The row has no id. It is a portion of a folded order: see `folded`.
    Folded = 7,
    /// The row has no id. It has the revision of a cart: see `cart_row`.
    Cart = 8,
    /// A request to set the stock that has changed nothing: see `stock_target`.
    Stock = 9,
    /// The row has no id. It has a payment that has bought nothing: see `endings`.
    Refund = 10,
}

impl IdUse {
    const ALL: [Self; 11] = [
        Self::None,
        Self::Reserve,
        Self::Restock,
        Self::WriteOff,
        Self::BuyerTotal,
        Self::Count,
        Self::Return,
        Self::Folded,
        Self::Cart,
        Self::Stock,
        Self::Refund,
    ];

    /// The fewest units that a request of this kind may name.
    #[inline]
    pub(crate) fn quantity_min(self) -> u32 {
        u32::from(!matches!(self, Self::Count | Self::Return | Self::Stock))
    }

    /// Whether an executed request of this kind is forgotten after the retention time.
    pub(crate) fn is_short_lived(self) -> bool {
        matches!(self, Self::Count | Self::Stock)
    }

    #[inline]
    pub(crate) fn is_stock_change(self) -> bool {
        matches!(self, Self::Restock | Self::WriteOff | Self::Count | Self::Return | Self::Stock)
    }
}

/// The contents of a request with an id. A request with the same id and the same contents is a
/// retry.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct IdPayload {
    pub(crate) kind: IdUse,
    pub(crate) id: u128,
    pub(crate) product: u64,
    /// For a count, the moment in its request. For other changes of stock, 0 or their target.
    pub(crate) user: u64,
    pub(crate) quantity: u32,
}

impl From<&ReserveCommand> for IdPayload {
    #[inline]
    fn from(&ReserveCommand { id, product, user, quantity, .. }: &ReserveCommand) -> Self {
        Self { kind: IdUse::Reserve, id, product, user, quantity }
    }
}

/// An id and its outcome.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq)]
pub(crate) struct OutcomeRecord {
    pub(crate) id: u128,
    pub(crate) user: u64,
    /// The sequence of the event that led to the current state. Two kinds of rows have no event,
    /// and use this field for another value:
    ///
    /// - A refusal stores the id of the requested product. The field `product` can only refer to a
    ///   product that exists, but a refused request may name an unknown product.
    /// - A buyer total stores its number of units.
    pub(crate) sequence: u64,
    /// The deadline of a held or expired reservation. For a pinned refusal, the time at which it
    /// was pinned. For other records, the time at which they reached their state. Ledger time, in
    /// milliseconds. For a buyer total, the start of its last import, or 0.
    pub(crate) time_ms: u64,
    /// The product's slot: the number of its row in the table of products. [`NO_ROW`] for refusals,
    /// tombstones and free rows.
    pub(crate) product: u32,
    /// For a buyer total, those of its units that no unverified return may take: they have come
    /// back already, or have a folded record. For a key total, the end of its period in seconds.
    pub(crate) quantity: u32,
    /// An anchor is in no list, and stores the slot of its head here.
    pub(crate) next: u32,
    /// A hold with its own deadline is in no list, and stores [`NO_ROW`] minus its length here.
    pub(crate) prev: u32,
    /// For a cancellation, its reason code, which the shop defines. For a hold, how many of its
    /// units were set aside for its tier. For a paid order or a folded order, how many have come
    /// back. For a return, the detail of its event. For a buyer total, its imported units.
    /// Otherwise 0.
    detail: u32,
    state: u8,
    /// For a refusal, its status. For a reservation, the tier of its ticket. For a folded order,
    /// the bits of its `FoldedPortion`. Otherwise 0.
    code: u8,
    kind: u8,
    /// 1 if the hold cannot be confirmed after its expiry, or if a refusal is pinned. For a
    /// folded portion, the version of its order.
    pub(crate) is_final: u8,
}

const _: () = assert!(size_of::<OutcomeRecord>() == 64);

// No slot looks like the length of a hold. Refusals take half as many rows as other records.
const _: () = assert!(RECORDS_MAX + RECORDS_MAX.div_ceil(2) < NO_ROW - HOLD_AGE_MS_MAX);

impl Default for OutcomeRecord {
    /// A free row at the bottom of the stack of free rows.
    fn default() -> Self {
        Self {
            id: 0,
            user: 0,
            sequence: 0,
            time_ms: 0,
            product: NO_ROW,
            quantity: 0,
            next: NO_ROW,
            prev: NO_ROW,
            detail: 0,
            state: ReservationState::None as u8,
            code: 0,
            kind: IdUse::None as u8,
            is_final: 0,
        }
    }
}

impl OutcomeRecord {
    /// A record for this request. `product` is the slot of its product.
    #[inline]
    pub(crate) fn new(
        payload: &IdPayload,
        state: ReservationState,
        product: u32,
        sequence: u64,
        time_ms: u64,
    ) -> Self {
        Self {
            id: payload.id,
            user: payload.user,
            sequence,
            time_ms,
            product,
            quantity: payload.quantity,
            state: state as u8,
            kind: payload.kind as u8,
            ..Self::default()
        }
    }

    /// A record for a refused request.
    pub(crate) fn refusal(payload: &IdPayload, status: Status, time_ms: u64) -> Self {
        Self {
            code: status as u8,
            ..Self::new(payload, ReservationState::Refused, NO_ROW, payload.product, time_ms)
        }
    }

    /// A free row. `next` is the next row in the stack of free rows.
    pub(crate) fn free_row(next: u32) -> Self {
        Self { next, ..Self::default() }
    }

    /// A tombstone: the record of an id that was cancelled or resolved before its first use.
    pub(crate) fn tombstone(id: u128, time_ms: u64) -> Self {
        Self { id, time_ms, state: ReservationState::Tombstone as u8, ..Self::default() }
    }

    pub(crate) fn state(&self) -> ReservationState {
        ReservationState::from_byte(self.state)
            .expect("the state byte was checked when the record was loaded")
    }

    /// Sets the state of a reservation after its hold. `reason` is 0 unless it is cancelled.
    pub(crate) fn set_state(&mut self, state: ReservationState, reason: u32) {
        self.state = state as u8;
        self.detail = reason;
    }

    /// Records the tier of a new hold, and how many of its units were set aside for this tier.
    #[inline]
    pub(crate) fn with_tier(self, tier: u8, set_aside_units: u32) -> Self {
        Self { code: tier, detail: set_aside_units, ..self }
    }

    /// The tier of a reservation that was not refused. 0 = none.
    pub(crate) fn tier(&self) -> u8 {
        self.code
    }

    /// The units of a hold that were set aside for its tier. 0 in all other states.
    pub(crate) fn set_aside_units(&self) -> u32 {
        if self.has_state(ReservationState::Held) { self.detail } else { 0 }
    }

    /// The time from the start of a hold to its own deadline. `None` if the record is in a list.
    #[inline]
    pub(crate) fn own_length_ms(&self) -> Option<u32> {
        Some(NO_ROW - self.prev).filter(|length_ms| (1..=HOLD_AGE_MS_MAX).contains(length_ms))
    }

    /// Whether this is a reservation with a link to its order.
    #[inline]
    pub(crate) fn is_portion(&self) -> bool {
        self.kind & IS_PORTION != 0
    }

    /// Whether this is a portion or an anchor.
    #[inline]
    pub(crate) fn is_in_order(&self) -> bool {
        self.kind >= IS_ANCHOR
    }

    #[inline]
    pub(crate) fn mark_as_portion(&mut self) {
        self.kind |= IS_PORTION;
    }

    pub(crate) fn anchored_head(&self) -> Option<u32> {
        (self.kind & IS_ANCHOR != 0).then_some(self.next)
    }

    pub(crate) fn anchor_to(&mut self, head: u32) {
        self.kind |= IS_ANCHOR;
        self.next = head;
    }

    #[inline]
    pub(crate) fn returned_units(&self) -> u32 {
        if self.has_state(ReservationState::Confirmed) { self.detail } else { 0 }
    }

    /// The confirmed units that have not come back.
    #[inline]
    pub(crate) fn sold_units(&self) -> u32 {
        if self.has_state(ReservationState::Confirmed) { self.quantity - self.detail } else { 0 }
    }

    pub(crate) fn add_returned(&mut self, units: u32) {
        let sold = if self.is_folded() { self.folded_sold_units() } else { self.sold_units() };
        assert!(units <= sold, "no more comes back than was sold");
        self.detail += units;
    }

    pub(crate) fn with_return(self, units: ReturnedUnits, is_whole: bool) -> Self {
        Self { detail: units.detail() as u32 | if is_whole { IS_WHOLE_RETURN } else { 0 }, ..self }
    }

    /// The detail of the event of a return.
    pub(crate) fn return_detail(&self) -> u64 {
        (self.detail & !IS_WHOLE_RETURN).into()
    }

    /// The reason code of a cancellation. 0 in all other states.
    pub(crate) fn reason(&self) -> u32 {
        if self.has_state(ReservationState::Cancelled) { self.detail } else { 0 }
    }

    pub(crate) fn kind(&self) -> IdUse {
        *IdUse::ALL
            .get(usize::from(self.kind & USE_MASK))
            .expect("the kind byte was checked when the record was loaded")
    }

    /// The status of a refusal.
    pub(crate) fn refusal_status(&self) -> Status {
        Status::from_byte(self.code)
            .expect("the status byte was checked when the record was loaded")
    }

    pub(crate) fn has_state(&self, state: ReservationState) -> bool {
        self.state == state as u8
    }

    /// Whether this is a refusal that no cancel or resolve has pinned.
    pub(crate) fn is_evictable(&self) -> bool {
        self.has_state(ReservationState::Refused) && self.is_final == 0
    }

    /// Whether this is a tombstone, a pinned refusal or a cart without an order. They share
    /// one limit.
    #[inline]
    pub(crate) fn counts_as_tombstone(&self) -> bool {
        self.has_state(ReservationState::Tombstone)
            || (self.is_final == 1 && (self.has_state(ReservationState::Refused) || self.is_cart()))
    }

    /// A buyer total without units. `product` is the slot of the product.
    pub(crate) fn buyer_total(product: u32, user: u64) -> Self {
        let state = ReservationState::Applied as u8;
        let kind = IdUse::BuyerTotal as u8;
        let id = u128::from(product) << 64 | u128::from(user);
        Self { id, user, product, state, kind, ..Self::default() }
    }

    #[inline]
    pub(crate) fn is_buyer_total(&self) -> bool {
        self.kind == IdUse::BuyerTotal as u8
    }

    /// The total of a key, without units.
    pub(crate) fn key_total(product: u32, key: u64) -> Self {
        let total = Self::buyer_total(product, key);
        Self { id: total.id | OF_KEY, ..total }
    }

    pub(crate) fn is_key_total(&self) -> bool {
        self.is_buyer_total() && self.id & OF_KEY != 0
    }

    /// Whether the field `user` is a user, whose texts the row can have.
    #[inline]
    pub(crate) fn has_buyer(&self) -> bool {
        let kind = self.kind & USE_MASK;
        [IdUse::Reserve, IdUse::Return, IdUse::Folded].iter().any(|it| *it as u8 == kind)
    }

    /// Whether this is the outcome of an id.
    #[inline]
    pub(crate) fn has_id(&self) -> bool {
        !self.has_state(ReservationState::None)
            && !self.is_buyer_total()
            && !self.is_folded()
            && !self.is_cart()
            && !self.is_refund()
    }

    #[inline]
    pub(crate) fn is_refund(&self) -> bool {
        self.kind == IdUse::Refund as u8
    }

    #[inline]
    pub(crate) fn is_cart(&self) -> bool {
        self.kind == IdUse::Cart as u8
    }

    #[inline]
    pub(crate) fn carries_cart(&self) -> bool {
        self.kind & CARRIES_CART != 0
    }

    #[inline]
    pub(super) fn set_carries_cart(&mut self, carries: bool) {
        self.kind = self.kind & !CARRIES_CART | if carries { CARRIES_CART } else { 0 };
    }

    /// Whether this is the row of a cart, or carries one.
    #[inline]
    pub(super) fn has_cart(&self) -> bool {
        self.is_cart() || self.carries_cart()
    }

    /// The units of a buyer total that were bought in another system.
    pub(crate) fn imported_units(&self) -> u32 {
        self.detail
    }

    pub(crate) fn set_imported(&mut self, units: u32, started_ms: u64) {
        self.sequence = self.sequence - u64::from(self.detail) + u64::from(units);
        self.detail = units;
        self.time_ms = started_ms;
    }

    /// The units that count towards the limit of the user.
    pub(crate) fn user_units(&self) -> u64 {
        match self.state() {
            ReservationState::Held => self.quantity.into(),
            ReservationState::Confirmed => self.sold_units().into(),
            _ if self.is_buyer_total() => self.sequence,
            _ => 0,
        }
    }

    /// Whether this is a reservation that is held, or was.
    #[inline]
    pub(crate) fn has_taken_units(&self) -> bool {
        self.kind & USE_MASK == IdUse::Reserve as u8 && !self.has_state(ReservationState::Refused)
    }

    /// The slot of its product. A refusal and a tombstone have none.
    pub(crate) fn product_slot(&self) -> Option<u32> {
        Some(self.product).filter(|slot| *slot != NO_ROW)
    }

    /// The state, in which a hold is expired from its deadline on.
    pub(crate) fn state_at(&self, now_ms: u64) -> ReservationState {
        match self.state() {
            ReservationState::Held if self.time_ms <= now_ms => ReservationState::Expired,
            state => state,
        }
    }

    /// Whether the reservation is held and its deadline is later than `now_ms`.
    pub(crate) fn is_held_at(&self, now_ms: u64) -> bool {
        self.has_state(ReservationState::Held) && self.time_ms > now_ms
    }

    /// Whether fields that belong to one state are 0 in all other states.
    pub(crate) fn has_valid_fields(&self) -> bool {
        (self.code == 0
            || self.has_state(ReservationState::Refused)
            || self.kind() == IdUse::Reserve)
            && (self.detail == 0
                || self.has_state(ReservationState::Cancelled)
                || self.kind() == IdUse::Return
                || (matches!(self.state(), ReservationState::Held | ReservationState::Confirmed)
                    && self.detail <= self.quantity))
            && (self.kind <= USE_MASK || self.has_taken_units())
            && (self.is_final == 0
                || (self.is_final == 1
                    && (self.kind() == IdUse::Reserve
                        || self.has_state(ReservationState::Refused))))
    }

    /// Decodes an archived record. `None` if its state, kind or status is unknown.
    pub(crate) fn from_archived(row: &ArchivedOutcomeRecord) -> Option<Self> {
        let state = ReservationState::from_byte(row.state)?;
        IdUse::ALL.get(usize::from(row.kind & USE_MASK))?;
        if state == ReservationState::Refused {
            Status::from_byte(row.code)?;
        }
        rkyv::deserialize::<Self, rancor::Failure>(row).ok()
    }

    /// The stock that the request of this change of stock has named.
    pub(crate) fn stock_target(&self) -> Option<u64> {
        let is_change = matches!(self.kind(), IdUse::Restock | IdUse::WriteOff | IdUse::Stock);
        (is_change && self.user & HAS_TARGET != 0).then_some(self.user & !(HAS_TARGET | IS_UNMET))
    }
}
