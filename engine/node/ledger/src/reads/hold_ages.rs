//! Counts holds by their age, for operators.
//!
//! The ledger keeps no such counters, because each reservation would have to update them. So a
//! count reads the holds one by one, and it stops at a limit. It starts with the product whose
//! deadline is earliest, and reads each queue from its oldest hold on.

use crate::OrderBook;

/// The highest age of each range, in milliseconds. One more range has all older holds.
pub const HOLD_AGE_BOUNDS_MS: [u64; 6] = [10_000, 30_000, 60_000, 120_000, 300_000, 900_000];

/// The result of [`Ledger::hold_ages`](crate::Ledger::hold_ages).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HoldAges {
    /// The holds in each range of [`HOLD_AGE_BOUNDS_MS`]. Each hold is in one range.
    pub holds: [u64; HOLD_AGE_BOUNDS_MS.len() + 1],
    /// The units of these holds.
    pub units: u64,
}

impl OrderBook<'_> {
    /// Counts at most `holds_max` holds by their age at the ledger time `now_ms`. A hold that is
    /// due but not swept yet counts too, as it does in [`crate::Ledger::totals`].
    pub(crate) fn hold_ages(&self, now_ms: u64, holds_max: usize) -> HoldAges {
        let holds = self.deadlines.products_with_holds().flat_map(|product| {
            let own = self.deadlines.own_holds(product);
            let own =
                own.filter_map(|(_, slot)| Some((slot, self.orders.get(slot).own_length_ms()?)));
            own.chain(self.queued_holds(product))
        });
        let mut ages = HoldAges::default();
        for (slot, hold_ms) in holds.take(holds_max) {
            let record = self.orders.get(slot);
            let age_ms = now_ms.saturating_sub(record.time_ms.saturating_sub(hold_ms.into()));
            ages.holds[HOLD_AGE_BOUNDS_MS.partition_point(|bound_ms| *bound_ms < age_ms)] += 1;
            ages.units += u64::from(record.quantity);
        }
        ages
    }
}
