//! What the ledger publishes about a product after each entry.

use sluice_protocol::deal::Binding;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::sale::SaleSettings;
use sluice_protocol::schedule::Schedule;
use sluice_protocol::{Answer, ProductId};

use super::offer::ProductOffer;
use super::product::LedgerProduct;
use super::tiers::ProductTiers;
use crate::state::applied_log::GracePeriod;
use crate::vocabulary::outcome::{Refusal, ToAnswer};

/// The state of a product that is published after each entry. The frontend uses it to answer from
/// committed state. Under the offer of a drop, it has the units and the terms of this offer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProductState {
    /// The product.
    pub product: ProductId,
    /// Units that can be reserved. Always 0 if the product is unlimited.
    pub free: u64,
    /// Held units, including those of due holds that were not swept yet.
    pub held: u64,
    /// When the first hold expires, in ledger milliseconds. 0 if no units are held.
    pub earliest_return_ms: u64,
    /// The later of the opening times of the product and of its sale.
    pub opens_ms: u64,
    /// The earlier of the closing times of the product and of its sale. 0 = never.
    pub closes_ms: u64,
    /// The largest number of units per user. See [`sluice_protocol::request::ProductTerms`].
    pub per_user_limit: u32,
    /// Whether the product has no stock limit.
    pub unlimited: bool,
    /// Whether the product is sealed, so that its stock can never grow.
    pub sealed: bool,
    /// What limits `free`.
    pub binds: Binding,
}

impl ProductState {
    /// The state for the users of one tier at this ledger time. It has the tier's opening time and
    /// limit. Units that are set aside for other tiers count as held, because they can return.
    #[inline]
    pub fn for_tier(mut self, tiers: &ProductTiers, tier: u8, time_ms: u64) -> Self {
        self.opens_ms = tiers.opens_ms(tier, self.opens_ms);
        self.per_user_limit = tiers.per_user_limit(tier, self.per_user_limit);
        if let Some(release_ms) = tiers.earliest_release_ms(tier, time_ms) {
            let set_aside = tiers.set_aside_for_others(tier, time_ms);
            if self.free.min(set_aside) > 0 {
                self.binds = Binding::SetAside;
            }
            self.free = self.free.saturating_sub(set_aside);
            self.held += set_aside;
            if !(1..release_ms).contains(&self.earliest_return_ms) {
                self.earliest_return_ms = release_ms;
            }
        }
        self
    }

    /// Applies a quota that allows `room` units now, and `unsold` ones if all holds end.
    pub(crate) fn limit(&mut self, room: u64, unsold: u64, binds: Binding) {
        let unsold = unsold.min(self.free + self.held);
        if room < self.free {
            self.free = room;
            self.binds = binds;
        }
        self.held = unsold.saturating_sub(self.free);
    }

    /// Notes a further time at which units can become free, unless it is 0.
    pub(crate) fn expect_return(&mut self, time_ms: u64) {
        if time_ms != 0 && !(1..time_ms).contains(&self.earliest_return_ms) {
            self.earliest_return_ms = time_ms;
        }
    }

    /// Whether no hold is due at this ledger time. Then `free` is exact. Otherwise a request that
    /// lacks units or exceeds the user's limit must be decided by the log, which sweeps first.
    pub fn has_no_due_holds(&self, now_ms: u64) -> bool {
        self.earliest_return_ms == 0 || self.earliest_return_ms > now_ms
    }

    /// Whether this many units can be reserved.
    #[inline]
    pub fn has_free(&self, units: u64) -> bool {
        self.unlimited || self.free >= units
    }

    /// The answer if there are too few units. Only valid if no hold of the product is due at `at`.
    pub fn shortage_answer(&self, at: LedgerPosition) -> Answer {
        self.shortage().to_answer(at)
    }

    #[inline]
    pub(crate) fn shortage(&self) -> Refusal {
        if self.sealed && self.free == 0 && self.held == 0 {
            return Refusal::SoldOut { component: 0 };
        }
        self.insufficient()
    }

    pub(crate) fn insufficient(&self) -> Refusal {
        let Self { free, held, earliest_return_ms, .. } = *self;
        Refusal::Insufficient { free, held, earliest_return_ms, component: 0 }
    }

    /// When both the product and its sale are open.
    #[inline]
    pub fn schedule(&self) -> Schedule {
        Schedule::from_fields(self.opens_ms, self.closes_ms)
    }
}

impl LedgerProduct {
    /// The state for the orders of one round. Units that a presale must leave count as held.
    #[inline]
    pub(crate) fn state_under(&self, offer: &ProductOffer, grace: GracePeriod) -> ProductState {
        let (opens_ms, closes_ms) = offer.schedule.to_fields();
        let stock = self.free_stock_for(offer.round);
        let free = offer.room().min(stock);
        let binds = match () {
            () if free < stock => offer.binding(),
            () if stock < self.free() => Binding::Kept,
            () => Binding::Stock,
        };
        let unlimited = self.is_unlimited() && !offer.has_quota();
        let mut earliest_return_ms = self.earliest_return_ms(grace);
        if offer.present_quota < offer.quota
            && !(1..offer.presale_until_ms).contains(&earliest_return_ms)
        {
            earliest_return_ms = offer.presale_until_ms;
        }
        ProductState {
            product: ProductId(self.id),
            free: if unlimited { 0 } else { free },
            held: offer.unsold().min(stock + self.held()) - free,
            earliest_return_ms,
            opens_ms,
            closes_ms,
            per_user_limit: offer.limit,
            unlimited,
            // A quota can grow, so only the stock can make a refusal final.
            sealed: self.sealed && !self.is_unlimited() && self.free() + self.held() == 0,
            binds: self.binding_for(binds),
        }
    }

    /// The state under its own terms.
    #[inline]
    pub(crate) fn own_state(&self, grace: GracePeriod, sale: Option<SaleSettings>) -> ProductState {
        let (opens_ms, closes_ms) = self.schedule(sale).to_fields();
        ProductState {
            product: ProductId(self.id),
            free: self.free(),
            held: self.held(),
            earliest_return_ms: self.earliest_return_ms(grace),
            opens_ms,
            closes_ms,
            per_user_limit: self.per_user_limit,
            unlimited: self.is_unlimited(),
            sealed: self.sealed,
            binds: self.binding_for(Binding::Stock),
        }
    }
}
