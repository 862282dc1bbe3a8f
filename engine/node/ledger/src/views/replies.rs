//! The rows with which queries and lookups show an id, an order or a cart.

use sluice_protocol::limits::BASKET_LINES_MAX;
use sluice_protocol::response::{ReservationReply, ReservationView};
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{Answer, ReservationId, ReservationState, Texts};

use crate::borrower::borrower;
use crate::state::records::OutcomeRecord;
use crate::views::book::OrderBook;
use crate::views::purchase::Purchase;
use crate::vocabulary::outcome::ToAnswer;

borrower! {
    /// Shows records with the state of their payments.
    Replies as replies reads [log, stock, orders, deadlines, sales, drops, limits]
        calls [OrderBook]
}

impl Replies<'_> {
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
                let texts = TextFields {
                    id: self.orders.texts().get(slot).id,
                    ..self.book().record_texts(head)
                };
                (self.record_reply(head, self.orders.get(head)), texts.into())
            }
            (_, None) => {
                let unknown = self.book().unknown_id(id.0).to_answer(self.log.position());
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
        keep(self.book().record_texts(slot));
        self.record_reply(slot, self.orders.get(slot))
    }

    /// `record` is the one in this slot, or what it was before it was folded.
    fn record_reply(&self, slot: u32, record: &OutcomeRecord) -> ReservationReply {
        let (state, view) = self.book().state_and_view(record);
        let is_final =
            state == ReservationState::Expired && self.book().forbids_late_confirm(record);
        let mut found =
            Answer::reservation_found(self.log.position(), state).with_final_expiry(is_final);
        if state == ReservationState::Refused {
            found = found.with_refusal(record.refusal_status());
        }
        if state.took_nothing() {
            (self.book().doubt_about(record.id, state).add_to(found), Some(view)).into()
        } else {
            let found = found.with_payment_state(Purchase::payment_state(&self.book(), slot));
            (found.with_returned(record.returned_units().into()), Some(view)).into()
        }
    }

    /// The reply and the texts that a folded portion had as a reservation. `name` stands in for the
    /// text of the order's id, which an older format has dropped.
    fn folded_reply_with_texts(&self, slot: u32, name: &[u8]) -> (ReservationReply, Texts) {
        let link = self.orders.link_of(slot);
        let id = self.orders.folded_id(slot, link.line());
        let paid = self.orders.get(slot).to_sold(id);
        let stored = self.orders.texts().get(self.orders.head_of(slot)).for_clients();
        let name = if stored.id.is_empty() { name } else { stored.id };
        let mut order = Vec::new();
        if (link.version(), link.lines()) != (1, 1) {
            link.write(name, &mut order);
        }
        let texts = TextFields {
            product: self.stock.get(paid.product).name(),
            id: if id == link.order().0 { name } else { &[] },
            order: &order,
            round: self.orders.texts().get(slot).round,
            ..stored
        };
        let reply = self.record_reply(slot, &paid);
        (ReservationReply { answer: reply.answer.with_folded(), ..reply }, texts.into())
    }
}
