//! Which places of a room can still get a ticket, although the room has passed them.
//!
//! A passed place costs no memory: the room only remembers when its thresholds have risen. It does
//! remember the users who have had a ticket, until it would forgive none of their places. Absences
//! run on room time.
//!
//! Deliberately not here: what a room does with a user who returns (`absences`).

use std::collections::BTreeMap;

use sluice_protocol::drops::Packed;
use sluice_protocol::limits::{LINE_TICKETS_MAX, LINE_WISHES_MAX};
use sluice_protocol::line::order::EARLY_END;
use sluice_protocol::packed;

/// A room keeps one threshold of each tier for each such period, in milliseconds. So an absence can
/// last this much longer than its setting.
const RISE_PERIOD_MS: u64 = 1000;

/// How long a room at least remembers a user with a ticket, in milliseconds. It outlasts a puzzle.
const SERVED_MS_MIN: u64 = 10 * 60_000;

/// How many expired tickets a place gets back. With more, a squatter would block units for longer.
const LAPSES_MAX: u8 = 2;

/// A takeover spends the places below this position, because no event says which one has bought.
pub(super) const ALL_PLACES: u64 = 2 * EARLY_END;

packed! {
    /// The turns that a room has given or passed.
    #[derive(Default)]
    pub(super) struct RoomTurns {
        /// For each tier, the lowest position that was passed less than an absence ago.
        floors: BTreeMap<u8, u64>,
        /// The later thresholds, by the time until which they were reached, and by tier.
        rises: BTreeMap<(u64, u8), u64>,
        /// For each user who has had a turn, the position below which the user's places are spent.
        served: BTreeMap<u64, u64>,
        /// The ledger time of each such turn, by this position and the user.
        served_ms: BTreeMap<(u64, u64), u64>,
        /// For each position with a ticket that has ended unused, how many have expired.
        lapses: BTreeMap<u64, u8>,
        /// For each position that can get another ticket, the holder and the end of the last one.
        reopened_ms: BTreeMap<u64, (u64, u64)>,
    }
}

impl RoomTurns {
    /// The room knows nothing about the places below the first threshold that it sees. They may
    /// have bought before an upgrade, so it forgives none of them.
    pub(super) fn watch_tier(&mut self, tier: u8, passed_below: u64) {
        self.floors.entry(tier).or_insert(passed_below);
    }

    pub(super) fn note_rise(&mut self, tier: u8, passed_below: u64, room_ms: u64) {
        let until_ms = room_ms.checked_next_multiple_of(RISE_PERIOD_MS).unwrap_or(u64::MAX);
        self.rises.insert((until_ms, tier), passed_below);
    }

    /// The position below which the places of a user are spent, if the user has had a turn.
    pub(super) fn served_below(&self, user: u64) -> Option<u64> {
        self.served.get(&user).copied()
    }

    /// The ledger time of the last turn of a user.
    pub(super) fn served_at_ms(&self, user: u64) -> Option<u64> {
        self.served_ms.get(&(self.served_below(user)?, user)).copied()
    }

    pub(super) fn is_spent(&self, user: u64, position: u64) -> bool {
        self.served_below(user).is_some_and(|below| position < below)
            && !self.reopened_ms.contains_key(&position)
    }

    /// Whether a passed place that is not spent comes back in time.
    pub(super) fn is_in_time(&self, tier: u8, position: u64) -> bool {
        self.reopened_ms.contains_key(&position)
            || self.floors.get(&tier).is_some_and(|floor| position >= *floor)
    }

    /// Spends the places of a user below a position.
    pub(super) fn serve(&mut self, user: u64, below: u64, now_ms: u64) {
        let known = self.served.entry(user).or_default();
        self.served_ms.remove(&(*known, user));
        *known = below.max(*known);
        self.served_ms.insert((*known, user), now_ms);
        if self.served.len() > LINE_TICKETS_MAX
            && let Some(((below, first), _)) = self.served_ms.pop_first()
        {
            self.served.remove(&first);
            self.floors.values_mut().for_each(|floor| *floor = below.max(*floor));
        }
    }

    /// Lets a user have a new place, although a takeover has spent [`ALL_PLACES`].
    pub(super) fn allow_from(&mut self, user: u64, position: u64) {
        if let Some(served_ms) = self.served_ms.remove(&(ALL_PLACES, user)) {
            self.served.remove(&user);
            self.serve(user, position, served_ms);
        }
    }

    /// Whether any ticket of a position has ended unused.
    pub(super) fn has_lapsed(&self, position: u64) -> bool {
        self.lapses.contains_key(&position)
    }

    /// Lets a position whose ticket has expired get another, unless it has had too many.
    pub(super) fn note_expiry(&mut self, user: u64, position: u64, room_ms: u64) {
        let lapses = self.lapses.entry(position).or_default();
        if *lapses < LAPSES_MAX {
            *lapses += 1;
            self.reopen(user, position, room_ms);
        }
    }

    /// Lets a position whose ticket has ended unused get another.
    pub(super) fn reopen(&mut self, user: u64, position: u64, room_ms: u64) {
        self.lapses.entry(position).or_default();
        self.reopened_ms.insert(position, (user, room_ms));
        // The table never shrinks, so a position that leaves it would leave it again at once.
        if self.lapses.len() > LINE_WISHES_MAX
            && let Some((first, _)) = self.lapses.pop_first()
        {
            self.close(first);
        }
    }

    /// Undoes [`Self::reopen`].
    pub(super) fn close(&mut self, position: u64) {
        self.reopened_ms.remove(&position);
    }

    /// The same for a takeover, which knows only the user.
    pub(super) fn close_for(&mut self, user: u64) {
        self.reopened_ms.retain(|_, (holder, _)| *holder != user);
    }

    /// Ends the absences that are over, and forgets the users whose places are below all floors.
    pub(super) fn expire(&mut self, absence_ms: u64, room_ms: u64, now_ms: u64) {
        let is_over = |since_ms: u64| since_ms.saturating_add(absence_ms) < room_ms;
        self.reopened_ms.retain(|_, (_, since_ms)| !is_over(*since_ms));
        while let Some(rise) = self.rises.first_entry().filter(|rise| is_over(rise.key().0)) {
            let floor = self.floors.entry(rise.key().1).or_default();
            *floor = rise.remove().max(*floor);
        }
        let floor = self.floors.values().copied().min().unwrap_or(0);
        while let Some((&(below, user), since_ms)) = self.served_ms.first_key_value()
            && below <= floor
            && since_ms.saturating_add(SERVED_MS_MIN) < now_ms
        {
            self.served_ms.pop_first();
            self.served.remove(&user);
        }
    }
}
