//! Finds the order of a return by the reference that was paid. So the return is never unverified,
//! and never meets a later purchase under the same name.

use sluice_protocol::ReservationState::Confirmed;
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::payment::PurchaseReturnItem;
use sluice_protocol::text::TextFields;

use crate::Checkout;
use crate::orders::returns::RunRefusal;
use crate::outcome::{IdDoubt, Outcome, Refusal};
use crate::records::row::IdUse;

impl<'a> Checkout<'_, 'a> {
    pub(crate) fn apply_purchase_returns(&mut self, items: &[PurchaseReturnItem]) -> u32 {
        self.apply_runs(items, PurchaseReturnItem::shared, Self::return_purchase)
    }

    fn return_purchase(
        &mut self,
        items: &[PurchaseReturnItem],
        texts: &[TextFields<'a>],
    ) -> Result<Outcome, RunRefusal> {
        let reference = items[0].reference;
        let has_reference = |slot: &u32| self.orders.reference(*slot) == Some(reference);
        let sold = self.orders.named_cart(reference.cart().0, &[])?.head_if(Confirmed);
        // The record of a return can outlast its order.
        let earlier = self.orders.find(items[0].line.id().0);
        let earlier = earlier.filter(|slot| self.orders.get(*slot).kind() == IdUse::Return);
        let Some(known) = sold.into_iter().chain(earlier).find(has_reference) else {
            return Err(Refusal::UnknownOrder { doubt: IdDoubt::default() }.into());
        };
        let order = self.orders.link_of(known).order();
        let lines: Vec<ReturnItem> = items.iter().map(|item| item.line.with_order(order)).collect();
        let mut texts: Vec<_> = texts.iter().copied().take(items.len()).collect();
        texts.iter_mut().for_each(|it| it.order = &[]);
        self.take_back(&lines, &texts, Some(reference))
    }
}
