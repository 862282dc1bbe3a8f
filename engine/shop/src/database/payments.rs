//! The table `payments`, with one row for each order that the payment provider has charged.

use sluice_client::ReservationId;

use super::pool::Database;
use super::sql::{Sql, SqlRow};
use crate::settings::ShopError;

/// What the shop did with a payment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PaymentOutcome {
    /// The engine has confirmed the reservation, and the shop keeps the money.
    Accepted,
    /// The hold had ended, and the shop has returned the money.
    Refunded,
}

impl Database {
    /// Stores the outcome of the payment for an order. The first outcome of an order is final.
    pub async fn record_payment(
        &self,
        order: ReservationId,
        outcome: PaymentOutcome,
    ) -> Result<(), ShopError> {
        let insert = "
            INSERT INTO payments (order_id, outcome) VALUES ($1, $2) ON CONFLICT DO NOTHING";
        let outcome = match outcome {
            PaymentOutcome::Accepted => "accepted",
            PaymentOutcome::Refunded => "refunded",
        };
        self.commit(vec![Sql::new(insert).order_id(order).text(outcome)]).await
    }

    /// Returns all payments, sorted by the ids of their orders.
    pub async fn all_payments(&self) -> Result<Vec<(ReservationId, PaymentOutcome)>, ShopError> {
        let select = Sql::new("SELECT outcome, order_id FROM payments ORDER BY order_id");
        let rows = self.query(select).await?;
        rows.iter().map(|row| Ok((row.order_id(1)?, read_outcome(row)?))).collect()
    }
}

fn read_outcome(row: &SqlRow) -> Result<PaymentOutcome, ShopError> {
    match row.text(0)? {
        "accepted" => Ok(PaymentOutcome::Accepted),
        "refunded" => Ok(PaymentOutcome::Refunded),
        other => Err(format!("the table payments has the unknown outcome {other:?}").into()),
    }
}
