//! What `sluice drop check` finds.
//!
//! An *error* means that buyers cannot get what was prepared for them, or can get it without the
//! rules of the drop. A *hint* names something that is allowed, but often a mistake.

use sluice_client::ProductKey;

pub(crate) const PAUSED_RULE: ReadinessRule<bool> = ReadinessRule {
    severity: ProblemSeverity::Error,
    code: "paused",
    message: "It is paused, so it takes no orders. Resume it with `sluice drop resume`.",
    applies: |is_paused| *is_paused,
};

/// Whether a problem makes the drop not ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ProblemSeverity {
    /// It does.
    Error,
    /// It does not.
    Hint,
}

/// One condition that a drop or a product should not meet.
pub(crate) struct ReadinessRule<T: 'static> {
    pub(crate) severity: ProblemSeverity,
    /// The name of the problem for scripts.
    pub(crate) code: &'static str,
    /// What is wrong, and what to do.
    pub(crate) message: &'static str,
    pub(crate) applies: fn(&T) -> bool,
}

impl<T> ReadinessRule<T> {
    /// Applies a rule that is about no product.
    pub(crate) fn check(&self, facts: &T) -> Option<SaleProblem> {
        (self.applies)(facts).then(|| SaleProblem::new(self, Vec::new()))
    }
}

/// A rule that applies, with the products to which it applies. A rule for the whole drop has none.
#[derive(Debug)]
pub struct SaleProblem {
    /// Whether it makes the drop not ready.
    pub severity: ProblemSeverity,
    /// Its name for scripts.
    pub code: &'static str,
    /// What is wrong, and what to do.
    pub message: &'static str,
    /// Each with the product on which it draws, if the rule is about a draw.
    pub products: Vec<(ProductKey, Option<ProductKey>)>,
}

impl SaleProblem {
    pub(crate) fn new<T>(
        rule: &ReadinessRule<T>,
        products: Vec<(ProductKey, Option<ProductKey>)>,
    ) -> Self {
        Self { severity: rule.severity, code: rule.code, message: rule.message, products }
    }
}

/// What is missing in a drop.
#[derive(Debug)]
pub struct SaleReadiness {
    /// The errors come first.
    pub problems: Vec<SaleProblem>,
    /// Whether the account may list the consumer groups. Otherwise their rules are not applied.
    pub knows_groups: bool,
}

impl SaleReadiness {
    /// Whether there is no error.
    pub fn is_ready(&self) -> bool {
        self.problems.iter().all(|problem| problem.severity != ProblemSeverity::Error)
    }
}
