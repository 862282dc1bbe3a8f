//! What the file of a drop asks for, with all its values checked.

use std::collections::HashMap;

use sluice_client::{Client, Error, ProductKey, ReservationKey, SaleName};
use sluice_protocol::drops::{DropTerms, OfferTerms, Packed};
use sluice_protocol::packed;

use crate::doubts::CountClaim;
use crate::groups::WantedGroup;
use crate::remarks::PlanRemark;
use crate::rules::{DropRules, default_terms, presale_ms};
use crate::stock_remarks::StockRemarks;
use crate::values::ShopZone;

/// A file that was read. It does not depend on the day of reading.
#[derive(Clone, Debug)]
pub struct WantedDrop {
    /// The name of the drop.
    pub name: SaleName,
    /// The zone in which a plan shows its times.
    pub zone: ShopZone,
    pub(crate) rules: DropRules,
    /// Otherwise the file leaves the start to staff.
    pub(crate) names_opening: bool,
    /// The kinds of its limits for keys that have only the default of `required`.
    pub(crate) kinds_without_required: Vec<String>,
    /// Whether its products go on selling until the start, if it says so.
    pub(crate) on_sale_before: Option<bool>,
    pub(crate) products: Vec<WantedProduct>,
    /// Uploaded counts, which replace the stock of their products.
    pub(crate) counts: HashMap<ProductKey, (WantedStock, CountClaim)>,
    /// The units that arrive. The ledger remembers them, so the memo does not.
    pub(crate) deliveries: HashMap<ProductKey, Vec<WantedDelivery>>,
    pub(crate) groups: Vec<WantedGroup>,
    pub(crate) stock_file: StockRemarks,
    pub(crate) notes: Vec<PlanRemark>,
}

#[derive(Clone, Debug)]
pub(crate) struct WantedDelivery {
    pub(crate) id: ReservationKey,
    pub(crate) units: u32,
}

packed! {
    pub(crate) struct WantedProduct {
        pub(crate) key: ProductKey,
        /// `None` if the file leaves it to others.
        pub(crate) title: Option<String>,
        pub(crate) offer: OfferTerms,
        /// `None` if the file leaves it to others.
        pub(crate) stock: Option<WantedStock>,
        pub(crate) contains: Vec<(ProductKey, u32)>,
        pub(crate) is_capacity: bool,
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WantedStock {
    Unlimited,
    /// All units, with the held and the sold ones.
    Total(u64),
    /// The unsold units at a moment. Without one, that of the plan which first has this count.
    Count {
        units: u32,
        taken_ms: Option<u64>,
    },
}

impl WantedDrop {
    /// Replaces the stock of a product with a count of its unsold units. The sales since `taken_ms`
    /// are subtracted, also if the sender has not named this moment.
    pub fn set_count(
        &mut self,
        product: &ProductKey,
        units: u32,
        taken_ms: u64,
        claim: CountClaim,
    ) {
        let count = WantedStock::Count { units, taken_ms: Some(taken_ms) };
        self.counts.insert(product.clone(), (count, claim));
    }

    /// Adds units to a product, whatever its stock is by then.
    pub fn add_delivery(&mut self, product: &ProductKey, units: u32, id: ReservationKey) {
        self.deliveries.entry(product.clone()).or_default().push(WantedDelivery { id, units });
    }

    /// See [`StockRemarks::keep_earlier_names`].
    pub(crate) async fn keep_earlier_names(&mut self, client: &Client) -> Result<(), Error> {
        let deliveries =
            Vec::from_iter(self.products.iter().map(|it| self.deliveries.remove(&it.key)));
        let keys = self.products.iter_mut().map(|product| &mut product.key).collect();
        self.stock_file.keep_earlier_names(client, keys).await?;
        let renamed = self.products.iter().zip(deliveries);
        self.deliveries =
            renamed.filter_map(|(it, delivery)| Some((it.key.clone(), delivery?))).collect();
        Ok(())
    }

    /// The terms that the file gives a new drop at this time.
    ///
    /// # Errors
    /// Its slots overlap.
    pub fn terms(&self, now_ms: u64) -> Result<DropTerms, String> {
        self.rules.terms(self.presale_ms(), &default_terms(), now_ms)
    }

    pub(crate) fn presale_ms(&self) -> u64 {
        presale_ms(self.products.iter().map(|product| &product.offer))
    }
}

impl WantedStock {
    /// The units of a product without orders. `None` if they are unlimited.
    pub(crate) fn units(self) -> Option<u64> {
        match self {
            Self::Unlimited => None,
            Self::Total(units) => Some(units),
            Self::Count { units, .. } => Some(units.into()),
        }
    }
}

impl Packed for WantedStock {
    fn pack(&self, out: &mut Vec<u8>) {
        match *self {
            Self::Unlimited => 0_u8.pack(out),
            Self::Total(units) => (1_u8, units).pack(out),
            Self::Count { units, taken_ms } => (2_u8, (units, taken_ms)).pack(out),
        }
    }

    fn unpack(bytes: &mut &[u8]) -> Option<Self> {
        match u8::unpack(bytes)? {
            0 => Some(Self::Unlimited),
            1 => Packed::unpack(bytes).map(Self::Total),
            2 => Packed::unpack(bytes).map(|(units, taken_ms)| Self::Count { units, taken_ms }),
            _ => None,
        }
    }
}
