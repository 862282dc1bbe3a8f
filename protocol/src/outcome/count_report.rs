//! The outcome of a count, together with its effect.

use super::{Outcome, ReceivedAnswer, StockChangeOutcome};
use crate::report::Report;
use crate::stock::CountEffect;

/// The result of a count, or of its preview.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "only Done means that the ledger accepts the count"]
pub struct CountReport {
    /// The outcome. In a preview, its id and its sequence are 0.
    pub outcome: StockChangeOutcome,
    /// The free units before and after. `None` for a refusal, for a repeat of the id, and if the
    /// leader runs an older release.
    pub effect: Option<CountEffect>,
}

impl Outcome for CountReport {
    fn decode(received: ReceivedAnswer<'_>) -> Option<Self> {
        let outcome = StockChangeOutcome::decode(received)?;
        Some(Self { outcome, effect: received.answer.count_effect() })
    }

    fn report(&self) -> Report {
        let mut report = self.outcome.report();
        if report.id.is_some_and(|id| id.0 == 0) {
            report.id = None;
            report.sequence = None;
            report.repeated = None;
        }
        let Some(effect) = self.effect else { return report };
        report.free_before(effect.free_before).free(effect.free).shortfall(effect.shortfall)
    }
}
