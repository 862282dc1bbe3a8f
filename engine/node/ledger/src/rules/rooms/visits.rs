//! Tells support what a user has done in a room, and where the user stands now.
//!
//! The ledger has no record of a user who waits. So it reports each step as an effect, and gets
//! those back that the node has kept. Nothing here changes the ledger.

use std::collections::BTreeSet;

use sluice_protocol::UserId;
use sluice_protocol::line::LinePhase;
use sluice_protocol::line::order::late_position;
use sluice_protocol::sale::SaleName;
use sluice_protocol::staff::{USER_VISITS_MAX, VisitReply, VisitStep};

use super::room::LedgerRoom;
use super::{Reception, RoomCheck};
use crate::vocabulary::effect::LineVisit;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal};

impl Reception<'_, '_> {
    pub(super) fn visit(&self, sale: u64, line_id: u64, step: VisitStep) -> LineVisit {
        LineVisit { sale, line_id, step, number: 0, tier: 0, time_ms: self.log.at_ms() }
    }

    /// Reports a step in the present room of a sale.
    pub(super) fn report_step(&mut self, sale: u64, user: u64, step: VisitStep, number: u64) {
        if let Some(room) = self.rooms.present.get(&sale) {
            let visit = LineVisit { number, ..self.visit(sale, room.state.id, step) };
            self.entry.effects.on_visit(UserId(user), visit);
        }
    }

    /// Reports and returns the decision about a claim, or the refusal of a join.
    pub(super) fn report_decision(
        &mut self,
        name: SaleName,
        user: u64,
        decision: Decision,
    ) -> Decision {
        use Refusal::{Banned, Closed, LimitReached, PlacePassed};
        let (step, number) = match decision {
            Ok(Outcome::Admitted { latest_ms, .. }) => (VisitStep::GotTicket, latest_ms),
            Err(refusal @ (PlacePassed | Banned { .. } | LimitReached { .. } | Closed { .. })) => {
                (VisitStep::TurnedAway, refusal.stored_status() as u64)
            }
            _ => return decision,
        };
        if let Some(sale) = self.sales.by_name(name).map(|sale| sale.id) {
            self.report_step(sale, user, step, number);
        }
        decision
    }

    pub(crate) fn report_used_ticket(&mut self, sale: u64, user: u64) {
        self.report_step(sale, user, VisitStep::UsedTicket, 0);
    }
}

impl RoomCheck<'_> {
    /// The reply to ListVisits: for each room, the newest first, the steps that the node has kept,
    /// and then where the user stands.
    pub(crate) fn visit_rows(&self, user: UserId, mut visits: Vec<LineVisit>) -> Vec<VisitReply> {
        visits.sort_by_key(|visit| (visit.time_ms, visit.step));
        let mut rooms: BTreeSet<_> = visits.iter().map(|it| (it.line_id, it.sale)).collect();
        let occupied = self.rooms.occupied.iter().map(|sale| &self.rooms.present[sale]);
        let with_user = occupied.filter(|room| room.position_of(user.0).is_some());
        rooms.extend(with_user.map(|room| (room.state.id, room.state.sale)));
        let mut rows = Vec::new();
        for (line_id, sale) in rooms.into_iter().rev() {
            let name = self.sales.get(sale).map_or(SaleName::NONE, |sale| sale.name);
            let row = VisitReply::new(self.log.position(), name, line_id);
            let own: Vec<_> = visits.iter().copied().filter(|it| it.line_id == line_id).collect();
            rows.extend(own.iter().map(|it| row.with_step(it.step, it.time_ms, it.number)));
            let standing = match self.rooms.find(sale, line_id) {
                Some(room) => self.standing(room, user.0, &own),
                None => Some((VisitStep::LineEnded, 0)),
            };
            rows.extend(
                standing.map(|(step, number)| row.with_step(step, self.log.now_ms(), number)),
            );
        }
        rows.truncate(USER_VISITS_MAX);
        rows
    }

    /// `None` if no place of the user is known.
    fn standing(
        &self,
        room: &LedgerRoom,
        user: u64,
        visits: &[LineVisit],
    ) -> Option<(VisitStep, u64)> {
        let sale = self.sales.get(room.state.sale)?;
        let view = room.view(sale.name);
        if view.phase == LinePhase::Closed || sale.is_room_off() {
            return Some((VisitStep::LineEnded, 0));
        }
        if let Some(ticket) = room.admissions.ticket(user) {
            return Some((VisitStep::HasTicket, room.to_ledger_ms(ticket.expires_ms)));
        }
        if room.position_of(user).is_some() {
            return Some((VisitStep::HasClaimed, 0));
        }
        let draw = view.draw();
        let place_of = |visit: &LineVisit| {
            let position = match visit.step {
                VisitStep::JoinedEarly | VisitStep::GotEarlyPlace => {
                    draw.as_ref().map_or(0, |draw| draw.position(UserId(visit.number)))
                }
                VisitStep::JoinedLate | VisitStep::GotLatePlace => late_position(visit.number),
                _ => return None,
            };
            (!room.moved.is_void(user, position)).then_some((position, visit.tier))
        };
        let places: BTreeSet<_> = visits.iter().filter_map(place_of).collect();
        if places.is_empty() {
            return None;
        }
        if draw.is_none() {
            return Some((VisitStep::AwaitsDraw, view.start_ms));
        }
        let is_open =
            |&(position, tier): &(u64, u8)| self.has_turn_left(room, user, tier, position);
        let Some((position, tier)) = places.into_iter().find(is_open) else {
            return Some((VisitStep::IsPassed, 0));
        };
        if room.has_passed(tier, position) {
            return Some((VisitStep::CanReturn, 0));
        }
        if view.tier(tier).is_some_and(|progress| position < progress.called_below) {
            return Some((VisitStep::IsCalled, 0));
        }
        Some((VisitStep::Waits, view.estimate_position(position, tier, self.log.now_ms()).ahead?))
    }
}
