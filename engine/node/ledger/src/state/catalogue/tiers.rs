//! The tiers of one product.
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
use sluice_protocol::schedule::Opening;
use sluice_protocol::tier::{TierTerms, TierView};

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
    pub(crate) fn get(&self, tier: u8) -> Option<&TierView> {
        self.0.iter().find(|view| view.tier == tier)
    }

    /// When the product opens for this tier. `opens_ms` is the opening time for other users.
    #[inline]
    pub(crate) fn opens_ms(&self, tier: u8, opens_ms: u64) -> u64 {
        match self.get(tier) {
            Some(view) if Opening::from_field(opens_ms) != Opening::Unscheduled => {
                opens_ms.saturating_sub(view.terms.early_ms)
            }
            _ => opens_ms,
        }
    }

    /// The limit for each user of this tier. `product_limit` is the limit for other users.
    #[inline]
    pub(crate) fn per_user_limit(&self, tier: u8, product_limit: u32) -> u32 {
        let own = self.get(tier).map(|view| view.terms.per_user_limit);
        own.filter(|limit| *limit != 0).unwrap_or(product_limit)
    }

    /// Whether any tier has its own limit for each user.
    pub(crate) fn has_limit(&self) -> bool {
        self.0.iter().any(|view| view.terms.per_user_limit != 0)
    }

    /// The free units that this tier must leave for the others.
    #[inline]
    pub(crate) fn set_aside_for_others(&self, tier: u8, time_ms: u64) -> u64 {
        self.others(tier).map(|view| view.free(time_ms)).sum()
    }

    /// The earliest time at which units of another tier become available to this one.
    #[inline]
    pub(crate) fn earliest_release_ms(&self, tier: u8, time_ms: u64) -> Option<u64> {
        let with_units = self.others(tier).filter(|view| view.free(time_ms) > 0);
        with_units.map(|view| view.terms.set_aside_until_ms).min()
    }

    /// The times at which set-aside units become available to all users. 0 stands for none.
    pub(crate) fn release_times(&self) -> impl Iterator<Item = u64> {
        self.0.iter().map(|view| view.terms.set_aside_until_ms)
    }

    fn others(&self, tier: u8) -> impl Iterator<Item = &TierView> {
        self.0.iter().filter(move |view| view.tier != tier)
    }

    /// Takes up to `units` of the tier's free set-aside units. Returns how many it has taken.
    #[inline]
    pub(crate) fn take(&mut self, tier: u8, time_ms: u64, units: u32) -> u32 {
        let Some(view) = self.0.iter_mut().find(|view| view.tier == tier) else { return 0 };
        let taken = view.free(time_ms).min(units.into());
        view.taken += taken;
        taken as u32
    }

    /// Returns units that [`Self::take`] has taken.
    #[inline]
    pub(crate) fn give_back(&mut self, tier: u8, units: u32) {
        if units == 0 {
            return;
        }
        let view = self.0.iter_mut().find(|view| view.tier == tier);
        let view = view.expect("a tier exists while its units are held");
        view.taken = view.taken.checked_sub(units.into()).expect("the tier has given these units");
        self.0.retain(is_in_use);
    }

    /// Takes this many free units out of those that are set aside, the highest tier first.
    pub(crate) fn lower_set_aside(&mut self, mut units: u64, time_ms: u64) {
        for view in self.0.iter_mut().rev() {
            let lowered = view.free(time_ms).min(units);
            view.terms.set_aside -= lowered;
            units -= lowered;
        }
    }

    /// Sets the held and sold units of a tier in the offer of a drop.
    pub(crate) fn set_taken(&mut self, tier: u8, units: u64) {
        self.0.iter_mut().filter(|view| view.tier == tier).for_each(|view| view.taken = units);
    }

    /// The tier as it would be with these terms.
    pub(crate) fn with_terms(&self, tier: u8, terms: TierTerms) -> TierView {
        TierView { tier, terms, taken: self.get(tier).map_or(0, |view| view.taken) }
    }

    pub(crate) fn set_terms(&mut self, tier: u8, terms: TierTerms) {
        let view = self.with_terms(tier, terms);
        match self.0.binary_search_by_key(&tier, |view| view.tier) {
            Ok(position) => self.0[position] = view,
            Err(position) => self.0.insert(position, view),
        }
        self.0.retain(is_in_use);
    }
}

impl FromIterator<TierView> for ProductTiers {
    fn from_iter<I: IntoIterator<Item = TierView>>(sorted: I) -> Self {
        Self(sorted.into_iter().collect())
    }
}

/// Whether a tier must be stored. A tier without terms stays while any of its set-aside units are
/// held or sold.
pub(crate) fn is_in_use(view: &TierView) -> bool {
    view.terms != TierTerms::default() || view.taken > 0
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
