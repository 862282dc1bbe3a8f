//! Finds the order of a buyer: in Sluice by its cart, or in the database by its user.
//!
//! Sluice has the current state of an order. The database only adds to it, so an answer does not
//! wait long for the database.

use std::time::Duration;

use sluice_client::{Error, ProductId, ReservationId, ReservationState, UserId, WholeOrder};

use super::ShopGateway;
use super::buyer_state::{BuyerState, CartItem, OrderCart, PaymentProgress};
use super::error::ApiError;
use crate::database::{OrderRow, OrderStage, PaymentId};
use crate::settings::ShopError;
use crate::workers::PAID_MESSAGE;

/// How long an answer waits for the database.
const DATABASE_WAIT: Duration = Duration::from_secs(1);

impl ShopGateway {
    /// One turn is one purchase, and so has a cart of its own.
    pub(super) fn cart_name(&self, turn: ReservationId, user: UserId) -> String {
        format!("cart-{:032x}", self.cart_names.number(&format!("{turn} {user}")))
    }

    /// The state of this order. If it has ended, the buyer may have ordered again on another
    /// device, and this method then returns that order.
    pub(super) async fn newest_order(&self, order: &WholeOrder) -> Result<BuyerState, ApiError> {
        let state = self.state_of_order(order).await?;
        if state.may_join() {
            return Ok(self.order_in_database(order.user.id()).await?.unwrap_or(state));
        }
        Ok(state)
    }

    /// The held or paid order of a buyer who has no turn for it, for example on a second device.
    /// While the database is down, the limit for each user still prevents a second order.
    pub(super) async fn order_in_database(
        &self,
        user: UserId,
    ) -> Result<Option<BuyerState>, ApiError> {
        let rows = if_available(self.database.orders_of(user)).await.unwrap_or_default();
        // The rows of different products lag by different times, so the newest may have ended.
        for row in
            rows.iter().filter(|row| matches!(row.state, OrderStage::Held | OrderStage::Paid))
        {
            let state = match self.engine.whole_order(row.order).await {
                Ok(Some(order)) => self.state_of_order(&order).await?,
                // Sluice forgets an order after its return period.
                Err(Error::TooOld { .. } | Error::MaybeForgotten { .. })
                    if row.state == OrderStage::Paid =>
                {
                    self.paid(self.cart_in_database(row).await?, user).await
                }
                Ok(None) | Err(Error::TooOld { .. } | Error::MaybeForgotten { .. }) => continue,
                Err(error) => return Err(error.into()),
            };
            if !state.may_join() {
                return Ok(Some(state));
            }
        }
        Ok(None)
    }

    pub(super) async fn state_of_order(&self, order: &WholeOrder) -> Result<BuyerState, ApiError> {
        let cart = self.cart_of(order);
        if order.state == ReservationState::Confirmed {
            return Ok(self.paid(cart, order.user.id()).await);
        }
        let id = PaymentId { order: cart.id, version: cart.version };
        let payment = match self.provider.state(id).await?.as_deref() {
            Some("failed") => Some(PaymentProgress::Failed),
            Some("voided") => Some(PaymentProgress::Refunded),
            Some(_) => Some(PaymentProgress::Pending),
            None if cart.version > 1 && self.provider.has_voided_other(id).await? => {
                Some(PaymentProgress::Outdated)
            }
            None => None,
        };
        Ok(match order.state {
            ReservationState::Held => {
                BuyerState::Held { cart, until_ms: order.deadline_ms, payment }
            }
            ReservationState::Expired => BuyerState::Expired { cart, payment },
            _ => BuyerState::Cancelled { cart, payment },
        })
    }

    pub(super) fn cart_of(&self, order: &WholeOrder) -> OrderCart {
        let units =
            order.items.iter().map(|it| (it.product, it.quantity.into(), it.returned.into()));
        let name = order.id.text().and_then(|id| id.rsplit_once('#')).map(|(name, _)| name.into());
        OrderCart {
            name,
            reference: order.reference(),
            ..self.cart(order.id.id(), order.version, units)
        }
    }

    async fn cart_in_database(&self, paid: &OrderRow) -> Result<OrderCart, ShopError> {
        let items = self.database.paid_items(paid.order).await?;
        let returns = self.database.returns_of(paid.order).await?;
        let units = items.iter().map(|item| {
            let returned = returns.iter().filter(|row| row.product == item.product);
            (item.product, item.quantity, returned.map(|row| row.quantity).sum())
        });
        Ok(self.cart(paid.order, paid.version, units))
    }

    /// `units` has the product, the quantity and the returned units of each item.
    fn cart(
        &self,
        id: ReservationId,
        version: u16,
        units: impl Iterator<Item = (ProductId, u64, u64)>,
    ) -> OrderCart {
        let mut items = Vec::new();
        let mut total_cents = 0;
        for (product, quantity, returned) in units {
            let (sku, size) = match self.catalogue.article(product) {
                Some(article) => (article.sku.clone(), article.size.clone()),
                None => (product.to_string(), None),
            };
            items.push(CartItem { sku, size, quantity, returned });
            total_cents += self.catalogue.cents(product, quantity);
        }
        let order = id.to_string();
        OrderCart { id, name: None, reference: None, order, version, items, total_cents }
    }

    /// Sluice has confirmed the order, so it is paid even while the database is down.
    async fn paid(&self, cart: OrderCart, user: UserId) -> BuyerState {
        if cart.items.iter().all(|item| item.returned >= item.quantity) {
            return BuyerState::Returned { cart };
        }
        let (rows, inbox) = tokio::join!(
            if_available(self.database.paid_items(cart.id)),
            if_available(self.database.inbox(user))
        );
        let recorded = rows.is_some_and(|rows| rows.len() == cart.items.len());
        let (mut messages, points) =
            inbox.map(|inbox| (inbox.messages, inbox.points)).unwrap_or_default();
        // The messages before that of the last payment are about earlier orders.
        let first = messages.iter().rposition(|message| message == PAID_MESSAGE);
        messages.drain(..first.unwrap_or(messages.len()));
        BuyerState::Paid { cart, recorded, messages, points }
    }
}

/// The result of a query. `None` if the database is down or slow.
async fn if_available<T>(query: impl Future<Output = Result<T, ShopError>>) -> Option<T> {
    tokio::time::timeout(DATABASE_WAIT, query).await.ok()?.ok()
}
