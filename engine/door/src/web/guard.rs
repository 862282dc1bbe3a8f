//! Decides whether a request may reach the shop. It asks the cluster only about a ticket that has
//! run out.

use std::sync::Arc;
use std::time::Duration;

use hyper::HeaderMap;
use sluice_client::UserId;

use super::clearance::{BadgeHeaders, Clearance, HeldBadge, find_place, likeliest_room};
use super::readers::{is_reader, may_be_reader};
use super::refusal::{DoorRefusal, RefusalKind};
use super::visit::{Visit, without_site};
use super::{cors, permit};
use crate::metrics::RequestFate;
use crate::room::{Room, RoomView};
use crate::seats::SeatClaim;
use crate::visitor::{Badge, cookies, visitor_header};

/// Any request may wait this long for the shop.
const PATIENCE_MIN: Duration = Duration::from_millis(300);

/// An admitted visitor may wait this much longer, as far as the visitor's limit is unused. So
/// scripts with a badge cannot fill the queue.
const ADMITTED_PATIENCE: Duration = Duration::from_secs(10);

/// A request that may reach the shop.
pub(super) struct Passage {
    badge: Option<BadgeHeaders>,
    /// The visitor who has a place, if the request is for the form of a waiting list.
    entrant: Option<String>,
    fate: RequestFate,
    /// Whether it is a preflight for a protected address, whose page it must not get.
    pub(super) hides_content: bool,
    /// How long it may wait for the shop's rate. `None` if it does not count.
    patience: Option<Duration>,
}

impl Passage {
    /// Adds the headers that tell the shop about an admitted visitor.
    pub(super) fn add_headers(&self, headers: &mut HeaderMap) {
        if let Some(badge) = &self.badge {
            badge.add_to(headers);
        }
        headers.extend(self.entrant.as_deref().map(visitor_header));
    }

    fn without_badge(fate: RequestFate, patience: Option<Duration>) -> Self {
        Self { badge: None, entrant: None, fate, hides_content: false, patience }
    }
}

/// Returns when the request may go on to the shop.
pub(super) async fn await_passage(visit: &Visit<'_>) -> Result<Passage, DoorRefusal> {
    await_shop(visit, decide(visit).await).await
}

/// Lets a request that may pass wait for the shop's rate, and counts the result.
pub(super) async fn await_shop(
    visit: &Visit<'_>,
    mut decision: Result<Passage, DoorRefusal>,
) -> Result<Passage, DoorRefusal> {
    if let Ok(Passage { patience: Some(patience), .. }) = decision
        && !visit.door.pace.await_slot(patience).await
    {
        decision = Err(RefusalKind::ShopBusy.into());
    }
    visit.door.metrics.count(match &decision {
        Ok(passage) => passage.fate,
        Err(refusal) => refusal.kind.fate(),
    });
    decision
}

/// Counts a request of somebody who has neither a place nor a badge.
pub(super) fn count_stranger(visit: &Visit<'_>) -> Result<(), DoorRefusal> {
    let limits = &visit.door.limits;
    let address = visit.origin.subscriber();
    if let Some(remaining) = limits.bans.remaining(address, visit.now.ms)
        && !permit::is_unobtainable(likeliest_room(visit))
    {
        return Err(RefusalKind::AddressBanned.after(remaining));
    }
    // After a sale, the browsers of a whole office have stale cookies.
    let has_cookie = |name| cookies::has_any(visit.headers, name);
    let may_ban = !has_cookie(cookies::BADGE) && !has_cookie(cookies::PLACE);
    let counted = limits.count_stranger(address, may_ban, visit.now);
    counted.map_err(|wait| RefusalKind::TooManyRequests.after(wait))
}

/// A person behind a banned address must still be able to log in, and then to join.
fn spare_login(visit: &Visit<'_>, refusal: DoorRefusal) -> Result<(), DoorRefusal> {
    let page = visit.door.settings.login.as_ref().and_then(|login| login.page.as_deref());
    let path = page.and_then(|page| without_site(page).split('?').next());
    if path != Some(visit.path()) {
        return Err(refusal);
    }
    let counted = visit.door.limits.count_login(visit.origin.subscriber(), visit.now);
    counted.map_err(|wait| RefusalKind::TooManyRequests.after(wait))
}

/// Whether a visitor can get a badge without the page.
pub(super) fn may_enter_freely(visit: &Visit<'_>, view: &RoomView) -> bool {
    let door = visit.door;
    visit.room.has_spare_seat(view, visit.now.ms)
        && !door.needs_person()
        && door.limits.is_calm(visit.origin.subscriber(), visit.now)
}

pub(super) async fn decide(visit: &Visit<'_>) -> Result<Passage, DoorRefusal> {
    let Some(mut clearance) = Clearance::of(visit) else {
        return Ok(Passage::without_badge(RequestFate::Bypassed, None));
    };
    if clearance.has_doubts()
        && let Some(room) = Box::pin(clearance.settle_doubts(visit)).await
    {
        return Err(DoorRefusal { room: Some(room.name), ..refuse(&Visit { room, ..*visit }) });
    }
    if cors::is_preflight(visit) && !is_ruled_by_query(visit, &clearance) {
        // It cannot show the badge of its buyer, so a ban of the address leaves it a small rate.
        count_stranger(visit).or_else(|refusal| {
            visit.door.limits.count_login(visit.origin.subscriber(), visit.now).map_err(|_| refusal)
        })?;
        let passage = Passage::without_badge(RequestFate::Public, Some(PATIENCE_MIN));
        return Ok(Passage { hides_content: clearance.lacking.is_some(), ..passage });
    }
    if let Some(room) = clearance.lacking {
        return Err(refuse(&Visit { room, ..*visit }));
    }
    if let Some(user) = clearance.staff {
        count_visitor(visit, user)?;
        let passage = Passage::without_badge(RequestFate::Staff, Some(ADMITTED_PATIENCE));
        return Ok(Passage { badge: clearance.into_headers(visit), ..passage });
    }
    let entrant = clearance.entrant.take();
    let Some(user) = clearance.badges().next().map(|held| held.checked.user) else {
        count_without_badge(visit)?;
        if clearance.is_reader && visit.door.limits.count_reader(visit.now).is_err() {
            return Err(RefusalKind::ShopFull.into());
        }
        let passage = Passage::without_badge(RequestFate::Public, Some(PATIENCE_MIN));
        return Ok(Passage { entrant, ..passage });
    };
    let share_left = count_visitor(visit, user)?;
    let patience = PATIENCE_MIN + ADMITTED_PATIENCE.mul_f32(share_left * share_left);
    for HeldBadge { room, checked, .. } in clearance.badges() {
        extend_seat(visit, room, &checked.badge);
    }
    Ok(Passage {
        badge: clearance.into_headers(visit),
        entrant,
        fate: RequestFate::Admitted,
        hides_content: false,
        patience: Some(patience),
    })
}

/// Whether only its query needs a badge. Shops obey `?add-to-cart=7` with any method.
fn is_ruled_by_query(visit: &Visit<'_>, clearance: &Clearance<'_>) -> bool {
    clearance.lacking.is_some()
        && Clearance::of(&Visit { target: visit.path(), ..*visit })
            .is_none_or(|it| it.lacking.is_none())
}

/// The refusal of a visit that lacks the badge of its room.
fn refuse(visit: &Visit<'_>) -> DoorRefusal {
    if !visit.room.is_informed() {
        return RefusalKind::NotReady.into();
    }
    match count_without_badge(visit) {
        Ok(()) if is_reader(visit) => RefusalKind::ShopFull.into(),
        // The entrance finds out whether it keeps cookies.
        Ok(()) if may_be_reader(visit) => RefusalKind::MayEnter.into(),
        Ok(()) if may_enter_freely(visit, &visit.room.view.load()) => RefusalKind::MayEnter.into(),
        // A person behind a busy address can still join, and the page costs the shop nothing.
        Err(refusal) if !visit.wants_page() => refusal,
        Ok(()) | Err(_) => RefusalKind::NotAdmitted.into(),
    }
}

fn count_without_badge(visit: &Visit<'_>) -> Result<(), DoorRefusal> {
    let find_user = |room| match find_place(visit, room) {
        Some(kept) => Some(kept.place.claims().user),
        None => permit::find(visit, room),
    };
    match visit.rules.rooms.iter().find_map(find_user) {
        Some(user) => count_visitor(visit, user).map(drop),
        None => count_stranger(visit).or_else(|refusal| spare_login(visit, refusal)),
    }
}

fn extend_seat(visit: &Visit<'_>, room: &Arc<Room>, badge: &Badge) {
    if badge.ticket.is_none()
        && let Some(seats) = room.view.load().line().and_then(|line| line.seats)
        && room.seats.note_request(badge.turn, seats.terms.hold_ms, visit.now.ms)
    {
        let door = Arc::clone(visit.door);
        let room = Arc::clone(room);
        let Badge { visitor, turn, .. } = badge.clone();
        // After an error, a later request extends the seat or takes another.
        tokio::spawn(async move {
            door.keep_seat(&room, &seats, &visitor, turn, SeatClaim::Badge).await
        });
    }
}

fn count_visitor(visit: &Visit<'_>, user: UserId) -> Result<f32, DoorRefusal> {
    let counted = visit.door.limits.count_visitor(user, visit.now);
    counted.map_err(|wait| RefusalKind::TooManyRequests.after(wait))
}
