//! Whether a drop can have certain terms and offers. Nothing here changes the ledger.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use sluice_protocol::ProductKey;
use sluice_protocol::drops::{
    DropCalendar, DropChange, DropFault, DropRefusal, DropTerms, NEVER, NO_QUOTA, TITLE_MAX,
};
use sluice_protocol::limits::{
    LIST_PRODUCTS_MAX, PRODUCT_TIERS_MAX, SALE_PRODUCTS_MAX, SALES_MAX, SHARING_PRODUCTS_MAX,
    STOCK_MAX,
};
use sluice_protocol::sale::{SaleName, SaleSettings};

use crate::rules::planning::Planning;
use crate::rules::rooms::check_room_settings;
use crate::rules::warehouse::ProductPlan;
use crate::state::catalogue::{NO_ROUND, NO_SALE, check_sale_settings};
use crate::state::drops::{DropOffers, LedgerDrop, leads_of};
use crate::vocabulary::outcome::{Refusal, ensure};

/// The least time in which the early list of a slot is open, in milliseconds. Without any, the
/// slot would serve those first who come first.
const GATHERING_MS_MIN: u64 = 1000;

/// What is wrong with the terms themselves.
pub(crate) fn fault_of(terms: &DropTerms) -> Option<DropFault> {
    let DropTerms { user_rate, sale_rate, .. } = *terms;
    let settings = SaleSettings { user_rate, sale_rate, ..SaleSettings::default() };
    let of_rates = check_sale_settings(&settings).err().map(|_| DropFault::BadRate);
    let of_room = terms.room.and_then(|room| check_room_settings(&room.line_settings(NEVER)).err());
    terms.fault().or(of_rates).or(of_room.map(|_| DropFault::BadRoom))
}

/// Checks the quotas of a drop that shares its products.
pub(super) fn check_sharing(terms: &DropTerms, offers: &DropOffers) -> Result<(), DropFault> {
    ensure(terms.list().is_none() || offers.len() <= LIST_PRODUCTS_MAX, DropFault::ListTooWide)?;
    let added = &terms.added;
    let quota = added.shared_quota;
    if quota == 0 {
        let needs_quotas = added.has_usual_orders || added.keeps_back;
        let lacks_one = needs_quotas && offers.values().any(|offer| offer.quota == NO_QUOTA);
        return ensure(!lacks_one && added.shared_presale == 0, DropFault::NeedsQuota);
    }
    let sets_aside = offers.values().flat_map(|it| it.tiers.values()).any(|it| it.set_aside > 0);
    ensure(
        quota <= STOCK_MAX && offers.len() <= SHARING_PRODUCTS_MAX && !sets_aside,
        DropFault::BadSharedQuota,
    )
}

impl Planning<'_, '_> {
    /// Checks that a name is that of a drop with this revision, or is free for a new one. A sale
    /// that nobody has used can become a drop.
    pub(crate) fn check_revision(&self, name: SaleName, revision: u64) -> Result<(), DropFault> {
        let drop = self.drop_named(name);
        if revision != drop.map_or(0, |drop| drop.revision) {
            return Err(DropFault::Outdated);
        }
        let is_used = |sale: u64| {
            self.sales.products(sale).values().any(|slot| self.stock.get(*slot).has_buyers())
                || self
                    .room_check()
                    .line_of(sale)
                    .is_some_and(|line| line.early_joins + line.late_joins > 0)
        };
        match (drop, self.sales.by_name(name)) {
            (Some(drop), _) if drop.called_off_ms.is_some() => Err(DropFault::CalledOff),
            (None, Some(sale)) if is_used(sale.id) => Err(DropFault::NotADrop),
            (None, None) if !name.is_valid() => Err(DropFault::Malformed),
            (None, None) if self.sales.len() == SALES_MAX => Err(DropFault::TooMany),
            _ => Ok(()),
        }
    }

    /// The titles of a change, each with the slot of its product.
    pub(super) fn changed_titles<'c>(
        &self,
        titles: &'c [(ProductKey, String)],
        products: &ProductPlan<'_>,
    ) -> Result<Vec<(u32, &'c str)>, DropFault> {
        if titles.len() > SALE_PRODUCTS_MAX || titles.iter().any(|(_, it)| it.len() > TITLE_MAX) {
            return Err(DropFault::Malformed);
        }
        let found =
            titles.iter().map(|(key, it)| Some((products.slot_of(self.stock, key)?, it.as_str())));
        found.collect::<Option<_>>().ok_or(DropFault::UnknownProduct)
    }

    pub(crate) fn drop_named(&self, name: SaleName) -> Option<&LedgerDrop> {
        self.drops.get(self.sales.by_name(name)?.id)
    }

    /// The offers of a drop after a change.
    pub(super) fn changed_offers(
        &self,
        name: SaleName,
        change: &DropChange,
        products: &ProductPlan<'_>,
    ) -> Result<Arc<DropOffers>, Refusal> {
        let mut offers = self.drop_named(name).map(|it| Arc::clone(&it.offers)).unwrap_or_default();
        let mut seen = BTreeSet::new();
        for ((key, terms), subject) in change.offers.iter().zip(1..) {
            let refusal = |fault: DropFault| Refusal::Drop(DropRefusal { subject, ..fault.into() });
            let slot = match terms {
                Some(_) => products.slot_of(self.stock, key),
                None => self.stock.slot_of(key),
            };
            let slot = slot.ok_or(refusal(DropFault::UnknownProduct))?;
            ensure(seen.insert(slot), refusal(DropFault::Twice))?;
            if let Some(fault) = terms.as_ref().and_then(|terms| terms.fault()) {
                return Err(refusal(fault));
            }
            match terms {
                Some(terms) => Arc::make_mut(&mut offers).insert(slot, terms.clone()),
                None => Arc::make_mut(&mut offers).remove(&slot),
            };
        }
        ensure(offers.len() <= SALE_PRODUCTS_MAX, DropFault::TooMany)?;
        Ok(offers)
    }

    /// Checks the terms, and that each product is in one round at a time.
    pub(super) fn check_terms(
        &self,
        name: SaleName,
        terms: &DropTerms,
        offers: &DropOffers,
    ) -> Result<(), Refusal> {
        fault_of(terms).map_or(Ok(()), Err)?;
        let before = self.drop_named(name);
        let calendar = &terms.calendar;
        if calendar.round_at(self.log.now_ms()).is_none() {
            return before.map(|_| ()).ok_or(DropFault::Ended.into());
        }
        let mut products = offers.keys().filter_map(|slot| self.stock.existing(*slot));
        ensure(products.all(|product| !product.is_retired()), DropFault::UnknownProduct)?;
        let leads_ms: BTreeSet<u64> = leads_of(offers).into_values().collect();
        // Each has a draw, and one join can enter all of them.
        ensure(leads_ms.len() <= PRODUCT_TIERS_MAX, DropFault::BadTiers)?;
        let lead_ms = leads_ms.last().copied().unwrap_or(0);
        let list_ms = terms.room.map_or(0, |it| it.list_lead_ms.saturating_add(GATHERING_MS_MIN));
        let gap_ms = lead_ms.saturating_add(list_ms);
        if let Some(time_ms) = calendar.first_crowded_slot(gap_ms, self.log.now_ms()) {
            return Err(DropRefusal { time_ms, ..DropFault::SlotsOverlap.into() }.into());
        }
        // A sale can have moved into the times of the drop, which must not stop its other changes.
        let same = before.filter(|it| it.terms.calendar == *calendar && it.lead_ms() >= lead_ms);
        let is_new = |slot: &u32| same.is_none_or(|drop| !drop.offers.contains_key(slot));
        self.check_overlaps(name, (calendar, lead_ms), offers.keys().copied().filter(is_new))?;

        // A trial that runs gets the new offers too.
        let Some(drop) = before.filter(|drop| drop.trial != NO_ROUND) else { return Ok(()) };
        let trial =
            DropCalendar::once(self.log.now_ms(), self.drops.existing_round(drop.trial).closes_ms);
        let added = offers.keys().copied().filter(|slot| !drop.offers.contains_key(slot));
        self.check_overlaps(name, (&trial, 0), added)
    }

    /// Checks that no other drop or sale has one of these products in the rounds of a calendar,
    /// which comes with its lead.
    pub(super) fn check_overlaps(
        &self,
        name: SaleName,
        own: (&DropCalendar, u64),
        slots: impl Iterator<Item = u32>,
    ) -> Result<(), Refusal> {
        let mut others = BTreeMap::new();
        for (slot, product) in slots.filter_map(|slot| Some((slot, self.stock.existing(slot)?))) {
            for sale in self.drops.offering(slot).map(|drop| drop.sale).chain([product.sale()]) {
                others.entry(sale).or_insert(product.id);
            }
        }
        others.remove(&NO_SALE);
        others.remove(&self.sales.by_name(name).map_or(NO_SALE, |sale| sale.id));
        for (other_sale, subject) in others {
            for (calendar, lead_ms) in self.calendars_of(other_sale) {
                let overlap =
                    DropCalendar::first_overlap([own, (&calendar, lead_ms)], self.log.now_ms());
                if let Some(time_ms) = overlap {
                    let fault = DropFault::Overlap;
                    return Err(DropRefusal { fault, subject, other_sale, time_ms }.into());
                }
            }
        }
        Ok(())
    }

    /// When a sale, or a drop with its trial, has its products. Each calendar has its lead.
    fn calendars_of(&self, sale: u64) -> Vec<(DropCalendar, u64)> {
        let Some(drop) = self.drops.get(sale) else {
            let settings = self.sales.existing(sale).settings();
            let closes_ms = settings.schedule().closing_ms().unwrap_or(NEVER);
            let longest = self.sales.index(sale).early_accesses().next();
            let lead_ms = longest.map_or(0, |(early_ms, _)| early_ms);
            return vec![(DropCalendar::once(settings.opens_ms, closes_ms), lead_ms)];
        };
        let trial = self.drops.round(drop.trial);
        let trial = trial.map(|trial| (DropCalendar::once(trial.begins_ms, trial.closes_ms), 0));
        let real = (drop.terms.calendar.clone(), drop.lead_ms());
        trial.into_iter().chain(drop.called_off_ms.is_none().then_some(real)).collect()
    }
}
