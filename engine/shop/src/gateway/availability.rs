//! Whether each article can be bought at all, and if not, why.
//!
//! Neither the words for the stock nor the answers of the line tell an article that is sold out
//! from one that has closed. So the gateway reads the products, and says "sold out" only about
//! those that have no units.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use sluice_client::{Line, LinePhase, ProductAvailability, ProductId, Selling};

use super::ShopGateway;
use crate::catalogue::Article;
use crate::settings::{SALE, ShopError};

const READ_INTERVAL: Duration = Duration::from_millis(500);

/// What the last read has shown about an article.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Availability {
    /// It has free or held units.
    OnSale,
    SoldOut,
    /// It has units, but has closed or is retired.
    Closed,
    /// It has units, and its own opening time has not come.
    NotOpen,
}

impl Availability {
    /// Before `start_ms`, when the drop opens, the page shows the stock of its articles.
    fn of(found: &ProductAvailability, start_ms: u64) -> Self {
        let Selling { phase, schedule, left, held, .. } = Selling::of(found);
        if left == Some(0) && held == 0 {
            return Self::SoldOut;
        }
        if phase.is_over() {
            return Self::Closed;
        }
        if schedule.has_opened(found.at.time_ms.max(start_ms)) {
            Self::OnSale
        } else {
            Self::NotOpen
        }
    }
}

/// Reads the products from Sluice. While it is down, the last results stay.
pub(super) async fn follow_products(gateway: Arc<ShopGateway>) {
    loop {
        if let Ok(found) = gateway.read_availability().await {
            *gateway.availability.write().unwrap_or_else(PoisonError::into_inner) = found;
        }
        tokio::time::sleep(READ_INTERVAL).await;
    }
}

impl ShopGateway {
    /// `None` until the gateway has read the article.
    pub(super) fn availability_of(&self, article: &Article) -> Option<Availability> {
        self.availability.read().unwrap_or_else(PoisonError::into_inner).get(&article.id).copied()
    }

    /// The phase that buyers see. The shoe is not sold out while a closed size has pairs.
    pub(super) fn phase_of(&self, line: &Line) -> LinePhase {
        let is_closed = |shoe| self.availability_of(shoe) == Some(Availability::Closed);
        match line.state.phase {
            LinePhase::NoStock if self.catalogue.shoes().any(is_closed) => LinePhase::Closed,
            phase => phase,
        }
    }

    async fn read_availability(&self) -> Result<BTreeMap<ProductId, Availability>, ShopError> {
        let sale = self.engine.sale(SALE).await?.ok_or("there is no drop")?;
        let ids = self.catalogue.0.iter().map(|article| article.id);
        let all = self.engine.availability(&Vec::from_iter(ids.clone().map(Into::into))).await?;
        let judge = |found: Option<ProductAvailability>| {
            found.map_or(Availability::Closed, |it| Availability::of(&it, sale.settings.opens_ms))
        };
        Ok(ids.zip(all.into_iter().map(judge)).collect())
    }
}
