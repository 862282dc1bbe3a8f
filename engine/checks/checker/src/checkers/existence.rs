//! Invariant 6: if a reply contains the state of an id, the log contains this id at the index of
//! the reply or earlier.

use sluice_model::history::{RecordedCall, RecordedReply};
use sluice_model::model::Timeline;
use sluice_model::violation::Violation;
use sluice_protocol::ReservationState;

use super::setup::violation;

/// Checks each reply that contains the state of an id.
#[derive(Debug, Default)]
pub struct ExistenceChecker {
    /// The number of such replies.
    pub checks: u64,
}

impl ExistenceChecker {
    /// Checks a reply that a client has received.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_reply(
        &mut self,
        call: &RecordedCall,
        reply: &RecordedReply,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        let Some(answer) = reply.answer() else { return Ok(()) };
        let id = match call.request.hold() {
            Some(hold) => hold.order_in(&answer).map(|order| order.0),
            None => call.request.id(),
        };
        let Some(id) = id.filter(|_| answer.state() != ReservationState::None) else {
            return Ok(());
        };
        self.checks += 1;
        match timeline.first_index_of(id) {
            Some(first_index) if first_index <= answer.as_of().index => Ok(()),
            Some(first_index) => {
                violation!(
                    "existence",
                    "{answer:?} contains the state of id {id:032x}, which exists only since index {first_index}"
                )
            }
            None => {
                violation!(
                    "existence",
                    "{answer:?} contains the state of id {id:032x}, which is not in the log"
                )
            }
        }
    }
}
