//! Figures for operators: the products that they should see first, and the holds by their age.
//!
//! The ledger keeps neither, because each reservation would have to update them. The scan of
//! [`Ledger::totals`] builds the ranking, with one comparison for most products. A count reads the
//! holds one by one, and stops at a limit. It starts with the product whose deadline is earliest.

use sluice_protocol::ProductId;

use crate::borders::Ledger;
use crate::state::catalogue::LedgerProduct;

/// The length of the ranking. A product that enters it moves at most this many others.
const RANKS: usize = 30;

/// The highest age of each range, in milliseconds. One more range has all older holds.
pub const HOLD_AGE_BOUNDS_MS: [u64; 6] = [10_000, 30_000, 60_000, 120_000, 300_000, 900_000];

/// The products with the largest shortfall, then with the most held units, then with the most sold
/// units. Of equal products, the older one comes first. It omits idle and retired products.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BusiestProducts([([u64; 3], u64); RANKS]);

/// The result of [`Ledger::hold_ages`](crate::Ledger::hold_ages).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HoldAges {
    /// The holds in each range of [`HOLD_AGE_BOUNDS_MS`]. Each hold is in one range.
    pub holds: [u64; HOLD_AGE_BOUNDS_MS.len() + 1],
    /// The units of these holds.
    pub units: u64,
}

impl BusiestProducts {
    /// The products, from the busiest one on.
    pub fn ids(&self) -> impl Iterator<Item = ProductId> {
        self.0.iter().take_while(|(_, id)| *id != 0).map(|(_, id)| ProductId(*id))
    }

    #[inline]
    pub(crate) fn offer(&mut self, product: &LedgerProduct) {
        let units = [product.shortfall(), product.held(), product.sold()];
        if units > self.0[RANKS - 1].0 && !product.is_retired() {
            let rank = self.0.partition_point(|(other, _)| *other >= units);
            self.0.copy_within(rank..RANKS - 1, rank + 1);
            self.0[rank] = (units, product.id);
        }
    }
}

impl Ledger {
    /// Counts at most `holds_max` holds by their age at the ledger time `now_ms`. A hold that is
    /// due but not swept yet counts too, as it does in [`crate::Ledger::totals`].
    pub fn hold_ages(&self, now_ms: u64, holds_max: usize) -> HoldAges {
        let holds = self.deadlines.products_with_holds().flat_map(|product| {
            let own = self.deadlines.own_holds(product);
            let own =
                own.filter_map(|(_, slot)| Some((slot, self.orders.get(slot).own_length_ms()?)));
            own.chain(self.stock.get(product).holds.queued(&self.orders))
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
