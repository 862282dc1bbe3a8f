//! The folded orders at each log index, and the rows that reads show of them.

use std::collections::{BTreeMap, HashSet};

use sluice_protocol::Texts;
use sluice_protocol::response::{LedgerPosition, ReservationReply, ReservationView};
use sluice_protocol::text::TextFields;

use super::order_record::{ModelPurchase, ModelPurchases};
use super::record::ModelRecord;
use super::shop_state::{ShopState, StoredLine};
use super::timeline::{PastState, Timeline, ValueHistory, at_or_before};

/// Call [`Self::record`] after each entry.
#[derive(Clone, Debug, Default)]
pub(super) struct PurchaseHistory {
    latest: Vec<ModelPurchase>,
    /// All purchases that each id finds.
    by_id: BTreeMap<u128, ValueHistory<Vec<ModelPurchase>>>,
    /// The index at which each product has first lost a sold order.
    forgetful_since: BTreeMap<u64, u64>,
}

impl PurchaseHistory {
    pub(super) fn record(&mut self, index: u64, purchases: &ModelPurchases) {
        for product in &purchases.with_forgotten_orders {
            self.forgetful_since.entry(*product).or_insert(index);
        }
        if self.latest == purchases.known {
            return;
        }
        let pairs = self.latest.iter().zip(&purchases.known);
        let unchanged = pairs.take_while(|(old, new)| old == new).count();
        let old = self.latest.split_off(unchanged);
        let new = &purchases.known[unchanged..];
        let before: HashSet<_> = old.iter().collect();
        let after: HashSet<_> = new.iter().collect();
        for purchase in old.iter().chain(new).filter(|it| before.contains(it) != after.contains(it))
        {
            for id in purchase.ids() {
                let mut found = self.of_id(id, index).to_vec();
                found.retain(|other| other != purchase);
                found.extend(after.contains(purchase).then(|| purchase.clone()));
                self.by_id.entry(id).or_default().push((index, found));
            }
        }
        self.latest.extend_from_slice(new);
    }

    pub(super) fn of_id(&self, id: u128, index: u64) -> &[ModelPurchase] {
        self.by_id.get(&id).and_then(|all| at_or_before(all, index)).map_or(&[], Vec::as_slice)
    }

    /// The folded lines that have this id as their own.
    fn lines_of(&self, id: u128, index: u64) -> impl Iterator<Item = StoredLine> {
        let lines = self.of_id(id, index).iter().flat_map(ModelPurchase::unfolded);
        lines.filter(move |line| line.0 == id)
    }
}

impl Timeline {
    /// The texts that a query returns at this index, for an id that may have a text.
    pub fn query_texts(&self, id: u128, text: &[u8], index: u64) -> Texts {
        if let Some(line) = self.queried_folded_line(id, text, index) {
            return self.folded_texts(id, &line, text);
        }
        let line = self.record_texts(self.queried_id(id, index), index);
        TextFields { id: self.record_texts(id, index).id, ..line }.into()
    }

    /// The texts that belong to a row of a lookup.
    pub fn row_texts(&self, row: &ReservationReply) -> Texts {
        let id = ReservationView::from(row.record).id.0;
        let at = row.answer.as_of();
        let mut folded = self.purchases.lines_of(id, at.index);
        match folded.find(|(_, line)| self.folded_reply(id, line, at) == *row) {
            Some((_, line)) => self.folded_texts(id, &line, &[]),
            None => self.record_texts(id, at.index).into(),
        }
    }

    /// The line that a query shows, if it is folded.
    pub(super) fn queried_folded_line(
        &self,
        id: u128,
        text: &[u8],
        index: u64,
    ) -> Option<ModelRecord> {
        let shop: &dyn ShopState = &PastState(self, self.at(index));
        let has_record = shop.record(id).is_some_and(|it| !self.state().is_other_text(&it, text));
        let purchase = if has_record { shop.folded_order(id) } else { shop.purchase(id) };
        let lines = purchase?.unfolded();
        Some(lines.iter().find(|line| line.0 == id).unwrap_or(&lines[0]).1)
    }

    /// All folded lines that a lookup can list at this index.
    pub(super) fn folded_lines(&self, index: u64) -> impl Iterator<Item = StoredLine> {
        self.purchases.by_id.keys().flat_map(move |id| self.purchases.lines_of(*id, index))
    }

    pub(super) fn folded_reply(
        &self,
        id: u128,
        line: &ModelRecord,
        at: LedgerPosition,
    ) -> ReservationReply {
        let reply = self.record_reply(id, Some(line), at);
        ReservationReply { answer: reply.answer.with_folded(), ..reply }
    }

    /// Whether the purchase records have all folded orders of a product, and a limit can use them.
    pub(super) fn can_recall_buyers(&self, product: u64, index: u64) -> bool {
        let since = self.purchases.forgetful_since.get(&product);
        since.is_none_or(|since| index < *since)
    }

    /// An order without a name gets the one that the request has `sent`.
    fn folded_texts(&self, id: u128, line: &ModelRecord, sent: &[u8]) -> Texts {
        let stored = self.state().record_texts(line);
        let name = if stored.id.is_empty() { sent } else { stored.id };
        let order = line.link.map(|link| link.text(name)).unwrap_or_default();
        let round = &self.state().access.drops.stamp_of(line);
        let id = if line.order(id) == id { name } else { &[] };
        TextFields { id, order: &order, round, ..stored }.into()
    }
}
