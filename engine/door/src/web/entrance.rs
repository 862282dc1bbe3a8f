//! The free entry to a room with spare seats, which needs neither the page nor a puzzle.

use sluice_client::UserKey;

use super::guard::may_enter_freely;
use super::readers::{is_nearly_empty, may_be_reader, with_mark};
use super::refusal::{refuse_reader, send_to_wait};
use super::responses::{DoorResponse, ResponseHeaders, redirect};
use super::standing::RoomVisit;
use super::visit::{Visit, return_address};
use crate::address::Subscriber;
use crate::visitor::{DoorKeys, Puzzle, SealPurpose, cookies};

/// Marks the second step of an entry, in front of the return address.
const SECOND_STEP: &str = "2";

/// `GET /_sluice/enter?ADDRESS`. The first step offers an id in a cookie. The second takes a seat
/// if the cookie has come back. Each failure ends at the waiting page, except that of a reader.
pub(super) async fn enter(visit: &Visit<'_>) -> DoorResponse {
    let second_step = visit.query().strip_prefix(SECOND_STEP);
    let target = return_address(second_step.unwrap_or(visit.query()));
    let view = visit.room.view.load_full();
    let keys = visit.room.keys.load_full();
    let Ok(room) = RoomVisit::new(visit, &view, keys.as_deref()) else {
        return send_to_wait(visit, &target);
    };
    if !may_be_reader(visit) {
        // A visitor with a badge is here because the gateway does not show it to the door.
        if !may_enter_freely(visit, &view) || visit.badge(room.keys, &view).is_some() {
            return send_to_wait(visit, &target);
        }
    } else if second_step.is_some() {
        return answer_reader(visit, &target);
    }
    let open = |sealed| Puzzle::open(room.keys, SealPurpose::Offer, sealed, visit.now.ms);
    let offer = cookies::values(visit.headers, cookies::OFFER).find_map(open);
    if second_step.is_none() {
        // Requests that a page sends together should share one seat.
        let offer = offer.unwrap_or_else(|| Puzzle::new(0, 0, visit.now.ms));
        let sealed = offer.seal(room.keys, SealPurpose::Offer);
        let response = redirect(&format!("{}enter?{SECOND_STEP}{target}", visit.room.base));
        return response.with_cookie(cookies::OFFER, &sealed, visit);
    }
    let address = visit.origin.subscriber();
    if let Some(offer) = offer
        && visit.door.limits.count_join(address, visit.now).is_ok()
        && let Some(badge) =
            room.seat_at_once(&offer.visitor(), &holder_for(address, room.keys), &offer).await
    {
        return room.with_new_badge(redirect(&target), &badge);
    }
    send_to_wait(visit, &target)
}

fn answer_reader(visit: &Visit<'_>, target: &str) -> DoorResponse {
    let marked = with_mark(target);
    // A marked request has come back, so a further redirect would be a loop.
    if marked != target && is_nearly_empty(visit.room, visit.now.ms) {
        return redirect(&marked);
    }
    refuse_reader(visit, target)
}

/// The user who holds the seats that an address takes without a puzzle. The limit of the product
/// for each user is then its share. The hash has a key, so that the events reveal no address.
fn holder_for(address: Subscriber, keys: &DoorKeys) -> String {
    let sealed = keys.seal(SealPurpose::Offer, &address.0.to_le_bytes());
    format!("address-{:016x}", UserKey::from(sealed).id().0)
}
