//! The inputs and the calls of the commands about products.

use std::time::Duration;

use futures_util::future::try_join;
use schemars::JsonSchema;
use serde::Deserialize;
use sluice_client::{
    Client, Count, CountReport, Error, ProductId, ProductPut, RetireOutcome, StockChange,
    StockTarget, TermsChange,
};
use sluice_drop::{CountClaim, Doubt, DoubtWay, StockReview};
use sluice_json::port::ProductPageJson;
use sluice_json::refusals::with_drop_terms;
use sluice_json::views::{ProductJson, count_report};
use sluice_protocol::limits::{HOLD_AGE_MS_MAX, HOLD_MS_MAX, QUANTITY_MAX};
use sluice_protocol::outcome::Outcome;
use sluice_protocol::report::{ReportStatus, refusal};

use super::doubts::refuse_doubts;
use super::reply::{AdapterReply, AdapterResult, ReplyView};
use super::values::{
    AcceptValue, AnyCount, CountValue, FlagValue, IdValue, InputValue, LongValue, MillisValue, Or,
    ProductValue, QuantityValue, StockValue, TimeValue, TotalValue,
};

/// A product.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct ProductInput {
    pub(super) product: ProductValue,
}

/// The terms that a product gets. The others do not change.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct TermsInput<Stock> {
    product: ProductValue,
    stock: Stock,
    /// The most units for one user. 0 = no limit.
    per_user_limit: Option<AnyCount>,
    /// How long a hold lasts.
    hold_ms: Option<MillisValue<1, HOLD_MS_MAX>>,
    /// When selling starts.
    opens_ms: Option<TimeValue>,
    /// When selling ends. 0 = never.
    closes_ms: Option<TimeValue>,
    /// Whether a new hold can be sold after it has expired.
    late_confirms: Option<FlagValue>,
    /// The longest time from the start of a hold to its deadline. 0 = twice `hold_ms`.
    hold_age_ms_max: Option<MillisValue<0, HOLD_AGE_MS_MAX>>,
}

impl TermsInput<StockValue> {
    pub(super) fn has_terms(&self) -> bool {
        let plain = || ProductPut::existing(&self.product.0);
        self.add_terms(plain()) != plain()
    }

    pub(super) fn to_put(&self) -> ProductPut {
        self.add_terms(match self.stock.get() {
            Some(stock) => ProductPut::new(&self.product.0, stock),
            None => ProductPut::unlimited(&self.product.0),
        })
    }
}

impl TermsInput<()> {
    pub(super) fn to_put(&self) -> ProductPut {
        self.add_terms(ProductPut::existing(&self.product.0))
    }
}

impl<Stock> TermsInput<Stock> {
    fn add_terms(&self, put: ProductPut) -> ProductPut {
        let age = self.hold_age_ms_max.get().map(|ms| Duration::from_millis(ms.into()));
        put.hold_age_max(age).late_confirms(self.late_confirms.get()).terms(TermsChange {
            opens_ms: self.opens_ms.get(),
            closes_ms: self.closes_ms.get(),
            per_user_limit: self.per_user_limit.get(),
            hold_ms: self.hold_ms.get(),
        })
    }
}

/// Units that are added or removed once.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct StockChangeInput {
    product: ProductValue,
    /// The id of this stock change: a UUID of version 7, or a text.
    id: IdValue,
    quantity: QuantityValue,
}

impl StockChangeInput {
    pub(super) fn to_change(&self) -> StockChange {
        StockChange::new(&self.product.0, self.quantity.get()).with_key(&self.id.0)
    }
}

/// The units of one product in a delivery.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct DeliveryInput {
    product: ProductValue,
    /// The id of the delivery, such as the number of its note.
    delivery: IdValue,
    quantity: QuantityValue,
}

impl DeliveryInput {
    pub(super) async fn send(&self, client: &Client) -> AdapterResult {
        let units = self.quantity.get();
        Ok(client.deliver_product(&self.delivery.0, &self.product.0, units).await?.report().into())
    }
}

/// The stock that a product gets.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct SetStockInput {
    product: ProductValue,
    /// The id of this stock change: a UUID of version 7, or a text.
    id: IdValue,
    stock: TotalValue,
}

impl SetStockInput {
    pub(super) async fn send(&self, client: &Client) -> AdapterResult {
        let target = StockTarget::new(&self.product.0, self.stock.get()).with_id(&self.id.0);
        Ok(client.set_stock(target).await?.report().into())
    }
}

/// The unsold units that a warehouse has counted.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct CountInput<Id> {
    product: ProductValue,
    /// The id of this count: a UUID of version 7, or a text.
    id: Id,
    /// The counted units, including the held ones.
    units: CountValue<0, QUANTITY_MAX>,
    /// When the units were counted, or 0 for now. Later sales are subtracted. A product with sales
    /// needs it.
    taken_ms: Option<TimeValue>,
    /// How many of the counted units were sold, but not shipped. They do not become free.
    unshipped: Option<CountValue<0, QUANTITY_MAX>>,
    /// The units that it may write off, if they are a large part of the stock.
    accepted_loss: Option<TotalValue>,
    accept: Option<AcceptValue>,
}

impl<Id> CountInput<Id> {
    async fn doubts(&self, client: &Client) -> Result<Vec<Doubt>, Error> {
        let preview = client.preview_count(self.to_count());
        let (preview, product) = try_join(preview, client.product(&self.product.0)).await?;
        let Some((product, effect)) = product.zip(preview.effect) else { return Ok(Vec::new()) };
        let review = StockReview::of_count(&product, effect, CountClaim::net(self.taken_ms.get()));
        Ok(review.doubts(self.accept.get().unwrap_or_default().with_loss(self.accepted_loss.get())))
    }

    fn to_count(&self) -> Count {
        let count = Count::new(&self.product.0, self.units.get()).taken_at(self.taken_ms.get());
        count.unshipped(self.unshipped.get().unwrap_or(0))
    }

    /// Reads the product for the reply. The count has its outcome even if this read fails.
    async fn reply(&self, client: &Client, counted: CountReport) -> AdapterReply {
        let report = counted.report();
        let unshipped = self.unshipped.get().unwrap_or(0);
        if report.is_success
            && let Ok(Some(product)) = client.product(&self.product.0).await
        {
            return count_report(report, counted.effect, &product, unshipped).into();
        }
        report.into()
    }
}

/// A part of a list of products, which is sorted by id.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct PageInput {
    /// The smallest product number to return.
    from: Option<LongValue>,
    /// The most products to return.
    limit: Or<CountValue<1, 1000>, 100>,
}

impl PageInput {
    pub(super) async fn read(&self, client: &Client) -> AdapterResult<ReplyView> {
        let first = ProductId(self.from.get().unwrap_or(0));
        // The additional product shows whether there is a next page.
        let products = client.list_products(first, self.limit.get() + 1).await?;
        let limit = self.limit.get() as usize;
        let ids: Vec<_> = products.iter().take(limit).map(|product| product.id.into()).collect();
        let offers = products.iter().zip(client.availability(&ids).await?);
        Ok(ReplyView::Products(ProductPageJson {
            products: offers
                .map(|(product, offer)| ProductJson::with_offer(product, offer))
                .collect(),
            next: products.get(limit).map(|next| next.id.0),
        }))
    }
}

pub(super) async fn show_product(
    client: &Client,
    input: &ProductInput,
) -> AdapterResult<ReplyView> {
    let key = &input.product.0;
    let offer = client.availability(std::slice::from_ref(key));
    let (product, mut offer) = try_join(client.product(key), offer).await?;
    let product = product.ok_or(ReportStatus::UnknownProduct)?;
    Ok(ReplyView::Product(Box::new(ProductJson::with_offer(&product, offer.pop().flatten()))))
}

/// Creates a product. If its name belongs to a retired one, the reply says how to take it over.
pub(super) async fn put_product(client: &Client, input: &TermsInput<StockValue>) -> AdapterResult {
    let report = client.put_product_with_report(input.to_put()).await?.report();
    if report.status != ReportStatus::Retired || input.product.0.text().is_none() {
        return Ok(with_drop_terms(client, &input.product.0, report).await.into());
    }
    let detail = "the product with this name is retired: to give the name to a new product, send \
        POST /v1/products/{product}/reuse-name, or SLUICE.PRODUCT product REUSE stock";
    Ok(report.detail(detail).into())
}

pub(super) async fn change_terms(client: &Client, input: &TermsInput<()>) -> AdapterResult {
    let report = client.put_product_with_report(input.to_put()).await?.report();
    Ok(with_drop_terms(client, &input.product.0, report).await.into())
}

pub(super) async fn reuse_name(client: &Client, input: &TermsInput<StockValue>) -> AdapterResult {
    if input.product.0.text().is_none() {
        let detail = "only a name can pass to a new product, and this is a number: use another one";
        return Err(refusal(ReportStatus::Invalid).field("product").detail(detail).into());
    }
    Ok(client.put_product_with_report(input.to_put().reusing_name()).await?.report().into())
}

pub(super) async fn set_count(client: &Client, input: &CountInput<IdValue>) -> AdapterResult {
    let doubts = input.doubts(client).await?;
    // A repeat gets its first answer.
    let is_repeat = async || matches!(client.reservation(input.id.0.id()).await, Ok(Some(_)));
    if !doubts.is_empty() && !is_repeat().await {
        refuse_doubts(&doubts, DoubtWay::CountRoute, str::to_owned)?;
    }
    let count = input.to_count().with_id(&input.id.0);
    Ok(input.reply(client, client.set_count_with_report(count).await?).await)
}

pub(super) async fn preview_count(client: &Client, input: &CountInput<()>) -> AdapterResult {
    Ok(input.reply(client, client.preview_count(input.to_count()).await?).await)
}

/// Retires a product. If only a consumer group prevents this, the reply names it.
pub(super) async fn retire(client: &Client, input: &ProductInput) -> AdapterResult {
    let outcome = client.retire(&input.product.0).await?;
    let RetireOutcome::InUse { held: 0, group: Some(id), .. } = outcome else {
        return Ok(outcome.report().into());
    };
    let group = client.groups().await?.into_iter().find(|group| group.id == id);
    let mut report = outcome.report().detail(
        "this consumer group has not acknowledged the last event of the product: let it catch up, \
         or remove it",
    );
    report.group_name = group.map(|group| group.name.to_string());
    Ok(report.into())
}
