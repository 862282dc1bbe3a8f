//! The requests about an order whose id can be a text, such as `cart-7#1`.

use sluice_protocol::ReservationKey;
use sluice_protocol::hold::ExtendItem;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::request::ReservationIdItem;

use crate::call::CallRequest;
use crate::client::Client;
use crate::client::retry_loop::outcome_about;
use crate::error::{Error, check_remembered};
use crate::outcome::{CancelOutcome, ConfirmOutcome, ExtendOutcome, Outcome};
use crate::request::id_texts;
use crate::view::NamedReservation;

impl Client {
    /// Like [`Client::extend`], with its errors, for an id that can be a text.
    pub async fn extend_order(
        &self,
        id: impl Into<ReservationKey>,
        deadline_ms: u64,
    ) -> Result<ExtendOutcome, Error> {
        let id = id.into();
        self.decide_order(&id, RequestItems::Extend(&[ExtendItem::new(id.id(), deadline_ms)])).await
    }

    /// Like [`Client::confirm`], with its errors, for an id that can be a text.
    pub async fn confirm_order(
        &self,
        id: impl Into<ReservationKey>,
    ) -> Result<ConfirmOutcome, Error> {
        let id = id.into();
        self.decide_order(&id, RequestItems::Confirm(&[ReservationIdItem::new(id.id())])).await
    }

    /// Like [`Client::cancel`], with its errors, for an id that can be a text.
    pub async fn cancel_order(
        &self,
        id: impl Into<ReservationKey>,
        reason: u32,
    ) -> Result<CancelOutcome, Error> {
        let id = id.into();
        let item = ReservationIdItem::with_reason(id.id(), reason);
        self.decide_order(&id, RequestItems::Cancel(&[item])).await
    }

    /// Like [`Client::reservation`], with its errors, for an id that can be a text. The result has
    /// the texts of the reservation. Of an order it is the first item: see [`Client::whole_order`].
    pub async fn order(
        &self,
        id: impl Into<ReservationKey>,
    ) -> Result<Option<NamedReservation>, Error> {
        let id = id.into();
        let item = [ReservationIdItem::new(id.id())];
        let reply = self
            .send(CallRequest::new(RequestItems::QueryReservation(&item), id_texts(&id)?))
            .await?;
        check_remembered(id.id(), reply.answer().ok_or(Error::Unanswered)?)?;
        Ok(reply.rows().first().and_then(|row| NamedReservation::from_reply(row, reply.texts(0))))
    }

    /// After [`Error::MaybeForgotten`] or [`Error::TooOld`], returns whether space was short, so
    /// that the servers may have forgotten an order with this id within its return period.
    ///
    /// # Errors
    /// No answer arrived in time. You can repeat the call.
    pub async fn is_forgotten_early(&self, id: impl Into<ReservationKey>) -> Result<bool, Error> {
        let item = [ReservationIdItem::new(id.into().id())];
        Ok(self.answer_to(RequestItems::QueryReservation(&item)).await?.is_forgotten_early())
    }

    pub(crate) async fn decide_order<O: Outcome>(
        &self,
        id: &ReservationKey,
        item: RequestItems<'_>,
    ) -> Result<O, Error> {
        outcome_about(id.id(), self.answer_to(CallRequest::new(item, id_texts(id)?)).await)
    }
}
