//! Lets a place follow the login.
//!
//! The place of a guest moves to the account that logs in. That of an account never moves, or
//! several accounts could pool their chances. It waits in a second cookie until its owner is back.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;
use sluice_client::MovePlaceOutcome;

use super::responses::{DoorResponse, ResponseHeaders};
use super::standing::{RoomVisit, too_many_requests, unavailable};
use super::visit::{Visit, without_site};
use crate::room::{RoomLines, RoomView};
use crate::visitor::{KeptPlace, LoginClaims, Puzzle, SealPurpose, VisitorState, cookies};

impl Visit<'_> {
    /// The genuine token that lasts longest. One that has expired still says who waits.
    pub(super) fn token(&self) -> Option<Result<LoginClaims, &'static str>> {
        let Visit { door, room, headers, now, .. } = *self;
        let secret = &door.settings.login.as_ref()?.secret;
        let sale = room.sale.as_str();
        let audiences = [sale, door.settings.login_audience.as_deref().unwrap_or(sale)];
        let verify = |token| LoginClaims::verify(token, &audiences, secret, now.ms);
        let tokens = cookies::values(headers, cookies::LOGIN).map(verify);
        tokens.max_by_key(|token| token.as_ref().ok().map(|login| login.expires_seconds))
    }

    /// Whether `owner` is an account, and somebody else has logged in. The link of a tester
    /// replaces a login.
    pub(super) fn is_other_account(&self, owner: &str, view: &RoomView) -> bool {
        if self.door.settings.login.is_none() || Puzzle::is_visitor(owner) {
            return false;
        }
        let is_trial = |lines: &RoomLines| lines.is_trial(lines.front().line.state.id);
        let mut tokens = cookies::values(self.headers, cookies::LOGIN);
        !tokens.all(|token| LoginClaims::seems_to_name(token, owner))
            && self.token().is_some_and(|token| token.is_ok_and(|login| login.account != owner))
            && !view.facts.lines().is_some_and(is_trial)
    }

    /// Whether it asks for the address to which the waiting page sends a visitor to log in. A
    /// further parameter could make the shop do something else.
    pub(super) fn is_for_login_page(&self) -> bool {
        let login = self.door.settings.login.as_ref();
        let Some(page) = login.and_then(|login| login.page.as_deref()) else { return false };
        let page = page.split_once('#').map_or(page, |(page, _)| page);
        let is_here = page.starts_with('/') || page.split('/').nth(2) == Some(self.host);
        let target = without_site(page);
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        is_here
            && path.trim_end_matches('/') == self.path().trim_end_matches('/')
            && fixed_parameters(query).eq(fixed_parameters(self.query()))
    }
}

/// The decoded parameters of a login page, without the address to which it returns.
fn fixed_parameters(query: &str) -> impl Iterator<Item = Vec<Cow<'_, [u8]>>> {
    let pairs = query.split(['&', ';']).filter(|it| !it.is_empty() && !it.starts_with("next="));
    pairs.map(|pair| pair.split_terminator('=').map(|it| percent_decode_str(it).into()).collect())
}

impl RoomVisit<'_> {
    /// The places of whoever uses the browser now: the one to show, and perhaps an earlier one that
    /// a member has got as a guest.
    pub(super) fn own_places(
        &self,
        account: Option<&str>,
    ) -> (Option<KeptPlace>, Option<KeptPlace>) {
        let last = self.visit.place(self.keys).filter(|kept| {
            // The link of a tester replaces a login.
            self.is_own(&kept.visitor, account) || self.lines.is_trial(kept.place.claims().line_id)
        });
        let Some(account) = account else { return (last, None) };
        let open = |sealed| KeptPlace::open(sealed, SealPurpose::Place, self.keys);
        let other = self.visit.cookies(cookies::OTHER_PLACE).find_map(open);
        match (last, other.filter(|kept| kept.visitor == account)) {
            (Some(last), other) if last.was_admitted || other.is_none() => (Some(last), None),
            (Some(last), other) if last.visitor == account => (Some(last), other),
            (_, other) => (other, None),
        }
    }

    /// Whether a place or a badge of `owner` is for whoever uses the browser now.
    pub(super) fn is_own(&self, owner: &str, account: Option<&str>) -> bool {
        self.visit.door.settings.login.is_none()
            || account == Some(owner)
            || Puzzle::is_visitor(owner)
    }

    /// Sets the cookie of a place, and puts that of another account aside.
    pub(super) fn with_place(&self, response: DoorResponse, kept: &KeptPlace) -> DoorResponse {
        let response = response.with_cookie(cookies::PLACE, &kept.seal(self.keys), self.visit);
        match self.visit.place(self.keys) {
            Some(last) if !self.is_own(&last.visitor, Some(&kept.visitor)) => {
                self.with_other_place(response, &last)
            }
            _ => response,
        }
    }

    /// Whether the login is news to a place. The ticket of an admitted guest needs no move.
    pub(super) fn must_follow(&self, kept: &KeptPlace, login: &LoginClaims) -> bool {
        if kept.was_admitted || self.view.is_held_up || login.has_expired(self.visit.now.ms) {
            return false;
        }
        if kept.visitor == login.account {
            return kept.place.claims().tier != login.tier && self.is_gathering();
        }
        Puzzle::is_visitor(&kept.visitor)
    }

    /// `None` if the place cannot move, and stays that of a guest.
    #[deny(clippy::wildcard_enum_match_arm, reason = "a new outcome needs a decision")]
    pub(super) async fn follow_login(
        &self,
        kept: &KeptPlace,
        login: &LoginClaims,
    ) -> Option<DoorResponse> {
        let Visit { door, room, now, .. } = *self.visit;
        if let Err(wait) = door.limits.count_claim(kept.place.claims().user, now) {
            return Some(too_many_requests(wait));
        }
        let LoginClaims { account, tier, .. } = login;
        let client = &door.client;
        let moving =
            client.move_place_to_tier(&room.sale, &kept.place, kept.user(), &**account, *tier);
        let Ok(outcome) = moving.await else { return None };
        Some(match outcome {
            MovePlaceOutcome::Moved { place, .. } => {
                let moved = KeptPlace { visitor: account.clone(), place, was_admitted: false };
                self.settle_move(&moved, login).await
            }
            MovePlaceOutcome::BadPlace { .. } => self.invite(VisitorState::New),
            MovePlaceOutcome::LimitReached { .. } => self.state(&VisitorState::LimitReached),
            MovePlaceOutcome::Banned { .. } => self.state(&VisitorState::Banned),
            MovePlaceOutcome::Closed { .. } => self.state(&VisitorState::Closed),
            MovePlaceOutcome::Limited { retry_after } => too_many_requests(retry_after),
            MovePlaceOutcome::UnknownLine { .. } | MovePlaceOutcome::Invalid(_) => unavailable(),
            _ => unavailable(),
        })
    }

    /// Before the list closes, the account's one lot replaces the guest's. Later, an early place
    /// cannot get a tier, or a member could choose the best of many lots. So the member keeps it,
    /// and gets a second place with the tier. Both together give one ticket.
    async fn settle_move(&self, moved: &KeptPlace, login: &LoginClaims) -> DoorResponse {
        let claims = moved.place.claims();
        let own_line = self.lines.joined_by(Some(moved.user().id()), login.tier).line.state.id;
        let fits = !self.is_gathering() && (claims.line_id, claims.tier) == (own_line, login.tier);
        // A drop remembers the early place that the account has got on another device.
        let may_have_better =
            claims.is_late && self.lines.is_drop() && self.room.line.state.early_joins > 0;
        if fits && !may_have_better {
            return self.joined(moved);
        }
        match self.join_line(&login.account, login.tier, claims.joined_ms).await {
            Ok(Some(own)) if (fits || self.is_gathering()) && !own.place.claims().is_late => {
                self.joined(&own)
            }
            Ok(Some(own)) if !fits => self.with_other_place(self.joined(&own), moved),
            Ok(_) => self.joined(moved),
            // The guest's cookie stays, and the next request repeats the move.
            Err(refusal) => *refusal,
        }
    }

    fn with_other_place(&self, response: DoorResponse, kept: &KeptPlace) -> DoorResponse {
        response.with_cookie(cookies::OTHER_PLACE, &kept.seal(self.keys), self.visit)
    }

    fn is_gathering(&self) -> bool {
        self.room.line.state.root.is_none()
    }
}
