//! Whose terms apply to a product, and where its units count: in a round of a drop, or else in the
//! product and its sale. The rules ask here, and so need not tell the two apart.

use super::{OldPortion, round_growth};
use crate::LimitCheck;
use crate::catalogue::offer::NO_ROUND;
use crate::catalogue::sales::NO_SALE;
use crate::demand::{BasketDemand, ProductDemand, TierOffer};
use crate::outcome::Refusal;
use sluice_protocol::deal::Binding;

/// The sale and the round whose limits apply to a product of a demand.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct LimitScope {
    pub(crate) sale: u64,
    pub(crate) round: u32,
}

impl LimitScope {
    pub(super) const NONE: Self = Self { sale: NO_SALE, round: NO_ROUND };

    /// Whether its units are only for a round to which the other scope does not belong.
    #[inline]
    pub(crate) fn excludes(self, other: Self) -> bool {
        self.round != NO_ROUND && self.round != other.round
    }

    /// A round that has closed stays so for the orders of other rounds.
    #[inline]
    pub(crate) fn reopens_for(self, old: &[OldPortion]) -> bool {
        self.round == NO_ROUND || old.iter().any(|portion| portion.round == self.round)
    }
}

impl ProductDemand {
    #[inline]
    pub(crate) fn scope(&self) -> LimitScope {
        LimitScope { sale: self.sale, round: self.round }
    }
}

impl LimitCheck<'_> {
    /// The offer for a known product of a demand, whose tier is set.
    #[inline]
    pub(crate) fn offer_for(
        &self,
        wanted: &ProductDemand,
        user: u64,
        old: &[OldPortion],
    ) -> TierOffer {
        match wanted.round {
            NO_ROUND => self.own_offer(wanted),
            _ => self.shelf().round_offer(wanted, user, old),
        }
    }

    /// What its own terms offer to a product of a demand, with the units that the request replaces.
    #[inline]
    fn own_offer(&self, wanted: &ProductDemand) -> TierOffer {
        let product = self.stock.get(wanted.known_slot());
        let mut offer = self.offer_of(product, wanted.tier);
        // What a round keeps can become free again, so it counts as held.
        let kept = offer.state.free.saturating_sub(product.free_stock_for(NO_ROUND));
        offer.state.held += kept;
        if kept > 0 {
            offer.state.binds = Binding::Kept;
        }
        offer.state.free = offer.state.free - kept + wanted.replaced;
        offer
    }

    /// The longest time from the start of the held portion in this slot to its deadline.
    pub(crate) fn hold_age_of(&self, slot: u32) -> u32 {
        let product_slot = self.orders.get(slot).product;
        let product = self.stock.get(product_slot);
        product.hold_age_ms_for(match self.round_of(slot) {
            NO_ROUND => product.terms().hold_ms,
            round => self.shelf().offer_of_round(round, product_slot).hold_ms,
        })
    }

    #[inline]
    pub(crate) fn allows_late_confirm_of(&self, wanted: &ProductDemand) -> bool {
        match wanted.round {
            NO_ROUND => self.stock.get(wanted.known_slot()).allows_late_confirms(),
            round => self.shelf().offer_of_round(round, wanted.known_slot()).allows_late_confirms,
        }
    }

    /// The units of a user that count towards the limit of a product.
    #[inline]
    pub(crate) fn product_units_in(&self, round: u32, user: u64, product: u32) -> u64 {
        match round {
            NO_ROUND => self.limits.unit_counts().units(user, product),
            round => self.limits.tallies().product_units(round, user, product),
        }
    }

    /// The units of a user that count towards the limit of the whole scope.
    #[inline]
    pub(crate) fn units_in(&self, scope: LimitScope, user: u64) -> u64 {
        match scope.round {
            NO_ROUND => self.sale_units(scope.sale, user),
            round => self.limits.tallies().get(round, user).units,
        }
    }

    /// The units that a demand adds to these. `leaves` says which old portions no longer count.
    #[inline]
    pub(crate) fn growth_in(
        &self,
        scope: LimitScope,
        demand: &BasketDemand,
        old: &[OldPortion],
        leaves: impl Fn(&OldPortion) -> bool,
    ) -> u64 {
        match scope.round {
            NO_ROUND => self.sale_growth(demand, scope.sale, old, leaves),
            round => round_growth(demand, round, old, leaves),
        }
    }

    /// Refuses if a key of the demand would have too many units.
    #[inline]
    pub(crate) fn check_keys_in(
        &self,
        scope: LimitScope,
        demand: &BasketDemand,
        user: u64,
        old: &[OldPortion],
    ) -> Result<(), Refusal> {
        match scope.round {
            NO_ROUND => self.check_keys(demand, scope.sale, user, old),
            round => self.check_keys_in_round(demand, round, user, old),
        }
    }
}
