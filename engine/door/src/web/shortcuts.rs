//! Spares a page the requests that would tell it nothing new. A caller must ask for this,
//! because it must then follow the public state.

use hyper::HeaderMap;
use serde::{Deserialize, Serialize};
use sluice_client::PlaceClaims;

use super::responses::{DoorResponse, ResponseHeaders};
use super::standing::RoomVisit;
use crate::visitor::{KeptPlace, VisitorState, WaitingPlace, cookies};

/// What the body of `me` or `join` can ask for.
#[derive(Clone, Copy, Default, Deserialize)]
#[serde(default)]
pub(super) struct WantedShortcuts {
    /// Whether the caller can follow its place in the public state.
    pub(super) follows_state: bool,
    /// Whether a join must do nothing if another tab has joined.
    pub(super) is_first: bool,
}

/// The fields that an answer has besides.
#[derive(Clone, Copy, Default, Serialize)]
pub(super) struct GivenShortcuts {
    /// Whether the join may have `is_first`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    may_join_first: bool,
    /// Whether the public state says when this place must ask again.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_quiet: bool,
    /// The bytes of the number from which the draw makes the position of a quiet place.
    #[serde(skip_serializing_if = "Option::is_none")]
    lot: Option<[u8; 8]>,
}

impl WantedShortcuts {
    pub(super) fn read(body: &[u8]) -> Self {
        serde_json::from_slice(body).unwrap_or_default()
    }
}

/// Whether the browser has neither a place nor a badge, in any room.
pub(super) fn is_newcomer(headers: &HeaderMap) -> bool {
    !cookies::has_any(headers, cookies::PLACE) && !cookies::has_any(headers, cookies::BADGE)
}

impl RoomVisit<'_> {
    /// Answers with a state that has a puzzle.
    pub(super) fn invitation(&self, state: &VisitorState) -> DoorResponse {
        if !self.wanted.follows_state || !is_newcomer(self.visit.headers) {
            return self.state(state);
        }
        let given = GivenShortcuts { may_join_first: true, ..GivenShortcuts::default() };
        Self { given, ..*self }.state(state).with_cookie(cookies::PROBE, "1", self.visit)
    }

    /// Answers the only place of a visitor, if this is far from its turn.
    pub(super) fn quiet_place(
        &self,
        kept: &KeptPlace,
        place: &WaitingPlace,
    ) -> Option<DoorResponse> {
        let claims = kept.place.claims();
        (self.wanted.follows_state && !kept.was_admitted && self.is_far(&claims, place)).then(
            || {
                let lot = place.position.is_none().then(|| claims.user.0.to_be_bytes());
                let given = GivenShortcuts { is_quiet: true, lot, ..GivenShortcuts::default() };
                Self { given, ..*self }.state(&VisitorState::Waiting(place.clone()))
            },
        )
    }

    /// Before the draw, a late place can still become an early one.
    fn is_far(&self, claims: &PlaceClaims, place: &WaitingPlace) -> bool {
        match place.position {
            _ if self.room.seats.is_some() || place.called => false,
            None => !claims.is_late,
            Some(position) => self.room.quiet_from(claims.tier).is_some_and(|it| position >= it),
        }
    }
}
