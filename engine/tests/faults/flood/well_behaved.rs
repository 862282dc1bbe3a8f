//! Well-behaved clients. They buy units that are available, and each answer must be correct
//! even while other connections misbehave.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{JoinHandle, sleep, spawn};
use std::time::{Duration, Instant};

use sluice_protocol::Status;
use sluice_testkit::raw_client::{RawClient, TIMEOUT, hold_frame, hold_item, settle_frame};

use super::PRODUCT;

/// Clients that send one request at a time, as an application without our client crate would.
const SINGLE_CLIENTS: u64 = 4;
/// Clients that send frames of [`BATCH`] requests, with two frames in flight.
const BATCH_CLIENTS: u64 = 2;
const BATCH: u64 = 64;
/// One in `PAY_EVERY` holds is paid.
const PAY_EVERY: u64 = 8;

/// Interval between two checks of the shared counter.
const POLL: Duration = Duration::from_millis(1);

/// The running clients.
pub(crate) struct GoodClients {
    stop: Arc<AtomicBool>,
    answered: Arc<AtomicU64>,
    threads: Vec<JoinHandle<BoughtUnits>>,
}

/// The units that the clients have bought.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct BoughtUnits {
    pub held: u64,
    pub sold: u64,
}

impl GoodClients {
    /// Connects all clients and starts them. Call this before any other connection is opened.
    pub(crate) fn start(address: SocketAddr) -> Self {
        let (stop, answered) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
        // Each client buys as a different user.
        let threads = (1..=SINGLE_CLIENTS + BATCH_CLIENTS).map(|user| {
            let (raw, stop, answered) =
                (RawClient::with_handshake(address), Arc::clone(&stop), Arc::clone(&answered));
            spawn(move || match user {
                1..=SINGLE_CLIENTS => run_single_client(raw, user, &stop, &answered),
                _ => run_batch_client(raw, user, &stop, &answered),
            })
        });
        Self { threads: threads.collect(), stop, answered }
    }

    /// Waits until the clients have received `more` answers.
    pub(crate) fn wait_for_answers(&self, more: u64) {
        let (target, start) = (self.answered.load(Ordering::Relaxed) + more, Instant::now());
        while self.answered.load(Ordering::Relaxed) < target {
            assert!(
                !self.threads.iter().any(JoinHandle::is_finished),
                "a well-behaved client has ended early"
            );
            assert!(start.elapsed() < TIMEOUT, "the well-behaved clients receive no answers");
            sleep(POLL);
        }
    }

    /// Number of answers so far.
    pub(crate) fn answered(&self) -> u64 {
        self.answered.load(Ordering::Relaxed)
    }

    /// Stops the clients and returns what they have bought. Panics if a client received a wrong
    /// answer.
    pub(crate) fn finish(self) -> BoughtUnits {
        self.stop.store(true, Ordering::Relaxed);
        let mut sum = BoughtUnits::default();
        for thread in self.threads {
            let bought = thread.join().expect("a well-behaved client was affected");
            sum.held += bought.held;
            sum.sold += bought.sold;
        }
        sum
    }
}

fn run_single_client(
    mut raw: RawClient,
    user: u64,
    stop: &AtomicBool,
    answered: &AtomicU64,
) -> BoughtUnits {
    let mut bought = BoughtUnits::default();
    for nth in 1_u64.. {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        let hold = [hold_item(u128::from(user) << 64 | u128::from(nth), PRODUCT, user, 1)];
        raw.send(&hold_frame(6, &hold));
        let answer = raw.receive_answers().1[0];
        assert_eq!(answer.status(), Some(Status::Reserved), "{user}: request {nth}");
        bought.held += 1;
        if nth.is_multiple_of(PAY_EVERY) {
            raw.send(&settle_frame(7, &[hold[0].reference_in(&answer).unwrap()]));
            assert_eq!(
                raw.receive_answers().1[0].status(),
                Some(Status::Confirmed),
                "{user}: payment {nth}"
            );
            bought = BoughtUnits { held: bought.held - 1, sold: bought.sold + 1 };
        }
        answered.fetch_add(1, Ordering::Relaxed);
    }
    bought
}

fn run_batch_client(
    mut raw: RawClient,
    user: u64,
    stop: &AtomicBool,
    answered: &AtomicU64,
) -> BoughtUnits {
    let mut bought = BoughtUnits::default();
    let batch = |nth: u64| {
        let id = |line| u128::from(user) << 64 | u128::from(nth * BATCH + line);
        let items: Vec<_> = (0..BATCH).map(|line| hold_item(id(line), PRODUCT, user, 1)).collect();
        hold_frame(nth, &items)
    };
    raw.send(&batch(1));
    for nth in 2.. {
        let last = stop.load(Ordering::Relaxed);
        if !last {
            raw.send(&batch(nth));
        }
        let answers = raw.receive_answers().1;
        let statuses: Vec<_> = answers.iter().map(|answer| answer.status()).collect();
        assert!(
            statuses.iter().all(|status| *status == Some(Status::Reserved)),
            "{user}: batch {nth}: {statuses:?}"
        );
        bought.held += answers.len() as u64;
        answered.fetch_add(answers.len() as u64, Ordering::Relaxed);
        if last {
            break;
        }
    }
    bought
}
