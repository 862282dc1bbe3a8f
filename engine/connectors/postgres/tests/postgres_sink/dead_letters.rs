//! Tests events that the event handler refuses. Other events are still processed. The refused event
//! becomes a dead letter, and takes effect at most once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use sluice_client::{Client, DeadLetterOutcome, Event, EventKind};
use sluice_postgres::tokio_postgres::{self, Transaction};
use sluice_postgres::{BATCH_DEFAULT, EventHandler, EventHandlerError, PostgresSink};
use sluice_protocol::event::partition_of;
use sluice_testkit::until;

use crate::fixture::{
    GROUP, SinkFixture, append_to_audit_table, create_audit_table, saved_progress, start,
};

/// The user whose reservations the handler refuses.
const REFUSED_USER: u64 = 666_666;

/// How the handler refuses an event.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RefusalKind {
    /// A statement fails, as it would with a violated constraint.
    Constraint,
    /// A statement fails, and the handler ignores the error.
    IgnoredError,
    /// The handler returns an error.
    HandlerError,
    /// The handler panics.
    Panic,
}

/// An event handler that refuses the reservations of one user while `refuses` is set.
struct RefusingHandler {
    kind: RefusalKind,
    refuses: Arc<AtomicBool>,
    refusal_count: Arc<AtomicUsize>,
}

impl EventHandler for RefusingHandler {
    async fn prepare(&mut self, client: &tokio_postgres::Client) -> Result<(), EventHandlerError> {
        create_audit_table(client).await?;
        Ok(())
    }

    async fn apply_with_texts(
        &mut self,
        transaction: &Transaction<'_>,
        events: &[(Event, &sluice_client::Texts)],
    ) -> Result<(), EventHandlerError> {
        let is_refused = |(event, _): &(Event, _)| {
            event.user.0 == REFUSED_USER && event.kind == EventKind::Reserved
        };
        if self.refuses.load(Ordering::Relaxed) && events.iter().any(is_refused) {
            self.refusal_count.fetch_add(1, Ordering::Relaxed);
            match self.kind {
                RefusalKind::Constraint => drop(transaction.execute("SELECT 1 / 0", &[]).await?),
                RefusalKind::IgnoredError => {
                    assert!(transaction.execute("SELECT 1 / 0", &[]).await.is_err());
                }
                RefusalKind::HandlerError => {
                    return Err(EventHandlerError::Refused {
                        cause: 7,
                        reason: "not wanted".into(),
                    });
                }
                RefusalKind::Panic => panic!("not wanted"),
            }
            if self.kind == RefusalKind::IgnoredError {
                return Ok(());
            }
        }
        append_to_audit_table(transaction, events).await
    }
}

struct RefusalFixture {
    shop: SinkFixture,
    refuses: Arc<AtomicBool>,
    refusal_count: Arc<AtomicUsize>,
}

impl RefusalFixture {
    async fn begin() -> Self {
        let (refuses, refusal_count) = (Arc::new(AtomicBool::new(true)), Arc::default());
        Self { shop: SinkFixture::open().await, refuses, refusal_count }
    }

    fn sink(&self, refusal_kind: RefusalKind, attempts_max: u32) -> PostgresSink<RefusingHandler> {
        let handler = RefusingHandler {
            kind: refusal_kind,
            refuses: Arc::clone(&self.refuses),
            refusal_count: Arc::clone(&self.refusal_count),
        };
        let consumer =
            self.shop.client.consume(GROUP).settings(SinkFixture::group_settings(attempts_max));
        PostgresSink::new(consumer, self.shop.target(), handler)
    }

    /// Returns the sequences of the skipped events, and the cursor of the product's partition.
    async fn skipped_and_cursor(&self, product: u64) -> (Vec<u64>, u64) {
        let saved = saved_progress(self.shop.connect().await).await;
        let skipped = saved.skipped.iter().map(|skipped| skipped.sequence).collect();
        (skipped, saved.cursors.done_through[partition_of(product.into()) as usize])
    }

    async fn dead_letter_sequences(&self) -> Vec<u64> {
        dead_letter_sequences(&self.shop.client).await
    }
}

async fn dead_letter_sequences(client: &Client) -> Vec<u64> {
    let letters = client.dead_letters(GROUP, 0).await.unwrap().unwrap_or_default();
    letters.iter().map(|letter| letter.sequence).collect()
}

/// Sells before and after a refused reservation, in its partition and in others. The refused event
/// becomes a dead letter. It is redriven once while the handler still refuses it, and once after
/// the handler accepts it. At the end all events are delivered again.
async fn check_that_a_refused_event_is_redriven(refusal_kind: RefusalKind) {
    let mut fixture = RefusalFixture::begin().await;
    fixture.shop.sell(100).await;
    let unwanted = fixture.shop.hold(5, REFUSED_USER, 1).await;
    fixture.shop.sell(100).await;
    let sequence = fixture.shop.client.reservation(unwanted).await.unwrap().unwrap().sequence;
    let running_sink = start(fixture.sink(refusal_kind, 3));
    let last = fixture.shop.wait_until_caught_up().await;
    assert_eq!(fixture.dead_letter_sequences().await, [sequence]);
    let applied = fixture.shop.applied_events().await;
    assert_eq!(applied.len() as u64, last - 1, "all events except the refused one took effect");
    assert!(applied.iter().all(|(applied, _)| *applied != sequence));
    let (skipped, cursor) = fixture.skipped_and_cursor(5).await;
    assert_eq!(skipped, [sequence]);
    assert!(cursor > sequence, "the cursor of its partition moved beyond it");

    let refusal_count = fixture.refusal_count.load(Ordering::Relaxed);
    redrive(&fixture, sequence).await;
    until("the event to be refused again", async || {
        fixture.refusal_count.load(Ordering::Relaxed) > refusal_count
    })
    .await;
    until("the event to be a dead letter again", async || is_parked(&fixture, sequence).await)
        .await;
    assert_eq!(fixture.skipped_and_cursor(5).await.0, [sequence]);

    fixture.refuses.store(false, Ordering::Relaxed);
    redrive(&fixture, sequence).await;
    until("the event to succeed", async || fixture.dead_letter_sequences().await.is_empty()).await;
    let (skipped, later_cursor) = fixture.skipped_and_cursor(5).await;
    assert!(skipped.is_empty(), "the event took effect");
    assert!(later_cursor >= cursor, "the cursor never moves back");
    let counts = running_sink.stop().await;
    assert!(counts.parked >= 1 && counts.refused_deliveries >= 3, "{counts:?}");

    // All events are delivered again, including the former dead letter. None of them takes effect
    // twice.
    assert!(fixture.shop.client.seek_group(GROUP, 0).await.unwrap().is_done());
    let running_sink = start(fixture.sink(refusal_kind, 3));
    fixture.shop.wait_until_caught_up().await;
    let counts = running_sink.stop().await;
    assert_eq!((counts.events, counts.repeated), (0, last), "{counts:?}");
    assert_eq!(fixture.shop.applied_events().await.len() as u64, last);
}

async fn redrive(fixture: &RefusalFixture, sequence: u64) {
    let outcome = fixture.shop.client.redrive(GROUP, sequence).await.unwrap();
    assert!(matches!(outcome, DeadLetterOutcome::Done { .. }), "{outcome:?}");
}

/// Returns whether the event is a dead letter that is not being redriven.
async fn is_parked(fixture: &RefusalFixture, sequence: u64) -> bool {
    let letters = fixture.shop.client.dead_letters(GROUP, 0).await.unwrap().unwrap();
    letters.iter().any(|letter| letter.sequence == sequence && !letter.is_redriven)
}

mod thorough {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
    async fn an_event_that_violates_a_constraint_is_redriven() {
        check_that_a_refused_event_is_redriven(RefusalKind::Constraint).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
    async fn an_event_whose_failed_statement_is_ignored_is_redriven() {
        check_that_a_refused_event_is_redriven(RefusalKind::IgnoredError).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
    async fn an_event_that_the_handler_refuses_is_redriven() {
        check_that_a_refused_event_is_redriven(RefusalKind::HandlerError).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
    async fn an_event_at_which_the_handler_panics_is_redriven() {
        check_that_a_refused_event_is_redriven(RefusalKind::Panic).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
    async fn later_events_of_the_partition_wait_for_a_refused_event() {
        check_that_later_events_wait(BATCH_DEFAULT).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
    async fn later_events_in_the_next_batch_wait_for_a_refused_event() {
        check_that_later_events_wait(1).await;
    }
}

async fn check_that_later_events_wait(batch_max: usize) {
    let mut fixture = RefusalFixture::begin().await;
    let unwanted = fixture.shop.hold(5, REFUSED_USER, 1).await;
    let later = fixture.shop.hold(5, 1, 1).await;
    let in_other_partition = fixture.shop.hold(6, 1, 1).await;
    assert_ne!(partition_of(5.into()), partition_of(6.into()));
    let sequence = async |id| fixture.shop.client.reservation(id).await.unwrap().unwrap().sequence;
    let [unwanted, later, in_other_partition] =
        [sequence(unwanted).await, sequence(later).await, sequence(in_other_partition).await];
    let running_sink = start(fixture.sink(RefusalKind::Constraint, 0).batch_max(batch_max));
    let is_applied = async |sequence| {
        fixture.shop.applied_events().await.iter().any(|(applied, _)| *applied == sequence)
    };
    until("the other event", async || {
        fixture.shop.applied_event_count().await > 0 && is_applied(in_other_partition).await
    })
    .await;
    let refusal_count = fixture.refusal_count.load(Ordering::Relaxed);
    until("more attempts", async || {
        fixture.refusal_count.load(Ordering::Relaxed) > refusal_count + 3
    })
    .await;
    assert!(!is_applied(later).await && !is_applied(unwanted).await);
    fixture.refuses.store(false, Ordering::Relaxed);
    // `assert_each_event_applied_once` also checks the order.
    fixture.shop.assert_each_event_applied_once().await;
    running_sink.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_dead_letter_does_not_count_as_applied_after_a_crash() {
    let mut fixture = RefusalFixture::begin().await;
    let unwanted = fixture.shop.hold(5, REFUSED_USER, 1).await;
    let sequence = fixture.shop.client.reservation(unwanted).await.unwrap().unwrap().sequence;
    // With one attempt, the event becomes a dead letter at once. The sink that refused it crashes
    // before it does anything else.
    let first = start(fixture.sink(RefusalKind::Constraint, 1));
    until("the dead letter", async || fixture.dead_letter_sequences().await == [sequence]).await;
    first.abort().await;
    fixture.shop.hold(5, 1, 1).await;
    fixture.refuses.store(false, Ordering::Relaxed);
    let second = start(fixture.sink(RefusalKind::Constraint, 1));
    let last = fixture.shop.wait_until_caught_up().await;
    assert_eq!(fixture.shop.applied_events().await.len() as u64, last - 1);
    redrive(&fixture, sequence).await;
    until("the event to succeed", async || fixture.dead_letter_sequences().await.is_empty()).await;
    assert_eq!(fixture.shop.applied_events().await.len() as u64, last);
    assert_eq!(fixture.skipped_and_cursor(5).await.0, [0_u64; 0]);
    second.stop().await;
}
