//! Decides what is missing in a sale, so that an operator can check it days before it opens.
//!
//! An *error* means that buyers cannot get what was prepared for them, or can get it without the
//! rules of the sale. A *hint* names something that is allowed, but often a mistake. The reads are
//! not atomic, so a concurrent change can be missed.
//!
//! - `facts`: reads the products, and works out who can buy them
//! - `sale_rules`, `product_rules`, `draw_rules`: the problems, with their codes and their advice

mod draw_rules;
mod facts;
mod product_rules;
mod sale_rules;

use std::collections::HashSet;

use serde_json::{Value as Json, json};
use sluice_client::{Client, Error, LinePhase, ProductKey, Sale};

use self::draw_rules::{DRAW_RULES, DrawFault, FaultyDraw};
use self::facts::{ProductFacts, SaleMembers};
use self::product_rules::{PRODUCT_RULES, RETIRED_RULE};
use self::sale_rules::{LINE_RULES, LineFacts, NOTHING_TO_BUY_RULE, SALE_RULES, SaleFacts};
use crate::command::output::{CommandOutput, printable, product_json};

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

/// A rule that applies, with the products to which it applies. A rule for the whole sale has none.
#[derive(Debug)]
struct SaleProblem {
    severity: ProblemSeverity,
    code: &'static str,
    message: &'static str,
    /// Each with the product on which it draws, if the rule is about a draw.
    products: Vec<(ProductKey, Option<ProductKey>)>,
}

impl SaleProblem {
    fn new<T>(rule: &ReadinessRule<T>, products: Vec<(ProductKey, Option<ProductKey>)>) -> Self {
        Self { severity: rule.severity, code: rule.code, message: rule.message, products }
    }

    fn severity_word(&self) -> &'static str {
        match self.severity {
            ProblemSeverity::Error => "error",
            ProblemSeverity::Hint => "hint",
        }
    }

    fn text(&self) -> String {
        let name = |(product, source): &(ProductKey, Option<ProductKey>)| match source {
            Some(source) => printable(format_args!("{product} (draws on {source})")),
            None => printable(product),
        };
        let named: Vec<String> = self.products.iter().take(PRODUCTS_NAMED_MAX).map(name).collect();
        let subject = match (self.products.len(), named.join(", ")) {
            (0, _) => String::new(),
            (1, id) => format!("product {id}: "),
            (..=PRODUCTS_NAMED_MAX, ids) => format!("each of the products {ids}: "),
            (len, ids) => format!("each of the products {ids} and {} more: ", len - named.len()),
        };
        format!("{}: {subject}{}", self.severity_word(), self.message)
    }

    fn json(&self) -> Json {
        let all = self.products.iter().flat_map(|(own, source)| [own].into_iter().chain(source));
        let mut seen = HashSet::new();
        let products: Json = all.filter(|key| seen.insert(*key)).map(product_json).collect();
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
    /// Reads the line, the products, their tiers and draws, and the consumer groups. Applies all
    /// rules.
    pub(super) async fn read(client: &Client, sale: &Sale) -> Result<Self, Error> {
        let line = client.line(sale.name.as_str()).await?.map(|line| line.state);
        let has_signer = line.is_some() || !sale.keys.is_empty();
        let groups = match client.groups().await {
            Err(Error::Forbidden { .. }) => None,
            groups => Some(groups?),
        };
        let products = client.sale_products(sale.name.as_str()).await?.unwrap_or_default();
        let members = SaleMembers::read(client, &products).await?;
        let products = facts::read_products(
            client,
            (sale, has_signer),
            &products,
            &members,
            groups.as_deref(),
        )
        .await?;
        let in_use = products.iter().filter(|facts| !facts.product.retired);
        let facts = SaleFacts::new(sale, has_signer, &products);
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
        let draws = draw_rules::read_faults(client, sale, &products, &members).await?;
        problems.extend(DRAW_RULES.iter().filter_map(|rule| draw_problem(rule, &draws)));
        let has_error = problems.iter().any(|problem| problem.severity == ProblemSeverity::Error);
        if !has_error && (NOTHING_TO_BUY_RULE.applies)(&facts) {
            problems.push(SaleProblem::new(&NOTHING_TO_BUY_RULE, Vec::new()));
        }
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
    let ids = Vec::from_iter(affected.map(|facts| (facts.product.key(), None)));
    (!ids.is_empty()).then(|| SaleProblem::new(rule, ids))
}

fn draw_problem(rule: &ReadinessRule<DrawFault>, draws: &[FaultyDraw]) -> Option<SaleProblem> {
    let affected = draws.iter().filter(|(.., fault)| (rule.applies)(fault));
    let pairs =
        Vec::from_iter(affected.map(|(own, source, _)| (own.clone(), Some(source.clone()))));
    (!pairs.is_empty()).then(|| SaleProblem::new(rule, pairs))
}
