//! The totals of a stock statement, which `/digest` and `sluice digest` print.
//!
//! Deliberately not here: single reservations.

use serde::{Deserialize, Serialize};
use sluice_client::statement::StatementTotals;
use sluice_client::statement::encoding::StatementHeader;
use sluice_protocol::ProductId;

/// The totals of a node's stock statement for one sequence. All nodes return the same values for
/// the same sequence. There are two exceptions: `node` differs, and `index` and `time_ms` are 0 if
/// the node no longer stores the event.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatementDigest {
    /// The cluster's id.
    pub cluster: String,
    /// The id of the node that answered.
    pub node: u64,
    /// The sequence of the last event that is included.
    pub sequence: u64,
    /// The log index of that event. 0 if the node no longer stores the event.
    pub index: u64,
    /// The ledger time of that event, in milliseconds since 1970. 0 if the node no longer stores
    /// the event.
    pub time_ms: u64,
    /// The hash of all products, as 32 hexadecimal digits. It covers all products even if the
    /// request named one.
    pub hash: String,
    /// The number of held and sold reservations, over all products.
    pub reservations: u64,
    /// The units of all products.
    pub totals: UnitTotals,
    /// The products in the order of their ids.
    pub products: Vec<ProductDigest>,
}

/// Unit counts. `stock = free + held + sold`, except for products without a stock limit, which
/// count as stock 0 and free 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnitTotals {
    /// All units that were ever added, minus the units written off.
    pub stock: u64,
    /// Units that can be reserved.
    pub free: u64,
    /// Units of held reservations.
    pub held: u64,
    /// Units of confirmed reservations.
    pub sold: u64,
}

/// The totals of one product.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProductDigest {
    /// The product's id.
    pub product: u64,
    /// The same id as text, because JavaScript rounds large numbers. Empty from an older node.
    #[serde(default)]
    pub product_str: String,
    /// The product's units.
    #[serde(flatten)]
    pub units: UnitTotals,
    /// The hash of the product's held and sold reservations, as 32 hexadecimal digits.
    pub hash: String,
}

impl StatementDigest {
    /// Creates the digest of a statement. If `only` is set, the digest lists only this product.
    pub fn new(
        header: &StatementHeader,
        totals: &StatementTotals,
        only: Option<ProductId>,
    ) -> Self {
        let mut digest = Self {
            cluster: header.cluster.to_string(),
            node: header.node.0,
            sequence: header.sequence,
            index: header.index,
            time_ms: header.time_ms,
            hash: hexadecimal(totals.hash()),
            reservations: totals.live_reservations,
            ..Self::default()
        };
        for product in &totals.products {
            let units = UnitTotals {
                stock: product.stock,
                free: product.free,
                held: product.held,
                sold: product.sold,
            };
            let sum = &mut digest.totals;
            sum.stock = sum.stock.saturating_add(units.stock);
            sum.free = sum.free.saturating_add(units.free);
            sum.held = sum.held.saturating_add(units.held);
            sum.sold = sum.sold.saturating_add(units.sold);
            if only.is_none_or(|only| only == product.product) {
                let hash = hexadecimal(product.hash);
                let (product, product_str) = (product.product.0, product.product.0.to_string());
                digest.products.push(ProductDigest { product, product_str, units, hash });
            }
        }
        digest
    }
}

fn hexadecimal(hash: u128) -> String {
    format!("{hash:032x}")
}
