//! The tables `orders`, `order_items` and `order_details`, each with one row for each reservation,
//! and the table `returned_items`.

use sluice_client::{EventKind, ProductId, ReservationId, UserId};

use super::pool::Database;
use super::sql::{Sql, SqlRow};
use crate::settings::ShopError;

/// Selects order rows. A row that `order_items` lacks is an order by itself, with product 0.
macro_rules! select_orders {
    ($condition:literal) => {
        Sql::new(concat!(
            "SELECT id, user_id, quantity, state, sequence,
                COALESCE(order_id, id), COALESCE(version, 1), COALESCE(product, 0)
            FROM orders LEFT JOIN order_items USING (id) ",
            $condition,
            " ORDER BY sequence DESC"
        ))
    };
}

/// An item of one version of an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OrderRow {
    /// The id of its reservation.
    pub id: ReservationId,
    /// The id of the order.
    pub order: ReservationId,
    /// The version of the order. A change cancels the rows of the version before it.
    pub version: u16,
    /// The product.
    pub product: ProductId,
    /// The buyer.
    pub user: UserId,
    /// The number of units.
    pub quantity: u64,
    /// The state.
    pub state: OrderStage,
    /// The sequence of the event that caused this state.
    pub sequence: u64,
}

/// Units of one product that have come back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReturnRow {
    /// The sequence of the event.
    pub sequence: u64,
    /// The order that had sold them.
    pub order: ReservationId,
    /// The product.
    pub product: ProductId,
    /// The number of units.
    pub quantity: u64,
}

/// What the staff need to ship an item. It never changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OrderDetails {
    /// The id of its reservation.
    pub order: ReservationId,
    /// The product.
    pub sku: String,
    /// The customer number, under which Sluice knows the buyer.
    pub customer: String,
    /// The name of the buyer. It is the note of the reservation.
    pub recipient: String,
}

/// The state of an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum OrderStage {
    /// The engine holds the units until the buyer pays.
    Held,
    /// The units are sold.
    Paid,
    /// The buyer or an operator gave the units back, or a change has replaced the item.
    Cancelled,
    /// The buyer did not pay in time.
    Expired,
}

impl OrderStage {
    /// Returns the state that an event of this kind causes, if it causes one.
    pub fn after(kind: EventKind) -> Option<Self> {
        match kind {
            EventKind::Reserved => Some(Self::Held),
            EventKind::Confirmed => Some(Self::Paid),
            EventKind::Cancelled => Some(Self::Cancelled),
            EventKind::Expired => Some(Self::Expired),
            _ => None,
        }
    }

    /// Returns the word in the column `state`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Held => "held",
            Self::Paid => "paid",
            Self::Cancelled => "cancelled",
            Self::Expired => "expired",
        }
    }
}

impl Database {
    /// Writes the orders in one transaction. An order replaces its row only if it has a higher
    /// sequence.
    pub async fn write_orders(
        &self,
        orders: &[OrderRow],
        details: &[OrderDetails],
        returns: &[ReturnRow],
    ) -> Result<(), ShopError> {
        let upsert = "
            INSERT INTO orders (id, user_id, quantity, state, sequence) VALUES ($1, $2, $3, $4, $5)
            ON CONFLICT (id) DO UPDATE
            SET user_id = $2, quantity = $3, state = $4, sequence = $5
            WHERE orders.sequence < $5";
        let statements = orders.iter().map(|order| {
            let sql = Sql::new(upsert).order_id(order.id).unsigned(order.user.0);
            sql.unsigned(order.quantity).text(order.state.name()).unsigned(order.sequence)
        });
        let insert = "
            INSERT INTO order_details (order_id, sku, customer, recipient) VALUES ($1, $2, $3, $4)
            ON CONFLICT DO NOTHING";
        let inserts = details.iter().map(|OrderDetails { order, sku, customer, recipient }| {
            Sql::new(insert).order_id(*order).text(sku).text(customer).text(recipient)
        });
        let insert = "INSERT INTO order_items VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING";
        let items = orders.iter().map(|row| {
            let sql = Sql::new(insert).order_id(row.id).order_id(row.order);
            sql.unsigned(row.version.into()).unsigned(row.product.0)
        });
        let insert = "INSERT INTO returned_items VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING";
        let returns = returns.iter().map(|row| {
            let sql = Sql::new(insert).unsigned(row.sequence).order_id(row.order);
            sql.unsigned(row.product.0).unsigned(row.quantity)
        });
        self.commit(statements.chain(inserts).chain(items).chain(returns).collect()).await
    }

    /// Returns the paid items of an order.
    pub async fn paid_items(&self, order: ReservationId) -> Result<Vec<OrderRow>, ShopError> {
        let select = select_orders!(
            "WHERE state = 'paid'
            AND id IN (SELECT id FROM order_items WHERE order_id = $1 UNION SELECT $1)"
        );
        self.query(select.order_id(order)).await?.iter().rev().map(read_order).collect()
    }

    /// Returns the orders of a user. The order that changed last comes first.
    pub async fn orders_of(&self, user: UserId) -> Result<Vec<OrderRow>, ShopError> {
        let select = select_orders!("WHERE user_id = $1");
        self.query(select.unsigned(user.0)).await?.iter().map(read_order).collect()
    }

    /// Returns all orders as of one moment. The order that changed last comes first.
    pub async fn all_orders(&self) -> Result<Vec<OrderRow>, ShopError> {
        self.query(select_orders!("")).await?.iter().map(read_order).collect()
    }

    /// Returns what has come back of an order.
    pub async fn returns_of(&self, order: ReservationId) -> Result<Vec<ReturnRow>, ShopError> {
        let select = Sql::new("SELECT * FROM returned_items WHERE order_id = $1");
        self.query(select.order_id(order)).await?.iter().map(read_return).collect()
    }

    /// Returns all that has come back, sorted by sequence.
    pub async fn all_returns(&self) -> Result<Vec<ReturnRow>, ShopError> {
        let select = Sql::new("SELECT * FROM returned_items ORDER BY sequence");
        self.query(select).await?.iter().map(read_return).collect()
    }
}

fn read_return(row: &SqlRow) -> Result<ReturnRow, ShopError> {
    let product = ProductId(row.unsigned(2)?);
    let quantity = row.unsigned(3)?;
    Ok(ReturnRow { sequence: row.unsigned(0)?, order: row.order_id(1)?, product, quantity })
}

fn read_order(row: &SqlRow) -> Result<OrderRow, ShopError> {
    let state = match row.text(3)? {
        "held" => OrderStage::Held,
        "paid" => OrderStage::Paid,
        "cancelled" => OrderStage::Cancelled,
        "expired" => OrderStage::Expired,
        other => return Err(format!("the table orders has the unknown state {other:?}").into()),
    };
    Ok(OrderRow {
        id: row.order_id(0)?,
        order: row.order_id(5)?,
        version: row.signed(6)?.try_into()?,
        product: ProductId(row.unsigned(7)?),
        user: UserId(row.unsigned(1)?),
        quantity: row.unsigned(2)?,
        state,
        sequence: row.unsigned(4)?,
    })
}
