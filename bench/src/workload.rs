//! Defines a drop, and the carts that are held in it. A cart depends only on its number and on the
//! run, so the load generator does not have to store the carts.
//!
//! Ids and users are scattered over their whole range, as in production. With consecutive ids, some
//! tables would be faster than they are in production. Deliberately not here: encoding the
//! requests.

use std::time::Duration;

use rand_xoshiro::SplitMix64;
use rand_xoshiro::rand_core::{Rng, SeedableRng};
use sluice_client::drop_calls::DropCalls;
use sluice_client::{Cart, Client, KeyLimit, ProductPut};
use sluice_protocol::drops::{DropCalendar, DropChange, DropTerms, NEVER, OfferTerms};
use sluice_protocol::request::{ProductTerms, TermsChange};
use sluice_protocol::sale::SaleName;
use sluice_protocol::{ReservationId, UserId};

use crate::error::BenchError;

/// Units of a product that must not run out.
pub const PLENTY: u64 = 1 << 40;

/// Units of a product that is to be sold out. The warm-up holds all of them.
pub const FEW: u64 = 100;

/// Duration of a hold. It is longer than any measurement.
const HOLD: Duration = Duration::from_secs(3600);

/// Number of products of the workload `zipf`.
const ZIPF_PRODUCTS: u64 = 1000;

/// Number of precomputed product ranks for the workload `zipf`. It is a power of two.
const ZIPF_RANKS: usize = 1 << 16;

/// The kinds of buyer keys that the workload `keys` limits. A drop needs them sorted.
pub(crate) const KEY_KINDS: [&str; 2] = ["address", "card"];

/// The most units of one user in the drop, and of one buyer key.
const LIMIT: u32 = 2;

/// What is offered. Each cart has one unit, in a drop with a quota and a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum WorkloadKind {
    /// One product with enough stock for all buyers.
    Hot,
    /// A thousand products, with demand that follows Zipf's law.
    Zipf,
    /// One product that is sold out.
    SoldOut,
    /// Like `Hot`, with a card and an address, in a drop that limits both.
    Keys,
}

/// The drop of one run, and its sequence of carts. Call [`open_drop`](Self::open_drop) once for
/// each server.
#[derive(Clone, Debug)]
pub struct Workload {
    kind: WorkloadKind,
    /// A random number. Ids, users and products depend on it.
    run: u64,
    /// The most popular product is first.
    skus: Vec<String>,
    /// Workload `zipf` only: a lookup table of positions in `skus`. A popular one occurs more often
    /// in the table. Each cart picks a pseudo-random entry.
    zipf: Vec<u16>,
}

/// One cart to hold.
#[derive(Clone, Copy, Debug)]
pub struct PlannedCart<'a> {
    /// The id of its order, which is used only once.
    pub id: ReservationId,
    /// The product.
    pub sku: &'a str,
    /// The user. Each user has only one cart.
    pub user: UserId,
    number: u64,
}

impl Workload {
    /// Starts a new run. Its ids, users and products differ from those of all other runs.
    ///
    /// # Panics
    /// If the operating system has no random numbers.
    pub fn new(kind: WorkloadKind) -> Self {
        let run = getrandom::u64().expect("the operating system has random numbers");
        let (products, zipf) = match kind {
            WorkloadKind::Zipf => (ZIPF_PRODUCTS, zipf_ranks()),
            _ => (1, Vec::new()),
        };
        let skus = (0..products).map(|rank| format!("SNK-{:010X}", (run >> 24) ^ rank)).collect();
        Self { kind, run, skus, zipf }
    }

    /// What is offered.
    pub fn kind(&self) -> WorkloadKind {
        self.kind
    }

    /// The SKU of the most popular product.
    pub fn sku(&self) -> &str {
        &self.skus[0]
    }

    /// The units of each product that the drop offers.
    pub fn quota(&self) -> u64 {
        if self.kind == WorkloadKind::SoldOut { FEW } else { PLENTY / self.skus.len() as u64 }
    }

    /// The terms of the products: one unit for each user, open from the start, without an end.
    pub fn terms(&self) -> ProductTerms {
        let hold_ms = HOLD.as_millis() as u32;
        ProductTerms { opens_ms: 0, closes_ms: 0, per_user_limit: 1, hold_ms, unlimited: false }
    }

    /// The cart with this number.
    pub fn cart(&self, number: u64) -> PlannedCart<'_> {
        let scattered = scatter(number ^ self.run);
        let rank = match self.kind {
            WorkloadKind::Zipf => usize::from(self.zipf[scattered as usize % ZIPF_RANKS]),
            _ => 0,
        };
        // The highest bit of the lower half is 0. In a UUID this bit is 1, so the server does not
        // take the id for a UUID that contains its creation time.
        let id = ReservationId(u128::from(scattered) << 64 | u128::from(self.run >> 1 | 1));
        PlannedCart { id, sku: &self.skus[rank], user: UserId(scattered), number }
    }

    /// Creates the products, and the drop, which sells at once.
    ///
    /// # Errors
    /// If the server refuses either, or does not answer.
    ///
    /// # Panics
    /// Never: the SKU is a valid name for the drop.
    pub async fn open_drop(&self, client: &Client) -> Result<(), BenchError> {
        let own = self.terms();
        let own_terms = TermsChange::new(&own, 0);
        let put = |sku: &String| ProductPut::new(sku.as_str(), PLENTY).terms(own_terms);
        for outcome in client.put_products(&Vec::from_iter(self.skus.iter().map(put))).await {
            if !outcome?.is_done() {
                return Err(BenchError::CheckFailed("a product was refused"));
            }
        }
        let mut terms = DropTerms { limit: LIMIT, ..DropTerms::new(DropCalendar::once(0, NEVER)) };
        if self.kind == WorkloadKind::Keys {
            let limit = |kind: &str| KeyLimit::new(kind.parse().expect("a valid kind"), LIMIT);
            terms.key_limits = KEY_KINDS.map(limit).into();
        }
        let offer = OfferTerms {
            limit: own.per_user_limit,
            hold_ms: own.hold_ms,
            ..OfferTerms::new(self.quota())
        };
        let offers = self.skus.iter().map(|sku| (sku.as_str().into(), Some(offer.clone())));
        let change = DropChange { offers: offers.collect(), ..terms.into() };
        let name = SaleName::new(&self.sku().to_lowercase()).expect("the SKU is a valid name");
        match (DropCalls { client, name }).change(0, &change).await? {
            Ok(_) => Ok(()),
            Err(refusal) => Err(BenchError::Protocol(format!("the drop was refused: {refusal:?}"))),
        }
    }
}

impl PlannedCart<'_> {
    /// The name of the cart, which looks like an order number.
    pub(crate) fn name(&self) -> [u8; 11] {
        with_hex_digits(*b"26-########", self.number.into())
    }

    /// The text of the user, which looks like a UUID.
    pub(crate) fn user_text(&self) -> [u8; 36] {
        with_hex_digits(*b"7c9e6679-####-40de-944b-############", self.user.0.into())
    }

    /// The same cart for the client crate, which derives other numbers from the texts.
    pub(crate) fn for_shop(&self) -> Cart {
        let (name, user) = (self.name(), self.user_text());
        let text = |bytes| str::from_utf8(bytes).expect("digits are UTF-8");
        Cart::new(text(&name), text(&user)).item(self.sku, 1)
    }
}

/// Replaces each `#` by a hexadecimal digit of the number, which is faster than `format!`.
#[inline]
fn with_hex_digits<const LEN: usize>(mut text: [u8; LEN], mut number: u128) -> [u8; LEN] {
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
    use std::collections::{HashMap, HashSet};

    use super::*;

    #[test]
    fn each_user_and_each_id_occurs_once() {
        let workload = Workload::new(WorkloadKind::Hot);
        let carts: Vec<_> = (0..10_000).map(|number| workload.cart(number)).collect();
        let users: HashSet<_> = carts.iter().map(PlannedCart::user_text).collect();
        let names: HashSet<_> = carts.iter().map(PlannedCart::name).collect();
        let ids: HashSet<_> = carts.iter().map(|cart| cart.id).collect();
        assert_eq!([users.len(), names.len(), ids.len()], [carts.len(); 3]);
    }

    #[test]
    fn zipf_requests_every_product_and_the_first_twice_as_often_as_the_second() {
        let workload = Workload::new(WorkloadKind::Zipf);
        let mut requests = HashMap::<&str, u32>::new();
        for number in 0..1_000_000 {
            *requests.entry(workload.cart(number).sku).or_default() += 1;
        }
        let [first, second] = [0, 1].map(|rank| f64::from(requests[&*workload.skus[rank]]));
        let ratio = first / second;
        assert!((1.9..2.1).contains(&ratio), "{ratio}");
        assert_eq!(requests.len() as u64, ZIPF_PRODUCTS);
    }
}
