//! Stages and commits the change of a drop. The model simply begins a change, and goes back to a
//! copy of its state if a step is refused.

use std::collections::{BTreeMap, BTreeSet};

use sluice_protocol::drops::{
    ChangeHead, CommitDropItem, DropChange, DropFault, DropNotice, DropPartItem, DropRefusal,
    DropTerms, NEVER, OfferTerms, StockChange,
};
use sluice_protocol::sale::SaleName;
use sluice_protocol::{Answer, DropRound};

use super::checks::check_quotas;
use super::products::find_product;
use super::state::ModelDrop;
use crate::model::applier::ModelApplier;
use crate::model::checkout_case::DropCase;
use crate::model::sale_commands::new_sale;
use crate::model::state::ModelState;

/// A draft is forgotten this many milliseconds after its last part.
const DRAFT_MS: u64 = 600_000;

/// A drop recognises the repeats of this many changes.
const KNOWN_CHANGES: usize = 16;

impl ModelApplier<'_> {
    pub(in crate::model) fn stage_drop(&mut self, item: &DropPartItem) -> Answer {
        let (at, offset) = (self.at, item.offset() as usize);
        let len = self.drops().drafts.get(&item.change()).map_or(0, |(bytes, _)| bytes.len());
        if offset > len {
            return DropRefusal::from(DropFault::Incomplete).answer(at);
        }
        if offset == len {
            let (bytes, time_ms) = self.drops_mut().drafts.entry(item.change()).or_default();
            bytes.extend(item.piece());
            *time_ms = at.time_ms;
        }
        Answer::done_without_event(at, offset == len)
    }

    pub(in crate::model) fn commit_drop(&mut self, item: &CommitDropItem) -> Answer {
        let changes = self.drops().all.get(&item.name).into_iter().flat_map(|drop| &drop.changes);
        let earlier = changes.rev().take(KNOWN_CHANGES).find(|it| it.0 == item.change()).copied();
        if let Some((_, revision)) = earlier {
            self.note_drop(DropCase::CommitRepeated, true);
            return Answer::drop_revision(self.at, revision);
        }
        if let Err(busy) = self.admit_drop_change(item.name, item.size()) {
            return busy;
        }
        let before = (self.state.clone(), self.changed.clone());
        let counted = self.counted_records();
        let earlier = self.drops().all.get(&item.name).cloned();
        let result = self.try_change(item, &before.0);
        let is_full = result.is_ok_and(|records| counted + records > self.state.records_max);
        if result.is_err() || is_full || item.is_preview() {
            (*self.state, *self.changed) = before;
        }
        if is_full {
            return self.full_answer();
        }
        self.drops_mut().drafts.remove(&item.change());
        match result {
            Err(refusal) => refusal.answer(self.at),
            Ok(_) if item.is_preview() => Answer::drop_revision(self.at, item.revision()),
            Ok(_) => self.finish_change(item, earlier.as_ref()),
        }
    }

    pub(super) fn forget_old_drafts(&mut self) {
        let now_ms = self.at.time_ms;
        if self.drops().drafts.values().any(|(_, time_ms)| time_ms + DRAFT_MS <= now_ms) {
            self.drops_mut().drafts.retain(|_, (_, time_ms)| *time_ms + DRAFT_MS > now_ms);
        }
    }

    /// Returns the number of records that the change needs.
    fn try_change(
        &mut self,
        item: &CommitDropItem,
        before: &ModelState,
    ) -> Result<usize, DropRefusal> {
        self.check_revision(item.name, item.revision())?;
        let draft = self.drops().drafts.get(&item.change()).map(|(bytes, _)| bytes);
        let bytes = draft.filter(|it| it.len() == item.size() as usize);
        let change = ChangeHead::unpack_change(bytes.ok_or(DropFault::Incomplete)?, self.format);
        let (head, mut change) =
            change.filter(|_| item.secret.0 != [0; 32]).ok_or(DropFault::Malformed)?;
        if let Some(drop) = self.drops().all.get(&item.name) {
            keep_unknown_settings(&mut change.terms, &drop.terms, head.last_known);
        }
        if !change.products.is_empty() {
            self.record_notice(item.name, &DropNotice::Beginning);
        }
        self.change_products(&change.products, before)
            .map_err(|(nth, fault)| refusal_at(change.offers.len() + nth, fault))?;
        let offers = self.offers_after(item.name, &change, before)?;
        self.check_drop(item.name, &change.terms, &offers)?;
        check_quotas(&change.terms, &offers)?;
        for (key, title) in &change.titles {
            let id = self.live_product(key).ok_or(DropFault::UnknownProduct)?;
            self.drops_mut().titles.push((id, title.clone()));
        }

        if !self.drops().all.contains_key(&item.name) {
            self.add_drop(item.name, &change.terms);
        }
        let drop = self.drop_mut(item.name);
        let has_new_terms =
            drop.secret.is_none() || (&drop.terms, &drop.offers) != (&change.terms, &offers);
        drop.secret.get_or_insert(item.secret.0);
        let memo = change.memo.unwrap_or(drop.memo.clone());
        let changes_products = !change.products.is_empty() || !change.titles.is_empty();
        drop.revision += u64::from(has_new_terms || memo != drop.memo || changes_products);
        (drop.terms, drop.offers, drop.memo) = (change.terms, offers, memo);
        if has_new_terms {
            drop.wakes_ms = 0;
        }
        let stocks = change.products.iter().filter_map(|product| product.stock);
        Ok(stocks.filter(|stock| !matches!(stock, StockChange::Create(_))).count())
    }

    fn finish_change(&mut self, item: &CommitDropItem, earlier: Option<&ModelDrop>) -> Answer {
        let drop = self.drop_mut(item.name);
        let revision = drop.revision;
        drop.changes.push((item.change(), revision));
        if drop.wakes_ms == 0 {
            self.advance_drop(item.name);
        }
        self.record_revision(item.name, earlier);
        Answer::drop_revision(self.at, revision)
    }

    fn offers_after(
        &self,
        name: SaleName,
        change: &DropChange,
        before: &ModelState,
    ) -> Result<BTreeMap<u64, OfferTerms>, DropRefusal> {
        let mut offers =
            self.drops().all.get(&name).map(|it| it.offers.clone()).unwrap_or_default();
        let mut named = BTreeSet::new();
        for (nth, (key, terms)) in change.offers.iter().enumerate() {
            let id =
                if terms.is_some() { self.live_product(key) } else { find_product(before, key) };
            let id = id.ok_or(refusal_at(nth, DropFault::UnknownProduct))?;
            if !named.insert(id) {
                return Err(refusal_at(nth, DropFault::Twice));
            }
            if let Some(fault) = terms.as_ref().and_then(OfferTerms::fault) {
                return Err(refusal_at(nth, fault));
            }
            offers.remove(&id);
            offers.extend(terms.clone().map(|terms| (id, terms)));
        }
        Ok(offers)
    }

    pub(super) fn add_drop(&mut self, name: SaleName, terms: &DropTerms) {
        if self.state.access.sale(name).is_some() {
            self.empty_sale(name);
        } else {
            self.count_if_new(name).expect("no test has too many sales");
            self.store_sale(&new_sale(name));
            self.changed.sales.remove(&name);
        }
        self.sale_mut(name).is_drop = true;
        let drop = ModelDrop {
            id: self.state.sale_ids[&name],
            revision: 0,
            terms: terms.clone(),
            offers: BTreeMap::new(),
            memo: Vec::new(),
            changes: Vec::new(),
            secret: None,
            called_off_ms: None,
            round: self.add_round(DropRound::new(name, 0, false)),
            trial: None,
            testers: Vec::new(),
            draws: Vec::new(),
            real_draws_made: 0,
            counted_rounds: Vec::new(),
            periods: BTreeMap::new(),
            advanced_ms: self.at.time_ms,
            wakes_ms: NEVER,
        };
        self.drops_mut().all.insert(name, drop);
    }

    /// The products of a sale that becomes a drop no longer open by themselves.
    fn empty_sale(&mut self, name: SaleName) {
        self.state.lines.remove(&name);
        for id in self.state.access.sales[&name].products.clone() {
            let product = self.product_mut(id);
            if !product.retired && product.terms.opens_ms != NEVER {
                (product.terms.opens_ms, product.terms.closes_ms) = (NEVER, 0);
                self.record_product_change(id);
            }
            let sale = self.state.access.sales[&name].clone();
            self.leave_sale(sale, id).expect("the product is in the sale");
        }
        self.note_drop(DropCase::SaleConverted, true);
    }
}

/// A sender cannot change the settings that it does not know.
fn keep_unknown_settings(new: &mut DropTerms, old: &DropTerms, last_known: u32) {
    macro_rules! keep {
        ($new:expr, $old:expr; $($number:literal: $setting:ident),*) => {
            $(if last_known < $number {
                $new.added.$setting.clone_from(&$old.added.$setting);
            })*
        };
    }
    keep!(new, old; 1: payment_hold_ms, 2: slow_payment_hold_ms, 3: title);
    keep!(new, old; 9: has_usual_orders, 10: keeps_back, 11: shared_quota, 12: shared_presale);
    keep!(new, old; 13: shared_presale_percent, 16: limit_in_all_slots, 17: kinds_in_all_slots);
    keep!(new, old; 18: list, 19: list_form);
    keep!(new.calendar, old.calendar; 15: skipped_ms);
    if let (Some(new), Some(old)) = (&mut new.room, &old.room) {
        keep!(new, old; 4: turn_ms, 5: needs_login, 6: needs_captcha, 7: list_opens_ms);
        keep!(new, old; 8: lots_per_address);
    }
}

fn refusal_at(nth: usize, fault: DropFault) -> DropRefusal {
    DropRefusal { subject: nth as u64 + 1, ..fault.into() }
}
