//! What a read of a drop returns. Each page has the position of the next one, if there is one.

use std::collections::BTreeMap;
use std::ops::AddAssign;

use super::calendar::RoundTimes;
use super::packed::Packed;
use super::terms::{DropTerms, OfferTerms};
use crate::line::LineReply;
use crate::sale::SaleName;
use crate::text::DropRound;
use crate::{ProductId, ProductKey, UserId, packed};

packed! {
    /// Staff have stopped a sale or a drop.
    pub struct SalePause {
        pub since_ms: u64,
        /// For buyers. It can be empty.
        pub message: String,
    }

    /// Units in the orders of a drop.
    #[derive(Copy, Default)]
    pub struct DropUnits {
        pub held: u64,
        /// Without those that have come back.
        pub sold: u64,
        pub returned: u64,
    }

    /// What a round has sold. Both kinds of units count towards the quota of their product.
    #[derive(Copy, Default)]
    pub struct DropResults {
        pub ordered: DropUnits,
        /// The components of the ordered units.
        pub drawn: DropUnits,
    }

    /// One round.
    pub struct RoundView {
        pub round: DropRound,
        /// The start of its presale, or else of the round.
        pub begins_ms: u64,
        pub opens_ms: u64,
        pub closes_ms: u64,
        /// The sums of all products.
        pub results: DropResults,
        /// The line of each draw, the oldest first. A status leaves them out.
        pub draws: Vec<LineReply>,
    }

    /// The state of a drop. Any other sale has only a name, an id and a pause.
    pub struct DropStatus {
        pub name: SaleName,
        pub id: u64,
        pub pause: Option<SalePause>,
        /// It grows with each change of the terms or the offers. 0 if the sale is no drop.
        pub revision: u64,
        pub terms: Option<DropTerms>,
        pub called_off_ms: Option<u64>,
        /// The round that runs, or else the next one, or else the last one.
        pub round: Option<RoundView>,
        /// The round after that one.
        pub following: Option<RoundTimes>,
        pub trial: Option<RoundView>,
        /// Who can buy in the trial. If there is nobody, everybody can.
        pub testers: Vec<UserId>,
        /// Whether a restore has lost its secret. It has no draws until its next change.
        pub lacks_secret: bool,
    }

    /// A product that a drop offers, or has sold.
    pub struct DropProduct {
        pub product: ProductKey,
        pub id: ProductId,
        pub offer: Option<OfferTerms>,
        pub results: DropResults,
        /// All units that exist, with the held and the sold ones. `None` if it is unlimited.
        pub stock: Option<u64>,
        /// Those that no order has.
        pub free: u64,
        pub contains: Vec<(ProductKey, u32)>,
        pub is_capacity: bool,
    }

    pub struct ProductPage {
        pub products: Vec<DropProduct>,
        pub next: Option<u64>,
    }

    /// A round that has ended without orders and without joins is not listed.
    pub struct RoundPage {
        pub rounds: Vec<RoundView>,
        pub next: Option<u64>,
    }

    #[derive(Default)]
    pub struct TitlePage {
        /// It grows with each change of a title.
        pub version: u64,
        pub titles: Vec<(ProductKey, String)>,
        pub next: Option<u64>,
    }

    /// How many different users the leader has refused. These are estimates, within about 3 %.
    #[derive(Default)]
    pub struct RefusedBuyers {
        /// Refusals before this time can be missing.
        pub complete_from_ms: u64,
        pub all: u64,
        /// By the byte of the status. `Insufficient` counts as `SoldOut`.
        pub by_status: BTreeMap<u8, u64>,
    }

    pub struct DoorCensus {
        /// For each door of the sale's room, the bits of what it can check.
        pub abilities: Vec<u8>,
        /// Whether any door runs, also for another room.
        pub has_doors: bool,
    }

    pub struct MemoPage {
        pub bytes: Vec<u8>,
        pub next: Option<u64>,
    }
}

impl DropResults {
    #[inline]
    pub fn held(&self) -> u64 {
        self.ordered.held.saturating_add(self.drawn.held)
    }

    #[inline]
    pub fn sold(&self) -> u64 {
        self.ordered.sold.saturating_add(self.drawn.sold)
    }
}

impl AddAssign for DropResults {
    fn add_assign(&mut self, other: Self) {
        for (own, other) in [(&mut self.ordered, other.ordered), (&mut self.drawn, other.drawn)] {
            own.held = own.held.saturating_add(other.held);
            own.sold = own.sold.saturating_add(other.sold);
            own.returned = own.returned.saturating_add(other.returned);
        }
    }
}
