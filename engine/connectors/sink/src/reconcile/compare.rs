//! Compares the entries of a stock statement with the rows of the table of orders. Both must be
//! sorted by reservation id.

use std::collections::BTreeSet;
use std::iter::Peekable;
use std::vec::IntoIter;

use sluice_client::statement::StatementEntry;
use sluice_client::{ProductId, ReservationId, ReservationState};
use sluice_protocol::event::{PARTITIONS, partition_of};
use sluice_protocol::folded::{FoldedSales, reservation_hash};

use super::finding::{Difference, Finding, FoldedComparison, ReconcileReport, order_state};
use super::sales::is_mark;
use crate::cursors::{Cursors, greatest};
use crate::orders::{Order, OrderState};
use crate::shard::Shard;

/// A comparison in progress. For each database, call `begin`, and then `add_row` for each row in
/// the order of reservation ids. At the end, call `finish`.
pub(super) struct OrderComparison<F> {
    server_entries: Peekable<IntoIter<StatementEntry>>,
    /// The sequence of the stock statement. The server may have forgotten reservations that were
    /// cancelled or expired up to this sequence.
    sequence: u64,
    /// For each partition, the sequence after which the sink started. The sink never received the
    /// events up to this sequence.
    began_after: Cursors,
    /// The lowest and the highest `began_after` of all databases.
    pub(super) earliest_start: Cursors,
    latest_start: Cursors,
    shard: Shard,
    /// The holds with which a door counts visitors. Only a sale of these needs a row.
    pub(super) seats: BTreeSet<ReservationId>,
    on_finding: F,
    pub(super) report: ReconcileReport,
}

impl<F: FnMut(Shard, &Finding)> OrderComparison<F> {
    pub(super) fn new(sequence: u64, on_finding: F) -> Self {
        Self {
            server_entries: Vec::new().into_iter().peekable(),
            sequence,
            began_after: [0; PARTITIONS as usize],
            earliest_start: [u64::MAX; PARTITIONS as usize],
            latest_start: [0; PARTITIONS as usize],
            shard: Shard::WHOLE,
            seats: BTreeSet::new(),
            on_finding,
            report: ReconcileReport::default(),
        }
    }

    /// Turns to the next database. The entries are those of all users, sorted by id.
    pub(super) fn begin(
        &mut self,
        shard: Shard,
        mut entries: Vec<StatementEntry>,
        began_after: Cursors,
    ) {
        self.add_rest();
        entries.retain(|entry| shard.has_user(entry.user));
        entries.shrink_to_fit();
        self.server_entries = entries.into_iter().peekable();
        self.shard = shard;
        self.began_after = began_after;
        self.earliest_start =
            std::array::from_fn(|at| self.earliest_start[at].min(began_after[at]));
        self.latest_start = greatest(&self.latest_start, &began_after);
    }

    /// Adds the folded orders of a product. Call it before the first row.
    pub(super) fn add_folded(&mut self, product: ProductId, server: FoldedSales) {
        if server.reservations > 0 {
            self.report
                .folded
                .insert(product, FoldedComparison { server, table: FoldedSales::default() });
        }
    }

    /// Counts the entries before the next row as missing, and returns the entry of this row.
    pub(super) fn advance_to(&mut self, row: &Order) -> Option<StatementEntry> {
        while let Some(entry) = self.server_entries.next_if(|entry| entry.id < row.reservation) {
            self.add_missing(entry);
        }
        self.server_entries.peek().filter(|entry| entry.id == row.reservation).copied()
    }

    /// Compares the next row of the table. The caller has compared its texts.
    pub(super) fn add_row(&mut self, row: &Order, in_texts: Vec<Difference>) {
        self.advance_to(row);
        match self.server_entries.next_if(|entry| entry.id == row.reservation) {
            Some(entry) => self.compare_both(entry, row, in_texts),
            None => self.add_extra(row),
        }
    }

    /// Compares a row of an earlier purchase, with its original id. It has an entry if the order
    /// was folded after the statement.
    pub(super) fn add_earlier_row(&mut self, row: &Order, entry: Option<StatementEntry>) {
        match entry {
            Some(entry) => self.compare_both(entry, row, Vec::new()),
            None if row.is_replaced() => self.report.forgotten += 1,
            None => self.add_extra(row),
        }
    }

    pub(super) fn add_different(&mut self, entry: StatementEntry, differences: Vec<Difference>) {
        self.report.different += 1;
        (self.on_finding)(self.shard, &Finding::Differs(entry, differences));
    }

    pub(super) fn report_missing(&mut self, shard: Shard, entry: StatementEntry) {
        self.report.missing += 1;
        (self.on_finding)(shard, &Finding::Missing(entry));
    }

    /// Leaves out the folded orders of a product that the table need not have.
    pub(super) fn settle_folded(&mut self, product: ProductId) {
        if let Some(FoldedComparison { table, .. }) = self.report.folded.remove(&product)
            && table.reservations > 0
        {
            self.report.folded.insert(product, FoldedComparison { server: table, table });
        }
    }

    /// Ends the comparison. Call it after the last row of the table.
    pub(super) fn finish(mut self) -> ReconcileReport {
        self.add_rest();
        self.report.began_after = self.latest_start.into_iter().max().unwrap_or(0);
        self.report.folded.retain(|product, FoldedComparison { server, table }| {
            let partition = partition_of(*product) as usize;
            // If the sink has received all folded orders of the product, the sums can be compared.
            if server == table || server.first_sequence > self.latest_start[partition] {
                return true;
            }
            if server.last_sequence <= self.earliest_start[partition] && table.reservations == 0 {
                self.report.before_start += server.reservations;
            } else {
                // The sink started after the first of these orders. So the table can have only a
                // part of them, and the server's sums do not say which part.
                self.report.folded_not_compared.push(*product);
            }
            false
        });
        self.report
    }

    fn add_rest(&mut self) {
        while let Some(entry) = self.server_entries.next() {
            self.add_missing(entry);
        }
    }

    fn is_before_start(&self, entry: &StatementEntry) -> bool {
        entry.sequence <= self.began_after[partition_of(entry.product) as usize]
    }

    /// Counts an order that the table does not have. Reports it as missing, unless its last event
    /// was before the start of the sink.
    fn add_missing(&mut self, entry: StatementEntry) {
        if entry.state != ReservationState::Confirmed && self.seats.contains(&entry.id) {
            return;
        }
        if self.is_before_start(&entry) {
            self.report.before_start += 1;
            return;
        }
        self.count_entry(&entry);
        self.report_missing(self.shard, entry);
    }

    /// Handles a row that has no entry in the stock statement. If the server may have folded the
    /// order, the row is added to the table's sums of folded orders. If the server may have
    /// forgotten the order, the row is only counted. Otherwise it is reported as extra.
    fn add_extra(&mut self, row: &Order) {
        if let Some(folded) = self.report.folded.get_mut(&row.product)
            && self.shard.has_user(row.user)
            && row.state == OrderState::Sold
            && row.sequence <= folded.server.last_sequence
            && let Ok(units) = u32::try_from(row.quantity)
        {
            let hash = reservation_hash(
                row.reservation,
                row.product,
                row.user,
                units,
                ReservationState::Confirmed,
            );
            return folded.table.add(units, hash, row.sequence);
        }
        self.count_row(row);
        let has_units = matches!(row.state, OrderState::Held | OrderState::Sold);
        if !has_units && row.sequence <= self.sequence && self.shard.has_user(row.user) {
            self.report.forgotten += 1;
            return;
        }
        self.report.extra += 1;
        (self.on_finding)(self.shard, &Finding::Extra(*row));
    }

    fn compare_both(&mut self, entry: StatementEntry, row: &Order, in_texts: Vec<Difference>) {
        self.count_row(row);
        self.count_entry(&entry);
        // A sink that started after a hold was made knows it only from its extensions.
        let is_unknown = row.sequence == 0 && self.is_before_start(&entry);
        let sequence = if is_unknown { entry.sequence } else { row.sequence };
        let mut differences = differences(&entry, &Order { sequence, ..*row });
        differences.extend(in_texts);
        if differences.is_empty() {
            self.report.equal += 1;
            return;
        }
        self.add_different(entry, differences);
    }

    fn count_entry(&mut self, entry: &StatementEntry) {
        let product = self.report.products.entry(entry.product).or_default();
        match order_state(entry) {
            OrderState::Held => product.server_held += u128::from(entry.quantity),
            OrderState::Sold => product.server_sold += u128::from(entry.quantity),
            OrderState::Cancelled | OrderState::Expired => {}
        }
    }

    fn count_row(&mut self, row: &Order) {
        let product = self.report.products.entry(row.product).or_default();
        match row.state {
            OrderState::Held => product.table_held += u128::from(row.quantity),
            OrderState::Sold => product.table_sold += u128::from(row.quantity),
            OrderState::Cancelled | OrderState::Expired => {}
        }
    }
}

/// Returns the columns that differ.
pub(super) fn differences(entry: &StatementEntry, row: &Order) -> Vec<Difference> {
    let number_or_none =
        |number: Option<u64>| number.map_or("none".to_owned(), |number| number.to_string());
    let state = order_state(entry);

    let reason = match state {
        OrderState::Cancelled => Some(entry.detail),
        // An entry does not say that a sale belongs to an exchange or a transfer: see `buyers`.
        OrderState::Sold => row.reason.filter(|reason| is_mark(*reason)),
        _ => None,
    };
    // The table has no deadline if the reservation was made before the sink started.
    let deadline = row.deadline_ms.filter(|_| state == OrderState::Held).map(|_| entry.detail);
    let fields = [
        ("product", entry.product.to_string(), row.product.to_string()),
        ("user", entry.user.to_string(), row.user.to_string()),
        ("quantity", entry.quantity.to_string(), row.quantity.to_string()),
        ("state", state.to_string(), row.state.to_string()),
        ("reason", number_or_none(reason), number_or_none(row.reason)),
        (
            "deadline",
            number_or_none(deadline),
            number_or_none(row.deadline_ms.filter(|_| deadline.is_some())),
        ),
        ("sequence", entry.sequence.to_string(), row.sequence.to_string()),
    ];
    fields
        .into_iter()
        .filter(|(_, server, table)| server != table)
        .map(|(field, server, table)| Difference { field, server, table })
        .collect()
}

#[cfg(test)]
mod tests {
    use sluice_client::{ProductId, ReservationId, ReservationState, UserId};

    use super::super::ProductComparison;
    use super::*;

    fn entry(id: u128, state: ReservationState) -> StatementEntry {
        StatementEntry {
            id: ReservationId(id),
            product: ProductId(7),
            user: UserId(42),
            quantity: 2,
            state,
            sequence: 100 + id as u64,
            detail: if state == ReservationState::Held { 9_000 } else { 0 },
        }
    }

    fn row(id: u128, state: OrderState) -> Order {
        Order {
            reservation: ReservationId(id),
            product: ProductId(7),
            user: UserId(42),
            quantity: 2,
            state,
            reason: (state == OrderState::Cancelled).then_some(0),
            deadline_ms: Some(9_000),
            sequence: 100 + id as u64,
            reserved_ms: Some(1_000),
            updated_ms: 1_000,
        }
    }

    fn compare(
        entries: Vec<StatementEntry>,
        rows: &[Order],
        began_after: u64,
    ) -> (ReconcileReport, Vec<String>) {
        let mut found = Vec::new();
        let mut comparison = OrderComparison::new(1_000, |_, finding| {
            found.push(format!("{} {:x}", finding.name(), finding.reservation().0));
        });
        comparison.begin(Shard::WHOLE, entries, [began_after; PARTITIONS as usize]);
        rows.iter().for_each(|row| comparison.add_row(row, Vec::new()));
        let report = comparison.finish();
        (report, found)
    }

    /// Returns a reservation in each of the four states, as the server and the table store it.
    fn four_orders() -> (Vec<StatementEntry>, Vec<Order>) {
        let states = [
            (ReservationState::Held, OrderState::Held),
            (ReservationState::Confirmed, OrderState::Sold),
            (ReservationState::Cancelled, OrderState::Cancelled),
            (ReservationState::Expired, OrderState::Expired),
        ];
        (1..).zip(states).map(|(id, (server, table))| (entry(id, server), row(id, table))).unzip()
    }

    #[test]
    fn equal_orders_have_no_findings() {
        let (entries, rows) = four_orders();
        let (report, found) = compare(entries, &rows, 0);
        assert_eq!((report.equal, found.len(), report.is_equal()), (4, 0, true));
        let sums =
            ProductComparison { server_held: 2, server_sold: 2, table_held: 2, table_sold: 2 };
        assert_eq!(report.products[&ProductId(7)], sums);
    }

    #[test]
    fn a_removed_row_is_missing_and_an_additional_row_is_extra() {
        for index in 0..4 {
            let (entries, mut rows) = four_orders();
            rows.remove(index);
            let (report, found) = compare(entries, &rows, 0);
            assert_eq!(found, [format!("missing {:x}", index + 1)]);
            assert!(!report.is_equal());

            let (mut entries, rows) = four_orders();
            entries.remove(index);
            let (report, found) = compare(entries, &rows, 0);
            match index {
                0 | 1 => {
                    assert_eq!(
                        (found, report.forgotten),
                        (vec![format!("extra {:x}", index + 1)], 0)
                    );
                }
                // The server may forget a reservation that has no units.
                _ => assert_eq!((found, report.forgotten, report.is_equal()), (vec![], 1, true)),
            }
        }
        let late = Order { sequence: 1_001, ..row(9, OrderState::Expired) };
        assert_eq!(
            compare(vec![], &[late], 0).1,
            ["extra 9"],
            "a reservation that ended after the stock statement is never forgotten"
        );
    }

    #[test]
    fn each_changed_column_is_reported() {
        let held = row(1, OrderState::Held);
        for (changed, fields) in [
            (Order { product: ProductId(8), ..held }, vec!["product"]),
            (Order { user: UserId(u64::MAX), ..held }, vec!["user"]),
            (Order { quantity: u64::MAX, ..held }, vec!["quantity"]),
            (Order { state: OrderState::Sold, ..held }, vec!["state"]),
            (Order { reason: Some(3), ..held }, vec!["reason"]),
            (Order { deadline_ms: Some(9_001), ..held }, vec!["deadline"]),
            (Order { sequence: 102, ..held }, vec!["sequence"]),
            (Order { deadline_ms: None, reserved_ms: None, updated_ms: 5, ..held }, vec![]),
        ] {
            let found: Vec<_> = differences(&entry(1, ReservationState::Held), &changed)
                .iter()
                .map(|difference| difference.field)
                .collect();
            assert_eq!(found, fields, "{changed:?}");
        }
    }

    #[test]
    fn folded_orders_that_cannot_be_compared_do_not_count_as_equal() {
        let mut server = FoldedSales::default();
        server.add(2, 1, 101);
        server.add(2, 2, 103);
        let compare_empty_table = |starts: &[u64]| {
            let mut comparison = OrderComparison::new(1_000, |_, _| {});
            for (index, start) in (0..).zip(starts) {
                let shard = Shard::new(index, starts.len() as u32).unwrap();
                comparison.begin(shard, vec![], [*start; PARTITIONS as usize]);
            }
            comparison.add_folded(ProductId(7), server);
            let report = comparison.finish();
            (report.is_equal(), report.before_start, report.folded_not_compared)
        };
        assert_eq!(compare_empty_table(&[100]), (false, 0, vec![]), "both orders are lost");
        assert_eq!(
            compare_empty_table(&[101]),
            (false, 0, vec![ProductId(7)]),
            "one order is lost"
        );
        assert_eq!(compare_empty_table(&[103]), (true, 2, vec![]), "the sink received neither");
        for starts in [[100, 103], [103, 100]] {
            assert_eq!(compare_empty_table(&starts), (false, 0, vec![ProductId(7)]));
        }
    }

    #[test]
    fn a_row_of_only_extensions_is_equal_if_the_hold_is_older_than_the_sink() {
        let rows = [Order { sequence: 0, reserved_ms: None, ..row(1, OrderState::Held) }];
        let found =
            |began_after| compare(vec![entry(1, ReservationState::Held)], &rows, began_after).1;
        assert_eq!((found(101), found(100)), (vec![], vec!["differs 1".to_owned()]));
    }

    #[test]
    fn orders_from_before_the_start_of_the_sink_are_not_missing() {
        let (entries, _) = four_orders();
        let (report, found) = compare(entries, &[], 102);
        assert_eq!(
            (report.before_start, found),
            (2, vec!["missing 3".to_owned(), "missing 4".to_owned()])
        );
    }
}
