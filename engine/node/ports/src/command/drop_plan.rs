//! The plan for the file of a drop, as the HTTP port returns it.

use std::fmt;

use schemars::JsonSchema;
use serde::Serialize;
use sluice_client::SaleName;
use sluice_drop::{
    DoubtKind, DoubtWay, DropPlan, PlanEffect, PlanRemark, PlanSubject, ProblemSeverity,
    SaleProblem,
};

/// What the file of a drop changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub(super) struct DropPlanJson {
    /// The name of the drop.
    drop: String,
    /// Whether this request has changed anything.
    pub(super) changed: bool,
    /// Whether the check finds no error afterwards. It does not ask the doors.
    ready: bool,
    /// The units that it writes off, if so many need `accepted_loss`.
    #[serde(skip_serializing_if = "Option::is_none")]
    large_loss: Option<u64>,
    /// What it does to the stock and to the sales. Show this first.
    effects: Vec<PlanEffect>,
    /// Each change.
    changes: Vec<RemarkJson>,
    /// What staff have made different from the file, and what stays so.
    differences: Vec<RemarkJson>,
    /// What else is worth knowing.
    notes: Vec<RemarkJson>,
    /// What a person should agree to first.
    warnings: Vec<RemarkJson>,
    /// With any of these, it cannot be applied.
    pub(super) obstacles: Vec<RemarkJson>,
    /// Why it may be a mistake. It is not applied until each of these is answered.
    doubts: Vec<DoubtJson>,
    /// What the check finds afterwards.
    problems: Vec<ProblemJson>,
}

/// A text about one part of a drop.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub(super) struct RemarkJson {
    /// `drop`, `waiting_room`, `waiting_list`, `stock_file`, `product` or `group`.
    subject: &'static str,
    /// The name of the product or of the group.
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    /// It follows the name of its subject.
    text: String,
}

/// A reason to think that the file has a mistake.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
struct DoubtJson {
    /// Its kind, such as `undated` or `loss`.
    #[schemars(with = "String")]
    code: DoubtKind,
    /// What may be wrong, and what answers it.
    text: String,
}

/// An error or a hint of the check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
struct ProblemJson {
    /// Its name for programs.
    code: &'static str,
    /// Whether it makes the drop not ready.
    is_error: bool,
    /// What is wrong, and what to do.
    message: &'static str,
    /// The products that it concerns.
    products: Vec<String>,
}

impl DropPlanJson {
    /// `reword` gets each text.
    pub(super) fn new(name: SaleName, plan: &DropPlan, reword: fn(&str) -> String) -> Self {
        let list = |remarks: &[PlanRemark]| {
            remarks.iter().map(|it| RemarkJson::new(&it.subject, reword(&it.text))).collect()
        };
        let doubts = plan.doubts.iter().map(|doubt| DoubtJson {
            code: doubt.code,
            text: reword(&doubt.with_answer(DoubtWay::FileRoute)),
        });
        let readiness = plan.readiness();
        Self {
            drop: name.to_string(),
            changed: false,
            ready: readiness.is_ready(),
            large_loss: plan.large_loss(),
            effects: plan.effects.clone(),
            changes: list(&plan.changes),
            differences: list(&plan.differences),
            notes: list(&plan.notes),
            warnings: list(&plan.warnings),
            obstacles: list(&plan.obstacles),
            doubts: doubts.collect(),
            problems: readiness.problems.iter().map(ProblemJson::new).collect(),
        }
    }
}

impl RemarkJson {
    fn new(subject: &PlanSubject, text: String) -> Self {
        let name = match subject {
            PlanSubject::Product(key) => Some(key.to_string()),
            PlanSubject::Group(name) => Some(name.clone()),
            _ => None,
        };
        Self { subject: subject.code(), name, text }
    }
}

impl fmt::Display for RemarkJson {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.name.as_deref().unwrap_or(self.subject), self.text)
    }
}

impl ProblemJson {
    fn new(problem: &SaleProblem) -> Self {
        Self {
            code: problem.code,
            is_error: problem.severity == ProblemSeverity::Error,
            message: problem.message,
            products: problem.products.iter().map(|(key, _)| key.to_string()).collect(),
        }
    }
}
