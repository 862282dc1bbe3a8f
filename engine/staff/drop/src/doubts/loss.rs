//! The units that counts write off. A wrong column or a missing digit looks like such a count, so
//! a person must agree to a large loss by itself.

use sluice_client::ProductKey;

use crate::remarks::{count_of, grouped};

/// The loss of one product is large from this many units, if they are at least half of its own.
const ONE_PRODUCT_UNITS_MIN: u64 = 20;

/// The loss of all is large from this many units, if they are at least a tenth of those counted.
const ALL_PRODUCTS_UNITS_MIN: u64 = 100;

/// What some changes of the stock take away.
#[derive(Clone, Debug, Default)]
pub(crate) struct StockLoss {
    /// The units that are written off. Those that other products gain do not make up for them.
    pub(crate) units: u64,
    /// The products that lose them.
    pub(crate) products: u64,
    unsold: u64,
    has_large_part: bool,
    has_gain: bool,
    /// The product that loses most, with its unsold units before and after.
    largest: Option<(ProductKey, [u64; 2])>,
}

impl StockLoss {
    /// Adds a product whose unsold units change, or are counted.
    pub(crate) fn add(&mut self, product: &ProductKey, before: u64, after: u64) {
        self.unsold += before;
        self.has_gain |= after > before;
        let lost @ 1.. = before.saturating_sub(after) else { return };
        self.units += lost;
        self.products += 1;
        self.has_large_part |= lost >= ONE_PRODUCT_UNITS_MIN && lost >= after;
        if self.largest.as_ref().is_none_or(|(_, [from, to])| from - to < lost) {
            self.largest = Some((product.clone(), [before, after]));
        }
    }

    /// Whether it needs a yes of its own.
    pub(crate) fn is_large(&self) -> bool {
        // An export that has failed has 0 in each row, however small the shop is.
        let takes_all = self.products > 1 && self.units == self.unsold && !self.has_gain;
        self.has_large_part
            || takes_all
            || (self.units >= ALL_PRODUCTS_UNITS_MIN && self.units * 10 >= self.unsold)
    }

    /// `None` if nothing is lost.
    pub(crate) fn sentence(&self) -> Option<String> {
        let (product, [before, after]) = self.largest.as_ref()?;
        let lost = count_of(self.units, "unit");
        let example = format!("{product} goes from {} to {}", grouped(*before), grouped(*after));
        Some(match self.products {
            1 => format!("Writes off {lost}: {example} unsold."),
            products => format!(
                "Writes off {lost} of {} products, which is {} % of the {} that were unsold. {example}.",
                grouped(products),
                (self.units * 100 + self.unsold / 2) / self.unsold,
                grouped(self.unsold)
            ),
        })
    }
}
