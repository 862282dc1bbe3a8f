//! Makes events. It holds carts as fast as the server grants them.
//!
//! The holds are spread over a thousand products, so that each partition of a group has
//! events. Deliberately not here: consumers.

use std::net::SocketAddr;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};

use crate::driver::{LoadPlan, RequestPacing, drive};
use crate::error::BenchError;
use crate::protocol::ProtocolAdapter;
use crate::protocol::sluice::{CARTS_MAX, SluiceAdapter};
use crate::workload::WorkloadKind;

/// The load that makes events: large frames, one in flight for each connection. It runs in short
/// rounds, so that it makes only a few more events than necessary. Requests that are in flight at
/// the end of a round can also make events, but their answers are not counted.
const LOAD: LoadPlan = LoadPlan {
    pacing: RequestPacing::Closed,
    connections: 8,
    frame: CARTS_MAX,
    pipeline: 1,
    warm_up: Duration::ZERO,
    measure: Duration::from_millis(100),
};

/// The benchmark gives up after this many rounds in a row in which no hold is granted.
const EMPTY_ROUNDS_MAX: u32 = 200;

/// Opens the drop, and returns the adapter that holds its carts.
///
/// # Errors
/// If the server refuses the drop.
pub fn open_drop(address: SocketAddr) -> Result<SluiceAdapter, BenchError> {
    SluiceAdapter::open_drop(WorkloadKind::Zipf, address)
}

/// Holds carts until the adapter has counted `target` holds in total. Returns the number of holds a
/// second.
///
/// # Errors
/// If the connection to the server is lost, or the server stops granting holds.
pub fn fill(
    adapter: &mut impl ProtocolAdapter,
    address: SocketAddr,
    target: u64,
) -> Result<f64, BenchError> {
    fill_with(&LOAD, "holding", adapter, address, target)
}

/// Like [`fill`], with the load of one round and the text of the progress bar.
pub(super) fn fill_with(
    load: &LoadPlan,
    activity: &'static str,
    adapter: &mut impl ProtocolAdapter,
    address: SocketAddr,
    target: u64,
) -> Result<f64, BenchError> {
    let bar = progress_bar(target, activity);
    let (initial, mut seconds, mut empty_rounds) = (adapter.response_counts().accepted, 0.0, 0);
    let mut reached = initial;
    while reached < target {
        seconds += drive(adapter, address, load, None, &mut |_| {})?.seconds;
        let granted = adapter.response_counts().accepted;
        empty_rounds = if granted > reached { 0 } else { empty_rounds + 1 };
        if empty_rounds > EMPTY_ROUNDS_MAX {
            return Err(BenchError::Protocol(format!(
                "the server stopped granting holds after {granted} of {target}"
            )));
        }
        reached = granted;
        bar.set_position(granted);
    }
    bar.finish_and_clear();
    Ok((reached - initial) as f64 / seconds)
}

/// Creates a progress bar.
pub fn progress_bar(target: u64, activity: &'static str) -> ProgressBar {
    let style = ProgressStyle::with_template("{msg} {wide_bar} {pos}/{len}")
        .expect("the template is valid");
    ProgressBar::new(target).with_style(style).with_message(activity)
}
