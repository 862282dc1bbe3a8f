//! The answers to clients. This module also re-exports the statuses (`status.rs`) and the records
//! of queries (`response/record.rs`).
//!
//! Each item of a request gets exactly one [`Answer`]. It contains a status, the log index and
//! ledger time at which it was true, and the numbers `aux`, `a`, `b` and `c`. The status determines
//! what these numbers mean. Read them with the named methods, such as [`Answer::deadline_ms`] and
//! [`Answer::free`].

use zerocopy::little_endian::{U32, U64};
use zerocopy::{FromBytes, Immutable, KnownLayout, Unaligned};

mod details;
mod record;

pub use self::details::ExistingStock;
pub use self::record::{
    ProductRecord, ProductReply, ProductView, ReservationRecord, ReservationReply, ReservationView,
};
pub use crate::status::{RefusedField, ReservationState, Status};
use crate::wire_type::layouts;

/// The log index and the ledger time at which an answer was true.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct LedgerPosition {
    /// The log index.
    pub index: u64,
    /// Ledger time, in milliseconds since 1970.
    pub time_ms: u64,
}

layouts! {
    /// The answer to one item. Its status says what `aux`, `a`, `b` and `c` mean.
    pub struct Answer {
        /// The [`Status`].
        status: u8,
        /// The [`ReservationState`], if the status has one.
        state: u8,
        flags: [u8; 2] {
            /// The state is `Expired`, and no late confirm can succeed.
            const FLAG_FINAL_EXPIRY: u8 = 1;
            /// This item of a cart or of a return is a cause of its refusal.
            const FLAG_FAILED_LINE: u8 = 2;
            /// The answer is about a return, and the ledger has no record of its order.
            const FLAG_UNVERIFIED: u8 = 4;
            /// A buyer key has caused the refusal, and `c` has the bytes of its kind.
            const FLAG_BY_KEY: u8 = 8;
            /// A read has found an order that is folded.
            const FLAG_FOLDED: u8 = 16;
            /// Space was short, so an order with this id, or of this list, may have been forgotten
            /// before the end of its return period.
            const FLAG_FORGOTTEN_EARLY: u8 = 32;
            /// `aux` is 65,536 times the number of a cart's order plus its version, and `c` is the
            /// revision of the cart.
            const FLAG_CART: u8 = 64;
            /// With `NotOpen`, the sale is paused. With `LimitReached`, the numbers count unpaid
            /// holds. With a product or its refused return, it is a capacity. With `IdConflict`,
            /// `a` is the tag of a cart. With a repeated sale, its payment has failed. With a held
            /// cart, its reference has the short text.
            const FLAG_OF_DROP: u8 = 128;
            /// In the answer to HoldPurchase, `c` is the end of the cart's turn, and no revision.
            const FLAG_TURN: u16 = 256;
            /// With `Insufficient` for a purchase, these three bits say what binds.
            const BINDING_BITS: u16 = 3584;
            /// The answer is about the list in which carts wait.
            const FLAG_LIST: u16 = 4096;
            /// Beside an item of a purchase, these three bits are the state of its payment.
            const PAYMENT_BITS: u16 = 57344;
        },
        aux: U32,
        /// The answer is true at this log index. 0 if it says nothing about the ledger.
        index: U64,
        /// The ledger time at this index, or 0.
        time_ms: U64,
        a: U64,
        b: U64,
        c: U64,
    }
}

impl Answer {
    pub(crate) fn new(status: Status, at: LedgerPosition) -> Self {
        Self {
            status: status as u8,
            state: ReservationState::None as u8,
            flags: [0; 2],
            aux: U32::ZERO,
            index: U64::new(at.index),
            time_ms: U64::new(at.time_ms),
            a: U64::ZERO,
            b: U64::ZERO,
            c: U64::ZERO,
        }
    }

    pub(crate) fn with_state(mut self, state: ReservationState) -> Self {
        self.state = state as u8;
        self
    }

    pub(crate) fn with_aux(mut self, aux: u32) -> Self {
        self.aux = U32::new(aux);
        self
    }

    pub(crate) fn aux(&self) -> u32 {
        self.aux.get()
    }

    pub(crate) fn with_numbers(mut self, a: u64, b: u64, c: u64) -> Self {
        (self.a, self.b, self.c) = (U64::new(a), U64::new(b), U64::new(c));
        self
    }

    /// The units were reserved and are held until `deadline_ms`.
    pub fn reserved(at: LedgerPosition, sequence: u64, deadline_ms: u64) -> Self {
        Self::new(Status::Reserved, at).with_state(ReservationState::Held).with_numbers(
            sequence,
            deadline_ms,
            0,
        )
    }

    /// This request has confirmed the reservation.
    pub fn confirmed(at: LedgerPosition, sequence: u64) -> Self {
        Self::new(Status::Confirmed, at)
            .with_state(ReservationState::Confirmed)
            .with_numbers(sequence, 0, 0)
    }

    /// This request has cancelled the reservation.
    pub fn cancelled(at: LedgerPosition, sequence: u64) -> Self {
        Self::new(Status::Cancelled, at)
            .with_state(ReservationState::Cancelled)
            .with_numbers(sequence, 0, 0)
    }

    /// The hold expired before the confirm, and a late confirm was not possible.
    pub fn expired(at: LedgerPosition, sequence: u64) -> Self {
        Self::new(Status::Expired, at)
            .with_state(ReservationState::Expired)
            .with_numbers(sequence, 0, 0)
    }

    /// An earlier request with this id had the outcome `state`. `deadline_ms` is 0 unless the
    /// reservation is held.
    pub fn already(
        at: LedgerPosition,
        state: ReservationState,
        sequence: u64,
        deadline_ms: u64,
    ) -> Self {
        Self::new(Status::Already, at).with_state(state).with_numbers(sequence, deadline_ms, 0)
    }

    /// An earlier request with this id was refused with `status`.
    pub fn already_refused(at: LedgerPosition, status: Status) -> Self {
        Self::new(Status::Already, at).with_state(ReservationState::Refused).with_aux(status as u32)
    }

    /// The id is a tombstone: no reservation can use it.
    pub fn tombstone(at: LedgerPosition) -> Self {
        Self::new(Status::Tombstone, at).with_state(ReservationState::Tombstone)
    }

    /// Adds the id horizon to this answer: the ledger remembers all ids that are newer than
    /// `time_ms`. Clients read it with [`Answer::remembers_from_ms`].
    pub fn with_id_horizon(mut self, time_ms: u64) -> Self {
        self.c = U64::new(time_ms);
        self
    }

    /// The product cannot be retired yet. `group` is the id of a consumer group that has not
    /// acknowledged the product's last event, `last_sequence`. It is 0 if there is no such group.
    pub fn in_use(at: LedgerPosition, held: u64, last_sequence: u64, group: u32) -> Self {
        Self::new(Status::InUse, at).with_numbers(held, last_sequence, group.into())
    }

    /// The answer to RaiseLimits: the number of records, and the limits that are now in effect.
    pub fn limits(at: LedgerPosition, records: u32, records_max: u32, retention_ms: u64) -> Self {
        Self::new(Status::Done, at).with_numbers(records.into(), records_max.into(), retention_ms)
    }

    /// The request succeeded. `sequence` is the sequence of the event that reports the change, or 0
    /// if nothing changed.
    pub fn done(at: LedgerPosition, sequence: u64) -> Self {
        Self::new(Status::Done, at).with_numbers(sequence, 0, 0)
    }

    /// The query found the reservation in this state.
    pub fn reservation_found(at: LedgerPosition, state: ReservationState) -> Self {
        Self::new(Status::Done, at).with_state(state)
    }

    /// Not enough units are free.
    pub fn insufficient(at: LedgerPosition, free: u64, held: u64, earliest_return_ms: u64) -> Self {
        Self::new(Status::Insufficient, at).with_numbers(free, held, earliest_return_ms)
    }

    /// No units are free, and none will ever become free.
    pub fn sold_out(at: LedgerPosition) -> Self {
        Self::new(Status::SoldOut, at)
    }

    /// The user would have more units than `limit`. `user_units` is the number of units that the
    /// user already has.
    pub fn limit_reached(at: LedgerPosition, limit: u32, user_units: u64) -> Self {
        Self::new(Status::LimitReached, at).with_numbers(u64::from(limit), user_units, 0)
    }

    /// The sale is not open yet.
    pub fn not_open(at: LedgerPosition, opens_ms: u64) -> Self {
        Self::new(Status::NotOpen, at).with_numbers(
            opens_ms,
            opens_ms.saturating_sub(at.time_ms),
            0,
        )
    }

    /// The product closed at `closes_ms`.
    pub fn closed(at: LedgerPosition, closes_ms: u64) -> Self {
        Self::new(Status::Closed, at).with_numbers(closes_ms, 0, 0)
    }

    /// An answer without numbers, such as an unknown product, an unknown reservation, an id
    /// conflict or a sealed product.
    pub fn status_only(at: LedgerPosition, status: Status) -> Self {
        Self::new(status, at)
    }

    /// The product exists, but was created with another stock than that in the request.
    pub fn stock_differs(at: LedgerPosition, stock_at_creation: u64) -> Self {
        Self::new(Status::StockDiffers, at).with_numbers(stock_at_creation, 0, 0)
    }

    /// The reservation is confirmed and cannot be cancelled.
    pub fn already_confirmed(at: LedgerPosition, sequence: u64) -> Self {
        Self::new(Status::AlreadyConfirmed, at)
            .with_state(ReservationState::Confirmed)
            .with_numbers(sequence, 0, 0)
    }

    /// The value of a field is not between `low` and `high`.
    pub fn invalid(
        at: LedgerPosition,
        field: RefusedField,
        value: u64,
        low: u64,
        high: u64,
    ) -> Self {
        Self::new(Status::Invalid, at).with_aux(field as u32).with_numbers(value, low, high)
    }

    /// The hold can last only until `latest_ms`, and keeps its deadline.
    pub fn too_long(at: LedgerPosition, wanted_ms: u64, deadline_ms: u64, latest_ms: u64) -> Self {
        Self::invalid(at, RefusedField::HoldMs, wanted_ms, deadline_ms, latest_ms)
            .with_state(ReservationState::Held)
    }

    /// A table of the ledger is full.
    pub fn full(at: LedgerPosition, retry_after_ms: u32) -> Self {
        Self::new(Status::Full, at).with_aux(retry_after_ms)
    }

    /// The delivery failed too often, and the event became a dead letter.
    pub fn parked(at: LedgerPosition, attempts: u32) -> Self {
        Self::new(Status::Parked, at).with_numbers(u64::from(attempts), 0, 0)
    }

    /// The answer to PutGroup, SeekGroup and Join. After a Join, `epoch_or_cursor` is the epoch of
    /// the group, and `partitions` is the bit mask of the member's partitions. Otherwise
    /// `epoch_or_cursor` is the sequence up to which the group has acknowledged all events.
    pub fn group_info(
        at: LedgerPosition,
        group: u32,
        epoch_or_cursor: u64,
        partitions: u64,
    ) -> Self {
        Self::new(Status::Done, at).with_numbers(u64::from(group), epoch_or_cursor, partitions)
    }

    /// The delivery failed, and the member must process the event again. `attempts` is the number
    /// of failed deliveries, and `retry_at_ms` is the ledger time of the next attempt.
    pub fn retried(at: LedgerPosition, attempts: u32, retry_at_ms: u64) -> Self {
        Self::new(Status::Done, at).with_numbers(u64::from(attempts), retry_at_ms, 0)
    }

    /// The sender is not a member of the group, or does not own the partitions in the request.
    /// `epoch` is the epoch of the group, and `partitions` is the bit mask of the partitions that
    /// the sender owns.
    pub fn not_member(at: LedgerPosition, epoch: u64, partitions: u64) -> Self {
        Self::new(Status::NotMember, at).with_numbers(epoch, partitions, 0)
    }

    /// Some requested events are no longer stored. `first` is the sequence of the first event that
    /// is still stored.
    pub fn gap(at: LedgerPosition, first: u64) -> Self {
        Self::new(Status::Gap, at).with_numbers(first, 0, 0)
    }

    /// The answer to Fetch and QueryStream. It contains three sequences. `last` is the sequence of
    /// the last event in the stream. The meaning of `a` and `c` depends on the request:
    ///
    /// - Fetch: `a` is the last scanned sequence, and `c` is the first stored sequence.
    /// - QueryStream: `a` is the first stored sequence, and `c` is the sequence of the first event
    ///   at or after the requested time.
    pub fn delivery(at: LedgerPosition, a: u64, last: u64, c: u64) -> Self {
        Self::new(Status::Done, at).with_numbers(a, last, c)
    }

    /// The answer to QueryQueuePosition, which asks for the position of one event. `events_before`
    /// is the number of events that the group must process before this event. `wait_ms` is the
    /// estimated time until the group processes this event, in milliseconds, or 0 if it is unknown.
    /// `cursor` is the sequence up to which the partition is acknowledged.
    pub fn queue_position(
        at: LedgerPosition,
        events_before: u64,
        wait_ms: u64,
        cursor: u64,
    ) -> Self {
        Self::new(Status::Done, at).with_numbers(events_before, wait_ms, cursor)
    }

    /// Nothing was done, because a consumer group lags too much. The server does not store the
    /// request, so the client must send it again later.
    pub fn queueing() -> Self {
        Self::new(Status::Queueing, LedgerPosition::default())
    }

    /// Returns the numbers `a`, `b` and `c`. The status determines their meaning.
    pub fn numbers(&self) -> [u64; 3] {
        [self.a.get(), self.b.get(), self.c.get()]
    }

    /// Nothing was done, and the answer says nothing about the stock.
    pub fn busy(retry_after_ms: u32) -> Self {
        Self::new(Status::Busy, LedgerPosition::default()).with_aux(retry_after_ms)
    }

    /// Nothing was done, because this node is not the leader. `leader` is the node id of the
    /// leader, or 0 if it is unknown.
    pub fn not_leader(leader: u64) -> Self {
        Self::new(Status::NotLeader, LedgerPosition::default()).with_numbers(leader, 0, 0)
    }

    /// The outcome is unknown: the request may have been executed, or may still be.
    pub fn outcome_unknown() -> Self {
        Self::new(Status::OutcomeUnknown, LedgerPosition::default())
    }

    /// Returns the status, or `None` if this version does not know it.
    pub fn status(&self) -> Option<Status> {
        Status::from_byte(self.status)
    }

    /// Returns the state of the reservation. Returns [`ReservationState::None`] if the status has
    /// no state, or if this version does not know it.
    pub fn state(&self) -> ReservationState {
        ReservationState::from_byte(self.state).unwrap_or(ReservationState::None)
    }

    /// Returns the number of the status, even if this version does not know it.
    pub fn status_byte(&self) -> u8 {
        self.status
    }

    /// Returns the log index and the ledger time at which the answer was true.
    pub fn as_of(&self) -> LedgerPosition {
        LedgerPosition { index: self.index.get(), time_ms: self.time_ms.get() }
    }

    /// Returns this answer for another position. One that says nothing about the ledger has none.
    #[doc(hidden)]
    #[must_use]
    pub fn with_position(self, at: LedgerPosition) -> Self {
        if self.index.get() == 0 {
            return self;
        }
        Self { index: at.index.into(), time_ms: at.time_ms.into(), ..self }
    }

    /// The sequence of the event that led to the outcome (for `Reserved`, `Confirmed`, `Cancelled`,
    /// `Expired`, `Already`, `Done` and `AlreadyConfirmed`).
    pub fn sequence(&self) -> u64 {
        self.a.get()
    }

    /// The deadline of the hold in ledger time, in milliseconds since 1970 (for `Reserved`, and for
    /// `Already` if the reservation is held).
    pub fn deadline_ms(&self) -> u64 {
        self.b.get()
    }

    /// The number of free units that the user may take (for `Insufficient`).
    pub fn free(&self) -> u64 {
        self.a.get()
    }

    /// The number of units that are held, or set aside for other tiers (for `Insufficient`).
    pub fn held(&self) -> u64 {
        self.b.get()
    }

    /// The earliest time at which a hold can end, in ledger time, in milliseconds since 1970 (for
    /// `Insufficient`). 0 = no units are held.
    pub fn earliest_return_ms(&self) -> u64 {
        self.c.get()
    }

    /// When the product opens in ledger time, in milliseconds since 1970 (for `NotOpen`).
    pub fn opens_ms(&self) -> u64 {
        self.a.get()
    }

    /// The time from the answer's ledger time until the product opens, in milliseconds (for
    /// `NotOpen`).
    pub fn opens_in_ms(&self) -> u64 {
        self.b.get()
    }

    /// When the product closed in ledger time, in milliseconds since 1970 (for `Closed`).
    pub fn closes_ms(&self) -> u64 {
        self.a.get()
    }

    /// The limit of units for each user (for `LimitReached`).
    pub fn limit(&self) -> u64 {
        self.a.get() & u64::from(u32::MAX)
    }

    /// The number of units that the user has (for `LimitReached`).
    pub fn user_units(&self) -> u64 {
        self.b.get()
    }

    /// The stock with which the product was created (for `StockDiffers`).
    pub fn stock_at_creation(&self) -> u64 {
        self.a.get()
    }

    /// The id horizon, in milliseconds since 1970: the ledger remembers all ids from this time on.
    /// If the id is older, it may have had an outcome that the ledger has forgotten. 0 if the
    /// answer has no such doubt.
    pub fn remembers_from_ms(&self) -> u64 {
        let is_unknown = matches!(self.status(), Some(Status::TooOld | Status::UnknownReservation));
        if is_unknown || self.state().took_nothing() { self.c.get() } else { 0 }
    }

    /// The node id of the leader (for `NotLeader`). 0 = unknown.
    pub fn leader(&self) -> u64 {
        self.a.get()
    }

    /// How long the client should wait before it tries again, in milliseconds (for `Busy`,
    /// `Full` and `Limited`).
    pub fn retry_after_ms(&self) -> u32 {
        self.aux.get()
    }

    /// The status with which the id was refused earlier (for the state `Refused`).
    pub fn refused_with(&self) -> Option<Status> {
        u8::try_from(self.aux.get()).ok().and_then(Status::from_byte)
    }

    /// Returns the invalid field, its value, and the lowest and highest allowed values (for
    /// `Invalid`).
    pub fn refused_field(&self) -> Option<(RefusedField, u64, u64, u64)> {
        let field = u8::try_from(self.aux.get()).ok().and_then(RefusedField::from_byte)?;
        Some((field, self.a.get(), self.b.get(), self.c.get()))
    }
}

const _: () = assert!(size_of::<Answer>() == 48);

/// Reads the items of a reply frame without a copy. The kind of the frame determines the type:
/// [`Answer`], [`ReservationReply`] or [`ProductReply`]. Returns `None` if the body is not a whole
/// number of items.
pub fn parse_items<T: FromBytes + KnownLayout + Immutable + Unaligned>(
    body: &[u8],
) -> Option<&[T]> {
    <[T]>::ref_from_bytes(body).ok()
}
