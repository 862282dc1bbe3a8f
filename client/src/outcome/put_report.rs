//! The outcome of a put, together with the stock that the put has not set.

use sluice_protocol::outcome::Outcome;
use sluice_protocol::report::Report;
use sluice_protocol::response::ExistingStock;

use super::PutProductOutcome;

/// The result of [`crate::Client::put_product_with_report`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "the product may differ from the request"]
pub struct PutReport {
    /// The outcome.
    pub outcome: PutProductOutcome,
    /// The present stock, if the put has named a stock and the product existed. The put has then
    /// not set the stock.
    pub existing: Option<ExistingStock>,
    /// Whether the put has asked for unlimited stock.
    pub(crate) wants_unlimited: bool,
}

impl PutReport {
    /// The report of the outcome, with the stock that the put has not set.
    #[doc(hidden)]
    pub fn report(&self) -> Report {
        let report = self.outcome.report();
        let (Some(existing), Some(detail)) = (self.existing, self.explanation()) else {
            return report;
        };
        let stock = (!existing.unlimited).then_some(existing.stock);
        Report { stock, ..report }.unlimited(existing.unlimited).stock_set(false).detail(detail)
    }

    /// Says why the stock was not set, and how it can change. `None` if there is nothing to say.
    pub fn explanation(&self) -> Option<&'static str> {
        let existing = self.existing?;
        Some(match (existing.unlimited, self.wants_unlimited) {
            (true, true) => return None,
            (true, false) => {
                "The stock was not set: the product is unlimited, and stays so. For a limited \
                stock, use a new product id."
            }
            (false, true) => {
                "The stock was not set: the product is limited, and stays so. For an unlimited \
                stock, use a new product id."
            }
            (false, false) if existing.sealed => {
                "The stock was not set, because the product exists. It is sealed, so only a \
                write-off changes its stock."
            }
            (false, false) => {
                "The stock was not set, because the product exists. Only a restock, a write-off or \
                a count changes its stock."
            }
        })
    }
}
