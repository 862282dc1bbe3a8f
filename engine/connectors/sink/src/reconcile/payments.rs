//! Compares the reference and the payment in a row, and finds the refunds that a table lacks.
//!
//! The servers forget a refund after its return period, so no row of a refund is extra. A refund
//! from a list of orders has the sequence 0, and needs no row: the shop has made it already.

use std::collections::HashMap;

use sluice_client::Texts;
use sluice_client::statement::StatementRefund;
use sluice_protocol::text::TextFields;

use super::error::ComparisonError;
use super::finding::Difference;
use super::session::{OpenTables, each_row};
use crate::orders::payments::payment_values;
use crate::orders::storable;

/// The result of comparing the refunds since the start of the sink.
#[derive(Debug, Default)]
pub struct RefundsReport {
    /// The number of those that have a row.
    pub equal: u64,
    /// The others, by sequence.
    pub missing: Vec<StatementRefund>,
}

impl RefundsReport {
    /// `tables` are those of the first database, which gets all events without a user.
    pub(super) async fn compare(
        refunds: &[StatementRefund],
        tables: &mut OpenTables<'_>,
    ) -> Result<Self, ComparisonError> {
        let began_after = tables.progress.cursors.began_after();
        let expected = refunds.iter().filter(|refund| refund.sequence > began_after);
        let key = |refund: &StatementRefund| (refund.reference.cart(), refund.payment.clone());
        let mut missing: HashMap<_, _> = expected.map(|refund| (key(refund), refund)).collect();
        let mut equal = 0;
        if !missing.is_empty() {
            let count = |row| equal += u64::from(missing.remove(&key(&row)).is_some());
            each_row(tables.timeout, tables.sql.refunds(""), count).await?;
        }
        let mut missing: Vec<_> = missing.into_values().cloned().collect();
        missing.sort_by_key(|refund| refund.sequence);
        Ok(Self { equal, missing })
    }
}

/// `server` is the text `payment` that the servers have for this row.
pub(super) fn payment_differences(server: &[u8], row: &Texts, is_unicode: bool) -> Vec<Difference> {
    let server = Texts::from(TextFields { payment: server, ..TextFields::NONE });
    let (reference, payment) = payment_values(&server);
    let (stored_reference, stored_payment) = payment_values(row);
    let reference = difference("reference", reference, stored_reference);
    let payment = difference("payment", storable(payment, is_unicode), stored_payment);
    reference.into_iter().chain(payment).collect()
}

fn difference<T: PartialEq + ToString>(
    field: &'static str,
    server: Option<T>,
    table: Option<T>,
) -> Option<Difference> {
    let describe = |value: Option<T>| value.map_or("none".to_owned(), |value| value.to_string());
    (server != table).then(|| Difference {
        field,
        server: describe(server),
        table: describe(table),
    })
}
