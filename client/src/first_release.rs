//! Deprecated aliases for the names that this crate had in the first release, commit cfa2960.
//!
//! Each module `in_…` contains the old names of one public module, which re-exports them.
//! Deliberately not here: renamed fields, variants with data, and functions whose parameters have
//! changed. Rust has no aliases for them, so `docs/reference/older-upgrades.md` lists them.

#![allow(non_upper_case_globals, reason = "a constant stands for a variant")]

use std::time::Duration;

use sluice_protocol::event::EventView;
use sluice_protocol::group::GroupSettings;
use sluice_protocol::{ClusterId, ProductId, ReservationId, renamed};

use crate::statement::encoding::StatementWriter;
use crate::statement::{StatementDelta, StatementEntry, StatementIntegrityError, StatementMerger};
use crate::{
    Builder, Client, ConsumeError, ConsumerBuilder, DeadLetterOutcome, Delivery, Error,
    QueuePosition, Reservation, ReservationWatch, Reserve, ServerAddress, ServerAttempt,
    StockChange, Tail,
};

pub(crate) mod in_root {
    use std::time::Duration;

    use sluice_protocol::group::GroupSettings;
    use sluice_protocol::request::ProductTerms;
    use sluice_protocol::{ReservationId, ReservationState, renamed};

    #[allow(deprecated, reason = "the root has these old names too")]
    pub use super::in_consume::{Consume, Consumed, Fenced};
    pub use super::in_outcome::*;
    #[allow(deprecated, reason = "the root has this old name too")]
    pub use super::in_view::Position;
    use crate::{
        REPLY_GRACE_DEFAULT, ReservationWatch, ServerAddress, ServerAttempt, ServerFailure,
        TailBatch, new_reservation_id,
    };

    renamed! {
        type Address = ServerAddress;
        type GroupTerms = GroupSettings;
        type State = ReservationState;
        type Tailed = TailBatch;
        type Terms = ProductTerms;
        type Tried = ServerAttempt;
        type Trouble = ServerFailure;
        type Watch = ReservationWatch;
    }
    renamed! { const PATIENCE_DEFAULT: Duration = REPLY_GRACE_DEFAULT; }
    renamed! { fn fresh_id() -> ReservationId = new_reservation_id; }

    #[doc(hidden)]
    #[deprecated = "use `statement`"]
    pub mod books {
        use sluice_protocol::renamed;

        use crate::statement;

        renamed! {
            type BooksError = statement::StatementIntegrityError;
            type Change = statement::ReservationChange;
            type Changes = statement::StatementDelta;
            type Entry = statement::StatementEntry;
            type Merge = statement::StatementMerger;
            type ProductSums = statement::ProductTotals;
            type Sums = statement::StatementTotals;
        }

        #[deprecated = "use `statement::encoding`"]
        pub mod bytes {
            use std::io::Read;

            use sluice_protocol::renamed;

            use crate::statement::encoding::{self, StatementHeader};
            use crate::statement::{StatementEntry, StatementIntegrityError, StatementTotals};

            renamed! {
                type Heading = StatementHeader;
                type Writer = encoding::StatementWriter;
            }
            renamed! { const RECORD_LEN: usize = encoding::RECORD_LEN; }
            renamed! {
                fn read(source: impl Read, each: impl FnMut(StatementEntry))
                    -> Result<(StatementHeader, StatementTotals), StatementIntegrityError> =
                    encoding::read_statement;
            }
        }
    }
}

pub(crate) mod in_consume {
    use std::time::Duration;

    use sluice_protocol::renamed;

    use crate::consume::{ACK_INTERVAL_DEFAULT, ConsumerBuilder, ConsumerMessage, RevokedDelivery};

    renamed! {
        type Consume = ConsumerBuilder;
        type Consumed = ConsumerMessage;
        type Fenced = RevokedDelivery;
    }
    renamed! {
        const ACK_EVERY_DEFAULT: Duration = ACK_INTERVAL_DEFAULT;
        const Fenced: RevokedDelivery = RevokedDelivery;
    }
}

pub(crate) mod in_outcome {
    use sluice_protocol::renamed;

    use crate::outcome::{
        DeadLetterOutcome, HoldOutcome, InvalidField, LedgerPosition, PutProductOutcome,
        StockChangeOutcome,
    };

    renamed! {
        type At = LedgerPosition;
        type Ended = HoldOutcome;
        type Invalid = InvalidField;
        type LetterOutcome = DeadLetterOutcome;
        type PutOutcome = PutProductOutcome;
        type StockOutcome = StockChangeOutcome;
    }
}

pub(crate) mod in_view {
    use sluice_protocol::renamed;

    use crate::view::QueuePosition;

    renamed! {
        type Position = QueuePosition;
        type Products = crate::Products;
    }
}

impl Builder {
    renamed! { fn patience(self: Self, patience: Duration) -> Self = Self::reply_grace; }

    // A token is ASCII text. So the conversion changes only bytes that no account accepts.
    #[doc(hidden)]
    #[deprecated = "use `Self::token`"]
    pub fn credentials(self, credentials: impl Into<Vec<u8>>) -> Self {
        let text = |byte: u8| if byte.is_ascii() { char::from(byte) } else { '?' };
        self.token(credentials.into().into_iter().map(text).collect::<String>())
    }
}

impl Client {
    renamed! {
        fn cluster(self: &Self) -> Option<ClusterId> = Self::cluster_id;
        fn server(self: &Self) -> Option<ServerAddress> = Self::leader;
        fn troubles(self: &Self) -> Vec<ServerAttempt> = Self::server_failures;
    }
    renamed! {
        async fn drop_dead(self: &Self, name: &str, sequence: u64)
            -> Result<DeadLetterOutcome, Error> = Self::drop_dead_letter;
        async fn position(self: &Self, name: &str, reservation: &Reservation)
            -> Result<Option<QueuePosition>, Error> = Self::queue_position;
    }
}

impl Error {
    renamed! {
        const Closed: Self = Self::RuntimeStopped;
        const Deadline: Self = Self::NotSent;
    }
    renamed! { fn unresolved(self: &Self) -> Option<ReservationId> = Self::unresolved_id; }
}

impl Reserve {
    renamed! {
        fn fresh_id(self: Self, id: ReservationId) -> Self = Self::with_new_id;
        fn id(self: Self, id: ReservationId) -> Self = Self::with_id;
        fn reservation(self: &Self) -> ReservationId = Self::reservation_id;
    }
}

impl StockChange {
    renamed! {
        fn change(self: &Self) -> ReservationId = Self::change_id;
        fn fresh_id(self: Self, id: ReservationId) -> Self = Self::with_new_id;
        fn id(self: Self, id: ReservationId) -> Self = Self::with_id;
    }
}

impl Tail {
    renamed! { fn after(self: &Self) -> u64 = Self::last_sequence; }
}

impl ReservationWatch {
    renamed! {
        async fn end(self: Self) -> Result<Option<Reservation>, Error> = Self::wait_for_end;
    }
}

impl ConsumerBuilder {
    renamed! {
        fn ack_every(self: Self, pause: Duration) -> Self = Self::ack_interval;
        fn change_terms(self: Self) -> Self = Self::change_settings;
        fn terms(self: Self, terms: GroupSettings) -> Self = Self::settings;
    }
}

impl ConsumeError {
    renamed! { fn is_passing(self: &Self) -> bool = Self::is_transient; }
}

impl Delivery {
    renamed! { fn defer(self: Self) -> EventView = Self::defer_ack; }
}

impl StatementDelta {
    renamed! {
        fn pass(self: &mut Self, sequence: u64) -> Result<(), StatementIntegrityError> = Self::skip;
        fn upto(self: &Self) -> u64 = Self::last_sequence;
    }
}

impl StatementEntry {
    renamed! { fn share(self: &Self) -> u128 = Self::hash_share; }
}

impl StatementMerger {
    renamed! {
        fn entry(self: &mut Self, entry: StatementEntry)
            -> Result<StatementEntry, StatementIntegrityError> = Self::merge_entry;
        fn product(self: &mut Self, product: ProductId, stock: u64, held: u64, sold: u64) =
            Self::add_base_product;
    }
}

impl StatementWriter {
    renamed! {
        fn entry(self: &mut Self, entry: &StatementEntry) = Self::write_entry;
        fn take(self: &mut Self) -> Vec<u8> = Self::take_bytes;
    }
}
