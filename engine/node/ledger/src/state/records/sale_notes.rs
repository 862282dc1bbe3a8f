//! What has become of a purchase after its sale: the orders that exchanges and transfers have put
//! in its place, and whether its payment has failed. The mark of the sold order has both, also when
//! this is folded: a byte of flags, and then the ids of these orders.

use sluice_protocol::ReservationKey;
use sluice_protocol::limits::PAYMENT_ID_MAX;
use sluice_protocol::payment::PaymentText;
use sluice_protocol::replacement::ReplacementKind;

use super::table::Orders;

/// What a mark has space for, besides its reference and the first byte.
const ID_BYTES_MAX: usize = PAYMENT_ID_MAX + 8;

/// A purchase is followed through this many exchanges by staff in a row.
const STAFF_EXCHANGES_MAX: usize = 16;

const HAS_FAILED: u8 = 1;
/// The mark had no space for the id of an order.
const LACKS_ORDER: u8 = 2;

impl Orders {
    /// The mark of a sold order, if a payment with an id has bought it.
    #[inline]
    pub(crate) fn paying_mark(&self, head: u32) -> Option<PaymentText<'_>> {
        self.mark(head).filter(|mark| !mark.id.is_empty() && self.portion(head).is_paid())
    }

    pub(crate) fn has_failed(&self, sold: u32) -> bool {
        self.sale_notes(sold).0 & HAS_FAILED != 0
    }

    pub(crate) fn mark_as_failed(&mut self, sold: u32) {
        self.add_flag(sold, HAS_FAILED);
    }

    /// The heads of the sold order of a cart, and of the remembered orders that have replaced it.
    pub(crate) fn orders_of_sale(&self, sold: u32) -> Vec<u32> {
        let (_, successors) = self.sale_notes(sold);
        let find = |id| self.find_lasting(id, |record| record.has_taken_units());
        let heads = successors.into_iter().filter_map(find).map(|slot| self.head_of(slot));
        // The id of a forgotten order can be used again.
        let is_own = |head: &u32| {
            self.paying_mark(*head) == self.paying_mark(sold)
                || self.texts.get(*head).staff_reason().is_some()
        };
        std::iter::once(sold).chain(heads.filter(is_own)).collect()
    }

    /// Adds a new order to those of a sale, in place of the ones that have no units left.
    pub(crate) fn add_to_sale(&mut self, sold: u32, head: u32) {
        let Some(mark) = self.paying_mark(sold) else { return };
        let mut heads = self.orders_of_sale(sold);
        if heads.contains(&head) {
            return;
        }
        heads.retain(|it| *it != sold && self.order(*it).returned_and_sold().1 > 0);
        let ids: Vec<u128> =
            heads.into_iter().chain([head]).map(|it| self.order(it).id()).collect();
        if mark.id.len() + size_of_val(&ids[..]) <= ID_BYTES_MAX {
            self.set_sale_notes(sold, self.sale_notes(sold).0, &ids);
        } else {
            self.add_flag(sold, LACKS_ORDER);
        }
    }

    /// The sold order of the cart whose payment an order has in its mark. An order by staff has
    /// its reason there, and belongs where the order before it does.
    pub(crate) fn sale_behind(&self, head: u32) -> Option<u32> {
        let chain = std::iter::successors(Some(head), |head| self.exchanged_by_staff(*head));
        let mark = chain.take(1 + STAFF_EXCHANGES_MAX).find_map(|head| self.paying_mark(head))?;
        let sold = self.named_cart(mark.reference.cart().0, &[]).ok()?.last_head()?;
        (self.paying_mark(sold) == Some(mark)).then_some(sold)
    }

    /// The ordered units of a sale that have come back without a replacement, and the sold ones.
    pub(crate) fn units_of_sale(&self, sold: u32) -> (u64, u64) {
        let (returned, own) = self.order(sold).returned_and_sold();
        // An order that is not followed may have all units, and its payment must be captured.
        if returned == 0 || self.sale_notes(sold).0 == LACKS_ORDER {
            return (0, returned + own);
        }
        let heads = self.orders_of_sale(sold).into_iter();
        let all: u64 = heads.map(|head| self.order(head).returned_and_sold().1).sum();
        ((returned + own).saturating_sub(all), all)
    }

    /// The order that staff have exchanged for this one.
    fn exchanged_by_staff(&self, head: u32) -> Option<u32> {
        self.texts.get(head).staff_reason()?;
        let name = str::from_utf8(self.order_name(head)).ok().filter(|name| !name.is_empty());
        let key = ReservationKey::from_parts(self.order(head).id().into(), name);
        let back = self.find(ReplacementKind::Exchange.return_id(&key).id().0)?;
        let old = self.link_of(back).order().0;
        Some(self.head_of(self.find_lasting(old, |record| record.has_taken_units())?))
    }

    fn add_flag(&mut self, sold: u32, flag: u8) {
        let (flags, successors) = self.sale_notes(sold);
        self.set_sale_notes(sold, flags | flag, &successors);
    }

    fn sale_notes(&self, sold: u32) -> (u8, Vec<u128>) {
        let notes = self.paying_mark(sold).and_then(|_| self.mark_appendix(sold).split_first());
        let Some((flags, ids)) = notes else { return (0, Vec::new()) };
        (*flags, ids.as_chunks().0.iter().copied().map(u128::from_le_bytes).collect())
    }

    fn set_sale_notes(&mut self, sold: u32, flags: u8, successors: &[u128]) {
        let ids = successors.iter().flat_map(|id| id.to_le_bytes());
        let notes: Vec<u8> = std::iter::once(flags).chain(ids).collect();
        self.set_mark_appendix(sold, &notes);
    }
}
