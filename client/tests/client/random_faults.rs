//! A randomised test with a server that loses, delays and refuses requests and closes connections.
//! The results of the callers must always agree with the ledger.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use fastrand::Rng;
use sluice_client::{Client, Count, Error, ReservationId};
use sluice_protocol::{Answer, FaultCode};
use sluice_testkit::fake::{FakeLedger, FakeServer, ReceivedRequest, ServerAction};
use tokio::task::JoinSet;

use crate::buying::cart;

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
            request.all(Answer::outcome_unknown())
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
        .connections(3)
        .connect(&server.url())
        .await
        .unwrap();
    let mut callers = JoinSet::new();
    for caller in 0..CALLERS {
        match uses_batches {
            true => callers.spawn(send_counts(client.clone())),
            false => callers.spawn(hold_carts(client.clone(), caller)),
        };
    }
    let results = callers.join_all().await;
    let ledger = ledger.lock().unwrap();
    for (id, result) in results.into_iter().flatten() {
        match result {
            Ok(has_succeeded) => assert!(has_succeeded && ledger.has_executed(id), "seed {seed}"),
            Err(Error::Unanswered) if !uses_batches => {}
            Err(Error::Unresolved { id: named }) => assert_eq!(named, id, "seed {seed}"),
            Err(error) => assert!(!ledger.has_executed(id), "seed {seed}: {error}, but it was"),
        }
    }
}

/// The id of each request, and whether its call has succeeded.
type CallResults = Vec<(ReservationId, Result<bool, Error>)>;

async fn hold_carts(client: Client, caller: u64) -> CallResults {
    let mut results = Vec::new();
    for cart in (0..CALLS).map(|nth| cart(caller * CALLS + nth)) {
        let result = client.hold_cart(&cart).await;
        results.push((cart.first_id(), result.map(|it| it.is_reserved())));
    }
    results
}

async fn send_counts(client: Client) -> CallResults {
    let counts: Vec<_> = (1..=CALLS).map(|product| Count::new(product, 1)).collect();
    let results = client.set_counts(&counts).await.into_iter();
    let ids = counts.iter().map(Count::count_id);
    ids.zip(results.map(|result| result.map(|it| it.is_done()))).collect()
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
