//! The reports that programs outside the node send to the ops port, and their limits.
//!
//! Deliberately not here: storing them (`reports`).

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// The most sources that a node stores for each kind of report.
pub const SOURCES_MAX: usize = 32;
/// The most stages of a funnel.
pub const STAGES_MAX: usize = 16;
/// The most characters in the name of a source or of a stage.
pub const REPORT_NAME_MAX: usize = 64;
/// The most bytes of a detail that a node stores.
pub const DETAIL_BYTES_MAX: usize = 1000;
/// The highest count. The format of the metrics has signed integers.
const COUNT_MAX: u64 = i64::MAX as u64;

/// How a reconciliation has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ReportedResult {
    /// The orders match the ledger.
    Equal,
    /// The orders do not match the ledger.
    Different,
    /// The program could not compare them.
    Failed,
}

impl ReportedResult {
    /// All results, each with the value of its label.
    pub(super) const ALL: [(Self, &str); 3] =
        [(Self::Equal, "equal"), (Self::Different, "different"), (Self::Failed, "failed")];
}

/// The result of one comparison of a shop's orders with the ledger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReportedReconciliation {
    /// The name of the program or of the table.
    pub source: String,
    /// How the comparison has ended.
    pub result: ReportedResult,
    /// The number of differences. It must be 0 if the result is `equal`.
    #[serde(default)]
    pub differences: u64,
    /// The last event that was compared, if the program knows it.
    pub sequence: Option<u64>,
    /// A text for the operator. The node cuts it after [`DETAIL_BYTES_MAX`] bytes.
    pub detail: Option<String>,
}

/// How many requests have passed each check of a gateway.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReportedFunnel {
    /// The name of the gateway.
    pub source: String,
    /// The stages, in the order in which a request passes them.
    pub stages: Vec<ReportedStage>,
}

/// One stage of a funnel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReportedStage {
    /// The name of the stage.
    pub name: String,
    /// The requests that have passed the stage since the source started.
    pub count: u64,
}

/// Why a node has not stored a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum ReportError {
    /// A name cannot be the value of a label.
    #[error(
        "the name of a {0} must have 1 to {REPORT_NAME_MAX} characters of a-z, A-Z, 0-9, '-', '_', \
         '.' and ':'"
    )]
    Name(&'static str),
    /// A count is too high.
    #[error("a count must be at most {COUNT_MAX}")]
    Count,
    /// The report contradicts itself.
    #[error("the result equal must have 0 differences")]
    EqualWithDifferences,
    /// The stages are too few, too many, or not unique.
    #[error("a funnel must have 1 to {STAGES_MAX} stages with different names")]
    Stages,
    /// The source is new, and the node has no space for it.
    #[error("this node already stores {SOURCES_MAX} sources: use the same name in each report")]
    TooManySources,
}

impl ReportedReconciliation {
    /// Checks the report and cuts its detail. A long detail is not an error, because the report of
    /// a failure must not be lost for its long message.
    pub(super) fn checked(mut self) -> Result<Self, ReportError> {
        check_name("source", &self.source)?;
        check_count(self.differences)?;
        if self.result == ReportedResult::Equal && self.differences > 0 {
            return Err(ReportError::EqualWithDifferences);
        }
        self.detail = self.detail.as_deref().map(cut_detail);
        Ok(self)
    }
}

impl ReportedFunnel {
    pub(super) fn check(&self) -> Result<(), ReportError> {
        check_name("source", &self.source)?;
        if !(1..=STAGES_MAX).contains(&self.stages.len()) {
            return Err(ReportError::Stages);
        }
        for (index, stage) in self.stages.iter().enumerate() {
            check_name("stage", &stage.name)?;
            check_count(stage.count)?;
            if self.stages[..index].iter().any(|earlier| earlier.name == stage.name) {
                return Err(ReportError::Stages);
            }
        }
        Ok(())
    }
}

/// The whole characters in the first [`DETAIL_BYTES_MAX`] bytes of a text.
pub fn cut_detail(text: &str) -> String {
    let fits = |(start, letter): &(usize, char)| start + letter.len_utf8() <= DETAIL_BYTES_MAX;
    text.char_indices().take_while(fits).map(|(_, letter)| letter).collect()
}

/// The exporter does not escape the values of labels, so a name has only harmless characters.
fn check_name(of: &'static str, name: &str) -> Result<(), ReportError> {
    let is_valid = (1..=REPORT_NAME_MAX).contains(&name.len())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.:".contains(&byte));
    is_valid.then_some(()).ok_or(ReportError::Name(of))
}

fn check_count(count: u64) -> Result<(), ReportError> {
    if count > COUNT_MAX {
        return Err(ReportError::Count);
    }
    Ok(())
}
