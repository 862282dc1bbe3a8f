//! A portion of a folded order, in the fields of a record.

use sluice_protocol::ReservationState;

use super::{IdUse, OutcomeRecord};

/// What a portion of a folded record knows besides its user, its product and its units.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FoldedPortion {
    /// The other portions of an order follow the first in its list.
    pub(crate) is_first: bool,
    pub(crate) is_component: bool,
    /// Whether its sold units are in the buyer total of its user.
    pub(crate) is_in_total: bool,
    /// Whether a later reservation has had the id of its order. Only the first portion says this.
    pub(crate) is_superseded: bool,
    /// The version of the order that was sold. 0 if it does not fit.
    pub(crate) version: u8,
}

impl OutcomeRecord {
    /// What remains of this confirmed portion of an order. The row has the order's id inverted.
    pub(crate) fn to_folded(self, order: u128, portion: FoldedPortion) -> Self {
        let mut row = self.with_sale_only(!order, ReservationState::Applied, IdUse::Folded);
        row.set_folded_portion(portion);
        row
    }

    /// The confirmed reservation that this folded order was, for a reply.
    pub(crate) fn to_sold(self, id: u128) -> Self {
        self.with_sale_only(id, ReservationState::Confirmed, IdUse::Reserve)
    }

    fn with_sale_only(self, id: u128, state: ReservationState, kind: IdUse) -> Self {
        let Self { next, prev, code, is_final, .. } = Self::default();
        Self { id, state: state as u8, kind: kind as u8, next, prev, code, is_final, ..self }
    }

    #[inline]
    pub(crate) fn is_folded(&self) -> bool {
        self.kind == IdUse::Folded as u8
    }

    /// The id of the order of a folded portion.
    pub(crate) fn folded_order_id(&self) -> u128 {
        !self.id
    }

    pub(crate) fn folded_portion(&self) -> FoldedPortion {
        let has = |bit: u8| self.code & bit != 0;
        FoldedPortion {
            is_first: has(1),
            is_component: has(2),
            is_in_total: has(4),
            is_superseded: has(8),
            version: self.is_final,
        }
    }

    pub(crate) fn set_folded_portion(&mut self, portion: FoldedPortion) {
        self.code = u8::from(portion.is_first)
            | u8::from(portion.is_component) << 1
            | u8::from(portion.is_in_total) << 2
            | u8::from(portion.is_superseded) << 3;
        self.is_final = portion.version;
    }

    /// The units of a folded order that have not come back.
    pub(crate) fn folded_sold_units(&self) -> u32 {
        self.quantity - self.detail
    }

    /// Whether a loaded folded order has only the fields of one.
    pub(crate) fn is_valid_folded(&self) -> bool {
        let rebuilt = self.to_folded(self.folded_order_id(), self.folded_portion());
        *self == Self { next: self.next, prev: self.prev, ..rebuilt }
            && self.quantity >= self.detail.max(1)
    }
}
