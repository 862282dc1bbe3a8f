//! The effects of applying an entry: answers, events, and returned units.
//!
//! A replica publishes the effects and answers its clients. A checker needs only the new state. So
//! the ledger passes the effects to an implementation of [`EffectSink`]. An effect that the
//! implementation ignores costs nothing.

use sluice_protocol::basket::ReturnedUnits;
use sluice_protocol::event::{Event, EventKind, EventRecord, FORGETTING_BIT};
use sluice_protocol::replacement::ReplacementKind;
use sluice_protocol::staff::VisitStep;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ProductId, ReservationId, UserId};

use crate::vocabulary::command::ArchivedHandedRefusals;

/// Receives the effects of an entry, in the order of its commands.
pub trait EffectSink {
    /// Reports the answer to the next command. Called exactly once for each item of each command
    /// batch.
    fn on_answer(&mut self, answer: Answer);

    /// Reports the id of the order that the next answer is about. Only a sold payment has one.
    fn on_answer_text(&mut self, _: &[u8]) {}

    /// Reports the round of the item that the next answer is about, if a purchase holds it in one.
    fn on_answer_round(&mut self, _: &[u8]) {}

    /// Reports a committed change of a product or a reservation. Sequences start at 1 and have no
    /// gaps during the life of the cluster.
    fn on_event(&mut self, event: LedgerEvent);

    /// Reports the texts of the last event, if it has any.
    fn on_event_texts(&mut self, _: TextFields<'_>) {}

    /// Reports that the free units of a product grew (positive) or shrank (negative), so that the
    /// replica can update the tokens of the gate. It is not called in two cases:
    ///
    /// - Reserve and write-off commands that were answered with `Reserved` or `Done`. The replica
    ///   updates the tokens when it receives the answer. Components and baskets are reported.
    /// - The initial stock of a new product. The gate gets these tokens together with the product.
    fn on_available_change(&mut self, product: ProductId, units: i64);

    /// Tells a checker whether the user now has units of the product.
    fn on_buyer(&mut self, _: ProductId, _: UserId, _has_units: bool) {}

    /// Tells a checker that the ledger now remembers an outcome for the id, or forgets it.
    fn on_known_id(&mut self, _: ReservationId, _is_known: bool) {}

    /// Reports the id horizon: the ledger may have forgotten ids that were created before this
    /// time. It is called before such an id leaves the id table.
    fn on_id_horizon(&mut self, _time_ms: u64) {}

    /// Reports that the ban of a user may have been added, changed or deleted.
    fn on_ban_change(&mut self, _: UserId) {}

    /// Tells support what a user has done in a line. The ledger does not store this.
    fn on_visit(&mut self, _: UserId, _: LineVisit) {}

    /// Tells support that a confirm has not sold the order of this user, with its first product.
    fn on_refused_payment(&mut self, _: UserId, _: ProductId, _: &Answer) {}

    /// Reports a value that comes from a secret, decides something, and reveals no secret: the key
    /// of a draw that has taken place, or the hash of a user in an estimate. A replay without the
    /// secrets puts the value of the first run in its place.
    fn on_disclosure(&mut self, _value: &mut [u8]) {}

    /// Reports refusals that a leader has handed over. The ledger does not store them.
    fn on_hand_over(&mut self, _: &ArchivedHandedRefusals) {}
}

/// Ignores all effects. Used by checkers and tests that only need the state.
#[derive(Clone, Copy, Debug, Default)]
pub struct DiscardEffects;

impl EffectSink for DiscardEffects {
    fn on_answer(&mut self, _: Answer) {}
    fn on_event(&mut self, _: LedgerEvent) {}
    fn on_available_change(&mut self, _: ProductId, _: i64) {}
}

/// One step of a user in a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LineVisit {
    /// The id of the sale.
    pub sale: u64,
    /// The id of the line.
    pub line_id: u64,
    /// What has happened.
    pub step: VisitStep,
    /// Its meaning depends on the step.
    pub number: u64,
    /// The tier of a new place. Otherwise 0.
    pub tier: u8,
    /// When it has happened, in ledger time.
    pub time_ms: u64,
}

/// A committed change, as it appears in the event stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LedgerEvent {
    /// The sequence of the event: 1, 2, 3, … without gaps during the life of the cluster.
    pub sequence: u64,
    /// The log index of the entry that caused the event.
    pub index: u64,
    /// The ledger time, in milliseconds since 1970.
    pub time_ms: u64,
    /// The kind of the change.
    pub change: LedgerChange,
    /// The product.
    pub product: ProductId,
    /// The user, or 0 if none is involved.
    pub user: UserId,
    /// The number of units, or 0 for changes of terms and seals.
    pub quantity: u64,
    /// The id of the reservation, restock or write-off. 0 for puts and seals.
    pub id: ReservationId,
}

/// The kind of a change, with its details.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LedgerChange {
    /// Units were reserved: free → held.
    Reserved {
        /// The deadline of the hold, in ledger milliseconds.
        deadline_ms: u64,
    },
    /// A reservation was confirmed: held → sold. If its hold had already expired: free → sold.
    Confirmed,
    /// A reservation was cancelled: held → free.
    Cancelled {
        /// The reason code, which the shop defines.
        reason: u32,
    },
    /// A hold ended because its deadline has passed: held → free.
    Expired,
    /// Stock and free units grew. This also covers the creation of a product with stock.
    Restocked,
    /// Stock and free units shrank.
    WrittenOff,
    /// The product was created, its terms or tiers changed, or it joined or left a sale.
    TermsChanged,
    /// The product was sealed.
    Sealed,
    /// The product was retired.
    Retired,
    /// A user has joined the early list of a line, or a waiting cart has taken a step.
    Joined {
        /// The id of the line, or the detail of the step.
        line_id: u64,
    },
    /// A hold has got a later deadline.
    Extended {
        /// The new deadline, in ledger milliseconds.
        deadline_ms: u64,
    },
    /// A count has set the unsold units. The event has the shortfall in the place of a user.
    Counted {
        /// When the units were counted, in ledger milliseconds.
        moment_ms: u64,
    },
    /// Sold units have come back: sold and stock shrank.
    Returned(ReturnedUnits),
    /// The new order of an exchange or a transfer was confirmed: held → sold.
    ConfirmedAs(ReplacementKind),
    /// A customer was forgotten.
    Forgotten {
        /// The id of the newest consumer group.
        last_group: u32,
    },
}

impl From<LedgerEvent> for EventRecord {
    #[inline]
    fn from(event: LedgerEvent) -> Self {
        let (kind, detail) = match event.change {
            LedgerChange::Reserved { deadline_ms } => (EventKind::Reserved, deadline_ms),
            LedgerChange::Confirmed => (EventKind::Confirmed, 0),
            LedgerChange::ConfirmedAs(kind) => (EventKind::Confirmed, kind.detail()),
            LedgerChange::Cancelled { reason } => (EventKind::Cancelled, u64::from(reason)),
            LedgerChange::Expired => (EventKind::Expired, 0),
            LedgerChange::Restocked => (EventKind::Restocked, 0),
            LedgerChange::WrittenOff => (EventKind::WrittenOff, 0),
            LedgerChange::TermsChanged => (EventKind::TermsChanged, 0),
            LedgerChange::Forgotten { last_group } => {
                (EventKind::TermsChanged, FORGETTING_BIT | u64::from(last_group))
            }
            LedgerChange::Sealed => (EventKind::Sealed, 0),
            LedgerChange::Retired => (EventKind::Retired, 0),
            LedgerChange::Joined { line_id } => (EventKind::Joined, line_id),
            LedgerChange::Extended { deadline_ms } => (EventKind::Extended, deadline_ms),
            LedgerChange::Counted { moment_ms } => (EventKind::Counted, moment_ms),
            LedgerChange::Returned(units) => (EventKind::Returned, units.detail()),
        };
        Self::from(Event {
            sequence: event.sequence,
            index: event.index,
            time_ms: event.time_ms,
            kind,
            product: event.product,
            user: event.user,
            quantity: event.quantity,
            id: event.id,
            detail,
        })
    }
}
