//! The requests about whole orders, returns and draws.
//! `docs/reference/checkout.md` has their rules.

use sluice_protocol::basket::{DrawsItem, line_id};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::request::{ProductIdItem, ReservationIdItem};
use sluice_protocol::response::ProductReply;
use sluice_protocol::text::TextFields;
use sluice_protocol::{ProductKey, ReservationKey, ReservationState};
use tokio::time::Instant;

use crate::client::Client;
use crate::error::Error;
use crate::outcome::{DrawsOutcome, FailedItem, Itemised, Outcome, ReturnOutcome};
use crate::request::{IdempotentRequest, Return};
use crate::view::{NamedReservation, Product, WholeOrder};

impl Client {
    /// Returns all items of an order as they were at one log index, even while it is being changed.
    /// The id of an item stands for its order. `None` unless the id has held units.
    ///
    /// # Errors
    /// As [`Client::reservation`].
    pub async fn whole_order(
        &self,
        id: impl Into<ReservationKey>,
    ) -> Result<Option<WholeOrder>, Error> {
        match self.order(id).await? {
            Some(item) => self.order_of(item).await,
            None => Ok(None),
        }
    }

    /// Like [`Client::whole_order`], with its errors, for an item that you have read.
    pub async fn order_of(&self, mut item: NamedReservation) -> Result<Option<WholeOrder>, Error> {
        use ReservationState::{Cancelled, Confirmed, Expired, Held};
        let deadline = Instant::now() + self.deadline();
        while matches!(item.state, Held | Confirmed | Cancelled | Expired) {
            let Some(part) = item.texts.order() else { return Ok(WholeOrder::new(vec![item])) };
            // A server reads a frame at one index, and the id of the order finds the last version.
            let mut ids = vec![ReservationIdItem::new(part.id.id())];
            for line in 2..=part.lines {
                ids.push(ReservationIdItem::new(line_id(part.id.id(), part.version, line)));
            }
            let query = RequestItems::QueryReservation(&ids);
            let items = self.read_named(query, NamedReservation::from_reply).await?;
            let order = items.and_then(WholeOrder::new).filter(|it| it.version == part.version);
            if order.is_some() {
                return Ok(order);
            }
            if Instant::now() >= deadline {
                return Err(Error::Unanswered);
            }
            let Some(newer) = self.order(part.id).await? else { break };
            item = newer;
        }
        Ok(None)
    }

    /// Takes sold units back: all items of the return, or none. It needs the role `returns`.
    ///
    /// # Errors
    /// As [`Client::restock_with`], for the id of the return.
    pub async fn return_units(&self, request: &Return) -> Result<Itemised<ReturnOutcome>, Error> {
        request.check()?;
        self.decide_items(request, &request.items).await
    }

    /// Lets each unit of a product also take these units of up to 8 others, such as a place in a
    /// hall or the parts of a bundle. The list replaces the earlier one.
    ///
    /// # Errors
    /// As [`Client::put_product`].
    pub async fn set_draws(
        &self,
        product: impl Into<ProductKey>,
        draws: &[(ProductKey, u32)],
    ) -> Result<DrawsOutcome, Error> {
        let mut keys: Vec<ProductKey> = vec![product.into()];
        keys.extend(draws.iter().map(|(source, _)| source.clone()));
        let found: Result<Vec<_>, _> = self.read_products(&keys).await?.into_iter().collect();
        let found = match found {
            Ok(found) => found,
            Err(unknown) => return DrawsOutcome::from_answer(&unknown).ok_or(Error::Unanswered),
        };
        let sources: Vec<_> =
            found[1..].iter().zip(draws).map(|(source, (_, units))| (source.id, *units)).collect();
        let Some(item) = DrawsItem::new(found[0].id, &sources) else {
            let got = draws.len().to_string();
            return Err(Error::InvalidSetting {
                setting: "draws",
                got,
                allowed: "0 to 8 products",
            });
        };
        self.decide(RequestItems::SetDraws(&item)).await
    }

    /// Returns the products on which a product draws, each with the units that it takes. `None` if
    /// the product does not exist.
    ///
    /// # Errors
    /// As [`Client::product`].
    pub async fn draws(
        &self,
        product: impl Into<ProductKey>,
    ) -> Result<Option<Vec<(Product, u32)>>, Error> {
        let Some(item) = self.product_id(product).await?.map(ProductIdItem::new) else {
            return Ok(None);
        };
        self.read_named(RequestItems::ListDraws(&item), decode_draw).await
    }

    /// The product at this position among the draws of another, for
    /// [`OutcomeDetails::refusing_draw`](crate::OutcomeDetails::refusing_draw). The client reads
    /// each list at most once a second. `None` if this read has failed.
    pub async fn drawn_product(&self, product: &ProductKey, position: usize) -> Option<ProductKey> {
        let read = async {
            let draws = self.draws(product).await.ok().flatten().unwrap_or_default();
            draws.iter().map(|(source, _)| source.key()).collect()
        };
        self.draw_names().get(product, position, read).await
    }

    /// Reads the name of each drawn product for which an item has failed.
    pub(crate) async fn name_drawn_products<O>(&self, items: &mut [FailedItem<O>]) {
        for failed in items {
            if let Some(position) = failed.refusing_draw {
                failed.drawn_product =
                    Box::pin(self.drawn_product(&failed.product, position)).await;
            }
        }
    }

    pub(crate) async fn decide_items<O: Outcome>(
        &self,
        request: &impl IdempotentRequest,
        items: &[(ProductKey, u32)],
    ) -> Result<Itemised<O>, Error> {
        let (outcome, reply) = self.decide_change(request).await?;
        let items = items.iter().map(|(product, quantity)| (product, *quantity));
        Ok(Itemised::new(outcome, request.id(), items, reply.rows()))
    }
}

/// In this list, the number beside a product is the drawn units. It draws on none itself.
fn decode_draw(row: &ProductReply, texts: TextFields<'_>) -> Option<(Product, u32)> {
    Some((Product { draws: 0, ..Product::from_reply(row, texts)? }, row.answer.draws()))
}
