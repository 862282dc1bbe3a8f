//! Gives the events and the refusals of an [`AuditLog`] to the rules of a sale.
//!
//! Each event of a sale belongs to an id that the log knows, so the answers and the final states
//! give the whole history. Only two kinds of events are unknown: the start of a hold that no answer
//! has named, and the expiry of a hold that was paid late.

use sluice_client::{ReservationState, Status};

use super::answers::{answers_of, hold_of};
use super::final_state::{FinalReservation, FinalState};
use super::findings::Findings;
use super::outcome_claim::OutcomeClaim;
use super::rules::{ClaimedRefusal, RefusalFigures, SaleEvents, UnitLevels};
use super::{AuditLog, AuditedAnswer, AuditedRequest, RequestIndex, RequestPurpose};

impl AuditLog {
    /// The answers must be sorted by request.
    pub(super) fn check_sale(&self, final_state: &FinalState, findings: &mut Findings) {
        let mut events = SaleEvents::default();
        for (product, terms) in &self.products {
            events.add_product(*product, terms.stock, None);
            if terms.per_user_limit != 0 {
                events.add_limit(&[*product], terms.per_user_limit);
            }
        }
        for (position, request) in self.requests.iter().enumerate() {
            let index = RequestIndex(position as u32);
            if let Some(reservation) = final_state.of(index) {
                let answers = answers_of(&self.answers, index);
                let earliest = self.end_of_previous_order(index, final_state);
                add_events(request, answers, reservation, earliest, &mut events);
            }
        }
        let audit = events.replay();
        audit.check_counters(&final_state.products, findings);
        audit.check_events(findings);
        for answer in &self.answers {
            if let Some(refusal) = self.refusal_in(answer) {
                audit.check_refusal(&refusal, answer, findings);
            }
        }
    }

    /// The sequence before which an order cannot have begun, because a cart has one hold at a time.
    fn end_of_previous_order(&self, order: RequestIndex, final_state: &FinalState) -> u64 {
        if self.request(order).cart.is_none() {
            return SaleEvents::START;
        }
        let previous = self.orders(order).take_while(|earlier| *earlier != order).last();
        previous.and_then(|it| final_state.of(it)).map_or(SaleEvents::START, |it| it.sequence)
    }

    fn refusal_in(&self, answer: &AuditedAnswer) -> Option<ClaimedRefusal> {
        let OutcomeClaim::Refused { status, figures: Some((first, second)) } = answer.claim else {
            return None;
        };
        let first = first.cast_signed();
        let second = second.cast_signed();
        let figures = match status {
            Status::LimitReached => {
                RefusalFigures::LimitReached { limit: first, user_units: second }
            }
            _ => RefusalFigures::TooFewUnits { free: first, held: Some(second) },
        };
        let AuditedRequest { id, product, user, quantity, .. } = self.request(answer.request);
        let index = answer.at.index;
        Some(ClaimedRefusal { id, index, product, user, wanted: quantity.into(), figures })
    }
}

fn add_events(
    request: &AuditedRequest,
    answers: &[AuditedAnswer],
    reservation: &FinalReservation,
    earliest_sequence: u64,
    events: &mut SaleEvents,
) {
    use ReservationState::{Applied, Cancelled, Confirmed, Expired, Held};
    let units = i64::from(request.quantity);
    let last_change = match (request.purpose, reservation.state) {
        (RequestPurpose::Restock, Applied) => UnitLevels::stocked(units),
        (RequestPurpose::WriteOff, Applied) => UnitLevels::stocked(-units),
        (RequestPurpose::Hold, Held | Confirmed | Cancelled | Expired) => {
            let held = add_hold(request, answers, reservation, earliest_sequence, events);
            if reservation.state == Held || reservation.is_overdue() {
                return;
            }
            UnitLevels::reserved(reservation.state, units) - held
        }
        _ => return,
    };
    let index = answers.iter().find_map(|answer| match answer.claim {
        OutcomeClaim::Sold { first: true, .. }
        | OutcomeClaim::Released { first: true, .. }
        | OutcomeClaim::Applied { first: true, .. } => Some(answer.at.index),
        _ => None,
    });
    events.add_event(request.id, reservation.sequence, index);
    events.add_change(reservation.sequence, request.product, request.user, last_change);
}

/// Adds the start of a hold, and returns its units.
fn add_hold(
    request: &AuditedRequest,
    answers: &[AuditedAnswer],
    reservation: &FinalReservation,
    earliest_sequence: u64,
    events: &mut SaleEvents,
) -> UnitLevels {
    let units = i64::from(request.quantity);
    let is_held = reservation.state == ReservationState::Held;
    let final_hold = is_held.then_some((reservation.sequence, reservation.deadline_ms));
    let Some((sequence, deadline_ms)) = hold_of(answers).or(final_hold) else {
        let held = UnitLevels::uncertain(units);
        events.add_change(earliest_sequence, request.product, request.user, held);
        return held;
    };
    // Between the expiry of a hold and its late payment, other users may have had its units.
    let was_paid_late =
        reservation.state == ReservationState::Confirmed && reservation.ended_ms >= deadline_ms;
    let held = if was_paid_late || reservation.is_overdue() {
        UnitLevels::uncertain(units)
    } else {
        UnitLevels::reserved(ReservationState::Held, units)
    };
    let index = answers.iter().find_map(|answer| match answer.claim {
        OutcomeClaim::Held { first: true, .. } => Some(answer.at.index),
        _ => None,
    });
    events.add_event(request.id, sequence, index);
    events.add_change(sequence, request.product, request.user, held);
    held
}
