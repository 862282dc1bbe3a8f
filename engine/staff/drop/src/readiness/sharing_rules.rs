//! The rules for a product that a drop shares with usual orders, other drops or bundles. They name
//! each way in which the drop can sell less than its plan says.

use std::collections::{HashMap, HashSet};

use sluice_client::ProductKey;
use sluice_protocol::drops::{NEVER, NO_QUOTA, OfferTerms};

use crate::appetite::DropAppetite;
use crate::catalogue::{CatalogueProduct, DropCatalogue};
use crate::outside::sells_outside_drops;
use crate::presale::PresalePart;
use crate::problems::{ProblemSeverity, SaleProblem};

/// What the rules for one product read.
#[derive(Clone, Copy)]
struct SharingFacts<'a> {
    drop: &'a DropCatalogue,
    own: &'a DropAppetite,
    product: &'a CatalogueProduct,
    offer: &'a OfferTerms,
    /// For each part, the number of the drop's bundles that contain it.
    bundles: &'a HashMap<&'a ProductKey, usize>,
    is_coming: bool,
    /// Whether its own terms would sell it during the round.
    is_everyday: bool,
}

/// A hint with its code, its message and its condition.
type SharingRule = (&'static str, &'static str, fn(SharingFacts<'_>) -> bool);

const SHARING_RULES: &[SharingRule] = &[
    (
        "shelf_off_sale",
        "While the drop runs, its units beyond the quota are off sale. To go on selling them, \
        set `usual_orders = true` in the file, and let the shop ask for the deal.",
        |it| {
            it.is_everyday
                && !it.drop.terms.added.has_usual_orders
                && it.has_quota()
                && it.need() < it.product.free()
        },
    ),
    (
        "quota_not_kept",
        "Other orders can take the units of its quota before the start. To prevent this, set \
        `keep_back = true` in the file.",
        |it| it.is_coming && !it.drop.terms.added.keeps_back && it.has_quota() && it.is_exposed(),
    ),
    (
        "no_usual_orders",
        "It does not sell outside drops, so each item that does not ask for the deal is \
        refused. To sell it on its own terms too, use `sluice product open`.",
        |it| it.drop.terms.added.has_usual_orders && !it.is_everyday && !it.product.is_capacity,
    ),
    (
        "sells_during_pause",
        "The pause stops only the drop. Anybody can still buy it on its own terms, without the \
        drop's limits. To stop that too, use `sluice product close`.",
        |it| {
            it.drop.is_paused()
                && (it.is_coming || it.drop.terms.added.has_usual_orders)
                && it.product.sells_alone(it.drop.now_ms)
        },
    ),
    (
        "stock_contested",
        "Other drops or open carts come first, and can leave fewer units than this drop offers. \
        Add units, or set quotas that the stock covers together.",
        |it| it.is_contested(),
    ),
    (
        "takes_from_other_drop",
        "This drop can take units that another one offers. Add units, or set quotas that the \
        stock covers together.",
        |it| it.drop.others.iter().any(|other| it.deprives(other)),
    ),
    (
        "later_slots_uncovered",
        "Later slots can have fewer units, because no stock is certain for them. Add deliveries \
        in time.",
        |it| it.own.has_later_slots() && (it.is_exposed() || it.can_run_out()),
    ),
    (
        "parts_not_kept",
        "The drop does not keep the parts of this bundle from other orders. To keep them, add \
        each part to the drop, with a quota of its own.",
        |it| {
            let added = &it.drop.terms.added;
            let is_loose = |part: &CatalogueProduct| {
                part.stock.is_some() && part.offer.as_ref().is_none_or(|it| it.quota == NO_QUOTA)
            };
            (added.keeps_back || added.has_usual_orders) && it.parts().any(is_loose)
        },
    ),
    (
        "parts_contested",
        "Other products of the drop can use up one of its parts before its quota is sold.",
        |it| it.offer.quota != NO_QUOTA && it.parts().any(|part| it.shares_part(part)),
    ),
    (
        "capacity_as_quota",
        "Its capacity also limits it outside this drop, and in later ones. To limit only this \
        drop, write a `quota` at the top of the file instead.",
        |it| it.product.stock.is_some() && it.parts().any(|part| part.is_capacity),
    ),
    (
        "presale_outdated",
        "Its units have changed since its presale was computed from a share. Apply the file \
        again, or save the drop in the console.",
        |it| {
            let presale = PresalePart::of_offer(it.offer);
            it.is_coming && presale != presale.within(it.product.presale_base(it.offer.quota))
        },
    ),
];

pub(super) fn sharing_problems(drop: &DropCatalogue) -> Vec<SaleProblem> {
    let Some(round) = drop.round() else { return Vec::new() };
    let own = &drop.appetite();
    let is_coming = drop.is_coming();
    let mut bundles = HashMap::new();
    for (part, _) in drop.offers().flat_map(|(product, _)| &product.contains) {
        *bundles.entry(part).or_default() += 1;
    }
    let start_ms = if round.opens_ms == NEVER { 0 } else { round.opens_ms }.max(drop.now_ms);
    let facts = drop.offers().map(|(product, offer)| {
        let is_everyday = product.sells_alone(start_ms) && !product.is_capacity;
        SharingFacts { drop, own, product, offer, bundles: &bundles, is_coming, is_everyday }
    });
    let facts: Vec<_> = facts.collect();
    let problem = |&(code, message, applies): &SharingRule| {
        let affected = facts.iter().filter(|facts| applies(**facts));
        let products = affected.map(|facts| (facts.product.key.clone(), None)).collect();
        SaleProblem { severity: ProblemSeverity::Hint, code, message, products }
    };
    let problems = SHARING_RULES.iter().map(problem).chain(stopped_bundles(drop, own));
    problems.filter(|it| !it.products.is_empty()).collect()
}

/// Both sides of a bundle whose part another drop has for itself.
fn stopped_bundles(drop: &DropCatalogue, own: &DropAppetite) -> [SaleProblem; 2] {
    let taken: HashSet<_> = drop.others.iter().flat_map(|it| it.stopped_parts(own)).collect();
    let bundles =
        drop.offers().filter(|(it, _)| it.contains.iter().any(|it| taken.contains(&it.0)));
    let parts: HashSet<_> = drop.others.iter().flat_map(|it| own.stopped_parts(it)).collect();
    [
        SaleProblem {
            severity: ProblemSeverity::Error,
            code: "part_in_other_drop",
            message: "Another drop has one of its parts, so this bundle does not sell while that \
                drop runs. Give that drop usual orders, or another time.",
            products: bundles.map(|(it, _)| (it.key.clone(), None)).collect(),
        },
        SaleProblem {
            severity: ProblemSeverity::Hint,
            code: "stops_other_bundle",
            message: "It is a part of a bundle in another drop, which does not sell while this \
                drop runs. To prevent this, set `usual_orders = true` in the file.",
            products: parts.into_iter().map(|key| (key.clone(), None)).collect(),
        },
    ]
}

impl<'a> SharingFacts<'a> {
    fn need(self) -> u64 {
        self.own.need(&self.product.key)
    }

    fn has_quota(self) -> bool {
        self.need() < NO_QUOTA
    }

    fn parts(self) -> impl Iterator<Item = &'a CatalogueProduct> {
        self.product.contains.iter().filter_map(|(key, _)| self.drop.find(key))
    }

    /// Whether orders outside drops can use it up, also through a bundle.
    fn is_exposed(self) -> bool {
        let is_part = self.bundles.contains_key(&self.product.key);
        let stored = self.product.stored.filter(|it| !it.terms.unlimited);
        stored.is_some_and(|it| sells_outside_drops(&it) || (it.is_drawn_on && !is_part))
    }

    /// The free units that the present round of a drop has, whatever the other drops sell.
    fn units_for(self, drop: &DropAppetite, product: &CatalogueProduct) -> u64 {
        let others = self.drop.others.iter().filter(|other| !std::ptr::eq(*other, drop));
        others
            .map(|it| it.units_ahead_of(drop, &product.key))
            .fold(product.free(), u64::saturating_sub)
    }

    fn is_contested(self) -> bool {
        let certain =
            |it: &CatalogueProduct| self.units_for(self.own, it).min(self.own.need(&it.key));
        let offered =
            self.need().min(self.product.unsold().saturating_sub(self.product.round_held));
        // Any product can fill a shared quota.
        let singles = self
            .drop
            .offers()
            .map(|(it, _)| it)
            .filter(|it| it.contains.is_empty() && !it.is_capacity);
        certain(self.product) < offered
            && self.own.shared_need().is_none_or(|need| singles.map(certain).sum::<u64>() < need)
    }

    fn deprives(self, other: &DropAppetite) -> bool {
        let key = &self.product.key;
        let need @ 1.. = other.need(key) else { return false };
        let units = self.units_for(other, self.product);
        units.saturating_sub(self.own.units_ahead_of(other, key)) < need.min(units)
    }

    fn can_run_out(self) -> bool {
        let all = self.drop.others.iter().chain([self.own]);
        all.map(|it| it.whole_need(&self.product.key)).sum::<u64>() > self.product.free()
    }

    fn shares_part(self, part: &CatalogueProduct) -> bool {
        let is_scarce = part.stock.is_some() || part.offer.iter().any(|it| it.quota != NO_QUOTA);
        let sells_singly = part.offer.is_some() && !part.is_capacity;
        is_scarce && (sells_singly || self.bundles.get(&part.key) > Some(&1))
    }
}
