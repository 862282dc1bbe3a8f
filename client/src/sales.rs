//! The requests of a [`Client`] about sales, their products and keys, and the tiers of products.
//! All of them can be repeated safely. A sale is a drop, or was stored by an earlier release.

use sluice_protocol::limits::SALES_PAGE_MAX;
use sluice_protocol::line::SignedReply;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::request::ProductIdItem;
use sluice_protocol::sale::{
    PutSaleItem, SaleChange, SaleKeyItem, SaleName, SalePageItem, SaleProductItem,
};
use sluice_protocol::ticket::{KeySecret, SignTicketItem, Ticket, TicketClaims};
use sluice_protocol::{ProductId, ProductKey, Status};

use crate::client::Client;
use crate::error::Error;
use crate::outcome::{SaleOutcome, SaleProductOutcome};
use crate::view::{Product, Sale, Tier};

impl Client {
    /// Lets the leader sign a ticket. `None` if the sale has a line, or lacks the key. Nodes use
    /// it. Applications use a [`TicketIssuer`](crate::TicketIssuer), which needs no request.
    #[doc(hidden)]
    pub async fn sign_ticket(
        &self,
        key_id: u32,
        claims: &TicketClaims,
    ) -> Result<Option<Ticket>, Error> {
        let item = SignTicketItem::new(key_id, claims);
        let reply = self.send(RequestItems::SignTicket(&[item])).await?;
        let reply: &SignedReply = reply.rows().first().ok_or(Error::Unanswered)?;
        Ok((reply.answer.status() == Some(Status::Done)).then(|| reply.ticket()))
    }

    /// Changes a part of the settings of an existing sale. The other settings stay unchanged.
    ///
    /// # Errors
    /// After [`Error::Unanswered`] the reply was lost: repeat the call. After any other error
    /// nothing was done. [`Error::InvalidSetting`] if the name is invalid. A name has 1 to 32
    /// characters of a–z, 0–9, `-`, `_` and `.`.
    pub async fn put_sale(&self, name: &str, change: SaleChange) -> Result<SaleOutcome, Error> {
        self.decide(RequestItems::PutSale(&PutSaleItem::new(parse_sale_name(name)?, change))).await
    }

    /// Opens a sale now, even if it has closed. A closing time in the future stays.
    ///
    /// # Errors
    /// As [`Client::put_sale`].
    pub async fn open_sale(&self, name: &str) -> Result<SaleOutcome, Error> {
        self.decide(RequestItems::OpenSale(&parse_sale_name(name)?)).await
    }

    /// Closes a sale now. Its holds can still be paid and released.
    ///
    /// # Errors
    /// As [`Client::put_sale`].
    pub async fn close_sale(&self, name: &str) -> Result<SaleOutcome, Error> {
        self.decide(RequestItems::CloseSale(&parse_sale_name(name)?)).await
    }

    /// Removes a sale with its keys. All its products must be retired. If the client repeats the
    /// request after a lost reply, the outcome is [`SaleOutcome::UnknownSale`].
    ///
    /// # Errors
    /// As [`Client::put_sale`].
    pub async fn remove_sale(&self, name: &str) -> Result<SaleOutcome, Error> {
        self.decide(RequestItems::RemoveSale(&parse_sale_name(name)?)).await
    }

    /// Adds a ticket key to a sale. The other keys stay valid. Only TLS encrypts the secret on its
    /// way, and the servers store it in their logs and snapshots.
    ///
    /// # Errors
    /// As [`Client::put_sale`].
    pub async fn add_sale_key(
        &self,
        name: &str,
        key_id: u32,
        secret: &KeySecret,
    ) -> Result<SaleOutcome, Error> {
        let item = SaleKeyItem::new(parse_sale_name(name)?, key_id, *secret);
        self.decide(RequestItems::AddSaleKey(&item)).await
    }

    /// Removes a ticket key from a sale. The servers then refuse the tickets that it has signed.
    ///
    /// # Errors
    /// As [`Client::put_sale`].
    pub async fn remove_sale_key(&self, name: &str, key_id: u32) -> Result<SaleOutcome, Error> {
        let item = SaleKeyItem::without_secret(parse_sale_name(name)?, key_id);
        self.decide(RequestItems::RemoveSaleKey(&item)).await
    }

    /// Removes products from a sale. From then on only their own terms apply, so they may be open
    /// to all users at once. The results are in the order of `products`.
    ///
    /// # Errors
    /// Each result has the errors of [`Client::put_sale`].
    pub async fn remove_sale_products(
        &self,
        name: &str,
        products: &[ProductId],
    ) -> Vec<Result<SaleProductOutcome, Error>> {
        let items: Vec<_> = match parse_sale_name(name) {
            Ok(name) => products.iter().map(|id| SaleProductItem::new(name, *id)).collect(),
            Err(error) => return vec![Err(error); products.len()],
        };
        self.decide_each(RequestItems::RemoveSaleProduct(&items)).await
    }

    /// Returns a sale, or `None` if it does not exist.
    ///
    /// # Errors
    /// The name is invalid, or no answer arrived in time. You can repeat the call, because it
    /// changes nothing.
    pub async fn sale(&self, name: &str) -> Result<Option<Sale>, Error> {
        let name = parse_sale_name(name)?;
        Ok(self.list_sales(name, 1).await?.pop().filter(|sale| sale.name == name))
    }

    /// Returns all sales, sorted by name. The client reads them page by page, and the pages may
    /// describe different moments.
    ///
    /// # Errors
    /// No answer arrived in time. You can repeat the call, because it changes nothing.
    pub async fn sales(&self) -> Result<Vec<Sale>, Error> {
        let mut sales: Vec<Sale> = Vec::new();
        loop {
            // A page starts with the last sale of the page before it.
            let last = sales.last().map_or(SaleName::NONE, |sale| sale.name);
            let page = self.list_sales(last, SALES_PAGE_MAX as u32).await?;
            let is_last_page = page.len() < SALES_PAGE_MAX;
            sales.extend(page.into_iter().filter(|sale| sale.name > last));
            if is_last_page {
                return Ok(sales);
            }
        }
    }

    /// Returns the products of a sale, sorted by id. `None` if the sale does not exist. The client
    /// reads them page by page, and the pages may describe different moments.
    ///
    /// # Errors
    /// As [`Client::sale`].
    pub async fn sale_products(&self, name: &str) -> Result<Option<Vec<Product>>, Error> {
        let mut products = Vec::new();
        let mut next = Some(ProductId(0));
        while let Some(first) = next {
            let Some(page) = self.list_sale_products(name, first, Self::PAGE_MAX).await? else {
                return Ok(None);
            };
            let last_of_full_page = page.get(Self::PAGE_MAX as usize - 1);
            next = last_of_full_page.and_then(|last| last.id.0.checked_add(1)).map(ProductId);
            products.extend(page);
        }
        Ok(Some(products))
    }

    /// Returns one page of the products of a sale, as [`Client::list_products`] does for all
    /// products. `None` if the sale does not exist.
    ///
    /// # Errors
    /// `limit` is out of range, or as [`Client::sale`].
    pub async fn list_sale_products(
        &self,
        name: &str,
        from: ProductId,
        limit: u32,
    ) -> Result<Option<Vec<Product>>, Error> {
        Self::check_page_limit(limit)?;
        let item = SalePageItem::new(parse_sale_name(name)?, from, limit);
        self.read_named(RequestItems::ListSaleProducts(&item), Product::from_reply).await
    }

    /// Returns the tiers of a product, sorted by number. `None` if the product does not exist. A
    /// removed tier stays in the list while units that were set aside for it are held or sold.
    ///
    /// # Errors
    /// No answer arrived in time. You can repeat the call, because it changes nothing.
    pub async fn tiers(&self, product: impl Into<ProductKey>) -> Result<Option<Vec<Tier>>, Error> {
        let Some(item) = self.product_id(product).await?.map(ProductIdItem::new) else {
            return Ok(None);
        };
        self.read(RequestItems::ListTiers(&item), Tier::from_reply).await
    }

    async fn list_sales(&self, first: SaleName, limit: u32) -> Result<Vec<Sale>, Error> {
        let item = SalePageItem::new(first, ProductId(0), limit);
        self.read(RequestItems::ListSales(&item), Sale::from_reply).await?.ok_or(Error::Unanswered)
    }
}

/// Checks the name of a sale.
pub(crate) fn parse_sale_name(name: &str) -> Result<SaleName, Error> {
    SaleName::new(name).ok_or_else(|| Error::InvalidSetting {
        setting: "name of a drop",
        got: format!("{name:?}"),
        allowed: "1 to 32 characters: a-z, 0-9, '-', '_' and '.'",
    })
}
