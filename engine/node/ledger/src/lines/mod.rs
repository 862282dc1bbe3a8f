//! Lines: the waiting rooms of sales.
//!
//! The ledger has no record for a user who waits. A join changes a counter and a Merkle tree, and
//! an early join also creates an event, which the event files keep. The user keeps a signed place.
//! The ledger has records only for applicants and valid tickets, and their units never exceed the
//! stock that their owners may buy. It also keeps a limited number of wishes, places, turns and
//! lots.
//!
//! - `line`: the state of one line, and its public view
//! - `early_list`: the Merkle tree and the size of the early crowd
//! - `admissions`: the applicants and the tickets of a line
//! - `supply`: the units that the tiers of a line may buy
//! - `bounds`: the units of one product that one user may have
//! - `wishes`: the users who wait for certain products; `wish_rules`: keeps and grants them
//! - `waves`: calls positions, chooses applicants, and issues tickets
//! - `short_line`: gives tickets at once while nobody waits
//! - `turns`: the passed places that can return; `absences`: forgives them
//! - `cart_turns`: the carts that have used a ticket; `shopping`: lets them grow
//! - `lots`: the guests of each address; `door_joins`: who may join through a door
//! - `standstill`: an outage of the shop, and a room that is off
//! - `moved_places`: gives places to other users; `givers`: the users who have done so
//! - `lost_places`: the places that the backup of a restored line lacks
//! - `later`: the lines of the later draws of a drop
//! - `late_confirm`: keeps late confirms and buyers without tickets away from promised units
//! - `commands`: put, remove, beacon value, join, bind and leave; `claims`: answers claims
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
mod early_list;
mod givers;
mod late_confirm;
mod later;
mod line;
mod lost_places;
mod lots;
mod moved_places;
mod shopping;
mod short_line;
mod staff_orders;
mod standstill;
mod supply;
mod turns;
mod visits;
mod waves;
mod wish_rules;
mod wishes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};

use sluice_protocol::line::LineView;
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::TicketFault;

use crate::command::{ArchivedCommandBatch, ArchivedEntryPayload};
use crate::fault::mutant;
use crate::formats::Rules;
use crate::tables::image_parts::{ArchivedRowSection, ImageError, check_section_position};
pub(super) use claims::SupplyMemo;
pub use door_joins::JoinRules;
pub(super) use early_list::EarlyList;
pub(super) use givers::MovedPlace;
pub use givers::PlaceGivers;
pub(super) use later::LaterLineRow;
use line::LedgerLine;

use crate::{Market, Planning, Waves};
pub(super) use line::{LineRow, RoomState, check_line_settings};

/// The shortest time between two regular steps of the lines, in milliseconds. An idle leader
/// writes an entry only once a second, so steps can be that far apart.
const STEP_MS: u64 = 250;

/// All lines, by the id of their sale.
#[derive(Default)]
pub(super) struct Rooms {
    lines: BTreeMap<u64, LedgerLine>,
    /// The lines of later draws, by their own id.
    later: BTreeMap<u64, LedgerLine>,
    /// The time of the next step of each line, and the id of its sale.
    steps: BTreeSet<(u64, u64)>,
    /// The same for the steps that must not wait for the next regular entry.
    deadlines: BTreeSet<(u64, u64)>,
    /// The sales whose lines must be published again. It is not part of an image.
    changed: BTreeSet<u64>,
    /// The sales whose lines may have a record of a user. It is not part of an image.
    occupied: BTreeSet<u64>,
    /// The same for the turn of a cart.
    shopping: BTreeSet<u64>,
    /// Whether the proposer of the entry refuses claims and reservations because of its disk. It is
    /// not part of an image.
    is_disk_full: bool,
    products_read: AtomicU64,
}

impl Rooms {
    pub(super) fn len(&self) -> u32 {
        self.lines.len() as u32
    }

    fn count_reads(&self, products: usize) {
        self.products_read.fetch_add(products as u64, Ordering::Relaxed);
    }

    /// Removes a line from the table. The caller changes it, and returns it with [`Self::put`].
    fn take(&mut self, sale: u64) -> Option<LedgerLine> {
        let line = self.lines.remove(&sale)?;
        self.steps.remove(&(line.next_step_ms(), sale));
        self.deadlines.remove(&(line.deadline_ms(), sale));
        self.occupied.remove(&sale);
        self.shopping.remove(&sale);
        self.changed.insert(sale);
        Some(line)
    }

    fn put(&mut self, line: LedgerLine) {
        let sale = line.state.sale;
        self.steps.insert((line.next_step_ms(), sale));
        self.deadlines.insert((line.deadline_ms(), sale));
        if !line.room.carts.is_empty() {
            self.shopping.insert(sale);
        }
        if line.has_users() {
            self.occupied.insert(sale);
        }
        self.changed.insert(sale);
        self.lines.insert(sale, line);
    }

    /// Removes the line of a sale, if it has one.
    pub(super) fn remove(&mut self, sale: u64) {
        self.take(sale);
    }

    /// The next time at which a line closes its early list, starts, or ends a wave.
    pub(super) fn next_deadline_ms(&self) -> Option<u64> {
        self.deadlines.first().map(|(time_ms, _)| *time_ms).filter(|ms| *ms != u64::MAX)
    }

    /// Why the line of this sale does not allow a reservation. `None` if it does, or if the sale
    /// has no line.
    #[inline]
    pub(super) fn ticket_fault(
        &self,
        sale: u64,
        user: u64,
        tier: u8,
        quantity: u32,
    ) -> Option<TicketFault> {
        match self.lines.get(&sale)?.admissions.ticket(user) {
            Some(ticket) if ticket.tier != tier => Some(TicketFault::NotAdmitted),
            Some(ticket) => (quantity > ticket.units).then_some(TicketFault::TooManyUnits),
            None => Some(TicketFault::NotAdmitted),
        }
    }

    /// The tier of the user's valid ticket, if the sale has a line that has issued one.
    pub(super) fn ticket_tier(&self, sale: u64, user: u64) -> Option<u8> {
        Some(self.lines.get(&sale)?.admissions.ticket(user)?.tier)
    }

    /// Deletes the ticket with which a user has reserved units. Returns whether a line had it.
    #[inline]
    pub(super) fn use_ticket(&mut self, sale: u64, user: u64) -> bool {
        self.lines.get_mut(&sale).is_some_and(|line| line.use_ticket(user))
    }

    /// Repeats that a user has used a ticket, or given it to another `receiver`. In the backup, the
    /// user may still wait for it. Returns whether the line had the ticket.
    pub(super) fn end_turn(&mut self, sale: u64, user: u64, receiver: u64, rules: &Rules) -> bool {
        let Some(mut line) = self.take(sale) else { return false };
        let has_ticket = line.admissions.ticket(user).is_some();
        if !has_ticket {
            let below = if rules.takes_lost_places { turns::ALL_PLACES } else { line.end() };
            line.serve(user, below);
            line.room.turns.close_for(user);
        }
        if has_ticket && receiver != user {
            line.withdraw(receiver);
            line.admissions.hand_over(user, receiver);
        }
        line.use_ticket(user);
        line.withdraw(user);
        self.put(line);
        has_ticket
    }

    /// Deletes the tickets and applications of a user, so that their units go to the next users.
    pub(super) fn withdraw_user(&mut self, user: u64) {
        for sale in &self.occupied {
            self.lines.get_mut(sale).expect("the sale has a line").withdraw(user);
        }
    }

    /// What format 3 lacks of each line, with the ids of its sale and of the line.
    pub(super) fn freeze_rooms(&self) -> Vec<((u64, u64), RoomState)> {
        let lines = self.lines.values().chain(self.later.values());
        let used = lines.filter(|line| line.room != RoomState::default());
        used.map(|line| ((line.state.sale, line.state.id), line.room.clone())).collect()
    }

    /// Call it after the lines are loaded. `None` if no line has these ids.
    pub(super) fn load_room(&mut self, (sale, line_id): (u64, u64), room: RoomState) -> Option<()> {
        self.find(sale, line_id)?;
        if !room.carts.is_empty() && !self.is_later(sale, line_id) {
            self.shopping.insert(sale);
        }
        self.find_mut(sale, line_id).room = room;
        Some(())
    }

    /// A copy of all lines for an image, sorted by sale.
    pub(super) fn freeze(&self) -> Vec<LineRow> {
        self.lines.values().map(LedgerLine::to_row).collect()
    }

    pub(crate) fn is_disk_full(&self) -> bool {
        self.is_disk_full
    }

    /// Whether any sale has a line.
    #[inline]
    pub(crate) fn has_lines(&self) -> bool {
        !self.lines.is_empty()
    }

    /// An upper bound of the products that the lines have read, for tests of their cost.
    pub(crate) fn products_read_by_lines(&self) -> u64 {
        self.products_read.load(Ordering::Relaxed)
    }

    /// Whether any line has started, and is not paused.
    pub(crate) fn has_running_line(&self) -> bool {
        self.lines.values().any(|line| line.state.is_drawn && !line.state.is_paused)
    }

    /// The ids of the sales whose lines have changed since the last call.
    pub(crate) fn take_changed_lines(&mut self) -> BTreeSet<u64> {
        std::mem::take(&mut self.changed)
    }
}

impl Planning<'_, '_> {
    /// Advances the drops, and the lines whose step is due. It runs before the commands, so that no
    /// join enters an early list after its end.
    pub(super) fn step_lines(&mut self, payload: &ArchivedEntryPayload) {
        let is_disk_full = self.log.rules().protects_buyers
            && (self.log.is_paused()
                || matches!(payload.batches.last(), Some(ArchivedCommandBatch::PauseLines)));
        mutant!(LineIgnoresFullDisk => let is_disk_full = false);
        self.rooms.is_disk_full = is_disk_full;
        self.advance_drops();
        let due = self.rooms.steps.range(..=(self.log.now_ms(), u64::MAX));
        for sale in due.map(|(_, sale)| *sale).collect::<Vec<_>>() {
            self.waves().change_line(sale, LedgerLine::step);
        }
    }
}

impl Waves<'_> {
    /// Changes the line of a sale. The closure can read the other parts of the ledger.
    fn change_line<T>(
        &mut self,
        sale: u64,
        change: impl FnOnce(&mut LedgerLine, &Market<'_>) -> T,
    ) -> T {
        let mut line = self.rooms.take(sale).expect("the sale has a line");
        let result = change(&mut line, &self.market());
        self.rooms.put(line);
        result
    }

    /// Loads and checks the next lines of an image. The sales are loaded already.
    pub(super) fn load_lines(
        &mut self,
        section: &ArchivedRowSection<'_, LineRow>,
        appendix: &[u8],
    ) -> Result<(), ImageError> {
        let index = section.index.to_native();
        let first = section.first.to_native();
        check_section_position(self.log.index(), self.rooms.len(), index, first)?;
        for row in section.rows.iter() {
            let row = rkyv::deserialize::<LineRow, rkyv::rancor::Failure>(row).ok();
            let row = row.and_then(|mut row| {
                if !appendix.is_empty() {
                    row.extras = rkyv::from_bytes::<_, rkyv::rancor::Failure>(appendix).ok()?;
                }
                (row.extras.is_empty() == appendix.is_empty()).then_some(row)
            });
            let line =
                row.and_then(|row| LedgerLine::from_row(row, self.log.now_ms())).filter(|line| {
                    let previous = self.rooms.lines.last_key_value().map_or(0, |(sale, _)| *sale);
                    let key = self.sales.get(line.state.sale).and_then(|sale| sale.line_key);
                    line.state.sale > previous
                        && key.is_some_and(|key| key.line_id == line.state.id)
                });
            self.rooms.put(line.ok_or(ImageError::Damaged("a line is invalid"))?);
        }
        Ok(())
    }

    /// Moves the planned draw to the start of a changed sale. Without this, the line would announce
    /// the old start until its next step, and would accept early joins after the new one.
    pub(super) fn reschedule_line(&mut self, sale: u64) {
        mutant!(LineKeepsOldStart => return);
        let is_waiting = self.rooms.lines.get(&sale).is_some_and(|line| !line.state.is_drawn);
        if is_waiting {
            self.change_line(sale, |line, market| {
                // The leader writes a time entry only for a deadline after the ledger time.
                let earliest_ms = market.log.now_ms().saturating_add(1);
                let start_ms = market.start_ms(sale, market.settings_of_sale(sale));
                line.state.start_ms = start_ms.max(earliest_ms);
            });
        }
    }

    /// Lets the line of a sale take a step, if it has a line.
    pub(crate) fn step_line_of(&mut self, sale: u64) {
        if self.rooms.lines.contains_key(&sale) {
            self.change_line(sale, LedgerLine::step);
        }
    }
}

impl Market<'_> {
    /// The public state of the line of a sale.
    pub(crate) fn line(&self, name: SaleName) -> Option<LineView> {
        self.line_of(self.sales.by_name(name)?.id)
    }

    /// The public state of the line of the sale with this id.
    pub(crate) fn line_of(&self, sale: u64) -> Option<LineView> {
        Some(self.rooms.lines.get(&sale)?.view(self.sales.get(sale)?.name))
    }
}
