//! Finds what the tables lack of the orders and returns that a statement has only as sums.
//!
//! A folded sale comes from its event. If that is deleted, it comes from its purchase record, which
//! has all but the times of the hold. Forgotten returns come only from their events.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use sluice_client::statement::{Forgettings, StatementPurchase, StatementReturn};
use sluice_client::{Client, Event, EventKind, ProductId, ReservationId, Start, Texts};

use super::error::ComparisonError;
use super::finding::FoldedComparison;
use super::reconciliation::ComparisonReports;
use super::sales::sale_of;
use super::session::{OrderDatabase, each_row};
use crate::orders::earlier::original_order;
use crate::orders::{Order, fold};

/// How long one read of the stream waits. The events exist, so the answer normally arrives at once.
const TAIL_WAIT: Duration = Duration::from_secs(1);

/// The folded orders of a product that neither the tables nor the servers have any longer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LostOrders {
    pub orders: u64,
    pub units: u64,
}

/// The rows that [`Self::find`] could rebuild, and what it could not.
#[derive(Clone, Debug, Default)]
pub struct ForgottenRows {
    /// By their sequences and ids.
    pub(super) sales: BTreeMap<(u64, ReservationId), (Order, Texts)>,
    pub(super) returns: Vec<StatementReturn>,
    /// Those that follow the events of these rows.
    pub(super) forgettings: Forgettings,
    pub lost: BTreeMap<ProductId, LostOrders>,
}

impl ForgottenRows {
    /// `reports` compare the databases as of `sequence`. `purchases` has whole orders.
    pub async fn find(
        client: &Client,
        databases: &mut [OrderDatabase<'_>],
        reports: &ComparisonReports,
        sequence: u64,
        purchases: &[StatementPurchase],
    ) -> Result<Self, ComparisonError> {
        let mut search = RowSearch::new(reports);
        if search.folded.is_empty() && search.retired.is_empty() {
            return Ok(search.found);
        }
        for database in databases {
            let shard = database.shard;
            search.read_stored(database).await.map_err(|error| error.in_shard(shard))?;
        }
        for order in purchases.chunk_by(|_, next| !next.is_first) {
            (0..order.len())
                .filter_map(|nth| sale_of(order, nth))
                .for_each(|(sale, texts)| search.add_sale(sale, texts));
        }
        search.read_events(client, sequence).await?;
        Ok(search.finish())
    }
}

struct RowSearch {
    /// The products whose folded orders differ.
    folded: BTreeMap<ProductId, FoldedComparison>,
    /// The products of which forgotten returns are missing.
    retired: HashSet<ProductId>,
    /// By their ids and times, because an id can have several purchases.
    stored_sales: HashMap<(ReservationId, u64), Order>,
    /// The sequences of the returns that a table or the statement has.
    known_returns: HashSet<u64>,
    found: ForgottenRows,
}

impl RowSearch {
    fn new(reports: &ComparisonReports) -> Self {
        let mut folded = reports.orders.folded.clone();
        folded.retain(|_, sums| !sums.is_equal());
        let retired = reports.returns.retired.iter().filter(|(_, (server, table))| server > table);
        let older = reports.returns.older_items.values().flatten().map(|(sequence, _)| *sequence);
        let listed = reports.returns.findings.iter().filter(|finding| finding.name != "extra");
        Self {
            folded,
            retired: retired.map(|(product, _)| *product).collect(),
            stored_sales: HashMap::new(),
            known_returns: older.chain(listed.map(|finding| finding.item.sequence)).collect(),
            found: ForgottenRows::default(),
        }
    }

    fn is_folded(&self, sale: &Order) -> bool {
        self.folded.get(&sale.product).is_some_and(|it| sale.sequence <= it.server.last_sequence)
    }

    async fn read_stored(
        &mut self,
        database: &mut OrderDatabase<'_>,
    ) -> Result<(), ComparisonError> {
        let mut tables = database.read().await?;
        let shard = tables.shard;
        let timeout = tables.timeout;
        each_row(timeout, tables.sql.orders("WHERE state = 'sold'"), |row| {
            let (sale, _) = original_order(row);
            if self.is_folded(&sale) && shard.has_user(sale.user) {
                self.stored_sales.insert(key_of(&sale), sale);
            }
        })
        .await?;
        each_row(timeout, tables.sql.returns(""), |item| {
            if self.retired.contains(&item.product) && shard.has_user(item.user) {
                self.known_returns.insert(item.sequence);
            }
        })
        .await
    }

    async fn read_events(&mut self, client: &Client, last: u64) -> Result<(), ComparisonError> {
        let first_sale = self.folded.values().map(|it| it.server.first_sequence).min();
        let first = first_sale.filter(|_| self.retired.is_empty()).unwrap_or(1);
        let mut tail = client.tail(Start::After(first.saturating_sub(1))).await?;
        while tail.last_sequence() < last {
            let read = tail.next(TAIL_WAIT).await?;
            for (event, texts) in read.with_texts().take_while(|(it, _)| it.sequence <= last) {
                self.add_event(event, texts);
            }
        }
        Ok(())
    }

    fn add_event(&mut self, event: &Event, texts: &Texts) {
        self.found.forgettings.add(event, texts.fields());
        if event.kind == EventKind::Confirmed {
            for sale in fold::fold_events(&[*event]) {
                self.add_sale(sale, texts.clone());
            }
        }
        if self.retired.contains(&event.product) && !self.known_returns.contains(&event.sequence) {
            self.found.returns.extend(StatementReturn::from_event(event, texts));
        }
    }

    fn add_sale(&mut self, sale: Order, texts: Texts) {
        let compared = |it: &Order| (it.sequence, it.product, it.user, it.quantity);
        let stored = self.stored_sales.get(&key_of(&sale)).map(compared);
        if self.is_folded(&sale) && stored != Some(compared(&sale)) {
            self.found.sales.insert((sale.sequence, sale.reservation), (sale, texts));
        }
    }

    fn finish(mut self) -> ForgottenRows {
        let sales = self.found.sales.values().map(|(sale, _)| (key_of(sale), *sale));
        self.stored_sales.extend(sales);
        let lacking = |(product, sums): (&ProductId, &FoldedComparison)| {
            (*product, LostOrders { orders: sums.server.reservations, units: sums.server.units })
        };
        let mut lost: BTreeMap<_, _> = self.folded.iter().map(lacking).collect();
        for sale in self.stored_sales.values() {
            let rest = lost.get_mut(&sale.product).expect("each sale is of a folded product");
            rest.orders = rest.orders.saturating_sub(1);
            rest.units = rest.units.saturating_sub(sale.quantity);
        }
        lost.retain(|_, rest| rest.orders > 0);
        ForgottenRows { lost, ..self.found }
    }
}

fn key_of(sale: &Order) -> (ReservationId, u64) {
    (sale.reservation, sale.updated_ms)
}
