//! The requests about many products at once, and the numbers of their names.

use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::request::ProductIdItem;
use sluice_protocol::response::ProductReply;
use sluice_protocol::stock::BuyerItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ProductId, ProductKey};
use zerocopy::IntoBytes;

use crate::call::{CallReply, CallRequest};
use crate::client::Client;
use crate::error::Error;
use crate::outcome::{Outcome, PutProductOutcome};
use crate::request::{ProductPut, StockChangeRequest, product_texts};
use crate::view::Product;

impl Client {
    /// Returns the number of a product, or `None` if no product has this name. A number is returned
    /// at once, whether its product exists or not.
    ///
    /// # Errors
    /// As [`Client::product`].
    pub async fn product_id(
        &self,
        product: impl Into<ProductKey>,
    ) -> Result<Option<ProductId>, Error> {
        Ok(self.number_of(&product.into()).await?.ok())
    }

    /// Like [`Client::product`], with its errors, for many products. The results are in the order
    /// of `products`.
    pub async fn find_products(
        &self,
        products: &[ProductKey],
    ) -> Result<Vec<Option<Product>>, Error> {
        Ok(self.read_products(products).await?.into_iter().map(Result::ok).collect())
    }

    /// Like [`Client::put_product_with`], for many products. The results are in the order of
    /// `puts`. All items share the deadline, so divide a long list into calls of some thousand.
    pub async fn put_products(&self, puts: &[ProductPut]) -> Vec<Result<PutProductOutcome, Error>> {
        self.decide_calls(puts.iter().map(|put| put.to_request()).collect()).await
    }

    /// Sends the items of `sluice product import-redis`.
    #[doc(hidden)]
    pub async fn import_buyers(&self, items: &[BuyerItem]) -> Vec<Result<Answer, Error>> {
        self.answer_each(RequestItems::ImportBuyers(items)).await
    }

    pub(crate) async fn change_stock<O: Outcome>(
        &self,
        mut request: StockChangeRequest,
    ) -> Result<O, Error> {
        request.check()?;
        if let Some(name) = request.name() {
            request.set_number(self.number_of(&name).await?);
        }
        match request.unknown {
            Some(answer) => O::from_answer(&answer).ok_or(Error::Unanswered),
            None => Ok(self.decide_change(&request).await?.0),
        }
    }

    /// Looks up the number of a product, and sends a request with it.
    pub(crate) async fn decide_for<O: Outcome>(
        &self,
        product: ProductKey,
        request: impl FnOnce(ProductId) -> CallRequest,
    ) -> Result<O, Error> {
        match self.number_of(&product).await? {
            Ok(id) => self.decide(request(id)).await,
            Err(unknown) => O::from_answer(&unknown).ok_or(Error::Unanswered),
        }
    }

    /// The number of a product, or the answer that its name is unknown.
    pub(crate) async fn number_of(
        &self,
        product: &ProductKey,
    ) -> Result<Result<ProductId, Answer>, Error> {
        match product.text() {
            None => Ok(Ok(product.id())),
            Some(_) => Ok(self.read_product(product).await?.map(|product| product.id)),
        }
    }

    pub(crate) async fn read_product(
        &self,
        product: &ProductKey,
    ) -> Result<Result<Product, Answer>, Error> {
        let item = [ProductIdItem::new(product.id())];
        let request = CallRequest::new(RequestItems::QueryProduct(&item), product_texts(product)?);
        let reply = self.send(request).await?;
        let row: &ProductReply = reply.rows().first().ok_or(Error::Unanswered)?;
        Ok(Product::from_reply(row, reply.texts(0)).ok_or(row.answer))
    }

    pub(crate) async fn read_products(
        &self,
        products: &[ProductKey],
    ) -> Result<Vec<Result<Product, Answer>>, Error> {
        let mut found = Vec::with_capacity(products.len());
        let collect = |reply: &CallReply| {
            let rows = reply.rows::<ProductReply>().iter().enumerate();
            found.extend(
                rows.map(|(nth, row)| Product::from_reply(row, reply.texts(nth)).ok_or(row.answer)),
            );
        };
        self.ask_about(Operation::QueryProduct, products, collect).await?;
        Ok(found)
    }

    /// Sends a query whose items are products, and passes the reply to each frame to `collect`.
    pub(crate) async fn ask_about(
        &self,
        kind: Operation,
        products: &[ProductKey],
        mut collect: impl FnMut(&CallReply),
    ) -> Result<(), Error> {
        let texts: Vec<TextFields<'_>> =
            products.iter().map(product_texts).collect::<Result<_, _>>()?;
        let indexes: Vec<usize> = (0..products.len()).collect();
        let encode = |index: usize, body: &mut Vec<u8>| {
            body.extend_from_slice(ProductIdItem::new(products[index].id()).as_bytes());
        };
        let mut rest = &indexes[..];
        while !rest.is_empty() {
            let (_, request) = self.next_frame(kind, &mut rest, &|index| texts[index], encode);
            collect(&self.send(request).await?);
        }
        Ok(())
    }
}
