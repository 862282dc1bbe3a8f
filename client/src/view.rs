//! The results of reads: products and reservations as they were at one log index.
//!
//! The field `at` of a result contains this index. Later changes are not included. Deliberately not
//! here: sending the reads.

use sluice_protocol::limits::STOCK_MAX;
use sluice_protocol::payment::{PaymentState, Reference};
use sluice_protocol::request::ProductTerms;
use sluice_protocol::response::{
    LedgerPosition, ProductReply, ProductView, ReservationReply, ReservationView,
};
use sluice_protocol::text::TextFields;
use sluice_protocol::{
    Answer, Name, ProductId, ProductKey, ReservationId, ReservationKey, ReservationState, Status,
    Texts, UserId, UserKey,
};

mod access;
mod drops;
mod groups;
mod line;
mod selling;

pub use access::{Ban, Sale, Tier};
pub use drops::{DropPhase, DropSales, DropSlot, DropState, OfferSales, RoundSales, SoldUnits};
pub use groups::{DeadLetter, Group, Member, NamedDeadLetter, QueuePosition, StreamBounds};
pub use line::Line;
pub use selling::Selling;

/// A product as of `at`. For a limited product `stock = free + held + sold`. For an unlimited
/// product, `stock` and `free` are 0, and only `held` and `sold` contain units. So use
/// [`Product::available`] to decide whether units are left.
///
/// These are its own stock and terms. [`Client::availability`](crate::Client::availability) also
/// knows the quota, the times and the limits of a drop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Product {
    /// The id of the product.
    pub id: ProductId,
    /// Its name, such as a SKU.
    pub name: Option<Name>,
    /// All units that were ever added, minus those written off.
    pub stock: u64,
    /// Units that can be held.
    pub free: u64,
    /// Units of reservations that are not yet confirmed.
    pub held: u64,
    /// Units of confirmed reservations, without those that have come back.
    pub sold: u64,
    /// Sold units that have come back.
    pub returned: u64,
    /// The number of products on which it [draws](crate::Client::draws). They may allow fewer units
    /// than `free`.
    pub draws: u32,
    /// The held units that the last count has not found. Units that return pay it first.
    pub shortfall: u64,
    /// When the last count was taken, in ledger milliseconds. 0 if there was none.
    pub counted_ms: u64,
    /// The terms on which the product is sold.
    pub terms: ProductTerms,
    /// Whether a hold that starts now can be confirmed after it has expired.
    pub late_confirms: bool,
    /// The longest time from the start of a hold to its deadline, in milliseconds.
    pub hold_age_ms_max: u32,
    /// Whether `hold_age_ms_max` was set. Otherwise it is twice the hold time, and follows it.
    pub has_own_hold_age: bool,
    /// The most units that one user may have of all products of its sale. 0 = no limit. The limit
    /// in `terms` applies too.
    pub sale_limit: u32,
    /// Whether the ledger has folded sales without their buyers. Then the product cannot come under
    /// a limit for each user.
    pub has_forgotten_buyers: bool,
    /// Whether another product draws on it.
    pub is_drawn_on: bool,
    /// Whether its units are only sold and returned as a part of other products.
    pub is_capacity: bool,
    /// Whether the product is sealed, so that its stock can never grow.
    pub sealed: bool,
    /// Whether the product is retired, so that its counters are final.
    pub retired: bool,
    /// The earliest time at which a hold can end, in ledger milliseconds. 0 if no units are held.
    pub earliest_return_ms: u64,
    /// The log index and ledger time at which this was true.
    pub at: LedgerPosition,
}

impl Product {
    /// The product, as its shop names it.
    pub fn key(&self) -> ProductKey {
        ProductKey::from_parts(self.id, self.name.as_ref().map(Name::as_str))
    }

    /// The free units. For an unlimited product, this is the largest possible stock, 2^40.
    pub fn available(&self) -> u64 {
        if self.terms.unlimited { STOCK_MAX } else { self.free }
    }

    /// The sum of the [available](Self::available), held and sold units. For a limited product,
    /// this is `stock`.
    pub fn total(&self) -> u64 {
        self.available().saturating_add(self.held).saturating_add(self.sold)
    }

    /// Decodes the reply. Returns `None` if the product does not exist.
    pub(crate) fn from_reply(reply: &ProductReply, texts: TextFields<'_>) -> Option<Self> {
        let at = position_if_done(&reply.answer)?;
        let view = ProductView::from(reply.record);
        let [returned, shortfall, counted_ms] = reply.answer.numbers();
        Some(Self {
            id: view.product,
            name: Name::from_bytes(texts.product),
            shortfall,
            counted_ms,
            stock: view.stock,
            free: view.free,
            held: view.held,
            sold: view.sold,
            returned,
            draws: reply.answer.draws(),
            terms: view.terms,
            late_confirms: reply.record.late_confirms(),
            hold_age_ms_max: reply.record.hold_age_ms_max(),
            has_own_hold_age: reply.record.has_own_hold_age(),
            sale_limit: reply.record.sale_limit(),
            has_forgotten_buyers: reply.record.has_forgotten_buyers(),
            is_drawn_on: reply.record.is_drawn_on(),
            is_capacity: reply.answer.is_capacity(),
            sealed: view.sealed,
            retired: view.retired,
            earliest_return_ms: view.earliest_return_ms,
            at,
        })
    }
}

/// A reservation as of `at`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Reservation {
    /// The id of the reservation.
    pub id: ReservationId,
    /// The state of the reservation.
    pub state: ReservationState,
    /// Whether no confirm, cancel or expiry can change `state`. It is `false` for a hold, and for
    /// an expired hold while a late confirm is possible. Then cancel before you refund a payment.
    pub is_final: bool,
    /// Whether the ledger keeps this sale only as a purchase record.
    pub is_folded: bool,
    /// The product.
    pub product: ProductId,
    /// The user who holds or has bought the units.
    pub user: UserId,
    /// The number of units.
    pub quantity: u32,
    /// Those of the units that have come back.
    pub returned: u32,
    /// What has become of the payment of a purchase.
    pub payment_state: Option<PaymentState>,
    /// The application-defined reason of a cancellation.
    pub reason: u32,
    /// Why the request was refused, if the state is `Refused`.
    pub refusal: Option<Status>,
    /// The sequence of the event that led to this state.
    pub sequence: u64,
    /// The deadline of the hold, in ledger milliseconds. 0 if the units are not held.
    pub deadline_ms: u64,
    /// The ledger time at which the hold ended, in milliseconds. 0 while the units are held.
    pub ended_ms: u64,
    /// The log index and ledger time at which this was true.
    pub at: LedgerPosition,
}

impl Reservation {
    /// Decodes the reply. Returns `None` if no reservation has the id.
    pub(crate) fn from_reply(reply: &ReservationReply) -> Option<Self> {
        let at = position_if_done(&reply.answer)?;
        let view = ReservationView::from(reply.record);
        Some(Self {
            id: view.id,
            state: reply.answer.state(),
            is_final: reply.answer.is_final(),
            is_folded: reply.answer.is_folded(),
            product: view.product,
            user: view.user,
            quantity: view.quantity,
            returned: reply.answer.numbers()[0] as u32,
            payment_state: reply.answer.payment_state(),
            reason: view.reason,
            refusal: reply
                .answer
                .refused_with()
                .filter(|_| reply.answer.state() == ReservationState::Refused),
            sequence: view.sequence,
            deadline_ms: view.deadline_ms,
            ended_ms: view.ended_ms,
            at,
        })
    }
}

/// A reservation with its texts.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NamedReservation {
    /// The reservation, with numbers.
    pub reservation: Reservation,
    /// Its texts and its note.
    pub texts: Texts,
}

impl NamedReservation {
    /// The id, as the shop names it.
    pub fn id_key(&self) -> ReservationKey {
        self.texts.id_key(self.id)
    }

    /// The product, as the shop names it.
    pub fn product_key(&self) -> ProductKey {
        self.texts.product_key(self.product)
    }

    /// The user, as the shop names them.
    pub fn user_key(&self) -> UserKey {
        self.texts.user_key(self.user)
    }

    /// The id of the order to which this item belongs. A single reservation is its own order.
    pub fn order_key(&self) -> ReservationKey {
        self.texts.order().map_or_else(|| self.id_key(), |part| part.id)
    }

    /// Whether these are the units on which other items of the order draw.
    pub fn is_drawn(&self) -> bool {
        self.texts.fields().link().is_some_and(|(link, _)| link.is_drawn())
    }

    pub(crate) fn from_reply(reply: &ReservationReply, texts: TextFields<'_>) -> Option<Self> {
        Some(Self { reservation: Reservation::from_reply(reply)?, texts: texts.into() })
    }
}

impl From<Reservation> for NamedReservation {
    fn from(reservation: Reservation) -> Self {
        Self { reservation, texts: Texts::default() }
    }
}

impl std::ops::Deref for NamedReservation {
    type Target = Reservation;

    fn deref(&self) -> &Reservation {
        &self.reservation
    }
}

/// An order with all its items, as of `at`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct WholeOrder {
    /// The id of the order.
    pub id: ReservationKey,
    /// The buyer.
    pub user: UserKey,
    /// 1, or the version of its last change.
    pub version: u16,
    /// The state of all its items. A return leaves it confirmed.
    pub state: ReservationState,
    /// As [`Reservation::is_final`].
    pub is_final: bool,
    /// As [`Reservation::deadline_ms`].
    pub deadline_ms: u64,
    /// One item for each ordered product, and then the [drawn](NamedReservation::is_drawn) ones.
    pub items: Vec<NamedReservation>,
    /// The log index and ledger time at which this was true.
    pub at: LedgerPosition,
}

impl WholeOrder {
    /// What a payment for this hold must name. In a sold order, what its payment has named.
    pub fn reference(&self) -> Option<Reference> {
        self.items.first()?.texts.reference()
    }

    /// The provider's id of the payment that has bought the order.
    pub fn payment(&self) -> Option<&str> {
        self.items.first()?.texts.payment()
    }

    pub(crate) fn new(items: Vec<NamedReservation>) -> Option<Self> {
        let first = items.first()?;
        let Reservation { state, is_final, deadline_ms, at, .. } = first.reservation;
        let version = first.texts.order().map_or(1, |part| part.version);
        let id = first.order_key();
        let user = first.user_key();
        Some(Self { id, user, version, state, is_final, deadline_ms, items, at })
    }
}

fn position_if_done(answer: &Answer) -> Option<LedgerPosition> {
    (answer.status() == Some(Status::Done)).then(|| answer.as_of())
}
