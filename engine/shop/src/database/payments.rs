//! The table `payments`, with one row for each charge of the payment provider.

use std::fmt;
use std::str::FromStr;

use sluice_client::ReservationId;

use super::pool::Database;
use super::sql::{Sql, SqlRow};
use crate::settings::ShopError;

/// The provider's id of a payment: the id of the held order, and after a change also the version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PaymentId {
    /// The order.
    pub order: ReservationId,
    /// The version whose price the buyer pays.
    pub version: u16,
}

impl From<ReservationId> for PaymentId {
    fn from(order: ReservationId) -> Self {
        Self { order, version: 1 }
    }
}

impl fmt::Display for PaymentId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.version {
            1 => write!(formatter, "{}", self.order),
            version => write!(formatter, "{}/{version}", self.order),
        }
    }
}

impl FromStr for PaymentId {
    type Err = ShopError;

    fn from_str(text: &str) -> Result<Self, ShopError> {
        let (order, version) = text.split_once('/').unwrap_or((text, "1"));
        Ok(Self { order: order.parse()?, version: version.parse()? })
    }
}

/// What the shop did with a payment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PaymentOutcome {
    /// It has bought its cart, and the shop has captured it.
    Accepted,
    /// The buyer keeps the money.
    Refunded,
}

impl Database {
    /// Stores the outcome of a payment. Its first outcome is final.
    pub async fn record_payment(
        &self,
        payment: PaymentId,
        outcome: PaymentOutcome,
    ) -> Result<(), ShopError> {
        let insert = "
            INSERT INTO payments (order_id, outcome) VALUES ($1, $2) ON CONFLICT DO NOTHING";
        let outcome = match outcome {
            PaymentOutcome::Accepted => "accepted",
            PaymentOutcome::Refunded => "refunded",
        };
        self.commit(vec![Sql::new(insert).text(&payment.to_string()).text(outcome)]).await
    }

    /// Returns all payments, sorted by the ids of their orders.
    pub async fn all_payments(&self) -> Result<Vec<(PaymentId, PaymentOutcome)>, ShopError> {
        let select = Sql::new("SELECT outcome, order_id FROM payments ORDER BY order_id");
        let rows = self.query(select).await?;
        rows.iter().map(|row| Ok((row.text(1)?.parse()?, read_outcome(row)?))).collect()
    }
}

fn read_outcome(row: &SqlRow) -> Result<PaymentOutcome, ShopError> {
    match row.text(0)? {
        "accepted" => Ok(PaymentOutcome::Accepted),
        "refunded" => Ok(PaymentOutcome::Refunded),
        other => Err(format!("the table payments has the unknown outcome {other:?}").into()),
    }
}
