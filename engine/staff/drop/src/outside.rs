//! Whether a product sells outside drops. Only its own times decide this.

use sluice_client::{NOT_SCHEDULED, Product, TermsChange};

/// Whether its own times let anybody buy it, now or later.
pub fn sells_outside_drops(product: &Product) -> bool {
    let schedule = product.terms.schedule();
    let is_shut = schedule.is_unscheduled() || schedule.has_closed(product.at.time_ms);
    !is_shut && !product.retired && !product.is_capacity
}

/// The change with which a product always sells on its own terms, or never.
pub fn outside_drops(sells: bool) -> TermsChange {
    let opens_ms = if sells { 0 } else { NOT_SCHEDULED };
    TermsChange { opens_ms: Some(opens_ms), closes_ms: Some(0), ..TermsChange::default() }
}
