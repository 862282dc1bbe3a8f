//! Collects the events of a sale in any order, and adds them up in the order of their sequences.

use std::collections::BTreeMap;

use sluice_client::{ProductId, ReservationId, UserId};

use super::{EventPosition, ProductBounds, SaleAudit, UnitAccount, UnitLevels};

/// What is known about the events of a sale. Add the products and their limits first, then the
/// events and their changes, and then call [`replay`](Self::replay).
#[derive(Debug, Default)]
pub struct SaleEvents {
    bounds: BTreeMap<ProductId, ProductBounds>,
    /// The changes of each account, with their sequences.
    changes: BTreeMap<UnitAccount, Vec<(u64, UnitLevels)>>,
    events: Vec<EventPosition>,
}

impl SaleEvents {
    /// The sequence for a change whose event is unknown. It precedes all events.
    pub const START: u64 = 0;

    /// Adds a product with the units that it has before its first event.
    pub fn add_product(&mut self, product: ProductId, stock: u64, quota: Option<u64>) {
        let quota = quota.map(u64::cast_signed);
        self.bounds.insert(product, ProductBounds { quota, limit: None });
        let stock = UnitLevels::stocked(stock.cast_signed());
        self.add_to(UnitAccount::Product(product), Self::START, stock);
    }

    /// Each user may take only so many units of these products together.
    pub fn add_limit(&mut self, products: &[ProductId], units: u32) {
        for product in products {
            self.bounds.entry(*product).or_default().limit = Some((products[0], units.into()));
        }
    }

    /// Says that a sequence belongs to this id alone. `index` is its log index, if that is known.
    /// The more indexes the audit knows, the more exactly it checks refusals.
    pub fn add_event(&mut self, id: ReservationId, sequence: u64, index: Option<u64>) {
        self.events.push(EventPosition { id, sequence, index });
    }

    /// Adds a change of the units. All changes with one sequence take effect together.
    pub fn add_change(
        &mut self,
        sequence: u64,
        product: ProductId,
        user: UserId,
        change: UnitLevels,
    ) {
        self.add_to(UnitAccount::Product(product), sequence, change);
        if let Some((first, _)) = self.bounds.get(&product).and_then(|bounds| bounds.limit) {
            self.add_to(UnitAccount::User(first, user), sequence, change);
        }
    }

    /// Computes the level of each account after each event.
    pub fn replay(self) -> SaleAudit {
        let Self { bounds, changes: mut timelines, mut events } = self;
        for timeline in timelines.values_mut() {
            *timeline = add_up(timeline);
        }
        events.sort_by_key(|event| event.sequence);
        let indexes = events.iter().filter_map(|it| Some((it.sequence, it.index?))).collect();
        SaleAudit { bounds, timelines, events, indexes }
    }

    fn add_to(&mut self, account: UnitAccount, sequence: u64, change: UnitLevels) {
        let start = || vec![(Self::START, UnitLevels::NONE)];
        self.changes.entry(account).or_insert_with(start).push((sequence, change));
    }
}

/// Returns the level after each sequence.
fn add_up(changes: &mut [(u64, UnitLevels)]) -> Vec<(u64, UnitLevels)> {
    changes.sort_unstable_by_key(|(sequence, _)| *sequence);
    let mut level = UnitLevels::NONE;
    let mut timeline = Vec::new();
    for together in changes.chunk_by(|one, next| one.0 == next.0) {
        level = together.iter().fold(level, |level, (_, change)| level + *change);
        timeline.push((together[0].0, level));
    }
    timeline
}
