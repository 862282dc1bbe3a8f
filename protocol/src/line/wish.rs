//! A *wish*: a claim that names its products. It needs version 2 of the protocol.

use zerocopy::FromZeros;
use zerocopy::little_endian::{U32, U64};

use super::place::{ClaimItem, WaitStage};
use crate::limits::{QUANTITY_MAX, WISH_ITEMS_MAX};
use crate::request::RequestItem;
use crate::response::LedgerPosition;
use crate::status::byte_enum;
use crate::wire_type::layouts;
use crate::{Answer, ProductId, RefusedField};

byte_enum! {
    /// Why a line cannot promise the units that a user wants.
    #[non_exhaustive]
    WishObstacle {
        /// They are held, promised or not open yet, and can become free. The line keeps the place
        /// while the user repeats the claim.
        AllTaken = 1,
        /// They are sold, or their product has closed. Only the shop can change this.
        NoStock = 2,
        /// So many earlier users wait for the same that these units will hardly reach the user.
        Outnumbered = 3,
        /// A product is not in the sale.
        NotInSale = 4,
        /// The user has a ticket, which cannot be exchanged for these units. It stays valid.
        OtherTicket = 5,
    }
}

impl WishObstacle {
    /// Whether the user should go on waiting. Otherwise offer other products.
    pub fn is_worth_waiting(self) -> bool {
        self == Self::AllTaken
    }
}

layouts! {
    /// The units that a user wants. A line promises them in this order.
    pub struct WantedUnits: Debug {
        /// The products. 0 = none.
        products: [U64; WISH_ITEMS_MAX],
        /// The units of each.
        units: [U32; WISH_ITEMS_MAX],
    }

    /// Presents a place, to get a ticket for certain products.
    pub struct WishItem: Debug, RequestItem {
        /// Its quantity is the fewest units that the user accepts.
        pub claim: ClaimItem,
        /// The most that the user wants.
        pub wanted: WantedUnits,
    }
}

impl WantedUnits {
    /// `None` if there are more than `WISH_ITEMS_MAX` items.
    pub fn new(items: &[(ProductId, u32)]) -> Option<Self> {
        let mut wanted = Self::new_zeroed();
        for (nth, (product, units)) in items.iter().enumerate() {
            *wanted.products.get_mut(nth)? = product.0.into();
            wanted.units[nth] = (*units).into();
        }
        Some(wanted)
    }

    /// Each product with its units.
    pub fn items(&self) -> impl Iterator<Item = (ProductId, u32)> + use<> {
        let items = self.products.into_iter().zip(self.units);
        let items = items.map(|(product, units)| (ProductId(product.get()), units.get()));
        items.filter(|item| *item != (ProductId(0), 0))
    }

    /// The refusal if an item, their sum or the fewest accepted units are out of range.
    pub fn invalid_answer(&self, at: LedgerPosition, units_min: u32) -> Option<Answer> {
        let quantities = || self.items().map(|(_, units)| u64::from(units));
        let sum: u64 = quantities().sum();
        let ranges = quantities().chain([sum]).map(|units| (units, u64::from(QUANTITY_MAX)));
        let mut ranges = ranges.chain([(u64::from(units_min), sum)]);
        let (value, high) = ranges.find(|(value, high)| !(1..=*high).contains(value))?;
        Some(Answer::invalid(at, RefusedField::Quantity, value, 1, high))
    }

    /// How many of the first units fit. `bounds` gives what limits a product: a key, how much each
    /// unit takes, and how much there is. Products with the same key share it.
    #[doc(hidden)]
    pub fn count_within(&self, bounds: impl Fn(ProductId) -> Vec<(u64, u64, u64)>) -> u32 {
        let mut count = 0;
        let mut taken = Vec::<(u64, u64)>::new();
        for (product, wanted) in self.items() {
            let bounds = bounds(product);
            let fitting = bounds.iter().map(|(key, each, room)| {
                let earlier = taken.iter().filter(|(other, _)| other == key);
                room.saturating_sub(earlier.map(|(_, units)| units).sum()) / each
            });
            let units = fitting.fold(u64::from(wanted), u64::min);
            count += units as u32;
            if units < u64::from(wanted) {
                break;
            }
            taken.extend(bounds.iter().map(|(key, each, _)| (*key, each * units)));
        }
        count
    }
}

impl WishItem {
    /// Creates the item.
    pub fn new(claim: ClaimItem, wanted: WantedUnits) -> Self {
        Self { claim, wanted }
    }
}

impl Answer {
    /// A user has a place, but the line cannot promise the wanted units now.
    pub fn wish_blocked(obstacle: WishObstacle, retry_after_ms: u32) -> Self {
        let answer = Self::queueing().with_aux(retry_after_ms);
        answer.with_numbers(WaitStage::NotCalled as u64, 0, obstacle as u64)
    }

    /// Why a wish waits (for `Queueing`). `None` if it waits only for its turn.
    pub fn wish_obstacle(&self) -> Option<WishObstacle> {
        u8::try_from(self.numbers()[2]).ok().and_then(WishObstacle::from_byte)
    }
}
