//! Lists products and sales.

use sluice_client::{Client, Error, Product, ProductId, RateLimit, Sale, SaleName};

use super::outcomes::ToReply;
use super::{AdapterReply, ReplyStatus, ReplyValue};

/// A part of a list of products, which is sorted by id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProductPage {
    /// The smallest id to return.
    pub from: ProductId,
    /// The most products to return. It is less than [`Client::PAGE_MAX`].
    pub limit: u32,
}

pub(super) async fn products(client: &Client, page: ProductPage) -> Result<AdapterReply, Error> {
    // The additional product shows whether there is a next page.
    Ok(page.select(&client.list_products(page.from, page.limit + 1).await?))
}

pub(super) async fn sale_products(
    client: &Client,
    sale: SaleName,
    page: ProductPage,
) -> Result<AdapterReply, Error> {
    Ok(match client.list_sale_products(sale.as_str(), page.from, page.limit + 1).await? {
        Some(products) => page.select(&products),
        None => AdapterReply::refusal(ReplyStatus::UnknownSale),
    })
}

pub(super) async fn sales(client: &Client) -> Result<AdapterReply, Error> {
    Ok(AdapterReply::success(ReplyStatus::Done).with("sales", to_list(&client.sales().await?)))
}

impl ProductPage {
    fn select(self, products: &[Product]) -> AdapterReply {
        let (page, later) = products.split_at(products.len().min(self.limit as usize));
        let reply = AdapterReply::success(ReplyStatus::Done).with("products", to_list(page));
        match later.first() {
            Some(next) => reply.with("next", next.id.0),
            None => reply,
        }
    }
}

impl ToReply for Sale {
    fn to_reply(&self) -> AdapterReply {
        let rate = |RateLimit { requests, period_ms, burst }| {
            let numbers = [("requests", requests), ("period_ms", period_ms), ("burst", burst)];
            ReplyValue::Object(numbers.map(|(name, number)| (name, number.into())).into())
        };
        let keys = self.keys.iter().map(|key| {
            let fingerprint = format!("{:016x}", key.fingerprint);
            ReplyValue::Object(vec![("key", key.id.into()), ("fingerprint", fingerprint.into())])
        });
        AdapterReply::success(ReplyStatus::Done)
            .with("sale", self.name.as_str())
            .with("opens_ms", self.settings.opens_ms)
            .with("closes_ms", self.settings.closes_ms)
            .with("requires_ticket", self.settings.requires_ticket)
            .with("user_rate", rate(self.settings.user_rate))
            .with("sale_rate", rate(self.settings.sale_rate))
            .with("product_count", self.products)
            .with("keys", keys.collect::<ReplyValue>())
            .with("time_ms", self.at.time_ms)
    }
}

fn to_list(rows: &[impl ToReply]) -> ReplyValue {
    rows.iter().map(|row| ReplyValue::Object(row.to_reply().fields)).collect()
}
