//! Sets return terms, keeps folded orders for their return period, and then forgets them.

use sluice_ledger::settings::FORGOTTEN_PER_ENTRY_MAX;
use sluice_protocol::definition::Definition;
use sluice_protocol::limits::RETURN_PERIOD_MS_MAX;
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::{Answer, RefusedField};

use super::applier::ModelApplier;
use super::checkout_case::CheckoutCase;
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

    /// Keeps an order that is about to be folded, unless its return period has passed.
    pub(super) fn remember_purchase(&mut self, lines: &[StoredLine]) {
        let (id, first) = lines[0];
        let line = |(_, line): &StoredLine| PurchasedLine {
            product: line.product,
            is_drawn: line.is_drawn(),
            sold: line.sold(),
            is_in_total: self.keeps_buyers(line.product),
        };
        let purchase = ModelPurchase {
            order: first.order(id),
            user: first.user,
            texts: first.texts,
            confirmed_ms: first.ended_ms,
            timed_by: first.product,
            lines: lines.iter().map(line).collect(),
        };
        match self.format {
            ..3 => self.forget_purchase(&purchase),
            _ => self.keep_or_forget(purchase),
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
        let lines = FORGOTTEN_PER_ENTRY_MAX.min(lines as usize);
        self.keep_purchased_lines(self.purchased_lines().saturating_sub(lines));
        Answer::done(self.at, 0)
    }

    fn keep_purchased_lines(&mut self, most: usize) {
        while self.purchased_lines() > most {
            let nth = self.next_to_end().expect("there are lines");
            let purchase = self.state.purchases.known.remove(nth);
            self.forget_purchase(&purchase);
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
    }
}
