//! Makes events. It reserves units as fast as the server grants them.
//!
//! The reservations are spread over a thousand products, so that each partition of a group has
//! events. Deliberately not here: consumers.

use std::net::SocketAddr;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};

use crate::connection::connect;
use crate::driver::{LoadPlan, RequestPacing, drive};
use crate::error::BenchError;
use crate::protocol::ProtocolAdapter;
use crate::protocol::sluice::SluiceAdapter;
use crate::workload::{Workload, WorkloadKind};

/// The load that makes events: large frames, one in flight for each connection. It runs in short
/// rounds, so that it makes only a few more events than necessary. Requests that are in flight at
/// the end of a round can also make events, but their answers are not counted.
const LOAD: LoadPlan = LoadPlan {
    pacing: RequestPacing::Closed,
    connections: 8,
    frame: 1024,
    pipeline: 1,
    warm_up: Duration::ZERO,
    measure: Duration::from_millis(100),
};

/// The benchmark gives up after this many rounds in a row in which no reservation is granted.
const EMPTY_ROUNDS_MAX: u32 = 200;

/// Puts the products on sale, and returns the adapter that reserves them.
///
/// # Errors
/// If the server refuses the products.
pub fn put_on_sale(address: SocketAddr) -> Result<SluiceAdapter, BenchError> {
    let mut adapter = SluiceAdapter::new(Workload::new(WorkloadKind::Zipf));
    adapter.prepare(&mut connect(address)?)?;
    Ok(adapter)
}

/// Reserves units until the adapter has counted `target` granted reservations in total. Returns the
/// number of reservations a second.
///
/// # Errors
/// If the connection to the server is lost, or the server stops granting reservations.
pub fn fill(
    adapter: &mut impl ProtocolAdapter,
    address: SocketAddr,
    target: u64,
) -> Result<f64, BenchError> {
    fill_with(&LOAD, "reserving", adapter, address, target)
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
                "the server stopped granting reservations after {granted} of {target}"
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
