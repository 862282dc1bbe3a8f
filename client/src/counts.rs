//! The requests that set the stock or the unsold units of products.

use sluice_protocol::ReservationKey;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::stock::{CountItem, DeliveryItem, delivery_id};
use sluice_protocol::{ProductKey, ReservationId};

use crate::client::Client;
use crate::error::Error;
use crate::outcome::{CountReport, Outcome, SetStockOutcome, StockChangeOutcome};
use crate::request::{Count, StockChangeRequest, StockTarget};

impl Client {
    /// Restocks or writes off a product, so that it has this stock. It ends no hold: if too few
    /// units are free, it writes off those that are. A repeat with the same id changes nothing.
    ///
    /// # Errors
    /// As [`Client::restock_with`].
    pub async fn set_stock(&self, target: StockTarget) -> Result<SetStockOutcome, Error> {
        self.change_stock(target.into()).await
    }

    /// Sets the unsold units of a product, which are its free and its held ones. Holds stay. If
    /// they exceed the count, the product has a [shortfall](crate::Product::shortfall).
    ///
    /// # Errors
    /// As [`Client::restock_with`].
    pub async fn set_count(&self, count: Count) -> Result<StockChangeOutcome, Error> {
        self.change_stock(count.into()).await
    }

    /// As [`Client::set_count`], and also returns the free units before and after.
    ///
    /// # Errors
    /// As [`Client::restock_with`].
    pub async fn set_count_with_report(&self, count: Count) -> Result<CountReport, Error> {
        self.change_stock(count.into()).await
    }

    /// Returns what [`Client::set_count_with_report`] would return now for a count with a new id.
    /// It needs the same role, and changes nothing.
    ///
    /// # Errors
    /// No answer arrived in time. You can repeat the call.
    pub async fn preview_count(&self, count: Count) -> Result<CountReport, Error> {
        let request = StockChangeRequest::from(count);
        request.check()?;
        let product = request.name().unwrap_or_else(|| request.product().into());
        match self.number_of(&product).await? {
            Ok(id) => self.preview_counts(&[count.to_preview(id)?]).await.remove(0),
            Err(unknown) => CountReport::from_answer(&unknown).ok_or(Error::Unanswered),
        }
    }

    /// Adds the units of deliveries. Each product gets those of one delivery once, however late the
    /// repeat is. A repeat with other units gets `IdConflict`.
    pub async fn deliver(&self, items: &[DeliveryItem]) -> Vec<Result<StockChangeOutcome, Error>> {
        let answers = self.answer_each(RequestItems::Deliver(items)).await;
        let decode = |(item, answer): (&DeliveryItem, Result<_, Error>)| {
            StockChangeOutcome::from_answer_about(item.delivery(), &answer?)
                .ok_or(Error::Unanswered)
        };
        items.iter().zip(answers).map(decode).collect()
    }

    /// Like [`Client::deliver`], for one product. `delivery` is such as the number of its note.
    ///
    /// # Errors
    /// As [`Client::put_product`].
    pub async fn deliver_product(
        &self,
        delivery: &ReservationKey,
        product: &ProductKey,
        units: u32,
    ) -> Result<StockChangeOutcome, Error> {
        match self.number_of(product).await? {
            Ok(id) => {
                self.deliver(&[DeliveryItem::new(delivery_id(delivery), id, units)]).await.remove(0)
            }
            Err(unknown) => StockChangeOutcome::from_answer(&unknown).ok_or(Error::Unanswered),
        }
    }

    /// Sends the previews of `sluice product import`.
    #[doc(hidden)]
    pub async fn preview_counts(&self, items: &[CountItem]) -> Vec<Result<CountReport, Error>> {
        let answers = self.answer_each(RequestItems::SetCount(items)).await;
        let decode = |answer| {
            CountReport::from_answer_about(ReservationId(0), &answer).ok_or(Error::Unanswered)
        };
        answers.into_iter().map(|answer| answer.and_then(decode)).collect()
    }

    /// Like [`Client::set_count`], for many products, as [`Client::put_products`] describes.
    pub async fn set_counts(&self, counts: &[Count]) -> Vec<Result<StockChangeOutcome, Error>> {
        let reports = self.set_counts_with_reports(counts).await;
        reports.into_iter().map(|report| Ok(report?.outcome)).collect()
    }

    /// As [`Client::set_counts`], and also returns the free units before and after.
    pub async fn set_counts_with_reports(
        &self,
        counts: &[Count],
    ) -> Vec<Result<CountReport, Error>> {
        let mut requests: Vec<StockChangeRequest> =
            counts.iter().map(|count| (*count).into()).collect();
        let mut named: Vec<_> = requests.iter_mut().filter(|it| it.name().is_some()).collect();
        let names: Vec<ProductKey> = named.iter().filter_map(|it| it.name()).collect();
        let found = match self.read_products(&names).await {
            Ok(found) => found,
            Err(error) => return vec![Err(error); counts.len()],
        };
        for (request, product) in named.iter_mut().zip(found) {
            request.set_number(product.map(|product| product.id));
        }
        let sent = requests.iter().filter(|it| it.unknown.is_none() && it.check().is_ok());
        let mut results = self.decide_changes(&sent.collect::<Vec<_>>()).await.into_iter();
        let result = |request: &StockChangeRequest| match request.unknown {
            Some(answer) => CountReport::from_answer(&answer).ok_or(Error::Unanswered),
            None => request.check().and_then(|()| results.next().expect("it was sent")),
        };
        requests.iter().map(result).collect()
    }
}
