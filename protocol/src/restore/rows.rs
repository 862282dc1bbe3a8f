//! Turns the rows of an order table into the items of a takeover.
//!
//! The lines of an order change together, but a sink writes them at different times. So the newest
//! row of a version decides the state of all its lines.

use std::collections::BTreeMap;

use super::{FLAG_DRAWN, TakeOverItem};
use crate::basket::OrderLink;
use crate::text::TextFields;
use crate::{ProductId, ReservationId, ReservationState, Texts, UserId};

/// A reservation, a line of a return, or a count, as an order system has stored it.
/// [`TakeOverItem`] explains the fields, but the id and the sequence are those of the row itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavedRow {
    pub id: ReservationId,
    pub product: ProductId,
    pub user: UserId,
    pub quantity: u32,
    pub state: ReservationState,
    pub sequence: u64,
    pub time_ms: u64,
    pub detail: u32,
    pub texts: Texts,
}

/// The items of one version of an order, of one return, or of one count.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TakeOverRun {
    pub items: Vec<TakeOverItem>,
    /// The texts of the first item.
    pub texts: Texts,
}

/// Groups the rows, and sorts the groups by their last events.
pub fn into_runs(rows: impl IntoIterator<Item = SavedRow>) -> Vec<TakeOverRun> {
    let mut groups: BTreeMap<_, Vec<SavedRow>> = BTreeMap::new();
    for row in rows {
        let link = row.link();
        let change = (row.state == ReservationState::Applied).then(|| row.first_sequence());
        let key = (link.order(), link.version(), link.lines(), row.user, change);
        groups.entry(key).or_insert_with(|| Vec::with_capacity(1)).push(row);
    }
    let mut runs: Vec<_> = groups.into_values().map(into_run).collect();
    runs.sort_by_key(|run| run.items[0].sequence());
    runs
}

fn into_run(mut rows: Vec<SavedRow>) -> TakeOverRun {
    rows.sort_by_key(|row| row.link().line());
    let newest = rows.iter().max_by_key(|row| (row.first_sequence(), row.time_ms));
    let newest = newest.expect("a group has a row");
    let (id, version, texts) = match newest.texts.fields() {
        _ if newest.state == ReservationState::Applied => (rows[0].id, 0, rows[0].texts.fields()),
        texts => {
            let id = texts.link().map_or(texts.id, |(_, name)| name);
            (newest.link().order(), newest.link().version(), TextFields { id, order: &[], ..texts })
        }
    };
    let item = |row: &SavedRow| TakeOverItem {
        id: id.0.into(),
        product: row.product.0.into(),
        user: row.user.0.into(),
        sequence: newest.first_sequence().into(),
        time_ms: newest.time_ms.into(),
        quantity: row.quantity.into(),
        detail: newest.detail.into(),
        version: version.into(),
        line: row.link().line().into(),
        lines: row.link().lines().into(),
        state: newest.state as u8,
        flags: if row.link().is_drawn() { FLAG_DRAWN } else { 0 },
    };
    let texts = TextFields { product: &[], ..texts }.into();
    TakeOverRun { items: rows.iter().map(item).collect(), texts }
}

impl SavedRow {
    fn link(&self) -> OrderLink {
        self.texts.fields().link().map_or(OrderLink::new(self.id, 1, 1, 1, false), |(link, _)| link)
    }

    fn first_sequence(&self) -> u64 {
        self.sequence.saturating_add(1).saturating_sub(self.link().line().into())
    }
}
