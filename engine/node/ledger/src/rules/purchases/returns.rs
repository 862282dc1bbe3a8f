//! Finds the order of a return by the reference that was paid. So the return is never unverified,
//! and never meets a later purchase under the same name.

use sluice_protocol::basket::ReturnItem;
use sluice_protocol::payment::PurchaseReturnItem;
use sluice_protocol::text::TextFields;

use super::Purchases;
use crate::rules::orders::RunRefusal;
use crate::state::records::IdUse;
use crate::views::purchase::Purchase;
use crate::vocabulary::outcome::{IdDoubt, Outcome, Refusal};

impl Purchases<'_, '_> {
    pub(crate) fn return_purchase(
        &mut self,
        items: &[PurchaseReturnItem],
        texts: &[TextFields<'_>],
    ) -> Result<Outcome, RunRefusal> {
        let reference = items[0].reference;
        let has_reference = |slot: &u32| self.orders.reference(*slot) == Some(reference);
        let cart = self.orders.named_cart(reference.cart().0, &[])?;
        let sold = Purchase::of(&self.book(), &cart).sale();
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
        self.checkout().take_back(&lines, &texts, Some(reference))
    }
}
