//! The refusal of a change that has open doubts.

use sluice_drop::{Doubt, DoubtKind, DoubtWay};
use sluice_protocol::report::{ReportStatus, refusal};

use super::reply::AdapterResult;

/// The refusal names the field that answers the first doubt. `reword` gets its text.
pub(super) fn refuse_doubts(
    doubts: &[Doubt],
    way: DoubtWay,
    reword: impl Fn(&str) -> String,
) -> AdapterResult<()> {
    let Some(first) = doubts.first() else { return Ok(()) };
    let field = match first.code {
        DoubtKind::Loss => "accepted_loss",
        DoubtKind::Undated if way == DoubtWay::CountRoute => "taken_ms",
        DoubtKind::Undated | DoubtKind::Column | DoubtKind::Total => "file",
        _ => "accept",
    };
    let texts = Vec::from_iter(doubts.iter().map(|doubt| doubt.with_answer(way)));
    let detail = reword(&format!("nothing was changed. {}", texts.join(" ")));
    Err(refusal(ReportStatus::Invalid).field(field).detail(detail).into())
}
