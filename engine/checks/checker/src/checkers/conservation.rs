//! Invariant 1: at every index, stock = free + held + sold for each product. If the stock is
//! unlimited, `stock` and `free` are 0.

use sluice_model::violation::Violation;
use sluice_protocol::response::ProductView;

use super::setup::violation;

/// Checks the unit counts of one product at a time.
#[derive(Debug, Default)]
pub struct ConservationChecker {
    /// The number of checked products.
    pub checks: u64,
}

impl ConservationChecker {
    /// Checks one product. `view` is what the node's ledger returns after the entry `index`.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_product(
        &mut self,
        node: u64,
        index: u64,
        view: &ProductView,
    ) -> Result<(), Violation> {
        self.checks += 1;
        let (stock, free) = (view.stock, view.free);
        let is_conserved = if view.terms.unlimited {
            stock == 0 && free == 0
        } else {
            free.checked_add(view.held).and_then(|sum| sum.checked_add(view.sold)) == Some(stock)
        };
        if is_conserved {
            return Ok(());
        }
        violation!(
            "conservation",
            "node {node}, index {index}: stock is not free + held + sold in {view:?}"
        )
    }
}
