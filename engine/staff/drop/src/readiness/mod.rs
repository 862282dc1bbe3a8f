//! Decides what is missing in a drop, so that an operator can check it days before it opens.
//!
//! - `drop_rules`, `list_rules`, `offer_rules`: the problems, with their codes and their advice
//! - `sharing_rules`: those that come from usual orders and from other drops
//! - `door_rules`: those of the doors, which no plan can foresee

mod door_rules;
mod drop_rules;
mod list_rules;
mod offer_rules;
mod sharing_rules;

use sluice_client::{Client, KeyKind, Sale};

pub use self::door_rules::RoomDoors;
use self::drop_rules::DROP_RULES;
use self::list_rules::LIST_RULES;
use self::offer_rules::{OFFER_RULES, OfferFacts};
use self::sharing_rules::sharing_problems;
use crate::catalogue::DropCatalogue;
use crate::error::DropError;
use crate::problems::{PAUSED_RULE, ProblemSeverity, ReadinessRule, SaleProblem, SaleReadiness};

/// It applies only if no other error names the cause.
const NOTHING_TO_BUY_RULE: ReadinessRule<bool> = ReadinessRule {
    severity: ProblemSeverity::Error,
    code: "nothing_to_buy",
    message: "No user can buy any product: the quotas or the stock are used up.",
    applies: |has_offer| !has_offer,
};

const NOT_A_DROP_RULE: ReadinessRule<()> = ReadinessRule {
    severity: ProblemSeverity::Error,
    code: "not_a_drop",
    message: "This is a stored sale of an earlier release. It goes on selling, but cannot be \
        checked or changed. End it, and apply the file of a drop.",
    applies: |()| true,
};

impl SaleReadiness {
    /// Checks a drop with its doors. All commands and pages show this check.
    ///
    /// # Errors
    /// As [`DropCatalogue::read`].
    pub async fn read(client: &Client, sale: &Sale) -> Result<Self, DropError> {
        let Some(drop) = DropCatalogue::read(client, sale.name).await? else {
            let problems = Vec::from_iter(NOT_A_DROP_RULE.check(&()));
            return Ok(Self { problems, knows_groups: true });
        };
        let mut readiness = drop.readiness();
        if drop.terms.room.is_some() && drop.round().is_some() {
            let doors = RoomDoors::read(client, sale.name).await?;
            readiness.problems.retain(|problem| problem.code != "doors_not_checked");
            readiness.problems.extend(doors.problems());
            readiness.problems.sort_by_key(|problem| problem.severity);
        }
        Ok(readiness)
    }
}

impl DropCatalogue {
    /// Applies all rules.
    pub fn readiness(&self) -> SaleReadiness {
        let offers = OfferFacts::of_offers(self);
        let mut problems: Vec<_> = DROP_RULES.iter().filter_map(|rule| rule.check(self)).collect();
        if self.terms.list().is_some() && self.round().is_some() {
            problems.extend(LIST_RULES.iter().filter_map(|rule| rule.check(self)));
        }
        for rule in OFFER_RULES {
            let affected = offers.iter().filter(|facts| (rule.applies)(facts));
            let keys: Vec<_> = affected.map(|facts| (facts.product.key.clone(), None)).collect();
            problems.extend((!keys.is_empty()).then(|| SaleProblem::new(rule, keys)));
        }
        problems.extend(sharing_problems(self));
        let has_next_slot = self.terms.calendar.rounds_from(self.now_ms).nth(1).is_some();
        let has_offer = offers.iter().any(|facts| facts.can_be_bought(has_next_slot))
            && (has_next_slot || !self.is_shared_quota_sold());
        // A drop can do without one of its sizes.
        for problem in problems.iter_mut().filter(|it| has_offer && it.code == "no_stock") {
            problem.severity = ProblemSeverity::Hint;
        }
        if problems.iter().all(|problem| problem.severity != ProblemSeverity::Error) {
            problems.extend(NOTHING_TO_BUY_RULE.check(&has_offer));
        }
        problems.extend(PAUSED_RULE.check(&self.is_paused()));
        // A plan and the ledger list the products in different orders.
        for problem in &mut problems {
            problem.products.sort_by_cached_key(|(key, _)| key.to_string());
        }
        problems.sort_by_key(|problem| problem.severity);
        SaleReadiness { problems, knows_groups: self.groups.is_some() }
    }

    /// Whether it has a limit over all products that no buyer can avoid.
    fn has_limit(&self) -> bool {
        let mut key_limits = self.terms.key_limits.iter();
        self.terms.limit > 0
            || self.terms.added.limit_in_all_slots > 0
            || key_limits.any(|it| it.kind == KeyKind::USER || it.is_required())
    }
}
