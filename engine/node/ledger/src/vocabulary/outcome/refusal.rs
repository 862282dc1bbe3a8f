//! The causes for which a command is not executed.

#![allow(missing_docs, reason = "the names of the variants and their fields are the description")]

use sluice_protocol::ban::BanTerms;
use sluice_protocol::deal::Binding;
use sluice_protocol::drops::DropRefusal;
use sluice_protocol::limits::QUANTITY_MAX;
use sluice_protocol::line::{LinePhase, WaitStage, WishObstacle};
use sluice_protocol::lots::JoinObstacle;
use sluice_protocol::payment::{RefundCause, UnknownCause};
use sluice_protocol::text::KeyKind;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{InvalidCause, RefusedField, ReservationState, Status};

/// Why a command is not executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    // The request itself
    OutOfRange { field: RefusedField, value: u64, low: u64, high: u64 },
    Invalid { cause: InvalidCause, value: u64 },

    // The same request can succeed later.
    Full,
    EntryExhausted,
    StaleProductNumber,
    StaleLine,
    Restoring,
    GroupLags,
    AdmittedBuyersFirst,
    // Under the number of another attempt.
    AttemptGivenUp,

    // Admission. `component` counts the components of a bundle from 1, and 0 is the item itself.
    UnknownProduct,
    Banned { terms: BanTerms, key: Option<KeyKind> },
    BadTicket { fault: TicketFault },
    Closed { closes_ms: u64 },
    Paused,
    NotOpen { opens_ms: u64 },
    UnitsPromised,
    LimitReached { limit: u32, units: u64, component: u8 },
    KeyLimitReached { kind: KeyKind, limit: u32, units: u64, renews_ms: u64, component: u8 },
    TooManyUnpaid { limit: u32, holds: u64, component: u8 },
    Insufficient { free: u64, held: u64, earliest_return_ms: u64, component: u8 },
    SoldOut { component: u8 },
    KeyMissing { kind: KeyKind },
    SecretDiffers { kind: KeyKind, given: u32, known: u32 },

    // Ids and their orders
    Already(EarlierOutcome),
    IdConflict,
    TooOld { doubt: IdDoubt },
    UnknownOrder { doubt: IdDoubt },
    OtherVersion { state: ReservationState, version: u16 },
    CartOutdated { sent_us: u64 },
    OtherTag { tag: u32 },
    HoldExpired { sequence: u64 },
    HoldConfirmed { sequence: u64 },
    HoldTooLong { wanted_ms: u64, deadline_ms: u64, latest_ms: u64 },
    TimePromised,

    // Payments
    Refunded { sequence: u64, cause: RefundCause },
    PaymentUnknown { cause: UnknownCause },
    PaymentFailed { sequence: u64, returned: u64 },

    // Returns and replacements
    NotSold { returnable: u64 },
    CapacityNotOrdered,
    OrderForgotten,
    Unverifiable,
    NoConsent { group: u32 },

    // The catalogue
    Sealed,
    Retired,
    StockDiffers { at_creation: u64, current: CurrentStock },
    ProductInUse { held: u64, last_sequence: u64, group: u32 },
    BadMoment { earliest_ms: u64, latest_ms: u64 },
    UnknownSale,
    InOtherSale,
    SaleInUse { products: u64 },
    Drop(DropRefusal),

    // Lines
    UnknownLine,
    WrongLinePhase { phase: LinePhase },
    Waiting { stage: WaitStage, ahead: u64, poll_ms: u32 },
    WishBlocked { obstacle: WishObstacle, poll_ms: u32 },
    PlacePassed,
    LacksProof { obstacle: JoinObstacle },

    // Lists
    NoList,
    ListFull,
    AlreadyWaiting { key: Option<KeyKind> },

    // Consumer groups
    UnknownGroup,
    UnknownDeadLetter,
    NotMember { epoch: u64, partitions: u64 },
    NotAPool,
    GroupHasMembers,

    // Restores
    NotRestoring,
    TakeoverMissing,
    CountsMissing,
    PortionsMissing,
    GapTooSmall,
}

/// What an id has already led to. A repeated request learns it, and changes nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EarlierOutcome {
    Held { sequence: u64, deadline_ms: u64 },
    Moved { sequence: u64, deadline_ms: u64, version: u16 },
    Sold { sequence: u64, returned: u64, still_sold: u64 },
    Returned { sequence: u64, is_unverified: bool },
    Ended { state: ReservationState, sequence: u64, is_final: bool, is_forgotten_early: bool },
    Refused { status: Status, doubt: IdDoubt },
    Tombstone { doubt: IdDoubt },
}

/// Why an id may have had an outcome that the ledger has forgotten. The default is no doubt.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IdDoubt {
    /// The ledger remembers all ids from this time on.
    pub(crate) horizon_ms: u64,
    /// Space was short, so an order may have been forgotten within its return period.
    pub(crate) is_forgotten_early: bool,
}

/// The stock of an existing product that a request wanted to create.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CurrentStock {
    pub(crate) stock: u64,
    pub(crate) is_unlimited: bool,
    pub(crate) is_sealed: bool,
}

/// One item of a request that is refused as a whole.
#[derive(Clone, Copy)]
pub(crate) struct RefusedItem {
    pub(crate) refusal: Refusal,
    /// This item has failed itself. The others repeat the first failure.
    pub(crate) is_cause: bool,
    /// The free units that the buyer is told of. `None` = unlimited.
    pub(crate) free: Option<u64>,
    pub(crate) binds: Option<Binding>,
}

impl From<Refusal> for RefusedItem {
    fn from(refusal: Refusal) -> Self {
        Self { refusal, is_cause: false, free: Some(0), binds: None }
    }
}

impl<T: Into<DropRefusal>> From<T> for Refusal {
    fn from(refusal: T) -> Self {
        Self::Drop(refusal.into())
    }
}

impl Refusal {
    #[inline]
    pub(crate) fn out_of_range(field: RefusedField, value: u64, low: u64, high: u64) -> Self {
        Self::OutOfRange { field, value, low, high }
    }

    pub(crate) fn invalid(cause: InvalidCause, value: u64) -> Self {
        Self::Invalid { cause, value }
    }

    #[inline]
    pub(crate) fn limit_reached(limit: u32, units: u64) -> Self {
        Self::LimitReached { limit, units, component: 0 }
    }

    /// The field is 0.
    #[inline]
    pub(crate) fn missing(field: RefusedField) -> Self {
        Self::out_of_range(field, 0, 1, u64::MAX)
    }

    /// A list already has `max` entries.
    pub(crate) fn too_many(field: RefusedField, max: usize) -> Self {
        Self::out_of_range(field, max as u64 + 1, 0, max as u64)
    }

    /// Whether the expiry of holds can change this result of admission.
    #[inline]
    pub fn depends_on_holds(self) -> bool {
        self.is_limit() || matches!(self, Self::UnitsPromised | Self::Insufficient { .. })
    }

    /// Whether the product is unknown, the user is banned, or the ticket is bad.
    #[inline]
    pub fn denies_access(self) -> bool {
        matches!(self, Self::UnknownProduct | Self::Banned { .. } | Self::BadTicket { .. })
    }

    /// Whether the buyer would exceed a limit.
    #[inline]
    pub fn is_limit(self) -> bool {
        use Refusal::{KeyLimitReached, LimitReached, TooManyUnpaid};
        matches!(self, LimitReached { .. } | KeyLimitReached { .. } | TooManyUnpaid { .. })
    }

    /// Whether the id keeps this refusal as its outcome.
    pub(crate) fn is_remembered(self) -> bool {
        let is_invalid = matches!(self, Self::OutOfRange { .. } | Self::Invalid { .. });
        let is_busy = matches!(self, Self::Full | Self::EntryExhausted | Self::StaleProductNumber);
        !(is_invalid || is_busy || matches!(self, Self::GroupLags | Self::AdmittedBuyersFirst))
    }

    /// The component that has caused this refusal, if one can.
    #[inline]
    pub(crate) fn component(mut self) -> Option<usize> {
        self.component_mut().map(|nth| usize::from(*nth))
    }

    #[inline]
    fn component_mut(&mut self) -> Option<&mut u8> {
        match self {
            Self::LimitReached { component, .. }
            | Self::KeyLimitReached { component, .. }
            | Self::TooManyUnpaid { component, .. }
            | Self::Insufficient { component, .. }
            | Self::SoldOut { component } => Some(component),
            _ => None,
        }
    }

    /// This refusal, caused by the component with the index `nth`.
    pub(crate) fn of_component(mut self, nth: usize) -> Self {
        *self.component_mut().expect("a component fails by a limit or its stock") = nth as u8 + 1;
        self
    }

    /// This ban or limit, caused by a buyer key. A limit renews at `renews_ms`, or never if 0.
    pub fn of_key(self, kind: KeyKind, renews_ms: u64) -> Self {
        match self {
            Self::Banned { terms, .. } => Self::Banned { terms, key: Some(kind) },
            Self::LimitReached { limit, units, component } => {
                Self::KeyLimitReached { kind, limit, units, renews_ms, component }
            }
            other => other,
        }
    }
}

#[inline]
pub(crate) fn check_range(
    field: RefusedField,
    value: u64,
    low: u64,
    high: u64,
) -> Result<(), Refusal> {
    ensure((low..=high).contains(&value), Refusal::OutOfRange { field, value, low, high })
}

#[inline]
pub(crate) fn check_quantity(units: u64, low: u64) -> Result<(), Refusal> {
    check_range(RefusedField::Quantity, units, low, QUANTITY_MAX.into())
}

/// Refuses the first setting that is out of its range, if there is one.
#[inline]
pub(crate) fn check_ranges(first: Option<(RefusedField, u64, u64, u64)>) -> Result<(), Refusal> {
    let Some((field, value, low, high)) = first else { return Ok(()) };
    Err(Refusal::OutOfRange { field, value, low, high })
}

/// Refuses unless the condition holds.
#[inline(always)]
pub(crate) fn ensure<E>(condition: bool, refusal: E) -> Result<(), E> {
    if condition { Ok(()) } else { Err(refusal) }
}

/// A limit of 0 is none. A user who is above a lowered limit may keep the units, so only `growth`
/// is checked.
#[inline(always)]
pub(crate) fn check_limit(
    limit: u32,
    growth: u64,
    look_up_units: impl FnOnce() -> u64,
) -> Result<(), Refusal> {
    if limit == 0 || growth == 0 {
        return Ok(());
    }
    let units = look_up_units();
    if units + growth > u64::from(limit) {
        return Err(Refusal::limit_reached(limit, units));
    }
    Ok(())
}
