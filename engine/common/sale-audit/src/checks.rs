//! Compares the answers about each id with each other, and with the final state of the id.
//!
//! Each rule consists of a condition and a message. The message describes the contradiction if the
//! condition is not met.
//!
//! Deliberately not here: what must be true for all ids together (`rules`).

use sluice_client::{ReservationState, Status};

use super::answers::hold_of;
use super::carts::CartCalls;
use super::final_state::{FinalReservation, FinalState};
use super::findings::Findings;
use super::outcome_claim::OutcomeClaim;
use super::{AuditLog, AuditedAnswer, AuditedRequest, InitialTerms, RequestIndex, RequestPurpose};

impl AuditLog {
    /// Checks every answer against the final state. The caller must have read the final state after
    /// the last answer.
    ///
    /// # Panics
    /// If the final state was not read for exactly the ids of this log.
    pub fn check(&mut self, final_state: &FinalState) -> Findings {
        assert_eq!(
            final_state.reservations.len(),
            self.requests.len(),
            "the final state contains every id of the audit log"
        );
        // The sort is stable: the answers about one id stay in the order in which they arrived.
        self.answers.sort_by_key(|answer| (answer.request, answer.is_about_cart));
        let mut findings = Findings {
            ids: self.requests.len(),
            answers: self.answers.len(),
            ..Findings::default()
        };
        let mut remaining_answers = self.answers.as_slice();
        for (position, (request, reservation)) in
            self.requests.iter().zip(&final_state.reservations).enumerate()
        {
            let index = RequestIndex(position as u32);
            let count = remaining_answers.iter().take_while(|it| it.request == index).count();
            let (answers, later_answers) = remaining_answers.split_at(count);
            remaining_answers = later_answers;
            let reservation = reservation.as_deref();
            let terms = self.products.get(&request.product);
            let calls = request.cart.map(|_| self.calls(index)).unwrap_or_default();
            let contradiction = check_answers(answers, reservation, terms)
                .or_else(|| check_state_against_request(request, calls, answers, reservation?));
            if let Some(description) = contradiction {
                findings.add(request.id, description, || {
                    format!("{request:?}\n    answers {answers:?}\n    state {reservation:?}")
                });
            }
            if request.cart.is_some_and(|link| link.first == index) {
                self.check_cart(index, split_by_subject(answers).1, final_state, &mut findings);
            }
        }
        self.check_sale(final_state, &mut findings);
        findings
    }
}

/// Splits the sorted answers of a request into those about its id and those about its cart.
fn split_by_subject(answers: &[AuditedAnswer]) -> (&[AuditedAnswer], &[AuditedAnswer]) {
    answers.split_at(answers.partition_point(|answer| !answer.is_about_cart))
}

/// Describes the first contradiction in the answers about one id, if there is one.
fn check_answers(
    answers: &[AuditedAnswer],
    reservation: Option<&FinalReservation>,
    terms: Option<&InitialTerms>,
) -> Option<&'static str> {
    let (outcomes, _) = split_by_subject(answers);
    if let Some(description) = check_answers_agree(outcomes) {
        return Some(description);
    }
    if let Some(description) =
        outcomes.iter().find_map(|answer| check_answer_against_state(answer, reservation))
    {
        return Some(description);
    }
    answers.iter().find_map(|answer| check_answer_alone(answer, terms))
}

/// Describes the first contradiction between two answers about one id, if there is one.
fn check_answers_agree(answers: &[AuditedAnswer]) -> Option<&'static str> {
    let has_effect = answers.iter().any(|answer| answer.claim.claims_effect());
    let has_no_effect = answers.iter().any(|answer| !answer.claim.claims_effect());
    if has_effect && has_no_effect {
        return Some("one answer says that it took units, another that it took none");
    }
    let (sequence, deadline_ms) = hold_of(answers)?;
    answers.iter().find_map(|answer| match answer.claim {
        OutcomeClaim::Held { sequence: other, .. } if other != sequence => {
            Some("two answers give its hold different sequences")
        }
        OutcomeClaim::Held { deadline_ms: other, .. } if other != deadline_ms => {
            Some("two answers give its hold different deadlines")
        }
        OutcomeClaim::Held { first: false, .. } if answer.at.time_ms >= deadline_ms => {
            Some("its answer says held, but its deadline had passed")
        }
        OutcomeClaim::Released { first: true, .. } if answer.at.time_ms >= deadline_ms => {
            Some("its answer says released, but its deadline had passed")
        }
        OutcomeClaim::Sold { sequence: other, .. }
        | OutcomeClaim::Released { sequence: other, .. }
            if other <= sequence =>
        {
            Some("its hold ended before it began")
        }
        _ => None,
    })
}

/// Checks one answer against the final state of its id.
fn check_answer_against_state(
    answer: &AuditedAnswer,
    reservation: Option<&FinalReservation>,
) -> Option<&'static str> {
    let Some(reservation) = reservation else {
        return match answer.claim {
            OutcomeClaim::Refused { .. } | OutcomeClaim::BadTicket(_) | OutcomeClaim::NoEffect => {
                None
            }
            OutcomeClaim::Tombstoned => Some("its answer says tombstone, but it does not exist"),
            _ => Some("its answer says that it took units, but it does not exist"),
        };
    };
    let is_same_event = |sequence| sequence == reservation.sequence || reservation.sequence == 0;
    let (is_consistent, description) = match answer.claim {
        OutcomeClaim::Held { .. } => (
            matches!(
                reservation.state,
                ReservationState::Held
                    | ReservationState::Confirmed
                    | ReservationState::Cancelled
                    | ReservationState::Expired
            ),
            "its answer says held, but it never took units",
        ),
        OutcomeClaim::Sold { sequence, .. } => (
            reservation.state == ReservationState::Confirmed && is_same_event(sequence),
            "its answer says sold, but its final state or sequence differs",
        ),
        OutcomeClaim::Released { sequence, .. } => (
            reservation.state == ReservationState::Cancelled && is_same_event(sequence),
            "its answer says released, but its final state or sequence differs",
        ),
        OutcomeClaim::Refunded => (
            matches!(reservation.state, ReservationState::Expired | ReservationState::Cancelled)
                && reservation.ended_ms <= answer.at.time_ms,
            "its payment was refunded, but it was held or sold",
        ),
        OutcomeClaim::Applied { sequence, .. } => (
            reservation.state == ReservationState::Applied && is_same_event(sequence),
            "its answer says stock changed, but its final state or sequence differs",
        ),
        OutcomeClaim::Tombstoned => (
            reservation.state == ReservationState::Tombstone,
            "its answer says tombstone, but it has none",
        ),
        OutcomeClaim::Refused { .. }
        | OutcomeClaim::BadTicket(_)
        | OutcomeClaim::NoEffect
        | OutcomeClaim::Emptied => (
            matches!(reservation.state, ReservationState::Refused | ReservationState::Tombstone),
            "its answer says no effect, but it took units",
        ),
    };
    (!is_consistent).then_some(description)
}

/// Checks one answer against the terms of the product. The final state does not matter here.
fn check_answer_alone(
    answer: &AuditedAnswer,
    terms: Option<&InitialTerms>,
) -> Option<&'static str> {
    match answer.claim {
        OutcomeClaim::Held { deadline_ms, first: true, .. } => {
            let hold_ms = terms.map(|terms| u64::from(terms.hold_ms));
            let is_correct =
                hold_ms.is_none_or(|hold_ms| deadline_ms == answer.at.time_ms + hold_ms);
            (!is_correct).then_some("its deadline is not the time of the answer + the hold time")
        }
        OutcomeClaim::Refused {
            status: Status::Invalid | Status::IdConflict | Status::UnknownProduct,
            ..
        } => Some("it was refused for a reason that its request does not have"),
        _ => None,
    }
}

/// Checks the final state of an id against its request.
fn check_state_against_request(
    request: &AuditedRequest,
    calls: CartCalls,
    answers: &[AuditedAnswer],
    reservation: &FinalReservation,
) -> Option<&'static str> {
    if reservation.state == ReservationState::Tombstone {
        return (!request.was_given_up)
            .then_some("it has a tombstone, but no request can have written it");
    }
    if (reservation.product, reservation.user, reservation.quantity)
        != (request.product, request.user, request.quantity)
    {
        return Some("the engine has it with another product, user or quantity");
    }
    let deadline_ms = hold_of(answers).map(|(_, deadline_ms)| deadline_ms);
    let (is_consistent, description) = match reservation.state {
        ReservationState::Confirmed => {
            (calls.was_payment_sent, "it is sold, but no payment was sent")
        }
        ReservationState::Cancelled => {
            (calls.emptyings > 0, "it is cancelled, but its cart was never emptied")
        }
        ReservationState::Expired => (
            deadline_ms.is_none_or(|deadline_ms| deadline_ms == reservation.ended_ms),
            "it expired at another time than its deadline",
        ),
        ReservationState::Held => (
            reservation.at.time_ms < reservation.deadline_ms
                && deadline_ms.is_none_or(|deadline_ms| deadline_ms == reservation.deadline_ms),
            "it is held after its deadline, or with another deadline",
        ),
        ReservationState::Applied => {
            (request.purpose != RequestPurpose::Hold, "a hold changed the stock")
        }
        ReservationState::Refused => {
            (request.purpose != RequestPurpose::Hold, "the refusal of a cart is stored")
        }
        ReservationState::None | ReservationState::Tombstone => {
            (false, "the engine reports a state that no id can have")
        }
    };
    (!is_consistent).then_some(description)
}
