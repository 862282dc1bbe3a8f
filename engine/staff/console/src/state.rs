//! The state that a page shows for a drop, a slot or a product. The client's [`DropPhase`] decides
//! whether it is on sale, paused or over.

use schemars::JsonSchema;
use serde::Serialize;
use sluice_client::DropPhase;

#[derive(Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ShownState {
    Unscheduled,
    Scheduled,
    Presale,
    Open,
    Paused,
    Ended,
    CalledOff,
    // Only a product has the others.
    OffSale,
    InCarts,
    QuotaTaken,
    Kept,
    SoldOut,
    NoStock,
    Capacity,
    Retired,
}

impl From<DropPhase> for ShownState {
    fn from(phase: DropPhase) -> Self {
        match phase {
            DropPhase::Scheduled => Self::Scheduled,
            DropPhase::Presale => Self::Presale,
            DropPhase::Open => Self::Open,
            DropPhase::Paused => Self::Paused,
            DropPhase::Closed => Self::Ended,
            DropPhase::CalledOff => Self::CalledOff,
            _ => Self::Unscheduled,
        }
    }
}
