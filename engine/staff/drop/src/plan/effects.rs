//! What a plan does to the shop, in a few sentences with totals. They compare the catalogue before
//! the plan with the one after it, so they hold whichever setting is the cause.

use schemars::JsonSchema;
use serde::Serialize;
use sluice_protocol::drops::{NEVER, NO_QUOTA};

use super::DropPlan;
use crate::appetite::DropAppetite;
use crate::catalogue::{CatalogueProduct, DropCatalogue};
use crate::doubts::StockLoss;
use crate::entries::describe_shut_entries;
use crate::remarks::{count_of, grouped};

/// A sentence about what a plan does to the stock or to the sales.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct PlanEffect {
    /// `written_off`, `added`, `sold_out`, `kept`, `off_sale`, `only_quota`, `beyond_quota` or
    /// `entries_shut`.
    pub code: &'static str,
    /// The sentence.
    pub text: String,
    /// The number of products that it concerns.
    pub product_count: u64,
    /// The units that it concerns.
    pub units: u64,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct EffectSum {
    products: u64,
    units: u64,
}

impl EffectSum {
    /// Of the products that have any units in it.
    fn of(units: impl Iterator<Item = u64>) -> Self {
        let add = |sum: Self, units| Self { products: sum.products + 1, units: sum.units + units };
        units.filter(|units| *units > 0).fold(Self::default(), add)
    }

    fn effect(
        self,
        code: &'static str,
        text: impl FnOnce(&str, &str) -> String,
    ) -> Option<PlanEffect> {
        let Self { products, units } = self;
        (products > 0).then(|| {
            let text = text(&count_of(products, "product"), &count_of(units, "unit"));
            PlanEffect { code, text, product_count: products, units }
        })
    }
}

impl DropPlan {
    pub(super) fn describe_effects(&mut self) {
        let mut loss = StockLoss::default();
        for (before, after) in self.changed_stock() {
            loss.add(&after.key, before.map_or(0, CatalogueProduct::unsold), after.unsold());
        }
        let lost = EffectSum { products: loss.products, units: loss.units };
        let goods = self.changed_stock().filter(|(_, after)| !after.is_capacity);
        let added = goods.map(|(before, after)| {
            after.unsold().saturating_sub(before.map_or(0, CatalogueProduct::unsold))
        });
        let emptied = self.changed_stock().filter(|(_, after)| after.free() == 0);
        let emptied = emptied.map(|(before, _)| before.map_or(0, CatalogueProduct::free));
        let mut effects = vec![
            lost.effect("written_off", |_, _| loss.sentence().unwrap_or_default()),
            EffectSum::of(emptied).effect("sold_out", |products, _| {
                format!("Takes {products} off sale at once: no free unit is left.")
            }),
            EffectSum::of(added)
                .effect("added", |products, units| format!("Adds {units} to {products}.")),
        ];
        effects.extend(self.describe_keeping());
        effects.extend([self.describe_shelves(), self.describe_quotas(), self.describe_entries()]);
        self.effects = effects.into_iter().flatten().collect();
        self.review.loss = loss;
    }

    /// Each limited product whose stock the plan sets, before and after.
    fn changed_stock(
        &self,
    ) -> impl Iterator<Item = (Option<&CatalogueProduct>, &CatalogueProduct)> {
        let changes = self.change.products.chunk_by(|it, next| next.adds_to(it));
        let changes = changes.map(|all| &all[0]).filter(|it| it.stock.is_some());
        changes.filter_map(|it| {
            let after = self.after.find(&it.product).filter(|after| after.stock.is_some())?;
            Some((self.before.find(&it.product), after))
        })
    }

    /// What usual orders lose at once, because the drop keeps its quota from them.
    fn describe_keeping(&self) -> [Option<PlanEffect>; 2] {
        let [before, after] = [&self.before, &self.after].map(KeptUnits::new);
        let products = self.after.offers().filter_map(|(product, _)| {
            let earlier = self.before.find(&product.key).filter(|it| it.stock.is_some())?;
            product.sells_alone(self.after.now_ms).then(|| (before.of(earlier), after.of(product)))
        });
        let products: Vec<_> = products.collect();
        let newly_kept = products.iter().map(|(old, new)| new.kept.saturating_sub(old.kept));
        let off_sale = products.iter().filter(|(old, new)| old.usual > 0 && new.usual == 0);
        let until = match self.after.round().map(|round| round.opens_ms) {
            _ if self.after.is_running() => "while the drop runs".to_owned(),
            None | Some(NEVER) => "until the drop starts, which has no date yet".to_owned(),
            Some(opens_ms) => format!("until the drop starts on {}", self.zone.format(opens_ms)),
        };
        [
            EffectSum::of(newly_kept).effect("kept", |products, units| {
                format!("Keeps {units} of {products} from other orders, from now on.")
            }),
            EffectSum::of(off_sale.map(|(_, new)| new.free)).effect("off_sale", |products, _| {
                format!("Takes {products} off sale at once and {until}: all free units are kept.")
            }),
        ]
    }

    /// The everyday products of which a round sells only the quota.
    fn describe_shelves(&self) -> Option<PlanEffect> {
        let [before, after] = [&self.before, &self.after].map(|drop| {
            let round = drop.round().filter(|_| !drop.terms.added.has_usual_orders)?;
            let start_ms = if round.opens_ms == NEVER { 0 } else { round.opens_ms };
            let appetite = drop.appetite();
            let products = drop.offers().map(|(product, _)| product).filter(|it| {
                it.sells_alone(start_ms.max(drop.now_ms)) && !it.is_capacity && it.stock.is_some()
            });
            let spare = products.map(|it| it.free().saturating_sub(appetite.need(&it.key)));
            Some((EffectSum::of(spare), round.start_ms(drop.presale_ms()), round.closes_ms))
        });
        let (sum, start_ms, end_ms) = after?;
        if before.is_some_and(|old| {
            old.0.products >= sum.products && (old.1, old.2) == (start_ms, end_ms)
        }) {
            return None;
        }
        let time =
            |ms, unknown: &str| if ms == NEVER { unknown.to_owned() } else { self.zone.format(ms) };
        let from =
            if self.after.is_running() { "now".to_owned() } else { time(start_ms, "the start") };
        let until = time(end_ms, "you end the drop");
        sum.effect("only_quota", |products, units| {
            format!("Takes the {units} beyond the quota of {products} off sale, from {from} until {until}.")
        })
    }

    /// A lowered quota ends no hold.
    fn describe_quotas(&self) -> Option<PlanEffect> {
        let round = &self.before.status.as_ref()?.round.as_ref()?.results.ordered;
        self.after
            .round()
            .filter(|it| Some(it.slot_ms) == self.before.round().map(|it| it.slot_ms))?;
        let lowered = self.after.offers().filter_map(|(product, offer)| {
            let earlier = self.before.find(&product.key)?.offer.as_ref()?.quota;
            let taken = [product.round_sold, product.round_held];
            (offer.quota < earlier && taken[0] + taken[1] > offer.quota)
                .then_some((offer.quota, taken))
        });
        let mut lowered: Vec<_> = lowered.collect();
        let mut products = lowered.len() as u64;
        let shared = |drop: &DropCatalogue| match drop.terms.added.shared_quota {
            0 => NO_QUOTA,
            quota => quota,
        };
        if shared(&self.after) < shared(&self.before).min(round.sold + round.held) {
            lowered = vec![(shared(&self.after), [round.sold, round.held])];
            products = self.after.offers().count() as u64;
        }
        let quota: u64 = lowered.iter().map(|(quota, _)| quota).sum();
        let [sold, held] = [0, 1].map(|nth| lowered.iter().map(|(_, it)| it[nth]).sum::<u64>());
        EffectSum { products, units: sold + held - quota }.effect("beyond_quota", |products, units| {
            format!(
                "Sells up to {units} beyond the new quota of {} for {products}: {} are paid, and \
                {} are held and can still be paid.",
                grouped(quota),
                grouped(sold),
                grouped(held)
            )
        })
    }

    fn describe_entries(&self) -> Option<PlanEffect> {
        let [before, after] =
            [&self.before, &self.after].map(|it| Some((&it.terms, it.round()?.opens_ms)));
        let text = describe_shut_entries(before?, after?, self.after.now_ms)?;
        Some(PlanEffect { code: "entries_shut", text, product_count: 0, units: 0 })
    }
}

/// Divides the free units of products between a drop and the usual orders of this moment.
struct KeptUnits<'a> {
    drop: &'a DropCatalogue,
    /// `None` if the drop keeps nothing now.
    appetite: Option<DropAppetite>,
    /// What all its products can give to a shared quota.
    covered: u64,
}

#[derive(Clone, Copy)]
struct UnitShares {
    /// Also those that other drops keep.
    free: u64,
    kept: u64,
    usual: u64,
}

impl<'a> KeptUnits<'a> {
    fn new(drop: &'a DropCatalogue) -> Self {
        let added = &drop.terms.added;
        let keeps = if drop.is_running() { added.has_usual_orders } else { added.keeps_back };
        let appetite = (keeps && drop.round().is_some()).then(|| drop.appetite());
        let mut units = Self { drop, appetite, covered: 0 };
        let products = drop.offers().map(|(it, _)| it).filter(|it| !it.is_capacity);
        units.covered = products.map(|it| units.needed(it)).fold(0, u64::saturating_add);
        units
    }

    /// The free units that no other drop keeps.
    fn spare(&self, product: &CatalogueProduct) -> u64 {
        let kept = self.drop.others.iter().map(|it| it.kept_at(self.drop.now_ms, &product.key));
        kept.fold(product.free(), u64::saturating_sub)
    }

    fn needed(&self, product: &CatalogueProduct) -> u64 {
        let own = self.appetite.as_ref().filter(|_| product.offer.is_some());
        own.map_or(0, |it| it.need(&product.key)).min(self.spare(product))
    }

    /// Usual orders get no more of a product than they get of each of its parts.
    fn of(&self, product: &CatalogueProduct) -> UnitShares {
        let parts = product.contains.iter().filter_map(|(key, units)| {
            let part = self.drop.find(key).filter(|it| it.stock.is_some())?;
            Some(self.usual(part) / u64::from(*units))
        });
        let usual = parts.fold(self.usual(product), u64::min);
        UnitShares { free: product.free(), kept: self.spare(product) - usual, usual }
    }

    fn usual(&self, product: &CatalogueProduct) -> u64 {
        let mut kept = self.needed(product);
        if let Some(shared) = self.appetite.as_ref().and_then(DropAppetite::shared_need) {
            kept = kept.min(shared.saturating_sub(self.covered.saturating_sub(kept)));
        }
        self.spare(product) - kept
    }
}
