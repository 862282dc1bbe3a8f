//! Turns the rows of an order table, and the changes beside it, into the items of a takeover.
//!
//! The lines of an order change together, but a sink writes them at different times. So the newest
//! row of a version decides the state of all its lines.

use std::collections::BTreeMap;

use zerocopy::FromZeros;

use super::{FLAG_DRAWN, FLAG_KNOWS_ROUND, STATE_CHANGE, TakeOverItem};
use crate::basket::OrderLink;
use crate::definition::Definition;
use crate::event::Event;
use crate::text::TextFields;
use crate::{
    ProductId, ProductKey, ReservationId, ReservationKey, ReservationState, Texts, UserId,
};

/// The detail of an expired row whose record lacks the deadline. Its time is that of the event,
/// which can be much later. So the ledger ends a hold that it knows at its own deadline.
pub const UNKNOWN_DEADLINE: u32 = 1;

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

/// An event with a [`Definition`], as an order system has stored it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavedChange {
    pub sequence: u64,
    pub time_ms: u64,
    pub product: ProductKey,
    /// The id of a restock or a write-off. Otherwise 0.
    pub id: ReservationKey,
    pub quantity: u64,
    pub definition: Vec<u8>,
}

impl SavedChange {
    /// Returns `None` if the event has no definition.
    pub fn of(event: &Event, texts: &Texts) -> Option<Self> {
        Some(Self {
            definition: Definition::bytes_of(event, texts)?.to_vec(),
            sequence: event.sequence,
            time_ms: event.time_ms,
            product: texts.product_key(event.product),
            id: texts.id_key(event.id),
            quantity: event.quantity,
        })
    }

    /// A change that has no id and moves no units.
    pub fn new(sequence: u64, time_ms: u64, product: ProductKey, what: &Definition<'_>) -> Self {
        let id = ReservationId(0).into();
        Self { sequence, time_ms, product, id, quantity: 0, definition: what.encode() }
    }

    /// The item that repeats this change for the product with this number. A name in the
    /// definition is also a text of the item, so that the server checks it like any other.
    pub fn to_run(&self, product: ProductId, definition: &Definition<'_>) -> TakeOverRun {
        let item = TakeOverItem {
            id: self.id.id().0.into(),
            product: product.0.into(),
            sequence: self.sequence.into(),
            time_ms: self.time_ms.into(),
            quantity: u32::try_from(self.quantity).unwrap_or(u32::MAX).into(),
            line: 1.into(),
            lines: 1.into(),
            state: STATE_CHANGE,
            ..TakeOverItem::new_zeroed()
        };
        let note = definition.encode();
        let id = self.id.text().unwrap_or_default().as_bytes();
        let mut texts = TextFields { id, note: &note, ..TextFields::NONE };
        match definition.banned_user() {
            Some(_) => texts.user = definition.name(),
            None => texts.product = definition.name(),
        }
        TakeOverRun::new(vec![item], texts.into())
    }
}

/// The items of one version of an order, of one return, of one count, or of one change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TakeOverRun {
    pub items: Vec<TakeOverItem>,
    /// The texts of the first item.
    pub texts: Texts,
    /// The round of each line that has one, by the number of the line.
    pub rounds: BTreeMap<u16, Vec<u8>>,
}

impl TakeOverRun {
    /// A run that has no rounds.
    pub fn new(items: Vec<TakeOverItem>, texts: Texts) -> Self {
        Self { items, texts, rounds: BTreeMap::new() }
    }

    /// The same hold with an earlier start. `None` if this is no hold, or has not begun later.
    pub fn begun_at(&self, start_ms: u64) -> Option<Self> {
        let first = &self.items[0];
        let length_ms = u32::try_from(first.time_ms().checked_sub(start_ms)?).ok()?;
        if first.state() != ReservationState::Held as u8 || length_ms <= first.detail() {
            return None;
        }
        let mut run = self.clone();
        run.items[0].detail = length_ms.into();
        Some(run)
    }

    /// The texts with which the item at this position is sent.
    pub fn texts_of(&self, position: usize) -> TextFields<'_> {
        let item = &self.items[position];
        let others = if position == 0 { self.texts.fields() } else { TextFields::NONE };
        let round = self.rounds.get(&item.line()).filter(|_| !item.is_tier());
        TextFields { round: round.map_or(&[], Vec::as_slice), ..others }
    }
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
    let mut runs: Vec<_> = groups.into_values().flat_map(separate_uses).map(into_run).collect();
    runs.sort_by_key(|run| run.items[0].sequence());
    // Until a row has a round, a connector that gets none may have written the record.
    for run in runs.iter_mut().skip_while(|run| run.rounds.is_empty()) {
        run.items.iter_mut().for_each(|item| item.flags |= FLAG_KNOWS_ROUND);
    }
    runs
}

/// A user can buy again under the id of a folded order. The later use begins where a line repeats.
fn separate_uses(mut rows: Vec<SavedRow>) -> Vec<Vec<SavedRow>> {
    rows.sort_by_key(|row| row.sequence);
    let mut uses: Vec<Vec<SavedRow>> = Vec::with_capacity(1);
    for row in rows {
        match uses.last_mut() {
            Some(last) if last.iter().all(|it| it.link().line() != row.link().line()) => {
                last.push(row);
            }
            _ => uses.push(vec![row]),
        }
    }
    uses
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
    let texts = TextFields { product: &[], round: &[], ..texts }.into();
    let rounds = rows.iter().map(|row| (row.link().line(), row.texts.fields().round.to_vec()));
    let rounds = rounds.filter(|(_, round)| !round.is_empty()).collect();
    TakeOverRun { items: rows.iter().map(item).collect(), texts, rounds }
}

impl SavedRow {
    fn link(&self) -> OrderLink {
        self.texts.fields().link().map_or(OrderLink::new(self.id, 1, 1, 1, false), |(link, _)| link)
    }

    /// The sequence of the same event of line 1.
    pub fn first_sequence(&self) -> u64 {
        self.sequence.saturating_add(1).saturating_sub(self.link().line().into())
    }
}
