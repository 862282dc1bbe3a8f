//! Shows the plan of `sluice apply`. Products with the same change share its line.

use serde_json::{Value as Json, json};
use sluice_client::SaleName;
use sluice_drop::{
    DropPlan, PlanEffect, PlanRemark, PlanSubject, RemarkBlock, SaleProblem, SaleReadiness,
    ShopZone,
};

use super::readiness::{problem_text, readiness_json};
use crate::command::output::{CommandError, Exit, grouped, merged, printable, product_json};

/// A heading names this many products, and a list has this many headings. JSON has everything.
const PRODUCTS_NAMED_MAX: usize = 5;
const HEADINGS_MAX: usize = 40;

/// What is shown of a plan.
pub(super) struct PlanView<'a> {
    name: SaleName,
    effects: &'a [PlanEffect],
    large_loss: Option<u64>,
    pub(super) changes: &'a [PlanRemark],
    pub(super) differences: &'a [PlanRemark],
    notes: &'a [PlanRemark],
    warnings: &'a [PlanRemark],
    pub(super) obstacles: &'a [PlanRemark],
    readiness: SaleReadiness,
}

impl<'a> PlanView<'a> {
    pub(super) fn new(name: SaleName, plan: &'a DropPlan) -> Self {
        let DropPlan { changes, differences, notes, warnings, obstacles, .. } = plan;
        Self {
            name,
            effects: &plan.effects,
            large_loss: plan.large_loss(),
            changes,
            differences,
            notes,
            warnings,
            obstacles,
            readiness: plan.readiness(),
        }
    }

    pub(super) fn text(&self, zone: &ShopZone) -> String {
        let changes = format!("Changes of the drop {} (times in {})", self.name, zone.name());
        let mut checked = Vec::new();
        let mut steps = Vec::new();
        for problem in &self.readiness.problems {
            match self.next_step(problem) {
                Some(step) => steps.push(format!("  {step}")),
                None if self.warnings.iter().any(|it| it.text == problem.message) => {}
                None => checked.push(format!("  {}", problem_text(problem))),
            }
        }
        let effects = self.effects.iter().map(|effect| format!("  {}", printable(&effect.text)));
        let sections = [
            ("Effect", effects.collect()),
            (changes.as_str(), remark_lines(self.changes)),
            ("Differences from the file that stay", remark_lines(self.differences)),
            ("Notes", remark_lines(self.notes)),
            ("Warnings", remark_lines(self.warnings)),
            ("Check", checked),
            ("Next steps", steps),
        ];
        let filled = sections.into_iter().filter(|(_, lines)| !lines.is_empty());
        filled.map(|(title, lines)| format!("{title}:\n{}\n\n", lines.join("\n"))).collect()
    }

    pub(super) fn json(&self) -> Json {
        let own = json!({
            "drop": self.name.as_str(),
            "effects": self.effects,
            "large_loss": self.large_loss,
            "changes": list_json(self.changes),
            "differences": list_json(self.differences),
            "notes": list_json(self.notes),
            "warnings": list_json(self.warnings),
            "obstacles": list_json(self.obstacles),
            "pauses_buyers": false,
        });
        merged([own, readiness_json(&self.readiness)])
    }

    /// What a correct first file leaves to do is no mistake, so it reads as a step.
    fn next_step(&self, problem: &SaleProblem) -> Option<String> {
        let name = self.name;
        Some(match problem.code {
            "not_scheduled" => {
                format!("Set `opens` in the file, or run `sluice drop start {name}`.")
            }
            "no_key" => "Add a key for its tickets with `sluice drop key add`.".into(),
            "tickets_optional" => "To admit buyers in a fair order, add `[waiting_room]`.".into(),
            "no_user_rate" => "To slow down scripts, set `user_rate = \"5/s\"`.".into(),
            "no_consumer_group" => {
                "To keep the orders for your order system, add `[groups.orders]`.".into()
            }
            _ => return None,
        })
    }
}

/// The error for a plan with obstacles.
pub(super) fn refusal_of(obstacles: &[PlanRemark], message: &str) -> CommandError {
    let error = CommandError::new(Exit::Usage, "not_possible", message);
    error.field("obstacles", list_json(obstacles)).with_lines(&remark_lines(obstacles))
}

fn list_json(remarks: &[PlanRemark]) -> Json {
    remarks.iter().map(remark_json).collect()
}

/// A heading for each subject, or for products that share a text, with the texts below it.
fn remark_lines(remarks: &[PlanRemark]) -> Vec<String> {
    let mut blocks = RemarkBlock::group(remarks);
    // What concerns one product is the first to be left out.
    if blocks.len() > HEADINGS_MAX {
        blocks.sort_by_key(|block| matches!(block.subjects[..], [PlanSubject::Product(_)]));
    }
    let mut lines = Vec::new();
    for block in blocks.iter().take(HEADINGS_MAX) {
        lines.push(format!("  {}", heading(&block.subjects)));
        lines.extend(block.texts.iter().map(|text| format!("    {}", printable(text))));
    }
    if let Some(more @ 1..) = blocks.len().checked_sub(HEADINGS_MAX) {
        lines.push(format!("  and {} more, which --json lists", grouped(more as u64)));
    }
    lines
}

fn heading(subjects: &[&PlanSubject]) -> String {
    let name = |subject: &&PlanSubject| match subject {
        PlanSubject::Drop => "the drop".to_owned(),
        PlanSubject::WaitingRoom => "the waiting room".to_owned(),
        PlanSubject::WaitingList => "the waiting list".to_owned(),
        PlanSubject::StockFile => "the stock file".to_owned(),
        PlanSubject::Product(key) => printable(key),
        PlanSubject::Group(name) => format!("the consumer group {name}"),
    };
    let names: Vec<_> = subjects.iter().take(PRODUCTS_NAMED_MAX).map(name).collect();
    match subjects.len() - names.len() {
        0 => names.join(", "),
        more => format!("{} and {} more", names.join(", "), grouped(more as u64)),
    }
}

fn remark_json(PlanRemark { subject, text }: &PlanRemark) -> Json {
    let code = subject.code();
    match subject {
        PlanSubject::Product(key) => {
            json!({ "subject": code, "product": product_json(key), "text": text })
        }
        PlanSubject::Group(name) => json!({ "subject": code, "group": name, "text": text }),
        _ => json!({ "subject": code, "text": text }),
    }
}
