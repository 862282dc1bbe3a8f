//! The simple server with which [`super::search`] compares the answers. It executes one call at a
//! time, and has no log.

use std::fmt;

use sluice_core::ledger::command::TicketVerdict;
use sluice_model::history::{RecordedReply, RecordedRequest};
use sluice_model::model::{EntryChanges, ModelApplier, ModelState};
use sluice_protocol::response::{ProductView, ReservationRecord, ReservationView};
use sluice_protocol::{Answer, Status, Texts};

/// A call for which the search must find a place in the order.
#[derive(Clone, Debug)]
pub(super) struct SequentialCall {
    pub(super) request: RecordedRequest,
    pub(super) texts: Texts,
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
/// their numbers, only the deadline is kept. The free units beside another reason for a refusal
/// depend on when the ledger expires holds, so they are left out too.
fn without_log_position(answer: &Answer) -> (u8, u8, u32, [u64; 3]) {
    let numbers = match answer.status() {
        Some(Status::Reserved | Status::Already) => [0, answer.deadline_ms(), 0],
        Some(status) if (status as u8) < 16 || status == Status::AlreadyConfirmed => [0; 3],
        _ => answer.with_free_units(None).numbers(),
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
    let Some(next) = execute(state, call).or_else(|| refuse_without_log(state, call)) else {
        return Vec::new();
    };
    let mut swept = next.clone();
    ModelApplier::at_time(&mut swept, &mut EntryChanges::default(), call.time_ms)
        .cancel_revoked_holds();
    if swept == next { vec![next] } else { vec![swept, next] }
}

/// The state after the call. `None` if it gets another answer in this state.
fn execute(state: &ModelState, call: &SequentialCall) -> Option<ModelState> {
    let mut next = state.clone();
    let mut changes = EntryChanges::default();
    let mut applier = ModelApplier::at_time(&mut next, &mut changes, call.time_ms);
    let answers = applier.execute_call(call.request, &call.texts, call.verdict);
    let is_received = match (answers, &call.reply) {
        (_, None) => true,
        (Some(answers), Some((_, received))) => answers
            .iter()
            .map(without_log_position)
            .eq(received.answers().iter().map(without_log_position)),
        (None, Some((_, RecordedReply::Reservation(received)))) => {
            let expected = applier.order_reply(call.request.id().expect("the query has an id"));
            without_log_position(&expected.answer) == without_log_position(&received.answer)
                && without_sequence(expected.record) == without_sequence(received.record)
        }
        (None, Some((_, RecordedReply::Product(received)))) => {
            let expected = next.product_view(call.request.product()?);
            let status = if expected.is_some() { Status::Done } else { Status::UnknownProduct };
            received.answer.status() == Some(status)
                && expected.is_none_or(|view| ProductView::from(received.record) == view)
        }
        (None, Some(_)) => true,
    };
    is_received.then_some(next)
}

/// Without the log, the first attempt of a hold can get any refusal that is true. Returns the state
/// after it, or `None` if the call has no such refusal.
fn refuse_without_log(state: &ModelState, call: &SequentialCall) -> Option<ModelState> {
    let hold = call.request.hold()?;
    let received = without_log_position(&call.reply.as_ref()?.1.answer()?);
    let mut next = state.clone();
    let refusals = ModelApplier::at_time(&mut next, &mut EntryChanges::default(), call.time_ms)
        .unlogged_refusals(hold, &call.texts);
    refusals.iter().any(|refusal| without_log_position(refusal) == received).then_some(next)
}
