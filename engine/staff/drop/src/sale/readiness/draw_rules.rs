//! The rules for each pair of a product and one on which it draws. The stock and the limits of a
//! drawn product apply, but not its times, nor the tickets and the rates of its sale.

use std::collections::HashMap;

use sluice_client::{ProductKey, RateLimit};

use super::facts::{DrawnProduct, ProductFacts, end_ms, is_parked, start_ms};
use super::{ProblemSeverity, ReadinessRule};
use crate::sale::catalogue::{ListedProduct, ListedSale, SaleCatalogue};

/// What is wrong with a draw. Only the first fault of a pair is reported.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DrawFault {
    AboveLimit,
    AboveSaleLimit,
    AboveStock,
    /// The drawn product is all the stock that the sale protects, and can be bought outside it.
    OpenSource,
    /// A product outside the sale takes the units that the sale protects.
    FromOutside,
    SoldOut,
    OnlyForTiers,
    /// The drawn product is also sold outside the sale, as an ordinary part of a bundle is.
    Shared,
}

/// A product, one on which it draws, and their fault.
pub(super) type FaultyDraw = (ProductKey, ProductKey, DrawFault);

pub(super) const DRAW_RULES: &[ReadinessRule<DrawFault>] = &[
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "draw_above_limit",
        message: "One unit draws more than the limit of the drawn product allows a user, so \
            nobody can buy it. Raise that `limit` in the file.",
        applies: |fault| *fault == DrawFault::AboveLimit,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "draw_above_sale_limit",
        message: "One unit draws more than the sale of the drawn product allows a user, so nobody \
            can buy it. Each drawn unit counts. Raise that `limit` in the file.",
        applies: |fault| *fault == DrawFault::AboveSaleLimit,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "draw_above_stock",
        message: "One unit draws more than the stock of the drawn product, so nobody can buy it. \
            Unless that product is sealed, add units with `sluice product restock`.",
        applies: |fault| *fault == DrawFault::AboveStock,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "source_open",
        message: "Anyone can buy the drawn product directly, without the rules of the sale. Add \
            it to `[products]` in the file, or use `sluice product close`.",
        applies: |fault| *fault == DrawFault::OpenSource,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "drawn_from_outside",
        message: "It is not in this sale, so its buyers get the drawn units without the schedule, \
            the tickets and the rates of the sale. Add it to `[products]` in the file, or use \
            `sluice product close`.",
        applies: |fault| *fault == DrawFault::FromOutside,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "source_sold_out",
        message: "Too few units of the drawn product are left. See `sluice product show`.",
        applies: |fault| *fault == DrawFault::SoldOut,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "draw_only_for_tiers",
        message: "Only users of a tier can buy it, because of the limit or the set-aside units of \
            the drawn product.",
        applies: |fault| *fault == DrawFault::OnlyForTiers,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "source_shared",
        message: "Buyers outside this sale can take the units of the drawn product.",
        applies: |fault| *fault == DrawFault::Shared,
    },
];

/// Finds the faults of the draws of a sale, and of those that reach its units from outside.
pub(super) fn find_faults(catalogue: &SaleCatalogue, products: &[ProductFacts]) -> Vec<FaultyDraw> {
    let sale = &catalogue.sale;
    let mut faults = Vec::new();
    // For each product whose units the sale sells, the fault of a draw on it from outside.
    let mut if_drawn: HashMap<&ProductKey, DrawFault> = HashMap::new();
    for facts in products {
        if_drawn.insert(&facts.product.key, DrawFault::FromOutside);
        for source in &facts.sources {
            let is_protected = is_protected(sale, facts, source);
            if is_protected {
                if_drawn.insert(&source.product.key, DrawFault::FromOutside);
            } else if !source.is_member && !source.product.terms.unlimited {
                if_drawn.entry(&source.product.key).or_insert(DrawFault::Shared);
            }
            let is_open = !source.is_member && sells_during(catalogue, &source.product);
            let fault = own_fault(facts, source).or(match is_open {
                true if is_protected && source.sale.is_none() => Some(DrawFault::OpenSource),
                true if !source.product.terms.unlimited => Some(DrawFault::Shared),
                _ => None,
            });
            let pair = |fault| (facts.product.key.clone(), source.product.key.clone(), fault);
            faults.extend(fault.map(pair));
        }
    }
    let outside = catalogue.products.iter().filter(|product| product.sale != Some(sale.name));
    for product in outside.filter(|product| sells_during(catalogue, product)) {
        for (source, _) in &product.draws {
            faults
                .extend(if_drawn.get(source).map(|it| (product.key.clone(), source.clone(), *it)));
        }
    }
    faults
}

/// Why buyers in the sale cannot get the drawn units.
fn own_fault(facts: &ProductFacts, source: &DrawnProduct) -> Option<DrawFault> {
    let can_take = |tier| source.allows(tier) && source.has_units(tier, facts.closes_ms());
    if !facts.buyer_tiers().any(|tier| source.allows(tier)) {
        return Some(DrawFault::AboveLimit);
    }
    if facts.exceeds_sale_limit(source) {
        return Some(DrawFault::AboveSaleLimit);
    }
    if source.product.total() < source.each.into() {
        return Some(DrawFault::AboveStock);
    }
    if !facts.buyer_tiers().any(can_take) {
        return Some(DrawFault::SoldOut);
    }
    (!can_take(0)).then_some(DrawFault::OnlyForTiers)
}

/// Whether the sale has rules for buyers, and this product has no stock but what lies outside it.
fn is_protected(sale: &ListedSale, facts: &ProductFacts, source: &DrawnProduct) -> bool {
    let has_rules = sale.settings.requires_ticket
        || sale.per_user_limit > 0
        || [sale.settings.user_rate, sale.settings.sale_rate] != [RateLimit::NONE; 2];
    has_rules
        && facts.product.terms.unlimited
        && !source.product.terms.unlimited
        && !facts.sources.iter().any(|source| source.is_member)
}

/// Whether a product outside a sale can be ordered before this sale has closed.
fn sells_during(catalogue: &SaleCatalogue, product: &ListedProduct) -> bool {
    let sale = &catalogue.sale;
    let other = product.sale.and_then(|name| catalogue.other_sales.get(&name).copied());
    let now_ms = sale.now_ms;
    let from_ms = other.map_or(now_ms, |it| start_ms(&it, now_ms)).max(product.terms.opens_ms);
    let closes_ms =
        [product.terms.closes_ms, other.map_or(0, |it| it.closes_ms), sale.settings.closes_ms];
    closes_ms.into_iter().all(|closes_ms| from_ms < end_ms(closes_ms))
        && !is_parked(product, start_ms(&sale.settings, now_ms))
}
