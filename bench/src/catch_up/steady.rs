//! Puts a steady load on a node while another measurement runs, and measures what the buyers
//! experience. The load has its own thread.
//!
//! The load consists of consecutive windows of one second, because the load generator
//! ([`crate::driver`]) must know the duration of a load in advance. The longest time without an
//! accepted reservation covers all windows, and also the gaps between them. After a window without
//! any outcome, the load moves to the new leader, as the clients of a shop do. Deliberately not
//! here: the measurement that runs at the same time.

use std::net::TcpStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use serde::Serialize;

use crate::driver::{LoadPlan, RequestPacing, drive};
use crate::error::BenchError;
use crate::measure::LatencyPercentiles;
use crate::protocol::sluice::SluiceAdapter;
use crate::protocol::{ProtocolAdapter, ReceivedAnswers, ResponseCounts, SentBurst};
use crate::server::cluster::{LeaderFinder, SluiceCluster};

/// Duration of one window.
const WINDOW: Duration = Duration::from_secs(1);

/// Maximum number of windows. The load ends after ten minutes even if it is not stopped.
const WINDOWS_MAX: usize = 600;

/// What buyers experienced while the load ran.
#[derive(Clone, Debug, Serialize)]
pub struct BuyerStats {
    /// How long the load ran.
    pub seconds: f64,
    /// Outcomes a second.
    pub rate: f64,
    /// Latency, from the time at which a request was due until it was answered.
    pub latency: LatencyPercentiles,
    /// The longest time without an accepted reservation, in milliseconds. The time after the last
    /// accepted reservation does not count.
    pub longest_gap_ms: f64,
    /// Requests that were answered with `Busy`.
    pub busy: u64,
    /// Requests with another answer that is not an outcome, for example from a node that is no
    /// longer the leader.
    pub other: u64,
    /// Requests that were not sent because no connection had capacity, and requests without an
    /// answer.
    pub lost: u64,
}

/// A running load. Call [`start`](Self::start), do the work to be measured, then call
/// [`finish`](Self::finish).
#[derive(Debug)]
pub struct SteadyLoad {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<Result<(BuyerStats, SluiceAdapter), BenchError>>,
}

impl SteadyLoad {
    /// Starts the load on the leader of a cluster.
    pub fn start(cluster: &SluiceCluster, adapter: SluiceAdapter, rate: f64) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let (should_stop, leader) = (Arc::clone(&stop), cluster.leader_finder());
        Self { stop, thread: std::thread::spawn(move || run(&leader, adapter, rate, &should_stop)) }
    }

    /// Stops the load after the next window with an outcome. Returns what its buyers experienced,
    /// and the adapter, so that another load can continue with the next requests.
    ///
    /// # Errors
    /// If the connection to the node was lost.
    ///
    /// # Panics
    /// If the thread of the load panicked.
    pub fn finish(self) -> Result<(BuyerStats, SluiceAdapter), BenchError> {
        self.stop.store(true, Ordering::Relaxed);
        self.thread.join().expect("the thread of the load does not panic")
    }
}

fn run(
    leader: &LeaderFinder,
    adapter: SluiceAdapter,
    rate: f64,
    stop: &AtomicBool,
) -> Result<(BuyerStats, SluiceAdapter), BenchError> {
    let plan = LoadPlan {
        pacing: RequestPacing::Open { per_second: rate },
        connections: 8,
        frame: 1024,
        pipeline: 32,
        warm_up: Duration::ZERO,
        measure: WINDOW,
    };
    let mut recorder =
        GapRecorder { adapter, last_accepted: Instant::now(), longest_gap: Duration::ZERO };
    let mut latency = Histogram::<u64>::new(3).expect("3 significant digits are allowed");
    let (mut seconds, mut outcomes, mut busy, mut other, mut lost) = (0.0, 0, 0, 0, 0);
    let mut address = leader.wait()?;
    for _ in 0..WINDOWS_MAX {
        let measured = drive(&mut recorder, address, &plan, None, &mut |_| {})?;
        latency.add(&measured.histogram).expect("the histogram resizes itself");
        seconds += measured.seconds;
        outcomes += measured.answers.outcomes();
        busy += measured.answers.busy;
        other += measured.answers.other;
        lost += measured.unsent + measured.unanswered;
        if measured.answers.outcomes() == 0 {
            address = leader.wait()?;
        } else if stop.load(Ordering::Relaxed) {
            break;
        }
    }
    let stats = BuyerStats {
        seconds,
        rate: outcomes as f64 / seconds,
        latency: LatencyPercentiles::of(&latency),
        longest_gap_ms: recorder.longest_gap.as_secs_f64() * 1e3,
        busy,
        other,
        lost,
    };
    Ok((stats, recorder.adapter))
}

/// Records the longest time without an accepted reservation.
#[derive(Debug)]
struct GapRecorder {
    adapter: SluiceAdapter,
    last_accepted: Instant,
    longest_gap: Duration,
}

impl ProtocolAdapter for GapRecorder {
    fn handshake(&mut self, stream: &mut TcpStream) -> Result<(), BenchError> {
        self.adapter.handshake(stream)
    }

    fn write_burst(&mut self, items: u32, out: &mut Vec<u8>) -> SentBurst {
        self.adapter.write_burst(items, out)
    }

    fn read_replies(
        &mut self,
        bytes: &[u8],
        answers: &mut Vec<ReceivedAnswers>,
    ) -> Result<usize, BenchError> {
        let before = self.adapter.response_counts().accepted;
        let consumed = self.adapter.read_replies(bytes, answers)?;
        if self.adapter.response_counts().accepted > before {
            let now = Instant::now();
            self.longest_gap = self.longest_gap.max(now.duration_since(self.last_accepted));
            self.last_accepted = now;
        }
        Ok(consumed)
    }

    fn response_counts(&self) -> ResponseCounts {
        self.adapter.response_counts()
    }
}
