//! The lines of a drop's later draws. They gather their early lists, and take no steps.
//!
//! Deliberately not here: which draws a drop has (`drops`).

use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::line::{JoinLineItem, LinePhase, LineReply, LineSettings, LineView};
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::KeySecret;

use super::Rooms;
use super::givers::MovedPlace;
use super::line::{LedgerLine, LineRow};
use crate::{LedgerSale, Market};

/// A later line in an image.
#[derive(Archive, Serialize, Deserialize, Clone, Debug)]
pub(crate) struct LaterLineRow {
    pub(crate) line: LineRow,
    moved: Vec<MovedPlace>,
}

impl Rooms {
    /// Makes the line of a sale a later one, if it has a line.
    pub(crate) fn set_aside(&mut self, sale: u64) {
        if let Some(line) = self.take(sale) {
            self.later.insert(line.state.id, LedgerLine { survey: None, ..line });
        }
    }

    /// Makes a later line that of its sale. The caller lets it take a step.
    pub(crate) fn bring_forward(&mut self, line_id: u64) {
        let line = self.later.remove(&line_id).expect("each draw has a line");
        self.put(line);
    }

    pub(crate) fn add_later(&mut self, line_id: u64, sale: u64, key: KeySecret, now_ms: u64) {
        self.later.insert(line_id, LedgerLine::new(line_id, sale, key, now_ms));
    }

    /// Removes a later line, and returns its last public state.
    pub(crate) fn end_later(&mut self, line_id: u64, name: SaleName) -> LineView {
        let view = self.later.remove(&line_id).expect("each draw has a line").view(name);
        LineView { phase: LinePhase::Closed, wave_ends_ms: 0, applicants: 0, tickets: 0, ..view }
    }

    pub(crate) fn replace_ordering_key(&mut self, sale: u64, line_id: u64, key: KeySecret) {
        self.find_mut(sale, line_id).state.ordering_key = key;
    }

    pub(crate) fn is_later_drawn(&self, line_id: u64) -> bool {
        self.later[&line_id].state.is_drawn
    }

    /// Gives a later line its settings and its start, and closes its early list if it is time. A
    /// postponement opens the list again. Returns when the list closes, unless it has.
    pub(crate) fn plan_later(
        &mut self,
        line_id: u64,
        mut settings: LineSettings,
        start_ms: u64,
        now_ms: u64,
    ) -> u64 {
        let line = self.later.get_mut(&line_id).expect("each draw has a line");
        let closes_ms = match settings.announcement.early_until_ms {
            0 => start_ms,
            until_ms => until_ms.min(start_ms),
        };
        if line.state.listed_ms.is_some() && closes_ms <= now_ms {
            settings.announcement = line.settings().announcement;
        }
        line.set_settings(settings);
        let state = &mut line.state;
        if state.is_drawn {
            return u64::MAX;
        }
        state.start_ms = start_ms;
        if closes_ms <= now_ms {
            state.listed_ms.get_or_insert(now_ms);
            state.phase = LinePhase::AwaitingDraw as u8;
            return u64::MAX;
        }
        state.listed_ms = None;
        state.beacon_value = None;
        state.phase = LinePhase::Gathering as u8;
        for cursor in &mut state.tiers {
            cursor.passed_below = 0;
            cursor.called_below = 0;
        }
        closes_ms
    }

    pub(crate) fn is_gathering(&self, sale: u64, line_id: u64) -> bool {
        self.find(sale, line_id).is_some_and(|line| line.state.listed_ms.is_none())
    }

    pub(super) fn is_later(&self, sale: u64, line_id: u64) -> bool {
        self.later.get(&line_id).is_some_and(|line| line.state.sale == sale)
    }

    /// The public state of the line of a sale, or of a later one.
    pub(crate) fn view_of(&self, sale: u64, line_id: u64, name: SaleName) -> Option<LineView> {
        self.find(sale, line_id).map(|line| line.view(name))
    }

    pub(crate) fn later_len(&self) -> usize {
        self.later.len()
    }

    pub(crate) fn freeze_later(&self) -> Vec<LaterLineRow> {
        let row =
            |line: &LedgerLine| LaterLineRow { line: line.to_row(), moved: line.moved.to_rows() };
        self.later.values().map(row).collect()
    }

    /// Adds the next later line of an image. `None` if it is invalid.
    pub(crate) fn load_later(&mut self, row: LaterLineRow, now_ms: u64) -> Option<()> {
        let mut line = LedgerLine::from_row(row.line, now_ms)?;
        row.moved.into_iter().all(|moved| line.moved.put(moved)).then_some(())?;
        self.later.insert(line.state.id, line).is_none().then_some(())
    }

    pub(super) fn find(&self, sale: u64, line_id: u64) -> Option<&LedgerLine> {
        let line = self.later.get(&line_id).or_else(|| self.lines.get(&sale));
        line.filter(|line| (line.state.sale, line.state.id) == (sale, line_id))
    }

    /// For a change that moves none of its times.
    pub(super) fn find_mut(&mut self, sale: u64, line_id: u64) -> &mut LedgerLine {
        let line = self.later.get_mut(&line_id).or_else(|| self.lines.get_mut(&sale));
        line.expect("each draw has a line")
    }

    /// The line of a sale, and then its later ones.
    pub(super) fn lines_of(&self, sale: &LedgerSale) -> impl Iterator<Item = &LedgerLine> {
        sale.line_keys().filter_map(|key| self.find(sale.id, key.line_id))
    }
}

impl Market<'_> {
    /// The first event in the early lists of all draws that start after this time, or have not
    /// started yet. It reads all rounds.
    pub(crate) fn first_early_join(&self, after_ms: u64) -> Option<u64> {
        let lines = self.rooms.lines.values().chain(self.rooms.later.values());
        let present = lines.filter_map(|it| Some(it.view(self.sales.get(it.state.sale)?.name)));
        let present = present.chain(self.list_draws());
        let present = present.filter(|it| it.ordering_key.is_none() || it.start_ms > after_ms);
        let ended = self.drops.ended_draws().filter_map(LineReply::view);
        let drawn = ended.filter(|it| it.ordering_key.is_some() && it.start_ms > after_ms);
        present.chain(drawn).filter(|it| it.early_joins > 0).map(|it| it.first_sequence).min()
    }

    /// Whether the user who joins has given the early place away, or its turn is over.
    pub(crate) fn is_early_place_spent(
        &self,
        sale: u64,
        line_id: u64,
        item: &JoinLineItem,
    ) -> bool {
        let line = self.rooms.find(sale, line_id).expect("each draw has a line");
        if line.moved.get(item.user().0).is_some() {
            return true;
        }
        let Some(draw) = line.view(item.name).draw() else { return false };
        let user = item.user().0;
        let position = draw.position(item.user());
        let is_in_use =
            self.log.rules().rejoins_claimed_places && line.position_of(user) == Some(position);
        !is_in_use && !self.shelf().has_turn_left(line, user, item.tier, position)
    }
}
