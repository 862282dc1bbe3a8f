//! Measures how soon an event is delivered after its reservation was requested, under a steady
//! load.
//!
//! The load is an open loop on one thread, and the consumer runs on another. Both use the same
//! clock. The load records when each frame was sent and answered. The consumer records when each
//! event was delivered. After the measurement, the reservation ids show which event belongs to
//! which frame. Deliberately not here: the latency that the client crate adds to a reservation.
//! Other measurements show it.

use std::collections::HashMap;
use std::net::{SocketAddr, TcpStream};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use serde::Serialize;
use sluice_client::{Client, ConsumeError, ReservationId, Start};
use tokio::sync::watch;

use super::args::{GROUP, StreamArgs};
use super::consumer::{BATCH, consumer_ended, expect_delivery};
use super::fill;
use crate::args::ServerBenchArgs;
use crate::driver::{LoadPlan, RequestPacing, drive};
use crate::error::BenchError;
use crate::measure::LatencyPercentiles;
use crate::protocol::sluice::SluiceAdapter;
use crate::protocol::{ProtocolAdapter, ReceivedAnswers, ResponseCounts, SentBurst};
use crate::runtime::runtime;
use crate::server::sluice::SluiceServer;
use crate::workload::Workload;

/// Time before the measurement starts.
const WARM_UP: Duration = Duration::from_secs(1);

/// Maximum time without a delivery after the load has ended.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(30);

/// Result of the measurement.
#[derive(Debug, Serialize)]
pub struct DeliveryDelay {
    /// The planned rate of the load, in reservations a second.
    pub rate: f64,
    /// Number of delivered events.
    pub delivered: u64,
    /// Number of delivered events whose reservation was sent after the warm-up.
    pub measured: u64,
    /// Latency from sending a frame until its answer arrived.
    pub sent_to_answered: LatencyPercentiles,
    /// Latency from sending a frame until the consumer has the event.
    pub sent_to_delivered: LatencyPercentiles,
    /// Latency from the answer until the consumer has the event. 0 if the event arrived before the
    /// answer.
    pub answered_to_delivered: LatencyPercentiles,
    /// p99 of `sent_to_delivered` ÷ p99 of `sent_to_answered`.
    pub p99_ratio: f64,
}

impl StreamArgs {
    pub(super) fn measure_delay(&self) -> Result<DeliveryDelay, BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        let server = SluiceServer::start(&bench.folder, settings)?;
        let adapter = fill::open_drop(server.address())?;
        let clock = Instant::now();
        let delay_consumer = DelayConsumer::start(server.url(), clock)?;
        let mut timing_adapter = TimingAdapter {
            workload: adapter.workload().clone(),
            adapter,
            clock,
            frames: Vec::new(),
        };
        let load = self.load(&mut timing_adapter, server.address());
        let last_sequence = if load.is_ok() { last_sequence(&server)? } else { 0 };
        let deliveries = delay_consumer.finish(last_sequence);
        load?;
        timing_adapter.delivery_delay(&deliveries?, self.rate)
    }

    fn load(
        &self,
        timing_adapter: &mut TimingAdapter,
        address: SocketAddr,
    ) -> Result<(), BenchError> {
        let plan = LoadPlan {
            pacing: RequestPacing::Open { per_second: self.rate },
            connections: 16,
            frame: 64,
            pipeline: 32,
            warm_up: WARM_UP,
            measure: Duration::from_secs_f64(self.seconds),
        };
        drive(timing_adapter, address, &plan, None, &mut |_| {}).map(drop)
    }
}

/// Returns the sequence of the last event on the server.
fn last_sequence(server: &SluiceServer) -> Result<u64, BenchError> {
    let bounds = async { Client::connect(&server.url()).await?.stream_bounds().await };
    Ok(runtime()?.block_on(bounds)?.last)
}

/// When a frame was sent and answered, in nanoseconds of the shared clock.
#[derive(Clone, Copy, Debug)]
struct TimedFrame {
    burst: SentBurst,
    sent_ns: u64,
    answered_ns: Option<u64>,
}

/// Records when frames are sent and answered.
#[derive(Debug)]
struct TimingAdapter {
    workload: Workload,
    adapter: SluiceAdapter,
    clock: Instant,
    /// Sorted by tag, because tags increase.
    frames: Vec<TimedFrame>,
}

impl TimingAdapter {
    /// Finds the frame of each delivered event, and computes the latencies.
    fn delivery_delay(
        &self,
        deliveries: &[TimedDelivery],
        rate: f64,
    ) -> Result<DeliveryDelay, BenchError> {
        let measured_from_ns =
            self.frames.first().map_or(0, |frame| frame.sent_ns) + WARM_UP.as_nanos() as u64;
        let mut frames = HashMap::new();
        for frame in self.frames.iter().filter(|frame| frame.sent_ns >= measured_from_ns) {
            let numbers = frame.burst.tag..frame.burst.tag + u64::from(frame.burst.items);
            frames.extend(numbers.map(|number| (self.workload.cart(number).id, frame)));
        }
        let histogram = || Histogram::<u64>::new(3).expect("3 significant digits are allowed");
        let [mut to_answer, mut to_delivery, mut after_answer] =
            [histogram(), histogram(), histogram()];
        for TimedDelivery { id, delivered_ns } in deliveries {
            let Some(frame) = frames.get(id) else { continue };
            let Some(answered_ns) = frame.answered_ns else { continue };
            let record = |times: &mut Histogram<u64>, ns| {
                times.record(ns).expect("the histogram resizes itself");
            };
            record(&mut to_answer, answered_ns - frame.sent_ns);
            record(&mut to_delivery, delivered_ns - frame.sent_ns);
            record(&mut after_answer, delivered_ns.saturating_sub(answered_ns));
        }
        if to_delivery.is_empty() {
            return Err(BenchError::Protocol("no event of a reservation was delivered".to_owned()));
        }
        let [sent_to_answered, sent_to_delivered, answered_to_delivered] =
            [&to_answer, &to_delivery, &after_answer].map(LatencyPercentiles::of);
        Ok(DeliveryDelay {
            rate,
            delivered: deliveries.len() as u64,
            measured: to_delivery.len(),
            p99_ratio: sent_to_delivered.p99_us / sent_to_answered.p99_us,
            sent_to_answered,
            sent_to_delivered,
            answered_to_delivered,
        })
    }
}

fn now_ns(clock: Instant) -> u64 {
    clock.elapsed().as_nanos() as u64
}

impl ProtocolAdapter for TimingAdapter {
    fn handshake(&mut self, stream: &mut TcpStream) -> Result<(), BenchError> {
        self.adapter.handshake(stream)
    }

    fn write_burst(&mut self, items: u32, out: &mut Vec<u8>) -> SentBurst {
        let burst = self.adapter.write_burst(items, out);
        self.frames.push(TimedFrame { burst, sent_ns: now_ns(self.clock), answered_ns: None });
        burst
    }

    fn read_replies(
        &mut self,
        bytes: &[u8],
        answers: &mut Vec<ReceivedAnswers>,
    ) -> Result<usize, BenchError> {
        let previous_len = answers.len();
        let consumed_bytes = self.adapter.read_replies(bytes, answers)?;
        let answered_ns = now_ns(self.clock);
        for tag in answers[previous_len..].iter().filter_map(|answer| answer.tag) {
            if let Ok(index) = self.frames.binary_search_by_key(&tag, |frame| frame.burst.tag) {
                self.frames[index].answered_ns = Some(answered_ns);
            }
        }
        Ok(consumed_bytes)
    }

    fn response_counts(&self) -> ResponseCounts {
        self.adapter.response_counts()
    }
}

/// An event that the consumer has received.
#[derive(Clone, Copy, Debug)]
struct TimedDelivery {
    id: ReservationId,
    delivered_ns: u64,
}

/// A consumer on a separate thread.
#[derive(Debug)]
struct DelayConsumer {
    /// Sends the sequence of the last event when the load has ended.
    last_sequence: watch::Sender<Option<u64>>,
    thread: JoinHandle<Result<Vec<TimedDelivery>, BenchError>>,
}

impl DelayConsumer {
    /// Starts the consumer and waits until it has joined its group.
    fn start(url: String, clock: Instant) -> Result<Self, BenchError> {
        let (last_sequence, receiver) = watch::channel(None);
        let (joined, has_joined) = std::sync::mpsc::channel();
        let thread = std::thread::spawn(move || {
            runtime()?.block_on(record_deliveries(&url, clock, receiver, joined))
        });
        // The sender is dropped without a message if the consumer failed. The result of the thread
        // contains the error.
        if has_joined.recv().is_err() {
            thread.join().expect("the consumer's thread does not panic")?;
            return Err(consumer_ended());
        }
        Ok(Self { last_sequence, thread })
    }

    /// Waits until the consumer has received all events up to `last_sequence`, and returns the
    /// deliveries.
    fn finish(self, last_sequence: u64) -> Result<Vec<TimedDelivery>, BenchError> {
        self.last_sequence.send_replace(Some(last_sequence));
        self.thread.join().expect("the consumer's thread does not panic")
    }
}

/// Consumes all events and records when each was delivered. Reports through `joined` that it has
/// joined its group. Ends after the event whose sequence it receives through `last_sequence`.
async fn record_deliveries(
    url: &str,
    clock: Instant,
    mut last_sequence: watch::Receiver<Option<u64>>,
    joined: std::sync::mpsc::Sender<()>,
) -> Result<Vec<TimedDelivery>, BenchError> {
    let client = Client::connect(url).await?;
    let mut consumer = client.consume(GROUP).start(Start::Beginning).open().await?;
    // Sending fails only if the starting thread no longer waits.
    let _ = joined.send(());
    let mut deliveries = Vec::new();
    loop {
        let last = *last_sequence.borrow_and_update();
        if last.is_some_and(|last| deliveries.len() as u64 >= last) {
            consumer.close().await?;
            return Ok(deliveries);
        }
        let batch = tokio::select! {
            batch = consumer.next_batch(BATCH) => batch,
            _ = last_sequence.changed() => continue,
            () = tokio::time::sleep(DELIVERY_TIMEOUT), if last.is_some() => {
                return Err(BenchError::Undelivered(DELIVERY_TIMEOUT));
            }
        };
        let batch = batch.ok_or_else(consumer_ended)??;
        let delivered_ns = now_ns(clock);
        for message in batch {
            let delivery = expect_delivery(message)?;
            deliveries.push(TimedDelivery { id: delivery.event().id, delivered_ns });
            delivery.ack().map_err(ConsumeError::from)?;
        }
    }
}
