//! Merges an earlier state (the *base*) with the changes since then, one reservation at a time, and
//! computes the totals.
//!
//! The caller reads the earlier state once, in any order, and passes it in parts. The merger keeps
//! only the changes and one record per product in memory. It counts the units from the
//! reservations, and compares them with the counters that the earlier state itself contains.
//!
//! Deliberately not here: writing the merged reservations. The caller does this.

use std::collections::HashMap;

use sluice_protocol::folded::{FoldedSales, hash_words};
use sluice_protocol::{ProductId, ReservationState};

use super::delta::StatementDelta;
use super::entry::StatementEntry;
use super::error::StatementIntegrityError;

/// The units of one product. `stock = free + held + sold`, except that an unlimited product has
/// `stock` and `free` 0. `sold` and a limited `stock` still include the
/// [returned](super::StatementDetails::returned) units.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ProductTotals {
    /// The product.
    pub product: ProductId,
    /// All units that were ever added, minus those written off.
    pub stock: u64,
    /// Units that can be reserved.
    pub free: u64,
    /// Units of held reservations.
    pub held: u64,
    /// Units of confirmed reservations.
    pub sold: u64,
    /// The sum of [`StatementEntry::hash_share`] of the held and confirmed reservations.
    pub hash: u128,
    /// The sums of the folded reservations. These are confirmed reservations whose records the
    /// ledger has deleted, so the statement does not list them. `sold` and `hash` include them.
    pub folded: FoldedSales,
}

impl ProductTotals {
    /// The share of this product in the hash of the whole statement.
    fn hash_share(&self) -> u128 {
        let units_hash = hash_words(&[self.product.0, self.stock, self.free, self.held, self.sold]);
        units_hash.wrapping_add(self.hash)
    }
}

/// The totals of a statement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StatementTotals {
    /// The number of held and confirmed reservations.
    pub live_reservations: u64,
    /// The products, sorted by id.
    pub products: Vec<ProductTotals>,
}

impl StatementTotals {
    /// The hash of the whole statement. It covers the products with their units, and the held and
    /// confirmed reservations.
    pub fn hash(&self) -> u128 {
        self.products.iter().fold(0, |hash, product| hash.wrapping_add(product.hash_share()))
    }
}

/// The units of one product that were counted so far.
#[derive(Debug, Default)]
struct ProductCounters {
    /// Whether the earlier state or an event contains the product itself. Reservations alone do not
    /// prove that it exists.
    exists: bool,
    stock: i128,
    held: u64,
    sold: u64,
    hash: u128,
    /// The held and the sold units according to the counters of the earlier state, minus the units
    /// of its reservations. Both differences must be 0 at the end.
    held_unmatched: i128,
    sold_unmatched: i128,
    folded: FoldedSales,
}

/// Merges an earlier state with a [`StatementDelta`](super::StatementDelta). Call
/// [`Self::add_base_product`] and [`Self::add_base_folded`] for each product of the earlier state,
/// and [`Self::merge_entry`] for each of its reservations. Then call [`Self::finish`].
#[derive(Debug)]
pub struct StatementMerger {
    delta: StatementDelta,
    products: HashMap<ProductId, ProductCounters>,
    live_reservations: u64,
}

impl StatementMerger {
    /// Creates a merger. `delta` contains the changes that were made after the earlier state.
    pub fn new(delta: StatementDelta) -> Self {
        Self { delta, products: HashMap::new(), live_reservations: 0 }
    }

    /// Adds a product of the earlier state with its stock and its counters of held and sold units.
    pub fn add_base_product(&mut self, product: ProductId, stock: u64, held: u64, sold: u64) {
        let counters = self.products.entry(product).or_default();
        counters.exists = true;
        counters.stock += i128::from(stock);
        counters.held_unmatched += i128::from(held);
        counters.sold_unmatched += i128::from(sold);
    }

    /// Adds the reservations of a product that are folded in the earlier state.
    pub fn add_base_folded(&mut self, product: ProductId, folded: FoldedSales) {
        let counters = self.products.entry(product).or_default();
        counters.folded = folded;
        counters.sold += folded.units;
        counters.sold_unmatched -= i128::from(folded.units);
        counters.hash = counters.hash.wrapping_add(folded.hash);
        self.live_reservations += folded.reservations;
    }

    /// Adds a reservation of the earlier state, and returns it with the later changes applied.
    ///
    /// # Errors
    /// [`StatementIntegrityError::InconsistentBase`] if the later events are not possible for this
    /// reservation.
    pub fn merge_entry(
        &mut self,
        entry: StatementEntry,
    ) -> Result<StatementEntry, StatementIntegrityError> {
        let counters = self.products.entry(entry.product).or_default();
        match entry.state {
            ReservationState::Held => counters.held_unmatched -= i128::from(entry.quantity),
            ReservationState::Confirmed => counters.sold_unmatched -= i128::from(entry.quantity),
            _ => {}
        }
        let merged = match self.delta.get_mut(entry.id) {
            None => entry,
            Some(change) if change.accepts_base_entry(&entry) && !change.found_in_base => {
                change.found_in_base = true;
                let latest = match change.latest {
                    extended @ StatementEntry { sequence: 0, .. } => {
                        StatementEntry { sequence: entry.sequence, ..extended }
                    }
                    latest => latest,
                };
                self.delta
                    .sales_with_reused_id
                    .extend(entry.is_sale_with_reusable_id().then_some(entry));
                latest
            }
            Some(_) => return Err(StatementIntegrityError::InconsistentBase { id: entry.id }),
        };
        self.count_entry(&merged);
        Ok(merged)
    }

    /// Calls `on_new_entry` for each reservation that was made after the earlier state, and returns
    /// the totals.
    ///
    /// # Errors
    /// [`StatementIntegrityError::InconsistentBase`] if an event changed a reservation that the
    /// earlier state should have contained. [`StatementIntegrityError::Unbalanced`] if the units of
    /// a product are inconsistent.
    pub fn finish(
        mut self,
        mut on_new_entry: impl FnMut(StatementEntry),
    ) -> Result<StatementTotals, StatementIntegrityError> {
        // Each of these confirmed reservations has an id that a later reservation used again. This
        // is possible only after the ledger has folded the first reservation, which deletes its
        // record. So count these reservations as folded.
        for sale in std::mem::take(&mut self.delta.sales_with_reused_id) {
            self.count_entry(&sale);
            let folded = &mut self.products.entry(sale.product).or_default().folded;
            folded.add(sale.quantity, sale.hash_share(), sale.sequence);
        }
        let (changes, stock_changes) = std::mem::take(&mut self.delta).into_parts();
        for change in changes.filter(|change| !change.found_in_base) {
            if !change.may_be_new() {
                return Err(StatementIntegrityError::InconsistentBase { id: change.latest.id });
            }
            self.count_entry(&change.latest);
            on_new_entry(change.latest);
        }
        for (product, units) in stock_changes {
            let counters = self.products.entry(product).or_default();
            counters.exists = true;
            counters.stock += units;
        }
        let totals = self.products.into_iter().map(|(product, counters)| {
            counters.totals(product).ok_or(StatementIntegrityError::Unbalanced { product })
        });
        let mut products = totals.collect::<Result<Vec<_>, _>>()?;
        products.sort_unstable_by_key(|totals| totals.product);
        Ok(StatementTotals { live_reservations: self.live_reservations, products })
    }

    fn count_entry(&mut self, entry: &StatementEntry) {
        let counters = self.products.entry(entry.product).or_default();
        match entry.state {
            ReservationState::Held => counters.held += u64::from(entry.quantity),
            ReservationState::Confirmed => counters.sold += u64::from(entry.quantity),
            _ => {}
        }
        counters.hash = counters.hash.wrapping_add(entry.hash_share());
        self.live_reservations += u64::from(entry.is_live());
    }
}

impl ProductCounters {
    /// The totals, or `None` if they are inconsistent. If the stock is 0, the product is unlimited
    /// or has no units. In both cases `free` is 0.
    fn totals(&self, product: ProductId) -> Option<ProductTotals> {
        let stock = u64::try_from(self.stock).ok()?;
        let taken = self.held.checked_add(self.sold)?;
        let free = if stock == 0 { 0 } else { stock.checked_sub(taken)? };
        let is_balanced = self.exists && (self.held_unmatched, self.sold_unmatched) == (0, 0);
        let held = self.held;
        let sold = self.sold;
        let hash = self.hash;
        is_balanced.then_some(ProductTotals {
            product,
            stock,
            free,
            held,
            sold,
            hash,
            folded: self.folded,
        })
    }
}
