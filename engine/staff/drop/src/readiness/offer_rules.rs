//! The rules for each product of a drop that has not ended.

use std::collections::{HashMap, HashSet};

use sluice_client::ProductKey;
use sluice_protocol::drops::{NEVER, NO_QUOTA, OfferTerms};

use crate::catalogue::{CatalogueProduct, DropCatalogue};
use crate::groups::ListedGroup;
use crate::problems::{ProblemSeverity, ReadinessRule};

/// No payment is faster than this.
const PAYMENT_MS_MIN: u32 = 1000;

/// What the rules for one product read.
pub(super) struct OfferFacts {
    pub(super) product: CatalogueProduct,
    offer: OfferTerms,
    /// What it contains, with the units of each.
    parts: Vec<(CatalogueProduct, u32)>,
    is_part: bool,
    /// The length of the present round.
    round_ms: u64,
    drop_limit: u32,
    drop_has_limit: bool,
    drop_has_signer: bool,
    drop_has_presale: bool,
    is_open_outside: bool,
    has_group: bool,
    must_queue: bool,
}

pub(super) const OFFER_RULES: &[ReadinessRule<OfferFacts>] = &[
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "retired",
        message: "It is retired. Remove it from the drop.",
        applies: |it| it.product.is_retired(),
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "no_stock",
        message: "No unit is left in its stock. Add units with `sluice product restock`.",
        applies: |it| it.product.unsold() == 0 && it.product.round_sold == 0 && it.offer.quota > 0,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "never_open",
        message: "It opens only after its round has ended.",
        applies: |it| it.offer.opens_after_ms >= it.round_ms && !it.is_part,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "draw_above_limit",
        message: "It contains more of a product than the limit of that product allows a user.",
        applies: |it| it.parts.iter().any(|(part, each)| (1..*each).contains(&limit_of(part))),
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "draw_above_stock",
        message: "It contains more of a product than the stock or the quota of that product has.",
        applies: |it| it.parts.iter().any(|(part, each)| round_units(part) < u64::from(*each)),
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "hold_too_short",
        message: "Its holds end before anyone can pay, and it forbids late payments.",
        applies: |it| it.offer.hold_ms <= PAYMENT_MS_MIN && !it.offer.allows_late_confirms,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "group_lags",
        message: "A consumer group has reached its greatest lag, so all buyers must wait. Start \
            its consumer, and see `sluice group list`.",
        applies: |it| it.must_queue,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "tiers_without_key",
        message: "It has tiers, but the drop has no waiting room and no key, so no user can get \
            a tier. Add a key with `sluice drop key add`.",
        applies: |it| !it.offer.tiers.is_empty() && !it.drop_has_signer,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "quota_above_stock",
        message: "Its quota is higher than the units that are left, so the drop sells fewer.",
        applies: |it| it.offer.quota != NO_QUOTA && (1..it.offer.quota).contains(&it.round_units()),
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "sold_out",
        message: "This round has sold its quota. To sell more, raise the quota.",
        applies: |it| it.product.round_sold >= it.offer.quota,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "sold_out",
        message: "Its stock is sold. Add a delivery with `sluice product restock`.",
        applies: |it| it.product.round_sold > 0 && it.product.unsold() == 0,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "open_before_drop",
        message: "Anybody can buy it outside the drop, without the drop's limits, unless a stored \
            sale keeps it closed. To sell it only in drops, use `sluice product close`.",
        applies: |it| it.is_open_outside && !it.product.is_capacity,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "presale_without_tier",
        message: "It has a presale, but no tier can buy it early.",
        applies: |it| {
            it.offer.presale.is_some() && it.offer.leads_ms().next().is_none() && !it.is_part
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "presale_takes_all",
        message: "A tier can buy all its units before the public start. To prevent this, set \
            a smaller `presale`.",
        applies: |it| {
            it.offer.presale.is_none_or(|presale| (1..=presale).contains(&it.round_units()))
                && !it.drop_has_presale
                && it.offer.leads_ms().next().is_some()
                && is_scarce(&it.product)
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "capacity_unused",
        message: "No product of the drop contains this capacity, so it limits nothing.",
        applies: |it| it.product.is_capacity && !it.is_part,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "source_shared",
        message: "It contains a product that is not in the drop, whose units others can take.",
        applies: |it| it.parts.iter().any(|(part, _)| part.offer.is_none() && part.stock.is_some()),
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "short_hold",
        message: "Its holds end before anyone can pay, so others can take the units meanwhile.",
        applies: |it| it.offer.hold_ms <= PAYMENT_MS_MIN && it.offer.allows_late_confirms,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "tier_above_sale_limit",
        message: "A tier has a higher limit than the drop, whose limit applies to all tiers.",
        applies: |it| it.offer.tiers.values().any(|tier| (1..tier.limit).contains(&it.drop_limit)),
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "no_user_limit",
        message: "One user can buy all its units. To prevent this, set a limit.",
        applies: |it| {
            let mut all = it.parts.iter().map(|(part, _)| part).chain([&it.product]);
            !it.drop_has_limit
                && !it.product.is_capacity
                && all.clone().any(is_scarce)
                && all.all(|part| limit_of(part) == 0)
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "no_consumer_group",
        message: "No consumer group receives its events, so no order system gets its orders. Add \
            `[groups.orders]` to the file, or start a consumer.",
        applies: |it| !it.has_group,
    },
];

impl OfferFacts {
    pub(super) fn of_offers(drop: &DropCatalogue) -> Vec<Self> {
        let Some(round) = drop.round() else { return Vec::new() };
        // The product's own terms apply before the round, and after it.
        let outside_ms = if drop.is_running() { round.closes_ms } else { drop.now_ms };
        let parts: HashSet<_> =
            drop.offers().flat_map(|(it, _)| &it.contains).map(|(key, _)| key).collect();
        let facts = |(product, offer): (&CatalogueProduct, &OfferTerms)| {
            let id = product.stored.map(|stored| stored.id);
            let mut receivers = drop.groups.iter().flatten().filter(|group| group.receives(id));
            let contents = product.contains.iter();
            Self {
                product: product.clone(),
                offer: offer.clone(),
                parts: contents
                    .filter_map(|(key, each)| Some((drop.find(key)?.clone(), *each)))
                    .collect(),
                is_part: parts.contains(&product.key),
                round_ms: if round.opens_ms == NEVER {
                    NEVER
                } else {
                    round.closes_ms.saturating_sub(round.opens_ms)
                },
                drop_limit: drop.terms.limit,
                drop_has_limit: drop.has_limit(),
                drop_has_signer: drop.has_keys || drop.terms.room.is_some(),
                drop_has_presale: drop.terms.added.shared_presale > 0,
                is_open_outside: !drop.terms.added.has_usual_orders
                    && outside_ms != NEVER
                    && product.sells_alone(outside_ms),
                has_group: drop.groups.is_none() || receivers.clone().next().is_some(),
                must_queue: receivers.any(ListedGroup::stops_reserves),
            }
        };
        drop.offers().map(facts).collect()
    }

    /// The most units that the present round can sell of it, as far as its parts allow.
    fn round_units(&self) -> u64 {
        let of_parts = self.parts.iter().map(|(part, each)| round_units(part) / u64::from(*each));
        of_parts.fold(round_units(&self.product), u64::min)
    }

    /// Whether a new user can get one unit. Held units can return, and each slot has a new quota.
    pub(super) fn can_be_bought(&self, has_next_slot: bool) -> bool {
        let left = |it: &CatalogueProduct| {
            if has_next_slot { quota_of(it).min(it.unsold()) } else { units_left(it) }
        };
        !self.product.is_capacity
            && left(&self.product) > 0
            && self.parts.iter().all(|(part, each)| left(part) >= u64::from(*each))
    }
}

/// The most units that the present round can sell of all products. A part counts only once.
pub(super) fn units_of_round(drop: &DropCatalogue) -> u64 {
    let mut used = HashMap::<ProductKey, u64>::new();
    let mut sum = 0;
    for (product, _) in drop.offers().filter(|(it, _)| !it.is_capacity) {
        let parts = product
            .contains
            .iter()
            .filter_map(|(key, each)| Some((drop.find(key)?, u64::from(*each))));
        let parts = parts.chain([(product, 1)]);
        let left = |it: &CatalogueProduct| {
            round_units(it).saturating_sub(*used.get(&it.key).unwrap_or(&0))
        };
        let units = parts.clone().map(|(part, each)| left(part) / each).min().unwrap_or(0);
        parts.for_each(|(part, each)| *used.entry(part.key.clone()).or_default() += units * each);
        sum += units;
    }
    sum
}

fn quota_of(product: &CatalogueProduct) -> u64 {
    product.offer.as_ref().map_or(NO_QUOTA, |offer| offer.quota)
}

/// The most units that the present round can sell, with those that it has sold.
fn round_units(product: &CatalogueProduct) -> u64 {
    quota_of(product).min(product.unsold().saturating_add(product.round_sold))
}

fn units_left(product: &CatalogueProduct) -> u64 {
    round_units(product).saturating_sub(product.round_sold)
}

fn is_scarce(product: &CatalogueProduct) -> bool {
    round_units(product) < NO_QUOTA
}

fn limit_of(product: &CatalogueProduct) -> u32 {
    let own = product.stored.map_or(0, |stored| stored.terms.per_user_limit);
    product.offer.as_ref().map_or(own, |offer| offer.limit)
}
