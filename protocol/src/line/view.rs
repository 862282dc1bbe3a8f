//! The public state of a line. It is the same for all users, so a cache can serve it.

use zerocopy::FromZeros;
use zerocopy::little_endian::{U32, U64};

use super::order::{Bytes32, Draw};
use super::settings::{LineSettings, LineSettingsRecord};
use crate::ids::SaleName;
use crate::limits::LINE_TIERS_MAX;
use crate::response::Answer;
use crate::status::byte_enum;
use crate::wire_type::wire_type;

/// Flag bits of [`LineReply`].
const HAS_ROOT: u8 = 1;
const HAS_VALUE: u8 = 2;
const HAS_KEY: u8 = 4;

byte_enum! {
    /// What a line is doing.
    LinePhase {
        /// Users join the early list.
        Gathering = 1,
        /// The early list is closed, and the sale has not started.
        AwaitingDraw = 2,
        /// The line issues tickets.
        Admitting = 3,
        /// A consumer group lags too much, the disk or the ledger is full, or the sale was
        /// postponed after its start. No user loses a place or a ticket during the pause.
        Paused = 4,
        /// All remaining units are held, promised to tickets, or not open yet. They can return.
        AllTaken = 5,
        /// All units are sold. Only a restock continues the line.
        NoStock = 6,
        /// The sale has closed.
        Closed = 7,
    }
}

/// How far a line has come for the users of one tier.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TierProgress {
    /// The tier. 0 = users without a tier.
    pub tier: u8,
    /// The recent share of all passed places whose owners got a ticket of this tier, in millionths.
    pub turnout_ppm: u32,
    /// The line has passed all positions below this threshold. It never falls.
    pub passed_below: u64,
    /// The current wave calls the positions from `passed_below` up to this one, without it.
    pub called_below: u64,
    /// The units that this tier may buy, and that are not promised to a ticket or an applicant.
    pub spare_units: u64,
}

/// The decoded fields of a [`LineReply`]. Times are ledger time, in milliseconds since 1970.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LineView {
    /// The sale.
    pub name: SaleName,
    /// The settings.
    pub settings: LineSettings,
    /// What the line is doing.
    pub phase: LinePhase,
    /// The id of the line. Places and `Joined` events contain it.
    pub id: u64,
    /// When the order is drawn: the earliest opening time of any tier. It is
    /// [`NOT_SCHEDULED`](crate::sale::NOT_SCHEDULED) if the sale has no opening time.
    pub start_ms: u64,
    /// The length of the early list. A user who has joined twice is in it twice.
    pub early_joins: u64,
    /// The number of different users in the early list. Above 1,000 it is an estimate, with a
    /// standard error of 3 percent.
    pub crowd: u64,
    /// The number of joins after the early list has closed.
    pub late_joins: u64,
    /// The sequence of the first `Joined` event of this line. 0 if there is none.
    pub first_sequence: u64,
    /// The sequence of its last `Joined` event. 0 if there is none.
    pub last_sequence: u64,
    /// When the line has closed the early list and published its root. 0 before.
    pub listed_ms: u64,
    /// When the current wave ends. 0 if it has no applicant yet.
    pub wave_ends_ms: u64,
    /// The number of applicants of the current wave.
    pub applicants: u64,
    /// The number of valid, unused tickets.
    pub tickets: u64,
    /// The number of all tickets that the line has issued.
    pub issued: u64,
    /// The number of these tickets that have reserved units.
    pub used: u64,
    /// The hash of the ordering key.
    pub commitment: Bytes32,
    /// The Merkle root of the early list, after the list has closed.
    pub root: Option<Bytes32>,
    /// The value of the beacon, if an operator has passed it in.
    pub beacon_value: Option<Bytes32>,
    /// The ordering key, from the start on.
    pub ordering_key: Option<Bytes32>,
    /// The tiers of the users who have joined, sorted by number.
    pub tiers: Vec<TierProgress>,
}

impl LineView {
    /// The order of the early crowd. `None` before the start.
    pub fn draw(&self) -> Option<Draw> {
        Some(Draw::new(
            self.ordering_key.as_ref()?,
            self.root.as_ref()?,
            self.beacon_value.as_ref(),
        ))
    }

    /// The position from which the places ahead of a user of this tier are counted. Set-aside units
    /// let a tier run ahead of the others, whose users still wait. So it is the lowest threshold of
    /// this tier and of all that the line has begun to call.
    pub fn front(&self, progress: &TierProgress) -> u64 {
        let called = self.tiers.iter().filter(|other| other.called_below > 0);
        called.map(|other| other.passed_below).fold(progress.passed_below, u64::min)
    }

    /// The progress of one tier. `None` if no user of this tier has joined.
    pub fn tier(&self, tier: u8) -> Option<&TierProgress> {
        self.tiers.iter().find(|progress| progress.tier == tier)
    }
}

wire_type! {
    /// A [`TierProgress`] on the wire: 32 bytes.
    #[derive(Debug)]
    pub struct TierProgressRecord {
        tier: u8,
        reserved: [u8; 3],
        turnout_ppm: U32,
        passed_below: U64,
        called_below: U64,
        spare_units: U64,
    }
}

wire_type! {
    /// The reply to QueryLine: 936 bytes. Everything after the answer is zero unless the answer is
    /// `Done`.
    ///
    /// ```text
    ///   0  48 answer
    ///  48  32 name
    ///  80  72 settings     see LineSettingsRecord
    /// 152   1 phase
    /// 153   1 flags        bits 0 to 2: root, beacon_value and ordering_key are present
    /// 154   1 tier_count
    /// 155   5 reserved     zero
    /// 160 104 numbers      13 × 8 bytes: the numbers of LineView from id to used, in its order
    /// 264 128 hashes       4 × 32 bytes: commitment, root, beacon_value, ordering_key
    /// 392 544 tiers        17 × 32 bytes: tier (1), zero (3), turnout_ppm (4), passed_below (8),
    ///                      called_below (8), spare_units (8)
    /// ```
    #[derive(Debug)]
    pub struct LineReply {
        /// `Done`, or the reason why there is no line.
        pub answer: Answer,
        name: SaleName,
        settings: LineSettingsRecord,
        phase: u8,
        flags: u8,
        tier_count: u8,
        reserved: [u8; 5],
        numbers: [U64; 13],
        hashes: [Bytes32; 4],
        tiers: [TierProgressRecord; LINE_TIERS_MAX],
    }
}

impl LineReply {
    /// Creates the reply.
    pub fn new(answer: Answer, view: Option<&LineView>) -> Self {
        let Some(view) = view else { return Self { answer, ..Self::new_zeroed() } };
        let optional =
            [(view.root, HAS_ROOT), (view.beacon_value, HAS_VALUE), (view.ordering_key, HAS_KEY)];
        let [root, value, key] = optional.map(|(bytes, _)| bytes.unwrap_or_default());
        let numbers = [
            view.id,
            view.start_ms,
            view.early_joins,
            view.crowd,
            view.late_joins,
            view.first_sequence,
            view.last_sequence,
            view.listed_ms,
            view.wave_ends_ms,
            view.applicants,
            view.tickets,
            view.issued,
            view.used,
        ];
        let tier_record = |at: usize| {
            let progress = view.tiers.get(at).copied().unwrap_or_default();
            TierProgressRecord {
                tier: progress.tier,
                reserved: [0; 3],
                turnout_ppm: U32::new(progress.turnout_ppm),
                passed_below: U64::new(progress.passed_below),
                called_below: U64::new(progress.called_below),
                spare_units: U64::new(progress.spare_units),
            }
        };
        Self {
            answer,
            name: view.name,
            settings: view.settings.into(),
            phase: view.phase as u8,
            flags: optional.iter().filter_map(|(bytes, bit)| bytes.map(|_| bit)).sum(),
            tier_count: view.tiers.len() as u8,
            reserved: [0; 5],
            numbers: numbers.map(U64::new),
            hashes: [view.commitment, root, value, key],
            tiers: std::array::from_fn(tier_record),
        }
    }

    /// The line. `None` if the reply has none, or if this version does not know its phase.
    pub fn view(&self) -> Option<LineView> {
        let [
            id,
            start_ms,
            early_joins,
            crowd,
            late_joins,
            first_sequence,
            last_sequence,
            listed_ms,
            wave_ends_ms,
            applicants,
            tickets,
            issued,
            used,
        ] = self.numbers.map(U64::get);
        let [commitment, root, value, key] = self.hashes;
        let present = |bit: u8, bytes: Bytes32| (self.flags & bit != 0).then_some(bytes);
        let tiers = self.tiers.iter().take(self.tier_count.into()).map(|record| TierProgress {
            tier: record.tier,
            turnout_ppm: record.turnout_ppm.get(),
            passed_below: record.passed_below.get(),
            called_below: record.called_below.get(),
            spare_units: record.spare_units.get(),
        });
        Some(LineView {
            name: self.name,
            settings: self.settings.into(),
            phase: LinePhase::from_byte(self.phase)?,
            id,
            start_ms,
            early_joins,
            crowd,
            late_joins,
            first_sequence,
            last_sequence,
            listed_ms,
            wave_ends_ms,
            applicants,
            tickets,
            issued,
            used,
            commitment,
            root: present(HAS_ROOT, root),
            beacon_value: present(HAS_VALUE, value),
            ordering_key: present(HAS_KEY, key),
            tiers: tiers.collect(),
        })
    }
}

const _: () = assert!(size_of::<LineReply>() == 936);
