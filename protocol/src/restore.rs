//! The requests of a cluster that was restored from a backup: its status, the takeover of the
//! orders that the backup lacks, and the end of its pause. They need version 2 of the protocol.
//!
//! `rows` turns the rows of an order table into items, and `listed` the orders of a shop's list.
//! `admissions` has the tiers of these orders, and `payments` the payments of a provider's list.

#[doc(hidden)]
pub mod admissions;
#[doc(hidden)]
pub mod listed;
#[doc(hidden)]
pub mod payments;
#[doc(hidden)]
pub mod rows;

use zerocopy::little_endian::{U16, U32, U64, U128};

use crate::request::RequestItem;
use crate::response::LedgerPosition;
use crate::wire_type::{flags_where, layouts};
use crate::{Answer, ClusterId, ProductId, ReservationId, Status, UserId};

layouts! {
    /// One line of an order or a return, or a count, that has happened in the lost cluster. The
    /// lines of one version follow each other in ascending order. The first has the texts, and
    /// its user, sequence, time, detail and state count for all.
    pub struct TakeOverItem: Debug, RequestItem {
        /// The id of the order, the return or the count.
        id: U128 => ReservationId,
        /// The number that the product has in this cluster.
        product: U64 => ProductId,
        /// The buyer. For a count, its moment.
        user: U64 => UserId,
        /// The sequence of the last event of line 1.
        sequence: U64 => u64,
        /// The deadline of a hold, and otherwise the time of this event.
        time_ms: U64 => u64,
        /// The units.
        quantity: U32 => u32,
        /// The length of a hold (ms), the reason of a cancellation, or the detail of a return.
        detail: U32 => u32,
        /// The version of the order. 0 for a return and a count.
        version: U16 => u16,
        /// The number of this line, from 1.
        line: U16 => u16,
        /// The number of all lines, also of those that the frame lacks.
        lines: U16 => u16,
        /// Held, Confirmed, Cancelled or Expired. Applied is a return if the texts name an order,
        /// and otherwise a count. Since version 3, 128 is a change whose definition is the note.
        /// Since version 4, 129 follows the lines of an order, and gives one of them its tier.
        state: u8 => u8,
        flags: u8 {
            /// Another line draws on this product.
            const FLAG_DRAWN: u8 = 1;
            /// Since version 3: the order is from a shop's own list. The ledger adds drawn lines,
            /// and chooses the sequence, the time and the version. With detail 1, it only compares.
            const FLAG_LISTED: u8 = 2;
            /// Since version 4: the texts of each line have its round of a drop, if it had one.
            /// Without this flag, the ledger chooses a missing round by the time.
            const FLAG_KNOWS_ROUND: u8 = 4;
            /// The lines are the goods of a payment from a provider's list, also after the pause.
            /// The state is 1 = pending, 2 = authorised, 3 = charged, 4 = sold, 5 = given back,
            /// 6 = dismissed by staff, or 7 = refunded by staff. The time is that of the payment.
            const FLAG_PAYMENT: u8 = 8;
        },
    }

    /// Records that the takeover is complete, or ends the pause of a restored cluster.
    pub struct ResumeItem: Debug, RequestItem {
        /// With the first flag: no sale before this time is missing. Without it: the fingerprint
        /// from CheckOldNodes, which declares the nodes gone that were not reached, or 0.
        complete_until_ms: U64 => u64,
        /// How long no hold expires after the pause.
        grace_ms: U32 => u32,
        flags: U32 {
            /// The takeover is complete. The pause goes on.
            const FLAG_CAUGHT_UP: u32 = 1;
            /// Ends the pause also without a complete takeover.
            const FLAG_SKIP_CATCH_UP: u32 = 2;
            /// Ends the pause also if products have no new count.
            const FLAG_ACCEPT_RISK: u32 = 4;
            /// Since version 3, with the first flag: the takeover has had all changes of the
            /// catalogue.
            const FLAG_WITH_CATALOGUE: u32 = 8;
            /// With the first flag, also after the pause: the ledger has had each payment that the
            /// lost cluster can have answered.
            const FLAG_WITH_PAYMENTS: u32 = 16;
        },
    }

    /// The last restore of a cluster.
    pub struct RestoreStatus: Debug {
        /// The first cluster in the series of restores.
        origin: U128,
        /// The cluster from which the backup was taken.
        previous: U128,
        /// The sequence of the last event in the backup.
        last_known: U64 => u64,
        /// The events of this cluster have greater sequences. 0 if it was never restored.
        gap_end: U64 => u64,
        /// Sales from this ledger time on may be missing.
        missing_from_ms: U64 => u64,
        /// A count covers the missing sales if its moment is this one or later.
        counts_from_ms: U64 => u64,
        flags: U32 {
            /// The takeover is complete.
            const FLAG_IS_CAUGHT_UP: u32 = 1;
            /// The pause has ended.
            const FLAG_IS_SELLING: u32 = 2;
            /// The cluster can take over changes of the catalogue.
            const FLAG_TAKES_CHANGES: u32 = 4;
            /// All events after the backup describe such changes.
            const FLAG_CHANGES_WERE_RECORDED: u32 = 8;
            /// A takeover has had all of them.
            const FLAG_HAS_CATALOGUE: u32 = 16;
            /// The restore has applied the log of its backup.
            const FLAG_HAS_LOG: u32 = 32;
            /// The ledger has had a provider's list of all payments.
            const FLAG_HAS_PAYMENTS: u32 = 64;
            /// It is deciding the payments of such a list.
            const FLAG_IS_DECIDING: u32 = 128;
        },
        reserved: [u8; 4] as WireForm::Reserved,
    }

    /// The reply to QueryRestore.
    pub struct RestoreReply: Debug {
        /// a = the units that the takeover has added to the stock of the product. b = 1 if it
        /// was created with a name during the pause.
        pub answer: Answer,
        /// The last restore.
        pub status: RestoreStatus,
    }
}

/// The state of a [`TakeOverItem`] that is a change with a definition.
const STATE_CHANGE: u8 = 128;

/// The state of an item whose detail is the tier of a line, and whose quantity was set aside.
const STATE_TIER: u8 = 129;

impl TakeOverItem {
    /// Whether the item is a change of the catalogue or the stock, with a definition.
    #[doc(hidden)]
    pub fn is_change(&self) -> bool {
        self.state == STATE_CHANGE
    }

    /// Whether another line draws on this product.
    pub fn is_drawn(&self) -> bool {
        self.flags & FLAG_DRAWN != 0
    }

    /// Whether the line had no round of a drop if its texts have none.
    #[doc(hidden)]
    pub fn knows_round(&self) -> bool {
        self.flags & FLAG_KNOWS_ROUND != 0
    }

    /// Whether `next` is a later line of the same version or return.
    pub fn is_followed_by(&self, next: &Self) -> bool {
        let shared = |it: &Self| (it.id, it.version, it.lines, it.sequence);
        shared(self) == shared(next) && self.line() < next.line()
    }
}

impl ResumeItem {
    /// Creates the item that ends the pause.
    pub fn new(grace_ms: u32, skips_catch_up: bool, accepts_risk: bool) -> Self {
        let flags =
            flags_where([(skips_catch_up, FLAG_SKIP_CATCH_UP), (accepts_risk, FLAG_ACCEPT_RISK)]);
        Self { complete_until_ms: U64::ZERO, grace_ms: grace_ms.into(), flags: flags.into() }
    }

    /// Creates the item that only records a complete takeover.
    pub fn caught_up(complete_until_ms: u64) -> Self {
        let flags = FLAG_CAUGHT_UP.into();
        Self { complete_until_ms: complete_until_ms.into(), grace_ms: U32::ZERO, flags }
    }

    /// Declares the old nodes gone that a check has not reached.
    #[doc(hidden)]
    #[must_use]
    pub fn with_gone_nodes(self, fingerprint: u64) -> Self {
        Self { complete_until_ms: fingerprint.into(), ..self }
    }

    /// The fingerprint of the old nodes that an item which ends the pause declares gone.
    #[doc(hidden)]
    pub fn gone_nodes(&self) -> u64 {
        self.complete_until_ms.get()
    }

    /// Adds that the takeover has had all changes of the catalogue.
    #[doc(hidden)]
    #[must_use]
    pub fn with_catalogue(self) -> Self {
        Self { flags: (self.flags.get() | FLAG_WITH_CATALOGUE).into(), ..self }
    }

    /// Whether the takeover has had all changes of the catalogue.
    #[doc(hidden)]
    pub fn has_catalogue(&self) -> bool {
        self.flags.get() & FLAG_WITH_CATALOGUE != 0
    }

    /// Adds that the ledger has had each payment that the lost cluster can have answered.
    #[doc(hidden)]
    #[must_use]
    pub fn with_payments(self) -> Self {
        Self { flags: (self.flags.get() | FLAG_WITH_PAYMENTS).into(), ..self }
    }

    /// Whether the item says what [`Self::with_payments`] adds.
    #[doc(hidden)]
    pub fn has_payments(&self) -> bool {
        self.is_caught_up() && self.flags.get() & FLAG_WITH_PAYMENTS != 0
    }

    /// Whether the item only records a complete takeover.
    pub fn is_caught_up(&self) -> bool {
        self.flags.get() & FLAG_CAUGHT_UP != 0
    }

    /// Whether the pause ends also without a complete takeover.
    pub fn skips_catch_up(&self) -> bool {
        self.flags.get() & FLAG_SKIP_CATCH_UP != 0
    }

    /// Whether the pause ends also if products have no new count.
    pub fn accepts_risk(&self) -> bool {
        self.flags.get() & FLAG_ACCEPT_RISK != 0
    }
}

impl RestoreStatus {
    #[doc(hidden)]
    pub fn new(clusters: [u128; 2], numbers: [u64; 4], is_caught_up: bool, sells: bool) -> Self {
        let [origin, previous] = clusters.map(U128::new);
        let [last_known, gap_end, missing_from_ms, counts_from_ms] = numbers.map(U64::new);
        let flags = flags_where([(is_caught_up, FLAG_IS_CAUGHT_UP), (sells, FLAG_IS_SELLING)]);
        let flags = flags.into();
        let reserved = [0; 4];
        Self {
            origin,
            previous,
            last_known,
            gap_end,
            missing_from_ms,
            counts_from_ms,
            flags,
            reserved,
        }
    }

    /// Makes this the status of a cluster that can take over changes of the catalogue.
    #[doc(hidden)]
    #[must_use]
    pub fn with_catalogue(self, were_recorded: bool, has_catalogue: bool) -> Self {
        let flags = flags_where([
            (true, FLAG_TAKES_CHANGES),
            (were_recorded, FLAG_CHANGES_WERE_RECORDED),
            (has_catalogue, FLAG_HAS_CATALOGUE),
        ]);
        Self { flags: (self.flags.get() | flags).into(), ..self }
    }

    /// Adds whether the ledger has had the log of its backup and a list of all payments, and
    /// whether it is deciding these.
    #[doc(hidden)]
    #[must_use]
    pub fn with_sources(self, has_log: bool, has_payments: bool, is_deciding: bool) -> Self {
        let flags = flags_where([
            (has_log, FLAG_HAS_LOG),
            (has_payments, FLAG_HAS_PAYMENTS),
            (is_deciding, FLAG_IS_DECIDING),
        ]);
        Self { flags: (self.flags.get() | flags).into(), ..self }
    }

    /// Whether the cluster is deciding the payments of a list. It goes on by itself.
    #[doc(hidden)]
    pub fn is_deciding(&self) -> bool {
        self.flags.get() & FLAG_IS_DECIDING != 0
    }

    /// Whether the restore has applied a log, and so has all that happened up to its last entry.
    pub fn has_log(&self) -> bool {
        self.flags.get() & FLAG_HAS_LOG != 0
    }

    /// Whether the cluster has had a provider's list of all payments, and so answers them as usual.
    pub fn has_payments(&self) -> bool {
        self.flags.get() & FLAG_HAS_PAYMENTS != 0
    }

    /// Whether the cluster can take over changes of the catalogue.
    #[doc(hidden)]
    pub fn takes_changes(&self) -> bool {
        self.flags.get() & FLAG_TAKES_CHANGES != 0
    }

    /// Whether all events after the backup describe the changes of the catalogue.
    #[doc(hidden)]
    pub fn changes_were_recorded(&self) -> bool {
        self.flags.get() & FLAG_CHANGES_WERE_RECORDED != 0
    }

    /// Whether a catch-up has repeated all changes of products, sales and bans, as far as its
    /// record reaches.
    pub fn has_catalogue(&self) -> bool {
        self.flags.get() & FLAG_HAS_CATALOGUE != 0
    }

    /// The first cluster in the series of restores.
    pub fn origin(&self) -> ClusterId {
        ClusterId(self.origin.get())
    }

    /// The cluster from which the backup was taken.
    pub fn previous(&self) -> ClusterId {
        ClusterId(self.previous.get())
    }

    /// Whether the cluster has taken over all orders of an order table.
    pub fn is_caught_up(&self) -> bool {
        self.flags.get() & FLAG_IS_CAUGHT_UP != 0
    }

    /// Whether the cluster has all that the previous one has answered, and so needs no count.
    #[doc(hidden)]
    pub fn is_lossless(&self) -> bool {
        self.is_caught_up() && self.counts_from_ms() == 0
    }

    /// Whether the operator has ended the pause.
    pub fn is_selling(&self) -> bool {
        self.flags.get() & FLAG_IS_SELLING != 0
    }
}

impl Answer {
    /// The wait in `Busy` while a restored cluster sells nothing, in milliseconds. No other cause
    /// has this wait.
    pub const RESTORED_RETRY_MS: u32 = 2000;

    /// The answer in a [`RestoreReply`].
    #[doc(hidden)]
    pub fn restored_product(at: LedgerPosition, added_units: u64, is_from_pause: bool) -> Self {
        Self::new(Status::Done, at).with_numbers(added_units, is_from_pause.into(), 0)
    }

    /// Adds to [`Self::taken_over`] whether the ledger has had to choose the round of a line.
    #[doc(hidden)]
    #[must_use]
    pub fn with_guessed_round(self, is_guessed: bool) -> Self {
        self.with_aux(is_guessed.into())
    }

    /// The argument of [`Self::with_guessed_round`].
    #[doc(hidden)]
    pub fn has_guessed_round(&self) -> bool {
        self.status() == Some(Status::Done) && self.aux() == 1
    }

    /// Like [`Self::gap`], for sequences that only a restore has skipped.
    #[doc(hidden)]
    pub fn gap_of_restore(at: LedgerPosition, first: u64) -> Self {
        Self::new(Status::Gap, at).with_numbers(first, 1, 0)
    }

    /// Whether this is a [`Self::gap_of_restore`].
    #[doc(hidden)]
    pub fn is_gap_of_restore(&self) -> bool {
        self.status() == Some(Status::Gap) && self.numbers()[1] == 1
    }

    /// The ledger has the items of a takeover. `is_split` says that it has stored the lines as
    /// plain reservations, because others are missing.
    pub fn taken_over(at: LedgerPosition, has_changed: bool, is_split: bool) -> Self {
        Self::new(Status::Done, at).with_numbers(0, has_changed.into(), is_split.into())
    }
}
