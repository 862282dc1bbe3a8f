//! Merges the products of a drop: which it offers, on which terms, and what they contain.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use sluice_client::{Client, Error, ProductKey};
use sluice_input::trim;
use sluice_protocol::drops::{NO_QUOTA, OfferTerms, OfferTier, ProductChange};

use super::DropPlan;
use super::merge::{MergeSides, SettingMerge};
use super::stock::CountPreviews;
use crate::catalogue::CatalogueProduct;
use crate::doubts::DoubtKind;
use crate::memo::{FileMemo, MemoProduct};
use crate::presale::{PresalePart, SHARE_OF_UNLIMITED};
use crate::remarks::{NOT_IN_FILE, PlanSubject, limit, units, yes_or_no};
use crate::values::{format_span, nearest};
use crate::wanted::{WantedDrop, WantedProduct};

/// Only the first obstacles get a similar SKU, because each search reads all products.
const SEARCHES_MAX: usize = 10;

/// A plan for more products does not say the stock of each that joins.
const STOCKS_NAMED_MAX: usize = 20;

impl DropPlan {
    /// Spells each SKU as the ledger does, and gives the uploaded counts to their products.
    pub(super) fn use_stored_keys(&mut self, wanted: &mut WantedDrop) {
        let stored = |key: &ProductKey| self.before.find(key).map_or(key, |it| &it.key).clone();
        for product in &mut wanted.products {
            let (count, claim) = wanted.counts.remove(&product.key).unzip();
            product.stock = count.or(product.stock);
            let delivery = wanted.deliveries.remove(&product.key);
            product.key = stored(&product.key);
            self.claims.extend(claim.map(|it| (product.key.clone(), it)));
            self.deliveries.extend(delivery.map(|it| (product.key.clone(), it)));
            product.contains.iter_mut().for_each(|(part, _)| *part = stored(part));
            product.contains.sort_by_key(|(part, _)| part.to_string());
        }
        if let Some(keys) = &mut self.options.changes_stock {
            *keys = keys.iter().map(stored).collect();
        }
    }

    pub(super) async fn review_spellings(
        &mut self,
        client: &Client,
        wanted: &WantedDrop,
    ) -> Result<(), Error> {
        let keys = wanted.products.iter().map(|product| &product.key);
        let (new, existing): (Vec<_>, Vec<_>) =
            keys.partition(|key| self.before.find(key).is_none());
        self.review.add_new_products(client, &new, &existing).await
    }

    /// Returns the products for the memo.
    pub(super) fn plan_products(
        &mut self,
        wanted: &WantedDrop,
        said: &FileMemo,
        counts: &CountPreviews,
    ) -> HashMap<ProductKey, MemoProduct> {
        let mut memo = HashMap::new();
        for product in &wanted.products {
            let entry = self.plan_product(product, said.products.get(&product.key), counts);
            if memo.insert(product.key.clone(), entry).is_some() {
                self.refuse(&product.key, "is in the file twice, in two spellings");
            }
        }
        let unnamed = self.before.offers().filter(|(it, _)| !memo.contains_key(&it.key));
        for product in unnamed.map(|(it, _)| it.clone()).collect::<Vec<_>>() {
            let entry = said.products.get(&product.key);
            if entry.is_some() && !self.prunes() && !product.is_retired() {
                self.notes.push(PlanSubject::Product(product.key.clone()).remark(NOT_IN_FILE));
                memo.extend(entry.map(|entry| (product.key, entry.clone())));
            } else {
                self.plan_removal(product, entry.is_some());
            }
        }
        self.check_names(wanted);
        memo
    }

    pub(super) fn refuse(&mut self, product: &ProductKey, why: impl Into<String>) {
        self.obstacles.push(PlanSubject::Product(product.clone()).remark(why));
    }

    fn plan_product(
        &mut self,
        wanted: &WantedProduct,
        said: Option<&MemoProduct>,
        counts: &CountPreviews,
    ) -> MemoProduct {
        let key = &wanted.key;
        let known = self.before.find(key).cloned();
        let before = known.unwrap_or_else(|| CatalogueProduct::planned(key.clone()));
        let said = said.filter(|_| before.stored.is_some());
        let subject = PlanSubject::Product(key.clone());
        if let Some(said) = said.filter(|_| before.offer.is_none() && !self.options.is_by_staff) {
            let mut merge = SettingMerge { plan: self, subject: subject.clone(), is_new: false };
            let sides = MergeSides { said: Some(true), file: true, ledger: false };
            if !merge.setting("in the drop", sides, yes_or_no) {
                return said.clone();
            }
        } else if before.offer.is_none() && before.stored.is_some() {
            // Different stocks would split a long list, and so hide the product that differs.
            let stock = before.stock.filter(|_| self.before.products.len() <= STOCKS_NAMED_MAX);
            let stock = stock.map(|_| format!(", and has {} unsold", units(before.unsold())));
            self.changes
                .push(subject.remark(format!("joins the drop{}", stock.unwrap_or_default())));
        }
        let mut after = before.clone();
        let (stock, memo) = self.plan_stock(wanted, said, &mut after, counts);
        let said = said.map(|said| &said.wanted);
        self.plan_title(wanted, said, &before);
        let mut merge = SettingMerge { plan: self, subject, is_new: before.offer.is_none() };
        after.offer = Some(merge.offer(
            &after,
            MergeSides {
                said: said.map(|said| &said.offer),
                file: &wanted.offer,
                ledger: before.offer.as_ref().unwrap_or(&OfferTerms::new(NO_QUOTA)),
            },
        ));
        merge.is_new = before.stored.is_none();
        merge.contents(wanted, said, &mut after);
        let contains = Some(after.contains.clone()).filter(|it| *it != before.contains);
        let is_capacity = Some(after.is_capacity).filter(|it| *it != before.is_capacity);
        if stock.is_some() || contains.is_some() || is_capacity.is_some() {
            self.change.products.push(ProductChange {
                product: key.clone(),
                stock,
                contains,
                is_capacity,
            });
            self.plan_further_deliveries(key);
        }
        if after.offer != before.offer {
            self.change.offers.push((key.clone(), after.offer.clone()));
        }
        self.after.put(after);
        memo
    }

    /// A title decides nothing, so two different ones are no obstacle. The newer one wins.
    fn plan_title(
        &mut self,
        wanted: &WantedProduct,
        said: Option<&WantedProduct>,
        before: &CatalogueProduct,
    ) {
        let is_by_staff = self.options.is_by_staff;
        let was_shown = is_by_staff && before.offer.is_some() && !wanted.is_capacity;
        let old = &before.title;
        let new = wanted.title.as_deref().or(was_shown.then_some(""));
        let Some(new) = new.filter(|new| new != old) else { return };
        let subject = PlanSubject::Product(wanted.key.clone());
        let was_said = said.is_some_and(|said| said.title == wanted.title);
        // Also an unchanged file fills a missing title, because a catch-up restores none.
        if old.is_empty() {
            self.changes.extend(before.stored.map(|_| subject.remark("gets a title")));
        } else if was_said && !is_by_staff && !self.options.overwrites {
            return self
                .differences
                .push(subject.remark(format!("title: {old:?} (the file has {new:?})")));
        } else {
            self.changes.push(subject.remark(format!("title: {old:?} → {new:?}")));
        }
        self.change.titles.push((wanted.key.clone(), new.to_owned()));
    }

    fn plan_removal(&mut self, product: CatalogueProduct, was_in_file: bool) {
        let subject = PlanSubject::Product(product.key.clone());
        let said = Some(was_in_file || product.is_retired());
        let mut merge = SettingMerge { plan: self, subject: subject.clone(), is_new: false };
        if merge.setting("in the drop", MergeSides { said, file: false, ledger: true }, yes_or_no) {
            return;
        }
        if self.before.is_running() {
            self.warnings.push(subject.remark("leaves the drop at once. Its orders still count"));
            if product.sells_alone(self.before.now_ms) && !product.is_capacity {
                self.review.add(DoubtKind::OnSale.doubt(format!(
                    "When {} leaves the drop, anybody can buy it without the drop's limits. To \
                     prevent this, use `sluice product close` first.",
                    product.key
                )));
            }
        }
        self.change.offers.push((product.key.clone(), None));
        self.after.put(CatalogueProduct { offer: None, ..product });
    }

    fn check_names(&mut self, wanted: &WantedDrop) {
        let mut flagged = self.options.changes_stock.clone().unwrap_or_default();
        for WantedProduct { key, contains, stock, .. } in &wanted.products {
            if stock.is_some() {
                flagged.remove(key);
            }
            if self.before.find(key).is_none() && key.text().is_some_and(|sku| trim(sku) != sku) {
                self.refuse(key, "has a blank at its start or its end. Remove it from the SKU");
            }
            for (part, _) in contains {
                if self.after.find(part).is_none() {
                    self.refuse(
                        key,
                        format!("contains {part}, which does not exist{}", self.hint(part)),
                    );
                }
            }
        }
        if !self.options.is_by_staff {
            for key in &flagged {
                let hint = self.hint(key);
                self.refuse(
                    key,
                    format!("is named by --change-stock, but has no stock in the file{hint}"),
                );
            }
        }
    }

    /// A question for the end of a sentence, if the drop has a similar SKU.
    fn hint(&self, key: &ProductKey) -> String {
        if self.obstacles.len() >= SEARCHES_MAX {
            return String::new();
        }
        let others = self.after.offers().filter(|(it, _)| it.key != *key);
        let similar = nearest(&key.to_string(), others.filter_map(|(it, _)| it.key.text()));
        similar.map(|sku| format!(". Did you mean {sku}?")).unwrap_or_default()
    }
}

impl SettingMerge<'_> {
    fn offer(&mut self, product: &CatalogueProduct, sides: MergeSides<&OfferTerms>) -> OfferTerms {
        let quota = |quota| if quota == NO_QUOTA { "none".to_owned() } else { units(quota) };
        let count = |units: u32| limit(units.into());
        let time = |ms: Option<u64>| match ms {
            None | Some(0) => "with the drop".to_owned(),
            Some(ms) => format!("{} after the start", format_span(ms)),
        };
        let late = sides.map(|it| it.allows_late_confirms);
        let quota = self.setting("quota", sides.map(|it| it.quota), quota);
        let whole = product.presale_base(quota);
        // Members must not lose units while they buy.
        let keeps_units = quota == sides.ledger.quota && !self.plan.before.is_coming();
        let presale = self.presale("presale", sides.map(PresalePart::of_offer), whole, keeps_units);
        if presale.percent > 0 && whole.is_none() {
            self.plan.refuse(&product.key, SHARE_OF_UNLIMITED);
        }
        let mut offer = OfferTerms {
            added: sides.ledger.added.clone(),
            quota,
            presale: None,
            limit: self.setting("limit for each customer", sides.map(|it| it.limit), count),
            hold_ms: self
                .setting("time to pay", sides.map(|it| it.hold_ms), |ms| format_span(ms.into())),
            allows_late_confirms: self.setting("accepts late payments", late, yes_or_no),
            opens_after_ms: self
                .setting("opens", sides.map(|it| it.opens_after_ms), |ms| time(Some(ms))),
            closes_after_ms: self.setting("closes", sides.map(|it| it.closes_after_ms), time),
            tiers: self.tiers(sides.map(|it| &it.tiers)),
        };
        presale.put_into_offer(&mut offer);
        offer
    }

    fn tiers(&mut self, sides: MergeSides<&BTreeMap<u8, OfferTier>>) -> BTreeMap<u8, OfferTier> {
        let numbers: BTreeSet<_> = sides.file.keys().chain(sides.ledger.keys()).collect();
        let merged = numbers.into_iter().filter_map(|number| {
            let tier =
                self.setting(&format!("tier {number}"), sides.map(|it| it.get(number)), tier_words);
            Some((*number, *tier?))
        });
        merged.collect()
    }

    /// These belong to the product. So a file that has never named them leaves them as they are.
    fn contents(
        &mut self,
        wanted: &WantedProduct,
        said: Option<&WantedProduct>,
        product: &mut CatalogueProduct,
    ) {
        let said_parts = said.map_or(&[][..], |said| &said.contains);
        let was_shown = match self.plan.options.is_by_staff {
            true => self.plan.before.find(&product.key).is_some_and(|it| it.offer.is_some()),
            false => !said_parts.is_empty(),
        };
        if was_shown || !wanted.contains.is_empty() {
            let sides = MergeSides {
                said: Some(said_parts),
                file: &wanted.contains[..],
                ledger: &product.contains[..],
            };
            let had_parts = !product.contains.is_empty();
            product.contains = self.setting("contains", sides, part_words).to_vec();
            if had_parts && product.contains.is_empty() && product.stock.is_none() {
                let text = "has no stock of its own, so only a quota limits it from now on";
                self.plan.warnings.push(self.subject.remark(text));
            }
        }
        let said = Some(said.is_some_and(|said| said.is_capacity));
        let sides = MergeSides { said, file: wanted.is_capacity, ledger: product.is_capacity };
        product.is_capacity = self.setting("a shared capacity", sides, yes_or_no);
    }
}

fn part_words(parts: &[(ProductKey, u32)]) -> String {
    let texts: Vec<_> = parts.iter().map(|(key, each)| format!("{each} × {key}")).collect();
    if texts.is_empty() { "nothing".to_owned() } else { texts.join(", ") }
}

fn tier_words(tier: Option<&OfferTier>) -> String {
    let Some(tier) = tier else { return "nothing".to_owned() };
    let until = tier.set_aside_ms.map(|ms| format!(" until {} after the start", format_span(ms)));
    let parts = [
        (tier.early_ms > 0).then(|| format!("{} early", format_span(tier.early_ms))),
        (tier.limit > 0).then(|| format!("limit {}", tier.limit)),
        (tier.set_aside > 0)
            .then(|| format!("{} set aside{}", tier.set_aside, until.unwrap_or_default())),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}
