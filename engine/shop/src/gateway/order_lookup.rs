//! Finds the order of a buyer: in Sluice by its id, or in the database by its user.
//!
//! Sluice has the current state of an order. The database only adds to it, so an answer does not
//! wait long for the database.

use std::time::Duration;

use sluice_client::{Error, Line, Place, Reservation, ReservationId, ReservationState, UserId};

use super::ShopGateway;
use super::buyer_state::{BuyerState, PaymentProgress};
use super::error::ApiError;
use crate::database::OrderStage;
use crate::settings::ShopError;
use crate::workers::EXPIRED_MESSAGE;

/// How long an answer waits for the database.
const DATABASE_WAIT: Duration = Duration::from_secs(1);

impl ShopGateway {
    /// Returns the order id of a drawn place, and its reservation if it has one.
    pub(super) async fn order_of_place(
        &self,
        line: &Line,
        place: &Place,
    ) -> Result<(ReservationId, Option<Reservation>), ApiError> {
        let (claims, line) = (place.claims(), &line.state);
        // All early places of a user have the same position, so they must have the same ids.
        let number = if claims.is_late { claims.number } else { 0 };
        // A place uses its next id only after Sluice has refused the last. So the refused ids come
        // first, and the search doubles and then halves its steps to find the next one.
        let (mut refused, mut first_unused) = (0_u64, None);
        let mut attempt = 0;
        loop {
            let unique =
                self.order_ids.number(&format!("{} {} {number} {attempt}", line.id, claims.user));
            let id = ReservationId::with_time(line.start_ms.max(claims.joined_ms), unique);
            match self.engine.reservation(id).await {
                Ok(Some(order)) if order.state.took_nothing() => refused = attempt + 1,
                Ok(Some(order)) => return Ok((id, Some(order))),
                // With `TooOld`, the place is older than the retention time of Sluice.
                Ok(None) | Err(Error::TooOld { .. }) => first_unused = Some((attempt, id)),
                Err(error) => return Err(error.into()),
            }
            attempt = match first_unused {
                Some((unused, id)) if unused == refused => return Ok((id, None)),
                Some((unused, _)) => refused.midpoint(unused),
                None => 2 * refused,
            };
        }
    }

    /// The state of this reservation. If it has ended, the buyer may have ordered again on another
    /// device, and this method then returns that order.
    pub(super) async fn newest_order(
        &self,
        reservation: &Reservation,
    ) -> Result<BuyerState, ApiError> {
        if matches!(reservation.state, ReservationState::Expired | ReservationState::Cancelled)
            && let Some(state) = self.order_in_database(reservation.user).await?
        {
            return Ok(state);
        }
        self.state_of_order(reservation).await
    }

    /// The held or paid order of a buyer who has no place for it, for example on a second device.
    /// While the database is down, the limit for each user still prevents a second order.
    pub(super) async fn order_in_database(
        &self,
        user: UserId,
    ) -> Result<Option<BuyerState>, ApiError> {
        let rows = if_available(self.database.orders_of(user)).await.unwrap_or_default();
        let Some(row) =
            rows.iter().find(|row| matches!(row.state, OrderStage::Held | OrderStage::Paid))
        else {
            return Ok(None);
        };
        match self.engine.reservation(row.id).await {
            Ok(Some(reservation)) => self.state_of_order(&reservation).await.map(Some),
            // Sluice forgets an order after its retention time.
            Err(Error::TooOld { .. }) if row.state == OrderStage::Paid => {
                Ok(Some(self.paid(row.id, user).await))
            }
            Ok(None) | Err(Error::TooOld { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    pub(super) async fn state_of_order(
        &self,
        reservation: &Reservation,
    ) -> Result<BuyerState, ApiError> {
        if reservation.state == ReservationState::Confirmed {
            return Ok(self.paid(reservation.id, reservation.user).await);
        }
        let order = reservation.id.to_string();
        let payment = self.provider.state(reservation.id).await?.map(|state| match &*state {
            "failed" => PaymentProgress::Failed,
            "refunded" => PaymentProgress::Refunded,
            _ => PaymentProgress::Pending,
        });
        Ok(match reservation.state {
            ReservationState::Held => {
                BuyerState::Held { order, until_ms: reservation.deadline_ms, payment }
            }
            ReservationState::Expired => BuyerState::Expired { order, payment },
            _ => BuyerState::Cancelled { order, payment },
        })
    }

    /// Sluice has confirmed the order, so it is paid even while the database is down.
    async fn paid(&self, id: ReservationId, user: UserId) -> BuyerState {
        let (rows, inbox) = tokio::join!(
            if_available(self.database.orders_of(user)),
            if_available(self.database.inbox(user))
        );
        let recorded =
            rows.iter().flatten().any(|row| row.id == id && row.state == OrderStage::Paid);
        let (mut messages, points) =
            inbox.map(|inbox| (inbox.messages, inbox.points)).unwrap_or_default();
        // These messages are about earlier orders.
        messages.retain(|message| message != EXPIRED_MESSAGE);
        BuyerState::Paid { order: id.to_string(), recorded, messages, points }
    }
}

/// The result of a query. `None` if the database is down or slow.
async fn if_available<T>(query: impl Future<Output = Result<T, ShopError>>) -> Option<T> {
    tokio::time::timeout(DATABASE_WAIT, query).await.ok()?.ok()
}
