//! The rules for a whole sale, and for its line.

use sluice_client::{Beacon, RateLimit, SaleSettings};

use super::facts::{ProductFacts, end_ms};
use super::{ProblemSeverity, ReadinessRule};
use crate::sale::catalogue::{ListedLine, ListedSale};

/// What the rules for a whole sale read.
pub(super) struct SaleFacts {
    settings: SaleSettings,
    now_ms: u64,
    /// Whether the sale has a key or a line.
    has_signer: bool,
    has_products: bool,
    has_limit: bool,
    /// The products in use that have a limit for each user.
    limited_products: usize,
    has_offer: bool,
}

impl SaleFacts {
    pub(super) fn new(sale: &ListedSale, has_signer: bool, products: &[ProductFacts]) -> Self {
        let in_use = products.iter().filter(|facts| !facts.product.retired);
        let limited = in_use.clone().filter(|facts| facts.product.terms.per_user_limit > 0);
        Self {
            settings: sale.settings,
            now_ms: sale.now_ms,
            has_signer,
            has_products: !products.is_empty(),
            has_limit: sale.per_user_limit > 0 || products.iter().any(|it| it.sale_has_key_limit),
            limited_products: limited.count(),
            has_offer: in_use.clone().any(ProductFacts::can_be_bought),
        }
    }

    fn has_closed(&self) -> bool {
        self.settings.schedule().has_closed(self.now_ms)
    }
}

pub(super) const SALE_RULES: &[ReadinessRule<SaleFacts>] = &[
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "not_scheduled",
        message: "The sale has no opening time. Set `opens` in its file, or use `sluice sale \
            open`.",
        applies: |sale| sale.settings.schedule().is_unscheduled() && !sale.has_closed(),
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "closed",
        message: "The sale has closed. To sell again, set `opens` and `closes` in its file.",
        applies: SaleFacts::has_closed,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "no_products",
        message: "The sale has no products. Add `[products]` to its file.",
        applies: |sale| !sale.has_products,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "no_key",
        message: "The sale requires tickets, but has no key. Add one with `sluice sale key add`.",
        applies: |sale| sale.settings.requires_ticket && !sale.has_signer,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "tickets_optional",
        message: "Users can buy without a ticket. To prevent this, add `[waiting_room]` or \
            `needs_ticket` to the file.",
        applies: |sale| !sale.settings.requires_ticket,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "no_user_rate",
        message: "One user can send any number of requests. To prevent this, set `user_rate` in \
            the file.",
        applies: |sale| sale.settings.user_rate == RateLimit::NONE,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "no_sale_limit",
        message: "Each limit counts only its own product, so one user can buy all sizes. To \
            prevent this, give the sale a `limit` in its file.",
        applies: |sale| sale.limited_products > 1 && !sale.has_limit,
    },
];

/// It applies only if no other error names the cause.
pub(super) const NOTHING_TO_BUY_RULE: ReadinessRule<SaleFacts> = ReadinessRule {
    severity: ProblemSeverity::Error,
    code: "nothing_to_buy",
    message: "No user can buy any product: the units are sold, or set aside for others. Add units \
        with `sluice product restock`, or add other products.",
    applies: |sale| !sale.has_offer,
};

/// What the rules for the line of a sale read.
pub(super) struct LineFacts {
    line: ListedLine,
    /// The time of the draw. `None` if the sale is not scheduled.
    start_ms: Option<u64>,
    now_ms: u64,
    /// When the last product closes. `u64::MAX` if one never does.
    closes_ms: u64,
    sale_has_keys: bool,
}

impl LineFacts {
    pub(super) fn new(line: ListedLine, sale: &ListedSale, products: &[ProductFacts]) -> Self {
        // The start in the state of the line follows a change of the sale only after a moment.
        let in_use = products.iter().filter(|facts| !facts.product.retired);
        let closes_ms = in_use.clone().map(ProductFacts::closes_ms).max();
        let closes_ms = closes_ms.unwrap_or(end_ms(sale.settings.closes_ms));
        let early_ms = in_use.flat_map(|it| it.product.tiers.values()).map(|it| it.early_ms).max();
        let opens_ms = sale.settings.schedule().opening().time_ms();
        let start_ms = opens_ms.map(|opens_ms| opens_ms.saturating_sub(early_ms.unwrap_or(0)));
        Self { line, start_ms, closes_ms, now_ms: sale.now_ms, sale_has_keys: sale.has_keys }
    }

    /// The announced beacon, while the line does not have its value.
    fn beacon_without_value(&self) -> Option<Beacon> {
        self.line.settings.announcement.beacon.filter(|_| !self.line.has_beacon_value)
    }

    /// The time of the value, while the line can still take it.
    fn value_due_ms(&self) -> Option<u64> {
        let beacon = self.beacon_without_value().filter(|_| !self.line.is_drawn);
        beacon.map(|beacon| beacon.time_ms)
    }
}

pub(super) const LINE_RULES: &[ReadinessRule<LineFacts>] = &[
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "beacon_after_start",
        message: "The beacon publishes its value only after the line starts, so the order will \
            not be proven. Set an earlier `early_until` in the file, or open the sale later. \
            Early access of a tier also starts the line.",
        applies: |facts| {
            facts.value_due_ms().zip(facts.start_ms).is_some_and(|(due, start)| due >= start)
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "beacon_value_missing",
        message: "The beacon has published its value, but the line does not have it. Pass it in \
            with `sluice room value` before the start.",
        applies: |facts| facts.value_due_ms().is_some_and(|due_ms| due_ms <= facts.now_ms),
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "wave_after_close",
        message: "The first wave of the line ends after the products have closed, so nobody can \
            use a ticket. Set a shorter `wave` in the file, or close later.",
        applies: |facts| {
            let from_ms = facts.start_ms.unwrap_or(0).max(facts.now_ms);
            let ends_ms = match facts.line.wave_ends_ms {
                0 => from_ms.saturating_add(facts.line.settings.wave_ms.into()),
                ends_ms => ends_ms,
            };
            facts.line.issued == 0 && from_ms < facts.closes_ms && facts.closes_ms <= ends_ms
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "beacon_value_pending",
        message: "The early list has closed. When the beacon publishes its value, pass it in with \
            `sluice room value`.",
        applies: |facts| {
            facts.line.is_listed && facts.value_due_ms().is_some_and(|due| due > facts.now_ms)
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "drawn_without_value",
        message: "The line has started without the value of its beacon, so its order is not proven.",
        applies: |facts| facts.line.is_drawn && facts.beacon_without_value().is_some(),
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "no_beacon",
        message: "The line has no beacon, so its order cannot be proven. Until the early list \
            closes, you can set `beacon` in the file.",
        applies: |facts| facts.line.settings.announcement.beacon.is_none(),
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "keys_ignored",
        message: "The sale accepts only the tickets of its line, and ignores its own keys. Remove \
            them with `sluice sale key remove`.",
        applies: |facts| facts.sale_has_keys,
    },
];
