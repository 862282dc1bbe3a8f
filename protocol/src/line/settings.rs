//! The settings of a line, and the items with which an operator changes a line.

use zerocopy::little_endian::{U32, U64};

use super::order::Bytes32;
use crate::error::DecodeError;
use crate::ids::SaleName;
use crate::limits::SALE_NAME_MAX;
use crate::request::RequestItem;
use crate::ticket::KeySecret;
use crate::wire_type::{name_type, wire_type};

/// Flag bits of [`LineSettingsRecord`].
const KEEP_RATE: u32 = 1;
const KEEP_WAVE: u32 = 2;
const KEEP_TICKET: u32 = 4;
const KEEP_ANNOUNCEMENT: u32 = 8;
const ALL_FLAGS: u32 = 15;

name_type! {
    /// The name of a public source of random values, for example `drand-quicknet`. It has the same
    /// form as the name of a sale.
    BeaconSource, SALE_NAME_MAX
}

/// The public random value that the draw will use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Beacon {
    /// The service that publishes the value.
    pub source: BeaconSource,
    /// The number of the value at its source.
    pub round: u64,
    /// When the source publishes the value, in milliseconds since 1970.
    pub time_ms: u64,
}

/// What a line announces about its draw. It can change until the early list closes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LineAnnouncement {
    /// When the early list closes, in ledger time. 0 = at the start. It never closes later than at
    /// the start.
    pub early_until_ms: u64,
    /// The beacon. Its time must be after `early_until_ms`. Without one, the order is not proven.
    pub beacon: Option<Beacon>,
}

/// The settings of a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LineSettings {
    /// The largest number of users who get a ticket in one minute.
    pub rate_per_minute: u32,
    /// The time in which called users must present their places, in milliseconds.
    pub wave_ms: u32,
    /// The time in which a user must use a ticket, in milliseconds.
    pub ticket_ms: u32,
    /// When and how the order is drawn.
    pub announcement: LineAnnouncement,
}

/// The settings of a new line: 100 users a second, waves of 10 seconds, tickets for 2 minutes, and
/// no beacon.
impl Default for LineSettings {
    fn default() -> Self {
        Self {
            rate_per_minute: 6000,
            wave_ms: 10_000,
            ticket_ms: 120_000,
            announcement: LineAnnouncement::default(),
        }
    }
}

impl LineSettings {
    /// The largest number of tickets that one wave issues. It is at least 1.
    pub fn tickets_per_wave(&self) -> u64 {
        (u64::from(self.rate_per_minute) * u64::from(self.wave_ms) / 60_000).max(1)
    }

    /// The shortest time in which the rate allows this many tickets, in milliseconds.
    pub fn duration_ms(&self, tickets: u64) -> u64 {
        tickets.saturating_mul(60_000).div_ceil(self.rate_per_minute.max(1).into())
    }
}

/// A change of some settings. If a field is `None`, an existing line keeps its value, and a new
/// line gets the value of [`LineSettings::default`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LineChange {
    /// Changes [`LineSettings::rate_per_minute`].
    pub rate_per_minute: Option<u32>,
    /// Changes [`LineSettings::wave_ms`].
    pub wave_ms: Option<u32>,
    /// Changes [`LineSettings::ticket_ms`].
    pub ticket_ms: Option<u32>,
    /// Changes [`LineSettings::announcement`].
    pub announcement: Option<LineAnnouncement>,
}

impl LineChange {
    /// Returns the settings after this change.
    pub fn settings(&self, old: &LineSettings) -> LineSettings {
        LineSettings {
            rate_per_minute: self.rate_per_minute.unwrap_or(old.rate_per_minute),
            wave_ms: self.wave_ms.unwrap_or(old.wave_ms),
            ticket_ms: self.ticket_ms.unwrap_or(old.ticket_ms),
            announcement: self.announcement.unwrap_or(old.announcement),
        }
    }
}

wire_type! {
    /// The settings of a line on the wire: 72 bytes.
    ///
    /// ```text
    ///  0  4 rate_per_minute
    ///  4  4 wave_ms
    ///  8  4 ticket_ms
    /// 12  4 flags            only in PutLine, bits 0 to 3: keep rate_per_minute, wave_ms,
    ///                        ticket_ms, and all fields after the flags
    /// 16  8 early_until_ms
    /// 24  8 beacon_round
    /// 32  8 beacon_ms
    /// 40 32 beacon_source    all zero = no beacon
    /// ```
    #[derive(Debug)]
    pub struct LineSettingsRecord {
        rate_per_minute: U32,
        wave_ms: U32,
        ticket_ms: U32,
        flags: U32,
        early_until_ms: U64,
        beacon_round: U64,
        beacon_ms: U64,
        beacon_source: BeaconSource,
    }
}

impl From<LineSettings> for LineSettingsRecord {
    fn from(settings: LineSettings) -> Self {
        let LineAnnouncement { early_until_ms, beacon } = settings.announcement;
        Self {
            rate_per_minute: U32::new(settings.rate_per_minute),
            wave_ms: U32::new(settings.wave_ms),
            ticket_ms: U32::new(settings.ticket_ms),
            flags: U32::ZERO,
            early_until_ms: U64::new(early_until_ms),
            beacon_round: U64::new(beacon.map_or(0, |beacon| beacon.round)),
            beacon_ms: U64::new(beacon.map_or(0, |beacon| beacon.time_ms)),
            beacon_source: beacon.map_or(BeaconSource::NONE, |beacon| beacon.source),
        }
    }
}

impl From<LineSettingsRecord> for LineSettings {
    fn from(record: LineSettingsRecord) -> Self {
        let beacon = (record.beacon_source != BeaconSource::NONE).then(|| Beacon {
            source: record.beacon_source,
            round: record.beacon_round.get(),
            time_ms: record.beacon_ms.get(),
        });
        Self {
            rate_per_minute: record.rate_per_minute.get(),
            wave_ms: record.wave_ms.get(),
            ticket_ms: record.ticket_ms.get(),
            announcement: LineAnnouncement { early_until_ms: record.early_until_ms.get(), beacon },
        }
    }
}

wire_type! {
    /// Gives a sale a line, or changes the settings of its line: 168 bytes.
    ///
    /// ```text
    ///   0 32 name
    ///  32 72 settings       see LineSettingsRecord
    /// 104 32 signing_key    random bytes; ignored if the line exists
    /// 136 32 ordering_key   other random bytes; ignored if the line exists
    /// ```
    #[derive(Debug)]
    pub struct PutLineItem {
        /// The sale.
        pub name: SaleName,
        settings: LineSettingsRecord,
        /// Signs places and tickets. No request returns it.
        pub signing_key: KeySecret,
        /// Orders the early crowd. It becomes public at the start.
        pub ordering_key: KeySecret,
    }
}

impl PutLineItem {
    /// Creates the item.
    pub fn new(
        name: SaleName,
        change: LineChange,
        signing_key: KeySecret,
        ordering_key: KeySecret,
    ) -> Self {
        let kept = [
            (change.rate_per_minute.is_none(), KEEP_RATE),
            (change.wave_ms.is_none(), KEEP_WAVE),
            (change.ticket_ms.is_none(), KEEP_TICKET),
            (change.announcement.is_none(), KEEP_ANNOUNCEMENT),
        ];
        let kept = kept.into_iter().filter(|(is_kept, _)| *is_kept).map(|(_, bit)| bit).sum();
        let mut settings = LineSettingsRecord::from(change.settings(&LineSettings::default()));
        settings.flags = U32::new(kept);
        Self { name, settings, signing_key, ordering_key }
    }

    /// The settings that the item changes.
    pub fn change(&self) -> LineChange {
        let settings = LineSettings::from(self.settings);
        let changes = |bit: u32| self.settings.flags.get() & bit == 0;
        LineChange {
            rate_per_minute: changes(KEEP_RATE).then_some(settings.rate_per_minute),
            wave_ms: changes(KEEP_WAVE).then_some(settings.wave_ms),
            ticket_ms: changes(KEEP_TICKET).then_some(settings.ticket_ms),
            announcement: changes(KEEP_ANNOUNCEMENT).then_some(settings.announcement),
        }
    }
}

impl RequestItem for PutLineItem {
    fn check(&self) -> Result<(), DecodeError> {
        match self.settings.flags.get() & !ALL_FLAGS {
            0 => Ok(()),
            _ => Err(DecodeError::ReservedNotZero { offset: 44 }),
        }
    }
}

wire_type! {
    /// Passes the value of the announced beacon to a line: 64 bytes.
    #[derive(Debug)]
    pub struct BeaconValueItem {
        /// The sale.
        pub name: SaleName,
        /// The value that the source has published.
        pub value: Bytes32,
    }
}

impl RequestItem for BeaconValueItem {
    fn check(&self) -> Result<(), DecodeError> {
        Ok(())
    }
}

const _: () = assert!(size_of::<LineSettingsRecord>() == 72 && size_of::<PutLineItem>() == 168);
