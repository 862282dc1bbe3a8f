//! Advances a room: closes its early list, draws the order, and admits users in waves.
//!
//! The ledger does not know which positions belong to users who are still there. So a wave calls
//! more positions than it has tickets for, and keeps the best applicants:
//!
//! 1. The wave calls a range of positions for each tier. While no user comes, the range grows, and
//!    no place is skipped, because the shop may be down.
//! 2. The first applicant starts the time of the wave. A range that has grown gets more time.
//! 3. If there are too many applicants, the last one is removed, and the range then ends before
//!    this applicant. So the order decides, and not the speed of a user's connection. Applicants
//!    with set-aside units are removed last, because these units are theirs only for some time.
//! 4. At the end, all applicants get tickets, and the threshold rises beyond the last of them. A
//!    place below the threshold gets a ticket only if the room keeps it (`wishes`, `absences`).
//!
//! With thresholds and waves, the ledger needs no record for each waiting user.

use sluice_protocol::limits::LINE_TICKETS_MAX;
use sluice_protocol::line::order::{places_between, position_after};
use sluice_protocol::line::{FULL_TURNOUT_PPM, LinePhase, LineSettings};

use super::RoomCheck;
use super::admissions::RoomAdmission;
use super::room::{LedgerRoom, RoomState, TierCursor, WIDENINGS_MAX, Wave};
use super::supply::SaleSupply;
use crate::vocabulary::fault::mutant;
use crate::vocabulary::settings::LINE_REACTION_MS;

/// The longest time between two steps that counts as room time, in milliseconds. A working leader
/// writes an entry each second, so a longer gap is an outage.
const STEP_GAP_MS_MAX: u64 = 1500;

/// A wave calls this many times the places that it expects to need, and [`EXTRA_PLACES`] more. A
/// call that was not necessary costs only a request, but too few calls cost a whole wave.
const CALL_FACTOR: u64 = 2;
const EXTRA_PLACES: u64 = 16;

/// The expected turnout falls by at most this factor after each wave.
const WIDENING_FACTOR: u32 = 8;

impl LedgerRoom {
    /// Does everything that depends on time and on the stock.
    pub(crate) fn step(&mut self, check: &RoomCheck<'_>) {
        let supply = &check.supply_of(self);
        let now_ms = check.log.now_ms();
        self.survey = check.survey(self, supply);
        let gap_ms = now_ms.saturating_sub(self.state.stepped_ms);
        // The disk can have filled up at any time since the last step.
        let is_outage = gap_ms > STEP_GAP_MS_MAX || check.rooms.is_disk_full;
        self.state.stepped_ms += gap_ms;
        if is_outage || self.state.is_paused {
            self.state.paused_ms += gap_ms;
        }
        if !self.state.is_drawn && !check.shelf().is_drop_halted(self.state.sale) {
            self.prepare_draw(supply, now_ms);
        }
        let room_ms = self.room_ms();
        // Called users could not claim, so they get more time. After an outage it is short, because
        // a long wave would never end in a cluster that stalls now and then.
        if (is_outage || supply.is_shut) && self.state.wave.ends_ms != 0 {
            let limit_ms = if supply.is_shut { u32::MAX } else { LINE_REACTION_MS };
            let ends_ms = room_ms.saturating_add(self.settings().wave_ms.min(limit_ms).into());
            self.state.wave.ends_ms = self.state.wave.ends_ms.max(ends_ms);
        }
        if (is_outage || supply.is_shut) && supply.rules.protects_buyers {
            self.extend_tickets(room_ms);
        }
        let absence_ms = check.absence_ms(self);
        let forgives = supply.rules.forgives_absences && self.state.is_drawn;
        let was_stopped = is_outage || supply.is_shut || self.state.is_paused;
        if forgives {
            self.watch_absences(absence_ms, was_stopped);
        }
        self.added.off_since_ms = supply.is_off.then(|| self.added.off_since_ms.unwrap_or(now_ms));
        self.expire_tickets(room_ms, absence_ms > 0);
        self.expire_wishes(absence_ms);
        if !supply.is_shut {
            self.trim(supply);
        }
        let must_wait = supply.must_wait && supply.has_stock;
        let is_paused =
            self.state.is_drawn && (supply.is_shut || must_wait || check.rooms.is_disk_full);
        self.state.is_paused = is_paused;
        if !is_paused && (1..=room_ms).contains(&self.state.wave.ends_ms) {
            let tickets = match self.wishes.len() {
                0 if check.list_beside(self).is_none() => self.end_wave(room_ms, 0),
                _ => self.end_wave_with_wishes(check, supply),
            };
            if forgives {
                self.note_wave(&tickets);
            }
        }
        for index in 0..self.state.tiers.len() {
            let (own, common) = self.spare_units(supply, index);
            self.state.tiers[index].spare_units = own.saturating_add(common);
        }
        if self.state.is_drawn && self.state.wave.ends_ms == 0 {
            self.call(supply, is_paused, room_ms);
        }
        if forgives {
            self.watch_silence(was_stopped);
        }
        self.state.phase = self.current_phase(supply, is_paused) as u8;
    }

    /// Adds an applicant whose position is called. The room may remove this one or another one at
    /// once. `now_ms` is ledger time.
    pub(super) fn apply(&mut self, applicant: RoomAdmission, supply: &SaleSupply, now_ms: u64) {
        if supply.is_shut {
            return;
        }
        self.admissions.put(applicant);
        self.trim(supply);
        if self.admissions.applicants() > 0 {
            self.start_wave(now_ms);
        }
    }

    /// Ends the range of a tier before this position, so that the wave cannot pass it.
    pub(super) fn stop_calling_at(&mut self, tier: u8, position: u64) {
        let index = self.tier_index(tier);
        let cursor = &mut self.state.tiers[index];
        cursor.called_below = position.clamp(cursor.passed_below, cursor.called_below);
    }

    /// Starts the time of the wave, unless it runs. `now_ms` is ledger time.
    pub(super) fn start_wave(&mut self, now_ms: u64) {
        if self.state.wave.ends_ms == 0 {
            let room_ms = now_ms.saturating_sub(self.state.paused_ms);
            let periods = 1 + u64::from(self.state.wave.widenings);
            let duration_ms = periods * u64::from(self.settings().wave_ms);
            self.state.wave.ends_ms = room_ms.saturating_add(duration_ms);
        }
    }

    /// Changes the settings. A shorter wave and a higher rate also apply to the current wave.
    pub(crate) fn set_settings(&mut self, new: LineSettings) {
        let old = self.settings();
        let room_ms = self.room_ms();
        let wave = &mut self.state.wave;
        if new.wave_ms < old.wave_ms {
            wave.widens_ms = wave.widens_ms.min(room_ms.saturating_add(new.wave_ms.into()));
            // The wave must not end before its applicants claim again.
            let left_ms = new.wave_ms.max(LINE_REACTION_MS);
            wave.ends_ms = wave.ends_ms.min(room_ms.saturating_add(left_ms.into()));
        }
        if new.rate_per_minute > old.rate_per_minute {
            wave.opens_ms = wave.opens_ms.min(room_ms.saturating_add(new.duration_ms(1)));
        }
        self.state.settings = new.into();
    }

    /// Puts a tier that has just got its first user, who has joined late, at the front of the room.
    /// The places of the other tiers then count as ahead of this user. The tier expects one user up
    /// to the end of the room, so its first call reaches the user if units are set aside.
    pub(super) fn move_to_front(&mut self, index: usize) {
        let end = self.end();
        let crowd = self.state.early_list.crowd();
        let front = self.state.tiers.iter().map(|cursor| cursor.passed_below).fold(end, u64::min);
        let cursor = &mut self.state.tiers[index];
        cursor.passed_below = front;
        cursor.turnout_ppm = share_ppm(1, places_between(front, end, crowd) + 1).max(1);
    }

    /// The number of promised units that this supply does not cover.
    pub(super) fn lacking_units(&self, supply: &SaleSupply) -> u64 {
        let tiers = self.state.tiers.iter().zip(&supply.tiers);
        let of_tiers = tiers.map(|(cursor, units)| {
            let promised = self.admissions.units_of(cursor.tier);
            promised.saturating_sub(units.own).saturating_sub(units.common)
        });
        of_tiers.fold(self.promised_common_units(supply).saturating_sub(supply.common()), u64::max)
    }

    /// The room time of the last step.
    pub(super) fn room_ms(&self) -> u64 {
        self.state.stepped_ms - self.state.paused_ms
    }

    /// Closes the early list and draws the order, when their times have come.
    fn prepare_draw(&mut self, supply: &SaleSupply, now_ms: u64) {
        self.state.start_ms = supply.start_ms;
        if self.state.listed_ms.is_none() && now_ms >= self.list_closes_ms() {
            self.state.listed_ms = Some(now_ms);
        }
        let is_announced = self.settings().announcement.beacon.is_some();
        let lacks_value = supply.needs_beacon && is_announced && self.state.beacon_value.is_none();
        if now_ms < supply.start_ms || lacks_value {
            return;
        }
        self.state.is_drawn = true;
        self.state.start_ms = now_ms;
        // At first, the room expects that all users come.
        let joins = self.state.early_list.len;
        for cursor in self.state.tiers.iter_mut().filter(|cursor| cursor.early_joins > 0) {
            cursor.turnout_ppm = share_ppm(cursor.early_joins, joins).max(1);
        }
    }

    /// Leaves each ticket enough time for a user who was turned away to claim and reserve again.
    fn extend_tickets(&mut self, room_ms: u64) {
        let left_ms = self.settings().ticket_ms.min(LINE_REACTION_MS);
        let expires_ms = room_ms.saturating_add(left_ms.into()).min(u64::MAX - 1);
        for cursor in &self.state.tiers {
            while let Some(first) = self.admissions.first_of(cursor.tier)
                && first.expires_ms < expires_ms
            {
                self.admissions.put(RoomAdmission { expires_ms, ..first });
            }
        }
    }

    fn expire_tickets(&mut self, room_ms: u64, forgives: bool) {
        for cursor in &self.state.tiers {
            while let Some(first) = self.admissions.first_of(cursor.tier)
                && first.expires_ms < room_ms
            {
                self.admissions.remove(first.user);
                if forgives {
                    self.added.unfetched_ms.remove(&first.user);
                    self.added.turns.note_expiry(first.user, first.position, room_ms);
                }
            }
        }
    }

    /// Removes the last admissions, or some of their units, until the rate and the stock allow all
    /// others. It removes tickets only if the stock has shrunk, for example after a write-off.
    /// Their users keep their places.
    pub(super) fn trim(&mut self, supply: &SaleSupply) {
        while let Some((mut last, excess)) = self.find_excess(supply) {
            if excess < u64::from(last.units) && !self.admissions.is_named(last.user) {
                last.units -= excess as u32;
                self.admissions.put(last);
                continue;
            }
            self.admissions.remove(last.user);
            if last.is_applicant() {
                self.stop_calling_at(last.tier, last.position);
                // A later user of another tier must not take common units that return in this wave.
                self.state.wave.common_below = self.state.wave.common_below.min(last.position);
            } else if supply.rules.keeps_places {
                self.keep_place(last.user, last.tier, last.position, self.room_ms());
            }
        }
    }

    /// Finds an admission that must lose units, and the number of these units.
    fn find_excess(&self, supply: &SaleSupply) -> Option<(RoomAdmission, u64)> {
        let order = |admission: &RoomAdmission| (admission.expires_ms, admission.position);
        let keeps_set_aside = supply.rules.protects_buyers;
        mutant!(LineRateIgnoresSetAside => let keeps_set_aside = false);
        let mut last_for_rate = None;
        let mut last_with_common = None;
        for (cursor, units) in self.state.tiers.iter().zip(&supply.tiers) {
            let Some(last) = self.admissions.last_of(cursor.tier) else { continue };
            let common = self.admissions.units_of(cursor.tier).saturating_sub(units.own);
            let has_set_aside = keeps_set_aside && common < u64::from(last.units);
            let rank = (last.expires_ms, !has_set_aside, last.position);
            if last_for_rate.is_none_or(|(_, other)| rank > other) {
                last_for_rate = Some((last, rank));
            }
            let is_too_far = last.is_applicant() && last.position >= self.state.wave.common_below;
            let allowed = if is_too_far { 0 } else { units.common };
            if common > allowed {
                return Some((last, common - allowed));
            }
            if common > 0 && last_with_common.is_none_or(|(other, _)| order(&last) > order(&other))
            {
                last_with_common = Some((last, common));
            }
        }
        if self.admissions.applicants() > self.applicants_max() {
            return last_for_rate.map(|(last, _)| (last, u64::MAX));
        }
        let excess = self.promised_common_units(supply).saturating_sub(supply.common());
        let (last, common) = last_with_common?;
        (excess > 0).then_some((last, excess.min(common)))
    }

    fn applicants_max(&self) -> u64 {
        let space = (LINE_TICKETS_MAX as u64).saturating_sub(self.admissions.tickets());
        self.settings().tickets_per_wave().min(space)
    }

    /// The promised units of all tiers that their set-aside units do not cover.
    fn promised_common_units(&self, supply: &SaleSupply) -> u64 {
        let tiers = self.state.tiers.iter().zip(&supply.tiers);
        tiers
            .map(|(cursor, units)| self.admissions.units_of(cursor.tier).saturating_sub(units.own))
            .sum()
    }

    /// The set-aside and the common units that the room can still promise to the tier with this
    /// index.
    pub(super) fn spare_units(&self, supply: &SaleSupply, index: usize) -> (u64, u64) {
        let units = supply.tiers[index];
        let promised = self.admissions.units_of(self.state.tiers[index].tier);
        let common = supply.common().saturating_sub(self.promised_common_units(supply));
        let open_common = units.common.saturating_sub(promised.saturating_sub(units.own));
        (units.own.saturating_sub(promised), common.min(open_common))
    }

    fn end_wave_with_wishes(
        &mut self,
        check: &RoomCheck<'_>,
        supply: &SaleSupply,
    ) -> Vec<RoomAdmission> {
        let passed_below = self.grant_wishes(check, supply);
        let is_full = self.admissions.applicants() >= self.applicants_max();
        let tickets = self.end_wave(self.room_ms(), passed_below);
        self.settle_wishes();
        // Fewer users want the units that are left than those that this wave has promised. Far
        // fewer want them if some users have got nothing.
        for index in 0..self.state.tiers.len() {
            if !is_full && self.spare_units(supply, index) != (0, 0) {
                self.state.tiers[index].learn_turnout(0);
                if self.wishes.len() > 0 {
                    self.state.tiers[index].learn_turnout(0);
                }
            }
        }
        tickets
    }

    /// Gives all applicants their tickets, and returns them. It raises the thresholds beyond them,
    /// and at least to `passed_below`.
    fn end_wave(&mut self, room_ms: u64, passed_below: u64) -> Vec<RoomAdmission> {
        let settings = self.settings();
        let crowd = self.state.early_list.crowd();
        let expires_ms = room_ms.saturating_add(settings.ticket_ms.into()).min(u64::MAX - 1);
        let issued = self.admissions.applicants();
        let lasts =
            self.state.tiers.iter().filter_map(|cursor| self.admissions.last_of(cursor.tier));
        let ends =
            lasts.filter(RoomAdmission::is_applicant).map(|last| last.position.saturating_add(1));
        let end = ends.fold(passed_below, u64::max);
        let mut tickets = Vec::new();
        for cursor in &mut self.state.tiers {
            let mut admitted = 0;
            while let Some(last) =
                self.admissions.last_of(cursor.tier).filter(RoomAdmission::is_applicant)
            {
                self.admissions.put(RoomAdmission { expires_ms, ..last });
                tickets.push(last);
                admitted += 1;
            }
            let places = places_between(cursor.passed_below, cursor.called_below, crowd);
            if places > 0 {
                cursor.learn_turnout(share_ppm(admitted, places));
            }
            cursor.passed_below = end.clamp(cursor.passed_below, cursor.called_below);
            cursor.called_below = cursor.passed_below;
        }
        self.state.issued += issued;
        // The next wave issues its tickets one wave after it opens, or later.
        let wait_ms = settings.duration_ms(issued).saturating_sub(settings.wave_ms.into());
        self.state.wave = Wave { opens_ms: room_ms.saturating_add(wait_ms), ..Wave::default() };
        tickets
    }

    /// Chooses the ranges of a wave that has no applicant yet.
    fn call(&mut self, supply: &SaleSupply, is_paused: bool, room_ms: u64) {
        self.widen(room_ms);
        let may_call = !is_paused && room_ms >= self.state.wave.opens_ms;
        let crowd = self.state.early_list.crowd();
        let end = self.end();
        let calls_all = self.state.wave.widenings == WIDENINGS_MAX;
        let users_max = if may_call { self.applicants_max() } else { 0 };
        let range_end = |from: u64, units: u64, turnout_ppm: u64| match units.min(users_max) {
            0 => from,
            _ if calls_all => end,
            users => {
                let places = users * u64::from(FULL_TURNOUT_PPM) / turnout_ppm.max(1);
                position_after(from, places * CALL_FACTOR + EXTRA_PLACES, crowd).min(end)
            }
        };
        let spare: Vec<_> =
            (0..self.state.tiers.len()).map(|at| self.spare_units(supply, at)).collect();

        // The common units go to the earliest users of all tiers that may take them.
        let sharing = || self.state.tiers.iter().zip(&spare).filter(|(_, (_, common))| *common > 0);
        let from = sharing().map(|(cursor, _)| cursor.passed_below).min().unwrap_or(0);
        let common = sharing().map(|(_, (_, common))| *common).max().unwrap_or(0);
        let at_front = sharing().filter(|(cursor, _)| cursor.passed_below == from);
        let turnout_ppm = at_front.map(|(cursor, _)| u64::from(cursor.turnout_ppm)).sum();
        let common_below = range_end(from, common, turnout_ppm);

        self.state.wave.common_below = common_below;
        for (cursor, (own, common)) in self.state.tiers.iter_mut().zip(spare) {
            let below = range_end(cursor.passed_below, own, cursor.turnout_ppm.into());
            // The range cannot grow any more. The users of other tiers keep the waves busy, so
            // `calls_all` would never reach a user who is millions of places away.
            let is_widest = below > cursor.passed_below && cursor.turnout_ppm == 1;
            let own_below = if is_widest && supply.rules.protects_buyers { end } else { below };
            cursor.called_below = own_below.max(if common > 0 { common_below } else { 0 });
        }
    }

    /// Lowers the expected turnout after each period in which no called user has come.
    fn widen(&mut self, room_ms: u64) {
        let end = self.end();
        let wave_ms = self.settings().wave_ms;
        let RoomState { tiers, wave, .. } = &mut self.state;
        let can_grow =
            |cursor: &TierCursor| (cursor.passed_below + 1..end).contains(&cursor.called_below);
        if tiers.iter().any(can_grow) {
            if room_ms < wave.widens_ms {
                return;
            }
            for cursor in tiers.iter_mut().filter(|cursor| can_grow(cursor)) {
                cursor.learn_turnout(0);
            }
            wave.widenings = (wave.widenings + 1).min(WIDENINGS_MAX);
        }
        wave.widens_ms = room_ms.saturating_add(wave_ms.into());
    }

    fn current_phase(&self, supply: &SaleSupply, is_paused: bool) -> LinePhase {
        let has_units = self.state.tiers.is_empty()
            || self.admissions.applicants() > 0
            || self.state.tiers.iter().any(|cursor| cursor.spare_units > 0);
        match () {
            () if supply.is_closed => LinePhase::Closed,
            () if self.state.listed_ms.is_none() => LinePhase::Gathering,
            () if !self.state.is_drawn => LinePhase::AwaitingDraw,
            () if supply.have_products_closed && supply.rules.keeps_places => LinePhase::Closed,
            () if supply.is_paused => LinePhase::Paused,
            () if !supply.has_stock => LinePhase::NoStock,
            () if is_paused => LinePhase::Paused,
            () if has_units => LinePhase::Admitting,
            () => LinePhase::AllTaken,
        }
    }
}

impl TierCursor {
    /// Moves the expected turnout towards that of the last wave.
    fn learn_turnout(&mut self, observed_ppm: u32) {
        let lowest = (self.turnout_ppm / WIDENING_FACTOR).max(1);
        self.turnout_ppm = ((self.turnout_ppm + 7 * observed_ppm) / 8).max(lowest);
    }
}

/// The share of `part` in `whole`, in millionths. It is at most 100 percent.
fn share_ppm(part: u64, whole: u64) -> u32 {
    (u128::from(part.min(whole)) * u128::from(FULL_TURNOUT_PPM) / u128::from(whole.max(1))) as u32
}
