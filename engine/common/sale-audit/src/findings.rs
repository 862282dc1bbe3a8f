//! The result of an audit.

use std::fmt;

use sluice_client::{ProductId, ReservationId};

use super::final_state::FinalProduct;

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

/// The unit counts of one product: the counts that the engine reports, and the sums over the ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProductFinding {
    /// The counts that the engine reports.
    pub final_product: FinalProduct,
    /// Units of confirmed reservations, added up over the ids.
    pub sold: u64,
    /// Units of held reservations, added up over the ids.
    pub held: u64,
    /// The largest number of units by which the held and sold units exceeded the stock at any
    /// moment.
    pub oversold: u64,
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
    /// The unit counts of each product.
    pub products: Vec<ProductFinding>,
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

    /// Units sold or held above the stock, over all products.
    pub fn oversold(&self) -> u64 {
        self.products.iter().map(|product| product.oversold).sum()
    }
}

/// The label of a product in the evidence.
pub(super) fn product_label(product: ProductId) -> String {
    format!("product {product}")
}
