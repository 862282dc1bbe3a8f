//! What a query shows of one record.

use sluice_protocol::response::ReservationView;
use sluice_protocol::text::TextFields;
use sluice_protocol::{ProductId, ReservationId, ReservationState, UserId};

use super::OrderBook;
use crate::state::records::OutcomeRecord;

impl<'p> OrderBook<'p> {
    /// Returns the outcome of an id. A hold whose deadline has passed is returned as expired. Its
    /// sequence is 0 until a sweep has created the expiry event. Restocks and write-offs are
    /// returned too, with user 0.
    pub(crate) fn reservation(
        &self,
        id: ReservationId,
    ) -> Option<(ReservationState, ReservationView)> {
        self.orders.find(id.0).map(|slot| self.state_and_view(self.orders.get(slot)))
    }

    pub(crate) fn state_and_view(
        &self,
        record: &OutcomeRecord,
    ) -> (ReservationState, ReservationView) {
        let state = record.state_at(self.log.cutoff_ms());
        let view = self.reservation_view(record);
        let ended = ReservationView { ended_ms: record.time_ms, ..view };
        let view = match state {
            ReservationState::Held => ReservationView { deadline_ms: record.time_ms, ..view },
            _ if record.has_state(state) => ended,
            _ => ReservationView { sequence: 0, ..ended },
        };
        (state, view)
    }

    /// The fields of a record except its times.
    fn reservation_view(&self, record: &OutcomeRecord) -> ReservationView {
        let (product, sequence) = match record.state() {
            ReservationState::Refused => (record.sequence, 0),
            ReservationState::Tombstone => (0, 0),
            _ => (self.stock.get(record.product).id, record.sequence),
        };
        ReservationView {
            id: ReservationId(record.id),
            product: ProductId(product),
            user: UserId(if record.has_buyer() { record.user } else { 0 }),
            quantity: record.quantity,
            reason: record.reason(),
            sequence,
            deadline_ms: 0,
            ended_ms: 0,
        }
    }

    /// The texts of an id, with the name of its product.
    pub(crate) fn reservation_texts(self, id: ReservationId) -> TextFields<'p> {
        self.orders.find(id.0).map_or(TextFields::NONE, |slot| self.record_texts(slot))
    }

    pub(crate) fn record_texts(self, slot: u32) -> TextFields<'p> {
        let record = self.orders.get(slot);
        let stored = self.orders.texts().get(slot).for_clients();
        match record.product_slot() {
            Some(product) => TextFields { product: self.stock.get(product).name(), ..stored },
            // A refusal has the number of its product, or else the unknown name.
            None if stored.product.is_empty() => {
                TextFields { product: self.stock.product_name(record.sequence.into()), ..stored }
            }
            None => stored,
        }
    }
}
