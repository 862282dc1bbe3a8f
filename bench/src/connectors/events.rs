//! Makes the events for a connector. The load generator would overshoot by many thousands.

use std::sync::Arc;
use std::time::Duration;

use sluice_client::{Client, Shop};

use crate::error::BenchError;
use crate::purchases::hold_all;
use crate::runtime::runtime;
use crate::server::sluice::SluiceServer;
use crate::stream::fill::progress_bar;
use crate::workload::{Workload, WorkloadKind};

/// Connects with a long deadline. The destination shares the node's cores and disk, and can stall
/// it for seconds. This must lower a figure, and not end the measurement.
pub(super) async fn patient_client(url: &str) -> Result<Client, BenchError> {
    Ok(Client::builder().deadline(Duration::from_secs(60)).connect(url).await?)
}

/// Opens a drop with a thousand products, and returns the workload that buys them.
pub(super) async fn open_drop(client: &Client) -> Result<Arc<Workload>, BenchError> {
    let workload = Workload::new(WorkloadKind::Zipf);
    workload.open_drop(client).await?;
    Ok(Arc::new(workload))
}

/// Opens the drop, and holds `count` carts.
pub(super) fn make_events(server: &SluiceServer, count: u64) -> Result<(), BenchError> {
    let bar = progress_bar(count, "holding");
    runtime()?.block_on(async {
        let client = patient_client(&server.url()).await?;
        let workload = open_drop(&client).await?;
        let cart_of = move |number| {
            bar.inc(1);
            workload.cart(number).for_shop()
        };
        hold_all(&Shop::new(client), 0..count, cart_of).await
    })
}
