//! Waiting rooms. The protocol calls the room of one draw a *line*, and its id a `line_id`.
//!
//! The ledger has no record for a user who waits. A join changes a counter and a Merkle tree, and
//! an early join also creates an event, which the event files keep. The user keeps a signed place.
//! The ledger has records only for applicants and valid tickets, and their units never exceed the
//! stock that their owners may buy. It also keeps a limited number of wishes, places, turns and
//! lots.
//!
//! - `room`: the state of one room, and its public view; `later`: the rooms of a drop's later draws
//! - `commands`: join, bind, leave and beacon values; `draws`: who joins which draw of a drop
//! - `door_joins`: who may join through a door; `lots`: the guests of each address
//! - `claims`: answers claims; `admissions`: the applicants and the tickets
//! - `waves`: calls positions, and issues tickets; `short_room`: at once, while nobody waits
//! - `supply`: the units that the tiers may buy; `bounds`: those that one user may have
//! - `promises`: keeps other orders away from promised units
//! - `wishes`: the users who wait for certain products; `wish_rules`: keeps and grants them
//! - `list_order`: one order for its users and the carts of a list
//! - `turns`: the passed places that can return; `absences`: forgives them
//! - `cart_turns`: the carts that have used a ticket; `shopping`: lets them grow
//! - `holders`: tickets and turns for the net threads; `watch`: which of them have changed
//! - `standstill`: an outage of the shop, and a room that is off
//! - `moved_places`: gives places to other users; `givers`: the users who have done so
//! - `lost_places`: the places that the backup of a restored room lacks
//! - `visits`: tells support what a user has done, and where the user stands
//!
//! Deliberately not here: signatures, which the net threads compute and check (`frontend`).

mod absences;
mod admissions;
mod bounds;
mod cart_turns;
mod claims;
mod commands;
mod door_joins;
mod draws;
mod givers;
mod holders;
mod later;
mod list_order;
mod lost_places;
mod lots;
mod moved_places;
mod promises;
mod room;
mod shopping;
mod short_room;
mod standstill;
mod supply;
mod turns;
mod visits;
mod watch;
mod waves;
mod wish_rules;
mod wishes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};

use sluice_protocol::line::{LineSettings, LineView};
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::{KeySecret, TicketFault};

use self::room::LedgerRoom;
use crate::borrower::borrower;
use crate::containers::HashKey;
use crate::rules::journal::Journal;
use crate::state::applied_log::AppliedLog;
use crate::state::catalogue::Sales;
use crate::views::limit_check::LimitCheck;
use crate::views::shelf::Shelf;
use crate::vocabulary::fault::mutant;
use crate::vocabulary::formats::Rules;
use crate::vocabulary::image_parts::{ArchivedRowSection, ImageError, check_section_position};

pub(crate) use self::claims::SupplyMemo;
pub(crate) use self::givers::MovedPlace;
pub(crate) use self::later::LaterRoomRow;
pub(crate) use self::room::{AddedState, RoomRow, check_room_settings};
pub use door_joins::JoinRules;
pub use givers::PlaceGivers;
pub use holders::{HolderNews, HolderStanding, RoomSummary};

borrower! {
    /// Says what a room has promised, and what it may promise.
    RoomCheck as room_check reads [log, stock, orders, sales, drops, limits, lists, groups, rooms]
        calls [Shelf, LimitCheck]
}

borrower! {
    /// Advances the rooms, and serves their buyers.
    Reception<'e> as reception changes [log, stock, limits, rooms]
        reads [orders, sales, drops, lists, groups] calls [LimitCheck, Journal, RoomCheck]
}

/// The shortest time between two regular steps of the rooms, in milliseconds. An idle leader
/// writes an entry only once a second, so steps can be that far apart.
const STEP_MS: u64 = 250;

/// All rooms, by the id of their sale.
pub(crate) struct Rooms {
    hash_key: HashKey,
    present: BTreeMap<u64, LedgerRoom>,
    /// The rooms of later draws, by their own id.
    later: BTreeMap<u64, LedgerRoom>,
    /// The time of the next step of each room, and the id of its sale.
    steps: BTreeSet<(u64, u64)>,
    /// The same for the steps that must not wait for the next regular entry.
    deadlines: BTreeSet<(u64, u64)>,
    /// The sales whose rooms must be published again. It is not part of an image.
    changed: BTreeSet<u64>,
    /// The sales whose rooms may have a record of a user. It is not part of an image.
    occupied: BTreeSet<u64>,
    /// The same for the turn of a cart.
    shopping: BTreeSet<u64>,
    /// Whether the proposer of the entry refuses claims and reservations because of its disk. It is
    /// not part of an image.
    is_disk_full: bool,
    products_read: AtomicU64,
}

impl Rooms {
    pub(crate) fn new(hash_key: HashKey) -> Self {
        Self {
            hash_key,
            present: BTreeMap::new(),
            later: BTreeMap::new(),
            steps: BTreeSet::new(),
            deadlines: BTreeSet::new(),
            changed: BTreeSet::new(),
            occupied: BTreeSet::new(),
            shopping: BTreeSet::new(),
            is_disk_full: false,
            products_read: AtomicU64::new(0),
        }
    }

    pub(crate) fn len(&self) -> u32 {
        self.present.len() as u32
    }

    fn count_reads(&self, products: usize) {
        self.products_read.fetch_add(products as u64, Ordering::Relaxed);
    }

    /// Removes a room from the table. The caller changes it, and returns it with [`Self::put`].
    fn take(&mut self, sale: u64) -> Option<LedgerRoom> {
        let room = self.present.remove(&sale)?;
        self.steps.remove(&(room.next_step_ms(), sale));
        self.deadlines.remove(&(room.deadline_ms(), sale));
        self.occupied.remove(&sale);
        self.shopping.remove(&sale);
        self.changed.insert(sale);
        Some(room)
    }

    fn put(&mut self, room: LedgerRoom) {
        let sale = room.state.sale;
        self.steps.insert((room.next_step_ms(), sale));
        self.deadlines.insert((room.deadline_ms(), sale));
        if !room.added.carts.is_empty() {
            self.shopping.insert(sale);
        }
        if room.has_users() {
            self.occupied.insert(sale);
        }
        self.changed.insert(sale);
        self.present.insert(sale, room);
    }

    /// Removes the room of a sale, if it has one.
    pub(crate) fn remove(&mut self, sale: u64) {
        self.take(sale);
    }

    /// The next time at which a room closes its early list, starts, or ends a wave.
    pub(crate) fn next_deadline_ms(&self) -> Option<u64> {
        self.deadlines.first().map(|(time_ms, _)| *time_ms).filter(|ms| *ms != u64::MAX)
    }

    /// Why the room of this sale does not allow a reservation. `None` if it does, or if the sale
    /// has no room.
    #[inline]
    pub(super) fn ticket_fault(
        &self,
        sale: u64,
        user: u64,
        tier: u8,
        quantity: u32,
    ) -> Option<TicketFault> {
        match self.present.get(&sale)?.admissions.ticket(user) {
            Some(ticket) if ticket.tier != tier => Some(TicketFault::NotAdmitted),
            Some(ticket) => (quantity > ticket.units).then_some(TicketFault::TooManyUnits),
            None => Some(TicketFault::NotAdmitted),
        }
    }

    /// The tier of the user's valid ticket, if the sale has a room that has issued one.
    pub(crate) fn ticket_tier(&self, sale: u64, user: u64) -> Option<u8> {
        Some(self.present.get(&sale)?.admissions.ticket(user)?.tier)
    }

    /// Deletes the ticket with which a user has reserved units. Returns whether a room had it.
    #[inline]
    pub(crate) fn use_ticket(&mut self, sale: u64, user: u64) -> bool {
        self.present.get_mut(&sale).is_some_and(|room| room.use_ticket(user))
    }

    /// Repeats that a user has used a ticket, or given it to another `receiver`. In the backup, the
    /// user may still wait for it. Returns whether the room had the ticket.
    pub(crate) fn end_turn(&mut self, sale: u64, user: u64, receiver: u64, rules: &Rules) -> bool {
        let Some(mut room) = self.take(sale) else { return false };
        let has_ticket = room.admissions.ticket(user).is_some();
        if !has_ticket {
            let below = if rules.takes_lost_places { turns::ALL_PLACES } else { room.end() };
            room.serve(user, below);
            room.added.turns.close_for(user);
        }
        if has_ticket && receiver != user {
            room.withdraw(receiver);
            room.admissions.hand_over(user, receiver);
        }
        room.use_ticket(user);
        room.withdraw(user);
        self.put(room);
        has_ticket
    }

    /// Deletes the tickets and applications of a user, so that their units go to the next users.
    pub(super) fn withdraw_user(&mut self, user: u64) {
        for sale in &self.occupied {
            self.present.get_mut(sale).expect("the sale has a room").withdraw(user);
        }
    }

    /// What format 3 lacks of each room, with the ids of its sale and of the room.
    pub(crate) fn freeze_added(&self) -> Vec<((u64, u64), AddedState)> {
        let rooms = self.present.values().chain(self.later.values());
        let used = rooms.filter(|room| room.added != AddedState::default());
        used.map(|room| ((room.state.sale, room.state.id), room.added.clone())).collect()
    }

    /// Call it after the rooms are loaded. `None` if no room has these ids.
    pub(crate) fn load_added(
        &mut self,
        (sale, line_id): (u64, u64),
        mut added: AddedState,
    ) -> Option<()> {
        self.find(sale, line_id)?;
        added.carts.index_loaded(self.hash_key);
        if !added.carts.is_empty() && !self.is_later(sale, line_id) {
            self.shopping.insert(sale);
        }
        self.find_mut(sale, line_id).added = added;
        Some(())
    }

    /// A copy of all rooms for an image, sorted by sale.
    pub(crate) fn freeze(&self) -> Vec<RoomRow> {
        self.present.values().map(LedgerRoom::to_row).collect()
    }

    pub(crate) fn is_disk_full(&self) -> bool {
        self.is_disk_full
    }

    /// Whether any sale has a room.
    #[inline]
    pub(crate) fn has_rooms(&self) -> bool {
        !self.present.is_empty()
    }

    /// An upper bound of the products that the rooms have read, for tests of their cost.
    pub(crate) fn products_read_by_rooms(&self) -> u64 {
        self.products_read.load(Ordering::Relaxed)
    }

    /// Whether any room has started, and is not paused.
    pub(crate) fn has_running_room(&self) -> bool {
        self.present.values().any(|room| room.state.is_drawn && !room.state.is_paused)
    }

    /// The ids of the sales whose rooms have changed since the last call.
    pub(crate) fn take_changed_rooms(&mut self) -> BTreeSet<u64> {
        std::mem::take(&mut self.changed)
    }

    pub(crate) fn add(&mut self, line_id: u64, sale: u64, ordering_key: KeySecret, now_ms: u64) {
        self.put(LedgerRoom::new(line_id, sale, ordering_key, now_ms, self.hash_key));
    }

    pub(crate) fn set_disk_full(&mut self, is_full: bool) {
        self.is_disk_full = is_full;
    }

    /// Loads and checks the next rooms of an image. The sales are loaded already.
    pub(crate) fn load_rooms(
        &mut self,
        log: &AppliedLog,
        sales: &Sales,
        section: &ArchivedRowSection<'_, RoomRow>,
        appendix: &[u8],
    ) -> Result<(), ImageError> {
        let index = section.index.to_native();
        let first = section.first.to_native();
        check_section_position(log.index(), self.len(), index, first)?;
        for row in section.rows.iter() {
            let row = rkyv::deserialize::<RoomRow, rkyv::rancor::Failure>(row).ok();
            let row = row.and_then(|mut row| {
                if !appendix.is_empty() {
                    row.extras = rkyv::from_bytes::<_, rkyv::rancor::Failure>(appendix).ok()?;
                }
                (row.extras.is_empty() == appendix.is_empty()).then_some(row)
            });
            let room = row
                .and_then(|row| LedgerRoom::from_row(row, log.now_ms(), self.hash_key))
                .filter(|room| {
                    let previous = self.present.last_key_value().map_or(0, |(sale, _)| *sale);
                    let key = sales.get(room.state.sale).and_then(|sale| sale.line_key);
                    room.state.sale > previous
                        && key.is_some_and(|key| key.line_id == room.state.id)
                });
            self.put(room.ok_or(ImageError::Damaged("a room is invalid"))?);
        }
        Ok(())
    }
}

impl Reception<'_, '_> {
    /// Changes the room of a sale. The closure can read the other parts of the ledger.
    fn change_room<T>(
        &mut self,
        sale: u64,
        change: impl FnOnce(&mut LedgerRoom, &RoomCheck<'_>) -> T,
    ) -> T {
        let mut room = self.rooms.take(sale).expect("the sale has a room");
        let was_drawn = room.state.is_drawn;
        let result = change(&mut room, &self.room_check());
        if room.state.is_drawn && !was_drawn {
            self.entry.effects.on_disclosure(&mut room.state.ordering_key.0);
        }
        self.rooms.put(room);
        result
    }

    /// Moves the planned draw to the start of a changed sale. Without this, the room would announce
    /// the old start until its next step, and would accept early joins after the new one.
    pub(crate) fn reschedule_room(&mut self, sale: u64) {
        mutant!(LineKeepsOldStart => return);
        let is_waiting = self.rooms.present.get(&sale).is_some_and(|room| !room.state.is_drawn);
        if is_waiting {
            self.change_room(sale, |room, check| {
                // The leader writes a time entry only for a deadline after the ledger time.
                let earliest_ms = check.log.now_ms().saturating_add(1);
                let start_ms = check.start_ms(sale, check.settings_of_sale(sale));
                room.state.start_ms = start_ms.max(earliest_ms);
            });
        }
    }

    /// Lets the room of a sale take a step, if it has a room.
    pub(crate) fn step_room_of(&mut self, sale: u64) {
        if self.rooms.present.contains_key(&sale) {
            self.change_room(sale, LedgerRoom::step);
        }
    }

    pub(crate) fn step_due_rooms(&mut self) {
        let due = self.rooms.steps.range(..=(self.log.now_ms(), u64::MAX));
        for sale in due.map(|(_, sale)| *sale).collect::<Vec<_>>() {
            self.change_room(sale, LedgerRoom::step);
        }
    }

    pub(crate) fn set_settings(&mut self, sale: u64, settings: LineSettings) {
        self.change_room(sale, |room, check| {
            room.set_settings(settings);
            room.step(check);
        });
    }
}

impl RoomCheck<'_> {
    /// The public state of the room of a sale.
    pub(crate) fn line(&self, name: SaleName) -> Option<LineView> {
        self.line_of(self.sales.by_name(name)?.id)
    }

    /// The public state of the room of the sale with this id.
    pub(crate) fn line_of(&self, sale: u64) -> Option<LineView> {
        Some(self.rooms.present.get(&sale)?.view(self.sales.get(sale)?.name))
    }
}
