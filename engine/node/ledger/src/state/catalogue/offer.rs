//! The offer of a drop, which stands in for the own terms of a product.

use sluice_protocol::deal::Binding;
use sluice_protocol::drops::NO_QUOTA;
use sluice_protocol::schedule::Schedule;

use super::tiers::ProductTiers;
use crate::vocabulary::fault::mutant;

/// The round of an order that belongs to no drop.
pub(crate) const NO_ROUND: u32 = 0;

#[inline]
pub(crate) fn is_of_drop(round: u32) -> bool {
    round != NO_ROUND
}

/// The tier among a product's own in which units of this round and tier count. 0 = none.
#[inline]
pub(crate) fn own_tier(round: u32, tier: u8) -> u8 {
    if is_of_drop(round) { 0 } else { tier }
}

/// What one round offers of one product now. It follows from the drop, and is not part of an image.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ProductOffer {
    pub(crate) round: u32,
    pub(crate) sale: u64,
    pub(crate) is_running: bool,
    /// Whether only the items that ask get it.
    pub(crate) has_usual_orders: bool,
    /// Whether its ordered units also count towards a quota of the whole drop.
    pub(crate) is_shared: bool,
    pub(crate) schedule: Schedule,
    pub(crate) quota: u64,
    /// The part of the quota that can be taken before `presale_until_ms`.
    pub(crate) present_quota: u64,
    pub(crate) presale_until_ms: u64,
    pub(crate) limit: u32,
    pub(crate) hold_ms: u32,
    pub(crate) allows_late_confirms: bool,
    pub(crate) tiers: ProductTiers,
    pub(crate) held: u64,
    pub(crate) sold: u64,
}

impl ProductOffer {
    /// The units that the quota allows now.
    #[inline]
    pub(crate) fn room(&self) -> u64 {
        mutant!(QuotaIgnoresHolds => return self.present_quota.saturating_sub(self.sold));
        self.present_quota.saturating_sub(self.held).saturating_sub(self.sold)
    }

    /// The units that it allows now or later, also after holds have ended.
    #[inline]
    pub(crate) fn unsold(&self) -> u64 {
        self.quota.saturating_sub(self.sold)
    }

    #[inline]
    pub(crate) fn has_quota(&self) -> bool {
        self.present_quota != NO_QUOTA || self.is_shared
    }

    /// What binds if [`Self::room`] does.
    #[inline]
    pub(crate) fn binding(&self) -> Binding {
        if self.present_quota < self.quota { Binding::Presale } else { Binding::Quota }
    }
}
