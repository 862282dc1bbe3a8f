//! How a buyer gets a ticket for a product, and what to tell one who was refused for it. The reads
//! are cached, so the work of the engine does not grow with the refusals. This module is internal.

use std::slice;
use std::time::Duration;

use sluice_protocol::report::{NumberOrText, Report, ReportStatus, refusal};
use sluice_protocol::schedule::NOT_SCHEDULED;

use crate::drop_calls::DropCalls;
use crate::outcome::buyer_message::{for_buyer, needs_new_ticket, ticket_sentence};
use crate::read_cache::ReadCache;
use crate::{Client, Error, ProductAvailability, ProductKey, SaleName};

/// The room can help even then, with an early place or a presale.
const BEFORE_OPENING: &str =
    "The public sale has not started yet. To take part, please go to the waiting room.";

/// What a new order of a product must pass.
#[derive(Clone, Copy, Debug, Default)]
pub struct SaleEntrance {
    pub needs_ticket: bool,
    /// The drop or the sale, if its waiting room is on and the product has not closed.
    pub room: Option<SaleName>,
    /// The length of a turn, if this room gives turns.
    pub turn_ms: Option<u32>,
}

#[derive(Debug)]
pub struct EntranceCache {
    sales: ReadCache<SaleEntrance>,
    products: ReadCache<Option<ProductAvailability>, ProductKey>,
}

impl EntranceCache {
    pub fn new(age_max: Duration) -> Self {
        Self { sales: ReadCache::new(age_max), products: ReadCache::new(age_max) }
    }

    pub async fn get(
        &self,
        client: &Client,
        product: &ProductAvailability,
    ) -> Result<SaleEntrance, Error> {
        match product.sale.filter(|_| !product.schedule().has_closed(product.at.time_ms)) {
            Some(name) => {
                if let Some(deal) = product.deal.filter(|deal| deal.round.drop == name) {
                    let room = deal.has_room.then_some(name);
                    return Ok(SaleEntrance {
                        needs_ticket: deal.needs_ticket,
                        room,
                        turn_ms: deal.turn_ms,
                    });
                }
                let read = async { Box::pin(read_entrance(client, name)).await };
                self.sales.get(name, |_| false, read).await
            }
            None => Ok(SaleEntrance::default()),
        }
    }

    /// Completes the report of a purchase that was refused for its ticket. The ledger checks the
    /// ticket before the closing time, but nobody must wait for a drop that has ended. If a read
    /// fails, the report stays as it is.
    pub async fn explain(&self, client: &Client, mut report: Report) -> Report {
        let (ReportStatus::BadTicket, Some(at)) = (report.status, report.at) else { return report };
        let mut offers = Vec::new();
        for item in report.failed_items.iter_mut().flatten() {
            if item.status != ReportStatus::BadTicket {
                continue;
            }
            let Some(offer) = self.offer(client, &item.product).await else { break };
            let offer = if item.asks_deal { with_terms_of_deal(offer) } else { offer };
            if offer.schedule().has_closed(at.time_ms.max(offer.at.time_ms)) {
                item.status = ReportStatus::Closed;
            }
            offers.push((offer, item.status));
        }
        let Some((first, status)) = offers.first() else { return report };
        if *status == ReportStatus::Closed {
            let closed = refusal(*status).closed_ms(first.closes_ms).at(at);
            return for_buyer(Report { failed_items: report.failed_items, ..closed });
        }
        let Ok(SaleEntrance { room: Some(room), .. }) = self.get(client, first).await else {
            return report;
        };
        // The usual detail is advice for a shop that claims its tickets itself.
        report.detail = None;
        report.message = Some(ticket_sentence(&report, true).to_owned());
        if !needs_new_ticket(&report) {
            return report;
        }
        if !first.is_paused && !first.schedule().has_opened(at.time_ms.max(first.at.time_ms)) {
            report.message = Some(BEFORE_OPENING.to_owned());
        }
        report.room(room.as_str()).wait_path(format!("/_sluice/rooms/{room}/wait"))
    }

    async fn offer(&self, client: &Client, product: &NumberOrText) -> Option<ProductAvailability> {
        let product: ProductKey = match product {
            NumberOrText::Number(number) => (*number).into(),
            NumberOrText::Text(name) => name.as_str().into(),
        };
        let read =
            async { Ok(client.availability(slice::from_ref(&product)).await?.pop().flatten()) };
        self.products.get(product.clone(), |_| false, read).await.ok()?
    }
}

/// Replaces the sale and the times with those that an item meets which asks for the deal.
fn with_terms_of_deal(mut product: ProductAvailability) -> ProductAvailability {
    match product.deal {
        Some(deal) => {
            product.sale = Some(deal.round.drop);
            product.opens_ms = deal.opens_ms.unwrap_or(NOT_SCHEDULED);
            product.closes_ms = deal.closes_ms.unwrap_or(0);
            product.is_paused = deal.is_paused;
        }
        None if product.is_drop => {}
        None => product.closes_ms = product.at.time_ms,
    }
    product
}

async fn read_entrance(client: &Client, name: SaleName) -> Result<SaleEntrance, Error> {
    if !client.sale(name.as_str()).await?.is_some_and(|sale| sale.settings.requires_ticket) {
        return Ok(SaleEntrance::default());
    }
    let status = DropCalls { client, name }.status().await?;
    let turn_ms = match status.and_then(|(status, _)| status.terms) {
        Some(drop) => drop.room.map(|room| room.added.turn_ms),
        None => client.line(name.as_str()).await?.map(|_| 0),
    };
    Ok(SaleEntrance {
        needs_ticket: true,
        room: turn_ms.map(|_| name),
        turn_ms: turn_ms.filter(|ms| *ms > 0),
    })
}
