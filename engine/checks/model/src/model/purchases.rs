//! Sets return terms, keeps folded orders for their return period, and then forgets them.

use sluice_ledger::settings::FORGOTTEN_PER_ENTRY_MAX;
use sluice_protocol::definition::Definition;
use sluice_protocol::limits::RETURN_PERIOD_MS_MAX;
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, RefusedField};

use super::applier::ModelApplier;
use super::checkout_case::{CheckoutCase, PaymentCase};
use super::order_record::{ModelPurchase, PurchasedLine};
use super::shop_state::StoredLine;

impl ModelApplier<'_> {
    /// `Err` contains a refusal.
    pub(super) fn set_return_terms(&mut self, item: &ReturnTermsItem) -> Result<Answer, Answer> {
        let id = item.product().0;
        self.changeable_product(id)?;
        let before =
            (self.state.purchases.period_ms(id), !self.state.purchases.strict.contains(&id));
        let (period_ms, allows) =
            (item.period_ms().unwrap_or(before.0), item.allows_unverified().unwrap_or(before.1));
        self.check_range(RefusedField::RetentionMs, period_ms, 0..=RETURN_PERIOD_MS_MAX)?;
        if (period_ms, allows) == before {
            return Ok(Answer::done(self.at, 0));
        }
        let purchases = &mut self.state.purchases;
        purchases.periods_ms.insert(id, period_ms);
        purchases.strict.remove(&id);
        purchases.strict.extend((!allows).then_some(id));
        let terms = ReturnTermsItem::new(item.product(), Some(period_ms), Some(allows));
        Ok(self.record_terms_change(id, &Definition::ReturnTerms(terms)))
    }

    /// What remains of an order that is about to be folded.
    pub(super) fn purchase_of(&mut self, lines: &[StoredLine]) -> ModelPurchase {
        let (id, first) = lines[0];
        let order = first.order(id);
        let line = |&(id, record): &StoredLine| PurchasedLine {
            product: record.product,
            is_drawn: record.is_drawn(),
            sold: record.sold(),
            is_in_total: self.keeps_buyers(record.product),
            id,
            record,
        };
        let lines = lines.iter().map(line).collect();
        let first_version = self.shop().record(order).filter(|it| it.changed_to.is_some());
        let texts = TextFields {
            id: self.state.order_name(&first),
            order: &[],
            ..self.state.texts(first.texts)
        };
        let texts = texts.into();

        ModelPurchase {
            order,
            user: first.user,
            texts: self.state.text_store.add(texts),
            confirmed_ms: first.ended_ms,
            timed_by: first.product,
            lines,
            first_version,
            is_superseded: false,
        }
    }

    /// Keeps a folded order, unless its return period has passed.
    pub(super) fn remember_purchase(&mut self, purchase: ModelPurchase) {
        self.state.purchases.folded_ids.extend(purchase.ids());
        self.keep_or_forget(purchase);
    }

    /// The version that a return names for the purchase at this position. 0 if an order system
    /// would find another order under its id.
    pub(super) fn named_version(&self, nth: usize) -> u16 {
        let purchase = &self.state.purchases.known[nth];
        if self.shop().folded_order(purchase.order) == Some(purchase) {
            purchase.version()
        } else {
            0
        }
    }

    /// A later hold with this id leaves the model. No older sale may pass for its payment.
    pub(super) fn supersede_purchases(&mut self, id: u128) {
        if self.shop().purchase(id).is_none() {
            return;
        }
        let mut latest_ms = None;
        for purchase in self.state.purchases.known.iter_mut().filter(|it| it.order == id) {
            purchase.is_superseded = true;
            latest_ms = latest_ms.max(Some(purchase.confirmed_ms));
        }
        if let Some(time_ms) = latest_ms {
            self.doubt(id, time_ms);
            self.note(CheckoutCase::FoldedSuperseded, true);
        }
    }

    /// Forgets the orders whose period has passed, and then those for which there is no space.
    pub(super) fn forget_old_purchases(&mut self) {
        let mut lines = 0;
        while lines < FORGOTTEN_PER_ENTRY_MAX
            && let Some(nth) = self.next_to_end()
            && self.end_ms(&self.state.purchases.known[nth]) <= self.state.cutoff_ms
        {
            let purchase = self.state.purchases.known.remove(nth);
            lines += purchase.lines.len();
            self.keep_or_forget(purchase);
        }
        self.keep_purchased_lines(self.state.records_max.saturating_sub(self.counted_records()));
    }

    /// The command with which a leader frees memory.
    pub(super) fn shed_purchases(&mut self, lines: u32) -> Answer {
        let mut lines = FORGOTTEN_PER_ENTRY_MAX.min(lines as usize);
        // Refunds go first while they are more than an eighth of all. Each counts as two lines.
        while lines > 0
            && self.state.payments.refunds.len()
                > (self.counted_records() + self.purchased_lines()) / 8
        {
            self.evict_refund();
            self.note_payment(PaymentCase::RefundShed, true);
            lines = lines.saturating_sub(2);
        }
        self.keep_purchased_lines(self.purchased_lines().saturating_sub(lines));
        Answer::done(self.at, 0)
    }

    fn keep_purchased_lines(&mut self, most: usize) {
        while self.purchased_lines() > most {
            let nth = self.next_to_end().expect("there are lines");
            let purchase = self.state.purchases.known.remove(nth);
            self.forget_purchase(&purchase);
            let end_ms = self.end_ms(&purchase);
            let sales = &mut self.state.horizon.sales;
            sales.early_until_ms = sales.early_until_ms.max(end_ms);
            self.note(CheckoutCase::PurchaseForgottenEarly, true);
        }
    }

    fn purchased_lines(&self) -> usize {
        self.state.purchases.known.iter().map(|purchase| purchase.lines.len()).sum()
    }

    /// The orders of one product end in their sequence, whatever their times are.
    fn next_to_end(&self) -> Option<usize> {
        let known = &self.state.purchases.known;
        let firsts = self.state.products.iter().filter_map(|(id, product)| {
            let nth = known.iter().position(|purchase| purchase.timed_by == *id)?;
            Some((self.end_ms(&known[nth]), product.creation_order, nth))
        });
        firsts.min().map(|(.., nth)| nth)
    }

    fn end_ms(&self, purchase: &ModelPurchase) -> u64 {
        purchase.confirmed_ms.saturating_add(self.state.purchases.period_ms(purchase.timed_by))
    }

    /// An order has the longest period among its ordered products.
    fn keep_or_forget(&mut self, mut purchase: ModelPurchase) {
        let ordered = purchase.lines.iter().filter(|line| !line.is_drawn).map(|line| line.product);
        let longest = ordered.rev().max_by_key(|id| self.state.purchases.period_ms(*id));
        purchase.timed_by = longest.expect("an order has an ordered line");
        match self.end_ms(&purchase) > self.state.cutoff_ms {
            true => self.state.purchases.known.push(purchase),
            false => self.forget_purchase(&purchase),
        }
    }

    fn forget_purchase(&mut self, purchase: &ModelPurchase) {
        let products = purchase.lines.iter().map(|line| line.product);
        self.state.purchases.with_forgotten_orders.extend(products);
        let sold_ms = purchase.confirmed_ms;
        let cart = self.state.texts(purchase.texts).payment_text().map(|it| it.reference.cart().0);
        purchase.ids().chain(cart).for_each(|id| self.doubt(id, sold_ms));
        let sales = &mut self.state.horizon.sales;
        sales.orders_ms = sales.orders_ms.max(sold_ms.saturating_add(1));
        let name = self.state.texts(purchase.texts).id.to_vec();
        self.release_cart(&name, Some(sold_ms));
    }
}
