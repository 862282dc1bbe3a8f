//! Tests of the delivery tracker against a simple model of a consumer group. There is one test per
//! rule, and `model` tests all rules with random actions.

use sluice_protocol::consumer_request::NakItem;
use sluice_protocol::event::EventRecord;
use sluice_testkit::fake::groups::{FakeGroup, GROUP};

use super::fetches::FetchAction;
use super::*;
use crate::consume::delivery_states::{CAUSE_TIMED_OUT, DeliveryFailure};

mod dead_letters;
mod model;

const THIS_MEMBER: u64 = 11;
const OTHER_MEMBER: u64 = 12;
const WINDOW: usize = 100;
const REDELIVER_AFTER: Duration = Duration::from_secs(30);

/// Two products in different partitions.
const A: u64 = 1;
const B: u64 = 2;

/// Returns the partition of a product as an index.
fn partition_of_product(product: u64) -> usize {
    partition_of(sluice_protocol::ProductId(product)) as usize
}

/// Returns another product in the partition of `A`.
fn other_product_in_partition_of_a() -> u64 {
    (3..).find(|product| partition_of_product(*product) == partition_of_product(A)).unwrap()
}

/// A delivery that the application has received.
#[derive(Clone, Debug)]
struct ReceivedDelivery {
    batch: Arc<DeliveryStates>,
    index: usize,
}

impl ReceivedDelivery {
    fn sequence(&self) -> u64 {
        self.event().content.sequence
    }

    fn event(&self) -> &DeliveryEvent {
        &self.batch.events[self.index]
    }

    /// Acknowledges the delivery. Returns `false` if it was revoked.
    fn ack(&self) -> bool {
        let is_acked =
            self.batch.transition(self.index, DeliveryState::Delivered, DeliveryState::Done);
        self.batch.ack_counter.add(usize::from(is_acked));
        is_acked
    }
}

fn sequences(deliveries: &[ReceivedDelivery]) -> Vec<u64> {
    deliveries.iter().map(ReceivedDelivery::sequence).collect()
}

/// A tracker, the simulated consumer group, and the current time.
struct TrackerFixture {
    tracker: DeliveryTracker,
    group: FakeGroup,
    now: Instant,
}

impl TrackerFixture {
    fn new() -> Self {
        Self::with_window(WINDOW)
    }

    fn with_window(window: usize) -> Self {
        let mut group = FakeGroup::named("orders");
        group.join(THIS_MEMBER);
        let assignment = MemberAssignment {
            group: GROUP,
            member: THIS_MEMBER,
            epoch: group.epoch,
            partitions: group.partitions_of(THIS_MEMBER),
        };
        let ack_counter = Arc::new(AckCounter::new((window / 2).max(1)));
        let tracker =
            DeliveryTracker::new(assignment, group.cursor(), window, REDELIVER_AFTER, ack_counter);
        Self { tracker, group, now: Instant::now() }
    }

    /// Appends one event to the stream for each of these products.
    fn add_events(&mut self, products: &[u64]) {
        for product in products {
            self.group.append_event(*product);
        }
    }

    /// Sends a fetch and processes its reply. If partitions have moved, the reply contains only the
    /// new assignment, and the next fetch returns the events.
    fn fetch(&mut self) -> FetchAction {
        let (item, pending_fetch) = self.tracker.next_fetch(false, 1023, 0);
        let (header, events) = self.group.fetch(&item);
        self.tracker.handle_fetch_reply(&header, &events, &Default::default(), &pending_fetch)
    }

    /// Receives all events that can be delivered now, as the application does.
    fn receive(&mut self) -> Vec<ReceivedDelivery> {
        let mut received = Vec::new();
        while let Some(batch) = self.tracker.take_batch(usize::MAX, self.now) {
            for index in 0..batch.events.len() {
                assert!(batch.transition(
                    index,
                    DeliveryState::Undelivered,
                    DeliveryState::Delivered
                ));
                received.push(ReceivedDelivery { batch: Arc::clone(&batch), index });
            }
        }
        received
    }

    fn receive_sequences(&mut self) -> Vec<u64> {
        sequences(&self.receive())
    }

    /// Sends the acknowledgements that are ready, and processes the answers. Returns the number of
    /// items.
    fn send_acks(&mut self) -> usize {
        let items = self.tracker.next_acks();
        for item in &items {
            let answer = self.group.ack(item);
            self.tracker.handle_ack_reply(item, &answer);
        }
        items.len()
    }

    /// Reports a failure, as the application does. Returns `false` if the delivery was revoked.
    fn nak(&mut self, delivery: &ReceivedDelivery, is_permanent: bool) -> bool {
        let failure = DeliveryFailure::Failed { delay_ms: 0, cause: 5, is_permanent };
        self.tracker.record_failure(&delivery.batch, delivery.index, failure, self.now)
    }

    /// Drops a delivery, as the application does. Returns `false` if it was revoked.
    fn drop_delivery(&mut self, delivery: &ReceivedDelivery) -> bool {
        let ReceivedDelivery { batch, index } = delivery;
        self.tracker.record_failure(batch, *index, DeliveryFailure::Dropped, self.now)
    }

    /// Sends the reports of failed deliveries, and processes the answers.
    fn send_naks(&mut self) -> Vec<NakItem> {
        let items = self.tracker.next_naks();
        for item in &items {
            let answer = self.group.nak(item);
            self.tracker.handle_nak_reply(item, Some(&answer), self.now);
        }
        items
    }

    fn advance_time(&mut self, time: Duration) {
        self.now += time;
        self.group.now_ms += time.as_millis() as u64;
    }
}

fn retry_delay() -> Duration {
    Duration::from_millis(u64::from(
        sluice_protocol::group::GroupSettings::default().retry_delay_ms,
    ))
}

#[test]
fn events_are_delivered_in_order_and_acknowledged_up_to_the_first_unprocessed_one() {
    let mut fixture = TrackerFixture::new();
    fixture.add_events(&[A, B, A, B, A]);
    fixture.fetch();
    let deliveries = fixture.receive();
    assert_eq!(sequences(&deliveries), [1, 2, 3, 4, 5]);
    assert!(deliveries[0].ack() && deliveries[3].ack());
    fixture.send_acks();
    let cursor = |product| fixture.group.partitions[partition_of_product(product)].cursor;
    assert_eq!(
        (cursor(A), cursor(B)),
        (2, 1),
        "each cursor is before the first event that is not done"
    );
    assert!(deliveries[1].ack() && deliveries[2].ack() && deliveries[4].ack());
    assert_eq!(fixture.send_acks(), 1, "all partitions share one item");
    assert_eq!(fixture.group.cursor(), 5);
    assert_eq!(fixture.send_acks(), 0, "nothing is acknowledged twice");
}

#[test]
fn the_window_limits_the_unacknowledged_deliveries() {
    let mut fixture = TrackerFixture::with_window(2);
    fixture.add_events(&[A, B, A]);
    fixture.fetch();
    let deliveries = fixture.receive();
    assert_eq!(deliveries.len(), 2);
    deliveries[0].ack();
    assert_eq!(fixture.receive_sequences(), [3]);
}

#[test]
fn a_failed_delivery_blocks_only_its_partition() {
    let mut fixture = TrackerFixture::new();
    fixture.add_events(&[A]);
    fixture.fetch();
    let first = fixture.receive();
    fixture.add_events(&[other_product_in_partition_of_a(), B]);
    fixture.fetch();
    assert!(fixture.nak(&first[0], false));
    assert_eq!(fixture.receive_sequences(), [3], "an event of the same partition waits");
    assert_eq!(fixture.send_naks().len(), 1);
    assert!(fixture.receive().is_empty());
    fixture.advance_time(retry_delay());
    let redelivered = fixture.receive();
    assert_eq!(sequences(&redelivered), [1], "the other event still waits");
    assert_eq!(redelivered[0].event().attempts, 1);
    assert!(!first[0].ack(), "the first delivery has ended");
    assert!(redelivered[0].ack());
    assert_eq!(fixture.receive_sequences(), [2]);
}

#[test]
fn a_redelivery_is_postponed_if_an_earlier_event_of_its_partition_fails() {
    let mut fixture = TrackerFixture::new();
    fixture.add_events(&[A, A]);
    fixture.fetch();
    let deliveries = fixture.receive();
    assert!(fixture.drop_delivery(&deliveries[1]));
    let batch = fixture.tracker.take_batch(usize::MAX, fixture.now).unwrap();
    assert!(fixture.drop_delivery(&deliveries[0]));
    assert!(!batch.transition(0, DeliveryState::Undelivered, DeliveryState::Delivered));
    let first = fixture.receive();
    assert_eq!(sequences(&first), [1]);
    first[0].ack();
    assert_eq!(fixture.receive_sequences(), [2]);
}

#[test]
fn events_that_were_not_received_yet_wait_for_a_failed_delivery() {
    let mut fixture = TrackerFixture::new();
    fixture.add_events(&[A, A, B, A]);
    fixture.fetch();
    let batch = fixture.tracker.take_batch(usize::MAX, fixture.now).unwrap();
    assert!(batch.transition(0, DeliveryState::Undelivered, DeliveryState::Delivered));
    assert!(fixture.nak(&ReceivedDelivery { batch: Arc::clone(&batch), index: 0 }, false));
    let received: Vec<bool> = (1..4)
        .map(|index| batch.transition(index, DeliveryState::Undelivered, DeliveryState::Delivered))
        .collect();
    assert_eq!(received, [false, true, false], "the events of the same partition were taken back");
    fixture.send_naks();
    fixture.advance_time(retry_delay());
    let redelivered = fixture.receive();
    assert_eq!(redelivered.len(), 1);
    redelivered[0].ack();
    assert_eq!(fixture.receive_sequences(), [2, 4]);
}

#[test]
fn a_permanent_failure_is_reported_and_the_partition_continues() {
    let mut fixture = TrackerFixture::new();
    fixture.add_events(&[A, A]);
    fixture.fetch();
    let batch = fixture.tracker.take_batch(1, fixture.now).unwrap();
    batch.transition(0, DeliveryState::Undelivered, DeliveryState::Delivered);
    fixture.nak(&ReceivedDelivery { batch, index: 0 }, true);
    fixture.send_naks();
    assert!(
        matches!(fixture.tracker.next_notice(), Some(ConsumerNotice::Parked { event, attempts: 1 }) if event.sequence == 1)
    );
    assert_eq!(fixture.receive_sequences(), [2]);
    fixture.send_acks();
    let cursor = fixture.group.partitions[partition_of_product(A)].cursor;
    assert_eq!(cursor, 1, "the partition continues after the event");
}

#[test]
fn a_dropped_delivery_is_repeated_at_once_and_not_reported_to_the_server() {
    let mut fixture = TrackerFixture::new();
    fixture.add_events(&[A, A]);
    fixture.fetch();
    let batch = fixture.tracker.take_batch(1, fixture.now).unwrap();
    batch.transition(0, DeliveryState::Undelivered, DeliveryState::Delivered);
    assert!(fixture.tracker.record_failure(&batch, 0, DeliveryFailure::Dropped, fixture.now));
    assert!(fixture.send_naks().is_empty());
    assert_eq!(fixture.receive_sequences(), [1]);
}

#[test]
fn a_delivery_fails_if_the_application_keeps_it_for_too_long() {
    let mut fixture = TrackerFixture::new();
    fixture.add_events(&[A]);
    fixture.fetch();
    let deliveries = fixture.receive();
    fixture.tracker.fail_timed_out(fixture.now);
    fixture.advance_time(REDELIVER_AFTER - Duration::from_millis(1));
    fixture.tracker.fail_timed_out(fixture.now);
    assert!(fixture.send_naks().is_empty());
    fixture.advance_time(Duration::from_millis(1));
    fixture.tracker.fail_timed_out(fixture.now);
    assert_eq!(fixture.send_naks()[0].cause(), CAUSE_TIMED_OUT);
    assert!(!deliveries[0].ack(), "the delivery was revoked");
    assert!(
        !fixture.tracker.ack_through(9),
        "acknowledging up to a position reports the revoked delivery"
    );
}

#[test]
fn only_the_deliveries_of_moved_partitions_are_revoked() {
    let mut fixture = TrackerFixture::new();
    let products: Vec<u64> = (1..=40).collect();
    fixture.add_events(&products);
    fixture.fetch();
    let deliveries = fixture.receive();
    fixture.group.join(OTHER_MEMBER);
    fixture.fetch();
    let own_partitions = fixture.tracker.assignment.partitions;
    let is_own = |delivery: &ReceivedDelivery| {
        own_partitions & (1 << partition_index(delivery.event())) != 0
    };
    assert!(deliveries.iter().any(is_own) && !deliveries.iter().all(is_own));
    for delivery in &deliveries {
        assert_eq!(delivery.ack(), is_own(delivery));
    }
    fixture.fetch();
    assert!(
        fixture.receive().is_empty(),
        "deliveries of the remaining partitions are not repeated"
    );
    fixture.group.leave(OTHER_MEMBER);
    fixture.fetch();
    fixture.fetch();
    let revoked: Vec<u64> = deliveries
        .iter()
        .filter(|delivery| !is_own(delivery))
        .map(ReceivedDelivery::sequence)
        .collect();
    assert_eq!(
        fixture.receive_sequences(),
        revoked,
        "events of the returned partitions are delivered again"
    );
}

#[test]
fn lost_acknowledgements_of_moved_partitions_are_reported() {
    let mut fixture = TrackerFixture::new();
    fixture.add_events(&(1..=40).collect::<Vec<u64>>());
    fixture.fetch();
    assert!(fixture.receive().iter().all(ReceivedDelivery::ack));
    fixture.group.join(OTHER_MEMBER);
    fixture.send_acks();
    assert!(fixture.tracker.is_assignment_stale);
    assert_eq!(fixture.send_acks(), 0, "nothing is acknowledged before the assignment is known");
    fixture.fetch();
    assert!(fixture.tracker.take_lost_acks());
    fixture.fetch();
    fixture.send_acks();
    assert!(fixture.tracker.is_flushed());
}

#[test]
fn after_a_group_was_moved_back_all_events_are_delivered_again() {
    let mut fixture = TrackerFixture::new();
    fixture.add_events(&[A, B, A]);
    fixture.fetch();
    let deliveries = fixture.receive();
    deliveries[0].ack();
    deliveries[1].ack();
    fixture.send_acks();
    fixture.group.seek(0);
    fixture.fetch();
    assert_eq!(fixture.send_acks(), 0, "the seek is not undone");
    fixture.fetch();
    assert_eq!(fixture.receive_sequences(), [1, 2, 3]);
    assert!(!deliveries[2].ack(), "its event is delivered again");
}

#[test]
fn earlier_acknowledgements_do_not_undo_a_move_of_the_group() {
    let mut fixture = TrackerFixture::new();
    fixture.add_events(&[A, A, A]);
    fixture.fetch();
    let deliveries = fixture.receive();
    deliveries[0].ack();
    fixture.send_acks();
    deliveries[1].ack();
    fixture.group.seek(0);
    fixture.fetch();
    assert_eq!(fixture.send_acks(), 0, "the consumer does not know the new position yet");
    fixture.fetch();
    assert_eq!(fixture.receive_sequences(), [1, 2, 3]);
}

#[test]
fn an_acknowledgement_of_an_old_epoch_is_sent_again() {
    let mut fixture = TrackerFixture::new();
    fixture.add_events(&[A, A, A]);
    fixture.fetch();
    assert!(fixture.receive().iter().all(ReceivedDelivery::ack));
    let items = fixture.tracker.next_acks();
    let answers: Vec<_> = items.iter().map(|item| fixture.group.ack(item)).collect();
    fixture.group.seek(0);
    fixture.fetch();
    for (item, answer) in items.iter().zip(&answers) {
        fixture.tracker.handle_ack_reply(item, answer);
    }
    fixture.fetch();
    fixture.send_acks();
    assert_eq!((fixture.group.cursor(), fixture.tracker.is_flushed()), (3, true));
}

/// Returns whether the tracker wakes a waiting application now.
fn is_woken(fixture: &mut TrackerFixture) -> bool {
    fixture.tracker.waker = Some(Waker::noop().clone());
    fixture.tracker.wake_if_ready(fixture.now);
    fixture.tracker.waker.take().is_none()
}

#[test]
fn the_application_is_woken_when_the_window_has_space_or_a_redelivery_is_due() {
    let mut fixture = TrackerFixture::with_window(2);
    fixture.add_events(&[A, B, A]);
    fixture.fetch();
    let deliveries = fixture.receive();
    assert!(!is_woken(&mut fixture));
    deliveries[1].ack();
    assert!(is_woken(&mut fixture));
    fixture.nak(&deliveries[0], false);
    fixture.send_naks();
    assert!(!is_woken(&mut fixture));
    fixture.advance_time(retry_delay());
    assert!(is_woken(&mut fixture));
}

#[test]
fn events_that_retention_has_deleted_are_reported() {
    let mut fixture = TrackerFixture::new();
    fixture.add_events(&[A; 9]);
    fixture.group.first_retained = 6;
    fixture.fetch();
    assert!(matches!(fixture.tracker.next_notice(), Some(ConsumerNotice::Gap { from: 1, to: 5 })));
    fixture.fetch();
    assert_eq!(fixture.receive_sequences(), [6, 7, 8, 9]);
}

#[test]
fn a_damaged_event_is_requested_again_and_reported_once_and_never_skipped() {
    let mut fixture = TrackerFixture::new();
    fixture.add_events(&[A, A, A]);
    let (item, pending_fetch) = fixture.tracker.next_fetch(false, 1023, 0);
    let (header, mut events) = fixture.group.fetch(&item);
    let mut bytes = zerocopy::IntoBytes::as_bytes(&events[1]).to_vec();
    bytes[20] ^= 1;
    events[1] = <EventRecord as zerocopy::FromBytes>::read_from_bytes(&bytes).unwrap();
    assert_eq!(
        fixture.tracker.handle_fetch_reply(&header, &events, &Default::default(), &pending_fetch),
        FetchAction::Continue
    );
    assert!(fixture.tracker.next_notice().is_none());
    for is_reported in [true, false] {
        let (_, pending_fetch) = fixture.tracker.next_fetch(false, 1023, 0);
        assert_eq!(
            fixture.tracker.handle_fetch_reply(
                &header,
                &events[1..],
                &Default::default(),
                &pending_fetch
            ),
            FetchAction::RetryLater
        );
        let notice = fixture.tracker.next_notice();
        assert_eq!(
            matches!(notice, Some(ConsumerNotice::Error(ConsumeError::Damaged { after: 1 }))),
            is_reported,
            "{notice:?}"
        );
    }
    assert_eq!(fixture.receive_sequences(), [1]);
    fixture.fetch();
    assert_eq!(fixture.receive_sequences(), [2, 3]);
}
