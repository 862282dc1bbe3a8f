//! The state of one room, its public view, and its form in an image.
//!
//! Waves and tickets run on *room time*. It is ledger time without the pauses of the room. So no
//! user loses a place or a ticket while the cluster or the shop is down, the sale is closed, the
//! room is off, an order system lags, or the disk or the ledger is full.
//!
//! Deliberately not here: how a room advances (`waves`).

use std::collections::BTreeMap;

use rkyv::with::Skip;
use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::drops::Packed;
use sluice_protocol::limits::{
    BEACON_GAP_MS_MIN, LINE_PERIOD_MS_MAX, LINE_PERIOD_MS_MIN, LINE_TICKETS_MAX, LINE_WISHES_MAX,
    QUANTITY_MAX, SALE_NAME_MAX,
};
use sluice_protocol::line::order::{self, Bytes32, EARLY_END};
use sluice_protocol::line::{
    FULL_TURNOUT_PPM, LinePhase, LineSettings, LineSettingsRecord, LineView, TierProgress,
};
use sluice_protocol::sale::SaleName;
use sluice_protocol::schedule::Opening;
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{RefusedField, packed};

use super::STEP_MS;
use super::admissions::{ProductPromise, RoomAdmission, RoomAdmissions};
use super::cart_turns::CartTurns;
use super::givers::PlaceGivers;
use super::lots::AddressLots;
use super::turns::RoomTurns;
use super::wishes::{RoomWish, RoomWishes};
use crate::containers::HashKey;
use crate::state::early_list::EarlyList;
use crate::vocabulary::command::WireBytes;
use crate::vocabulary::outcome::{Outcome, Refusal, check_range};

/// After this many periods without an applicant, a wave calls all remaining users.
pub(super) const WIDENINGS_MAX: u8 = 7;

/// How far a room has come for one tier. [`TierProgress`] describes the fields.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, Default)]
pub(crate) struct TierCursor {
    pub(super) tier: u8,
    /// The number of its early joins.
    pub(super) early_joins: u64,
    pub(super) turnout_ppm: u32,
    pub(super) passed_below: u64,
    pub(super) called_below: u64,
    pub(super) spare_units: u64,
}

/// The current wave. Its times are room time.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, Default)]
pub(crate) struct Wave {
    /// The wave calls no position before this time, so that the room keeps its rate.
    pub(super) opens_ms: u64,
    /// When the wave calls more positions if it still has no applicant.
    pub(super) widens_ms: u64,
    /// How often it has done so.
    pub(super) widenings: u8,
    /// When it ends. 0 until its first applicant has come.
    pub(super) ends_ms: u64,
    /// An applicant from this position on may take only set-aside units. The common units belong
    /// to earlier users of other tiers, who are not called yet.
    pub(super) common_below: u64,
}

/// The state of a room, except its admissions.
#[derive(Archive, Serialize, Deserialize, Clone, Debug)]
pub(crate) struct RoomState {
    pub(super) id: u64,
    pub(super) sale: u64,
    #[rkyv(with = WireBytes<72>)]
    pub(super) settings: LineSettingsRecord,
    #[rkyv(with = WireBytes<32>)]
    pub(super) ordering_key: KeySecret,
    pub(super) beacon_value: Option<[u8; 32]>,
    pub(super) early_list: EarlyList,
    /// The ledger time at which the early list has closed.
    pub(super) listed_ms: Option<u64>,
    pub(super) is_drawn: bool,
    /// The planned ledger time of the draw, and later its real time.
    pub(super) start_ms: u64,
    pub(super) late_joins: u64,
    /// The number of a [`LinePhase`], as of the last step.
    pub(super) phase: u8,
    /// The ledger time of the last step.
    pub(super) stepped_ms: u64,
    /// Whether room time stands still since the last step.
    pub(super) is_paused: bool,
    /// Ledger time minus room time.
    pub(super) paused_ms: u64,
    pub(super) wave: Wave,
    /// The tiers of all users who have joined, sorted by number.
    pub(super) tiers: Vec<TierCursor>,
    pub(super) issued: u64,
    pub(super) used: u64,
}

/// The free units of the products that are open for one tier.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, Default)]
pub(crate) struct TierSupply {
    /// The units that are set aside for this tier.
    pub(super) own: u64,
    /// The units that are set aside for no tier.
    pub(super) common: u64,
}

/// What the last step has found in a sale with many products. Claims read this in place of the
/// products. It can only make applicants, because a wave ends in a step.
#[derive(Archive, Serialize, Deserialize, Clone, Debug)]
pub(crate) struct SaleSurvey {
    pub(super) is_shut: bool,
    /// For each tier its supply, and the ids of the products of which a user can have most.
    pub(super) tiers: Vec<(TierSupply, Vec<u64>)>,
}

/// What format 1 lacks. An image has it in the appendix of the room's section.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, Default)]
pub(crate) struct RoomExtras {
    wishes: Vec<RoomWish>,
    promises: Vec<ProductPromise>,
    survey: Option<SaleSurvey>,
}

impl RoomExtras {
    pub(crate) fn is_empty(&self) -> bool {
        self.wishes.is_empty() && self.promises.is_empty() && self.survey.is_none()
    }
}

packed! {
    /// What format 3 lacks. An image has it with the drops.
    #[derive(Default)]
    pub(crate) struct AddedState {
        /// `None` = the default. A drop has it in its terms.
        pub(super) absence_ms: Option<u32>,
        /// The ledger time until which the shop counts as down.
        pub(super) outage_until_ms: u64,
        /// The ledger time of the first step since the room was switched off.
        pub(super) off_since_ms: Option<u64>,
        pub(super) turns: RoomTurns,
        /// For each user who has not seen the ticket yet, its position and its room time.
        pub(super) unfetched_ms: BTreeMap<u64, (u64, u64)>,
        /// The room time until which the earlier tickets have used up the rate.
        pub(super) rate_used_ms: u64,
        /// The end of the room at a room time, if all places have been called in vain since.
        pub(super) listening: Option<(u64, u64)>,
        /// The places before this position have been called for a whole wave.
        pub(super) silent_below: u64,
        /// It must stay just before `carts`.
        pub(super) lots: AddressLots,
        /// It must stay the last field.
        pub(super) carts: CartTurns,
    }
}

/// A room in an image.
#[derive(Archive, Serialize, Deserialize, Clone, Debug)]
pub(crate) struct RoomRow {
    state: RoomState,
    /// Sorted by user.
    admissions: Vec<RoomAdmission>,
    #[rkyv(with = Skip)]
    pub(crate) extras: RoomExtras,
}

impl RoomRow {
    /// The ordering key, and whether the draw has made it public.
    pub(crate) fn ordering_key_mut(&mut self) -> (&mut KeySecret, bool) {
        (&mut self.state.ordering_key, self.state.is_drawn)
    }

    /// Replaces the ordering key with its public hash. Call it before computing a digest.
    pub(crate) fn hide_secrets(&mut self) {
        self.state.ordering_key = KeySecret(order::commitment(&self.state.ordering_key.0).0);
    }
}

/// One room.
pub(crate) struct LedgerRoom {
    pub(super) state: RoomState,
    pub(super) admissions: RoomAdmissions,
    pub(super) wishes: RoomWishes,
    pub(super) survey: Option<SaleSurvey>,
    pub(super) moved: PlaceGivers,
    pub(super) added: AddedState,
}

impl LedgerRoom {
    pub(crate) fn new(
        id: u64,
        sale: u64,
        ordering_key: KeySecret,
        now_ms: u64,
        hash_key: HashKey,
    ) -> Self {
        let state = RoomState {
            id,
            sale,
            settings: LineSettings::default().into(),
            ordering_key,
            beacon_value: None,
            early_list: EarlyList::default(),
            listed_ms: None,
            is_drawn: false,
            start_ms: Opening::Unscheduled.to_field(),
            late_joins: 0,
            phase: LinePhase::Gathering as u8,
            stepped_ms: now_ms,
            is_paused: false,
            paused_ms: 0,
            wave: Wave::default(),
            tiers: Vec::new(),
            issued: 0,
            used: 0,
        };
        Self::with_state(state, hash_key)
    }

    fn with_state(state: RoomState, hash_key: HashKey) -> Self {
        Self {
            state,
            admissions: RoomAdmissions::new(hash_key),
            wishes: RoomWishes::default(),
            survey: None,
            moved: PlaceGivers::default(),
            added: AddedState::default(),
        }
    }

    /// The index of a tier whose users have joined.
    pub(super) fn tier_index(&self, tier: u8) -> usize {
        self.state.tiers.iter().position(|it| it.tier == tier).expect("the tier has joined")
    }

    pub(super) fn cursor(&self, tier: u8) -> &TierCursor {
        &self.state.tiers[self.tier_index(tier)]
    }

    /// The survey, unless a tier has joined since.
    pub(super) fn survey(&self) -> Option<&SaleSurvey> {
        self.survey.as_ref().filter(|survey| survey.tiers.len() == self.state.tiers.len())
    }

    /// Deletes the ticket, the application or the wish of a user.
    pub(super) fn withdraw(&mut self, user: u64) {
        self.admissions.remove(user);
        self.wishes.remove(user);
    }

    /// Whether the room has a record of any user.
    pub(super) fn has_users(&self) -> bool {
        !self.admissions.is_empty() || self.wishes.with_places().next().is_some()
    }

    pub(crate) fn settings(&self) -> LineSettings {
        self.state.settings.into()
    }

    pub(super) fn phase(&self) -> LinePhase {
        LinePhase::from_byte(self.state.phase).expect("the phase was checked when it was loaded")
    }

    /// The position after that of the last user.
    pub(super) fn end(&self) -> u64 {
        EARLY_END + self.state.late_joins
    }

    /// Converts a room time to ledger time, if the room does not pause until then.
    pub(super) fn to_ledger_ms(&self, room_ms: u64) -> u64 {
        room_ms.saturating_add(self.state.paused_ms)
    }

    /// The ledger time at which the early list closes.
    pub(super) fn list_closes_ms(&self) -> u64 {
        match self.settings().announcement.early_until_ms {
            0 => self.state.start_ms,
            until_ms => until_ms.min(self.state.start_ms),
        }
    }

    /// The ledger time of the next step that must be punctual. It is after the last step.
    /// `u64::MAX` if there is none.
    pub(super) fn deadline_ms(&self) -> u64 {
        match self.state.wave.ends_ms {
            _ if self.state.listed_ms.is_none() => self.list_closes_ms(),
            // It waits for its beacon.
            _ if !self.state.is_drawn && self.state.start_ms <= self.state.stepped_ms => u64::MAX,
            _ if !self.state.is_drawn => self.state.start_ms,
            1.. if !self.state.is_paused => self.to_ledger_ms(self.state.wave.ends_ms),
            _ => u64::MAX,
        }
    }

    pub(super) fn next_step_ms(&self) -> u64 {
        self.deadline_ms().min(self.state.stepped_ms.saturating_add(STEP_MS))
    }

    /// Returns the index of a tier, and adds the tier if it is new. A new tier has no users before
    /// `first_position`.
    pub(super) fn add_tier(&mut self, tier: u8, first_position: u64) -> usize {
        let tiers = &mut self.state.tiers;
        let index = match tiers.binary_search_by_key(&tier, |cursor| cursor.tier) {
            Ok(index) => return index,
            Err(index) => index,
        };
        let cursor = TierCursor {
            tier,
            turnout_ppm: FULL_TURNOUT_PPM,
            passed_below: first_position,
            called_below: first_position,
            ..TierCursor::default()
        };
        tiers.insert(index, cursor);
        index
    }

    /// A basket calls this for each of its products, and uses one ticket. Returns whether the user
    /// had it.
    pub(super) fn use_ticket(&mut self, user: u64) -> bool {
        let had_ticket = self.admissions.ticket(user).is_some();
        self.state.used += u64::from(had_ticket);
        self.admissions.remove(user);
        had_ticket
    }

    pub(super) fn view(&self, name: SaleName) -> LineView {
        let RoomState { early_list, ordering_key, wave, .. } = &self.state;
        let tiers = self.state.tiers.iter().map(|cursor| TierProgress {
            tier: cursor.tier,
            turnout_ppm: cursor.turnout_ppm,
            passed_below: cursor.passed_below,
            called_below: cursor.called_below,
            spare_units: cursor.spare_units,
        });
        LineView {
            name,
            settings: self.settings(),
            phase: self.phase(),
            id: self.state.id,
            start_ms: self.state.start_ms,
            early_joins: early_list.len,
            crowd: early_list.crowd(),
            late_joins: self.state.late_joins,
            first_sequence: early_list.sequences.0,
            last_sequence: early_list.sequences.1,
            listed_ms: self.state.listed_ms.unwrap_or(0),
            wave_ends_ms: if wave.ends_ms == 0 { 0 } else { self.to_ledger_ms(wave.ends_ms) },
            applicants: self.admissions.applicants(),
            tickets: self.admissions.tickets(),
            issued: self.state.issued,
            used: self.state.used,
            commitment: order::commitment(&ordering_key.0),
            root: self.state.listed_ms.map(|_| early_list.root()),
            beacon_value: self.state.beacon_value.map(Bytes32),
            ordering_key: self.state.is_drawn.then_some(Bytes32(ordering_key.0)),
            tiers: tiers.collect(),
        }
    }

    pub(super) fn to_row(&self) -> RoomRow {
        let mut wishes: Vec<_> = self.wishes.with_places().copied().collect();
        wishes.sort_by_key(RoomWish::rank);
        let extras = RoomExtras {
            wishes,
            promises: self.admissions.promises().copied().collect(),
            survey: self.survey.clone(),
        };
        let admissions = self.admissions.sorted_by_user();
        RoomRow { state: self.state.clone(), admissions, extras }
    }

    /// Loads a room from an image with this ledger time. `None` if it contradicts itself.
    pub(super) fn from_row(row: RoomRow, now_ms: u64, hash_key: HashKey) -> Option<Self> {
        let RoomRow { state, admissions, extras } = row;
        let settings = LineSettings::from(state.settings);
        let is_valid_cursor = |cursor: &TierCursor| {
            cursor.passed_below <= cursor.called_below
                && cursor.called_below - EARLY_END.min(cursor.called_below) <= state.late_joins
                && (1..=FULL_TURNOUT_PPM).contains(&cursor.turnout_ppm)
                && cursor.early_joins <= state.early_list.len
        };
        let is_valid_admission = |admission: &RoomAdmission| {
            (1..=QUANTITY_MAX).contains(&admission.units)
                && state.tiers.iter().any(|cursor| cursor.tier == admission.tier)
                && (!admission.is_applicant() || state.wave.ends_ms != 0)
        };
        let is_valid = state.settings == settings.into()
            && check_room_settings(&settings).is_ok()
            && LinePhase::from_byte(state.phase).is_some()
            && state.early_list.is_valid()
            && (state.listed_ms.is_some() || !state.is_drawn)
            && state.late_joins.max(state.issued).max(state.used) < EARLY_END
            && state.wave.widenings <= WIDENINGS_MAX
            && state.paused_ms <= state.stepped_ms
            && state.stepped_ms <= now_ms
            && state.tiers.is_sorted_by(|cursor, next| cursor.tier < next.tier)
            && state.tiers.iter().all(is_valid_cursor)
            && admissions.len() <= LINE_TICKETS_MAX
            && admissions.is_sorted_by(|admission, next| admission.user < next.user)
            && admissions.iter().all(is_valid_admission);
        let mut room = is_valid.then(|| Self::with_state(state, hash_key))?;
        admissions.into_iter().for_each(|admission| room.admissions.put(admission));
        room.with_extras(extras)
    }

    fn with_extras(mut self, RoomExtras { wishes, promises, survey }: RoomExtras) -> Option<Self> {
        let is_valid_wish = |wish: &RoomWish| {
            wish.is_valid()
                && self.state.is_drawn
                && self.state.tiers.iter().any(|cursor| cursor.tier == wish.tier)
                && self.admissions.get(wish.user).is_none()
        };
        let places = wishes.iter().filter(|wish| wish.is_only_place()).count();
        let is_valid = places <= LINE_WISHES_MAX
            && wishes.len() - places <= LINE_WISHES_MAX
            && wishes.is_sorted_by_key(RoomWish::rank)
            && wishes.iter().all(is_valid_wish)
            && promises.is_sorted_by(|it, next| (it.user, it.product) < (next.user, next.product))
            && promises.iter().all(|promise| self.admissions.ticket(promise.user).is_some());
        if !is_valid {
            return None;
        }
        wishes.iter().for_each(|wish| self.wishes.put(*wish));
        promises.into_iter().for_each(|promise| self.admissions.add_promise(promise));
        (self.wishes.with_places().count() == wishes.len()).then_some(Self { survey, ..self })
    }

    /// The outcome that tells a user about this ticket.
    pub(super) fn admitted(&self, ticket: &RoomAdmission) -> Outcome {
        let RoomAdmission { tier, units, expires_ms, .. } = *ticket;
        let latest_ms = self.to_ledger_ms(expires_ms);
        Outcome::Admitted { line_id: self.state.id, tier, units, latest_ms }
    }
}

/// Refuses the first invalid setting.
pub(crate) fn check_room_settings(settings: &LineSettings) -> Result<(), Refusal> {
    let period_min = LINE_PERIOD_MS_MIN.into();
    let period_max = LINE_PERIOD_MS_MAX.into();
    check_range(RefusedField::LineRate, settings.rate_per_minute.into(), 1, u32::MAX.into())?;
    check_range(RefusedField::WaveMs, settings.wave_ms.into(), period_min, period_max)?;
    check_range(RefusedField::TicketMs, settings.ticket_ms.into(), period_min, period_max)?;
    let until_ms = settings.announcement.early_until_ms;
    let Some(beacon) = settings.announcement.beacon else { return Ok(()) };
    let earliest_ms = until_ms.saturating_add(BEACON_GAP_MS_MIN);
    let has_source = beacon.source.is_valid();
    check_range(RefusedField::BeaconSource, has_source.into(), 1, SALE_NAME_MAX as u64)?;
    check_range(RefusedField::EarlyUntilMs, until_ms, 1, u64::MAX)?;
    check_range(RefusedField::BeaconMs, beacon.time_ms, earliest_ms, u64::MAX)
}
