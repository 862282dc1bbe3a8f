//! The requests of a [`Client`] about products and reservations, one method for each kind.

use std::time::Duration;

use sluice_protocol::hold::ExtendItem;
use sluice_protocol::limits_request::RaiseLimitsItem;
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::request::{
    ListProductsItem, ProductIdItem, ProductTerms, PutProductItem, ReservationIdItem, TermsChange,
};
use sluice_protocol::response::ReservationReply;
use sluice_protocol::{ProductId, ProductKey, ReservationId};

use super::Client;
use crate::call::{CallReply, CallRequest};
use crate::error::{Error, check_remembered};
use crate::outcome::{
    CancelOutcome, ConfirmOutcome, ExtendOutcome, LimitsOutcome, Outcome, PutProductOutcome,
    PutReport, RetireOutcome, SealOutcome, StockChangeOutcome,
};
use crate::request::{ProductPut, StockChange, StockChangeKind, StockChangeRequest, product_texts};
use crate::view::{Product, Reservation};

impl Client {
    /// The maximum number of products or bans in a page.
    pub const PAGE_MAX: u32 = sluice_protocol::limits::ITEMS_MAX as u32;

    /// Moves the deadline of a hold to `deadline_ms`, in ledger milliseconds since 1970. A deadline
    /// never becomes earlier, so repeating the call has no further effect.
    ///
    /// # Errors
    /// After [`Error::Unresolved`] the reply was lost: repeat the call. After any other error
    /// nothing was done.
    pub async fn extend(
        &self,
        id: ReservationId,
        deadline_ms: u64,
    ) -> Result<ExtendOutcome, Error> {
        self.decide_about(id, RequestItems::Extend(&[ExtendItem::new(id, deadline_ms)])).await
    }

    /// Sells a hold by its id, without a payment. It is for staff: a shop
    /// [settles](crate::Shop::settle). Repeating the call has no further effect.
    ///
    /// # Errors
    /// After [`Error::Unresolved`] the reply was lost, and the units may have been sold: confirm
    /// again. After any other error nothing was done.
    pub async fn confirm(&self, id: ReservationId) -> Result<ConfirmOutcome, Error> {
        self.decide_about(id, RequestItems::Confirm(&[ReservationIdItem::new(id)])).await
    }

    /// Cancels a reservation, so that its units become free. If the reservation does not exist yet,
    /// the id can never hold units. `reason` is a code of your application. It is stored, and is
    /// part of the event. Repeating the call has no further effect.
    ///
    /// # Errors
    /// After [`Error::Unresolved`] the reply was lost, and the reservation may have been cancelled:
    /// cancel again. After any other error nothing was done.
    pub async fn cancel(&self, id: ReservationId, reason: u32) -> Result<CancelOutcome, Error> {
        let item = ReservationIdItem::with_reason(id, reason);
        self.decide_about(id, RequestItems::Cancel(&[item])).await
    }

    /// Returns a reservation, or `None` if the id has never had an outcome.
    ///
    /// # Errors
    /// [`Error::TooOld`] or [`Error::MaybeForgotten`] if the servers may have forgotten the id.
    /// After other errors you can repeat the call, because it changes nothing.
    pub async fn reservation(&self, id: ReservationId) -> Result<Option<Reservation>, Error> {
        let reply =
            self.send(RequestItems::QueryReservation(&[ReservationIdItem::new(id)])).await?;
        check_remembered(id, reply.answer().ok_or(Error::Unanswered)?)?;
        Ok(reply.rows().first().and_then(Reservation::from_reply))
    }

    /// Like [`Client::reservation`] for each id, but with one request for hundreds of them. Each
    /// request has its own deadline, and can see a later state than the one before.
    ///
    /// # Errors
    /// The first error that [`Client::reservation`] would return.
    pub async fn reservations_by_id(
        &self,
        ids: &[ReservationId],
    ) -> Result<Vec<Option<Reservation>>, Error> {
        let mut found = Vec::with_capacity(ids.len());
        for ids in ids.chunks(self.batch_items_max(Operation::QueryReservation)) {
            let items: Vec<_> = ids.iter().copied().map(ReservationIdItem::new).collect();
            let reply = self.send(RequestItems::QueryReservation(&items)).await?;
            let rows: &[ReservationReply] = reply.rows();
            if rows.len() != ids.len() {
                return Err(Error::Unanswered);
            }
            for (id, row) in ids.iter().zip(rows) {
                check_remembered(*id, row.answer)?;
                found.push(Reservation::from_reply(row));
            }
        }
        Ok(found)
    }

    /// Returns a product, or `None` if it does not exist.
    ///
    /// # Errors
    /// No answer arrived in time. You can repeat the call, because it changes nothing.
    pub async fn product(&self, product: impl Into<ProductKey>) -> Result<Option<Product>, Error> {
        Ok(self.read_product(&product.into()).await?.ok())
    }

    /// Returns up to `limit` products in the order of their ids, starting at the id `from`. `limit`
    /// is 1 to [`Client::PAGE_MAX`]. After the last product the page is empty.
    ///
    /// # Errors
    /// `limit` is out of range, or no answer arrived in time. You can repeat the call, because it
    /// changes nothing.
    pub async fn list_products(
        &self,
        from: impl Into<ProductId>,
        limit: u32,
    ) -> Result<Vec<Product>, Error> {
        let item = ListProductsItem::new(from.into(), Self::check_page_limit(limit)?);
        let page = self.read_named(RequestItems::ListProducts(&item), Product::from_reply).await?;
        Ok(page.unwrap_or_default())
    }

    /// Checks the number of items that a caller requests for a page.
    pub(crate) fn check_page_limit(limit: u32) -> Result<u32, Error> {
        if (1..=Self::PAGE_MAX).contains(&limit) {
            return Ok(limit);
        }
        let got = limit.to_string();
        Err(Error::InvalidSetting { setting: "limit", got, allowed: "1 to 1024" })
    }

    /// Creates a product with this stock and these terms. If the product exists and was created
    /// with the same stock, its terms are replaced. Its stock does not change. If it was created
    /// with another stock, nothing changes, and the outcome is [`PutProductOutcome::StockDiffers`].
    /// [`Client::put_product_with`] can set a part of the terms.
    ///
    /// # Errors
    /// After [`Error::Unanswered`] the reply was lost: repeat the call. After any other error
    /// nothing was done.
    pub async fn put_product(
        &self,
        product: impl Into<ProductKey>,
        stock: u64,
        terms: ProductTerms,
    ) -> Result<PutProductOutcome, Error> {
        let product = product.into();
        let item = [PutProductItem::new(product.id(), Some(stock), terms)];
        self.decide(CallRequest::new(RequestItems::PutProduct(&item), product_texts(&product)?))
            .await
    }

    /// Creates a product, or changes a part of its terms. The other terms stay unchanged. The
    /// server makes the change in a single command of the log. So two callers can change different
    /// terms at the same time, and neither overwrites the other's change.
    ///
    /// # Errors
    /// As [`Client::put_product`].
    pub async fn put_product_with(&self, put: ProductPut) -> Result<PutProductOutcome, Error> {
        Ok(self.put_product_with_report(put).await?.outcome)
    }

    /// As [`Client::put_product_with`], and also returns the present stock if the put has not set
    /// it.
    ///
    /// # Errors
    /// As [`Client::put_product`].
    pub async fn put_product_with_report(&self, put: ProductPut) -> Result<PutReport, Error> {
        let answer = self.answer_to(put.to_request()?).await?;
        Ok(PutReport {
            outcome: PutProductOutcome::from_answer(&answer).ok_or(Error::Unanswered)?,
            existing: answer.existing_stock(),
            wants_unlimited: put.item().terms().unlimited,
        })
    }

    /// Changes a part of the terms of an existing product. Its stock and the other terms stay
    /// unchanged.
    ///
    /// ```
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let server = sluice_testkit::TestServer::start();
    /// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
    /// # let client = sluice_client::Client::connect(&server.url()).await?;
    /// use sluice_client::{ProductTerms, TermsChange};
    ///
    /// let terms = ProductTerms { per_user_limit: 2, ..ProductTerms::default() };
    /// let _ = client.put_product(7, 100, terms).await?;
    /// let hold = TermsChange { hold_ms: Some(60_000), ..TermsChange::default() };
    /// assert!(client.change_terms(7, hold).await?.is_done());
    /// assert_eq!(client.product(7).await?.expect("it exists").terms.per_user_limit, 2);
    /// # Ok(())
    /// # })
    /// # }
    /// ```
    ///
    /// # Errors
    /// As [`Client::put_product`].
    pub async fn change_terms(
        &self,
        product: impl Into<ProductKey>,
        terms: TermsChange,
    ) -> Result<PutProductOutcome, Error> {
        self.put_product_with(ProductPut::existing(product).terms(terms)).await
    }

    /// Adds units to the stock, under a new id. [`Client::restock_with`] has more options.
    ///
    /// # Errors
    /// As [`Client::restock_with`].
    pub async fn restock(
        &self,
        product: impl Into<ProductKey>,
        quantity: u32,
    ) -> Result<StockChangeOutcome, Error> {
        self.restock_with(StockChange::new(product, quantity)).await
    }

    /// Adds units to the stock. If the same id is sent again, nothing is added.
    ///
    /// # Errors
    /// After [`Error::Unresolved`] the reply was lost, and the change may take effect: repeat the
    /// call with the id in the error. After [`Error::TooOld`] and [`Error::MaybeForgotten`], the
    /// servers cannot say what an earlier call with this id has done. After any other error nothing
    /// was done.
    pub async fn restock_with(&self, change: StockChange) -> Result<StockChangeOutcome, Error> {
        self.change_stock(StockChangeRequest::new(change, StockChangeKind::Restock)).await
    }

    /// Removes free units from the stock, under a new id. [`Client::write_off_with`] has more
    /// options.
    ///
    /// # Errors
    /// As [`Client::restock_with`].
    pub async fn write_off(
        &self,
        product: impl Into<ProductKey>,
        quantity: u32,
    ) -> Result<StockChangeOutcome, Error> {
        self.write_off_with(StockChange::new(product, quantity)).await
    }

    /// Removes free units from the stock. If the same id is sent again, nothing is removed.
    ///
    /// # Errors
    /// As [`Client::restock_with`].
    pub async fn write_off_with(&self, change: StockChange) -> Result<StockChangeOutcome, Error> {
        self.change_stock(StockChangeRequest::new(change, StockChangeKind::WriteOff)).await
    }

    /// Promises that the product will never be restocked. This makes the answer `SoldOut` final.
    /// Repeating the call has no further effect.
    ///
    /// # Errors
    /// After [`Error::Unanswered`] the reply was lost: seal again. After any other error nothing
    /// was done.
    pub async fn seal(&self, product: impl Into<ProductKey>) -> Result<SealOutcome, Error> {
        self.decide_for(product.into(), |id| RequestItems::Seal(&[ProductIdItem::new(id)]).into())
            .await
    }

    /// Stops selling a product permanently, and frees its records. The product keeps its id and
    /// its final counters. Repeating the call has no further effect.
    ///
    /// # Errors
    /// After [`Error::Unanswered`], repeat the call. After any other error nothing was done.
    pub async fn retire(&self, product: impl Into<ProductKey>) -> Result<RetireOutcome, Error> {
        self.decide_for(product.into(), |id| RequestItems::Retire(&[ProductIdItem::new(id)]).into())
            .await
    }

    /// Raises the maximum number of records and the retention time of outcomes on all nodes. A
    /// value of 0 keeps the current limit. Returns the limits that are then in effect.
    ///
    /// # Errors
    /// After [`Error::Unanswered`], repeat the call. After any other error nothing was done.
    pub async fn raise_limits(
        &self,
        records_max: u64,
        retention: Duration,
    ) -> Result<LimitsOutcome, Error> {
        let retention_ms = u64::try_from(retention.as_millis()).unwrap_or(u64::MAX);
        self.decide(RequestItems::RaiseLimits(&RaiseLimitsItem::new(records_max, retention_ms)))
            .await
    }

    /// Sends an empty request, and returns the time from writing it to reading the reply.
    ///
    /// # Errors
    /// No answer arrived in time.
    pub async fn ping(&self) -> Result<Duration, Error> {
        match self.send(RequestItems::Ping(&())).await? {
            CallReply::Pong(round_trip) => Ok(round_trip),
            _ => Err(Error::Unanswered),
        }
    }
}
