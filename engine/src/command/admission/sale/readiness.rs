//! Decides what is missing in a sale, so that an operator can check it days before it opens.
//!
//! An *error* means that buyers cannot get what was prepared for them. A *hint* names something
//! that is allowed, but often a mistake. The reads are not atomic, so a concurrent change can be
//! missed.

use serde_json::{Value as Json, json};
use sluice_client::{
    Beacon, Client, Error, Group, LinePhase, LineView, NOT_SCHEDULED, Product, ProductId,
    ProductKey, RateLimit, Sale, SaleSettings, TierTerms,
};

use crate::command::output::{CommandOutput, printable, product_json};

/// The number of products whose tiers are read at the same time.
const CONCURRENT_READS: usize = 64;

/// The number of products that a message names. The JSON format lists all of them.
const PRODUCTS_NAMED_MAX: usize = 5;

/// Whether a problem makes the sale not ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ProblemSeverity {
    Error,
    Hint,
}

/// One condition that a sale or a product should not meet.
struct ReadinessRule<T: 'static> {
    severity: ProblemSeverity,
    /// The name of the problem for scripts.
    code: &'static str,
    /// What is wrong, and what to do.
    message: &'static str,
    applies: fn(&T) -> bool,
}

/// What the rules for a whole sale read.
struct SaleFacts {
    settings: SaleSettings,
    now_ms: u64,
    /// Whether the sale has a key or a line.
    has_signer: bool,
    has_products: bool,
    has_limit: bool,
    /// The products in use that have a limit for each user.
    limited_products: usize,
}

impl SaleFacts {
    fn has_closed(&self) -> bool {
        (1..=self.now_ms).contains(&self.settings.closes_ms)
    }
}

const SALE_RULES: &[ReadinessRule<SaleFacts>] = &[
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "not_scheduled",
        message: "The sale has no opening time. Set it with `sluice sale put` and --opens.",
        applies: |sale| sale.settings.opens_ms == NOT_SCHEDULED && !sale.has_closed(),
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "closed",
        message: "The sale has closed. To sell again, set --opens and --closes with \
            `sluice sale put`.",
        applies: SaleFacts::has_closed,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "no_products",
        message: "The sale has no products. Add them with `sluice sale product add`.",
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
        message: "Users can buy without a ticket. To prevent this, set --tickets required.",
        applies: |sale| !sale.settings.requires_ticket,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "no_user_rate",
        message: "One user can send any number of requests. To prevent this, set --user-rate.",
        applies: |sale| sale.settings.user_rate == RateLimit::NONE,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "no_sale_limit",
        message: "Each limit counts only its own product, so one user can buy all sizes. To \
            prevent this, use `sluice sale limit`.",
        applies: |sale| sale.limited_products > 1 && !sale.has_limit,
    },
];

/// What the rules for the line of a sale read.
struct LineFacts {
    line: LineView,
    /// The time of the draw. `None` if the sale is not scheduled.
    start_ms: Option<u64>,
    now_ms: u64,
    sale_has_keys: bool,
}

impl LineFacts {
    fn new(line: LineView, sale: &Sale, products: &[ProductFacts]) -> Self {
        // The start in the state of the line follows a change of the sale only after a moment.
        let in_use = products.iter().filter(|facts| !facts.product.retired);
        let early_ms = in_use.flat_map(|facts| &facts.tiers).map(|tier| tier.early_ms).max();
        let opens_ms = Some(sale.settings.opens_ms).filter(|time| *time != NOT_SCHEDULED);
        let start_ms = opens_ms.map(|opens_ms| opens_ms.saturating_sub(early_ms.unwrap_or(0)));
        Self { line, start_ms, now_ms: sale.at.time_ms, sale_has_keys: !sale.keys.is_empty() }
    }

    /// The announced beacon, while the line does not have its value.
    fn beacon_without_value(&self) -> Option<Beacon> {
        self.line.settings.announcement.beacon.filter(|_| self.line.beacon_value.is_none())
    }

    /// The time of the value, while the line can still take it.
    fn value_due_ms(&self) -> Option<u64> {
        let beacon = self.beacon_without_value().filter(|_| self.line.ordering_key.is_none());
        beacon.map(|beacon| beacon.time_ms)
    }
}

const LINE_RULES: &[ReadinessRule<LineFacts>] = &[
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "beacon_after_start",
        message: "The beacon publishes its value only after the line starts, so the order will \
            not be proven. Set an earlier --early-until with `sluice line put`, or open the sale \
            later. Early access of a tier also starts the line.",
        applies: |facts| {
            facts.value_due_ms().zip(facts.start_ms).is_some_and(|(due, start)| due >= start)
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "beacon_value_missing",
        message: "The beacon has published its value, but the line does not have it. Pass it in \
            with `sluice line value` before the start.",
        applies: |facts| facts.value_due_ms().is_some_and(|due_ms| due_ms <= facts.now_ms),
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "beacon_value_pending",
        message: "The early list has closed. When the beacon publishes its value, pass it in with \
            `sluice line value`.",
        applies: |facts| {
            facts.line.root.is_some() && facts.value_due_ms().is_some_and(|due| due > facts.now_ms)
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "drawn_without_value",
        message: "The line has started without the value of its beacon, so its order is not proven.",
        applies: |facts| {
            facts.line.ordering_key.is_some() && facts.beacon_without_value().is_some()
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "no_beacon",
        message: "The line has no beacon, so its order cannot be proven. Until the early list \
            closes, you can set --beacon with `sluice line put`.",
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

/// What the rules for one product read.
struct ProductFacts {
    product: Product,
    tiers: Vec<TierTerms>,
    settings: SaleSettings,
    now_ms: u64,
    sale_has_signer: bool,
    sale_has_limit: bool,
    has_group: bool,
}

impl ProductFacts {
    /// When the product opens for users without a tier. `None` if the sale is not scheduled.
    fn opens_ms(&self) -> Option<u64> {
        Some(self.product.terms.opens_ms.max(self.settings.opens_ms))
            .filter(|opens_ms| *opens_ms != NOT_SCHEDULED)
    }

    /// When the product closes. `u64::MAX` if it never does.
    fn closes_ms(&self) -> u64 {
        end_ms(self.product.terms.closes_ms).min(end_ms(self.settings.closes_ms))
    }

    /// Whether the product's own terms leave no time in which it is open, although the sale has
    /// such a time.
    fn is_never_open(&self) -> bool {
        let sale_opens_ms = Some(self.settings.opens_ms).filter(|time| *time != NOT_SCHEDULED);
        let sale_from_ms = sale_opens_ms.unwrap_or(0).max(self.now_ms);
        sale_from_ms < end_ms(self.settings.closes_ms)
            && sale_from_ms.max(self.product.terms.opens_ms) >= self.closes_ms()
    }

    /// Whether the product will still open after the sale, or close before it.
    fn has_shorter_window(&self) -> bool {
        let closes_ms = end_ms(self.product.terms.closes_ms);
        self.product.terms.opens_ms > self.settings.opens_ms.max(self.now_ms)
            || closes_ms < end_ms(self.settings.closes_ms)
    }

    fn tiers_with_units(&self) -> impl Iterator<Item = &TierTerms> {
        self.tiers.iter().filter(|tier| tier.set_aside > 0)
    }
}

/// Only this rule applies to a retired product.
const RETIRED_RULE: ReadinessRule<ProductFacts> = ReadinessRule {
    severity: ProblemSeverity::Error,
    code: "retired",
    message: "It is retired. Remove it with `sluice sale product remove`, and use a new product.",
    applies: |facts| facts.product.retired,
};

const PRODUCT_RULES: &[ReadinessRule<ProductFacts>] = &[
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "no_stock",
        message: "It has no stock. Add units with `sluice product restock`.",
        applies: |facts| !facts.product.terms.unlimited && facts.product.stock == 0,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "never_open",
        message: "Its own terms keep it closed for the rest of the sale. Change --opens or \
            --closes with `sluice product put`.",
        applies: ProductFacts::is_never_open,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "tiers_without_key",
        message: "It has tiers, but the sale has no key, so no user can get a tier. Add a key with \
            `sluice sale key add`.",
        applies: |facts| !facts.tiers.is_empty() && !facts.sale_has_signer,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "set_aside_ends_early",
        message: "The set-aside time of a tier ends before the tier opens. Set a later \
            --set-aside-until with `sluice product tier set`.",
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
            change this, set an earlier --set-aside-until.",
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
        applies: |facts| facts.has_shorter_window() && !facts.is_never_open(),
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "sold_out",
        message: "All its units are sold. To sell more, use `sluice product restock`.",
        applies: |facts| facts.product.stock > 0 && facts.product.sold == facts.product.stock,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "no_user_limit",
        message: "One user can buy all its units. To prevent this, set --per-user-limit with \
            `sluice product put`.",
        applies: |facts| {
            !facts.product.terms.unlimited
                && facts.product.terms.per_user_limit == 0
                && !facts.sale_has_limit
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "no_consumer_group",
        message: "No consumer group receives its events, so no order system gets its orders. Start \
            a consumer, or use `sluice group create`.",
        applies: |facts| !facts.has_group,
    },
];

/// A rule that applies, with the products to which it applies. A rule for the whole sale has none.
#[derive(Debug)]
struct SaleProblem {
    severity: ProblemSeverity,
    code: &'static str,
    message: &'static str,
    products: Vec<ProductKey>,
}

impl SaleProblem {
    fn new<T>(rule: &ReadinessRule<T>, products: Vec<ProductKey>) -> Self {
        Self { severity: rule.severity, code: rule.code, message: rule.message, products }
    }

    fn severity_word(&self) -> &'static str {
        match self.severity {
            ProblemSeverity::Error => "error",
            ProblemSeverity::Hint => "hint",
        }
    }

    fn text(&self) -> String {
        let named: Vec<String> =
            self.products.iter().take(PRODUCTS_NAMED_MAX).map(printable).collect();
        let subject = match (self.products.len(), named.join(", ")) {
            (0, _) => String::new(),
            (1, id) => format!("product {id}: "),
            (..=PRODUCTS_NAMED_MAX, ids) => format!("each of the products {ids}: "),
            (len, ids) => format!("each of the products {ids} and {} more: ", len - named.len()),
        };
        format!("{}: {subject}{}", self.severity_word(), self.message)
    }

    fn json(&self) -> Json {
        let products: Json = self.products.iter().map(product_json).collect();
        json!({
            "severity": self.severity_word(), "code": self.code, "message": self.message,
            "products": products,
        })
    }
}

/// The problems of a sale, errors first. Create it with [`SaleReadiness::read`].
#[derive(Debug)]
pub(super) struct SaleReadiness {
    problems: Vec<SaleProblem>,
    line_phase: Option<LinePhase>,
    /// Whether the account may list the consumer groups. Otherwise their rule is not applied.
    knows_groups: bool,
}

impl SaleReadiness {
    /// Reads the line, the products, their tiers and the consumer groups, and applies all rules.
    pub(super) async fn read(client: &Client, sale: &Sale) -> Result<Self, Error> {
        let line = client.line(sale.name.as_str()).await?.map(|line| line.state);
        let has_signer = line.is_some() || !sale.keys.is_empty();
        let groups = match client.groups().await {
            Err(Error::Forbidden { .. }) => None,
            groups => Some(groups?),
        };
        let products = read_products(client, sale, has_signer, groups.as_deref()).await?;
        let in_use = products.iter().filter(|facts| !facts.product.retired);
        let limited = in_use.clone().filter(|facts| facts.product.terms.per_user_limit > 0);
        let facts = SaleFacts {
            settings: sale.settings,
            now_ms: sale.at.time_ms,
            has_signer,
            has_products: !products.is_empty(),
            has_limit: sale.per_user_limit > 0,
            limited_products: limited.count(),
        };
        let of_sale = SALE_RULES.iter().filter(|rule| (rule.applies)(&facts));
        let mut problems: Vec<_> = of_sale.map(|rule| SaleProblem::new(rule, Vec::new())).collect();
        let line_phase = line.as_ref().map(|line| line.phase);
        if let Some(facts) = line.map(|line| LineFacts::new(line, sale, &products)) {
            let of_line = LINE_RULES.iter().filter(|rule| (rule.applies)(&facts));
            problems.extend(of_line.map(|rule| SaleProblem::new(rule, Vec::new())));
        }
        problems.extend(product_problem(&RETIRED_RULE, products.iter()));
        problems
            .extend(PRODUCT_RULES.iter().filter_map(|rule| product_problem(rule, in_use.clone())));
        problems.sort_by_key(|problem| problem.severity);
        Ok(Self { problems, line_phase, knows_groups: groups.is_some() })
    }

    /// `None` if the sale has no line.
    pub(super) fn line_phase(&self) -> Option<&'static str> {
        self.line_phase.map(LinePhase::name)
    }

    /// Whether there is no error.
    pub(super) fn is_ready(&self) -> bool {
        self.problems.iter().all(|problem| problem.severity != ProblemSeverity::Error)
    }

    /// Adds the problems to the end of an output.
    pub(super) fn add_to(&self, output: CommandOutput) -> CommandOutput {
        let problems: Json = self.problems.iter().map(SaleProblem::json).collect();
        let output = output
            .json_only(json!({ "ready": self.is_ready(), "problems": problems }))
            .note_if(!self.knows_groups, "Checking the consumer groups needs the role observe.")
            .note_if(self.knows_groups && self.problems.is_empty(), "Nothing is missing.");
        self.problems.iter().fold(output, |output, problem| output.note(problem.text()))
    }
}

fn product_problem<'a>(
    rule: &ReadinessRule<ProductFacts>,
    products: impl Iterator<Item = &'a ProductFacts>,
) -> Option<SaleProblem> {
    let affected = products.filter(|facts| (rule.applies)(facts));
    let ids: Vec<ProductKey> = affected.map(|facts| facts.product.key()).collect();
    (!ids.is_empty()).then(|| SaleProblem::new(rule, ids))
}

async fn read_products(
    client: &Client,
    sale: &Sale,
    sale_has_signer: bool,
    groups: Option<&[Group]>,
) -> Result<Vec<ProductFacts>, Error> {
    let products = client.sale_products(sale.name.as_str()).await?.unwrap_or_default();
    let mut facts = Vec::new();
    for chunk in products.chunks(CONCURRENT_READS) {
        let start_read = |product: &Product| {
            let (client, id) = (client.clone(), product.id);
            tokio::spawn(async move { client.tiers(id).await })
        };
        let reads: Vec<_> = chunk.iter().map(start_read).collect();
        for (product, read) in chunk.iter().zip(reads) {
            let tiers = read.await.expect("a read does not panic")?.unwrap_or_default();
            let terms = tiers.iter().map(|tier| tier.terms);
            let receives = |selected: &[ProductId]| {
                selected.contains(&product.id) || selected.iter().all(|id| id.0 == 0)
            };
            facts.push(ProductFacts {
                product: *product,
                tiers: terms.filter(|terms| *terms != TierTerms::default()).collect(),
                settings: sale.settings,
                now_ms: sale.at.time_ms,
                sale_has_signer,
                sale_has_limit: sale.per_user_limit > 0,
                has_group: groups.is_none_or(|groups| {
                    groups.iter().any(|group| receives(&group.settings.products))
                }),
            });
        }
    }
    Ok(facts)
}

/// Converts a closing time, in which 0 means never, so that times can be compared.
fn end_ms(closes_ms: u64) -> u64 {
    if closes_ms == 0 { u64::MAX } else { closes_ms }
}
