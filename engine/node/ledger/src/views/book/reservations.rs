//! The reply to a query for one id.

use sluice_protocol::limits::BASKET_LINES_MAX;
use sluice_protocol::response::{ReservationReply, ReservationView};
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{Answer, ProductId, ReservationId, ReservationState, Texts, UserId};

use super::OrderBook;
use crate::state::records::OutcomeRecord;
use crate::vocabulary::outcome::ToAnswer;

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

    fn state_and_view(&self, record: &OutcomeRecord) -> (ReservationState, ReservationView) {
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

    /// The reply to a query for an id.
    pub(crate) fn reservation_reply(&self, id: ReservationId) -> ReservationReply {
        self.named_reservation_reply(id, &[]).0
    }

    /// The reply to a query for an id that may come from a text, and the texts of the reply.
    pub(crate) fn named_reservation_reply(
        &self,
        id: ReservationId,
        text: &[u8],
    ) -> (ReservationReply, Texts) {
        let record =
            self.orders.find(id.0).filter(|_| !self.orders.belongs_to_other_text(id.0, text));

        let (mut reply, texts) = match (self.orders.newest_folded(id.0), record) {
            (Some(slot), _) if record.is_none() || self.orders.folded_order(id.0).is_some() => {
                let (reply, texts) = self.folded_reply_with_texts(slot, text);
                let mut fields = texts.fields();
                if let Some((_, name)) = fields.link().filter(|(link, _)| link.order() == id) {
                    fields.id = name;
                }
                (reply, fields.into())
            }
            (_, Some(slot)) => {
                let head = self.orders.get(slot).anchored_head().unwrap_or(slot);
                let texts =
                    TextFields { id: self.orders.texts().get(slot).id, ..self.record_texts(head) };
                (self.record_reply(self.orders.get(head)), texts.into())
            }
            (_, None) => {
                let unknown = self.unknown_id(id.0).to_answer(self.log.position());
                return ((unknown, None).into(), Texts::default());
            }
        };
        reply.record = ReservationView { id, ..reply.record.into() }.into();
        (reply, texts)
    }

    /// The ordered portions of a cart's last order, and of those that have replaced it. `key` is
    /// the id `NAME#1`. Only a cart without references can need its `text`.
    pub(crate) fn cart_replies(
        &self,
        key: ReservationId,
        text: &[u8],
    ) -> (Vec<ReservationReply>, TextList) {
        let mut texts = TextList::new();
        let last = self.orders.named_cart(key.0, text).ok().and_then(|cart| cart.last);
        let heads = last.iter().flat_map(|it| self.orders.orders_of_sale(it.head));
        let portions = heads.flat_map(|head| self.orders.order(head).ordered_portions());
        let rows = portions.take(BASKET_LINES_MAX).enumerate();
        let rows = rows.map(|(nth, it)| self.listed_reply(it.slot, |own| texts.set(nth, own)));
        (rows.collect(), texts)
    }

    /// The reply for one row of a lookup. `keep` gets its texts.
    pub(crate) fn listed_reply(
        &self,
        slot: u32,
        keep: impl FnOnce(TextFields<'_>),
    ) -> ReservationReply {
        if self.orders.portion(slot).is_folded() {
            let (reply, texts) = self.folded_reply_with_texts(slot, &[]);
            keep(texts.fields());
            return reply;
        }
        keep(self.record_texts(slot));
        self.record_reply(self.orders.get(slot))
    }

    pub(crate) fn record_reply(&self, record: &OutcomeRecord) -> ReservationReply {
        let (state, view) = self.state_and_view(record);
        let is_final = state == ReservationState::Expired && self.forbids_late_confirm(record);
        let mut found =
            Answer::reservation_found(self.log.position(), state).with_final_expiry(is_final);
        if state == ReservationState::Refused {
            found = found.with_refusal(record.refusal_status());
        }
        if state.took_nothing() {
            (self.doubt_about(record.id, state).add_to(found), Some(view)).into()
        } else {
            (found.with_returned(record.returned_units().into()), Some(view)).into()
        }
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
