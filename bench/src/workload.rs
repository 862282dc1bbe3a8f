//! Defines which requests are sent. The content of a request depends only on its number and on the
//! run, so the load generator does not have to store the requests.
//!
//! Ids and users are scattered over their whole range, as in production. With consecutive ids, some
//! tables would be faster than they are in production. Deliberately not here: encoding the
//! requests.

use std::time::Duration;

use rand_xoshiro::SplitMix64;
use rand_xoshiro::rand_core::{Rng, SeedableRng};
use sluice_protocol::request::ProductTerms;
use sluice_protocol::{ProductId, ReservationId, UserId};

/// Units of a product that must not run out.
pub const PLENTY: u64 = 1 << 40;

/// Units of a product that is to be sold out. The warm-up reserves all of them.
pub const FEW: u64 = 100;

/// Duration of a hold. It is longer than any measurement.
pub const HOLD: Duration = Duration::from_secs(3600);

/// Number of products of the workload `zipf`.
const ZIPF_PRODUCTS: u64 = 1000;

/// Number of precomputed product ranks for the workload `zipf`. It is a power of two.
const ZIPF_RANKS: usize = 1 << 16;

/// Number of items in a basket.
pub const BASKET_ITEMS: usize = 3;

/// Number of products from which each later item of a basket is chosen.
const BASKET_CHOICES: u64 = 50;

/// The kind of requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum WorkloadKind {
    /// One product with enough stock for all buyers.
    Hot,
    /// A thousand products, with demand that follows Zipf's law.
    Zipf,
    /// One product that is sold out.
    SoldOut,
    /// One product; three of four reservations are confirmed, and one is cancelled.
    Mixed,
    /// Baskets of three items: one hot product, and two of a hundred others.
    Basket,
    /// Like `Basket`, with a text as the id.
    NamedBasket,
    /// The same items, as a new cart.
    Cart,
    /// Like `Hot`, with a SKU, a UUID as the user, and an order number.
    Texts,
    /// Like `Texts`, with a card and an address, in a sale that limits both.
    Keys,
    /// Like `Texts`, in a sale with a limit for each user.
    SaleLimit,
    /// The same under the quota and the limit of a drop.
    Quota,
    /// The same, as a new purchase with one item.
    DropCarts,
}

impl WorkloadKind {
    /// Whether each request has the items of [`Workload::basket`].
    pub(crate) fn has_baskets(self) -> bool {
        matches!(self, Self::Basket | Self::NamedBasket | Self::Cart)
    }
}

/// The name of a user's cart, or the id of the user's named basket.
pub(crate) fn basket_name(user: UserId) -> [u8; 17] {
    with_hex_digits(*b"c################", user.0.into())
}

/// The sequence of requests of one run.
#[derive(Clone, Debug)]
pub struct Workload {
    kind: WorkloadKind,
    /// A random number. Ids, users and products depend on it.
    run: u64,
    /// Workload `zipf` only: a lookup table of product ranks, where rank 0 is the most popular
    /// product. A popular rank occurs more often in the table. Each request picks a pseudo-random
    /// position.
    zipf: Vec<u16>,
}

/// One reservation to request.
#[derive(Clone, Copy, Debug)]
pub struct PlannedReservation {
    /// The id, which is used only once.
    pub id: ReservationId,
    /// The product.
    pub product: ProductId,
    /// The user. Each user makes only one reservation.
    pub user: UserId,
}

impl Workload {
    /// Starts a new run. Its ids and users differ from those of all other runs.
    ///
    /// # Panics
    /// If the operating system has no random numbers.
    pub fn new(kind: WorkloadKind) -> Self {
        let run = getrandom::u64().expect("the operating system has random numbers");
        let zipf = if kind == WorkloadKind::Zipf { zipf_ranks() } else { Vec::new() };
        Self { kind, run, zipf }
    }

    /// The kind of requests.
    pub fn kind(&self) -> WorkloadKind {
        self.kind
    }

    /// The products of the run, with their stock.
    pub fn products(&self) -> impl Iterator<Item = (ProductId, u64)> {
        let (count, stock) = match self.kind {
            WorkloadKind::Hot
            | WorkloadKind::Mixed
            | WorkloadKind::Texts
            | WorkloadKind::Keys
            | WorkloadKind::SaleLimit
            | WorkloadKind::Quota
            | WorkloadKind::DropCarts => (1, PLENTY),
            WorkloadKind::Zipf => (ZIPF_PRODUCTS, PLENTY / ZIPF_PRODUCTS),
            WorkloadKind::SoldOut => (1, FEW),
            WorkloadKind::Basket | WorkloadKind::NamedBasket | WorkloadKind::Cart => {
                (1 + 2 * BASKET_CHOICES, PLENTY)
            }
        };
        (0..count).map(move |rank| (self.product_of(rank), stock))
    }

    /// The terms of the products: one unit for each user, open from the start, without an end.
    pub fn terms(&self) -> ProductTerms {
        let hold_ms = HOLD.as_millis() as u32;
        ProductTerms { opens_ms: 0, closes_ms: 0, per_user_limit: 1, hold_ms, unlimited: false }
    }

    /// The reservation with this number.
    pub fn reservation(&self, number: u64) -> PlannedReservation {
        let scattered = scatter(number ^ self.run);
        let rank = match self.kind {
            WorkloadKind::Zipf => u64::from(self.zipf[scattered as usize % ZIPF_RANKS]),
            _ => 0,
        };
        // The highest bit of the lower half is 0. In a UUID this bit is 1, so the server does not
        // take the id for a UUID that contains its creation time.
        let id = ReservationId(u128::from(scattered) << 64 | u128::from(self.run >> 1 | 1));
        PlannedReservation { id, product: self.product_of(rank), user: UserId(scattered) }
    }

    /// The products in the basket of this user.
    pub fn basket(&self, user: UserId) -> [ProductId; BASKET_ITEMS] {
        let [second, third] = [user.0, user.0 >> 32].map(|random| 1 + random % BASKET_CHOICES);
        [0, second, BASKET_CHOICES + third].map(|rank| self.product_of(rank))
    }

    /// The name of the product of the workload `texts`.
    pub fn sku(&self) -> String {
        format!("SNK-{:010X}", self.run >> 24)
    }

    /// Products of different runs differ, so that one server can be used for several runs.
    fn product_of(&self, rank: u64) -> ProductId {
        ProductId((self.run | 1).wrapping_add(rank).max(1))
    }
}

/// Replaces each `#` by a hexadecimal digit of the number, which is faster than `format!`.
#[inline]
pub(crate) fn with_hex_digits<const LEN: usize>(
    mut text: [u8; LEN],
    mut number: u128,
) -> [u8; LEN] {
    for digit in text.iter_mut().rev().filter(|byte| **byte == b'#') {
        (*digit, number) = (b"0123456789abcdef"[number as usize % 16], number >> 4);
    }
    text
}

/// Scatters numbers over the whole range of `u64`, in no visible order. Different numbers have
/// different results.
pub(crate) fn scatter(number: u64) -> u64 {
    SplitMix64::seed_from_u64(number).next_u64()
}

/// Returns product ranks that follow Zipf's law with exponent 1: rank r occurs 1/(r+1) times as
/// often as rank 0.
fn zipf_ranks() -> Vec<u16> {
    let total: f64 = (1..=ZIPF_PRODUCTS).map(|rank| 1.0 / rank as f64).sum();
    let mut ranks = Vec::with_capacity(ZIPF_RANKS);
    let mut cumulative = 0.0;
    for rank in 0..ZIPF_PRODUCTS {
        cumulative += 1.0 / (rank + 1) as f64;
        let end = (cumulative / total * ZIPF_RANKS as f64).round() as usize;
        ranks.resize(end.max(ranks.len()).min(ZIPF_RANKS), rank as u16);
    }
    ranks.resize(ZIPF_RANKS, 0);
    ranks
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn each_user_and_each_id_occurs_once() {
        let workload = Workload::new(WorkloadKind::Hot);
        let reservations: Vec<_> = (0..10_000).map(|number| workload.reservation(number)).collect();
        assert_eq!(
            reservations.iter().map(|reservation| reservation.user).collect::<HashSet<_>>().len(),
            reservations.len()
        );
        assert_eq!(
            reservations.iter().map(|reservation| reservation.id).collect::<HashSet<_>>().len(),
            reservations.len()
        );
    }

    #[test]
    fn zipf_requests_every_product_and_the_first_twice_as_often_as_the_second() {
        let workload = Workload::new(WorkloadKind::Zipf);
        let products: Vec<_> = workload.products().map(|(product, _)| product).collect();
        let mut requests = vec![0_u32; products.len()];
        for number in 0..1_000_000 {
            let product = workload.reservation(number).product;
            requests[products.iter().position(|other| *other == product).unwrap()] += 1;
        }
        let ratio = f64::from(requests[0]) / f64::from(requests[1]);
        assert!((1.9..2.1).contains(&ratio), "{ratio}");
        assert!(requests.iter().all(|requests| *requests > 0));
    }
}
