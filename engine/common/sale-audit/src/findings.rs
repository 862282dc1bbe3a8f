//! The result of an audit.

use std::fmt;

use sluice_client::ReservationId;

/// The number of contradictions that are stored with their evidence. Further ones are only counted.
const EVIDENCE_MAX: usize = 10;

/// An answer that contradicts other answers or the final state.
#[derive(Clone, Debug)]
pub struct Contradiction {
    /// The id that the answer is about. 0 if the contradiction is about a product.
    pub id: ReservationId,
    /// The rule that was broken.
    pub description: &'static str,
    /// The request, its answers and the final state.
    pub evidence: String,
}

impl fmt::Display for Contradiction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}\n    {}", self.id, self.description, self.evidence)
    }
}

/// The result of an audit. The audit passed if it contains no contradiction.
#[derive(Clone, Debug, Default)]
pub struct Findings {
    /// Ids that were looked up in the engine.
    pub ids: usize,
    /// Answers that were checked.
    pub answers: usize,
    /// Refusals whose figures, such as the number of free units, were checked against the order of
    /// all events.
    pub refusals: usize,
    /// Contradictions found.
    pub contradiction_count: usize,
    /// The first `EVIDENCE_MAX` contradictions.
    pub contradictions: Vec<Contradiction>,
    /// The units that the engine reports as sold, over all products.
    pub sold: u64,
    /// The most units by which the taken units have exceeded the stock, over all products.
    pub oversold: u64,
}

impl Findings {
    /// Counts a contradiction. `evidence` is called only for the first ones.
    pub fn add(
        &mut self,
        id: ReservationId,
        description: &'static str,
        evidence: impl FnOnce() -> String,
    ) {
        self.contradiction_count += 1;
        if self.contradictions.len() < EVIDENCE_MAX {
            self.contradictions.push(Contradiction { id, description, evidence: evidence() });
        }
    }

    /// For a caller that stops at a failed audit.
    ///
    /// # Errors
    /// The number of the contradictions, and the first ones with their evidence.
    pub fn into_result(self) -> Result<Self, String> {
        if self.contradiction_count == 0 {
            return Ok(self);
        }
        let shown: Vec<_> = self.contradictions.iter().map(ToString::to_string).collect();
        Err(format!("wrong: {} contradictions\n{}", self.contradiction_count, shown.join("\n")))
    }
}
