//! The tiers of one product, and the command that changes them.
//!
//! Set-aside units stay in the product's counter of free units. A tier only says how many of the
//! free units other users must leave. So the counters match as without tiers, and a product is not
//! sold out while a set-aside unit exists. From `set_aside_until_ms` on, other users no longer have
//! to leave any units. No command and no sweep is necessary for this.
//!
//! Invariant: the free set-aside units of all tiers together are at most the product's free units.
//!
//! Deliberately not here: the tier of a user, which comes from the ticket.

use rkyv::with::Map;
use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::limits::{PRODUCT_TIERS_MAX, STOCK_MAX};
use sluice_protocol::sale::NOT_SCHEDULED;
use sluice_protocol::tier::{PutTierItem, TierTerms, TierView};
use sluice_protocol::{Answer, RefusedField, Status};

use super::effect::EffectSink;
use super::entry_applier::EntryApplier;
use super::expiry::ExpireOutcome;
use super::product::LedgerProduct;
use super::settings::SWEEP_RETRY_MS;
use crate::fault::{self, Mutant};

/// The tiers of one product, sorted by number. The number 0, and any number that is not listed,
/// stands for users without privileges. Times are ledger time, in milliseconds.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
pub struct ProductTiers(#[rkyv(with = Map<StoredTier>)] Vec<TierView>);

impl ProductTiers {
    /// All tiers.
    pub fn views(&self) -> &[TierView] {
        &self.0
    }

    #[inline]
    fn get(&self, tier: u8) -> Option<&TierView> {
        self.0.iter().find(|view| view.tier == tier)
    }

    /// When the product opens for this tier. `opens_ms` is the opening time for other users.
    #[inline]
    pub(super) fn opens_ms(&self, tier: u8, opens_ms: u64) -> u64 {
        match self.get(tier) {
            Some(view) if opens_ms != NOT_SCHEDULED => opens_ms.saturating_sub(view.terms.early_ms),
            _ => opens_ms,
        }
    }

    /// The limit for each user of this tier. `product_limit` is the limit for other users.
    #[inline]
    pub(super) fn per_user_limit(&self, tier: u8, product_limit: u32) -> u32 {
        let own = self.get(tier).map(|view| view.terms.per_user_limit);
        own.filter(|limit| *limit != 0).unwrap_or(product_limit)
    }

    /// Whether any tier has its own limit for each user.
    pub(super) fn has_limit(&self) -> bool {
        self.0.iter().any(|view| view.terms.per_user_limit != 0)
    }

    /// The free units that this tier must leave for the others.
    #[inline]
    pub(super) fn set_aside_for_others(&self, tier: u8, time_ms: u64) -> u64 {
        self.others(tier).map(|view| view.free(time_ms)).sum()
    }

    /// The earliest time at which units of another tier become available to this one.
    pub(super) fn earliest_release_ms(&self, tier: u8, time_ms: u64) -> Option<u64> {
        let with_units = self.others(tier).filter(|view| view.free(time_ms) > 0);
        with_units.map(|view| view.terms.set_aside_until_ms).min()
    }

    /// The times at which set-aside units become available to all users. 0 stands for none.
    pub(super) fn release_times(&self) -> impl Iterator<Item = u64> {
        self.0.iter().map(|view| view.terms.set_aside_until_ms)
    }

    fn others(&self, tier: u8) -> impl Iterator<Item = &TierView> {
        self.0.iter().filter(move |view| view.tier != tier)
    }

    /// Takes up to `units` of the tier's free set-aside units. Returns how many it has taken.
    #[inline]
    pub(super) fn take(&mut self, tier: u8, time_ms: u64, units: u32) -> u32 {
        let Some(view) = self.0.iter_mut().find(|view| view.tier == tier) else { return 0 };
        if fault::is_on(Mutant::TierTakesPublicUnitsFirst) {
            return 0;
        }
        let taken = view.free(time_ms).min(units.into());
        view.taken += taken;
        taken as u32
    }

    /// Returns units that [`Self::take`] has taken.
    #[inline]
    pub(super) fn give_back(&mut self, tier: u8, units: u32) {
        if units == 0 || fault::is_on(Mutant::TierUnitsNotReturned) {
            return;
        }
        let view = self.0.iter_mut().find(|view| view.tier == tier);
        let view = view.expect("a tier exists while its units are held");
        view.taken = view.taken.checked_sub(units.into()).expect("the tier has given these units");
        self.0.retain(is_in_use);
    }

    /// The tier as it would be with these terms.
    fn with_terms(&self, tier: u8, terms: TierTerms) -> TierView {
        TierView { tier, terms, taken: self.get(tier).map_or(0, |view| view.taken) }
    }

    fn set_terms(&mut self, tier: u8, terms: TierTerms) {
        let view = self.with_terms(tier, terms);
        match self.0.binary_search_by_key(&tier, |view| view.tier) {
            Ok(position) => self.0[position] = view,
            Err(position) => self.0.insert(position, view),
        }
        self.0.retain(is_in_use);
    }

    /// Whether the tiers of a loaded product satisfy the invariants.
    pub(super) fn is_valid(&self, product: &LedgerProduct, time_ms: u64) -> bool {
        let is_valid = |view: &TierView| {
            is_in_use(view)
                && view.taken <= STOCK_MAX
                && first_out_of_range(product, view.tier, &view.terms).is_none()
        };
        self.0.len() <= PRODUCT_TIERS_MAX
            && self.0.is_sorted_by(|view, next| view.tier < next.tier)
            && self.0.iter().all(is_valid)
            && self.set_aside_for_others(0, time_ms) <= product.free()
    }
}

impl<E: EffectSink> EntryApplier<'_, E> {
    pub(super) fn put_tier(&mut self, item: &PutTierItem) -> Answer {
        let (tier, terms) = (item.tier, item.terms());
        let slot = match self.find_changeable_product(item.product().0) {
            Ok(slot) => slot,
            Err(answer) => return answer,
        };
        let product = self.ledger.products.get(slot);
        if let Some((field, value, low, high)) = first_out_of_range(product, tier, &terms) {
            return Answer::invalid(self.at, field, value, low, high);
        }
        let current = product.tiers.get(tier);
        if current.map(|view| view.terms).unwrap_or_default() == terms {
            return Answer::done(self.at, 0);
        }
        if current.is_none() && product.tiers.0.len() == PRODUCT_TIERS_MAX {
            let high = PRODUCT_TIERS_MAX as u64;
            return Answer::invalid(self.at, RefusedField::ProductTiers, high + 1, 0, high);
        }
        let time_ms = self.at.time_ms;
        let has_units = |product: &LedgerProduct| {
            product.has_free(tier, time_ms, product.tiers.with_terms(tier, terms).free(time_ms))
        };
        match self.sweep_until(slot, &mut 0, has_units) {
            Ok(()) => {}
            Err(ExpireOutcome::SweepLimitReached) => return Answer::busy(SWEEP_RETRY_MS),
            Err(_) => return self.state_for_tier(slot, tier).insufficient_answer(self.at),
        }
        let product = self.ledger.products.get_mut(slot);
        self.ledger.deadlines.remove_windows(slot, product);
        product.tiers.set_terms(tier, terms);
        self.ledger.deadlines.add_windows(slot, product);
        Answer::done(self.at, self.emit_terms_changed(slot))
    }

    /// Finds a product that is not retired. Returns an error with the answer if there is none.
    pub(super) fn find_changeable_product(&self, id: u64) -> Result<u32, Answer> {
        let slot = self.find_product(id)?;
        match self.ledger.products.get(slot).retired {
            true => Err(Answer::status_only(self.at, Status::Retired)),
            false => Ok(slot),
        }
    }
}

/// Whether a tier must be stored. A tier without terms stays while any of its set-aside units are
/// held or sold.
fn is_in_use(view: &TierView) -> bool {
    view.terms != TierTerms::default() || view.taken > 0
}

/// Returns the first invalid field of a tier: the field, its value, and the lowest and highest
/// allowed value.
fn first_out_of_range(
    product: &LedgerProduct,
    tier: u8,
    terms: &TierTerms,
) -> Option<(RefusedField, u64, u64, u64)> {
    let set_aside = terms.set_aside;
    let (stock_field, stock_max) = match product.is_unlimited() {
        true => (RefusedField::Unlimited, 0),
        false => (RefusedField::Stock, STOCK_MAX),
    };
    // A retired product forgets its buyers, and its tiers keep their limits.
    let limit_max = if product.has_forgotten_buyers && !product.retired { 0 } else { u32::MAX };
    let ranges = [
        (RefusedField::Tier, tier.into(), 1, u8::MAX.into()),
        (stock_field, set_aside, 0, stock_max),
        (RefusedField::SetAsideUntilMs, terms.set_aside_until_ms, set_aside.min(1), u64::MAX),
        (RefusedField::PerUserLimit, terms.per_user_limit.into(), 0, limit_max.into()),
    ];
    ranges.into_iter().find(|(_, value, low, high)| !(low..=high).contains(&value))
}

/// The layout of [`TierView`] in an image.
#[derive(Archive, Serialize, Deserialize)]
#[rkyv(remote = TierView)]
pub struct StoredTier {
    tier: u8,
    #[rkyv(with = StoredTierTerms)]
    terms: TierTerms,
    taken: u64,
}

impl From<StoredTier> for TierView {
    fn from(StoredTier { tier, terms, taken }: StoredTier) -> Self {
        Self { tier, terms, taken }
    }
}

/// The layout of [`TierTerms`] in an image.
#[derive(Archive, Serialize, Deserialize)]
#[rkyv(remote = TierTerms)]
pub struct StoredTierTerms {
    early_ms: u64,
    per_user_limit: u32,
    set_aside: u64,
    set_aside_until_ms: u64,
}

impl From<StoredTierTerms> for TierTerms {
    fn from(stored: StoredTierTerms) -> Self {
        let StoredTierTerms { early_ms, per_user_limit, set_aside, set_aside_until_ms } = stored;
        Self { early_ms, per_user_limit, set_aside, set_aside_until_ms }
    }
}
