//! The differences that an operator has accepted, because the servers have only sums of these
//! orders or returns, and so cannot write their rows.
//!
//! A later order adds the same to the sums of both sides. So a difference stays the same until
//! another row is lost or changed, and its hash accepts nothing else. Each hash is a row in the
//! table of groups of the first database.

use std::collections::{BTreeMap, BTreeSet};

use sluice_client::{ClusterId, ProductId};
use sluice_protocol::folded::hash_words;

use super::checkout::ReturnsReport;
use super::compare::OrderComparison;
use super::error::ComparisonError;
use super::finding::{Finding, FoldedComparison, ReconcileReport};
use super::session::{OrderDatabase, within};
use crate::shard::Shard;

/// No group has a space in its name.
const ROW_PREFIX: &str = "accepted ";

/// The differences of the sums in one comparison.
#[derive(Debug, Default)]
pub struct SumDifferences {
    /// The products with a difference that was accepted earlier. The reports leave it out.
    pub accepted: BTreeSet<ProductId>,
    /// The hashes of the others in which the table has no more than the servers.
    of_orders: BTreeMap<ProductId, u128>,
    of_returns: Vec<u128>,
}

impl SumDifferences {
    /// Takes the differences with one of the `stored` hashes out of the reports.
    pub(super) fn find<F: FnMut(Shard, &Finding)>(
        stored: &BTreeSet<u128>,
        orders: &mut OrderComparison<F>,
        returns: &mut ReturnsReport,
    ) -> Self {
        let mut found = Self::default();
        for (product, sums) in orders.report.folded.clone() {
            let Some(hash) = hash_of_orders(product, sums) else { continue };
            if stored.contains(&hash) {
                found.accepted.insert(product);
                orders.settle_folded(product);
            } else {
                found.of_orders.insert(product, hash);
            }
        }
        for (product, (server, table)) in returns.retired.clone() {
            // The hash must stay the same when the server forgets these returns too.
            let items = returns.older_items.get(&product).into_iter().flatten();
            let older: u64 = items.map(|(_, units)| units).sum();
            let hash = hash_words(&[product.0, (server + older).wrapping_sub(table)]);
            if stored.contains(&hash) {
                found.accepted.insert(product);
                returns.retired.remove(&product);
            } else if server > table {
                found.of_returns.push(hash);
            }
        }
        found
    }

    /// Stores those that make the final report unequal, and returns their number.
    pub async fn accept(
        &self,
        report: &ReconcileReport,
        database: &mut OrderDatabase<'_>,
    ) -> Result<usize, ComparisonError> {
        let mut hashes = self.of_returns.clone();
        let products = report.folded.keys().chain(&report.folded_not_compared);
        hashes.extend(products.filter_map(|product| self.of_orders.get(product)));
        let mut tables = database.lock().await?;
        for hash in &hashes {
            let name = format!("{ROW_PREFIX}{:016x}", *hash as u64);
            within(tables.timeout, tables.sql.write_group(&name, ClusterId(*hash))).await?;
        }
        within(tables.timeout, tables.sql.commit()).await?;
        Ok(hashes.len())
    }
}

/// The hashes among the rows of the table of groups.
pub(super) fn stored_hashes(groups: &BTreeMap<String, ClusterId>) -> BTreeSet<u128> {
    groups.iter().filter(|(name, _)| name.starts_with(ROW_PREFIX)).map(|(_, id)| id.0).collect()
}

/// `None` unless missing orders can explain the difference. Wrong rows are never accepted.
fn hash_of_orders(product: ProductId, sums: FoldedComparison) -> Option<u128> {
    let FoldedComparison { server, table } = sums;
    let orders = server.reservations.checked_sub(table.reservations)?;
    let units = server.units.checked_sub(table.units)?;
    let hash = server.hash.wrapping_sub(table.hash);
    let words = [product.0, orders, units, hash as u64, (hash >> 64) as u64];
    (orders > 0 && units >= orders).then(|| hash_words(&words))
}

#[cfg(test)]
mod tests {
    use sluice_protocol::folded::FoldedSales;

    use super::*;

    #[test]
    fn only_missing_orders_can_be_accepted() {
        let sums = |orders: &[(u32, u128)]| {
            let mut sums = FoldedSales::default();
            for &(units, hash) in orders {
                sums.add(units, hash, 1);
            }
            sums
        };
        let server = sums(&[(1, 10), (2, 20)]);
        let hash = |table| hash_of_orders(ProductId(1), FoldedComparison { server, table });
        assert!(hash(sums(&[(1, 10)])).is_some());
        assert_eq!(hash(sums(&[(1, 10), (2, 21)])), None);
        assert_eq!(hash(sums(&[(1, 10), (1, 20)])), None);
        assert_eq!(hash(sums(&[(3, 10)])), None);
    }
}
