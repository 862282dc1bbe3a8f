//! The rules for each product of a sale.

use sluice_client::TierTerms;

use super::facts::ProductFacts;
use super::{ProblemSeverity, ReadinessRule};

/// No payment is faster than this.
const PAYMENT_MS_MIN: u32 = 1000;

/// Only this rule applies to a retired product.
pub(super) const RETIRED_RULE: ReadinessRule<ProductFacts> = ReadinessRule {
    severity: ProblemSeverity::Error,
    code: "retired",
    message: "It is retired. Remove it with `sluice sale product remove`, and use a new product.",
    applies: |facts| facts.product.retired,
};

pub(super) const PRODUCT_RULES: &[ReadinessRule<ProductFacts>] = &[
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "no_stock",
        message: "It has no stock. Add units with `sluice product restock`.",
        applies: |facts| has_no_stock(facts) && !facts.product.sealed,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "no_stock",
        message: "It has no stock, and is sealed. Remove it with `sluice sale product remove`.",
        applies: |facts| has_no_stock(facts) && facts.product.sealed,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "never_open",
        message: "Its own terms keep it closed for the rest of the sale. Change its `opens` or \
            `closes` in the file.",
        applies: |facts| facts.is_never_open() && !facts.is_source,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "distant_opening",
        message: "By its own terms, it opens more than a year after the sale. To open it with the \
            sale, apply a file that gives it no `opens`.",
        applies: |facts| facts.is_parked() && !facts.is_source,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "hold_too_short",
        message: "Its holds end before anyone can pay, and it forbids late confirms. Set a longer \
            `hold` in the file.",
        applies: |facts| has_short_hold(facts) && !facts.product.late_confirms,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "group_lags",
        message: "A consumer group has reached its greatest lag, so all buyers must wait. Start \
            its consumer, and see `sluice group list`.",
        applies: |facts| facts.must_queue,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "tiers_without_key",
        message: "It has tiers, but the sale has no key, so no user can get a tier. Add a key with \
            `sluice sale key add`.",
        applies: |facts| !facts.product.tiers.is_empty() && !facts.sale_has_signer,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "set_aside_ends_early",
        message: "The set-aside time of a tier ends before the tier opens. Set a later \
            `set_aside_until` in the file.",
        applies: |facts| {
            let opens_ms =
                |tier: &TierTerms| facts.opens_ms().map(|ms| ms.saturating_sub(tier.early_ms));
            facts
                .tiers_with_units()
                .any(|tier| tier.set_aside_until_ms <= opens_ms(tier).unwrap_or(facts.now_ms))
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "set_aside_not_released",
        message: "Units stay set aside until it closes, so other users never get the rest. To \
            change this, set an earlier `set_aside_until` in the file.",
        applies: |facts| {
            facts.closes_ms() > facts.now_ms
                && facts.tiers_with_units().any(|tier| tier.set_aside_until_ms >= facts.closes_ms())
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "shorter_window",
        message: "By its own terms, it opens after the sale or closes before it. See \
            `sluice product show`.",
        applies: |facts| facts.has_shorter_window() && facts.is_offered(),
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "short_hold",
        message: "Its holds end before anyone can pay, so others can take the units meanwhile. \
            Set a longer `hold` in the file.",
        applies: |facts| has_short_hold(facts) && facts.product.late_confirms,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "tier_above_sale_limit",
        message: "A tier has a higher limit than the sale, whose limit applies to all tiers. \
            Raise the sale's `limit` in the file.",
        applies: |facts| {
            let limit = facts.product.sale_limit;
            limit > 0 && facts.product.tiers.values().any(|tier| tier.per_user_limit > limit)
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "sold_out",
        message: "All its units are sold. To sell more, use `sluice product restock`.",
        applies: |facts| is_sold_out(facts) && !facts.product.sealed,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "sold_out",
        message: "All its units are sold, and it is sealed.",
        applies: |facts| is_sold_out(facts) && facts.product.sealed,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "no_user_limit",
        message: "One user can buy all its units. To prevent this, set a `limit` in the file.",
        applies: |facts| {
            let sources = facts.sources.iter().map(|source| &source.product);
            let mut parts = sources.chain([&facts.product]);
            (facts.is_offered() || !facts.is_source)
                && !facts.sale_has_key_limit
                && parts.clone().any(|part| !part.terms.unlimited)
                && parts.all(|part| part.terms.per_user_limit == 0 && part.sale_limit == 0)
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "no_consumer_group",
        message: "No consumer group receives its events, so no order system gets its orders. Add \
            `[groups.orders]` to the file, or start a consumer.",
        applies: |facts| !facts.has_group,
    },
];

fn has_no_stock(facts: &ProductFacts) -> bool {
    !facts.product.terms.unlimited && facts.product.stock == 0
}

fn is_sold_out(facts: &ProductFacts) -> bool {
    facts.product.stock > 0 && facts.product.unsold() == 0
}

fn has_short_hold(facts: &ProductFacts) -> bool {
    facts.is_offered() && facts.product.terms.hold_ms <= PAYMENT_MS_MIN
}
