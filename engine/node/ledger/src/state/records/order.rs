//! What rules see of an order and its portions, whether they are reservations or are folded. Each
//! rule in which the two differ has a method of its own.

use sluice_protocol::ReservationState::{self, Confirmed, Held};
use sluice_protocol::text::BuyerKey;

use super::row::OutcomeRecord;
use super::table::Orders;
use crate::vocabulary::command::CartPlace;
use crate::vocabulary::outcome::{EarlierOutcome, Refusal};

/// What an order has of one product.
#[derive(Clone, Copy)]
pub(crate) struct Portion<'a> {
    records: &'a Orders,
    pub(crate) slot: u32,
    /// The folding keeps its user, product, quantity, sequence and time.
    pub(crate) row: &'a OutcomeRecord,
}

/// The current version of an order.
#[derive(Clone, Copy)]
pub(crate) struct LedgerOrder<'a> {
    pub(crate) head: Portion<'a>,
}

impl Orders {
    #[inline]
    pub(crate) fn portion(&self, slot: u32) -> Portion<'_> {
        Portion { records: self, slot, row: self.get(slot) }
    }

    #[inline]
    pub(crate) fn order(&self, head: u32) -> LedgerOrder<'_> {
        LedgerOrder { head: self.portion(head) }
    }

    pub(crate) fn portion_records(&self, head: u32) -> Vec<(u32, OutcomeRecord)> {
        self.order(head).portions().map(|it| (it.slot, *it.row)).collect()
    }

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
    pub(crate) fn find_folded(&self, id: u128) -> Option<(u32, OutcomeRecord)> {
        self.folded_order(id).map(|head| (head, self.get(head).to_sold(id)))
    }

    /// The outcome of a request that meets the sold order with this head.
    pub(crate) fn sold_outcome(&self, head: u32, is_repeat: bool) -> Refusal {
        if is_repeat { self.already_sold(head) } else { self.too_late(head) }
    }
}

impl<'a> Portion<'a> {
    /// Only for code that changes the totals into which it was folded, or reports the folding.
    #[inline]
    pub(crate) fn is_folded(self) -> bool {
        self.row.is_folded()
    }

    /// Whether it is a reservation without a link, and so a whole order.
    #[inline]
    pub(crate) fn is_plain(self) -> bool {
        !self.row.is_portion() && !self.is_folded()
    }

    #[inline]
    pub(crate) fn state(self) -> ReservationState {
        if self.is_folded() { Confirmed } else { self.row.state() }
    }

    pub(crate) fn state_at(self, now_ms: u64) -> ReservationState {
        if self.is_folded() { Confirmed } else { self.row.state_at(now_ms) }
    }

    pub(crate) fn is_paid(self) -> bool {
        self.state() == Confirmed
    }

    #[inline]
    pub(crate) fn has_taken_units(self) -> bool {
        self.is_folded() || self.row.has_taken_units()
    }

    #[inline]
    pub(crate) fn tier(self) -> u8 {
        if self.is_folded() { self.records.folded_extras(self.slot).tier } else { self.row.tier() }
    }

    #[inline]
    pub(crate) fn is_component(self) -> bool {
        if self.is_folded() {
            return self.row.folded_portion().is_component;
        }
        // An order of one portion has no link.
        let may_have_link = self.row.is_portion() || !self.row.has_taken_units();
        may_have_link && self.records.texts.get(self.slot).link().is_some_and(|it| it.0.is_drawn())
    }

    /// The paid units that have not come back.
    pub(crate) fn sold_units(self) -> u32 {
        if self.is_folded() { self.row.folded_sold_units() } else { self.row.sold_units() }
    }

    /// The units that are held or still sold.
    pub(crate) fn units(self) -> u64 {
        if self.is_folded() { self.sold_units().into() } else { self.row.user_units() }
    }

    /// Outside drops, units stop counting if they are folded while their product has no limit.
    pub(crate) fn counts_towards_limits(self) -> bool {
        !self.is_folded() || self.row.folded_portion().is_in_total
    }

    #[inline]
    pub(crate) fn keys(self) -> &'a [BuyerKey] {
        self.records.keys_of(self.buyer_slot())
    }

    pub(crate) fn user_text(self) -> &'a [u8] {
        self.records.texts.get(self.buyer_slot()).user
    }

    /// The text of its id. `given` stands in for one that the folding of format 3 has dropped.
    pub(crate) fn id_text(self, given: &'a [u8]) -> &'a [u8] {
        let stored = self.records.texts.get(self.slot).id;
        if stored.is_empty() && self.is_folded() { given } else { stored }
    }

    #[inline]
    fn buyer_slot(self) -> u32 {
        if self.is_folded() { self.records.head_of(self.slot) } else { self.slot }
    }
}

impl<'a> LedgerOrder<'a> {
    #[inline]
    pub(crate) fn id(self) -> u128 {
        self.head.records.link_of(self.head.slot).order().0
    }

    #[inline]
    pub(crate) fn version(self) -> u16 {
        self.head.records.link_of(self.head.slot).version()
    }

    /// The folding of format 3 has lost a version above 255.
    pub(crate) fn may_have_version(self, version: u16) -> bool {
        let own = self.version();
        own == version || (own == 0 && self.head.is_folded() && u8::try_from(version).is_err())
    }

    pub(crate) fn user(self) -> u64 {
        self.head.row.user
    }

    /// The user of version 1, if the order has changed since.
    pub(crate) fn first_user(self) -> Option<u64> {
        let Portion { records, slot, .. } = self.head;
        if self.head.is_folded() {
            let extras = records.folded_extras(slot);
            return (extras.first_portions > 0).then(|| extras.first_user.get());
        }
        records.anchor_of(slot).map(|anchor| records.get(anchor).user)
    }

    #[inline]
    pub(crate) fn portions(self) -> impl Iterator<Item = Portion<'a>> {
        let Portion { records, slot, row } = self.head;
        // Most orders have one portion, and need no list.
        let only = (row.has_taken_units() && !row.is_portion()).then_some(slot);
        let all = if only.is_some() { Vec::new() } else { records.portions_of(slot) };
        only.into_iter().chain(all).map(|slot| records.portion(slot))
    }

    pub(crate) fn ordered_portions(self) -> impl Iterator<Item = Portion<'a>> {
        self.portions().filter(|portion| !portion.is_component())
    }

    /// The ordered units of a paid order that have come back, and the others.
    pub(crate) fn returned_and_sold(self) -> (u64, u64) {
        let add = |(returned, sold), portion: Portion<'_>| {
            let units = portion.sold_units();
            (returned + u64::from(portion.row.quantity - units), sold + u64::from(units))
        };
        if self.head.is_plain() {
            return add((0, 0), self.head);
        }
        self.ordered_portions().fold((0, 0), add)
    }

    /// After the folding, another purchase may use its id.
    pub(crate) fn keeps_its_id(self) -> bool {
        !self.head.is_folded()
    }

    #[inline]
    pub(crate) fn cart_place(self) -> Option<CartPlace<String>> {
        CartPlace::parse(self.head.records.order_name(self.head.slot))
    }

    /// Whether it is held, or is sold and neither folded nor returned. A purchase always keeps it.
    #[inline]
    pub(crate) fn keeps_its_cart(self) -> bool {
        let row = self.head.row;
        row.has_state(Held)
            || (row.has_state(Confirmed) && self.returned_and_sold().1 > 0)
            || self.is_paid_purchase()
    }

    /// Whether it is sold, and has a reference.
    #[inline]
    pub(crate) fn is_paid_purchase(self) -> bool {
        self.head.is_paid() && self.head.records.mark(self.head.slot).is_some()
    }

    /// Whether a caller's time certainly precedes the payment. Before the folding, the caller's
    /// clock can be further behind than the payment is old.
    pub(crate) fn is_sold_after(self, sent_ms: u64) -> bool {
        self.head.is_folded() && sent_ms <= self.head.row.time_ms
    }

    /// Whether it stays the last of its cart, if an order with this sequence is taken over. A
    /// folded one never does.
    pub(crate) fn outranks(self, sequence: u64) -> bool {
        self.head.row.has_taken_units()
            && (self.head.row.sequence > sequence || self.is_paid_purchase())
    }
}
