//! Runs the workloads of [`crate::workload`] through the client crate. A *caller* is a task that
//! waits for the answer to its call before it sends the next one.
//!
//! This measures the throughput and latency of an application that uses the client crate. All
//! callers run on one thread, as the connections of the other load generator ([`crate::driver`])
//! do. The callers cannot send at a fixed rate (an *open loop*), because tokio's timers are too
//! coarse for that. Deliberately not here: packing calls into frames, which the client crate does.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::{Duration, Instant};

use sluice_client::{CancelOutcome, Client, ConfirmOutcome, Error, Reserve, ReserveOutcome};
use tokio::task::LocalSet;

use crate::connection::AnsweredRequests;
use crate::error::BenchError;
use crate::measure::{LoadMeter, Measurement};
use crate::process::ProcessStats;
use crate::protocol::ResponseCounts;
use crate::workload::{Workload, WorkloadKind};

/// Interval at which the meter is updated.
const METER_INTERVAL: Duration = Duration::from_millis(10);

/// Workload `mixed`: if the number of a request is a multiple of this, its reservation is
/// cancelled. The other reservations are confirmed.
const CANCEL_EVERY: u64 = 4;

/// Number of callers and duration of the measurement.
#[derive(Clone, Copy, Debug, serde::Serialize)]
pub struct CallerPlan {
    /// Concurrent callers. Each has one call in flight.
    pub callers: usize,
    /// Connections that the callers share.
    pub connections: usize,
    /// Time before the measurement starts.
    pub warm_up: Duration,
    /// Duration of the measurement.
    pub measure: Duration,
}

/// State that all callers share.
struct CallerContext {
    client: Client,
    workload: Workload,
    started_at: Instant,
    /// When the measurement ends, in nanoseconds after `started_at`.
    ends_ns: f64,
    state: RefCell<CallerState>,
}

struct CallerState {
    /// The number of the last request. The first request has number 1.
    last_number: u64,
    counts: ResponseCounts,
    meter: LoadMeter,
}

/// Runs the callers until the measurement ends. Calls `on_new_rate` each time the meter has a new
/// point of the rate over time.
///
/// # Errors
/// If the client cannot connect to the server.
///
/// # Panics
/// If a caller panics, which is a bug of this module.
pub fn run_callers(
    url: &str,
    workload: Workload,
    plan: &CallerPlan,
    server: Option<&ProcessStats>,
    on_new_rate: &mut dyn FnMut(&LoadMeter),
) -> Result<Measurement, BenchError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(BenchError::io("starting a runtime"))?;
    let local_set = LocalSet::new();
    local_set.block_on(&runtime, async {
        let client = Client::builder()
            .name("sluice-bench")
            .connections(plan.connections)
            .connect(url)
            .await?;
        let meter = LoadMeter::new(plan.warm_up, plan.measure, true);
        let context = Rc::new(CallerContext {
            client,
            workload,
            started_at: Instant::now(),
            ends_ns: meter.ends_ns(),
            state: RefCell::new(CallerState {
                last_number: 0,
                counts: ResponseCounts::default(),
                meter,
            }),
        });
        let callers: Vec<_> = (0..plan.callers)
            .map(|_| tokio::task::spawn_local(run_caller(Rc::clone(&context))))
            .collect();
        while context.now_ns() < context.ends_ns {
            context.update_meter(server, on_new_rate);
            tokio::time::sleep(METER_INTERVAL).await;
        }
        context.update_meter(server, on_new_rate);
        for caller in callers {
            caller.await.expect("callers do not panic");
        }
        let context = Rc::into_inner(context).expect("all callers have ended");
        // Each caller has waited for its last answer, so no request is unsent or unanswered.
        Ok(context.state.into_inner().meter.finish(0, 0))
    })
}

impl CallerContext {
    fn now_ns(&self) -> f64 {
        self.started_at.elapsed().as_nanos() as f64
    }

    fn update_meter(&self, server: Option<&ProcessStats>, on_new_rate: &mut dyn FnMut(&LoadMeter)) {
        let mut state = self.state.borrow_mut();
        let counts = state.counts;
        if state.meter.take_due_readings(self.now_ns(), counts, server) {
            on_new_rate(&state.meter);
        }
    }

    fn next_number(&self) -> u64 {
        let mut state = self.state.borrow_mut();
        state.last_number += 1;
        state.last_number
    }

    fn record_answer(&self, sent_ns: f64, count: impl FnOnce(&mut ResponseCounts)) {
        let mut state = self.state.borrow_mut();
        state
            .meter
            .record(AnsweredRequests { due_ns: sent_ns, step_ns: 0.0, items: 1 }, self.now_ns());
        count(&mut state.counts);
    }
}

async fn run_caller(context: Rc<CallerContext>) {
    while context.now_ns() < context.ends_ns {
        let number = context.next_number();
        let reservation = context.workload.reservation(number);
        let sent_ns = context.now_ns();
        let request =
            Reserve::new(reservation.product, reservation.user, 1).with_new_id(reservation.id);
        let outcome = context.client.reserve_with(request).await;
        let is_reserved = matches!(outcome, Ok(ReserveOutcome::Reserved { .. }));
        context.record_answer(sent_ns, |counts| match outcome {
            Ok(ReserveOutcome::Reserved { .. }) => counts.accepted += 1,
            Ok(_) => counts.refused += 1,
            Err(error) => count_error(counts, &error),
        });
        if is_reserved && context.workload.kind() == WorkloadKind::Mixed {
            confirm_or_cancel(&context, number).await;
        }
    }
}

/// Confirms or cancels the reservation that was made by request `number`.
async fn confirm_or_cancel(context: &CallerContext, number: u64) {
    let id = context.workload.reservation(number).id;
    let sent_ns = context.now_ns();
    let result = if number.is_multiple_of(CANCEL_EVERY) {
        context
            .client
            .cancel(id, 0)
            .await
            .map(|outcome| matches!(outcome, CancelOutcome::Cancelled { .. }))
    } else {
        context
            .client
            .confirm(id)
            .await
            .map(|outcome| matches!(outcome, ConfirmOutcome::Confirmed { .. }))
    };
    context.record_answer(sent_ns, |counts| match result {
        Ok(true) => counts.accepted += 1,
        Ok(false) => counts.other += 1,
        Err(error) => count_error(counts, &error),
    });
}

fn count_error(counts: &mut ResponseCounts, error: &Error) {
    match error {
        Error::Busy { .. } => counts.busy += 1,
        _ => counts.other += 1,
    }
}
