//! The simple server with which [`super::search`] compares the answers. It executes one call at a
//! time, and has no log.

use std::fmt;

use sluice_core::ledger::command::TicketVerdict;
use sluice_model::history::{RecordedReply, RecordedRequest};
use sluice_model::model::{EntryChanges, ModelApplier, ModelState, unlogged_refusals};
use sluice_protocol::response::{
    LedgerPosition, ProductView, ReservationRecord, ReservationReply, ReservationView,
};
use sluice_protocol::{Answer, Status, Texts};

/// A call for which the search must find a place in the order.
#[derive(Clone, Debug)]
pub(super) struct SequentialCall {
    pub(super) request: RecordedRequest,
    pub(super) sent_us: u64,
    /// The time and content of the reply. `None` if the call may have been executed at any time or
    /// never.
    pub(super) reply: Option<(u64, RecordedReply)>,
    /// The ledger time of its answer, or of its command in the log.
    pub(super) time_ms: u64,
    /// The log index of the answer or of the command, and the position of the command in this
    /// entry. The search tries the calls in this order. The position is `usize::MAX` if the entry
    /// does not contain the command.
    pub(super) log_position: (u64, usize),
    /// The verdict on the ticket, from the log. Another checker decides whether it is justified.
    pub(super) verdict: TicketVerdict,
}

impl SequentialCall {
    pub(super) fn replied_us(&self) -> Option<u64> {
        self.reply.as_ref().map(|(replied_us, _)| *replied_us)
    }
}

impl fmt::Display for SequentialCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} at {} µs", self.request, self.sent_us)?;
        match &self.reply {
            Some((replied_us, reply)) => write!(f, ", answered with {reply:?} at {replied_us} µs"),
            None => write!(f, ", not answered"),
        }
    }
}

/// The parts of an answer that the sequential server can compute: the status, the state, the
/// waiting time, and some of the numbers. That server knows neither log indexes nor the sequences
/// of events. The statuses below 16 are not refusals, and their answers contain sequences. So of
/// their numbers, only the deadline is kept.
fn without_log_position(answer: &Answer) -> (u8, u8, u32, [u64; 3]) {
    let numbers = match answer.status() {
        Some(Status::Reserved | Status::Already) => [0, answer.deadline_ms(), 0],
        Some(status) if (status as u8) < 16 || status == Status::AlreadyConfirmed => [0; 3],
        _ => [answer.free(), answer.held(), answer.earliest_return_ms()],
    };
    (answer.status_byte(), answer.state() as u8, answer.retry_after_ms(), numbers)
}

fn without_sequence(record: ReservationRecord) -> ReservationView {
    ReservationView { sequence: 0, ..record.into() }
}

/// Executes the call and returns the possible states after it. The list is empty if the server
/// would not have given the answer that the client received.
///
/// The ledger cancels the holds of banned users at the end of an entry. The search knows no
/// entries, so this may happen after any call.
pub(super) fn states_after(state: &ModelState, call: &SequentialCall) -> Vec<ModelState> {
    let mut states = Vec::new();
    for state in execute(state, call) {
        let mut swept = state.clone();
        ModelApplier::at_time(&mut swept, &mut EntryChanges::default(), call.time_ms)
            .cancel_revoked_holds();
        states.extend((swept != state).then_some(swept));
        states.push(state);
    }
    states
}

fn execute(state: &ModelState, call: &SequentialCall) -> Vec<ModelState> {
    let mut next = state.clone();
    let mut changes = EntryChanges::default();
    let mut applier = ModelApplier::at_time(&mut next, &mut changes, call.time_ms);
    let Some(command) = call.request.to_command(call.verdict, &Texts::default()) else {
        return if matches_read(&next, call) { vec![next] } else { Vec::new() };
    };
    let answer = applier.execute(&command)[0];
    let Some((_, RecordedReply::Answer(received))) = &call.reply else { return vec![next] };
    let mut states = Vec::new();
    if without_log_position(&answer) == without_log_position(received) {
        states.push(next);
    }
    // The server may refuse a first attempt without storing an outcome, which gives a second
    // possible state. The numbers of refusals start at 16.
    if call.request.may_bypass_log()
        && received.status().is_some_and(|status| status as u8 >= 16)
        && let Some(state) = unlogged_refusal(state, &call.request, received, call.time_ms)
    {
        states.push(state);
        // The search tries the states in this order. If the log does not contain the command, the
        // refusal was probably not logged, so that state comes first.
        if call.log_position.1 == usize::MAX {
            states.reverse();
        }
    }
    states
}

/// The state after a refusal for which the server stores no outcome. `None` if the refusal is not
/// correct in this state.
fn unlogged_refusal(
    state: &ModelState,
    request: &RecordedRequest,
    received: &Answer,
    time_ms: u64,
) -> Option<ModelState> {
    let item = request.reserve_item()?;
    let mut next = state.clone();
    // Expires the holds that are due at this time.
    ModelApplier::at_time(&mut next, &mut EntryChanges::default(), time_ms);
    if next.records().contains_key(&item.id().0) {
        return None;
    }
    let offer = next.offer(item.product().0, request.tier(), time_ms);
    let user_units = next.units().get(&(item.product().0, item.user().0)).copied().unwrap_or(0);
    let at = LedgerPosition { index: 0, time_ms };
    let refusals = unlogged_refusals(request, at, next.access(), offer, user_units);
    let is_received = |refusal| without_log_position(refusal) == without_log_position(received);
    refusals.iter().any(is_received).then_some(next)
}

/// Whether the answer to a read agrees with this state.
fn matches_read(state: &ModelState, call: &SequentialCall) -> bool {
    let at = LedgerPosition { index: 0, time_ms: call.time_ms };
    match (&call.request, &call.reply) {
        (
            RecordedRequest::QueryReservation(item),
            Some((_, RecordedReply::Reservation(received))),
        ) => {
            let expected: ReservationReply = match state.records().get(&item.id().0) {
                None => (Answer::status_only(at, Status::UnknownReservation), None).into(),
                Some(record) => {
                    let (state, view) = record.view(item.id().0, call.time_ms);
                    let found = Answer::reservation_found(at, state);
                    let found = record.refused_with.map_or(found, |it| found.with_refusal(it));
                    (found, Some(view)).into()
                }
            };
            without_log_position(&expected.answer) == without_log_position(&received.answer)
                && without_sequence(expected.record) == without_sequence(received.record)
        }
        (RecordedRequest::QueryProduct(item), Some((_, RecordedReply::Product(received)))) => {
            let expected = state.product_view(item.product().0);
            let status = if expected.is_some() { Status::Done } else { Status::UnknownProduct };
            received.answer.status() == Some(status)
                && expected.is_none_or(|view| ProductView::from(received.record) == view)
        }
        _ => true,
    }
}
