//! A plan as its page shows it, and the check that a save makes only what the person has seen.

use schemars::JsonSchema;
use serde::Serialize;
use sluice_drop::{
    Doubt, DropPlan, PlanRemark, PlanSubject, ProblemSeverity, RemarkBlock, SaleProblem,
};

use super::form::{DropForm, EditedDrop};
use crate::error::{ConsoleError, ConsoleResult};
use crate::wording::{without_commands, without_keys};

pub(super) const CHANGED_MEANWHILE: &str =
    "Somebody else has just changed this drop. Nothing was saved. Review the changes again.";

#[derive(Serialize, JsonSchema)]
pub(crate) struct ReviewedPlan {
    pub(super) planned: String,
    /// The form of the source as it is now.
    pub(super) current: Option<DropForm>,
    pub(super) opens_now: bool,
    pub(super) closes_now: bool,
    pub(super) effects: Vec<String>,
    pub(super) doubts: Vec<Doubt>,
    pub(super) changes: Vec<ReviewBlock>,
    pub(super) notes: Vec<ReviewBlock>,
    pub(super) warnings: Vec<ReviewBlock>,
    pub(super) obstacles: Vec<ReviewBlock>,
    pub(super) problems: Vec<ReviewProblem>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct ReviewBlock {
    subjects: Vec<String>,
    texts: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct ReviewProblem {
    is_error: bool,
    code: &'static str,
    text: String,
    products: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct SavedDrop {}

/// The plan is one that was made for the save.
pub(super) fn check_reviewed(
    edited: &EditedDrop,
    plan: &DropPlan,
    state: &str,
) -> ConsoleResult<()> {
    if edited.planned.as_deref() != Some(state) {
        return Err(ConsoleError::refused(CHANGED_MEANWHILE));
    }
    if !plan.obstacles.is_empty() || !plan.doubts.is_empty() {
        let why = "The drop can no longer be changed in this way. Review the changes again.";
        return Err(ConsoleError::refused(why));
    }
    Ok(())
}

pub(super) fn name_is_taken() -> ConsoleError {
    ConsoleError::invalid("another drop has this name").at(vec!["drop".to_owned()])
}

pub(super) fn review_blocks(remarks: &[PlanRemark]) -> Vec<ReviewBlock> {
    let block = |block: RemarkBlock<'_>| {
        let name = |subject: &&PlanSubject| match subject {
            PlanSubject::Drop => "The drop".to_owned(),
            PlanSubject::WaitingRoom => "The waiting room".to_owned(),
            PlanSubject::WaitingList => "The waiting list".to_owned(),
            PlanSubject::StockFile => "The stock file".to_owned(),
            PlanSubject::Product(key) => key.to_string(),
            PlanSubject::Group(name) => format!("The consumer group {name}"),
        };
        let texts = block.texts.iter().map(|text| without_keys(&without_commands(text)));
        ReviewBlock { subjects: block.subjects.iter().map(name).collect(), texts: texts.collect() }
    };
    RemarkBlock::group(remarks).into_iter().map(block).collect()
}

pub(super) fn review_problem(problem: &SaleProblem) -> ReviewProblem {
    ReviewProblem {
        is_error: problem.severity == ProblemSeverity::Error,
        code: problem.code,
        text: without_commands(problem.message),
        products: problem.products.iter().map(|(key, _)| key.to_string()).collect(),
    }
}
