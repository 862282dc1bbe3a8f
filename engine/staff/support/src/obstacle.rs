//! Why an exchange or an order by staff has got no units, and what helps.

use sluice_client::outcome::Itemised;
use sluice_client::{Client, ReplaceOutcome};
use sluice_protocol::deal::Binding;

/// What stands in the way of the new order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OrderObstacle {
    /// A time, a ticket, a quota or a limit. An exchange by staff passes them.
    Rules,
    /// Staff cannot pass this either.
    Units(Binding),
}

impl OrderObstacle {
    /// `None` if the result has another cause, or the product cannot be read.
    pub async fn read(client: &Client, result: &Itemised<ReplaceOutcome>) -> Option<Self> {
        let failed = result.failed_items.first()?;
        // Only the answer to staff says what binds.
        if let Some(binds) = failed.binds {
            return Some(Self::Units(binds));
        }
        let offered = match failed.outcome {
            ReplaceOutcome::Insufficient { .. } => Some(failed.free?),
            ReplaceOutcome::BadTicket { .. }
            | ReplaceOutcome::Closed { .. }
            | ReplaceOutcome::LimitReached { .. }
            | ReplaceOutcome::NotOpen { .. } => None,
            _ => return None,
        };
        let key = failed.drawn_product.as_ref().unwrap_or(&failed.product);
        let product = client.product(key).await.ok()?.filter(|it| !it.retired)?;
        if product.is_capacity {
            return offered.map(|_| Self::Units(Binding::Capacity));
        }
        let has_more = product.terms.unlimited || product.free > offered.unwrap_or(0);
        Some(if has_more { Self::Rules } else { Self::Units(Binding::Stock) })
    }

    /// Its cause. The caller adds how staff pass the [rules](Self::Rules).
    pub fn sentences(self) -> &'static str {
        match self {
            Self::Rules => {
                "The product is in stock, but its times, its waiting room, a quota or a limit keep \
                 it from this customer."
            }
            Self::Units(Binding::Capacity) => {
                "The product's capacity has no place for this order. Raise the capacity. If it has \
                 a quota, only the orders of its drop get places, and no order by staff."
            }
            Self::Units(Binding::Kept) => {
                "A drop keeps the free units back. Lower its quota, or record a delivery."
            }
            Self::Units(Binding::SetAside) => {
                "The free units are set aside for members, or promised to buyers in the waiting \
                 room. Try again later, or record a delivery."
            }
            Self::Units(_) => "The stock has too few free units. Record a delivery first.",
        }
    }
}
