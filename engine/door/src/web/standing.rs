//! Tells a visitor where the visitor stands.
//!
//! A place that is not called is answered from the cookie and the door's copy of the room. So it
//! costs neither memory nor a request to the cluster.

use std::time::Duration;

use hyper::StatusCode;
use serde::Serialize;
use sluice_client::{LeaveLineOutcome, Standstill, UserKey, WishObstacle};

use super::permit;
use super::responses::{DoorResponse, ResponseHeaders, error, json};
use super::shortcuts::{GivenShortcuts, WantedShortcuts};
use super::turn_report::TurnReport;
use super::visit::Visit;
use crate::room::{PlaceFate, RoomLine, RoomLines, RoomPhase, RoomView};
use crate::seats::{SeatClaim, Seating};
use crate::visitor::{
    Badge, DoorKeys, KeptPlace, LoginClaims, Puzzle, VisitorState, WaitingPlace, cookies,
};

/// How often a visitor who is not called asks again. The public state says when it is earlier.
const UNCALLED_PAUSE: Duration = Duration::from_secs(15);

/// How soon a called visitor asks again after the cluster has given no answer.
pub(super) const CALLED_PAUSE: Duration = Duration::from_secs(1);

/// Each answer has the time, because the clock of a phone can be wrong.
#[derive(Serialize)]
struct TimedState<'a> {
    #[serde(flatten)]
    state: &'a VisitorState,
    #[serde(skip_serializing_if = "Option::is_none")]
    turn: Option<TurnReport>,
    #[serde(flatten)]
    given: GivenShortcuts,
    now_ms: u64,
}

/// A visit to a room that is on.
pub(super) struct RoomVisit<'a> {
    pub(super) visit: &'a Visit<'a>,
    pub(super) view: &'a RoomView,
    pub(super) lines: &'a RoomLines,
    /// The line of the visitor's place, or else the first.
    pub(super) room: &'a RoomLine,
    pub(super) keys: &'a DoorKeys,
    /// What its answer says about the visitor's turn.
    pub(super) report: Option<TurnReport>,
    pub(super) wanted: WantedShortcuts,
    pub(super) given: GivenShortcuts,
}

/// `POST /_sluice/me`. With the query `again`, a badge counts only if it can still buy. With
/// `undecided`, a place that has never had a ticket gets none, because its visitor is choosing.
pub(super) async fn show(visit: &Visit<'_>, wanted: WantedShortcuts) -> DoorResponse {
    let view = visit.room.view.load_full();
    let keys = visit.room.keys.load_full();
    if let Some(keys) = keys.as_deref().filter(|keys| permit::is_needed(visit, &view, keys)) {
        let work = visit.door.limits.work_for(visit.origin.subscriber(), visit.now);
        let invitation = Puzzle::new(work, 0, visit.now.ms).to_invitation(keys);
        return with_state(visit, &VisitorState::New(invitation));
    }
    match RoomVisit::new(visit, &view, keys.as_deref()) {
        Ok(room) => RoomVisit { wanted, ..room }.show().await,
        Err(state) => with_state(visit, &state),
    }
}

/// `POST /_sluice/leave`: gives the ticket or the seat back, and removes the cookies.
pub(super) async fn leave(visit: &Visit<'_>) -> DoorResponse {
    let door = visit.door;
    if let Some(kept) = visit.room.keys.load_full().and_then(|keys| visit.place(&keys)) {
        if let Err(wait) = door.limits.count_claim(kept.place.claims().user, visit.now) {
            return too_many_requests(wait);
        }
        match door.client.leave_line(&visit.room.sale, kept.user(), &kept.place).await {
            Ok(LeaveLineOutcome::Limited { retry_after }) => return too_many_requests(retry_after),
            Ok(_) => {}
            Err(_) => return unavailable(),
        }
    }
    let view = visit.room.view.load_full();
    let checked = visit.room.keys.load_full().and_then(|keys| visit.badge(&keys, &view));
    if let Some(checked) = checked.filter(|it| it.badge.ticket.is_none())
        && door.free_seat(visit.room, checked.badge.turn).await.is_err()
    {
        return unavailable();
    }
    let mut response = with_state(visit, &VisitorState::Left);
    for name in [cookies::PLACE, cookies::OTHER_PLACE, cookies::BADGE, cookies::OFFER] {
        response = response.with_cookie(name, "", visit);
    }
    response
}

impl<'a> RoomVisit<'a> {
    /// An error is the state of all visitors.
    pub(super) fn new(
        visit: &'a Visit<'a>,
        view: &'a RoomView,
        keys: Option<&'a DoorKeys>,
    ) -> Result<Self, Box<VisitorState>> {
        match view.facts.lines().zip(keys) {
            _ if view.phase == RoomPhase::Off => {
                Err(VisitorState::Admitted { is_new: false, paused: false }.into())
            }
            Some((lines, keys)) if lines.find(keys.line_id()).is_some() => {
                let (wanted, given) = Default::default();
                Ok(Self {
                    visit,
                    view,
                    lines,
                    room: lines.front(),
                    keys,
                    report: None,
                    wanted,
                    given,
                })
            }
            _ if view.facts.has_ended() => Err(VisitorState::Closed.into()),
            _ => Err(VisitorState::NotReady.into()),
        }
    }

    pub(super) fn state(&self, state: &VisitorState) -> DoorResponse {
        let now_ms = self.visit.door.clock.now().ms;
        json(&TimedState { state, turn: self.report, given: self.given, now_ms })
    }

    /// The state of a visitor who has a badge.
    pub(super) fn admission(&self, is_new: bool) -> VisitorState {
        let paused =
            matches!(self.lines.standstill(), Some(Standstill::Paused | Standstill::ShopDown));
        VisitorState::Admitted { is_new, paused }
    }

    pub(super) fn waiting(
        &self,
        mut place: WaitingPlace,
        retry_after: Duration,
        obstacle: Option<WishObstacle>,
    ) -> DoorResponse {
        place.obstacle = obstacle.map(|obstacle| obstacle.name().to_owned());
        place.retry_after_ms = place.retry_after_ms.min(retry_after.as_millis() as u64);
        self.state(&VisitorState::Waiting(place))
    }

    pub(super) fn waiting_place(&self, kept: &KeptPlace) -> WaitingPlace {
        if self.room.seats.is_some() {
            self.visit.room.note_waiting(self.visit.now.ms);
        }
        let place = kept.place.claims();
        let (position, estimate) = self.room.standing(&place);
        // A visitor who never sees the public state must still ask within the absence.
        let mut pause = match self.lines.absence_ms() {
            0 => UNCALLED_PAUSE,
            ms => (Duration::from_millis(ms.into()) / 3).clamp(CALLED_PAUSE, UNCALLED_PAUSE),
        };
        // A cache can hide a short wave, and its last units would then go to later places.
        let settings = &self.room.line.state.settings;
        let is_in_front = position.is_some() && self.room.is_in_front(&estimate);
        if is_in_front && !estimate.should_claim {
            pause = pause.min(Duration::from_millis((settings.wave_ms / 3).into()));
        }
        // The estimate counts the units of all products.
        let has_estimate = self.wanted_product().is_none() && !self.view.is_held_up;
        WaitingPlace {
            line_id: place.line_id,
            position,
            tier: place.tier,
            called: estimate.should_claim,
            ahead: estimate.ahead,
            wait_ms: estimate.wait_ms_likely.filter(|_| has_estimate),
            obstacle: None,
            units: self.wanted_units(place.tier),
            units_max: self.choosable_units(place.tier).filter(|limit| *limit > 1),
            retry_after_ms: pause.as_millis() as u64,
        }
    }

    /// The boxed futures are large, and most requests never need them.
    async fn show(&self) -> DoorResponse {
        let login = self.visit.token().and_then(Result::ok);
        let account = login.as_ref().map(|login| login.account.as_str());
        let (kept, earlier) = self.own_places(account);
        let checked = self.visit.badge(self.keys, self.view);
        let mut may_pay = false;
        let badge = checked.as_ref().map(|it| &it.badge);
        let is_doubted = || self.visit.query() == "again" || self.has_turns();
        if let Some(badge) = badge.filter(|it| it.ticket.is_some() && is_doubted()) {
            if (kept.is_some() || self.is_own(&badge.visitor, account))
                && let Some(response) = Box::pin(self.show_turn(badge, kept.as_ref())).await
            {
                return response;
            }
        } else if let Some(badge) = badge
            && self.is_current(badge, kept.as_ref(), account)
            && !self.has_lapsed(badge).await
        {
            // If the ticket has run out unused, the place gets another.
            may_pay = badge.ticket.is_some_and(|it| it.claims().latest_ms < self.visit.now.ms);
            if !may_pay || kept.is_none() || self.view.is_held_up {
                return self.state(&self.admission(false));
            }
        }
        let Some(kept) = kept else { return self.invite(VisitorState::New) };
        let in_line = match self.lines.fate_of(&kept.place.claims()) {
            PlaceFate::Waits(room) => Self { room, ..*self },
            PlaceFate::JoinsAgain => return Box::pin(self.join_again(&kept)).await,
            PlaceFate::Ended => return self.invite(VisitorState::New),
            PlaceFate::Unknown => return self.state(&VisitorState::NotReady),
        };
        if let Some(login) = login.as_ref().filter(|login| in_line.must_follow(&kept, login))
            && let Some(response) = Box::pin(in_line.follow_login(&kept, login)).await
        {
            return response;
        }
        let place = in_line.waiting_place(&kept);
        if earlier.is_none()
            && let Some(response) = in_line.quiet_place(&kept, &place)
        {
            return response;
        }
        if self.visit.query() == "undecided" && !kept.was_admitted {
            return self.state(&VisitorState::Waiting(place));
        }
        if let Some(earlier) = earlier.filter(|it| it.place.claims().line_id == place.line_id)
            && let Some(response) = Box::pin(in_line.show_earlier(&earlier, &place)).await
        {
            return response;
        }
        if place.called {
            return Box::pin(in_line.show_called(&kept, may_pay)).await;
        }
        self.state(&VisitorState::Waiting(place))
    }

    /// A visitor who has joined again keeps the old badge until the new turn.
    fn is_current(&self, badge: &Badge, kept: Option<&KeptPlace>, account: Option<&str>) -> bool {
        let is_own = match kept {
            Some(kept) => kept.turn(&self.room.line.state) == badge.turn,
            None => badge.ticket.is_none() || self.is_own(&badge.visitor, account),
        };
        is_own && !self.lines.is_of_earlier_draw(badge.turn)
    }

    /// Asks the cluster about a seat. Otherwise the page could send a visitor to the shop whom the
    /// next request sends back.
    async fn has_lapsed(&self, badge: &Badge) -> bool {
        let Visit { door, now, .. } = *self.visit;
        let Some(seats) = &self.room.seats else { return false };
        if self.view.is_held_up
            || !self.visit.room.seats.note_request(badge.turn, seats.terms.hold_ms, now.ms)
        {
            return false;
        }
        let Badge { visitor, turn, .. } = badge;
        let seating = door.keep_seat(self.visit.room, seats, visitor, *turn, SeatClaim::Badge);
        Box::pin(seating).await == Ok(Seating::Lapsed)
    }
}

/// 0 for an anonymous visitor.
pub(super) fn account_number(login: Option<&LoginClaims>) -> u64 {
    login.map_or(0, |login| UserKey::from(login.account.as_str()).id().0)
}

pub(super) fn with_state(visit: &Visit<'_>, state: &VisitorState) -> DoorResponse {
    let now_ms = visit.door.clock.now().ms;
    json(&TimedState { state, turn: None, given: GivenShortcuts::default(), now_ms })
}

pub(super) fn too_many_requests(wait: Duration) -> DoorResponse {
    let why = "Wait, and repeat the request.";
    error(StatusCode::TOO_MANY_REQUESTS, "too_many_requests", why).with_retry_after(wait)
}

pub(super) fn unavailable() -> DoorResponse {
    let why = "The waiting room is paused. Repeat the request.";
    error(StatusCode::SERVICE_UNAVAILABLE, "unavailable", why).with_retry_after(CALLED_PAUSE)
}
