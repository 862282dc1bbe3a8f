//! Makes the events for a connector. The load generator would overshoot by many thousands.

use std::time::Duration;

use sluice_client::{Client, Reserve};

use crate::error::BenchError;
use crate::server::sluice::SluiceServer;
use crate::stream::fill::{progress_bar, put_on_sale};
use crate::stream::runtime;
use crate::workload::{Workload, WorkloadKind};

const RESERVATIONS_AT_ONCE: usize = 4_096;

/// Creates a thousand products, and makes `count` reservations.
pub(super) fn make_events(server: &SluiceServer, count: u64) -> Result<(), BenchError> {
    put_on_sale(server.address())?;
    let (workload, bar) = (Workload::new(WorkloadKind::Zipf), progress_bar(count, "reserving"));
    let mut orders =
        (0..count).map(|nth| Reserve::new(workload.reservation(nth).product, nth + 1, 1));
    runtime()?.block_on(async {
        let builder = Client::builder().deadline(Duration::from_secs(60));
        let client = builder.connect(&server.url()).await?;
        while bar.position() < count {
            let batch: Vec<_> = orders.by_ref().take(RESERVATIONS_AT_ONCE).collect();
            for outcome in client.reserve_many(&batch).await {
                if !outcome?.is_reserved() {
                    return Err(BenchError::CheckFailed("the server must grant each reservation"));
                }
            }
            bar.inc(batch.len() as u64);
        }
        Ok(())
    })
}
