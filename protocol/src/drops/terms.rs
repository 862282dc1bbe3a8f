//! What a drop offers, and a change of it. Only the calendar has points in time. All other times
//! count from the start of a round, so they move with it.
//!
//! The fields of these structs are released in this order. A new setting belongs in `added.rs`.

use std::collections::BTreeMap;

use super::added::{AddedOffer, AddedRoom, AddedTerms};
use super::calendar::{DropCalendar, NEVER};
use super::fault::DropFault;
use super::list::{LIST_FORM_MAX, ListTerms};
use super::packed::Packed;
use super::tagged::fault_of_added;
use crate::key_limit::KeyLimit;
use crate::limits::{
    BEACON_GAP_MS_MIN, HOLD_AGE_MS_MAX, HOLD_MS_MAX, KEY_LIMITS_MAX, LINE_ABSENCE_MS_DEFAULT,
    LINE_ABSENCE_MS_MAX, LOTS_PER_ADDRESS_MAX, NAME_MAX, PAYMENT_HOLD_MS_MAX, PRODUCT_TIERS_MAX,
    RETURN_PERIOD_MS_MAX, SALE_USER_LIMIT_MAX, STOCK_MAX, TURN_MS_MAX,
};
use crate::line::{Beacon, BeaconSource, LineAnnouncement, LineSettings};
use crate::request::ProductTerms;
use crate::response::LedgerPosition;
use crate::returns::RETURN_PERIOD_MS_DEFAULT;
use crate::sale::RateLimit;
use crate::{ProductKey, packed};

/// The quota of an offer that only the stock limits.
pub const NO_QUOTA: u64 = STOCK_MAX;

/// The most series of slots in a calendar. Each counts once if it repeats daily, or else once for
/// each of its weekdays.
pub const SLOT_SERIES_MAX: usize = 64;

/// The most bytes of the title of a product.
pub const TITLE_MAX: usize = 200;

packed! {
    /// The terms of a drop, without its offers. Quotas and limits apply to each round.
    pub struct DropTerms {
        pub calendar: DropCalendar,
        pub added: AddedTerms,
        /// The name of the shop's time zone. It is only for people.
        pub zone: String,
        /// The most ordered units of one user. 0 = no limit.
        pub limit: u32,
        /// The most holds that one user can begin without paying them. 0 = no limit.
        pub unpaid_holds: u32,
        /// Sorted by kind. One that renews counts the orders of all rounds in its period.
        pub key_limits: Vec<KeyLimit>,
        /// A waiting room implies it.
        pub needs_ticket: bool,
        pub user_rate: RateLimit,
        pub sale_rate: RateLimit,
        pub room: Option<RoomTerms>,
        /// How long a round is kept after its end, unless its orders can come back for longer.
        pub keep_ms: u64,
    }

    /// The waiting room of each draw.
    #[derive(Copy)]
    pub struct RoomTerms {
        pub added: AddedRoom,
        pub rate_per_minute: u32,
        pub wave_ms: u32,
        pub ticket_ms: u32,
        /// How long before its draw the early list closes.
        pub list_lead_ms: u64,
        pub beacon: Option<BeaconTerms>,
        /// How long the line keeps the place of an absent user.
        pub absence_ms: u32,
    }

    /// A beacon that publishes a value at regular times.
    #[derive(Copy)]
    pub struct BeaconTerms {
        pub source: BeaconSource,
        /// The number of one value, and when it appears. No draw uses an earlier one.
        pub round: u64,
        pub time_ms: u64,
        /// The time between two values.
        pub period_ms: u64,
        /// A draw uses the first value that appears this long after its list has closed.
        pub gap_ms: u64,
        /// Whether a draw waits for the value.
        pub is_required: bool,
    }

    /// What each round offers of one product.
    pub struct OfferTerms {
        pub added: AddedOffer,
        /// The most units that its orders have at once.
        pub quota: u64,
        /// The most of them before the public start.
        pub presale: Option<u64>,
        /// The most units of one user. 0 = no limit.
        pub limit: u32,
        pub hold_ms: u32,
        pub allows_late_confirms: bool,
        /// Its own times, from the public start of the round.
        pub opens_after_ms: u64,
        pub closes_after_ms: Option<u64>,
        pub tiers: BTreeMap<u8, OfferTier>,
    }

    /// What an offer gives to one tier.
    #[derive(Copy, Default)]
    pub struct OfferTier {
        pub early_ms: u64,
        /// Replaces the limit of the offer, unless it is 0.
        pub limit: u32,
        /// The units of the quota that only this tier may take.
        pub set_aside: u64,
        /// How long they stay so after the public start. `None` = until the round ends.
        pub set_aside_ms: Option<u64>,
    }

    /// What changes about a product itself, and so for all drops.
    pub struct ProductChange {
        pub product: ProductKey,
        pub stock: Option<StockChange>,
        /// Replaces its components.
        pub contains: Option<Vec<(ProductKey, u32)>>,
        /// Whether its units are only sold and returned as components.
        pub is_capacity: Option<bool>,
    }

    /// Creates or changes a drop. It takes effect whole or not at all.
    pub struct DropChange {
        pub terms: DropTerms,
        /// Adds or replaces these offers, or removes them. The others stay.
        pub offers: Vec<(ProductKey, Option<OfferTerms>)>,
        pub products: Vec<ProductChange>,
        /// Replaces the *memo*, which is what the file said last. The ledger does not read it.
        pub memo: Option<Vec<u8>>,
        /// Sets what staff read beside these SKUs. An empty title removes one.
        pub titles: Vec<(ProductKey, String)>,
        /// What changes, for the history. Each line is a subject, a tab and a text.
        pub summary: String,
    }
}

/// A change of the units of a product.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StockChange {
    /// Creates a product that only drops sell. Without a stock, it is unlimited.
    Create(Option<u64>),
    /// Sets all units that exist, with the held and the sold ones, if there are still `from`.
    Total { from: u64, to: u64 },
    /// Sets the unsold units like `SetCount`.
    Count { units: u32, taken_ms: u64 },
    /// Adds units like `Deliver`, unless the product has got them already. From ledger format 6.
    Delivery { id: u128, units: u32, creates: bool },
}

impl ProductChange {
    /// Whether it is only a further delivery for the product of the change before it. Their ids
    /// must ascend.
    pub fn adds_to(&self, before: &Self) -> bool {
        let Some(StockChange::Delivery { id, creates: false, .. }) = self.stock else {
            return false;
        };
        matches!(before.stock, Some(StockChange::Delivery { id: earlier, .. }) if earlier < id)
            && self.product == before.product
            && self.contains.is_none()
            && self.is_capacity.is_none()
    }
}

impl StockChange {
    /// The stock with which it creates its product, if it does. A delivery comes on top.
    pub fn created_stock(self) -> Option<Option<u64>> {
        match self {
            Self::Create(stock) => Some(stock),
            Self::Delivery { creates, .. } => creates.then_some(Some(0)),
            Self::Total { .. } | Self::Count { .. } => None,
        }
    }
}

impl Packed for StockChange {
    fn pack(&self, out: &mut Vec<u8>) {
        match *self {
            Self::Create(stock) => (0_u8, stock).pack(out),
            Self::Total { from, to } => (1_u8, (from, to)).pack(out),
            Self::Count { units, taken_ms } => (2_u8, (units, taken_ms)).pack(out),
            Self::Delivery { id, units, creates } => {
                (3_u8, (((id >> 64) as u64, id as u64), (units, creates))).pack(out);
            }
        }
    }

    fn unpack(bytes: &mut &[u8]) -> Option<Self> {
        match u8::unpack(bytes)? {
            0 => Packed::unpack(bytes).map(Self::Create),
            1 => Packed::unpack(bytes).map(|(from, to)| Self::Total { from, to }),
            2 => Packed::unpack(bytes).map(|(units, taken_ms)| Self::Count { units, taken_ms }),
            3 => {
                let (high, low) = <(u64, u64)>::unpack(bytes)?;
                let id = u128::from(high) << 64 | u128::from(low);
                Packed::unpack(bytes).map(|(units, creates)| Self::Delivery { id, units, creates })
            }
            _ => None,
        }
    }
}

impl From<DropTerms> for DropChange {
    fn from(terms: DropTerms) -> Self {
        Self {
            terms,
            offers: Vec::new(),
            products: Vec::new(),
            memo: None,
            titles: Vec::new(),
            summary: String::new(),
        }
    }
}

impl DropTerms {
    /// A drop without limits.
    pub fn new(calendar: DropCalendar) -> Self {
        Self {
            calendar,
            added: AddedTerms::default(),
            zone: String::new(),
            limit: 0,
            unpaid_holds: 0,
            key_limits: Vec::new(),
            needs_ticket: false,
            user_rate: RateLimit::NONE,
            sale_rate: RateLimit::NONE,
            room: None,
            keep_ms: RETURN_PERIOD_MS_DEFAULT,
        }
    }

    /// `None` unless carts can wait.
    pub fn list(&self) -> Option<&ListTerms> {
        Some(&self.added.list).filter(|list| **list != ListTerms::default())
    }

    /// Whether one of its limits for keys counts the orders of all rounds together.
    pub fn counts_all_slots(&self, limit: &KeyLimit) -> bool {
        !limit.renews() && self.added.kinds_in_all_slots.contains(&limit.kind.to_bits())
    }

    /// Whether any limit does, for users or for keys.
    pub fn has_limit_in_all_slots(&self) -> bool {
        self.added.limit_in_all_slots > 0
            || self.key_limits.iter().any(|it| self.counts_all_slots(it))
    }

    /// What is wrong with the added settings, the calendar, the limits, the absence or the beacon.
    pub fn fault(&self) -> Option<DropFault> {
        if let Some(fault) = fault_of_added(&self.added).or(fault_of_added(&self.calendar.added)) {
            return Some(fault);
        }
        let DropCalendar { opens_ms, closes_ms, slots, .. } = &self.calendar;
        let mut renewals = slots.iter().flat_map(|series| [&series.starts, &series.ends]);
        if (*opens_ms != NEVER && closes_ms <= opens_ms)
            || slots.len() > SLOT_SERIES_MAX
            || !self.calendar.has_valid_skips()
            || renewals.any(|it| it.period_ms() == 0 || !it.is_valid())
            || self.zone.len() > NAME_MAX
            || self.keep_ms > RETURN_PERIOD_MS_MAX
        {
            return Some(DropFault::BadCalendar);
        }
        let is_invalid = |limit: &KeyLimit| {
            limit.units() == 0 || limit.invalid_answer(LedgerPosition::default()).is_some()
        };
        if self.limit.max(self.unpaid_holds).max(self.added.limit_in_all_slots)
            > SALE_USER_LIMIT_MAX
            || self.key_limits.len() > KEY_LIMITS_MAX
            || self.added.kinds_in_all_slots.len() > KEY_LIMITS_MAX
            || self.key_limits.iter().any(is_invalid)
            || !self.key_limits.is_sorted_by(|it, next| it.kind.as_str() < next.kind.as_str())
        {
            return Some(DropFault::BadLimit);
        }
        if self.added.payment_hold_ms > PAYMENT_HOLD_MS_MAX
            || self.added.slow_payment_hold_ms > HOLD_AGE_MS_MAX
        {
            return Some(DropFault::BadPaymentHold);
        }
        if self.added.title.len() > TITLE_MAX {
            return Some(DropFault::BadTitle);
        }
        if self.list().is_some_and(|list| !list.is_valid(self.room.as_ref()))
            || self.added.list_form.len() > LIST_FORM_MAX
        {
            return Some(DropFault::BadList);
        }
        let room = self.room?;
        if let Some(fault) = fault_of_added(&room.added) {
            return Some(fault);
        }
        if room.absence_ms > LINE_ABSENCE_MS_MAX {
            return Some(DropFault::BadRoom);
        }
        if room.added.turn_ms > TURN_MS_MAX {
            return Some(DropFault::BadTurn);
        }
        if room.added.lots_per_address > LOTS_PER_ADDRESS_MAX {
            return Some(DropFault::BadLots);
        }
        if (1..=room.list_lead_ms).contains(&room.added.list_opens_ms) {
            return Some(DropFault::BadListOpening);
        }
        (!room.beacon?.fits_into(room.list_lead_ms)).then_some(DropFault::BadBeacon)
    }
}

impl Default for RoomTerms {
    fn default() -> Self {
        let LineSettings { rate_per_minute, wave_ms, ticket_ms, .. } = LineSettings::default();
        Self {
            added: AddedRoom::default(),
            rate_per_minute,
            wave_ms,
            ticket_ms,
            list_lead_ms: 0,
            beacon: None,
            absence_ms: LINE_ABSENCE_MS_DEFAULT,
        }
    }
}

impl RoomTerms {
    /// The settings of a line whose draw is at this time.
    pub fn line_settings(&self, start_ms: u64) -> LineSettings {
        let Self { rate_per_minute, wave_ms, ticket_ms, list_lead_ms, .. } = *self;
        let mut announcement = LineAnnouncement::default();
        if start_ms != NEVER && list_lead_ms > 0 {
            let early_until_ms = start_ms.saturating_sub(list_lead_ms).max(1);
            let beacon = self.beacon.map(|beacon| beacon.after(early_until_ms));
            announcement = LineAnnouncement { early_until_ms, beacon };
        }
        LineSettings { rate_per_minute, wave_ms, ticket_ms, announcement }
    }
}

impl BeaconTerms {
    /// Whether it is valid, and has a value for a draw whose list closes this long before.
    pub(super) fn fits_into(&self, lead_ms: u64) -> bool {
        self.source.is_valid()
            && self.period_ms > 0
            && self.gap_ms >= BEACON_GAP_MS_MIN
            && self.gap_ms.saturating_add(self.period_ms) <= lead_ms
    }

    fn after(&self, listed_ms: u64) -> Beacon {
        let wait_ms = listed_ms.saturating_add(self.gap_ms).saturating_sub(self.time_ms);
        let periods = wait_ms.div_ceil(self.period_ms.max(1));
        Beacon {
            source: self.source,
            round: self.round.saturating_add(periods),
            time_ms: self.time_ms.saturating_add(periods.saturating_mul(self.period_ms)),
        }
    }
}

impl OfferTerms {
    /// An offer without limits and tiers.
    pub fn new(quota: u64) -> Self {
        Self {
            added: AddedOffer::default(),
            quota,
            presale: None,
            limit: 0,
            hold_ms: ProductTerms::default().hold_ms,
            allows_late_confirms: true,
            opens_after_ms: 0,
            closes_after_ms: None,
            tiers: BTreeMap::new(),
        }
    }

    /// What is wrong with it.
    pub fn fault(&self) -> Option<DropFault> {
        if let Some(fault) = fault_of_added(&self.added) {
            return Some(fault);
        }
        let set_aside = self.tiers.values().fold(0_u64, |sum, it| sum.saturating_add(it.set_aside));
        if self.quota > NO_QUOTA || set_aside > self.quota {
            return Some(DropFault::BadQuota);
        }
        if !(1..=HOLD_MS_MAX).contains(&self.hold_ms)
            || self.closes_after_ms.is_some_and(|closes_ms| closes_ms <= self.opens_after_ms)
        {
            return Some(DropFault::BadOfferTimes);
        }
        let has_bad_tiers = self.tiers.len() > PRODUCT_TIERS_MAX || self.tiers.contains_key(&0);
        has_bad_tiers.then_some(DropFault::BadTiers)
    }

    /// Each tier that can buy before the public start of a round, with its lead.
    pub fn leads_ms(&self) -> impl Iterator<Item = (u8, u64)> {
        let tiers = self.tiers.iter().filter(|(_, tier)| tier.early_ms > self.opens_after_ms);
        tiers.map(|(number, tier)| (*number, tier.early_ms - self.opens_after_ms))
    }
}
