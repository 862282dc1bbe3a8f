//! Tests of how calls are packed into frames, of the limits of frames, and of cancelled calls.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use sluice_client::{
    CartOutcome, Client, Count, Error, Product, StockChangeOutcome, new_reservation_id,
};
use sluice_protocol::operation::Operation;
use sluice_protocol::request::{ListProductsItem, parse_items};
use sluice_protocol::response::{ProductReply, ProductView, ReservationReply, ReservationView};
use sluice_protocol::stock::CountItem;
use sluice_protocol::{Answer, ProductId, ReservationState, Status};
use sluice_testkit::fake::{
    AT, FakeLedger, FakeServer, ReceivedRequest, ServerAction, WelcomeSettings,
};
use tokio::task::JoinSet;

use crate::buying::{held, hold};
use crate::deadlines::{LONG, long_deadlines};

/// Accepts every hold and returns the user id as the sequence.
fn user_as_sequence(request: &ReceivedRequest) -> ServerAction {
    let answers: Vec<Answer> =
        request.holds().iter().map(|item| held(item.reserve.user().0)).collect();
    request.reply(&answers)
}

/// Starts calls for users 1 to `calls` at once, and checks that each receives its own answer.
async fn run_callers(client: &Client, calls: u64) {
    let mut callers = JoinSet::new();
    for user in 1..=calls {
        let client = client.clone();
        callers.spawn(async move { (user, hold(&client, user).await) });
    }
    while let Some(call) = callers.join_next().await {
        let (user, outcome) = call.unwrap();
        match outcome {
            Ok(CartOutcome::Reserved { sequence, repeated: false, .. }) => {
                assert_eq!(sequence, user);
            }
            other => panic!("user {user}: {other:?}"),
        }
    }
}

/// Returns the number of items in each frame that the server has received.
fn frame_sizes(server: &FakeServer) -> Vec<u16> {
    server.seen().iter().map(|request| request.header.count).collect()
}

#[tokio::test]
async fn a_thousand_concurrent_calls_are_sent_in_few_frames() {
    let server = FakeServer::start(user_as_sequence).await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    run_callers(&client, 1_000).await;
    let frame_sizes = frame_sizes(&server);
    assert_eq!(frame_sizes.iter().map(|count| u64::from(*count)).sum::<u64>(), 1_000);
    assert!(frame_sizes.len() <= 4, "{frame_sizes:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn calls_of_parallel_threads_are_sent_in_few_frames() {
    let server = FakeServer::start(user_as_sequence).await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    run_callers(&client, 5_000).await;
    let frame_sizes = frame_sizes(&server);
    assert_eq!(frame_sizes.iter().map(|count| u64::from(*count)).sum::<u64>(), 5_000);
    assert!(frame_sizes.len() <= 2_500, "{} frames for 5000 calls", frame_sizes.len());
}

#[tokio::test]
async fn frames_keep_to_the_limits_of_the_server() {
    let settings =
        WelcomeSettings { items_max: 10, frames_in_flight_max: 2, ..WelcomeSettings::default() };
    // The first frame is answered only after the second has arrived. So two frames are in flight,
    // and never three.
    let mut first: Option<ReceivedRequest> = None;
    let server =
        FakeServer::start_with(settings, "127.0.0.1:0", move |request| match first.take() {
            None => {
                first = Some(request.clone());
                ServerAction::Lose
            }
            Some(first) => {
                ServerAction::Sequence(vec![user_as_sequence(request), user_as_sequence(&first)])
            }
        })
        .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    run_callers(&client, 200).await;
    assert_eq!(frame_sizes(&server), [10; 20]);
}

#[tokio::test]
async fn replies_in_reverse_order_reach_their_callers() {
    let settings = WelcomeSettings { items_max: 1, ..WelcomeSettings::default() };
    let mut withheld = Vec::new();
    let server = FakeServer::start_with(settings, "127.0.0.1:0", move |request| {
        withheld.push(user_as_sequence(request));
        if withheld.len() < 50 {
            return ServerAction::Lose;
        }
        withheld.reverse();
        ServerAction::Sequence(std::mem::take(&mut withheld))
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    run_callers(&client, 100).await;
}

#[tokio::test]
async fn callers_wait_while_the_queue_is_full() {
    let settings =
        WelcomeSettings { items_max: 64, frames_in_flight_max: 1, ..WelcomeSettings::default() };
    let server = FakeServer::start_with(settings, "127.0.0.1:0", user_as_sequence).await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    run_callers(&client, 20_000).await;
    assert!(frame_sizes(&server).iter().all(|count| *count <= 64));
}

#[tokio::test]
async fn calls_are_distributed_over_all_connections() {
    let server = FakeServer::start(user_as_sequence).await;
    let client = long_deadlines().connections(4).connect(&server.url()).await.unwrap();
    for user in 1..=8 {
        let outcome = hold(&client, user).await.unwrap();
        assert!(outcome.is_reserved());
    }
    let mut frames_per_connection = [0; 4];
    server.seen().iter().for_each(|request| frames_per_connection[request.connection] += 1);
    assert_eq!(frames_per_connection, [2; 4]);
}

#[tokio::test]
async fn a_call_dropped_in_the_queue_is_never_sent() {
    let settings = WelcomeSettings { frames_in_flight_max: 1, ..WelcomeSettings::default() };
    let server = FakeServer::start_with(settings, "127.0.0.1:0", |_| ServerAction::Lose).await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    // The only frame that may be in flight is never answered, so all further calls remain in the
    // queue.
    let stuck = tokio::spawn({
        let client = client.clone();
        async move { hold(&client, 1).await }
    });
    while server.seen().is_empty() {
        tokio::task::yield_now().await;
    }
    let queued = tokio::spawn({
        let client = client.clone();
        async move { hold(&client, 2).await }
    });
    tokio::task::yield_now().await;
    queued.abort();
    let error = hold(&client.with_deadline(Duration::from_millis(50)), 3).await.unwrap_err();
    assert_eq!(error, Error::NotSent, "the client knows that the request was never sent");
    stuck.abort();
    assert_eq!(server.seen().len(), 1);
}

#[tokio::test]
async fn a_call_dropped_in_flight_does_not_affect_other_calls_of_its_frame() {
    let withheld: Arc<Mutex<Vec<ReceivedRequest>>> = Arc::default();
    let server = FakeServer::start({
        let withheld = Arc::clone(&withheld);
        move |request| {
            let mut withheld = withheld.lock().unwrap();
            withheld.push(request.clone());
            if withheld.len() == 1 {
                ServerAction::Lose
            } else {
                ServerAction::Sequence(withheld.iter().map(user_as_sequence).collect())
            }
        }
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let spawn = |user: u64| {
        let client = client.clone();
        tokio::spawn(async move { hold(&client, user).await })
    };
    let (dropped, neighbour) = (spawn(1), spawn(2));
    while withheld.lock().unwrap().is_empty() {
        tokio::task::yield_now().await;
    }
    dropped.abort();
    assert!(dropped.await.unwrap_err().is_cancelled());
    let last = spawn(3).await.unwrap().unwrap();
    assert!(matches!(last, CartOutcome::Reserved { sequence: 3, .. }));
    assert!(matches!(neighbour.await.unwrap(), Ok(CartOutcome::Reserved { sequence: 2, .. })));
}

/// A count for each of the products from 1 to `last`.
fn counts(last: u64) -> Vec<Count> {
    (1..=last).map(|product| Count::new(product, 1)).collect()
}

fn products_of(request: &ReceivedRequest) -> impl Iterator<Item = u64> {
    parse_items::<CountItem>(&request.body).unwrap().iter().map(|item| item.product().0)
}

/// Accepts every count and returns its product as the sequence.
fn product_as_sequence(request: &ReceivedRequest) -> ServerAction {
    request.reply(&Vec::from_iter(products_of(request).map(|it| Answer::done(AT, it))))
}

#[tokio::test]
async fn a_batch_is_sent_in_full_frames() {
    let server = FakeServer::start(product_as_sequence).await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let counts = counts(2_500);
    let outcomes = client.set_counts(&counts).await;
    assert_eq!(frame_sizes(&server), [1024, 1024, 452]);
    for ((outcome, count), sequence) in outcomes.into_iter().zip(&counts).zip(1..) {
        let id = count.count_id();
        assert_eq!(outcome, Ok(StockChangeOutcome::Done { id, sequence, repeated: false, at: AT }));
    }
    assert!(client.set_counts(&[]).await.is_empty());
}

#[tokio::test]
async fn only_undecided_items_of_a_batch_are_sent_again() {
    let mut is_first = true;
    let server = FakeServer::start(move |request| {
        let answer = |product| match product % 3 {
            0 if is_first => Answer::busy(0),
            1 => Answer::status_only(AT, Status::Sealed),
            _ => Answer::done(AT, product),
        };
        let answers = Vec::from_iter(products_of(request).map(answer));
        is_first = false;
        request.reply(&answers)
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let outcomes = client.set_counts(&counts(300)).await;
    assert_eq!(frame_sizes(&server), [300, 100]);
    assert!(products_of(&server.seen()[1]).all(|product| product % 3 == 0));
    for (outcome, product) in outcomes.into_iter().zip(1..) {
        assert_eq!(outcome.unwrap().is_done(), product % 3 != 1, "{product}");
    }
}

#[tokio::test]
async fn a_batch_keeps_to_the_limits_of_the_server() {
    let few_items = WelcomeSettings { items_max: 499, ..WelcomeSettings::default() };
    // This is one byte too few for 500 items.
    let body_max = 500 * size_of::<CountItem>() as u32 - 1;
    let few_bytes = WelcomeSettings { body_max, ..WelcomeSettings::default() };
    for settings in [few_items, few_bytes] {
        let server = FakeServer::start_with(settings, "127.0.0.1:0", product_as_sequence).await;
        let client = long_deadlines().connect(&server.url()).await.unwrap();
        let outcomes = client.set_counts(&counts(1_000)).await;
        assert!(outcomes.iter().all(|outcome| outcome.as_ref().unwrap().is_done()));
        assert_eq!(frame_sizes(&server), [499, 499, 2]);
    }
}

#[tokio::test]
async fn cancels_are_sent_in_one_frame() {
    let server = FakeServer::start(|request| request.all(Answer::cancelled(AT, 1))).await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let ids: Vec<_> = (0..20).map(|_| new_reservation_id()).collect();
    let outcomes = client.cancel_many(&ids, 4).await;
    assert_eq!(outcomes.len(), ids.len());
    assert!(outcomes.iter().all(|outcome| outcome.as_ref().unwrap().is_released()));
    assert_eq!(frame_sizes(&server), [20]);
    let last = server.seen()[0].ids()[19];
    assert_eq!((last.id(), last.reason()), (ids[19], 4));
}

#[tokio::test]
async fn items_with_unknown_outcomes_are_repeated_together() {
    let mut ledger = FakeLedger::default();
    let mut frames = 0;
    let server = FakeServer::start(move |request| {
        frames += 1;
        // The server drops the first frame, and executes the second.
        let answers = if frames == 1 { Vec::new() } else { ledger.answer(request) };
        if frames <= 2 { request.all(Answer::outcome_unknown()) } else { request.reply(&answers) }
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    for (nth, outcome) in client.set_counts(&counts(2_000)).await.into_iter().enumerate() {
        let Ok(StockChangeOutcome::Done { repeated, .. }) = outcome else { panic!("{outcome:?}") };
        assert_eq!(repeated, nth >= 1024);
    }
    assert_eq!(frame_sizes(&server), [1024, 976, 1024, 976]);
}

fn product(id: u64) -> ProductView {
    ProductView {
        product: ProductId(id),
        stock: 10,
        free: 5,
        held: 3,
        sold: 2,
        terms: sluice_client::ProductTerms {
            opens_ms: 0,
            closes_ms: 0,
            per_user_limit: 1,
            hold_ms: 9,
            unlimited: false,
        },
        sealed: true,
        retired: false,
        earliest_return_ms: 77,
    }
}

#[tokio::test]
async fn all_pages_of_products_are_read() {
    // Products 3, 6, 9, … 30, and the highest possible id. A page has at most four of them, even if
    // more are requested.
    let ids: Vec<u64> = (1..=10).map(|nth| nth * 3).chain([u64::MAX]).collect();
    let served = ids.clone();
    let server = FakeServer::start(move |request| {
        let list: &ListProductsItem = &parse_items(&request.body).unwrap()[0];
        let page = served.iter().filter(|id| **id >= list.first_id().0).take(4);
        let reply =
            |id: &u64| ProductReply { answer: Answer::done(AT, 0), record: product(*id).into() };
        let replies: Vec<ProductReply> = page.map(reply).collect();
        request.reply(&replies)
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let products = client.products().all().await.unwrap();
    assert_eq!(products.iter().map(|product| product.id.0).collect::<Vec<_>>(), ids);
    assert!(matches!(
        client.list_products(0, 0).await,
        Err(Error::InvalidSetting { setting: "limit", .. })
    ));
}

#[tokio::test]
async fn reads_return_the_record_of_the_server_or_none() {
    let id = new_reservation_id();
    let view = ReservationView { id, quantity: 2, deadline_ms: 5, ..ReservationView::default() };
    let server = FakeServer::start(move |request| match request.kind() {
        Operation::QueryProduct => request
            .reply(&[ProductReply { answer: Answer::done(AT, 0), record: product(7).into() }]),
        _ if request.ids()[0].id() == id => request.reply(&[ReservationReply {
            answer: Answer::reservation_found(AT, ReservationState::Held),
            record: view.into(),
        }]),
        _ => {
            let answer = Answer::status_only(AT, Status::UnknownReservation);
            request.reply(&[ReservationReply { answer, record: ReservationView::default().into() }])
        }
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let Product { stock, free, held, sold, sealed, at, .. } =
        client.product(7).await.unwrap().unwrap();
    assert_eq!((stock, free, held, sold, sealed, at), (10, 5, 3, 2, true, AT));
    let found = client.reservation(id).await.unwrap().unwrap();
    assert_eq!((found.state, found.quantity, found.deadline_ms), (ReservationState::Held, 2, 5));
    assert_eq!(client.reservation(new_reservation_id()).await, Ok(None));
    assert!(client.ping().await.unwrap() < LONG);
}
