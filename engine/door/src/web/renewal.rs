//! Finds out whether a badge whose ticket has run out can still buy, and gets it another ticket.

use std::time::Duration;

use sluice_client::{Ticket, TurnStage};
use tokio::time::{Instant, sleep, timeout_at};

use super::claiming::ClaimVerdict;
use super::standing::RoomVisit;
use super::visit::Visit;
use crate::room::RoomPhase;
use crate::turns::{RecentFinding, TurnFinding};
use crate::visitor::Badge;

/// The longest delay of a request. In a long line, a ticket comes only at the end of a wave.
pub(super) const RENEWAL_TIME_MAX: Duration = Duration::from_secs(3);

/// The time between two claims. It keeps them within the limit of a place.
const CLAIM_PAUSE: Duration = Duration::from_millis(300);

/// A ticket with less time left could run out on its way through the shop, in milliseconds.
const TRANSIT_MS: u64 = 300;

/// How long a finding counts, unless it has a ticket, in milliseconds.
const FINDING_MS: u64 = 2000;

/// Until when the door passes a ticket on without a question.
pub(super) fn fresh_until_ms(ticket: &Ticket) -> u64 {
    ticket.claims().latest_ms.saturating_sub(TRANSIT_MS)
}

/// Asks the cluster about a badge of the visit's room, unless it is away or has just answered.
pub(super) async fn find_turn(visit: &Visit<'_>, badge: &Badge, deadline: Instant) -> TurnFinding {
    let view = visit.room.view.load_full();
    let keys = visit.room.keys.load_full();
    let (Ok(room), Some(ticket)) = (RoomVisit::new(visit, &view, keys.as_deref()), &badge.ticket)
    else {
        return TurnFinding::Lacking;
    };
    let shared = visit.room.findings.of(badge.turn, ticket, visit.now.ms);
    let mut recent = shared.lock().await;
    if recent.until_ms <= visit.now.ms {
        let mut finding = TurnFinding::Unknown;
        if !view.is_held_up {
            _ = timeout_at(deadline, Box::pin(room.renew(badge, &mut finding))).await;
        }
        let until_ms = match &finding {
            TurnFinding::Renewed(ticket) => fresh_until_ms(ticket),
            TurnFinding::Unknown if view.is_held_up => 0,
            _ => visit.door.clock.now().ms + FINDING_MS,
        };
        *recent = RecentFinding { finding, until_ms };
    }
    match recent.finding {
        TurnFinding::Unknown if view.phase == RoomPhase::Closed => TurnFinding::Lacking,
        finding => finding,
    }
}

impl RoomVisit<'_> {
    /// Keeps `finding` up to date, because a timeout can end the call at any step.
    async fn renew(&self, badge: &Badge, finding: &mut TurnFinding) {
        let Visit { door, room, .. } = *self.visit;
        let Ok(turn) = door.client.turn(&room.sale, badge.visitor.as_str()).await else { return };
        let is_closed = self.view.phase == RoomPhase::Closed;
        *finding = match turn.stage {
            TurnStage::Ticket if !is_closed => TurnFinding::Running,
            TurnStage::Shopping | TurnStage::Holding => TurnFinding::Running,
            _ => TurnFinding::Lacking,
        };
        if turn.stage == TurnStage::Shopping || is_closed || !self.outlasts_further_ticket(badge) {
            return;
        }
        // The stage can be that of an earlier place of the account, so only a claim is certain.
        let kept = self.visit.place(self.keys);
        let Some(kept) = kept.filter(|it| it.turn(&self.room.line.state) == badge.turn) else {
            return;
        };
        let is_moving = self.lines.standstill().is_none();
        loop {
            match self.claim(&kept).await {
                ClaimVerdict::Admitted(Some(ticket)) => {
                    if !is_moving || door.clock.now().ms < fresh_until_ms(&ticket) {
                        *finding = TurnFinding::Renewed(ticket);
                        return;
                    }
                    *finding = TurnFinding::Lacking;
                }
                ClaimVerdict::Waits(..) if is_moving && self.view.phase != RoomPhase::SoldOut => {}
                _ => return,
            }
            sleep(CLAIM_PAUSE).await;
        }
    }

    /// If not, the waiting page must give the ticket, together with a new badge.
    fn outlasts_further_ticket(&self, badge: &Badge) -> bool {
        let ticket_ms = u64::from(self.room.line.state.settings.ticket_ms);
        let lost_ms = self.badge_end_ms(self.visit.now.ms + ticket_ms).abs_diff(badge.expires_ms);
        self.has_turns() || lost_ms <= self.visit.door.stay_ms()
    }
}
