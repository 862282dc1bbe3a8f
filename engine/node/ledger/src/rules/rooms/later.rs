//! The rooms of a drop's later draws. They gather their early lists, and take no steps.

use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::line::{JoinLineItem, LinePhase, LineSettings, LineView};
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::KeySecret;

use super::givers::MovedPlace;
use super::room::{LedgerRoom, RoomRow};
use super::{RoomCheck, Rooms};
use crate::state::catalogue::LedgerSale;

/// A later room in an image.
#[derive(Archive, Serialize, Deserialize, Clone, Debug)]
pub(crate) struct LaterRoomRow {
    pub(crate) room: RoomRow,
    moved: Vec<MovedPlace>,
}

impl Rooms {
    /// Makes the room of a sale a later one, if it has a room.
    pub(crate) fn set_aside(&mut self, sale: u64) {
        if let Some(room) = self.take(sale) {
            self.later.insert(room.state.id, LedgerRoom { survey: None, ..room });
        }
    }

    /// Makes a later room that of its sale. The caller lets it take a step.
    pub(crate) fn bring_forward(&mut self, line_id: u64) {
        let room = self.later.remove(&line_id).expect("each draw has a room");
        self.put(room);
    }

    pub(crate) fn add_later(&mut self, line_id: u64, sale: u64, key: KeySecret, now_ms: u64) {
        self.later.insert(line_id, LedgerRoom::new(line_id, sale, key, now_ms, self.hash_key));
    }

    /// Removes a later room, and returns its last public state.
    pub(crate) fn end_later(&mut self, line_id: u64, name: SaleName) -> LineView {
        let view = self.later.remove(&line_id).expect("each draw has a room").view(name);
        LineView { phase: LinePhase::Closed, wave_ends_ms: 0, applicants: 0, tickets: 0, ..view }
    }

    pub(crate) fn replace_ordering_key(&mut self, sale: u64, line_id: u64, key: KeySecret) {
        self.find_mut(sale, line_id).state.ordering_key = key;
    }

    pub(crate) fn is_later_drawn(&self, line_id: u64) -> bool {
        self.later[&line_id].state.is_drawn
    }

    /// Gives a later room its settings and its start, and closes its early list if it is time. A
    /// postponement opens the list again. Returns when the list closes, unless it has.
    pub(crate) fn plan_later(
        &mut self,
        line_id: u64,
        mut settings: LineSettings,
        start_ms: u64,
        now_ms: u64,
    ) -> u64 {
        let room = self.later.get_mut(&line_id).expect("each draw has a room");
        let closes_ms = match settings.announcement.early_until_ms {
            0 => start_ms,
            until_ms => until_ms.min(start_ms),
        };
        if room.state.listed_ms.is_some() && closes_ms <= now_ms {
            settings.announcement = room.settings().announcement;
        }
        room.set_settings(settings);
        let state = &mut room.state;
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
        self.find(sale, line_id).is_some_and(|room| room.state.listed_ms.is_none())
    }

    pub(super) fn is_later(&self, sale: u64, line_id: u64) -> bool {
        self.later.get(&line_id).is_some_and(|room| room.state.sale == sale)
    }

    /// The public state of the room of a sale, or of a later one.
    pub(crate) fn view_of(&self, sale: u64, line_id: u64, name: SaleName) -> Option<LineView> {
        self.find(sale, line_id).map(|room| room.view(name))
    }

    pub(crate) fn later_len(&self) -> usize {
        self.later.len()
    }

    pub(crate) fn freeze_later(&self) -> Vec<LaterRoomRow> {
        let row =
            |room: &LedgerRoom| LaterRoomRow { room: room.to_row(), moved: room.moved.to_rows() };
        self.later.values().map(row).collect()
    }

    /// Adds the next later room of an image. `None` if it is invalid.
    pub(crate) fn load_later(&mut self, row: LaterRoomRow, now_ms: u64) -> Option<()> {
        let mut room = LedgerRoom::from_row(row.room, now_ms, self.hash_key)?;
        row.moved.into_iter().all(|moved| room.moved.put(moved)).then_some(())?;
        self.later.insert(room.state.id, room).is_none().then_some(())
    }

    pub(super) fn find(&self, sale: u64, line_id: u64) -> Option<&LedgerRoom> {
        let room = self.later.get(&line_id).or_else(|| self.present.get(&sale));
        room.filter(|room| (room.state.sale, room.state.id) == (sale, line_id))
    }

    /// For a change that moves none of its times.
    pub(super) fn find_mut(&mut self, sale: u64, line_id: u64) -> &mut LedgerRoom {
        let room = self.later.get_mut(&line_id).or_else(|| self.present.get_mut(&sale));
        room.expect("each draw has a room")
    }

    /// The room of a sale, and then its later ones.
    pub(super) fn rooms_of(&self, sale: &LedgerSale) -> impl Iterator<Item = &LedgerRoom> {
        sale.line_keys().filter_map(|key| self.find(sale.id, key.line_id))
    }
}

impl RoomCheck<'_> {
    /// Whether the user who joins has given the early place away, or its turn is over.
    pub(crate) fn is_early_place_spent(
        &self,
        sale: u64,
        line_id: u64,
        item: &JoinLineItem,
    ) -> bool {
        let room = self.rooms.find(sale, line_id).expect("each draw has a room");
        if room.moved.get(item.user().0).is_some() {
            return true;
        }
        let Some(draw) = room.view(item.name).draw() else { return false };
        let user = item.user().0;
        let position = draw.position(item.user());
        let is_in_use =
            self.log.rules().rejoins_claimed_places && room.position_of(user) == Some(position);
        !is_in_use && !self.has_turn_left(room, user, item.tier, position)
    }

    /// The public state of all rooms, with the later ones.
    pub(crate) fn all_views(&self) -> impl Iterator<Item = LineView> {
        let rooms = self.rooms.present.values().chain(self.rooms.later.values());
        rooms.filter_map(|it| Some(it.view(self.sales.get(it.state.sale)?.name)))
    }
}
