//! What a page shows about a product.

use std::slice;
use std::time::Duration;

use sluice_protocol::limits::STOCK_MAX;

use super::{RefusalReason, Shop, ShopRefusal};
use crate::entrances::EntranceCache;
use crate::outcome::buyer_message::{CLOSED, NOT_OPEN, PAUSED, UNKNOWN_PRODUCT, shortage_sentence};
use crate::read_cache::ReadCache;
use crate::{DealOffer, DropPhase, Error, ProductAvailability, ProductKey, Selling};

/// How long the settings of a sale are reused. So a call in a rush costs one request.
const AGE_MAX: Duration = Duration::from_millis(250);

/// The result of [`Shop::offer`]. Times are in milliseconds since 1970.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum OfferResult {
    /// A user without a tier can buy it now.
    #[non_exhaustive]
    OnSale {
        /// The units that are free, unless nothing limits them.
        units: Option<u64>,
        /// The most units for one user.
        limit: Option<u32>,
        /// When the sale closes.
        closes_ms: Option<u64>,
        /// Whether a cart needs a ticket, such as that of a waiting room.
        needs_ticket: bool,
        /// The drop, if it sells through a waiting room.
        room: Option<String>,
        /// How long a turn lasts, if this room gives turns.
        turn_ms: Option<u32>,
        /// What an item meets that asks for the deal, if one runs or is still to come.
        deal: Option<DealOffer>,
    },
    /// Such a user cannot.
    #[non_exhaustive]
    NotOnSale {
        /// `NotOpen`, `Paused`, `Closed`, `SoldOut`, `AllHeld` or `UnknownProduct`.
        reason: RefusalReason,
        /// A sentence for the buyer.
        message: String,
        /// When the sale opens, if that is known.
        opens_ms: Option<u64>,
        /// The drop, if it sells through a waiting room.
        room: Option<String>,
        /// What an item meets that asks for the deal, if one runs or is still to come.
        deal: Option<DealOffer>,
    },
}

#[derive(Debug)]
pub(super) struct OfferCache {
    pub(super) entrances: EntranceCache,
    pause_messages: ReadCache<Option<String>, ProductKey>,
}

impl Default for OfferCache {
    fn default() -> Self {
        Self { entrances: EntranceCache::new(AGE_MAX), pause_messages: ReadCache::new(AGE_MAX) }
    }
}

impl Shop {
    /// Says what a page shows about a product. It is for display: only [`Shop::hold`] decides.
    pub async fn offer(&self, product: impl Into<ProductKey>) -> Result<OfferResult, Error> {
        let product = product.into();
        let found = self.availability(&product).await?;
        let entrance = self.cache.entrances.get(&self.client, &found.unwrap_or_default()).await?;
        let room = entrance.room.map(|name| name.to_string());
        let deal = found.and_then(|found| found.deal);
        let not_on_sale = |reason, message: &str, opens_ms| {
            Ok(OfferResult::NotOnSale {
                reason,
                message: message.to_owned(),
                opens_ms,
                room: room.clone(),
                deal,
            })
        };
        let Some(found) = found else {
            return not_on_sale(RefusalReason::UnknownProduct, UNKNOWN_PRODUCT, None);
        };
        let Selling { phase, schedule, limit, .. } = Selling::of(&found);
        match phase {
            DropPhase::Open => {}
            DropPhase::Closed => return not_on_sale(RefusalReason::Closed, CLOSED, None),
            DropPhase::Paused => {
                let message = Box::pin(self.pause_message(&product)).await;
                let message = message.as_deref().unwrap_or(PAUSED);
                return not_on_sale(RefusalReason::Paused, message, None);
            }
            _ => {
                return not_on_sale(RefusalReason::NotOpen, NOT_OPEN, schedule.opening().time_ms());
            }
        }
        if found.for_public == 0 {
            let kept = found.held + found.available;
            let reason = if kept > 0 { RefusalReason::AllHeld } else { RefusalReason::SoldOut };
            return not_on_sale(reason, &shortage_sentence(None, 0, kept), None);
        }
        Ok(OfferResult::OnSale {
            units: Some(found.for_public).filter(|units| *units < STOCK_MAX),
            limit,
            closes_ms: schedule.closing_ms(),
            needs_ticket: entrance.needs_ticket,
            room,
            turn_ms: entrance.turn_ms,
            deal,
        })
    }

    /// Replaces the message with what staff have said, if anything.
    pub(super) async fn explain_pause(&self, refusal: &mut ShopRefusal) {
        if let Some(item) = refusal.items.iter().find(|item| item.reason == RefusalReason::NotOpen)
            && let Some(message) = self.pause_message(&item.product).await
        {
            refusal.message = message;
        }
    }

    async fn availability(
        &self,
        product: &ProductKey,
    ) -> Result<Option<ProductAvailability>, Error> {
        Ok(self.client.availability(slice::from_ref(product)).await?.pop().flatten())
    }

    /// A failed read must not hide the pause.
    async fn pause_message(&self, product: &ProductKey) -> Option<String> {
        let read = async {
            let found = self.availability(product).await?.unwrap_or_default();
            let sale =
                if found.is_paused { found.sale } else { found.deal.map(|it| it.round.drop) };
            let Some(sale) = sale else { return Ok(None) };
            Ok(self.client.drop_state(sale.as_str()).await?.and_then(|state| state.pause_message))
        };
        self.cache.pause_messages.get(product.clone(), |_| false, read).await.ok()?
    }
}
