//! The workers of a pool, with real servers.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use sluice_audit::InitialTerms;
use sluice_client::pool::{Claim, Pool, PoolError, PoolEvent};
use sluice_client::{Client, ConsumeError, GroupSettings, Start};
use sluice_testkit::command::run_sluice;
use sluice_testkit::harness::{ClusterHarness, random_answers, run, seed};
use sluice_testkit::{TIMEOUT, TestServer, until};

const PRODUCT: InitialTerms =
    InitialTerms { stock: 1_000_000, per_user_limit: 0, hold_ms: 600_000 };

/// No worker acknowledges this event.
const STUCK: u64 = 5;

fn sequences(events: &[PoolEvent]) -> Vec<u64> {
    events.iter().map(|event| event.record.sequence()).collect()
}

async fn read(pool: &Pool, worker: &str, count: usize) -> Result<Vec<u64>, PoolError> {
    let batch = pool.read(worker, count, TIMEOUT).await?;
    batch.receipt.confirm();
    Ok(sequences(&batch.events))
}

/// Reads only new events, and never claims one.
async fn work(pool: Pool, name: String, acked: Rc<RefCell<BTreeSet<u64>>>) {
    loop {
        let mut events = read(&pool, &name, 50).await.expect("the deadline covers a fail-over");
        events.retain(|sequence| *sequence != STUCK);
        pool.ack(&events).await.expect("the deadline covers a fail-over");
        acked.borrow_mut().extend(events);
    }
}

async fn work_while_leaders_are_killed(kills: usize) {
    let mut harness = ClusterHarness::start(seed(), &["--snapshot-every-bytes", "1MiB"]).await;
    let client = harness.client().await.with_deadline(TIMEOUT);
    let (pool, acked) = (client.pool("orders").expect("the name is valid"), Rc::default());
    let settings = GroupSettings { session_timeout_ms: 1000, ..GroupSettings::default() };
    assert!(pool.create(Start::Beginning, &settings).await.is_ok());
    let workers = ["1", "2", "3", "4"].map(|name| {
        tokio::task::spawn_local(work(pool.with_own_connection(), name.into(), Rc::clone(&acked)))
    });
    let load = harness.start_sale(&[PRODUCT]).await;
    for _ in 0..kills {
        let answers = load.callers.wait_for_answers(500 + random_answers(&harness.rng, 3000));
        harness.wait("answers", answers).await;
        let leader = harness.leader().await;
        harness.kill(leader);
        harness.wait("answers of two nodes", load.callers.wait_for_answers(500)).await;
        harness.restart(leader).await;
    }
    let audit_log = harness.wait("all calls to be answered", load.finish()).await;
    let (_, last) = harness.stock_after_short_holds(&client, &audit_log).await;
    let is_complete = || (acked.borrow().len() as u64 >= last - 1).then_some(());
    harness.wait_until("the workers to acknowledge all events", is_complete).await;
    for worker in workers {
        worker.abort();
        assert!(worker.await.is_err_and(|error| error.is_cancelled()));
    }

    (1..=3).for_each(|id| harness.kill(id));
    (1..=2).for_each(|id| harness.start_without_waiting(id));
    harness.restart(3).await;
    assert_eq!(read(&pool, "5", 999).await, Ok(vec![STUCK]));
    assert!(pool.ack(&[STUCK]).await.is_ok());
    assert_eq!(client.group("orders").await.map(|it| it.map(|it| it.cursor)), Ok(Some(last)));
    eprintln!("{last} events, {kills} kills");
}

#[test]
fn workers_get_each_event_while_leaders_are_killed() {
    run(work_while_leaders_are_killed(3));
}

mod thorough {
    #[test]
    #[ignore = "takes long: run `.ci/run thorough`"]
    fn workers_get_each_event_while_many_leaders_are_killed() {
        super::run(super::work_while_leaders_are_killed(20));
    }
}

#[tokio::test]
async fn events_pass_between_workers_and_the_operator_sees_them() {
    let server = TestServer::start();
    let sluice = |line: &str| {
        run_sluice(&format!("{line} --server {}", server.url()).split(' ').collect::<Vec<_>>())
    };
    let client = Client::builder().deadline(TIMEOUT / 2).connect(&server.url()).await.unwrap();
    let pool = client.pool("mails").unwrap();
    assert_eq!(pool.ack(&[1]).await, Err(PoolError::UnknownGroup));
    assert!(sluice("group create mails --pool --max-attempts 3").message().contains("no retries"));
    let created = sluice("group create mails --pool --kind reserved --session-timeout 1h");
    assert_eq!(created.code_and_outcome(), (0, "created"));
    assert_eq!(pool.create(Start::End, &GroupSettings::default()).await, Ok(false));
    let joined = client.consume("mails").open().await;
    assert_eq!(joined.err(), Some(ConsumeError::IsPool { name: "mails".into() }));
    sluice("group create orders");
    let other = client.pool("orders").unwrap();
    for error in [other.seek(0).await.err(), other.ack(&[1]).await.err(), other.info().await.err()]
    {
        assert_eq!(error, Some(PoolError::NotAPool));
    }

    // This read is dropped while it waits at the leader.
    sluice("product put SHOE --stock 9");
    tokio::select! {
        batch = pool.read("gone", 9, Duration::MAX) => panic!("{batch:?}"),
        () = until("the worker", async || pool.info().await.unwrap().workers.len() == 1) => {}
    }
    for (sequence, worker) in [(3, "ann"), (4, "ann"), (5, "7")] {
        sluice(&format!("cart hold cart-{sequence} SHOE --user u{sequence}"));
        assert_eq!(read(&pool, worker, 9).await, Ok(vec![sequence]));
    }
    let own = pool.read_pending("ann", 3, 9).await.unwrap();
    assert_eq!((own.len(), own[0].deliveries, own[0].texts.user()), (1, 2, Some("u4")));
    let (mut aged, mut only_old) = (Claim::default(), Claim::default());
    (aged.idle_ms, only_old.idle_ms_min) = (3_600_000, 3_600_000);
    assert_eq!(sequences(&pool.claim("ann", &[9, 4], &aged).await.unwrap()), [4]);
    let (claimed, next) = pool.claim_from("7", 0, 1, &only_old).await.unwrap();
    assert_eq!((sequences(&claimed), next.unwrap().0), (vec![4], 5));
    let pending = pool.pending(0..=u64::MAX, 9, Some("7"), 0).await.unwrap();
    let pending: Vec<_> = pending.iter().map(|it| (it.sequence, it.deliveries)).collect();
    assert_eq!(pending, [(4, 4), (5, 1)]);

    assert_eq!(pool.ack(&[5, 5, 3, 99]).await, Ok(2));
    let shown = sluice("group show mails").json;
    let numbers = ["cursor", "lag", "pending", "first_pending"].map(|name| shown[name].clone());
    assert_eq!(numbers, [3, 1, 1, 4]);
    assert_eq!(shown["workers"][0]["worker"], "7");
    assert_eq!(pool.remove_worker("7").await, Ok(1));
    assert_eq!(read(&pool, "ann", 9).await, Ok(vec![4]));
    assert_eq!(pool.seek(0).await, Ok(()));
    assert_eq!(read(&pool, "ann", 9).await, Ok(vec![3, 4, 5]));
}
