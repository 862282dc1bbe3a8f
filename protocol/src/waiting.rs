//! Carts that wait: their answers and their events. They need version 5 of the protocol.
//! `docs/reference/waiting-carts.md` has the rules.
//!
//! Each event of such a cart is a `Joined`, which moves no units in any release. It names its cart
//! only in its texts, because a sink would give these texts to an order with the same id.

use crate::cart::split_cart_order_id;
use crate::event::{Event, EventKind};
use crate::response::LedgerPosition;
use crate::status::byte_enum;
use crate::{Answer, Status, Texts};

/// The bits of an event's `detail` below its step. The whole fits into a number of JavaScript.
const NUMBER_BITS: u32 = 48;

byte_enum! {
    /// What an event says about a waiting cart.
    #[non_exhaustive]
    ListStep {
        /// It has entered the raffle.
        EnteredRaffle = 0,
        /// It has entered at the back of the list.
        Entered = 1,
        /// It waits with another product, quantity, note or key.
        Changed = 2,
        /// The ledger has made its hold. The event has the reference and the deadline.
        Offered = 3,
        /// It was released, or has got a hold in another way.
        Withdrawn = 4,
        /// Its list has ended before it was served.
        Lost = 5,
        /// Its drop was called off.
        CalledOff = 6,
        /// Its user or a key was banned when it was served.
        Banned = 7,
        /// Its units would have exceeded a limit when it was served.
        LimitReached = 8,
        /// Its user was forgotten.
        Forgotten = 9,
    }
}

/// What has happened to a waiting cart. The event and its texts have the rest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ListEvent<'a> {
    /// The name of the cart.
    pub cart: &'a str,
    /// What has happened.
    pub step: ListStep,
    /// The deadline of an offer, in milliseconds since 1970.
    pub deadline_ms: Option<u64>,
}

impl ListStep {
    /// Whether the cart has stopped waiting without an offer.
    pub fn is_loss(self) -> bool {
        self > Self::Offered
    }

    /// The `detail` of an event. `number` is the deadline of an offer, or else the id of the list.
    #[doc(hidden)]
    pub fn detail(self, number: u64) -> u64 {
        (self as u64) << NUMBER_BITS | number.min((1 << NUMBER_BITS) - 1)
    }
}

impl Event {
    /// `None` unless this event is about a waiting cart.
    pub fn of_list<'a>(&self, texts: &'a Texts) -> Option<ListEvent<'a>> {
        if self.kind != EventKind::Joined {
            return None;
        }
        let (cart, _) = split_cart_order_id(texts.fields().id)?;
        let step = ListStep::from_byte((self.detail >> NUMBER_BITS).try_into().ok()?)?;
        let deadline_ms = (step == ListStep::Offered).then_some(self.detail % (1 << NUMBER_BITS));
        Some(ListEvent { cart, step, deadline_ms })
    }
}

impl Answer {
    /// The cart waits since the event with this sequence. `ahead` is unknown before the draw.
    pub fn cart_waits(at: LedgerPosition, sequence: u64, ahead: Option<u64>) -> Self {
        let place = ahead.map_or(0, |ahead| ahead.saturating_add(1));
        Self::new(Status::Done, at).with_numbers(sequence, place, 0).with_list_flag()
    }

    /// Whether this is the result of [`Answer::cart_waits`].
    pub fn is_waiting_cart(&self) -> bool {
        self.has_list_flag() && self.status() == Some(Status::Done)
    }

    /// The earlier carts that wait for the same product. `None` before the draw.
    pub fn carts_ahead(&self) -> Option<u64> {
        self.numbers()[1].checked_sub(1).filter(|_| self.is_waiting_cart())
    }

    /// Another cart with this user or key waits in the list. It is `LimitReached`.
    pub fn already_waiting(at: LedgerPosition) -> Self {
        Self::limit_reached(at, 1, 1).with_list_flag()
    }

    /// The list has as many carts as it takes. It is `Closed`, because clients repeat after `Full`.
    pub fn list_full(at: LedgerPosition) -> Self {
        Self::closed(at, 0).with_list_flag()
    }
}
