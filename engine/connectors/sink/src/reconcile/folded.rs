//! Explains from the purchase records why the sums of a product's folded orders differ.
//!
//! A record without a row is a missing order, unless it is older than the sink. If these older ones
//! make up the whole difference, including the hash, the table certainly has all later orders.

use std::collections::BTreeMap;
use std::sync::Arc;

use sluice_client::{ProductId, ReservationState};
use sluice_protocol::event::partition_of;
use sluice_protocol::folded::{FoldedSales, reservation_hash};

use super::compare::OrderComparison;
use super::finding::Finding;
use super::sales::StatementSales;
use crate::cursors::Cursors;
use crate::orders::{Order, OrderState};
use crate::shard::Shard;

/// Call `begin` for each database, and `add_row` for its rows. At the end, call `explain`.
pub(super) struct PurchaseComparison {
    sales: Arc<StatementSales>,
    /// For each item of a purchase record, whether its database has a row for it.
    is_stored: Vec<bool>,
    starts: Vec<(Shard, Cursors)>,
}

impl PurchaseComparison {
    pub(super) fn new(sales: Arc<StatementSales>) -> Self {
        Self { is_stored: vec![false; sales.purchases.len()], sales, starts: Vec::new() }
    }

    pub(super) fn begin(&mut self, shard: Shard, began_after: Cursors) {
        self.starts.push((shard, began_after));
    }

    pub(super) fn add_row(&mut self, row: &Order) {
        let (shard, _) = self.starts.last().expect("a database has begun");
        if let Some(nth) = self.sales.position_of(row.sequence, row.reservation)
            && let Some((sale, _)) = self.sales.folded(nth)
            && row.state == OrderState::Sold
            && shard.has_user(sale.user)
        {
            self.is_stored[nth] = true;
        }
    }

    /// Reports the missing orders, and takes those from before the start out of the sums.
    pub(super) fn explain<F: FnMut(Shard, &Finding)>(&self, orders: &mut OrderComparison<F>) {
        let mut completed: BTreeMap<ProductId, FoldedSales> = BTreeMap::new();
        let absent = self.sales.by_sequence().filter(|nth| !self.is_stored[*nth]);
        for (sale, _) in absent.filter_map(|nth| self.sales.folded(nth)) {
            let Some(sums) = orders.report.folded.get(&sale.product).filter(|it| !it.is_equal())
            else {
                continue;
            };
            let start = self.starts.iter().find(|(shard, _)| shard.has_user(sale.user));
            let (shard, began_after) = start.expect("each shard has one database");
            let entry = sale.to_entry();
            if sale.sequence > began_after[partition_of(sale.product) as usize] {
                orders.report_missing(*shard, entry);
                continue;
            }
            let state = ReservationState::Confirmed;
            let hash = reservation_hash(entry.id, entry.product, entry.user, entry.quantity, state);
            let table = completed.entry(sale.product).or_insert(sums.table);
            table.add(entry.quantity, hash, sale.sequence);
        }
        for (product, table) in completed {
            let sums = orders.report.folded[&product];
            if table == sums.server {
                orders.report.before_start += table.reservations - sums.table.reservations;
                orders.settle_folded(product);
            }
        }
    }
}
