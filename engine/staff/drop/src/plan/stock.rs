//! Plans the stock of a product. It belongs to all drops, so the first number that a file has for
//! an existing product proves nothing: the file may be a copy of last week's.
//!
//! A total applies if only the file has changed it. A count applies once. Its age is known if it
//! names its moment, or if it is newer than the last count of a product without sales. No number of
//! a file is left out in silence.

use std::collections::HashMap;

use sluice_client::outcome::Outcome;
use sluice_client::{Client, CountEffect, Error, Product, ProductKey};
use sluice_protocol::drops::StockChange;
use sluice_protocol::stock::CountItem;

use super::DropPlan;
use crate::catalogue::{CHUNK_LEN, CatalogueProduct};
use crate::doubts::{CountAge, CountClaim, DoubtKind, KnownStock};
use crate::memo::{FileMemo, MemoProduct};
use crate::remarks::{PlanSubject, count_of, units};
use crate::wanted::{WantedDrop, WantedProduct, WantedStock};

const ABOUT_TOTALS: &str = "Remove `stock`. To limit what this drop sells, write a `quota`. To add \
    units, enter a delivery with `sluice product restock`";

/// The counts that are new to the file, by their existing products.
pub(super) type CountPreviews = HashMap<ProductKey, CountVerdict>;

#[derive(Clone, Copy)]
pub(super) enum CountVerdict {
    Applies {
        taken_ms: u64,
        effect: CountEffect,
    },
    /// It has no moment, and equals the unsold units.
    Unchanged,
    /// The ledger has a newer count, or no longer knows the sales since its moment.
    TooOld,
    Sealed,
}

impl DropPlan {
    /// Only the ledger knows the sales since the moment of a count.
    pub(super) async fn preview_counts(
        &mut self,
        client: &Client,
        wanted: &WantedDrop,
        said: &FileMemo,
    ) -> Result<CountPreviews, Error> {
        let mut verdicts = HashMap::new();
        let mut due = Vec::new();
        for WantedProduct { key, stock, .. } in &wanted.products {
            let Some(WantedStock::Count { units, taken_ms }) = *stock else { continue };
            let Some(moment_ms) = sluice_stock_file::count_moment(taken_ms, self.before.now_ms)
            else {
                self.refuse(key, "has a count whose moment is in the future. Correct taken_at");
                continue;
            };
            let stored = self.before.find(key).and_then(|product| product.stored);
            let Some(stored) = stored.filter(|it| !it.terms.unlimited && !it.retired) else {
                continue;
            };
            let said = said.products.get(key).filter(|_| !self.options.is_by_staff);
            if said.is_some_and(|said| has_applied(said, units, taken_ms)) {
                continue;
            }
            let mut known = KnownStock::from(&stored);
            // A count that has created its product is none to the ledger.
            known.counted_ms = known.counted_ms.max(said_moment(said).unwrap_or(0));
            let age = match taken_ms {
                Some(ms) => CountAge::Dated(ms),
                None if self.is_count_fresh(&stored, said) => CountAge::Now,
                None => CountAge::Copied,
            };
            let claim = self.claims.get(key).copied().unwrap_or(CountClaim { age, is_net: true });
            due.push((key, CountItem::preview(stored.id, units, moment_ms), known, claim));
        }
        for chunk in due.chunks(CHUNK_LEN) {
            let items: Vec<_> = chunk.iter().map(|(_, item, ..)| *item).collect();
            let previews = client.preview_counts(&items).await;
            for (&(key, item, known, claim), preview) in chunk.iter().zip(previews) {
                let preview = preview?;
                let verdict = match (preview.effect, preview.report().earliest_ms) {
                    (Some(effect), _) if effect.change() == 0 && claim.age == CountAge::Copied => {
                        CountVerdict::Unchanged
                    }
                    (Some(effect), _) => {
                        self.review.add_count(key, known, effect, claim);
                        CountVerdict::Applies { taken_ms: item.taken_ms(), effect }
                    }
                    (None, Some(_)) => CountVerdict::TooOld,
                    (None, None) => CountVerdict::Sealed,
                };
                verdicts.insert(key.clone(), verdict);
            }
        }
        Ok(verdicts)
    }

    /// Changes the stock of `product`. Also returns its entry for the memo.
    pub(super) fn plan_stock(
        &mut self,
        wanted: &WantedProduct,
        said: Option<&MemoProduct>,
        product: &mut CatalogueProduct,
        counts: &CountPreviews,
    ) -> (Option<StockChange>, MemoProduct) {
        let said_stock = said.and_then(|said| said.wanted.stock);
        let mut memo = MemoProduct { wanted: wanted.clone(), stock_since_ms: 0 };
        let change = match (wanted.stock, product.stock) {
            _ if self.deliveries.contains_key(&product.key) => self.plan_delivery(wanted, product),
            _ if product.stored.is_none() => Some(self.plan_creation(wanted, product)),
            (None, _) | (Some(WantedStock::Unlimited), None) => None,
            (Some(WantedStock::Total(to)), Some(from)) => {
                let change = self.plan_total(product, [from, to], said_stock);
                if product.stock != Some(to) {
                    memo.wanted.stock = said_stock;
                }
                change
            }
            (Some(WantedStock::Count { units, .. }), Some(_)) => {
                let verdict = counts.get(&product.key).copied();
                let change = verdict.and_then(|it| self.plan_count(product, units, it));
                if change.is_none() && (verdict.is_none() || product.unsold() != u64::from(units)) {
                    memo.wanted.stock = said_stock;
                }
                change
            }
            _ => {
                self.refuse(&product.key, "cannot change between a limited and an unlimited stock");
                None
            }
        };
        let same = said.filter(|_| said_stock == memo.wanted.stock);
        memo.stock_since_ms = same.map_or(self.before.now_ms + 1, |said| said.stock_since_ms);
        (change, memo)
    }

    /// Whether a count without a moment is of now. Two drops can share a stock file, and the count
    /// is old when the second one meets it. After a sale, any count can be older than that sale.
    fn is_count_fresh(&self, stored: &Product, said: Option<&MemoProduct>) -> bool {
        let said = said.filter(|said| said.wanted.stock.is_some());
        self.options.is_by_staff
            || self.options.changes_stock_of(&stored.key())
            || said.is_some_and(|said| stored.sold == 0 && stored.counted_ms <= said.stock_since_ms)
    }

    fn plan_creation(
        &mut self,
        wanted: &WantedProduct,
        product: &mut CatalogueProduct,
    ) -> StockChange {
        if wanted.stock.is_none() && wanted.contains.is_empty() {
            let example = if self.options.is_by_staff { "" } else { ", such as stock = 100" };
            self.refuse(&product.key, format!("does not exist yet, so it needs a stock{example}"));
        }
        product.stock = wanted.stock.and_then(WantedStock::units);
        let stock = product.stock.map_or("unlimited units".to_owned(), units);
        self.changes.push(subject_of(product).remark(format!("new, with {stock}")));
        StockChange::Create(product.stock)
    }

    fn plan_total(
        &mut self,
        product: &mut CatalogueProduct,
        [from, to]: [u64; 2],
        said: Option<WantedStock>,
    ) -> Option<StockChange> {
        let is_forced = self.options.changes_stock_of(&product.key);
        let subject = subject_of(product);
        let sold = product.sold();
        let has_sales = sold > 0 && !product.is_capacity;
        let is_repeat = said == Some(WantedStock::Total(to));
        match said {
            _ if self.options.is_by_staff && !is_forced => return None,
            _ if from == to && (is_forced || !has_sales || product.offer.is_some()) => return None,
            _ if self.options.is_by_staff => {}
            Some(WantedStock::Total(said)) if said == from => {
                self.review_total(product, [from, to]);
            }
            _ if is_forced => {
                let text = "gets the stock of the file, which undoes restocks, write-offs and \
                    counts. `sluice product restock` adds units and keeps these";
                self.warnings.push(subject.remark(text));
            }
            _ if is_repeat => {
                let text = format!(
                    "stock: {}, of which {sold} are sold (the file has {to}). New units need \
                     `sluice product restock`",
                    units(from)
                );
                self.differences.push(subject.remark(text));
                return None;
            }
            Some(WantedStock::Total(said)) => {
                self.obstacles.push(subject.remark(format!(
                    "stock: the file has gone from {said} to {to}, but others have made it {from}. \
                     Write {said} again, and use `sluice product restock` or `write-off`. Only if \
                     {to} includes their changes and the {sold} sold units, add --change-stock"
                )));
                return None;
            }
            _ => {
                self.obstacles.push(subject.remark(format!(
                    "exists already, so the drop would sell its {} and not {to}. {ABOUT_TOTALS}. \
                     Only if {to} is its total with the {sold} sold units, add --change-stock",
                    count_of(product.unsold(), "unsold unit")
                )));
                return None;
            }
        }
        let text = format!("stock: {from} → {}, of which {sold} are sold", units(to));
        self.changes.push(subject.remark(text));
        product.stock = Some(to);
        Some(StockChange::Total { from, to })
    }

    /// Until a unit is sold, the total is what staff see on the shelf.
    fn review_total(&mut self, product: &CatalogueProduct, [from, to]: [u64; 2]) {
        let key = &product.key;
        let sold = product.sold();
        if sold > 0 && !product.is_capacity && !self.options.changes_stock_of(key) {
            let verb = if to > from { "adds" } else { "writes off" };
            self.review.add(DoubtKind::Total.doubt(format!(
                "The `stock` of {key} is its total with the {sold} sold units, so {to} {verb} {}.",
                units(from.abs_diff(to))
            )));
        }
    }

    fn plan_count(
        &mut self,
        product: &mut CatalogueProduct,
        counted: u32,
        verdict: CountVerdict,
    ) -> Option<StockChange> {
        match verdict {
            CountVerdict::Applies { taken_ms, effect } => {
                self.describe_count(product, effect);
                product.stock = product.stock.map(|it| it.saturating_add_signed(effect.change()));
                return Some(StockChange::Count { units: counted, taken_ms });
            }
            CountVerdict::Sealed => {
                self.refuse(&product.key, "is sealed, so it cannot get more units");
            }
            CountVerdict::TooOld if product.unsold() != u64::from(counted) => self.refuse(
                &product.key,
                "has a count that is older than its last one, or than the sales that Sluice \
                 remembers. Use a newer count",
            ),
            CountVerdict::TooOld | CountVerdict::Unchanged => {}
        }
        None
    }

    fn describe_count(&mut self, product: &CatalogueProduct, effect: CountEffect) {
        let subject = subject_of(product);
        let CountEffect { free_before, free, shortfall, .. } = effect;
        self.changes.push(subject.remark(format!("counted: {free_before} → {} free", units(free))));
        if shortfall > 0 {
            let text = format!("carts hold {} more than were counted", units(shortfall));
            self.warnings.push(subject.remark(text));
        }
    }
}

/// A count that has only lost its moment is no new one.
fn has_applied(said: &MemoProduct, counted: u32, moment_ms: Option<u64>) -> bool {
    let Some(WantedStock::Count { units, taken_ms }) = said.wanted.stock else { return false };
    units == counted && moment_ms.or(taken_ms) == taken_ms
}

fn said_moment(said: Option<&MemoProduct>) -> Option<u64> {
    match said?.wanted.stock? {
        WantedStock::Count { taken_ms, .. } => taken_ms,
        WantedStock::Unlimited | WantedStock::Total(_) => None,
    }
}

fn subject_of(product: &CatalogueProduct) -> PlanSubject {
    PlanSubject::Product(product.key.clone())
}
