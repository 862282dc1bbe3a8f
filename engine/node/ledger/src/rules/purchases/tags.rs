//! Keeps a request whose call has ended from undoing a later one, without a clock.
//!
//! Each request that a cart accepts gives it another *tag*. A request names the tag that its call
//! has last heard, and changes the cart only while this has that tag. Otherwise it gets the present
//! one. A call that still runs repeats its request with it, and a late copy has nobody to do that.

use std::hash::Hasher;

use siphasher::sip::SipHasher13;
use sluice_protocol::ReservationState::Held;

use super::hold_plan::{HoldPlan, HoldStep};
use super::hold_request::HoldRequest;
use super::waiting::waits_with_all_of;
use crate::rules::admission::Market;
use crate::state::lists::WaitingCart;
use crate::state::records::FoundCart;
use crate::vocabulary::outcome::{Refusal, ensure};

/// `stored` is the slot that the cart has in the lists.
#[inline]
pub(crate) fn check_tag(
    market: &Market<'_>,
    request: &HoldRequest<'_>,
    cart: &FoundCart<'_>,
    stored: Option<u32>,
    plan: &HoldPlan<'_>,
) -> Result<(), Refusal> {
    let Some(named) = request.tag else { return Ok(()) };
    let tag = tag_of(cart, stored.map(|slot| market.lists.get(slot)));
    if named == tag {
        return Ok(());
    }
    let changes_cart = match stored.filter(|slot| market.still_waits(*slot, cart)) {
        Some(slot) => !(request.waits && waits_with_all_of(market, slot, request)),
        None => match (*plan)? {
            HoldStep::Unchanged(_) | HoldStep::Keep(_) => false,
            HoldStep::Release => cart.head_if(Held).is_some(),
            HoldStep::Take { .. } => true,
        },
    };
    ensure(!changes_cart, Refusal::OtherTag { tag })
}

/// 0 for a new cart. An accepted request changes at least one of the hashed numbers.
#[inline]
fn tag_of(cart: &FoundCart<'_>, waiting: Option<&WaitingCart>) -> u32 {
    if !cart.has_row && waiting.is_none() {
        return 0;
    }
    let (sequence, stamp) = waiting.map_or((0, 0), |it| (it.sequence, it.stamp));
    let mut hasher = SipHasher13::new();
    for number in [cart.row.revision, cart.row.changed_ms, sequence, stamp] {
        hasher.write(&number.to_le_bytes());
    }
    (hasher.finish() as u32).max(1)
}
