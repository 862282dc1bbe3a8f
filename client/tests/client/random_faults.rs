//! A randomised test with a server that loses, delays and refuses requests and closes connections.
//! The results of the callers must always agree with the ledger.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use fastrand::Rng;
use sluice_client::{Client, Error, Reserve, ReserveOutcome};
use sluice_protocol::{Answer, FaultCode, FrameKind, ReservationState};
use sluice_testkit::fake::{AT, FakeLedger, FakeServer, ReceivedRequest, ServerAction};
use tokio::task::JoinSet;

/// The number of runs, each with another seed.
const SEEDS: u64 = 3;
/// The number of callers per run, and the number of consecutive calls of each.
const CALLERS: u64 = 40;
const CALLS: u64 = 5;

/// Chooses what the server does with a request. 10 of 16 requests get a fault. In cases 3, 4, 5 and
/// 9, the server executes the request, but the client does not get its outcome.
fn random_action(
    rng: &mut Rng,
    ledger: &mut FakeLedger,
    request: &ReceivedRequest,
) -> ServerAction {
    match rng.u8(..16) {
        0 => ServerAction::Lose,
        1 => ServerAction::Close,
        2 => request.all(Answer::outcome_unknown()),
        3 => {
            ledger.answer(request);
            ServerAction::Lose
        }
        4 => {
            ledger.answer(request);
            ServerAction::Close
        }
        5 => {
            ledger.answer(request);
            if request.kind() == FrameKind::Reserve {
                request.all(Answer::outcome_unknown())
            } else {
                ServerAction::Close
            }
        }
        6 => request.all(Answer::busy(1)),
        7 => request.all(Answer::not_leader(0)),
        8 => ServerAction::Fault(FaultCode::ShuttingDown as u16),
        9 => {
            ledger.answer(request);
            ServerAction::Write(b"this is not a frame, however long one looks at it".to_vec())
        }
        _ => request.reply(&ledger.answer(request)),
    }
}

async fn run(seed: u64, uses_batches: bool) {
    let ledger = Arc::new(Mutex::new(FakeLedger::default()));
    let mut rng = Rng::with_seed(seed);
    let server = FakeServer::start({
        let ledger = Arc::clone(&ledger);
        move |request| random_action(&mut rng, &mut ledger.lock().unwrap(), request)
    })
    .await;
    let client = Client::builder()
        .deadline(Duration::from_millis(60))
        .reply_grace(Duration::from_millis(20))
        .resolve_budget(Duration::from_secs(2))
        .connections(3)
        .connect(&server.url())
        .await
        .unwrap();
    let mut callers = JoinSet::new();
    for user in 1..=CALLERS {
        let client = client.clone();
        callers.spawn(async move {
            let orders: Vec<Reserve> = (0..CALLS).map(|_| Reserve::new(7, user, 1)).collect();
            let mut results = Vec::new();
            if uses_batches {
                results = client.reserve_many(&orders).await;
            } else {
                for order in &orders {
                    results.push(client.reserve_with(*order).await);
                }
            }
            orders.into_iter().zip(results).collect::<Vec<_>>()
        });
    }
    let results: Vec<_> = callers.join_all().await.into_iter().flatten().collect();
    check_results(seed, &ledger.lock().unwrap(), results);
}

/// Checks the results of all callers against the ledger of the server.
fn check_results(
    seed: u64,
    ledger: &FakeLedger,
    results: Vec<(Reserve, Result<ReserveOutcome, Error>)>,
) {
    let mut expected_holds = 0;
    for (order, result) in results {
        let state = ledger.state(order.reservation_id());
        match result {
            Ok(ReserveOutcome::Reserved { id, at, .. }) => {
                assert_eq!(
                    (id, at, state),
                    (order.reservation_id(), AT, ReservationState::Held),
                    "seed {seed}"
                );
                expected_holds += 1;
            }
            Ok(other) => panic!("seed {seed}: unexpected refusal {other:?}"),
            Err(Error::Aborted { id }) => {
                assert_eq!(
                    (id, state),
                    (order.reservation_id(), ReservationState::Tombstone),
                    "seed {seed}"
                );
            }
            Err(Error::Unresolved { id }) => {
                assert_eq!(id, order.reservation_id());
                expected_holds += usize::from(state == ReservationState::Held);
            }
            Err(error) => assert_eq!(
                state,
                ReservationState::None,
                "seed {seed}: {error}, but it was executed"
            ),
        }
    }
    assert_eq!(
        ledger.held(),
        expected_holds,
        "seed {seed}: units are held that no client knows about"
    );
}

#[tokio::test]
async fn results_agree_with_the_ledger() {
    for seed in 1..=SEEDS {
        run(seed, false).await;
    }
}

#[tokio::test]
async fn results_of_batches_agree_with_the_ledger() {
    for seed in 1..=SEEDS {
        run(seed, true).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn results_of_parallel_callers_agree_with_the_ledger() {
    for seed in 1..=SEEDS {
        run(seed + SEEDS, false).await;
    }
}
