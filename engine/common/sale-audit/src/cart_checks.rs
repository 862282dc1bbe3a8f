//! Compares the holds of one cart with each other, and with the answers that it has none.
//!
//! The engine does not store the refusal of a cart. So a refused cart may have had a hold that has
//! ended, and another call may give it one later. `checks` has the rules for each hold alone.

use sluice_client::ReservationState;

use super::answers::{answers_of, hold_of};
use super::carts::CartCalls;
use super::final_state::FinalState;
use super::findings::Findings;
use super::outcome_claim::OutcomeClaim;
use super::{AuditLog, AuditedAnswer, RequestIndex};

/// One hold of a cart, with its ledger times.
#[derive(Clone, Copy, Debug)]
struct HoldPeriod {
    state: ReservationState,
    /// The latest time at which it can have begun. It is exact if the deadline is known.
    began_ms: u64,
    /// When its units came back, if they did. A late payment may have taken them again.
    released_ms: Option<u64>,
    /// When it got its final state.
    ended_ms: u64,
    was_answered: bool,
}

impl AuditLog {
    /// `no_holds` are the answers which say that this cart has no hold.
    pub(super) fn check_cart(
        &self,
        cart: RequestIndex,
        no_holds: &[AuditedAnswer],
        final_state: &FinalState,
        findings: &mut Findings,
    ) {
        let calls = self.calls(cart);
        let holds: Vec<_> =
            self.orders(cart).filter_map(|order| self.period_of(order, final_state)).collect();
        let of_pairs = holds.windows(2).filter_map(|it| check_succession(&it[0], &it[1], calls));
        let of_answers = no_holds
            .iter()
            .filter_map(|answer| holds.iter().find_map(|hold| check_no_hold(answer, hold, calls)));
        if let Some(description) = of_pairs.chain(of_answers).next() {
            let request = self.request(cart);
            findings.add(request.id, description, || {
                format!("{request:?}\n    answers {no_holds:?}\n    holds {holds:?}")
            });
        }
    }

    /// `None` if the order has never taken units.
    fn period_of(&self, order: RequestIndex, final_state: &FinalState) -> Option<HoldPeriod> {
        let reservation = final_state.of(order)?;
        let ended_ms = reservation.ended_ms;
        let answered_ms = hold_of(answers_of(&self.answers, order)).map(|(_, deadline)| deadline);
        let (deadline_ms, released_ms) = match reservation.state {
            ReservationState::Held => (Some(reservation.deadline_ms), None),
            ReservationState::Expired => (Some(ended_ms), Some(ended_ms)),
            ReservationState::Cancelled => (answered_ms, Some(ended_ms)),
            ReservationState::Confirmed => {
                (answered_ms, answered_ms.filter(|deadline_ms| *deadline_ms <= ended_ms))
            }
            _ => return None,
        };
        let terms = self.products.get(&self.request(order).product);
        let hold_ms = terms.map_or(0, |terms| u64::from(terms.hold_ms));
        Some(HoldPeriod {
            state: reservation.state,
            began_ms: deadline_ms.map_or(ended_ms, |it| it.saturating_sub(hold_ms)),
            released_ms,
            ended_ms,
            was_answered: answered_ms.is_some(),
        })
    }
}

/// Checks that a cart could get the `later` hold after the `earlier` one.
fn check_succession(
    earlier: &HoldPeriod,
    later: &HoldPeriod,
    calls: CartCalls,
) -> Option<&'static str> {
    if earlier.state == ReservationState::Confirmed {
        return Some("its cart has a hold after the one that was paid");
    }
    if earlier.released_ms.is_none_or(|released_ms| released_ms > later.began_ms) {
        return Some("its cart had two holds at one moment");
    }
    // The client repeats a request whose answer was lost, so one call can make several holds.
    let was_asked_for = match earlier.state {
        ReservationState::Cancelled => calls.was_refilled,
        _ => calls.holds > 1 || calls.was_refilled || !earlier.was_answered,
    };
    (!was_asked_for).then_some("its cart has a hold that no call has asked for")
}

/// Checks an answer which says that the cart has no hold against one of its holds.
fn check_no_hold(
    answer: &AuditedAnswer,
    hold: &HoldPeriod,
    calls: CartCalls,
) -> Option<&'static str> {
    let time_ms = answer.at.time_ms;
    let had_ended = hold.released_ms.is_some_and(|released_ms| released_ms <= time_ms);
    let began_later = hold.began_ms >= time_ms;
    let is_sold = hold.state == ReservationState::Confirmed;
    if answer.claim == OutcomeClaim::Emptied {
        let is_true = (had_ended && !is_sold) || (began_later && calls.was_refilled);
        return (!is_true).then_some("its cart was emptied, but it kept or took units");
    }
    let was_sold_before = is_sold && hold.ended_ms < time_ms;
    let is_true = (had_ended && !was_sold_before) || (began_later && calls.holds > 1);
    (!is_true).then_some("its cart was refused, but it took units")
}
