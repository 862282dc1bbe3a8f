//! What a report says about single items.

use super::{NumberOrText, ReportStatus};
use crate::DropRound;

/// Why one item of a cart or of a return was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "json", derive(serde::Serialize, schemars::JsonSchema))]
pub struct ItemReport {
    /// The number of the item in the request, from 1.
    pub item: u16,
    /// The name or the number of its product.
    pub product: NumberOrText,
    /// The reason.
    pub status: ReportStatus,
    /// The units of the product that the user may take, unless it is unlimited or unknown.
    #[cfg_attr(feature = "json", serde(skip_serializing_if = "Option::is_none"))]
    pub free: Option<u64>,
    /// The most units for one user.
    #[cfg_attr(feature = "json", serde(skip_serializing_if = "Option::is_none"))]
    pub limit: Option<u64>,
    /// The sold units that can still come back.
    #[cfg_attr(feature = "json", serde(skip_serializing_if = "Option::is_none"))]
    pub returnable: Option<u64>,
    /// The product that lacks the units or has the limit, if this item draws on it.
    #[cfg_attr(feature = "json", serde(skip_serializing_if = "Option::is_none"))]
    pub drawn_product: Option<NumberOrText>,
    /// What has too few units for a purchase, such as `stock`, `quota` or `kept`.
    #[cfg_attr(feature = "json", serde(skip_serializing_if = "Option::is_none"))]
    pub binds: Option<&'static str>,
    /// Whether the item has asked for the deal.
    #[cfg_attr(feature = "json", serde(skip))]
    pub asks_deal: bool,
}

/// One item of a purchase.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "json", derive(serde::Serialize, schemars::JsonSchema))]
pub struct CartItemReport {
    /// The name or the number of its product.
    pub product: NumberOrText,
    /// Its units.
    pub quantity: u32,
    /// The drop whose deal it has.
    #[cfg_attr(feature = "json", serde(skip_serializing_if = "Option::is_none"))]
    pub drop: Option<String>,
    /// The regular start of its time slot, or the start of its trial.
    #[cfg_attr(feature = "json", serde(skip_serializing_if = "Option::is_none"))]
    pub slot_ms: Option<u64>,
    /// Whether staff have only tried the drop.
    #[cfg_attr(feature = "json", serde(skip_serializing_if = "Option::is_none"))]
    pub trial: Option<bool>,
}

impl CartItemReport {
    /// An item without a round has the product's own terms.
    pub fn new(product: NumberOrText, quantity: u32, round: Option<DropRound>) -> Self {
        Self {
            product,
            quantity,
            drop: round.map(|round| round.drop.to_string()),
            slot_ms: round.map(|round| round.slot_ms).filter(|slot_ms| *slot_ms != 0),
            trial: round.map(|round| round.is_trial),
        }
    }
}
