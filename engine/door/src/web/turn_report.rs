//! Tells an admitted visitor what has become of the turn, so that no return is in vain.

use serde::Serialize;
use sluice_client::{Ticket, TurnStage, UserKey};

use super::responses::DoorResponse;
use super::standing::{RoomVisit, too_many_requests, unavailable};
use super::visit::Visit;
use crate::room::RoomPhase;
use crate::visitor::{Badge, KeptPlace, VisitorState};

/// The field `turn` of an answer to `me`.
#[derive(Clone, Copy, Serialize)]
pub(super) struct TurnReport {
    stage: &'static str,
    time_ms: u64,
    /// The most units of a cart, in a drop whose carts cannot grow beyond their tickets.
    #[serde(skip_serializing_if = "Option::is_none")]
    units: Option<u32>,
}

impl RoomVisit<'_> {
    /// Whether the drop gives turns, or a rule asks for one. A badge alone then proves little.
    pub(super) fn has_turns(&self) -> bool {
        self.lines.added().turn_ms > 0 || self.visit.rules.has_turn_rule(self.visit.room)
    }

    pub(super) fn report(
        &self,
        stage: TurnStage,
        time_ms: u64,
        ticket: Option<Ticket>,
    ) -> TurnReport {
        let tier = ticket.map_or(0, |ticket| ticket.claims().tier);
        let units = (self.lines.added().turn_ms == 0).then(|| self.wanted_units(tier));
        TurnReport { stage: stage.name(), time_ms, units }
    }

    /// Answers the owner of a badge who can buy with it. `None` if the place must decide.
    pub(super) async fn show_turn(
        &self,
        badge: &Badge,
        kept: Option<&KeptPlace>,
    ) -> Option<DoorResponse> {
        // A visitor who has joined again keeps the old badge until the new turn.
        if kept.is_some_and(|it| !it.was_admitted || it.visitor != badge.visitor) {
            return None;
        }
        let is_of_front = !self.lines.is_of_earlier_draw(badge.turn);
        if self.view.is_held_up {
            return is_of_front.then(|| self.state(&self.admission(false)));
        }
        let (stage, time_ms) = match self.ask_stage(&badge.visitor).await {
            Ok(found) => found,
            Err(refusal) => return Some(*refusal),
        };
        // A claim fetches a newer ticket, or changes the product. In a standstill, the end of a
        // ticket moves all the time.
        let may_differ =
            badge.ticket?.claims().latest_ms != time_ms || self.wanted_product().is_some();
        let must_claim =
            may_differ && is_of_front && kept.is_some() && self.lines.standstill().is_none();
        let can_buy = stage == TurnStage::Shopping || stage == TurnStage::Ticket && !must_claim;
        let told = Self { report: Some(self.report(stage, time_ms, badge.ticket)), ..*self };
        if self.view.phase == RoomPhase::Closed {
            return Some(told.state(&VisitorState::Closed));
        }
        can_buy.then(|| told.state(&self.admission(false)))
    }

    /// Answers a place that gets no further ticket.
    pub(super) async fn show_passed(&self, kept: &KeptPlace) -> DoorResponse {
        let found = match self.lines.added().turn_ms {
            0 => Ok((TurnStage::None, 0)),
            _ => self.ask_stage(&kept.visitor).await,
        };
        match found {
            Ok((TurnStage::None, _)) if kept.was_admitted => self.invite(VisitorState::Over),
            Ok((TurnStage::None, _)) => self.invite(VisitorState::Missed),
            Ok((stage, time_ms)) => {
                Self { report: Some(self.report(stage, time_ms, None)), ..*self }
                    .invite(VisitorState::Over)
            }
            Err(refusal) => *refusal,
        }
    }

    /// Answers a visitor at the limit, whose units can be in a cart that another device has begun.
    pub(super) async fn show_limit(&self, kept: &KeptPlace) -> DoorResponse {
        let found = self.ask_stage(&kept.visitor).await.ok();
        let held = found.filter(|it| matches!(it.0, TurnStage::Shopping | TurnStage::Holding));
        let report = held.map(|(stage, time_ms)| self.report(stage, time_ms, None));
        Self { report, ..*self }.state(&VisitorState::LimitReached)
    }

    async fn ask_stage(&self, visitor: &str) -> Result<(TurnStage, u64), Box<DoorResponse>> {
        let Visit { door, room, now, .. } = *self.visit;
        let user = UserKey::from(visitor);
        door.limits.count_visitor(user.id(), now).map_err(too_many_requests)?;
        match door.client.turn(&room.sale, user).await {
            Ok(turn) => Ok((turn.stage, turn.time_ms)),
            Err(_) => Err(unavailable().into()),
        }
    }
}
