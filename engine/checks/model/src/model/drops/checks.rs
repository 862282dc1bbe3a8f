//! Whether a drop may have certain terms and offers. The ranges of single fields come from the
//! protocol. Nothing here changes the state.

use std::collections::BTreeMap;

use sluice_protocol::drops::{
    DropCalendar, DropFault, DropRefusal, DropTerms, NEVER, NO_QUOTA, OfferTerms,
};
use sluice_protocol::limits::STOCK_MAX;
use sluice_protocol::sale::SaleName;

use super::calendar::{crowded_slot, first_common_ms, lead_ms, next_round, spans};
use crate::model::access::ModelSale;
use crate::model::applier::ModelApplier;
use crate::model::sale_commands::new_sale;

/// The early list of a slot is open for at least this many milliseconds.
const GATHERING_MS: u64 = 1000;

/// Checks the quotas of a drop that shares its products.
pub(super) fn check_quotas(
    terms: &DropTerms,
    offers: &BTreeMap<u64, OfferTerms>,
) -> Result<(), DropFault> {
    let added = &terms.added;
    let lacks_quota = (added.has_usual_orders || added.keeps_back)
        && offers.values().any(|it| it.quota == NO_QUOTA);
    let sets_aside = offers.values().flat_map(|it| it.tiers.values()).any(|it| it.set_aside > 0);
    match added.shared_quota {
        0 if lacks_quota || added.shared_presale > 0 => Err(DropFault::NeedsQuota),
        quota @ 1.. if sets_aside || quota > STOCK_MAX => Err(DropFault::BadSharedQuota),
        _ => Ok(()),
    }
}

impl ModelApplier<'_> {
    pub(super) fn check_revision(&self, name: SaleName, revision: u64) -> Result<(), DropFault> {
        let drop = self.drops().all.get(&name);
        if drop.map_or(0, |drop| drop.revision) != revision {
            return Err(DropFault::Outdated);
        }
        if drop.is_some_and(|drop| drop.called_off_ms.is_some()) {
            return Err(DropFault::CalledOff);
        }
        if self.state.access.sale(name).is_some_and(|sale| !sale.is_drop && self.was_used(sale)) {
            return Err(DropFault::NotADrop);
        }
        name.is_valid().then_some(()).ok_or(DropFault::Malformed)
    }

    pub(super) fn check_drop(
        &self,
        name: SaleName,
        terms: &DropTerms,
        offers: &BTreeMap<u64, OfferTerms>,
    ) -> Result<(), DropRefusal> {
        self.check_ranges(name, terms)?;
        let (now_ms, calendar) = (self.at.time_ms, &terms.calendar);
        let before = self.drops().all.get(&name);
        if next_round(calendar, now_ms).is_none() {
            return if before.is_some() { Ok(()) } else { Err(DropFault::Ended.into()) };
        }
        if offers.keys().any(|id| self.state.products[id].retired) {
            return Err(DropFault::UnknownProduct.into());
        }
        let presale_ms = lead_ms(offers, None);
        let gap_ms = presale_ms + terms.room.map_or(0, |room| room.list_lead_ms + GATHERING_MS);
        if let Some(time_ms) = crowded_slot(calendar, gap_ms, now_ms) {
            return Err(DropRefusal { time_ms, ..DropFault::SlotsOverlap.into() });
        }

        // An overlap that a sale has caused later does not block the other changes of the drop.
        let has_new_times = before.is_none_or(|drop| {
            drop.terms.calendar != *calendar || lead_ms(&drop.offers, None) < presale_ms
        });
        let is_new = |id: &u64| before.is_none_or(|drop| !drop.offers.contains_key(id));
        let checked = offers.keys().copied().filter(|id| has_new_times || is_new(id));
        self.check_alone(name, &spans(calendar, presale_ms, now_ms), checked.collect())?;
        self.check_alone(
            name,
            &self.trial_span(name),
            offers.keys().copied().filter(is_new).collect(),
        )
    }

    /// Checks that no other drop or sale has any of these products at these times.
    pub(super) fn check_alone(
        &self,
        name: SaleName,
        own: &[(u64, u64)],
        mut products: Vec<u64>,
    ) -> Result<(), DropRefusal> {
        products.sort_by_key(|id| self.state.products[id].creation_order);
        let mut others: Vec<_> =
            self.state.access.all_sales().filter(|it| it.name != name).collect();
        others.sort_by_key(|sale| self.state.sale_ids[&sale.name]);
        for sale in others {
            if let Some(&subject) = products.iter().find(|id| sale.products.contains(id))
                && let Some(time_ms) = first_common_ms(own, &self.spans_of(sale))
            {
                let other_sale = self.state.sale_ids[&sale.name];
                return Err(DropRefusal {
                    fault: DropFault::Overlap,
                    subject,
                    other_sale,
                    time_ms,
                });
            }
        }
        Ok(())
    }

    fn check_ranges(&self, name: SaleName, terms: &DropTerms) -> Result<(), DropFault> {
        terms.fault().map_or(Ok(()), Err)?;
        let mut sale = new_sale(name);
        (sale.settings.user_rate, sale.settings.sale_rate) = (terms.user_rate, terms.sale_rate);
        self.check_settings(&sale).or(Err(DropFault::BadRate))?;
        let settings = terms.room.unwrap_or_default().line_settings(NEVER);
        self.check_line_settings(&settings).or(Err(DropFault::BadRoom))
    }

    fn spans_of(&self, sale: &ModelSale) -> Vec<(u64, u64)> {
        let now_ms = self.at.time_ms;
        match self.drops().all.get(&sale.name) {
            Some(drop) if drop.called_off_ms.is_some() => Vec::new(),
            Some(drop) => {
                let real = spans(&drop.terms.calendar, lead_ms(&drop.offers, None), now_ms);
                [self.trial_span(sale.name), real].concat()
            }
            None => {
                let live = sale.products.iter().filter(|id| !self.state.products[*id].retired);
                let tiers = live.flat_map(|id| self.state.tiers(*id));
                let early_ms = tiers.map(|tier| tier.terms.early_ms).max().unwrap_or(0);
                let closes_ms = Some(sale.settings.closes_ms).filter(|it| *it > 0).unwrap_or(NEVER);
                spans(&DropCalendar::once(sale.settings.opens_ms, closes_ms), early_ms, now_ms)
            }
        }
    }

    fn trial_span(&self, name: SaleName) -> Vec<(u64, u64)> {
        let trial = self.drops().all.get(&name).and_then(|drop| drop.trial);
        Vec::from_iter(trial.map(|it| (self.at.time_ms, self.drops().rounds[&it].closes_ms)))
    }

    fn was_used(&self, sale: &ModelSale) -> bool {
        let mut products = sale.products.iter().map(|id| &self.state.products[id]);
        let line = self.state.lines.get(&sale.name).map(|line| &line.public);
        products.any(|it| it.held + it.sold + it.returned > 0 || it.has_imported_buyers)
            || line.is_some_and(|line| line.early_joins + line.late_joins > 0)
    }
}
