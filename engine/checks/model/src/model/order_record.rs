//! What the model stores about an order, beside the records of its lines.

use std::collections::{BTreeMap, BTreeSet};

use sluice_protocol::basket::OrderLink;
use sluice_protocol::returns::RETURN_PERIOD_MS_DEFAULT;

use super::record::ModelRecord;
use super::stored_texts::StoredTexts;

/// Where a line of an order or of a return belongs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct ModelLink {
    pub(super) order: u128,
    pub(super) version: u16,
    pub(super) line: u16,
    pub(super) lines: u16,
    pub(super) is_drawn: bool,
}

impl ModelLink {
    /// The fifth text of the line, if its order has this name.
    pub(super) fn text(self, name: &[u8]) -> Vec<u8> {
        let (Self { order, version, line, lines, is_drawn }, mut text) = (self, Vec::new());
        OrderLink::new(order.into(), version, line, lines, is_drawn).write(name, &mut text);
        text
    }
}

/// The units that count towards the limits of a user, although no reservation has them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct BuyerTotal {
    pub(super) product: u64,
    pub(super) user: u64,
    /// Folded units that have not come back.
    pub(super) sold: u64,
    /// Units that have come back, and keep the limit.
    pub(super) kept: u64,
    /// Units that the user has bought in another system.
    pub(super) imported: u64,
    /// The start of the last import that has set them, or 0.
    pub(super) import_ms: u64,
    /// If `user` is the number of a key, when the total ends.
    pub(super) key_ends_ms: Option<u64>,
}

impl BuyerTotal {
    pub(super) fn empty(product: u64, user: u64) -> Self {
        Self { product, user, sold: 0, kept: 0, imported: 0, import_ms: 0, key_ends_ms: None }
    }

    pub(super) fn units(&self) -> u64 {
        self.sold + self.kept + self.imported
    }
}

/// One line of a folded order that is still known.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct PurchasedLine {
    pub(super) product: u64,
    pub(super) is_drawn: bool,
    /// The units that have not come back.
    pub(super) sold: u32,
    /// Whether the buyer total of the user has these units.
    pub(super) is_in_total: bool,
    /// Its id and its record when it was folded.
    pub(super) id: u128,
    pub(super) record: ModelRecord,
}

/// A folded order that is still known.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct ModelPurchase {
    pub(super) order: u128,
    pub(super) user: u64,
    pub(super) texts: StoredTexts,
    pub(super) confirmed_ms: u64,
    /// The product whose return period it has.
    pub(super) timed_by: u64,
    pub(super) lines: Vec<PurchasedLine>,
    /// Line 1 of version 1, if the order was changed.
    pub(super) first_version: Option<ModelRecord>,
    /// Whether a later hold with its id is forgotten or folded.
    pub(super) is_superseded: bool,
}

impl ModelPurchase {
    /// The ids that find it.
    pub(super) fn ids(&self) -> impl Iterator<Item = u128> {
        self.lines.iter().map(|line| line.id).chain([self.order])
    }

    pub(super) fn version(&self) -> u16 {
        self.lines[0].record.version()
    }

    /// The lines as they would be if the order was not folded.
    pub(super) fn unfolded(&self) -> Vec<(u128, ModelRecord)> {
        let unfold = |line: &PurchasedLine| {
            let returned = line.record.quantity - line.sold;
            (line.id, ModelRecord { returned, texts: self.texts, ..line.record })
        };
        self.lines.iter().map(unfold).collect()
    }
}

/// All that the model knows about folded orders.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct ModelPurchases {
    /// In the order in which they have got their present `timed_by`.
    pub(super) known: Vec<ModelPurchase>,
    /// All ids that were ever folded. Any other needs no search.
    pub(super) folded_ids: BTreeSet<u128>,
    pub(super) periods_ms: BTreeMap<u64, u64>,
    /// The products that forbid unverified returns.
    pub(super) strict: BTreeSet<u64>,
    /// The products that were in a sold order which is no longer known.
    pub(super) with_forgotten_orders: BTreeSet<u64>,
}

impl ModelPurchases {
    /// The newest purchase that an id finds.
    pub(super) fn newest(&self, id: u128) -> Option<&ModelPurchase> {
        self.folded_ids.get(&id)?;
        let own = self.known.iter().filter(|purchase| purchase.ids().any(|other| other == id));
        own.max_by_key(|purchase| purchase.confirmed_ms)
    }

    pub(super) fn period_ms(&self, product: u64) -> u64 {
        self.periods_ms.get(&product).copied().unwrap_or(RETURN_PERIOD_MS_DEFAULT)
    }

    /// The sold units in the lines that `counts` selects by their user and their fields.
    pub(super) fn sold(&self, counts: impl Fn(u64, &PurchasedLine) -> bool) -> u64 {
        let lines = self.known.iter().flat_map(|it| it.lines.iter().map(|line| (it.user, line)));
        lines.filter(|(user, line)| counts(*user, line)).map(|(_, it)| u64::from(it.sold)).sum()
    }
}
