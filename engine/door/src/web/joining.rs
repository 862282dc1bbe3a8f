//! The ways into the line: a join with a solved puzzle, and the link of a tester.

use std::time::Duration;

use hyper::StatusCode;
use sluice_client::{Error, JoinLineOutcome, UserKey};
use sluice_protocol::line::{JoinLineItem, JoinOnceItem};
use sluice_protocol::lots::{DoorJoinItem, JoinObstacle, JoinProofs};

use super::guard::count_stranger;
use super::permit;
use super::responses::{DoorResponse, ResponseHeaders, error, redirect};
use super::shortcuts::{WantedShortcuts, is_newcomer};
use super::standing::{
    self, RoomVisit, account_number, too_many_requests, unavailable, with_state,
};
use super::visit::Visit;
use crate::room::RoomPhase;
use crate::seats::{SeatClaim, Seating};
use crate::visitor::{
    DoorKeys, KeptPlace, Puzzle, SealPurpose, SolvedPuzzle, VisitorState, cookies,
};

/// `POST /_sluice/join`.
pub(super) async fn join(visit: &Visit<'_>, body: &[u8]) -> DoorResponse {
    let Ok(solved) = serde_json::from_slice::<SolvedPuzzle>(body) else {
        let why = "Send JSON of at most 16 KiB, with the text puzzle and the number answer.";
        return error(StatusCode::BAD_REQUEST, "invalid", why);
    };
    let wanted = WantedShortcuts::read(body);
    if wanted.is_first && !is_newcomer(visit.headers) {
        return standing::show(visit, wanted).await;
    }
    let view = visit.room.view.load_full();
    let keys = visit.room.keys.load_full();
    if let Some(keys) = keys.as_deref().filter(|keys| permit::is_needed(visit, &view, keys)) {
        return grant_permit(visit, keys, &solved);
    }
    match RoomVisit::new(visit, &view, keys.as_deref()) {
        Ok(room) => RoomVisit { wanted, ..room }.join(&solved).await,
        Err(state) => with_state(visit, &state),
    }
}

/// `GET /_sluice/try?PLACE`: gives a browser the place that `sluice door try` has got for a tester.
pub(super) fn try_drop(visit: &Visit<'_>) -> DoorResponse {
    let view = visit.room.view.load_full();
    let keys = visit.room.keys.load_full();
    let Ok(room) = RoomVisit::new(visit, &view, keys.as_deref()) else { return unavailable() };
    let kept = KeptPlace::open(visit.query().as_bytes(), SealPurpose::Trial, room.keys);
    let Some(kept) = kept.filter(|kept| room.lines.is_trial(kept.place.claims().line_id)) else {
        let why =
            "This link is incomplete, or its trial has ended. Get one with `sluice door try`.";
        return error(StatusCode::NOT_FOUND, "not_found", why);
    };
    redirect(&visit.waiting_address("/")).with_cookie(cookies::PLACE, &kept.seal(room.keys), visit)
}

impl RoomVisit<'_> {
    /// Moves a visitor to another draw of the round. The first place has already cost a puzzle.
    pub(super) async fn join_again(&self, kept: &KeptPlace) -> DoorResponse {
        let claims = kept.place.claims();
        // The drop has begun to need a login. No later login could move a place that has ended.
        if self.lines.added().needs_login && Puzzle::is_visitor(&kept.visitor) {
            return self.invite(VisitorState::New);
        }
        if self.view.is_held_up {
            return unavailable();
        }
        if let Err(wait) = self.visit.door.limits.count_claim(claims.user, self.visit.now) {
            return too_many_requests(wait);
        }
        match self.join_line(&kept.visitor, claims.tier, claims.joined_ms).await {
            Ok(Some(kept)) => self.joined(&kept),
            Ok(None) => self.invite(VisitorState::Over),
            Err(refusal) => *refusal,
        }
    }

    /// Gives the visitor a new place. The next request claims it, when its cookie has come back.
    pub(super) fn joined(&self, kept: &KeptPlace) -> DoorResponse {
        // A line that has just begun can need other keys for the cookie.
        let Some(room) = self.lines.find(kept.place.claims().line_id) else { return unavailable() };
        let in_line = RoomVisit { room, ..*self };
        let place = in_line.waiting_place(kept);
        let keeps_cookies =
            self.wanted.is_first && cookies::has_any(self.visit.headers, cookies::PROBE);
        let quiet = keeps_cookies.then(|| in_line.quiet_place(kept, &place)).flatten();
        self.with_place(quiet.unwrap_or_else(|| self.waiting(place, Duration::ZERO, None)), kept)
    }

    /// [`Self::enter`] for a visitor who has a place already.
    pub(super) async fn join_line(
        &self,
        visitor: &str,
        tier: u8,
        proof_ms: u64,
    ) -> Result<Option<KeptPlace>, Box<DoorResponse>> {
        let has_login = !Puzzle::is_visitor(visitor);
        let proofs = JoinProofs { has_login, has_captcha: false, has_place: true };
        self.enter(visitor, tier, proof_ms, proofs).await
    }

    /// `None` if the visitor has had a turn since `proof_ms`, so that the proof is used up.
    #[deny(clippy::wildcard_enum_match_arm, reason = "a new outcome needs a decision")]
    async fn enter(
        &self,
        visitor: &str,
        tier: u8,
        proof_ms: u64,
        proofs: JoinProofs,
    ) -> Result<Option<KeptPlace>, Box<DoorResponse>> {
        let door = self.visit.door;
        let outcome = match self.send_join(&visitor.into(), tier, proof_ms, proofs).await {
            Ok(Ok(Some(outcome))) => outcome,
            Ok(Ok(None)) => return Ok(None),
            Ok(Err(obstacle)) => return Err(self.ask_for_proof(obstacle).into()),
            Err(error) => {
                tracing::warn!(%error, "a join has failed; its visitor will repeat it");
                return Err(unavailable().into());
            }
        };
        let refusal = match outcome {
            JoinLineOutcome::Joined { place, .. } => {
                door.metrics.count_joined();
                let visitor = visitor.to_owned();
                return Ok(Some(KeptPlace { visitor, place, was_admitted: false }));
            }
            JoinLineOutcome::Banned { .. } => self.state(&VisitorState::Banned),
            JoinLineOutcome::Closed { .. } => self.state(&VisitorState::Closed),
            JoinLineOutcome::NotOpen { .. } => self.state(&VisitorState::NotReady),
            JoinLineOutcome::Limited { retry_after } => too_many_requests(retry_after),
            JoinLineOutcome::UnknownLine { .. } | JoinLineOutcome::Invalid(_) => unavailable(),
            _ => unavailable(),
        };
        Err(refusal.into())
    }

    /// A room that counts visitors never ends, so it keeps no lots.
    async fn send_join(
        &self,
        user: &UserKey,
        tier: u8,
        proof_ms: u64,
        proofs: JoinProofs,
    ) -> Result<Result<Option<JoinLineOutcome>, JoinObstacle>, Error> {
        let Visit { door, room, origin, .. } = *self.visit;
        door.gathering.await_departure().await;
        if self.room.seats.is_none() {
            let once = JoinOnceItem::new(JoinLineItem::new(room.name, user.id(), tier), proof_ms);
            let address = self.keys.hash_of(origin.subscriber());
            let item = DoorJoinItem::new(once, address, self.keys.line_id(), proofs);
            return door.client.join_at_door(user, item).await;
        }
        door.client.join_line_once(&room.sale, user, tier, proof_ms).await.map(Ok)
    }

    async fn join(&self, solved: &SolvedPuzzle) -> DoorResponse {
        let Visit { door, origin, now, .. } = *self.visit;
        let login = match self.check_newcomer() {
            Ok(login) => login,
            Err(state) => return self.state(&state),
        };
        let puzzle = Puzzle::open(self.keys, SealPurpose::Puzzle, solved.puzzle.as_bytes(), now.ms);
        let Some(puzzle) = puzzle.filter(|it| it.account == account_number(login.as_ref())) else {
            return wrong_answer("The puzzle has expired, or is not yours. Get a new one.");
        };
        if !puzzle.is_solved_by(solved.answer) {
            _ = count_stranger(self.visit);
            return wrong_answer("The number does not solve the puzzle.");
        }
        door.metrics.count_solved();
        // Otherwise a script would fetch all its puzzles while they are easy.
        if puzzle.work.get() < door.limits.work_for(origin.subscriber(), now) / 2 {
            return wrong_answer("Your network now needs a harder puzzle. Get a new one.");
        }
        if self.view.phase == RoomPhase::Closed {
            return self.state(&VisitorState::Closed);
        }
        if self.view.is_held_up {
            return unavailable();
        }
        // A replay must not use up the joins of its address, and a refused join not its puzzle.
        if door.limits.is_puzzle_used_up(puzzle.seed(), now) {
            return wrong_answer("This puzzle is used up. Get a new one.");
        }
        if let Err(wait) = door.limits.count_join(origin.subscriber(), now) {
            return too_many_requests(wait);
        }
        door.limits.count_puzzle_use(puzzle.seed(), now);
        let proofs = match self.check_captcha(solved).await {
            Ok(has_captcha) => {
                JoinProofs { has_login: login.is_some(), has_captcha, has_place: false }
            }
            Err(refusal) => return *refusal,
        };
        let tier = login.as_ref().map_or(0, |login| login.tier);
        let visitor = login.map_or_else(|| puzzle.visitor(), |login| login.account);
        if self.visit.room.has_spare_seat(self.view, now.ms)
            && let Some(badge) = self.seat_at_once(&visitor, &visitor, &puzzle).await
        {
            let response = self.state(&self.admission(true));
            return self.with_new_badge(response, &badge);
        }
        // The id of a guest belongs to this puzzle alone, so no clock matters.
        let proof_ms = if puzzle.account == 0 { 0 } else { puzzle.issued_ms.get() };
        match self.enter(&visitor, tier, proof_ms, proofs).await {
            Ok(Some(kept)) => self.joined(&kept),
            Ok(None) => wrong_answer("This puzzle has had its turn. Get a new one."),
            Err(refusal) => *refusal,
        }
    }

    /// Returns whether the visitor has passed one.
    async fn check_captcha(&self, solved: &SolvedPuzzle) -> Result<bool, Box<DoorResponse>> {
        let Some(captcha) = &self.visit.door.captcha else { return Ok(false) };
        let verdict = match solved.captcha.as_deref() {
            None | Some("") if !self.needs_captcha() => return Ok(false),
            None | Some("") => Ok(false),
            Some(token) => captcha.is_genuine(token, self.visit.origin.address).await,
        };
        match verdict {
            Ok(true) => Ok(true),
            Ok(false) => {
                Err(wrong_answer("The captcha is missing, wrong or used. Do it again.").into())
            }
            Err(why) => {
                tracing::warn!("a visitor cannot join, because the captcha service fails: {why}");
                Err(unavailable().into())
            }
        }
    }

    /// Returns the sealed badge, unless the seats, the rate or the share of `holder` are used up.
    pub(super) async fn seat_at_once(
        &self,
        visitor: &str,
        holder: &str,
        offer: &Puzzle,
    ) -> Option<String> {
        let seats = self.room.seats.as_ref()?;
        let Visit { door, room, .. } = *self.visit;
        let seating = door.keep_seat(room, seats, holder, offer.turn(), SeatClaim::Admission).await;
        (seating == Ok(Seating::Seated)).then(|| self.seal_badge(visitor, offer.turn(), None))
    }

    /// An old place would hide the new badge from the page.
    pub(super) fn with_new_badge(&self, response: DoorResponse, badge: &str) -> DoorResponse {
        response.with_cookie(cookies::PLACE, "", self.visit).with_cookie(
            cookies::BADGE,
            badge,
            self.visit,
        )
    }
}

/// A repeated answer buys the same permit again.
fn grant_permit(visit: &Visit<'_>, keys: &DoorKeys, solved: &SolvedPuzzle) -> DoorResponse {
    let Visit { door, origin, now, .. } = *visit;
    let work_min = door.limits.work_for(origin.subscriber(), now) / 2;
    let puzzle = Puzzle::open(keys, SealPurpose::Puzzle, solved.puzzle.as_bytes(), now.ms)
        .filter(|it| it.is_solved_by(solved.answer) && it.work.get() >= work_min)
        .filter(|it| !door.limits.is_puzzle_used_up(it.seed(), now));
    let Some(puzzle) = puzzle else {
        return wrong_answer("The answer is wrong, or its puzzle is too old. Get a new one.");
    };
    if let Err(wait) = door.limits.count_join(origin.subscriber(), now) {
        return too_many_requests(wait);
    }
    door.limits.count_puzzle_use(puzzle.seed(), now);
    let response = with_state(visit, &VisitorState::Admitted { is_new: true, paused: false });
    response.with_cookie(cookies::PERMIT, &permit::seal(&puzzle, keys), visit)
}

fn wrong_answer(why: &str) -> DoorResponse {
    error(StatusCode::FORBIDDEN, "wrong_answer", why)
}
