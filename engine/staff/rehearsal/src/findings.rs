//! What looks wrong in the result of a rehearsal.

use serde::Serialize;
use sluice_drop::{ProblemSeverity, SaleReadiness};

use crate::customer::Disappointment;
use crate::report::{GroupResult, ProductResult, RehearsalReport};

/// Resellers are 2 % of the crowd, so this share of the units is far from fair.
const RESELLER_PERCENT_MAX: u64 = 25;

/// So many units for one customer are fair even in a small drop.
const FAIR_UNITS_MAX: u64 = 2;

/// With this share, a tier leaves next to nothing for the others.
const TIER_PERCENT_MAX: u64 = 90;

/// If this share of the units is left outside abandoned carts, the terms have kept it from buyers.
const KEPT_PERCENT_MAX: u64 = 20;

/// The problems of a sale that no file can solve, or that have a finding of their own.
const OTHER_PROBLEMS: [&str; 3] = ["no_key", "tiers_without_key", "no_stock"];

/// A finding names this many products.
const PRODUCTS_NAMED_MAX: usize = 5;

/// One thing that the shop probably does not want.
#[derive(Clone, Debug, Serialize)]
pub struct RehearsalFinding {
    /// Its name for scripts.
    pub code: &'static str,
    /// What has happened, and what to look at.
    pub message: String,
}

impl RehearsalReport {
    /// Empty if nothing looks wrong.
    pub fn findings(&self, readiness: &SaleReadiness) -> Vec<RehearsalFinding> {
        let checks = [
            ("resellers_win", self.check_resellers()),
            ("one_may_buy_most", self.check_allowances()),
            ("tier_takes_all", self.check_tiers()),
            ("no_stock", self.check_stock()),
            ("stock_unknown", self.check_assumed_stock()),
            ("stock_runs_out", self.check_later_slots()),
            ("never_sold", self.check_sales()),
            ("units_left", self.check_left_units()),
            ("paid_too_late", self.check_payments()),
            ("list_full", self.check_list()),
            ("not_ready", check_readiness(readiness)),
        ];
        let finding =
            |(code, text): (_, Option<_>)| Some(RehearsalFinding { code, message: text? });
        checks.into_iter().filter_map(finding).collect()
    }

    /// What the rehearsal has assumed, or has left out.
    pub fn notes(&self) -> Vec<String> {
        let stock = self.names_of(|product| product.is_stock_assumed).map(|names| {
            format!("The drop has no stock for {names}. The rehearsal assumes that it is enough.")
        });
        let slots = self.has_later_slots.then(|| "Later slots were not rehearsed.".to_owned());
        let end = self.stock_end_words().filter(|_| self.is_endless);
        let list = self.waiting_list.map(|it| {
            format!(
                "{} of the customers let a cart wait, and {} got an offer.",
                it.entries, it.offers
            )
        });
        [list, stock, slots, end].into_iter().flatten().collect()
    }

    /// The share of a group in all units that were paid for.
    pub fn percent_of_units(&self, group: &GroupResult) -> u64 {
        self.percent_of(group.units)
    }

    fn check_resellers(&self) -> Option<String> {
        let resellers = self.groups.iter().filter(|group| group.are_resellers);
        let percent = self.percent_of(resellers.clone().map(|group| group.units).sum());
        let best = resellers.max_by_key(|group| group.most_units)?;
        let is_scarce = self.rounds.iter().any(|round| round.units > 0);
        let is_unfair = percent >= RESELLER_PERCENT_MAX && best.most_units > FAIR_UNITS_MAX;
        (is_scarce && is_unfair).then(|| {
            format!(
                "Resellers got {percent} % of the units, and one of them got {}. Lower the limit \
                 for each {}.",
                best.most_units,
                customer_words(best.tier)
            )
        })
    }

    /// The resellers of the crowd can lose a draw, and want too little to empty a large stock.
    fn check_allowances(&self) -> Option<String> {
        let units = self.rounds.first().filter(|_| self.check_resellers().is_none())?.units;
        let (tier, most) = self.allowances.iter().rev().max_by_key(|(_, most)| **most)?;
        (*most > FAIR_UNITS_MAX && 2 * most >= units).then(|| {
            let who = customer_words(*tier);
            format!("One {who} may buy {most} of the {units} units. Set a lower limit.")
        })
    }

    fn check_tiers(&self) -> Option<String> {
        self.groups.iter().map(|group| group.tier).filter(|tier| *tier > 0).find_map(|tier| {
            let (own, others): (Vec<&GroupResult>, _) =
                self.groups.iter().partition(|group| group.tier == tier);
            let percent = self.percent_of(own.iter().map(|group| group.units).sum());
            let have_others_lost = others.iter().any(|group| group.winners < group.customers)
                && self.without_purchase.contains_key(&Disappointment::NothingLeft);
            (percent >= TIER_PERCENT_MAX && have_others_lost).then(|| {
                format!(
                    "Tier {tier} got {percent} % of the units. Lower its limit, or give its \
                     presale only a share of the units."
                )
            })
        })
    }

    fn check_stock(&self) -> Option<String> {
        let names = self.names_of(|product| product.sold == 0 && !product.has_own_units)?;
        Some(format!("There is no unit of {names} to sell. Check the stock and the quota."))
    }

    fn check_assumed_stock(&self) -> Option<String> {
        let names = self.names_of(|it| it.is_stock_assumed && it.is_offered && it.is_endless)?;
        Some(format!(
            "The file has neither a stock nor a quota for {names}, so the rehearsal cannot show \
             who would get the units. Add one of the two."
        ))
    }

    /// Slots without an end use up any stock, and their shop restocks.
    fn check_later_slots(&self) -> Option<String> {
        if let Some(empty) = self.rounds.iter().find(|it| it.units == 0 && self.rounds[0].units > 0)
        {
            let slot = &empty.opens;
            return Some(format!("No stock was left for the slot of {slot}. Set a lower quota."));
        }
        let words = self.stock_end_words().filter(|_| !self.is_endless)?;
        Some(format!("{words} Add stock, or set a lower quota."))
    }

    fn stock_end_words(&self) -> Option<String> {
        let (product, slot) = self.stock_end.as_ref()?;
        Some(format!("At this rate, {product} has no stock left for the slot of {slot}."))
    }

    fn check_sales(&self) -> Option<String> {
        let winners: u64 = self.groups.iter().map(|group| group.winners).sum();
        // With fewer winners, chance can leave a product out.
        let is_no_chance = winners == 0 || winners >= 10 * self.products.len() as u64;
        let names = self.names_of(|it| {
            let is_certain = if it.is_offered { is_no_chance } else { !it.is_part };
            it.sold == 0 && it.left != Some(0) && is_certain
        })?;
        Some(format!("Nobody bought {names}. Check the times, the limits and the parts."))
    }

    fn check_left_units(&self) -> Option<String> {
        let rounds = || self.rounds.iter().filter(|round| round.left > 0);
        let left: u64 = rounds().map(|round| round.left).sum();
        let units: u64 = self.rounds.iter().map(|round| round.units).sum();
        let customers = |cause| rounds().filter_map(|it| it.turned_away.get(&cause)).sum::<u64>();
        let kept = left.saturating_sub(customers(Disappointment::DidNotPay));
        let is_much = kept > FAIR_UNITS_MAX && kept * 100 >= units * KEPT_PERCENT_MAX;
        let causes = [
            Disappointment::Limit,
            Disappointment::NotOpen,
            Disappointment::Closed,
            Disappointment::NoTurn,
        ];
        let causes = causes.into_iter().chain(is_much.then_some(Disappointment::NothingLeft));
        let (customers, cause) = causes.map(|cause| (customers(cause), cause)).max()?;
        let words = cause.words();
        (customers > 0).then(|| {
            format!("{left} of the units were left, while {customers} of the customers {words}.")
        })
    }

    fn check_payments(&self) -> Option<String> {
        let late = self.without_purchase.get(&Disappointment::PaidTooLate)?;
        let more = self.waiting_list.map_or("", |_| " and the time to answer");
        Some(format!(
            "{late} of the customers paid too late, and need a refund. Lengthen the hold{more}."
        ))
    }

    fn check_list(&self) -> Option<String> {
        let refused = self.waiting_list?.found_full;
        (refused > 0).then(|| {
            format!("{refused} of the customers found the waiting list full. Raise its size.")
        })
    }

    fn percent_of(&self, units: u64) -> u64 {
        let all: u64 = self.groups.iter().map(|group| group.units).sum();
        (100 * units + all / 2).checked_div(all).unwrap_or(0)
    }

    /// `None` if there is no such product.
    fn names_of(&self, applies: impl Fn(&ProductResult) -> bool) -> Option<String> {
        let mut names = self.products.iter().filter(|it| applies(it)).map(|it| it.product.as_str());
        let first: Vec<_> = names.by_ref().take(PRODUCTS_NAMED_MAX).collect();
        let more = names.next().map_or("", |_| " and others");
        (!first.is_empty()).then(|| first.join(", ") + more)
    }
}

fn check_readiness(readiness: &SaleReadiness) -> Option<String> {
    let errors = readiness.problems.iter().filter(|it| it.severity == ProblemSeverity::Error);
    let codes: Vec<_> =
        errors.map(|it| it.code).filter(|it| !OTHER_PROBLEMS.contains(it)).collect();
    (!codes.is_empty()).then(|| format!("`sluice drop check` would fail: {}.", codes.join(", ")))
}

fn customer_words(tier: u8) -> String {
    if tier == 0 { "customer".to_owned() } else { format!("customer of tier {tier}") }
}
