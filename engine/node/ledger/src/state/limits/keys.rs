//! Buyer keys: the hashes of cards or addresses that an order has among its texts.
//!
//! A key counts like a second user of its order. It has a number, under which the unit counts, the
//! sums of sales, the bans and the lookups treat it as they treat a user. So all that keeps the
//! limit of a user exact does the same for a key, also if the limit is set after the first orders.
//!
//! A limit that renews adds the *key of a period* to the order. Its number follows from the user or
//! the card, and from the start of the period in which the hold began. In the next period, the same
//! buyer has another one, and so no units.

use std::collections::BTreeSet;

use sluice_protocol::UserId;
use sluice_protocol::text::{BuyerKey, KeyKind};

use super::Limits;
use crate::state::catalogue::Stock;
use crate::state::records::Orders;

/// What the ledger knows about keys, besides their orders and their totals.
#[derive(Default)]
pub(super) struct KeyState {
    /// The id of the shop's secret. The first key sets it. 0 = none yet.
    secret_id: u32,
    /// The end in seconds and the slot of each total of a period. It is not part of an image.
    total_ends: BTreeSet<(u32, u32)>,
}

/// Whose units a limit counts. `None` if the order has no such key.
pub(crate) fn key_holder(kind: KeyKind, user: u64, keys: &[BuyerKey]) -> Option<UserId> {
    if kind == KeyKind::USER {
        return Some(UserId(user));
    }
    let own = keys.iter().find(|key| key.kind == kind && key.period_start_ms().is_none());
    own.map(BuyerKey::number)
}

impl Limits {
    /// Whether the unit counts of these keys can count further units of a product.
    pub(crate) fn can_add_key_units(&self, keys: &[BuyerKey], product: u32, units: u64) -> bool {
        // A user can have the number of a key.
        let most = units * (keys.len() as u64 + 1);
        keys.iter().all(|key| self.unit_counts.can_add(key.number().0, product, most))
    }

    /// The first stored key says which secret all others must have.
    #[inline]
    pub(crate) fn adopt_secret(&mut self, keys: &[BuyerKey]) {
        if let Some(first) = keys.first()
            && self.keys.secret_id == 0
        {
            self.keys.secret_id = first.secret_id();
        }
    }

    #[inline]
    pub(crate) fn secret_id(&self) -> u32 {
        self.keys.secret_id
    }

    pub(crate) fn set_secret_id(&mut self, id: u32) {
        self.keys.secret_id = id;
    }

    /// Notes when the key total in this slot ends, in seconds. 0 = never.
    pub(crate) fn add_total_end(&mut self, end_s: u32, slot: u32) {
        self.keys.total_ends.extend((end_s != 0).then_some((end_s, slot)));
    }

    pub(crate) fn remove_total_end(&mut self, end_s: u32, slot: u32) {
        self.keys.total_ends.remove(&(end_s, slot));
    }

    pub(crate) fn remove_total_ends(&mut self, is_meant: impl Fn(u32) -> bool) {
        self.keys.total_ends.retain(|(_, slot)| !is_meant(*slot));
    }

    /// The slot of a total whose period has ended.
    #[inline]
    pub(crate) fn first_ended_total(&self, cutoff_ms: u64) -> Option<u32> {
        let (end_s, slot) = *self.keys.total_ends.first()?;
        (u64::from(end_s) * 1000 <= cutoff_ms).then_some(slot)
    }

    /// Counts the keys of a loaded image. Returns `false` if one has too many units.
    pub(crate) fn load_keys(&mut self, orders: &Orders, stock: &Stock) -> bool {
        let rows = || (0..).zip(orders.rows().iter());
        let ends = rows().filter(|(_, row)| row.is_key_total() && row.quantity != 0);
        let ends = ends.filter(|(_, row)| !stock.get(row.product).is_retired());
        self.keys.total_ends.extend(ends.map(|(slot, row)| (row.quantity, slot)));
        let counted = rows().filter(|(_, row)| row.has_taken_units() && row.user_units() > 0);
        let amounts = counted.flat_map(|(slot, row)| {
            let keys = orders.keys_of(slot).iter();
            keys.map(|key| (key.number().0, row.product, row.user_units()))
        });
        self.unit_counts.add_all(amounts).is_ok()
    }
}
