//! Finds out which rules of drops an answer shows.

use sluice_model::cart_request::RecordedHold;
use sluice_model::history::RecordedRequest as Request;
use sluice_model::model::Timeline;
use sluice_protocol::deal::Binding;
use sluice_protocol::stock::REASON_CALLED_OFF;
use sluice_protocol::{Answer, DropRound, ReservationState, Status};

use super::line_jobs::line_sale;
use super::upkeep_jobs::LOST_CARTS;
use crate::coverage::Path;

/// The path of the first answer to a request, if it has one.
pub(super) fn path_of(request: &Request, answer: &Answer, timeline: &Timeline) -> Option<Path> {
    match request {
        _ if answer.binding() == Some(Binding::SharedQuota) => Some(Path::CartMetSharedQuota),
        _ if answer.binding() == Some(Binding::Kept) => Some(Path::CartMetKeptUnits),
        Request::Hold(_) if answer.carts_ahead().is_some() => Some(Path::CartInList),
        Request::Hold(_) if answer.is_waiting_cart() => Some(Path::CartInRaffle),
        Request::Hold(cart) if cart.waits && answer.state() == ReservationState::Held => {
            Some(Path::CartFoundOffer)
        }
        Request::Hold(cart) if answer.cart().is_some() => cart_path(cart, answer, timeline),
        Request::Hold(cart) => refused_cart_path(cart, answer, timeline),
        Request::Settle(item) if answer.state() == ReservationState::Cancelled => {
            let record = timeline.record(item.reference.cart().0, answer.as_of().index)?;
            (record.reason == REASON_CALLED_OFF).then_some(Path::HoldCalledOff)
        }
        Request::Settle(_) if answer.status() == Some(Status::Confirmed) => {
            let (_, texts) = timeline.event_with_texts(answer.sequence())?;
            DropRound::from_text(texts.fields().round).map(|_| Path::CartPaidInDrop)
        }
        _ => None,
    }
}

/// The path of an answer that names the order of a cart.
fn cart_path(cart: &RecordedHold, answer: &Answer, timeline: &Timeline) -> Option<Path> {
    let (position, at) = (answer.cart()?, answer.as_of());
    let order = RecordedHold::order_key(cart.cart, position.number).id();
    let round = DropRound::from_text(timeline.record_texts(order.0, at.index).round)?;
    let record = timeline.record(order.0, at.index)?;
    let is_lost = LOST_CARTS.contains(&cart.cart) && timeline.event(record.sequence).is_none();
    Some(match answer.status()? {
        _ if is_lost => Path::CartFromList,
        Status::Reserved if answer.turn_ends_ms().is_some() && cart.ticket.is_none() => {
            Path::CartHeldInTurn
        }
        Status::Reserved if position.version > 1 => Path::CartChangedInDrop,
        Status::Reserved if round.drop == line_sale() => Path::CartHeldInRoom,
        Status::Reserved if round.is_trial => Path::CartHeldInTrial,
        Status::Reserved if at.time_ms < round.slot_ms => Path::CartHeldInPresale,
        Status::Reserved if cart.asks_deal(0) => Path::CartGotDeal,
        Status::Reserved => Path::CartHeldInDrop,
        _ if record.reason == REASON_CALLED_OFF => Path::HoldCalledOff,
        Status::IdConflict => Path::CartCopyOutdated,
        _ if answer.state() == ReservationState::Confirmed => Path::CartSentAfterPayment,
        _ => return None,
    })
}

/// The path of a refusal that the first item has caused.
fn refused_cart_path(cart: &RecordedHold, answer: &Answer, timeline: &Timeline) -> Option<Path> {
    let index = answer.as_of().index;
    let product = cart.items.iter().next().filter(|_| answer.is_failed_line())?.product.0;
    timeline.access(index).selling_sale_of(product).filter(|sale| sale.is_drop)?;
    match answer.status()? {
        Status::NotOpen if answer.is_paused() => Some(Path::CartMetPause),
        Status::LimitReached if answer.is_too_many_unpaid() => Some(Path::CartMetUnpaidHolds),
        Status::LimitReached => Some(Path::CartMetLimit),
        // Only a quota can refuse an unlimited product.
        Status::Insufficient if timeline.product(product, index)?.terms.unlimited => {
            Some(Path::CartMetQuota)
        }
        _ => None,
    }
}
