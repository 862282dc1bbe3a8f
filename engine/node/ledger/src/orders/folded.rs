//! A folded order answers as it did before it was folded. Nothing here changes the ledger.
//!
//! There is one difference. A request that would have got `IdConflict`, because it has another user
//! or other items, is another purchase, and may use the id again. Programs rely on this.

use sluice_protocol::response::ReservationReply;
use sluice_protocol::text::TextFields;
use sluice_protocol::{ReservationState, Texts};

use super::named_items;
use crate::command::BasketCommand;
use crate::fault::mutant;
use crate::outcome::{EarlierOutcome, Refusal};
use crate::records::row::OutcomeRecord;
use crate::{OrderBook, Orders};

impl OrderBook<'_> {
    /// The outcome of a reserve, a basket or a change that means a folded order.
    #[inline(never)]
    pub(crate) fn folded_outcome(
        &self,
        items: &[BasketCommand],
        texts: &[TextFields<'_>],
    ) -> Option<Refusal> {
        mutant!(FoldedOrderSellsAgain => return None);
        let first = &items[0];
        let head = self.orders.newest_purchase(first.reserve.id)?;
        let order = self.orders.get(head);
        let later = self.orders.find(first.reserve.id).map(|slot| self.orders.get(slot));
        if order.purchased_order() != first.reserve.id
            || order.purchase_portion().is_superseded
            || later.is_some_and(|record| record.has_taken_units())
        {
            return None;
        }
        let version = self.orders.order(head).version();
        let is_owner = order.user == first.reserve.user;
        let is_same = is_owner && self.has_portions_for(head, &named_items(items.iter(), texts));
        let extras = self.orders.purchase_extras(head);
        let knows_first_version = extras.first_portions > 0;
        let was_owner = knows_first_version && extras.first_user == first.reserve.user;
        let changed = Refusal::OtherVersion { state: ReservationState::Confirmed, version };
        match first.version {
            given if given == version && is_same => Some(self.orders.already_sold(head)),
            1 if knows_first_version => {
                (was_owner && self.may_be_first_version(head, items, texts)).then_some(changed)
            }
            1 => is_same.then_some(changed),
            given if given < version && (is_owner || was_owner) => Some(changed),
            given if given > version && is_owner => Some(self.orders.too_late(head)),
            _ => Some(Refusal::IdConflict),
        }
    }

    /// Of the first version of a changed order, only the first portion and their number remain.
    fn may_be_first_version(
        &self,
        head: u32,
        items: &[BasketCommand],
        texts: &[TextFields<'_>],
    ) -> bool {
        let extras = self.orders.purchase_extras(head);
        let product = self.stock.get(extras.first_product.get());
        let mut units = 0;
        let mut has_others = false;
        for (number, name, quantity) in named_items(items.iter(), texts) {
            if number == product.id || (!name.is_empty() && name == product.name()) {
                units += u64::from(quantity);
            } else {
                has_others = true;
            }
        }
        let had_others = usize::from(extras.first_portions.get()) > 1 + product.components().len();
        units == u64::from(extras.first_quantity.get()) && has_others == had_others
    }

    /// The reply and the texts that a folded portion had as a reservation. `name` stands in for the
    /// text of the order's id, which an older format has dropped.
    pub(crate) fn purchase_reply_with_texts(
        &self,
        slot: u32,
        name: &[u8],
    ) -> (ReservationReply, Texts) {
        let link = self.orders.link_of(slot);
        let id = self.orders.purchase_id(slot, link.line());
        let paid = self.orders.get(slot).to_sold(id);
        let stored = self.orders.texts().get(self.orders.head_of(slot));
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
        let reply = self.record_reply(&paid);
        (ReservationReply { answer: reply.answer.with_folded(), ..reply }, texts.into())
    }
}

impl Orders {
    /// The outcome of a repeated request for the sold order with this head, which may be folded.
    pub(crate) fn already_sold(&self, head: u32) -> Refusal {
        let (returned, still_sold) = self.order(head).returned_and_sold();
        let sequence = self.get(head).sequence;
        Refusal::Already(EarlierOutcome::Sold { sequence, returned, still_sold })
    }

    /// The outcome of a request that comes too late, because the order with this head is sold.
    pub(crate) fn too_late(&self, head: u32) -> Refusal {
        Refusal::HoldConfirmed { sequence: self.get(head).sequence }
    }

    /// The head of a [folded order](Self::folded_order), and the paid reservation that it was.
    #[inline(always)]
    pub(super) fn find_folded(&self, id: u128) -> Option<(u32, OutcomeRecord)> {
        self.folded_order(id).map(|head| (head, self.get(head).to_sold(id)))
    }

    /// The outcome of a request that meets the sold order with this head.
    pub(crate) fn sold_outcome(&self, head: u32, is_repeat: bool) -> Refusal {
        if is_repeat { self.already_sold(head) } else { self.too_late(head) }
    }
}
