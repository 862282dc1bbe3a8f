//! What the file of a drop asks for, with all its values checked.

use std::collections::BTreeMap;

use sluice_client::{
    GroupSettingsChange, LineSettings, ProductKey, ProductTerms, SaleChange, SaleName, TierTerms,
};

use crate::values::ShopZone;

/// A file that was read.
#[derive(Clone, Debug)]
pub struct WantedDrop {
    /// The name of the sale.
    pub sale: SaleName,
    /// The zone in which a plan shows its times.
    pub zone: ShopZone,
    pub(crate) settings: SaleChange,
    pub(crate) limit: u32,
    pub(crate) line: Option<LineSettings>,
    pub(crate) products: Vec<WantedProduct>,
    pub(crate) groups: Vec<WantedGroup>,
    /// What the reader of the stock file has to say.
    pub(crate) stock_notes: Vec<String>,
}

#[derive(Clone, Debug)]
pub(crate) struct WantedProduct {
    pub(crate) key: ProductKey,
    /// All units, with the held and the sold ones. 0 if it is unlimited.
    pub(crate) stock: u64,
    pub(crate) terms: ProductTerms,
    pub(crate) late_confirms: bool,
    pub(crate) tiers: BTreeMap<u8, TierTerms>,
    pub(crate) draws: Vec<(ProductKey, u32)>,
}

/// Connectors and other drops share a group, so only the settings that the file names change.
#[derive(Clone, Debug)]
pub(crate) struct WantedGroup {
    pub(crate) name: String,
    pub(crate) is_pool: bool,
    pub(crate) change: GroupSettingsChange,
}
