//! The findings of all checks, the verdict that follows from them, and their output.

use std::collections::BTreeMap;
use std::fmt::Display;

use clap::ValueEnum;
use serde_json::{Value as Json, json};
use sluice_drop::{ProblemSeverity, SaleProblem};

use crate::command::admission::drop::readiness::problem_sentences;
use crate::command::output::layout::{wrap, wrap_after};
use crate::command::output::{CommandError, Exit, printable, printer};

/// A message lists at most this many names.
const NAMES_MAX: usize = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(super) enum DropCheck {
    Drop,
    Nodes,
    Accounts,
    Ledger,
    Sink,
    Door,
    Backup,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FindingKind {
    Ok,
    Hint,
    Skipped,
    Unknown,
    Error,
}

/// One thing that a check has seen. Unless all is well, the text says what to do.
#[derive(Debug)]
pub(super) struct DropFinding {
    kind: FindingKind,
    code: String,
    text: String,
}

/// Each check is unknown until its findings are added.
pub(super) struct DropReport {
    drop: String,
    findings: BTreeMap<DropCheck, Vec<DropFinding>>,
}

impl DropCheck {
    fn name(self) -> String {
        self.to_possible_value().expect("no check is hidden").get_name().to_owned()
    }
}

impl FindingKind {
    fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Hint => "hint",
            Self::Skipped => "skipped",
            Self::Unknown => "unknown",
            Self::Error => "error",
        }
    }
}

impl DropFinding {
    pub(super) fn of_problem(problem: &SaleProblem) -> Self {
        match problem.severity {
            ProblemSeverity::Error => Self::error(problem.code, problem_sentences(problem)),
            ProblemSeverity::Hint => Self::hint(problem.code, problem_sentences(problem)),
        }
    }

    pub(super) fn ok(text: impl Into<String>) -> Self {
        Self { kind: FindingKind::Ok, code: "ok".into(), text: text.into() }
    }

    pub(super) fn hint(code: impl Into<String>, text: impl Into<String>) -> Self {
        Self { kind: FindingKind::Hint, code: code.into(), text: text.into() }
    }

    pub(super) fn unknown(code: impl Into<String>, text: impl Into<String>) -> Self {
        Self { kind: FindingKind::Unknown, code: code.into(), text: text.into() }
    }

    pub(super) fn error(code: impl Into<String>, text: impl Into<String>) -> Self {
        Self { kind: FindingKind::Error, code: code.into(), text: text.into() }
    }

    /// For a request that has failed.
    pub(super) fn failed(error: &CommandError) -> Self {
        let text = format!("Not checked: {}.", error.line().trim_end_matches('.'));
        if error.is("forbidden") {
            let advice = "Use an account with operate, or with observe and buy.";
            return Self::unknown("forbidden", format!("{text} {advice}"));
        }
        Self::unknown("no_answer", text)
    }
}

impl DropReport {
    pub(super) fn new(drop: &str, skipped: &[DropCheck]) -> Self {
        let first_finding = |check: &DropCheck| {
            if skipped.contains(check) {
                let text = "--skip leaves it out.".to_owned();
                return DropFinding { kind: FindingKind::Skipped, code: "skipped".into(), text };
            }
            DropFinding::unknown("drop_not_read", "This check needs the drop.")
        };
        let checks = DropCheck::value_variants().iter();
        let findings = checks.map(|check| (*check, vec![first_finding(check)])).collect();
        Self { drop: drop.to_owned(), findings }
    }

    pub(super) fn wants(&self, check: DropCheck) -> bool {
        self.findings[&check][0].kind != FindingKind::Skipped
    }

    pub(super) fn add(&mut self, check: DropCheck, findings: Vec<DropFinding>) {
        assert!(!findings.is_empty(), "each check says what it has seen");
        if self.wants(check) {
            self.findings.insert(check, findings);
        }
    }

    /// Adds a finding to those of a check, which is then no longer `ok` unless it is only a hint.
    pub(super) fn append(&mut self, check: DropCheck, finding: DropFinding) {
        if self.wants(check) {
            let findings = self.findings.entry(check).or_default();
            findings.retain(|it| it.kind != FindingKind::Ok || finding.kind == FindingKind::Hint);
            findings.push(finding);
        }
    }

    pub(super) fn print(&self, as_json: bool) -> Exit {
        let (exit, outcome, verdict) = self.verdict();
        let all = self.findings.iter().flat_map(|(check, all)| all.iter().map(|it| (*check, it)));
        if as_json {
            let findings: Json = all.map(|(check, finding)| finding_json(check, finding)).collect();
            let object = json!({
                "ok": exit == Exit::Done, "outcome": outcome, "drop": self.drop, "findings": findings,
            });
            return printer::print(&printer::json_line(object), exit);
        }
        let lines: String = all.map(|(check, finding)| finding_text(check, finding)).collect();
        printer::print(&format!("{}\n{lines}", wrap(&verdict)), exit)
    }

    fn verdict(&self) -> (Exit, &'static str, String) {
        let drop = &self.drop;
        if let Some(checks) = self.checks_with(FindingKind::Error) {
            return (Exit::Refused, "not_ready", format!("Not ready for {drop}. See: {checks}."));
        }
        if let Some(checks) = self.checks_with(FindingKind::Unknown) {
            let text = format!("No verdict for {drop}. Not checked: {checks}.");
            return (Exit::Unavailable, "unknown", text);
        }
        let text = match self.checks_with(FindingKind::Skipped) {
            Some(checks) => format!("Ready for {drop}, apart from the skipped checks: {checks}."),
            None => format!("Ready for {drop}."),
        };
        (Exit::Done, "ready", text)
    }

    fn checks_with(&self, kind: FindingKind) -> Option<String> {
        let checks = self.findings.iter().filter(|(_, all)| all.iter().any(|it| it.kind == kind));
        let names: Vec<_> = checks.map(|(check, _)| check.name()).collect();
        (!names.is_empty()).then(|| names.join(", "))
    }
}

/// The first names with commas, and the number of the others.
pub(super) fn some_names(names: &[impl Display]) -> String {
    let first: Vec<_> = names.iter().take(NAMES_MAX).map(printable).collect();
    match names.len() - first.len() {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}

fn finding_json(check: DropCheck, finding: &DropFinding) -> Json {
    json!({
        "check": check.name(),
        "result": finding.kind.name(),
        "code": finding.code,
        "message": finding.text,
    })
}

fn finding_text(check: DropCheck, finding: &DropFinding) -> String {
    let start = format!("  {:<9}{:<10}", finding.kind.name(), check.name());
    wrap_after(&start, &finding.text, start.len()) + "\n"
}
