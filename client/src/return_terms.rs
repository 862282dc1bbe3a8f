//! Reads and changes how long the ledger can check the returns of a product.

use std::time::Duration;

use sluice_protocol::ProductKey;
use sluice_protocol::limits::RETURN_PERIOD_MS_MAX;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::request::ProductIdItem;
use sluice_protocol::returns::{ReturnTerms, ReturnTermsItem};

use crate::client::Client;
use crate::error::Error;
use crate::outcome::{Outcome, PutProductOutcome};

impl Client {
    /// Changes the return terms of a product. `None` keeps a term. It needs the role `operate`.
    ///
    /// For `period` after its confirm, the ledger checks each return against its order. A later
    /// return is *unverified*, and is refused unless `allows_unverified` is true. A new product has
    /// 90 days, and allows them.
    ///
    /// # Errors
    /// As [`Client::put_product`]. [`Error::InvalidSetting`] for a period of more than ten years.
    pub async fn set_return_terms(
        &self,
        product: impl Into<ProductKey>,
        period: Option<Duration>,
        allows_unverified: Option<bool>,
    ) -> Result<PutProductOutcome, Error> {
        let period_ms = period.map(|period| period.as_millis().try_into().unwrap_or(u64::MAX));
        if let Some(too_long_ms) = period_ms.filter(|ms| *ms > RETURN_PERIOD_MS_MAX) {
            let got = format!("{too_long_ms} ms");
            return Err(Error::InvalidSetting {
                setting: "period",
                got,
                allowed: "at most 3650 days",
            });
        }
        let product = match self.read_product(&product.into()).await? {
            Ok(product) => product.id,
            Err(unknown) => {
                return PutProductOutcome::from_answer(&unknown).ok_or(Error::Unanswered);
            }
        };
        let item = [ReturnTermsItem::new(product, period_ms, allows_unverified)];
        self.decide(RequestItems::SetReturnTerms(&item)).await
    }

    /// Returns the return terms of a product, or `None` if it does not exist.
    ///
    /// # Errors
    /// As [`Client::product`].
    pub async fn return_terms(
        &self,
        product: impl Into<ProductKey>,
    ) -> Result<Option<ReturnTerms>, Error> {
        let Some(product) = self.product_id(product).await? else { return Ok(None) };
        let item = [ProductIdItem::new(product)];
        Ok(ReturnTerms::from_answer(&self.answer_to(RequestItems::QueryReturnTerms(&item)).await?))
    }
}
