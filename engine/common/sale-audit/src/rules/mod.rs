//! The rules that each sale must keep, whoever has watched it. No file here does I/O.
//!
//! - The counters of each product are the sums of its events.
//! - At no event were more units taken than the stock, the quota or a user's limit allows. Units
//!   are *taken* while they are held or sold.
//! - Each sequence belongs to one event, and sequences and log indexes rise together.
//! - The figures of each refusal were true at its log index.
//!
//! The modules:
//! - `units`: the figures; `events`: collects what has changed them
//! - `refusals`: the last rule; this file has the others

mod events;
mod refusals;
mod units;

use std::collections::BTreeMap;

use sluice_client::{ProductId, ReservationId, UserId};

use crate::findings::Findings;
pub use events::SaleEvents;
pub use refusals::{ClaimedRefusal, RefusalFigures};
pub use units::{BookedUnits, UnitLevels};

/// The units of each product and each user after each event. [`SaleEvents::replay`] creates it.
/// Call its checks in any order.
#[derive(Debug, Default)]
pub struct SaleAudit {
    bounds: BTreeMap<ProductId, ProductBounds>,
    /// Each timeline begins at sequence 0. It has the level after each event that changed it.
    timelines: BTreeMap<UnitAccount, Vec<(u64, UnitLevels)>>,
    /// Sorted by sequence.
    events: Vec<EventPosition>,
    /// The sequence and the log index of each event of which both are known.
    indexes: Vec<(u64, u64)>,
}

/// Something that may have only so many units taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum UnitAccount {
    /// All units of a product.
    Product(ProductId),
    /// The units of a user under one limit. The first of its products stands for the limit.
    User(ProductId, UserId),
}

/// A level that an account must never have.
#[derive(Clone, Copy, Debug)]
pub struct BoundBreach {
    /// The account.
    pub account: UnitAccount,
    /// The event after which it had this level.
    pub sequence: u64,
    level: UnitLevels,
    description: &'static str,
}

#[derive(Clone, Copy, Debug, Default)]
struct ProductBounds {
    quota: Option<i64>,
    /// The first product of the limit, and its units.
    limit: Option<(ProductId, i64)>,
}

#[derive(Clone, Copy, Debug)]
struct EventPosition {
    id: ReservationId,
    sequence: u64,
    index: Option<u64>,
}

impl SaleAudit {
    /// Checks the order of the events, and reports the first breach of each account.
    pub fn check_events(&self, findings: &mut Findings) {
        self.check_order(findings);
        let mut breaches = self.breaches();
        breaches.dedup_by_key(|breach| breach.account);
        for BoundBreach { account, sequence, level, description } in breaches {
            findings.add(ReservationId(0), description, || {
                format!(
                    "{account:?} had {} units at event {sequence}: {level:?}",
                    level.taken_min()
                )
            });
        }
    }

    /// Compares the last level of each product with the `counters` of the engine. Also counts the
    /// sold and the oversold units.
    pub fn check_counters(
        &self,
        counters: &BTreeMap<ProductId, BookedUnits>,
        findings: &mut Findings,
    ) {
        for product in self.bounds.keys() {
            let Some(found) = counters.get(product) else {
                findings
                    .add(ReservationId(0), "a product is lost", || format!("product {product}"));
                continue;
            };
            let sums = self.last_counters(*product);
            let rules = [
                (
                    found.stock == found.free + found.held + found.sold,
                    "stock is not free + held + sold",
                ),
                (
                    found.stock == sums.stock,
                    "stock is not the initial stock + restocks - write-offs",
                ),
                (found.sold == sums.sold, "sold is not the sum of the confirmed reservations"),
                (found.held == sums.held, "held is not the sum of the held reservations"),
            ];
            for (_, description) in rules.into_iter().filter(|(is_met, _)| !is_met) {
                findings.add(ReservationId(0), description, || {
                    format!("product {product} is {found:?}, but the orders add up to {sums:?}")
                });
            }
            findings.sold += found.sold;
            findings.oversold += self.oversold(*product).max(sums.sold.saturating_sub(found.stock));
        }
    }

    /// All breaches, by account and then by sequence.
    pub fn breaches(&self) -> Vec<BoundBreach> {
        let mut breaches = Vec::new();
        for (&account, timeline) in &self.timelines {
            for &(sequence, level) in timeline {
                if let Some(description) = self.check_level(account, level) {
                    breaches.push(BoundBreach { account, sequence, level, description });
                }
            }
        }
        breaches
    }

    /// The counters of a product at sequence 0 and after each of its events, with the sequence.
    pub fn counters(&self, product: ProductId) -> impl Iterator<Item = (u64, BookedUnits)> {
        let timeline = self.timeline(UnitAccount::Product(product));
        timeline.iter().map(|(sequence, level)| (*sequence, level.counters()))
    }

    /// The counters that the engine must have after all events.
    pub fn last_counters(&self, product: ProductId) -> BookedUnits {
        let last = self.timeline(UnitAccount::Product(product)).last();
        last.expect("each timeline begins at sequence 0").1.counters()
    }

    fn check_level(&self, account: UnitAccount, level: UnitLevels) -> Option<&'static str> {
        if level.held < 0 || level.sold < 0 {
            return Some("at one moment, more units came back than were taken");
        }
        if level.taken_min() <= self.units_max(account, level) {
            return None;
        }
        Some(match account {
            UnitAccount::User(..) => "at one moment, a user had more units than the limit",
            _ if level.taken_min() > level.stock => {
                "at one moment, more units were taken than in stock"
            }
            _ => "at one moment, more units were taken than the quota allows",
        })
    }

    fn check_order(&self, findings: &mut Findings) {
        for pair in self.events.windows(2).filter(|pair| pair[0].sequence == pair[1].sequence) {
            findings.add(pair[1].id, "two events have the same sequence", || format!("{pair:?}"));
        }
        let with_index: Vec<_> = self.events.iter().filter(|it| it.index.is_some()).collect();
        for pair in with_index.windows(2).filter(|pair| pair[0].index > pair[1].index) {
            let description = "a later sequence has an earlier log index";
            findings.add(pair[1].id, description, || format!("{pair:?}"));
        }
    }

    /// The most units by which the taken units have exceeded the stock at any moment.
    fn oversold(&self, product: ProductId) -> u64 {
        let timeline = self.timeline(UnitAccount::Product(product));
        let excess = timeline.iter().map(|(_, level)| level.taken_min() - level.stock);
        excess.fold(0, i64::max).cast_unsigned()
    }

    /// The most units that may be taken at this level of an account.
    fn units_max(&self, account: UnitAccount, level: UnitLevels) -> i64 {
        match account {
            UnitAccount::Product(product) => {
                self.bounds_of(product).quota.map_or(level.stock, |quota| quota.min(level.stock))
            }
            UnitAccount::User(product, _) => {
                self.bounds_of(product).limit.map_or(i64::MAX, |(_, units)| units)
            }
        }
    }

    fn bounds_of(&self, product: ProductId) -> ProductBounds {
        self.bounds.get(&product).copied().unwrap_or_default()
    }

    fn timeline(&self, account: UnitAccount) -> &[(u64, UnitLevels)] {
        self.timelines.get(&account).map_or(&[(0, UnitLevels::NONE)], Vec::as_slice)
    }
}
