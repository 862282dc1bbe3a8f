//! A consumer that reads all events through the client crate and acknowledges each of them, as an
//! order system does.
//!
//! It does nothing else with the events, so the result shows only the cost of delivery.
//!
//! Deliberately not here: the setup that makes the server read the events from memory or from files
//! (`full_consumption`).

use std::time::{Duration, Instant};

use serde::Serialize;
use sluice_client::{Client, ConsumerMessage, Delivery, Start};

use super::args::GROUP;
use super::fill;
use crate::error::BenchError;
use crate::process::ProcessStats;
use crate::runtime::runtime;
use crate::server::sluice::SluiceServer;

/// Maximum number of events in a batch.
pub(super) const BATCH: usize = 1024;

/// Maximum time without a delivery while the server has more events.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(30);

/// Result of a consumer that read all events.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct ConsumptionResult {
    /// Number of events that were delivered and acknowledged.
    pub events: u64,
    /// Seconds from the start of the request that joins the group, until the server has confirmed
    /// the last acknowledgement.
    pub seconds: f64,
    /// Events a second.
    pub rate: f64,
    /// Processor time of the server for each event, in microseconds.
    pub server_us: Option<f64>,
    /// Processor time of the consumer for each event, in microseconds.
    pub consumer_us: Option<f64>,
}

/// Measures the duration and the processor time of a consumer.
#[derive(Debug)]
pub(super) struct ConsumptionTimer {
    /// The server, and this process, which is the consumer.
    processes: [ProcessStats; 2],
    /// Processor time of both processes at the start, in seconds.
    cpu_before: [Option<f64>; 2],
    began: Instant,
}

impl ConsumptionTimer {
    pub(super) fn begin(server: ProcessStats) -> Self {
        let processes = [server, ProcessStats::new(std::process::id())];
        let cpu_before = processes.map(|process| process.cpu_seconds());
        Self { processes, cpu_before, began: Instant::now() }
    }

    pub(super) fn end(self, events: u64) -> ConsumptionResult {
        let seconds = self.began.elapsed().as_secs_f64();
        let us_per_event = |index: usize| {
            let (after, before) = (self.processes[index].cpu_seconds(), self.cpu_before[index]);
            after.zip(before).map(|(after, before)| (after - before) * 1e6 / events as f64)
        };
        let (server_us, consumer_us) = (us_per_event(0), us_per_event(1));
        ConsumptionResult { events, seconds, rate: events as f64 / seconds, server_us, consumer_us }
    }
}

/// Reads all events that the server has. If the group does not exist, creates it, starting with the
/// first event.
///
/// # Errors
/// If the connection to the server is lost, nothing is delivered for 30 seconds, or the server has
/// already deleted some of the events.
pub fn consume_all(server: &SluiceServer) -> Result<ConsumptionResult, BenchError> {
    runtime()?.block_on(async {
        let client = Client::connect(&server.url()).await?;
        let bounds = client.stream_bounds().await?;
        let bar = fill::progress_bar(bounds.last, "delivering");
        let timer = ConsumptionTimer::begin(server.process());
        let mut consumer = client.consume(GROUP).start(Start::Beginning).open().await?;
        let mut events = 0;
        while events < bounds.last {
            let received = tokio::time::timeout(DELIVERY_TIMEOUT, consumer.next_batch(BATCH)).await;
            let batch = received.map_err(|_| BenchError::Undelivered(DELIVERY_TIMEOUT))?;
            for message in batch.ok_or_else(consumer_ended)?? {
                expect_delivery(message)?.ack().map_err(sluice_client::ConsumeError::from)?;
                events += 1;
            }
            bar.set_position(events);
        }
        consumer.flush().await?;
        let result = timer.end(events);
        bar.finish_and_clear();
        consumer.close().await?;
        Ok(result)
    })
}

/// Returns the delivery of an event, or an error if the consumer has reported something else.
pub(crate) fn expect_delivery(message: ConsumerMessage) -> Result<Delivery, BenchError> {
    match message {
        ConsumerMessage::Event(delivery) => Ok(delivery),
        other => Err(BenchError::Protocol(format!(
            "the consumer reported something other than an event: {other:?}"
        ))),
    }
}

/// Returns the error for a consumer that has ended although it was not closed.
pub(crate) fn consumer_ended() -> BenchError {
    BenchError::Protocol("the consumer has ended".to_owned())
}
