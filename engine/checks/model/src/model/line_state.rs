//! The state of one line in the model, and what the passing of time does to it.
//!
//! All times are ledger time: a pause moves the ends of the wave and of the tickets.
//!
//! Deliberately not here: which users are called and chosen (`line_waves`).

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};

use sha2::{Digest, Sha256};
use siphasher::sip::SipHasher13;
use sluice_ledger::command::{ClaimCommand, WishCommand};
use sluice_protocol::limits::LINE_WISHES_MAX;
use sluice_protocol::line::order::Bytes32;
use sluice_protocol::line::{
    LinePhase, LineSettings, LineView, PutLineItem, TierProgress, WantedUnits,
};
use sluice_protocol::sale::NOT_SCHEDULED;

use super::cart_turns::ModelCartTurn;
use super::line_lots::ModelLots;
use super::line_stock::LineStock;
use super::line_turns::ModelTurns;

pub(super) const MILLION: u64 = 1_000_000;

/// Each user who is still there claims within this many milliseconds.
pub(super) const REACTION_MS: u64 = 10_000;

/// A line looks at the time and the stock again after this many milliseconds.
const STEP_MS: u64 = 250;

/// A longer time between two steps is an outage, in milliseconds.
const OUTAGE_MS: u64 = 1500;

/// The size of the crowd is estimated from this many of the smallest hashes of its users.
const SAMPLE_LEN: usize = 1024;

/// The units that a line keeps for an applicant or for the owner of a ticket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ModelPromise {
    /// The id of the user.
    pub user: u64,
    /// The tier of the user.
    pub tier: u8,
    /// The position of the user in the line.
    pub position: u64,
    /// The units that the user has asked for.
    pub units: u64,
    /// The last millisecond of the ticket. `None` for an applicant.
    pub latest_ms: Option<u64>,
}

/// Units by their product, and by the tier that applies to it.
pub(super) type UnitsByProduct = BTreeMap<(u64, u8), u64>;

/// The last claim of a user who waits for certain products.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ModelWish {
    pub(super) command: WishCommand,
    pub(super) seen_ms: u64,
    pub(super) is_overtaken: bool,
}

impl ModelWish {
    pub(super) fn user(&self) -> u64 {
        self.command.claim.user
    }

    pub(super) fn rank(&self) -> (u64, u64) {
        (self.command.claim.position, self.user())
    }

    /// A wish for these units of any product. Without units, it only keeps the place.
    pub(super) fn without_items(claim: ClaimCommand, quantity: u32, seen_ms: u64) -> Self {
        let wanted = WantedUnits::new(&[]).expect("no items are not too many");
        let command = WishCommand { claim: ClaimCommand { quantity, ..claim }, wanted };
        Self { command, seen_ms, is_overtaken: false }
    }
}

/// The current wave. Its times are ledger time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ModelWave {
    /// The rate allows no call before this time.
    pub(super) opens_ms: u64,
    /// When the present period without an applicant ends.
    pub(super) widens_ms: u64,
    /// `None` until the first applicant comes.
    pub(super) ends_ms: Option<u64>,
    pub(super) idle_periods: u64,
    /// Applicants from this position on get only set-aside units.
    pub(super) common_below: u64,
}

/// One line. Call [`Self::step`] when [`Self::is_step_due`] says so, before the commands of an
/// entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ModelLine {
    /// The public state, without the numbers of applicants and tickets. See [`Self::view`].
    pub(super) public: LineView,
    pub(super) promises: Vec<ModelPromise>,
    /// What the promises that have come from wishes take, by user.
    pub(super) named: BTreeMap<u64, UnitsByProduct>,
    pub(super) wishes: Vec<ModelWish>,
    /// The users who keep their places, and want no units.
    pub(super) kept: Vec<ModelWish>,
    /// For each giver of a place: the receiver and the position of the last move, and the position
    /// below which the places of the giver are void.
    pub(super) moved: BTreeMap<u64, ((u64, u64), u64)>,
    pub(super) lots: ModelLots,
    pub(super) turns: ModelTurns,
    pub(super) cart_turns: Vec<ModelCartTurn>,
    /// Unless the sale is a drop.
    pub(super) absence_ms: u32,
    /// When the last report of an outage ends.
    pub(super) shop_returns_ms: u64,
    pub(super) off_since_ms: Option<u64>,
    /// How long the line has stood still.
    pub(super) lost_ms: u64,
    /// The time on its own clock from which no ticket has used the rate.
    pub(super) saves_from_ms: u64,
    /// The end of the line and the time on its clock, if all have been called in vain since.
    pub(super) called_all: Option<(u64, u64)>,
    /// No wave waits for the places before this position.
    pub(super) silent_below: u64,
    /// The stock at the last step.
    pub(super) last_stock: LineStock,
    pub(super) wave: ModelWave,
    pub(super) stepped_ms: u64,
    pub(super) is_paused: bool,
    keys: ([u8; 32], [u8; 32]),
    early_users: Vec<u64>,
    early_joins_by_tier: BTreeMap<u8, u64>,
    user_hashes: BTreeSet<u64>,
}

/// Only the search for an order of the calls hashes states, and its states contain no lines.
impl Hash for ModelLine {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.public.id.hash(hasher);
    }
}

impl ModelLine {
    pub(super) fn new(id: u64, item: &PutLineItem, now_ms: u64) -> Self {
        let public = LineView {
            name: item.name,
            settings: LineSettings::default(),
            phase: LinePhase::Gathering,
            id,
            start_ms: NOT_SCHEDULED,
            early_joins: 0,
            crowd: 0,
            late_joins: 0,
            first_sequence: 0,
            last_sequence: 0,
            listed_ms: 0,
            wave_ends_ms: 0,
            applicants: 0,
            tickets: 0,
            issued: 0,
            used: 0,
            commitment: Bytes32(sha256(&[&item.ordering_key.0])),
            root: None,
            beacon_value: None,
            ordering_key: None,
            tiers: Vec::new(),
        };
        Self {
            public,
            promises: Vec::new(),
            named: BTreeMap::new(),
            wishes: Vec::new(),
            kept: Vec::new(),
            moved: BTreeMap::new(),
            lots: ModelLots::default(),
            turns: ModelTurns::default(),
            cart_turns: Vec::new(),
            absence_ms: 300_000,
            shop_returns_ms: 0,
            off_since_ms: None,
            lost_ms: 0,
            saves_from_ms: 0,
            called_all: None,
            silent_below: 0,
            last_stock: LineStock::default(),
            wave: ModelWave::default(),
            stepped_ms: now_ms,
            is_paused: false,
            keys: (item.signing_key.0, item.ordering_key.0),
            early_users: Vec::new(),
            early_joins_by_tier: BTreeMap::new(),
            user_hashes: BTreeSet::new(),
        }
    }

    pub(super) fn view(&self) -> LineView {
        let applicants = self.applicants().count() as u64;
        LineView {
            applicants,
            tickets: self.promises.len() as u64 - applicants,
            wave_ends_ms: self.wave.ends_ms.unwrap_or(0),
            ..self.public.clone()
        }
    }

    pub(super) fn is_drawn(&self) -> bool {
        self.public.ordering_key.is_some()
    }

    pub(super) fn applicants(&self) -> impl Iterator<Item = &ModelPromise> {
        self.promises.iter().filter(|promise| promise.latest_ms.is_none())
    }

    pub(super) fn promise(&self, user: u64) -> Option<&ModelPromise> {
        self.promises.iter().find(|promise| promise.user == user)
    }

    pub(super) fn wish(&self, user: u64) -> Option<&ModelWish> {
        self.wishes.iter().chain(&self.kept).find(|wish| wish.user() == user)
    }

    pub(super) fn withdraw(&mut self, user: u64) {
        self.end_wish(user);
        self.end_promise(user);
    }

    pub(super) fn end_wish(&mut self, user: u64) {
        self.wishes.retain(|wish| wish.user() != user);
        self.kept.retain(|wish| wish.user() != user);
    }

    /// Replaces the wish of a user, who was last seen at this time, with the bare place.
    pub(super) fn keep_place(&mut self, claim: ClaimCommand, seen_ms: u64) {
        self.end_wish(claim.user);
        self.kept.push(ModelWish::without_items(claim, 0, seen_ms));
        self.kept.sort_by_key(ModelWish::rank);
        self.kept.truncate(LINE_WISHES_MAX);
    }

    pub(super) fn end_promise(&mut self, user: u64) {
        self.named.remove(&user);
        self.promises.retain(|promise| promise.user != user);
    }

    pub(super) fn promised_units(&self, tier: u8) -> u64 {
        self.promises.iter().filter(|it| it.tier == tier).map(|it| it.units).sum()
    }

    pub(super) fn progress_mut(&mut self, tier: u8) -> &mut TierProgress {
        self.public.tiers.iter_mut().find(|it| it.tier == tier).expect("the tier has joined")
    }

    /// Adds a user to the early list. `sequence` is that of the event.
    pub(super) fn list_user(&mut self, user: u64, tier: u8, sequence: u64) {
        self.early_users.push(user);
        *self.early_joins_by_tier.entry(tier).or_default() += 1;
        let key = self.keys.0.first_chunk().expect("a key has more than 16 bytes");
        self.user_hashes.insert(SipHasher13::new_with_key(key).hash(&user.to_le_bytes()));
        let joins = self.early_users.len() as u64;
        self.public.crowd = match self.user_hashes.iter().nth(SAMPLE_LEN - 1) {
            None => self.user_hashes.len() as u64,
            Some(hash) => {
                let estimate = ((SAMPLE_LEN as u128 - 1) << 64) / u128::from(*hash);
                estimate.max(SAMPLE_LEN as u128).min(joins.into()) as u64
            }
        };
        if joins == 1 {
            self.public.first_sequence = sequence;
        }
        (self.public.early_joins, self.public.last_sequence) = (joins, sequence);
    }

    /// When the list closes, the order is drawn, or the wave ends: whichever is next.
    pub(super) fn deadline_ms(&self) -> Option<u64> {
        let deadline_ms = match (self.public.root, self.is_drawn()) {
            (None, _) => Some(self.list_end_ms()),
            (_, false) => Some(self.public.start_ms).filter(|ms| *ms > self.stepped_ms),
            _ => self.wave.ends_ms.filter(|_| !self.is_paused),
        };
        deadline_ms.filter(|time_ms| *time_ms != NOT_SCHEDULED)
    }

    pub(super) fn is_step_due(&self, now_ms: u64) -> bool {
        now_ms - self.stepped_ms >= STEP_MS || self.deadline_ms().is_some_and(|ms| ms <= now_ms)
    }

    /// `grant` turns wishes into applicants, and returns the position that the wave must pass.
    pub(super) fn step(
        &mut self,
        stock: &LineStock,
        now_ms: u64,
        grant: impl Fn(&mut Self) -> u64,
    ) {
        // A takeover changes a drop at an earlier time.
        self.off_since_ms = self.off_since_ms.or(Some(now_ms)).filter(|_| stock.is_off);
        let now_ms = now_ms.max(self.stepped_ms);
        self.last_stock = stock.clone();
        let was_stopped = self.pass_time(stock, now_ms) || self.is_paused;
        if !self.is_drawn() && !stock.is_halted {
            self.approach_start(stock, now_ms);
        }
        let is_drawn = self.is_drawn();
        if is_drawn {
            self.look_for_absent_users(stock, was_stopped);
            self.forget_old_cart_turns();
        }
        self.promises.retain(|promise| promise.latest_ms.is_none_or(|ms| now_ms <= ms));
        self.named.retain(|user, _| self.promises.iter().any(|promise| promise.user == *user));
        let LineSettings { wave_ms, ticket_ms, .. } = self.public.settings;
        let patience_ms = REACTION_MS + u64::from(wave_ms) + stock.absence_ms.max(ticket_ms.into());
        for wishes in [&mut self.wishes, &mut self.kept] {
            wishes.retain(|it| now_ms <= it.seen_ms + patience_ms);
        }
        if !stock.is_shut {
            self.keep_within_limits(stock);
        }
        let is_blocked = stock.is_shut || stock.is_disk_full;
        self.is_paused = self.is_drawn() && (is_blocked || stock.delays_buyers && stock.has_units);
        if !self.is_paused && self.wave.ends_ms.is_some_and(|ms| ms <= now_ms) {
            if self.wishes.is_empty() && !stock.has_rival_carts {
                self.issue_tickets(now_ms, 0);
            } else {
                let passed_below = grant(self);
                self.issue_wished_tickets(stock, now_ms, passed_below);
            }
        }
        for tier in stock.common.keys() {
            let (own, common) = stock.spare(self, *tier);
            self.progress_mut(*tier).spare_units = own + common;
        }
        if self.is_drawn() && self.wave.ends_ms.is_none() {
            self.call_users(stock, !self.is_paused, now_ms);
        }
        if is_drawn {
            self.listen(was_stopped);
        }
        self.public.phase = self.phase(stock);
    }

    /// Gives back the time since the last step if users could not use it. If they were turned
    /// away, they also get the time to come back. Returns whether they were.
    fn pass_time(&mut self, stock: &LineStock, now_ms: u64) -> bool {
        let elapsed_ms = now_ms - std::mem::replace(&mut self.stepped_ms, now_ms);
        let was_down = elapsed_ms > OUTAGE_MS || stock.is_disk_full;
        let lost_ms = if was_down || self.is_paused { elapsed_ms } else { 0 };
        let (wave_ms, ticket_ms) = (self.public.settings.wave_ms, self.public.settings.ticket_ms);
        let (mut wave_left_ms, mut ticket_left_ms) = (None, None);
        if was_down || stock.is_shut {
            let limit_ms = if stock.is_shut { u64::MAX } else { REACTION_MS };
            wave_left_ms = Some(limit_ms.min(wave_ms.into()));
            ticket_left_ms = Some(REACTION_MS.min(ticket_ms.into()));
        }
        let moved = |end_ms: u64, left_ms: Option<u64>| {
            (end_ms + lost_ms).max(left_ms.map_or(0, |left_ms| now_ms + left_ms))
        };
        self.wishes.iter_mut().chain(&mut self.kept).for_each(|wish| wish.seen_ms += lost_ms);
        self.wave.opens_ms += lost_ms;
        self.wave.widens_ms += lost_ms;
        self.wave.ends_ms = self.wave.ends_ms.map(|ms| moved(ms, wave_left_ms));
        for promise in &mut self.promises {
            promise.latest_ms = promise.latest_ms.map(|ms| moved(ms, ticket_left_ms));
        }
        self.lost_ms += lost_ms;
        was_down || stock.is_shut
    }

    pub(super) fn close_list(&mut self, now_ms: u64) {
        if self.public.root.is_none() {
            self.public.root = Some(Bytes32(merkle_root(&self.early_users)));
            self.public.listed_ms = now_ms;
        }
    }

    pub(super) fn set_ordering_key(&mut self, key: [u8; 32]) {
        self.keys.1 = key;
        self.public.commitment = Bytes32(sha256(&[&key]));
    }

    fn approach_start(&mut self, stock: &LineStock, now_ms: u64) {
        self.public.start_ms = stock.start_ms;
        if self.list_end_ms() <= now_ms {
            self.close_list(now_ms);
        }
        let lacks_value = self.public.settings.announcement.beacon.is_some()
            && self.public.beacon_value.is_none();
        if stock.start_ms <= now_ms && !(stock.needs_beacon && lacks_value) {
            (self.public.ordering_key, self.public.start_ms) = (Some(Bytes32(self.keys.1)), now_ms);
            for (tier, joins) in self.early_joins_by_tier.clone() {
                let share = millionths(joins, self.public.early_joins);
                self.progress_mut(tier).turnout_ppm = share.max(1);
            }
        }
    }

    fn list_end_ms(&self) -> u64 {
        let until_ms = self.public.settings.announcement.early_until_ms;
        self.public.start_ms.min(if until_ms == 0 { u64::MAX } else { until_ms })
    }

    fn phase(&self, stock: &LineStock) -> LinePhase {
        let tiers = &self.public.tiers;
        let is_all_taken = !tiers.is_empty()
            && self.applicants().next().is_none()
            && tiers.iter().all(|progress| progress.spare_units == 0);
        let phases = [
            (stock.is_closed, LinePhase::Closed),
            (self.public.root.is_none(), LinePhase::Gathering),
            (!self.is_drawn(), LinePhase::AwaitingDraw),
            (stock.have_products_closed, LinePhase::Closed),
            (stock.is_paused, LinePhase::Paused),
            (!stock.has_units, LinePhase::NoStock),
            (self.is_paused, LinePhase::Paused),
            (is_all_taken, LinePhase::AllTaken),
        ];
        phases.into_iter().find(|(applies, _)| *applies).map_or(LinePhase::Admitting, |it| it.1)
    }
}

/// The SHA-256 of the parts, one after the other.
pub fn sha256(parts: &[&[u8]]) -> [u8; 32] {
    Sha256::digest(parts.concat()).into()
}

/// The Merkle tree hash in the recursive form of RFC 6962, section 2.1.
pub(super) fn merkle_root(users: &[u64]) -> [u8; 32] {
    match users {
        [] => sha256(&[]),
        [user] => sha256(&[&[0], &user.to_be_bytes()]),
        _ => {
            let (left, right) = users.split_at(users.len().next_power_of_two() / 2);
            sha256(&[&[1], &merkle_root(left), &merkle_root(right)])
        }
    }
}

/// The share of `part` in `whole`. It is at most a million.
pub(super) fn millionths(part: u64, whole: u64) -> u32 {
    (part * MILLION / whole).min(MILLION) as u32
}
