//! Compares order rows with a stock statement of the same sequence. It does no I/O.
//!
//! After its retention time, the engine no longer lists a reservation that has ended. It *folds*
//! paid ones into a count, a sum of units and a hash, which are compared with the remaining paid
//! rows. It *forgets* cancelled and expired ones. Their rows have no units, and are only counted.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use sluice_client::statement::encoding::{StatementHeader, read_statement};
use sluice_client::statement::{StatementEntry, StatementTotals};
use sluice_client::{ProductId, ReservationState, Texts};

use super::orders::order_of;
use crate::database::{OrderRow, OrderStage, ReturnRow};
use crate::settings::ShopError;

/// The result of a reconciliation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RowComparison {
    /// The comparison covers the events up to this sequence.
    pub sequence: u64,
    /// The number of later events in the engine. The comparison may lack them.
    pub later_events: u64,
    /// The number of rows that agree with the engine.
    pub equal: u64,
    /// The number of cancelled and expired rows that the engine does not list.
    pub forgotten: u64,
    /// The differences.
    pub differences: Vec<RowDifference>,
}

/// A difference between the order rows and the engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowDifference {
    /// The engine has this order, but the table does not.
    Missing(OrderRow),
    /// The table has this order, but the engine does not.
    Extra(OrderRow),
    /// Both have the order, with different values.
    Wrong {
        /// The order in the engine.
        engine: OrderRow,
        /// The order in the table.
        table: OrderRow,
    },
    /// Only the engine or only the table has this return.
    Return(ReturnRow),
    /// The table lacks returns that the engine no longer lists.
    ReturnedUnits {
        /// The units of a product that have come back.
        engine: u64,
        /// Those in its rows.
        table: u64,
    },
    /// The paid rows that the engine does not list differ from its folded reservations, in their
    /// number, their units or their hash.
    Folded {
        /// The number of folded reservations.
        engine: u64,
        /// The number of rows.
        table: u64,
    },
}

/// A statement, as the rows that the tables must have.
pub(super) struct ExpectedRows {
    pub(super) header: StatementHeader,
    orders: Vec<OrderRow>,
    returns: Vec<ReturnRow>,
    /// All units that have come back, also by returns that the engine has forgotten.
    returned: BTreeMap<ProductId, u64>,
    totals: StatementTotals,
}

impl ExpectedRows {
    pub(super) fn parse(statement: &[u8]) -> Result<Self, ShopError> {
        let mut orders = Vec::new();
        let add = |entry, texts| orders.push(expected_row(&entry, &texts));
        let (header, totals, details) = read_statement(statement, add)?;
        let returns = details.returns.iter().map(|item| ReturnRow {
            sequence: item.sequence,
            order: order_of(item.id, &item.texts).0,
            product: item.product,
            quantity: item.quantity,
        });
        Ok(Self { header, orders, returns: returns.collect(), returned: details.returned, totals })
    }
}

impl RowComparison {
    /// Compares the rows of one product with a statement. The engine has forgotten no id that was
    /// created at `remembers_from_ms` or later.
    pub(super) fn add(
        &mut self,
        product: ProductId,
        remembers_from_ms: u64,
        rows: &[OrderRow],
        returns: &[ReturnRow],
        expected: &ExpectedRows,
    ) {
        let sequence = expected.header.sequence;
        self.sequence = self.sequence.min(sequence);
        let [table, engine] = [returns, &expected.returns].map(|rows| {
            let rows = rows.iter().filter(|row| row.product == product && row.sequence <= sequence);
            rows.copied().collect::<BTreeSet<_>>()
        });
        let units: u64 = table.iter().map(|row| row.quantity).sum();
        let returned = expected.returned.get(&product).copied().unwrap_or(0);
        // The engine forgets a return with its order, and keeps only the sum.
        if units != returned || !table.is_superset(&engine) {
            self.differences.extend((&table ^ &engine).into_iter().map(RowDifference::Return));
            if table == engine {
                self.differences
                    .push(RowDifference::ReturnedUnits { engine: returned, table: units });
            }
        }

        let mut unlisted: BTreeMap<_, _> = rows.iter().map(|row| (row.id.0, *row)).collect();
        for &engine in expected.orders.iter().filter(|row| row.product == product) {
            match unlisted.remove(&engine.id.0) {
                Some(table) if table == engine => self.equal += 1,
                Some(table) => self.differences.push(RowDifference::Wrong { engine, table }),
                None => self.differences.push(RowDifference::Missing(engine)),
            }
        }
        let of_product = expected.totals.products.iter().find(|totals| totals.product == product);
        let folded = of_product.map(|totals| totals.folded).unwrap_or_default();
        let mut count = 0_u64;
        let mut units = 0_u64;
        let mut hash = 0_u128;
        for row in unlisted.into_values() {
            match row.state {
                _ if row.sequence > sequence => {
                    self.differences.push(RowDifference::Extra(row));
                }
                OrderStage::Cancelled | OrderStage::Expired
                    if row.order.created_ms().is_none_or(|ms| ms < remembers_from_ms) =>
                {
                    self.forgotten += 1;
                }
                OrderStage::Paid
                    if folded.reservations > 0 && row.sequence <= folded.last_sequence =>
                {
                    count += 1;
                    units = units.saturating_add(row.quantity);
                    hash = hash.wrapping_add(hash_of_paid(&row));
                }
                _ => self.differences.push(RowDifference::Extra(row)),
            }
        }
        if (count, units, hash) == (folded.reservations, folded.units, folded.hash) {
            self.equal += count;
        } else {
            self.differences
                .push(RowDifference::Folded { engine: folded.reservations, table: count });
        }
    }

    /// Returns whether there is no difference up to [`Self::sequence`].
    pub fn is_equal(&self) -> bool {
        self.differences.is_empty()
    }
}

/// One line for the operator, with the first difference.
impl fmt::Display for RowComparison {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "equal items: {}", self.equal)?;
        if self.forgotten > 0 {
            write!(formatter, "; ended and too old to compare: {}", self.forgotten)?;
        }
        if self.later_events > 0 {
            write!(formatter, "; later events, not compared: {}", self.later_events)?;
        }
        self.differences.first().map_or(Ok(()), |first| write!(formatter, "; {first}"))
    }
}

impl fmt::Display for RowDifference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing(order) => write!(formatter, "order {} has no row", order.id),
            Self::Extra(order) => write!(formatter, "order {} is not in the engine", order.id),
            Self::Wrong { table, .. } => write!(formatter, "order {} has a wrong row", table.id),
            Self::Return(row) => write!(formatter, "a return of order {} differs", row.order),
            Self::ReturnedUnits { engine, table } => {
                write!(formatter, "the rows have {table} of {engine} returned units")
            }
            Self::Folded { engine, table } => {
                write!(formatter, "{table} old paid rows differ from {engine} folded orders")
            }
        }
    }
}

fn expected_row(entry: &StatementEntry, texts: &Texts) -> OrderRow {
    let state = match entry.state {
        ReservationState::Held => OrderStage::Held,
        ReservationState::Confirmed => OrderStage::Paid,
        ReservationState::Cancelled => OrderStage::Cancelled,
        // A statement has no other states.
        _ => OrderStage::Expired,
    };
    let StatementEntry { id, product, user, quantity, sequence, .. } = *entry;
    let (order, version) = order_of(id, texts);
    OrderRow { id, order, version, product, user, quantity: quantity.into(), state, sequence }
}

fn hash_of_paid(row: &OrderRow) -> u128 {
    let OrderRow { id, product, user, sequence, .. } = *row;
    // The sum of the units reveals a quantity that does not fit.
    let quantity = row.quantity as u32;
    let state = ReservationState::Confirmed;
    StatementEntry { id, product, user, quantity, state, sequence, detail: 0 }.hash_share()
}
