//! What the model stores about an id.

use sluice_protocol::response::{LedgerPosition, ReservationView};
use sluice_protocol::{Answer, ProductId, ReservationId, ReservationState, Status, UserId};

use super::order_record::ModelLink;
use super::payments::PaymentNotes;
use super::stored_texts::StoredTexts;

/// The hold time, which is `u32::MAX` if a request has chosen the deadline. Then the sequence of
/// the reserve, and the order of arrival, because all holds from a shop's list have one sequence.
pub(super) type ExpiryOrder = (u32, u64, u32);

/// The kind of request that an id belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RecordKind {
    /// A reservation.
    Reservation,
    /// A restock.
    Restock,
    /// A write-off.
    WriteOff,
    /// A count.
    Count,
    /// A request to set the stock that has changed nothing.
    Stock,
    /// A line of a return.
    Return,
    /// A cancel or resolve request that came before any other request with this id.
    Tombstone,
}

impl RecordKind {
    /// Whether such a request may have no units, and is forgotten like an ended hold.
    pub(super) fn names_a_total(self) -> bool {
        matches!(self, Self::Count | Self::Stock)
    }
}

/// The outcome of an id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ModelRecord {
    /// The kind of request.
    pub kind: RecordKind,
    /// The product.
    pub product: u64,
    /// The user. For a count, the moment in its request. For a set stock, see `stock_targets`.
    pub user: u64,
    /// The number of units.
    pub quantity: u32,
    /// The state. It remains `Held` until a due hold is swept.
    pub state: ReservationState,
    /// The reason of a cancellation.
    pub reason: u32,
    /// The sequence of the event that led to this state.
    pub sequence: u64,
    /// The deadline of the hold, also after it has ended.
    pub deadline_ms: u64,
    /// When the hold began.
    pub began_ms: u64,
    /// The time at which the current state began, unless it is `Held`.
    pub ended_ms: u64,
    /// Whether the reservation can never be confirmed after its expiry, or a refusal is pinned.
    pub is_final: bool,
    /// The status with which the request was refused.
    pub refused_with: Option<Status>,
    /// The position in the order in which outcomes are forgotten. 0 if the record is not in this
    /// order.
    pub retention_position: u64,
    /// Determines the order of holds with the same deadline.
    pub expiry_order: ExpiryOrder,
    /// The tier that the ticket has named. 0 = none.
    pub tier: u8,
    /// The number of units that the hold has taken from those set aside for its tier.
    pub set_aside_units: u64,
    /// The texts of the request. Only a reservation that has taken units keeps its note.
    pub texts: StoredTexts,
    pub(super) link: Option<ModelLink>,
    /// In a drop, its position among the lines of all rounds.
    pub(super) round_line: Option<usize>,
    /// If this id is that of a changed order, its current version.
    pub(super) changed_to: Option<u16>,
    /// The units of a confirmed line that have come back.
    pub(super) returned: u32,
    /// Whether a return has named no lines, has written its units off, and has kept the limit.
    pub(super) return_terms: [bool; 3],
    /// Whether the order of a return was forgotten.
    pub(super) is_unverified: bool,
    pub(super) notes: PaymentNotes,
}

impl ModelRecord {
    /// The order to which the record of this id belongs.
    pub(super) fn order(&self, id: u128) -> u128 {
        self.link.map_or(id, |link| link.order)
    }

    pub(super) fn version(&self) -> u16 {
        self.link.map_or(1, |link| link.version)
    }

    pub(super) fn is_drawn(&self) -> bool {
        self.link.is_some_and(|link| link.is_drawn)
    }

    /// Whether it is or was a hold.
    pub(super) fn has_taken_units(&self) -> bool {
        self.kind == RecordKind::Reservation && !self.state.took_nothing()
    }

    /// The confirmed units that have not come back.
    pub(super) fn sold(&self) -> u32 {
        if self.state == ReservationState::Confirmed { self.quantity - self.returned } else { 0 }
    }

    /// Whether the deadline of the hold has passed, swept or not.
    pub fn is_due(&self, now_ms: u64) -> bool {
        self.state == ReservationState::Held && self.deadline_ms <= now_ms
    }

    /// The answer to a repeated request, without a doubt about its id.
    /// `is_retired` says whether its product is retired, or has other draws now.
    pub(super) fn outcome(&self, at: LedgerPosition, is_retired: bool) -> Answer {
        match (self.state, self.refused_with) {
            (ReservationState::Tombstone, _) => Answer::tombstone(at),
            (_, Some(status)) => Answer::already_refused(at, status),
            (ReservationState::Held, _) => {
                Answer::already(at, self.state, self.sequence, self.deadline_ms)
            }
            (state, _) => Answer::already(at, state, self.sequence, 0)
                .with_final_expiry(self.is_final || is_retired),
        }
    }

    /// The state and the fields that a read returns at this time.
    pub fn view(&self, id: u128, now_ms: u64) -> (ReservationState, ReservationView) {
        let is_due = self.is_due(now_ms);
        let is_held = self.state == ReservationState::Held && !is_due;
        let has_user = matches!(self.kind, RecordKind::Reservation | RecordKind::Return);
        let view = ReservationView {
            id: ReservationId(id),
            product: ProductId(self.product),
            user: UserId(if has_user { self.user } else { 0 }),
            quantity: self.quantity,
            reason: self.reason,
            sequence: if is_due { 0 } else { self.sequence },
            deadline_ms: if is_held { self.deadline_ms } else { 0 },
            ended_ms: match (is_held, is_due) {
                (true, _) => 0,
                (_, true) => self.deadline_ms,
                _ => self.ended_ms,
            },
        };
        (if is_due { ReservationState::Expired } else { self.state }, view)
    }
}
