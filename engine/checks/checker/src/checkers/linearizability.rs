//! Invariant 3: every reply is correct at the log index that it contains. This index is at least as
//! high as each index that any client had received before the request was sent.
//!
//! The log gives the order, and the model gives the correct answer at each index. So even long runs
//! are checked in O(n log n). The checker relies on the index in the answers. For small runs,
//! `search` checks the answers without this index.

use sluice_core::ledger::command::TicketVerdict;
use sluice_model::cart_request::RecordedHold;
use sluice_model::history::{CallId, RecordedCall, RecordedReply, RecordedRequest};
use sluice_model::model::{AnswerSource, Timeline};
use sluice_model::violation::Violation;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, Status};

use super::setup::violation;

/// Checks each reply against the model, and tracks the highest index that clients know.
#[derive(Debug, Default)]
pub struct LinearizabilityChecker {
    /// The number of checked replies.
    pub checks: u64,
    /// The highest index that any client has received.
    highest_seen_index: u64,
    /// For each call, the value of `highest_seen_index` when it was sent.
    lowest_allowed_index: Vec<u64>,
}

impl LinearizabilityChecker {
    /// Records that a call is sent. Calls are numbered in this order.
    pub fn on_request(&mut self) {
        self.lowest_allowed_index.push(self.highest_seen_index);
    }

    /// Checks a reply. Returns the source of the answer.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_reply(
        &mut self,
        id: CallId,
        call: &RecordedCall,
        reply: &RecordedReply,
        timeline: &Timeline,
    ) -> Result<AnswerSource, Violation> {
        self.checks += 1;
        let lowest_index = self.lowest_allowed_index[id.0 as usize];
        let source = match timeline.check_reply(call, reply) {
            Ok(source) => source,
            Err(difference) => {
                return violation!(
                    "linearizability",
                    "client {} of node {}: {difference}",
                    call.client,
                    call.node
                );
            }
        };
        if source == AnswerSource::NoSource {
            return Ok(source);
        }
        check_empty_page(call, reply, lowest_index, timeline)?;
        for answer in reply.answers() {
            let index = answer.as_of().index;
            // "Sold out" is final, because the product is sealed. So any node may return it, even
            // with an old index. The same holds for a hold that no state allows.
            let is_malformed =
                source == AnswerSource::State && timeline.is_malformed_hold(call, answer.as_of());
            if index < lowest_index && answer.status() != Some(Status::SoldOut) && !is_malformed {
                return violation!(
                    "linearizability",
                    "stale answer {answer:?} to client {} of node {}: index {lowest_index} was known \
                     before the request was sent: {:?}",
                    call.client,
                    call.node,
                    call.request
                );
            }
            self.highest_seen_index = self.highest_seen_index.max(index);
        }
        if let (AnswerSource::State, Some(hold)) = (source, call.request.hold()) {
            for item in reply.answers().into_iter().enumerate() {
                check_ticket_fault(hold, item, lowest_index, timeline)?;
            }
            check_ticket_counts(call, hold, &reply.answers(), lowest_index, timeline)?;
        }
        Ok(source)
    }
}

/// Checks an empty page, which contains no index. It must be correct at some index from
/// `lowest_index` on.
fn check_empty_page(
    call: &RecordedCall,
    reply: &RecordedReply,
    lowest_index: u64,
    timeline: &Timeline,
) -> Result<(), Violation> {
    let is_correct = match &call.request {
        _ if reply.answer().is_some() => true,
        // Products are never deleted, so the lowest index has the fewest.
        RecordedRequest::ListProducts(item) => {
            timeline.products_from(item.first_id().0, lowest_index).next().is_none()
        }
        RecordedRequest::AccessQuery(query) => (lowest_index..=timeline.last_index())
            .any(|index| timeline.access_reply(query, index) == *reply),
        _ => false,
    };
    if is_correct {
        return Ok(());
    }
    violation!(
        "linearizability",
        "client {} got an empty page for {:?}, which is wrong at index {lowest_index} and later",
        call.client,
        call.request
    )
}

/// Checks the fault in a `BadTicket` that is not in the log. It must be true for the ticket at an
/// index from `lowest_index` to that of the answer.
fn check_ticket_fault(
    hold: &RecordedHold,
    (position, answer): (usize, Answer),
    lowest_index: u64,
    timeline: &Timeline,
) -> Result<(), Violation> {
    if !answer.is_failed_line()
        || hold.ticket.is_none()
        || answer.status() != Some(Status::BadTicket)
    {
        return Ok(());
    }
    let at = answer.as_of();
    let verdict = match answer.ticket_fault() {
        Some(TicketFault::Missing) => TicketVerdict::Absent,
        fault => TicketVerdict::Invalid(fault.map_or(0, |fault| fault as u8)),
    };
    let times_ms = timeline.at(lowest_index).time_ms..=at.time_ms;
    if timeline.is_verdict_possible(verdict, (hold, position), lowest_index..=at.index, &times_ms) {
        return Ok(());
    }
    violation!(
        "linearizability",
        "{answer:?} names a fault that the ticket has at no index from {lowest_index} on: \
         {hold:?}"
    )
}

/// Checks that a refusal without the log has not ignored a ticket which was valid for an item at
/// each index from `lowest_index` to that of the answer. Its tier may get units that others do not.
fn check_ticket_counts(
    call: &RecordedCall,
    hold: &RecordedHold,
    answers: &[Answer],
    lowest_index: u64,
    timeline: &Timeline,
) -> Result<(), Violation> {
    if hold.ticket.is_none() {
        return Ok(());
    }
    let at = answers[0].as_of();
    let first = lowest_index.min(at.index);
    let times_ms = timeline.at(first).time_ms..=at.time_ms;
    let is_valid = |nth: &usize| {
        let faults = TicketFault::ALL.iter().map(|fault| TicketVerdict::Invalid(*fault as u8));
        !faults.chain([TicketVerdict::Absent]).any(|verdict| {
            timeline.is_verdict_possible(verdict, (hold, *nth), first..=at.index, &times_ms)
        })
    };
    let items = (0..hold.items.iter().count()).filter(is_valid).map(|nth| 1 << nth).sum();
    let Err(difference) = timeline.check_unlogged_hold(hold, &call.item_texts(), answers, items)
    else {
        return Ok(());
    };
    violation!("linearizability", "{answers:?} ignores the ticket of {hold:?}: {difference}")
}
