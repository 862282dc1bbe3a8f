//! Stores the portions of a hold, and takes their units. All checks have passed.

use std::mem::take;

use sluice_protocol::ReservationState::Held;
use sluice_protocol::basket::{OrderLink, REASON_CHANGED, line_id};
use sluice_protocol::payment::{PaymentText, Reference};
use sluice_protocol::replacement::ReplacementKind;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Texts, UserId};

use super::Holds;
use crate::rules::journal::TextSource;
use crate::state::catalogue::{is_of_drop, own_tier};
use crate::state::records::{IdPayload, IdUse, OutcomeRecord};
use crate::views::demand::{CartDemand, OldPortion};
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::new_order::NewOrder;

impl Holds<'_, '_> {
    /// Cancels the old portions and holds the new ones. Returns the slot of the first. A shortfall
    /// is paid last, so that the hold can keep the units that it had.
    pub(crate) fn replace_portions(
        &mut self,
        order: &NewOrder<'_>,
        texts: TextFields<'_>,
        demand: &CartDemand,
        terms: &HoldTerms,
        old: &[OldPortion],
    ) -> u32 {
        let earlier = Texts::from(self.orders.texts().get(old[0].slot));
        let keeps_note = texts.note.is_empty() && terms.purchase.is_none();
        let note = if keeps_note { earlier.fields().note } else { texts.note };
        let own = earlier.reference().map(|it| (it.cart().0, it.number()));
        let terms = &HoldTerms { purchase: terms.purchase.or(own), ..*terms };
        let change = LedgerChange::Cancelled { reason: REASON_CHANGED };
        for portion in old {
            self.end_portion(portion.slot, change, self.log.at_ms());
        }
        let head = self.insert_portions(order, TextFields { note, ..texts }, demand, terms, None);
        let records = &mut self.orders;
        let anchor = records.find(order.id).expect("a change has found its hold");
        records.set_anchor(anchor, head);
        let has_other_buyer =
            self.log.rules().payments_keep_users && records.get(old[0].slot).user != order.user;
        records.inherit_notices(old[0].slot, head, has_other_buyer);
        old.iter().for_each(|portion| self.pay_shortfall(portion.product));
        head
    }

    /// Holds the units of all portions, and returns the slot of the first.
    pub(crate) fn insert_portions(
        &mut self,
        order: &NewOrder<'_>,
        texts: TextFields<'_>,
        demand: &CartDemand,
        terms: &HoldTerms,
        part_of: Option<ReplacementKind>,
    ) -> u32 {
        let NewOrder { user, version, .. } = *order;
        let order = order.id.into();
        let portions = demand.portions().len() as u16;
        let deadline_ms = terms.deadline_ms;
        let mut link = take(&mut self.entry.link_buffer);
        let mut head = None;
        let reference = terms.purchase.map(|(cart, number)| {
            Reference::new(cart.into(), self.log.sequence() + 1, number, version)
                .short_if(self.log.rules().short_references)
        });
        for ((wanted, quantity, is_component), portion) in demand.portions().zip(1..) {
            let id = line_id(order, version, portion);
            let product_slot = wanted.known_slot();
            let is_counted = self.add_user_units(user, product_slot, quantity.into());
            assert!(is_counted, "the unit counts were checked");
            let product = self.stock.get_mut(product_slot);
            product.hold(quantity);
            let own_tier = own_tier(wanted.round, wanted.tier);
            let set_aside_units = product.tiers.take(own_tier, self.log.at_ms(), quantity);
            let is_queued = version == 1 && product.queues_holds_of(terms.length_ms);

            let payload =
                IdPayload { kind: IdUse::Reserve, id: id.0, product: product.id, user, quantity };
            let sequence = self.log.sequence() + 1;
            let mut record =
                OutcomeRecord::new(&payload, Held, product_slot, sequence, deadline_ms)
                    .with_tier(wanted.tier, set_aside_units);
            record.is_final = u8::from(!terms.allows_late_confirm);
            link.clear();
            if version > 1 || portions > 1 {
                OrderLink::new(order, version, portion, portions, is_component)
                    .write(texts.id, &mut link);
                record.mark_as_portion();
            }
            let slot = self.orders.insert(record);
            let name = if id == order { texts.id } else { &[] };
            let label = self.drops.round(wanted.round).map_or(&[][..], |round| &round.label);
            let own = TextFields { product: &[], id: name, keys: &demand.keys, ..texts };
            let own = with_ledger_texts(own, &mut link, label, reference);
            let payment = if demand.is_by_staff { texts.payment } else { own.payment };
            let own = TextFields { payment, ..own };
            self.store_texts(slot, own);
            self.add_key_units(slot, quantity.into());
            let is_first = !is_component && part_of.is_none();
            self.count_hold(slot, wanted.round, wanted.begins_hold && is_first);
            self.schedule_hold(product_slot, slot, terms.length_ms, is_queued);
            let change = LedgerChange::Reserved { deadline_ms };
            let fields = (UserId(user), quantity.into(), id);
            let source = TextSource::Buyer(&own.for_clients());
            self.journal().emit(change, product_slot, fields, source);
            self.entry.effects.on_known_id(id, true);
            head.get_or_insert(slot);
        }
        self.entry.link_buffer = link;
        let head = head.expect("an order has a portion");
        if demand.products.iter().any(|wanted| wanted.tier != 0) {
            self.journal().announce_tiers(head);
        }
        head
    }

    /// Counts the new hold in this slot, whose texts are stored. `begins_hold` is true for one
    /// portion of each round that is new to the order.
    #[inline]
    pub(crate) fn count_hold(&mut self, slot: u32, round: u32, begins_hold: bool) {
        if !is_of_drop(round) {
            return;
        }
        self.offering().count_hold(slot, round, begins_hold);
        let product_slot = self.orders.get(slot).product;
        // A round takes no notice of the units that the product's own tiers have set aside.
        if !self.stock.get(product_slot).tiers.views().is_empty() {
            self.entry.unfitted_tiers.insert(product_slot);
        }
    }

    /// Adds a new hold to the queue of its product, or to those with their own deadlines.
    #[inline(always)]
    pub(crate) fn schedule_hold(
        &mut self,
        product_slot: u32,
        slot: u32,
        length_ms: u32,
        is_queued: bool,
    ) {
        let product = self.stock.get_mut_quietly(product_slot);
        if is_queued {
            let previous_ms = product.holds.first_deadline_ms();
            product.holds.push(self.orders, length_ms, slot);
            self.deadlines.move_deadline(
                product_slot,
                previous_ms,
                product.holds.first_deadline_ms(),
            );
        } else {
            self.orders.set_own_deadline(slot, self.orders.get(slot).time_ms, length_ms);
            self.deadlines.add_own_hold(product, self.orders.get(slot), slot);
        }
    }

    /// Sets the texts of a reservation that has taken units.
    #[inline]
    pub(crate) fn store_texts(&mut self, slot: u32, texts: TextFields<'_>) {
        self.limits.adopt_secret(texts.keys);
        self.orders.set_texts(slot, texts);
    }

    /// Lets units of the portion in this slot count for its keys.
    #[inline]
    pub(crate) fn add_key_units(&mut self, slot: u32, units: u64) {
        if self.orders.key_rows() > 0 && units > 0 {
            self.for_keys(slot, |it, key, product| {
                let fits = it.add_user_units(key, product, units);
                assert!(fits, "the unit counts were checked");
            });
        }
    }

    /// Returns `false`, and changes nothing, if the user would have too many units to count.
    #[inline(always)]
    pub(crate) fn add_user_units(&mut self, user: u64, product_slot: u32, units: u64) -> bool {
        let product = self.stock.get(product_slot);
        let Some(is_first) = self.limits.add_units(user, product_slot, product, units) else {
            return false;
        };
        if is_first {
            self.entry.effects.on_buyer(product.id.into(), UserId(user), true);
        }
        true
    }
}

/// Adds the link, the round and the reference of a portion. `buffer` has the link already.
#[inline(always)]
fn with_ledger_texts<'a>(
    texts: TextFields<'a>,
    buffer: &'a mut Vec<u8>,
    label: &[u8],
    reference: Option<Reference>,
) -> TextFields<'a> {
    let link_len = buffer.len();
    buffer.extend_from_slice(label);
    if let Some(reference) = reference {
        PaymentText { reference, id: &[] }.append_to(buffer);
    }
    let (order, rest) = buffer.split_at(link_len);
    let (round, payment) = rest.split_at(label.len());
    TextFields { order, round, payment, ..texts }
}

/// What all new portions of an order have in common.
#[derive(Clone, Copy)]
pub(crate) struct HoldTerms {
    pub(crate) length_ms: u32,
    pub(crate) deadline_ms: u64,
    pub(crate) allows_late_confirm: bool,
    /// For a hold with a reference, the key of its cart and its number there.
    pub(crate) purchase: Option<(u128, u16)>,
}

impl HoldTerms {
    pub(crate) fn lasting(self, now_ms: u64, length_ms: u32) -> Self {
        Self { length_ms, deadline_ms: now_ms.saturating_add(length_ms.into()), ..self }
    }

    pub(crate) fn of_purchase(self, cart: u128, number: u16) -> Self {
        Self { purchase: Some((cart, number)), ..self }
    }
}
