//! The macro that turns a table of outcomes into an enum, and the source of each field.
//!
//! ```text
//! Variant { field: type, … } = (status, state) of the answer [if it has a field] => report;
//! ```
//!
//! A field is read by the method of [`ReceivedAnswer`] with its name, and is added to the report
//! by the method of [`Report`] with its name. Each enum also gets the variant `Invalid`.
//!
//! The ports and the command line print the report, so a new outcome needs no code there. Other
//! crates cannot match these enums without a wildcard. So the test `tidy` demands that a `match`
//! which names two outcomes names all of them.

use std::time::Duration;

use super::hold_outcome::HoldOutcome;
use crate::line::{LinePhase, Place, SignedReply, WaitStage, WishObstacle};
use crate::payment::{RefundCause, UnknownCause};
use crate::report::Report;
use crate::response::LedgerPosition;
use crate::sale::RateScope;
use crate::text::KeyKind;
use crate::ticket::{Ticket, TicketFault};
use crate::{Answer, ReservationId, ReservationState, Status};

/// The outcomes of one kind of request.
pub trait Outcome: Sized {
    /// Returns `None` if the request cannot have this answer.
    fn decode(received: ReceivedAnswer<'_>) -> Option<Self>;

    /// The name and the fields, as all ports and the command line show them.
    fn report(&self) -> Report;

    /// Decodes the answer to a request whose outcomes contain neither its id nor signed bytes.
    fn from_answer(answer: &Answer) -> Option<Self> {
        Self::decode(ReceivedAnswer { answer, id: None, signed: None })
    }

    /// Decodes the answer to a request with this id.
    fn from_answer_about(id: ReservationId, answer: &Answer) -> Option<Self> {
        Self::decode(ReceivedAnswer { answer, id: Some(id), signed: None })
    }

    /// Decodes an answer that is followed by a place or a ticket.
    fn from_signed(reply: &SignedReply) -> Option<Self> {
        Self::decode(ReceivedAnswer { answer: &reply.answer, id: None, signed: Some(reply) })
    }
}

/// An answer, and what else its outcome can contain.
#[derive(Clone, Copy, Debug)]
pub struct ReceivedAnswer<'a> {
    pub(super) answer: &'a Answer,
    id: Option<ReservationId>,
    signed: Option<&'a SignedReply>,
}

macro_rules! sources {
    ($received:ident, $answer:ident; $($field:ident: $type:ty = $value:expr;)*) => {
        impl ReceivedAnswer<'_> {$(
            #[inline]
            #[allow(unused_variables, reason = "a field needs only one of the two")]
            pub(super) fn $field(self) -> Option<$type> {
                let $received = self;
                let $answer = self.answer;
                Some($value)
            }
        )*}
    };
}

sources! { received, answer;
    at: LedgerPosition = answer.as_of();
    id: ReservationId = received.id?;
    sequence: u64 = answer.sequence();
    repeated: bool = answer.status()? == Status::Already;
    changed: bool = answer.has_changed();
    status: Status = answer.refused_with()?;
    outcome: HoldOutcome = match (answer.status()?, answer.state()) {
        (Status::Expired, _) | (_, ReservationState::Expired) => HoldOutcome::Expired,
        (_, ReservationState::Confirmed) => HoldOutcome::Confirmed,
        (_, ReservationState::Cancelled) => HoldOutcome::Cancelled,
        _ => return None,
    };
    deadline_ms: u64 = answer.deadline_ms();
    earliest_ms: u64 = answer.numbers()[0];
    latest_ms: u64 = answer.numbers()[2];
    is_final: bool = answer.is_final();
    version: u16 = match answer.cart() {
        Some(cart) => cart.version,
        None => answer.aux().try_into().ok()?,
    };
    of_cart: () = answer.cart().map(drop)?;
    tag: u64 = answer.cart_tag()?.into();
    refund_cause: RefundCause = RefundCause::from_byte(answer.aux().try_into().ok()?)?;
    unknown_cause: UnknownCause = UnknownCause::from_byte(answer.aux().try_into().ok()?)?;
    stock: u64 = answer.numbers()[1];
    returnable: u64 = answer.numbers()[0];
    returned: u64 = answer.numbers()[1];
    folded: bool = answer.numbers()[2] != 0;
    unverified: () = answer.is_unverified().then_some(())?;
    free: u64 = answer.free();
    held: u64 = if answer.status()? == Status::InUse { answer.numbers()[0] } else { answer.held() };
    earliest_return_ms: u64 = answer.earliest_return_ms();
    limit: u64 = answer.limit();
    user_units: u64 = answer.user_units();
    opens_ms: u64 = answer.opens_ms();
    opens_in_ms: u64 = answer.opens_in_ms();
    closed_ms: u64 = answer.closes_ms();
    until_ms: u64 = answer.banned_until_ms();
    reason: u32 = answer.ban_reason();
    fault: TicketFault = answer.ticket_fault()?;
    scope: RateScope = answer.rate_scope()?;
    retry_after: Duration = Duration::from_millis(answer.retry_after_ms().into());
    stock_at_creation: u64 = answer.stock_at_creation();
    last_sequence: u64 = answer.numbers()[1];
    group: Option<u32> = Some(answer.numbers()[2] as u32).filter(|group| *group != 0);
    records: u64 = answer.numbers()[0];
    records_max: u64 = answer.numbers()[1];
    retention_ms: u64 = answer.numbers()[2];
    products: u64 = answer.numbers()[0];
    key_kind: Option<KeyKind> = answer.key_kind();
    not_by_key: () = answer.key_kind().is_none().then_some(())?;
    secret_id: u32 = answer.numbers()[0].try_into().ok()?;
    known_secret_id: u32 = answer.numbers()[1].try_into().ok()?;
    erased: u64 = answer.numbers()[1];
    phase: LinePhase = answer.line_phase()?;
    place: Place = received.signed?.place();
    ticket: Ticket = received.signed?.ticket();
    units: u32 = answer.numbers()[1].try_into().ok()?;
    obstacle: WishObstacle = answer.wish_obstacle()?;
    stage: WaitStage = answer.wait_stage()?;
    time_promised: () = answer.is_time_promised().then_some(())?;
    of_list: () = answer.has_list_flag().then_some(())?;
    ahead: Option<u64> = match answer.has_list_flag() {
        true => answer.carts_ahead(),
        false => (answer.wait_stage()? != WaitStage::BeforeDraw).then(|| answer.numbers()[1]),
    };
}

macro_rules! outcomes {
    ($(
        $(#[$attribute:meta])*
        $name:ident {$(
            $(#[$doc:meta])*
            $variant:ident { $($field:ident: $type:ty),* } = $answers:pat $(if $present:ident)?
                => $report:expr;
        )*}
    )*) => {$(
        $(#[$attribute])*
        ///
        /// The [module](crate::outcome) explains the fields that several outcomes have.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        #[allow(missing_docs, reason = "the module or the variant explains each field")]
        pub enum $name {
            $($(#[$doc])* $variant { $($field: $type,)* },)*
            /// A field of the request is out of range, or a limit would be exceeded. Nothing was
            /// done.
            Invalid(super::InvalidField),
        }

        impl super::Outcome for $name {
            #[inline]
            fn decode(received: super::ReceivedAnswer<'_>) -> Option<Self> {
                Some(match (received.answer.status()?, received.answer.state()) {
                    $($answers $(if received.$present().is_some())?
                        => Self::$variant { $($field: received.$field()?,)* },)*
                    _ => Self::Invalid(super::InvalidField::from_answer(received.answer)?),
                })
            }

            fn report(&self) -> crate::report::Report {
                match *self {
                    $(Self::$variant { $($field,)* } => $report$(.$field($field))*.without_endless_wait(),)*
                    Self::Invalid(invalid) => invalid.report(),
                }
            }
        }
    )*};
}

macro_rules! is_done {
    ($($name:ident),*) => {$(
        impl $name {
            /// Whether the outcome is `Done`.
            pub fn is_done(&self) -> bool {
                matches!(self, Self::Done { .. })
            }
        }
    )*};
}

pub(super) use {is_done, outcomes};
