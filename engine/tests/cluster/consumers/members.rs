//! Tests members of one group that join, leave and crash during a sale. Also tests that buyers get
//! the answer `Queueing` while a group lags by its `admission_lag_max`.
//!
//! Each member has its own thread and runtime, so that it can end as a crashed process does: at
//! once and without a message. Each run uses a new seed. SLUICE_TEST_SEED repeats a run, as far as
//! the timing of the machine allows.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};

use sluice_audit::InitialTerms;
use sluice_client::{CartOutcome, Client, ConsumerMessage, GroupSettings, ProductId};
use sluice_testkit::buying::new_cart;
use sluice_testkit::harness::consumer::{RecordingConsumer, last_sequence};
use sluice_testkit::harness::{ServerHarness, TIMEOUT, run, seed};
use tokio::sync::oneshot;

/// How often a member joins, leaves or crashes.
const CHANGES: u64 = 14;

/// Maximum number of members at the same time.
const MEMBERS_MAX: usize = 3;

/// Maximum number of answers between two changes.
const ANSWERS_MAX: u64 = 4_000;

/// Number of products. There are enough for every member to get some.
const PRODUCTS: usize = 24;

/// Session timeout of a crashed member. It is short, so that the other members continue soon.
const SESSION_MS: u32 = 1_000;

/// Lag in events at which the server answers `Queueing` to new holds.
const LAG_MAX: u64 = 200;

/// A delivery: the member, the event, and whether the member could acknowledge it.
#[derive(Clone, Copy, Debug)]
struct MemberDelivery {
    member: usize,
    product: ProductId,
    sequence: u64,
    is_acknowledged: bool,
}

/// The deliveries of all members, in one order.
type DeliveryLog = Arc<Mutex<Vec<MemberDelivery>>>;

/// How a member ends.
#[derive(Clone, Copy, Debug)]
enum MemberEnding {
    Leave,
    Crash,
}

struct ScriptedMember {
    end: oneshot::Sender<MemberEnding>,
    thread: JoinHandle<()>,
}

impl ScriptedMember {
    fn start(number: usize, url: String, deliveries: DeliveryLog) -> Self {
        let (end, ended) = oneshot::channel();
        let thread = thread::spawn(move || {
            let runtime =
                tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            runtime.block_on(consume_until_ended(number, &url, &deliveries, ended));
            // This aborts all tasks of a member that has not left the group.
            runtime.shutdown_background();
        });
        Self { end, thread }
    }

    fn end(self, ending: MemberEnding) {
        self.end.send(ending).unwrap();
        self.thread.join().unwrap();
    }
}

async fn consume_until_ended(
    member: usize,
    url: &str,
    deliveries: &DeliveryLog,
    mut ended: oneshot::Receiver<MemberEnding>,
) {
    let client = Client::builder().deadline(TIMEOUT).connect(url).await.unwrap();
    let settings = GroupSettings { session_timeout_ms: SESSION_MS, ..GroupSettings::default() };
    let mut consumer = client.consume("orders").settings(settings).open().await.unwrap();
    loop {
        let next = tokio::select! {
            next = consumer.next() => next.unwrap(),
            ending = &mut ended => {
                if let MemberEnding::Leave = ending.unwrap() {
                    // Events that the member could not acknowledge are delivered to another one.
                    let _ = consumer.close().await;
                }
                return;
            }
        };
        match next {
            Ok(ConsumerMessage::Event(delivery)) => {
                let event = *delivery.event();
                // The lock is held during the acknowledgement, so that the order in the log is the
                // real order.
                let mut deliveries = deliveries.lock().unwrap();
                let is_acknowledged = delivery.ack().is_ok();
                deliveries.push(MemberDelivery {
                    member,
                    product: event.product,
                    sequence: event.sequence,
                    is_acknowledged,
                });
            }
            Ok(other) => panic!("events were lost: {other:?}"),
            Err(error) => assert!(error.is_transient(), "{error}"),
        }
    }
}

#[test]
fn changes_of_members_lose_no_event_and_keep_the_order_of_each_product() {
    run(async {
        let harness = ServerHarness::start(seed(), &[]).await;
        let initial_terms =
            vec![InitialTerms { stock: 1_000_000, per_user_limit: 0, hold_ms: 600_000 }; PRODUCTS];
        let deliveries = DeliveryLog::default();
        let mut members =
            vec![ScriptedMember::start(0, harness.url.clone(), Arc::clone(&deliveries))];
        let load = harness.start_sale(&initial_terms).await;
        let (mut left, mut crashed) = (0, 0);
        for number in 1..=CHANGES as usize {
            let answers =
                load.callers.wait_for_answers(1 + harness.rng.below(ANSWERS_MAX) as usize);
            harness.wait("answers", answers).await;
            if members.len() < MEMBERS_MAX && (members.len() < 2 || harness.rng.below(2) == 0) {
                members.push(ScriptedMember::start(
                    number,
                    harness.url.clone(),
                    Arc::clone(&deliveries),
                ));
                continue;
            }
            let member = members.remove(harness.rng.below(members.len() as u64) as usize);
            let ending =
                if harness.rng.below(2) == 0 { MemberEnding::Leave } else { MemberEnding::Crash };
            *(if matches!(ending, MemberEnding::Leave) { &mut left } else { &mut crashed }) += 1;
            tokio::task::spawn_blocking(move || member.end(ending)).await.unwrap();
        }
        let audit_log = harness.wait("all requests to be answered", load.finish()).await;
        harness.audit(&audit_log).await;
        let client = harness.client().await;
        let (_, last) = harness.stock_after_short_holds(&client, &audit_log).await;
        let all_acknowledged = async {
            while client.group("orders").await.unwrap().unwrap().cursor < last {
                tokio::time::sleep(std::time::Duration::from_millis(20)).await;
            }
        };
        harness.wait("the group to have acknowledged everything", all_acknowledged).await;
        for member in members {
            tokio::task::spawn_blocking(move || member.end(MemberEnding::Leave)).await.unwrap();
        }
        let (all, repeated) = check_deliveries(&deliveries.lock().unwrap(), last);
        eprintln!(
            "{all} events, {repeated} repeated deliveries; {left} members left, {crashed} crashed"
        );
        assert!(crashed + left > 0 && last > 1_000);
    });
}

/// Checks that each event was acknowledged. Also simulates a consumer that stores the last
/// processed sequence of each product, and skips events up to it. This consumer must process each
/// event once and in order. Returns the number of events and of repeated deliveries.
fn check_deliveries(deliveries: &[MemberDelivery], last: u64) -> (usize, usize) {
    let acknowledged: BTreeSet<u64> = deliveries
        .iter()
        .filter(|entry| entry.is_acknowledged)
        .map(|entry| entry.sequence)
        .collect();
    assert!(
        acknowledged.iter().copied().eq(1..=last),
        "only {} of {last} events were acknowledged",
        acknowledged.len()
    );
    let mut of_product: BTreeMap<ProductId, BTreeSet<u64>> = BTreeMap::new();
    for entry in deliveries {
        of_product.entry(entry.product).or_default().insert(entry.sequence);
    }
    let mut done: BTreeMap<ProductId, u64> = BTreeMap::new();
    let mut processed = 0;
    for entry in deliveries.iter().filter(|entry| entry.is_acknowledged) {
        let before = done.entry(entry.product).or_default();
        if entry.sequence <= *before {
            continue;
        }
        let next = of_product[&entry.product].range(*before + 1..).next();
        assert_eq!(
            next,
            Some(&entry.sequence),
            "{entry:?} was delivered before an earlier event of the same product"
        );
        *before = entry.sequence;
        processed += 1;
    }
    assert_eq!(processed as u64, last, "the simulated consumer did not process every event");
    let receivers: BTreeSet<usize> = deliveries.iter().map(|entry| entry.member).collect();
    assert!(receivers.len() > 1, "one member received all events");
    (processed, deliveries.len() - processed)
}

#[test]
fn buyers_get_queueing_until_a_group_with_a_lag_limit_has_caught_up() {
    run(async {
        let harness = ServerHarness::start(seed(), &[]).await;
        let client = harness.client().await;
        let initial_terms = InitialTerms { stock: 1_000_000, per_user_limit: 0, hold_ms: 600_000 };
        harness.open_sale(&client, &[initial_terms]).await;
        let settings = GroupSettings { admission_lag_max: LAG_MAX, ..GroupSettings::default() };
        let builder = || client.consume("orders").settings(settings);
        builder().open().await.unwrap().close().await.unwrap();

        let mut bought = 0;
        let queued = loop {
            let cart = new_cart(1, bought + 1, 1);
            match client.hold_cart(&cart).await.unwrap().outcome {
                CartOutcome::Reserved { .. } => bought += 1,
                CartOutcome::Queueing { .. } => break cart,
                other => panic!("{other:?}"),
            }
            assert!(bought <= LAG_MAX + 1, "holds are still admitted although the group lags");
        };
        let group = client.group("orders").await.unwrap().unwrap();
        let lag = last_sequence(&client).await - group.cursor;
        assert!(lag >= LAG_MAX, "buyers had to queue at a lag of only {lag}");

        let consumer = RecordingConsumer::start(builder()).await;
        harness
            .wait("the group to catch up", consumer.wait_until_received(group.cursor + lag))
            .await;
        let retry = async {
            loop {
                match client.hold_cart(&queued).await.unwrap().outcome {
                    CartOutcome::Reserved { .. } => return,
                    CartOutcome::Queueing { .. } => {}
                    other => panic!("{other:?}"),
                }
            }
        };
        harness.wait("the queued buyer to get a hold", retry).await;
        consumer.stop().await;
        eprintln!("{bought} holds before the first buyer had to queue");
    });
}
