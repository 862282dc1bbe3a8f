//! Tests the delivery tracker with random actions. Replies are lost, another member joins and
//! leaves, and this member is removed from the group. The test records what the application does,
//! and compares the tracker with this record.

use std::collections::{BTreeSet, HashMap, HashSet};

use proptest::prelude::*;
use sluice_protocol::consumer_request::AckItem;

use super::*;

/// A random action of the application, the consumer's driver, the group or the operator.
#[derive(Clone, Debug)]
enum TrackerAction {
    /// Events about these products are added to the stream.
    AddEvents(Vec<u64>),
    Fetch {
        is_lost: bool,
    },
    Heartbeat,
    /// The application takes a batch of at most `batch_max` events, unless it still has one, and
    /// receives up to `count` events of the batch.
    Receive {
        batch_max: usize,
        count: usize,
    },
    Ack {
        index: usize,
    },
    /// The application acknowledges everything except the last `excluded` events of the stream.
    AckThrough {
        excluded: u64,
    },
    Nak {
        index: usize,
        is_permanent: bool,
    },
    Drop {
        index: usize,
    },
    SendAcks {
        is_lost: bool,
    },
    SendNaks {
        is_lost: bool,
    },
    AdvanceTime {
        ms: u64,
    },
    FailTimedOut,
    OtherMemberJoins,
    OtherMemberLeaves,
    /// The group removes this member.
    RemoveThisMember,
    Redrive,
}

fn action() -> impl Strategy<Value = TrackerAction> {
    let is_lost = prop::bool::weighted(0.2);
    prop_oneof![
        4 => proptest::collection::vec(1..12_u64, 1..8).prop_map(TrackerAction::AddEvents),
        4 => is_lost.prop_map(|is_lost| TrackerAction::Fetch { is_lost }),
        1 => Just(TrackerAction::Heartbeat),
        6 => (1..8_usize, 0..9_usize)
            .prop_map(|(batch_max, count)| TrackerAction::Receive { batch_max, count }),
        8 => any::<usize>().prop_map(|index| TrackerAction::Ack { index }),
        1 => (0..5_u64).prop_map(|excluded| TrackerAction::AckThrough { excluded }),
        2 => (any::<usize>(), prop::bool::weighted(0.3))
            .prop_map(|(index, is_permanent)| TrackerAction::Nak { index, is_permanent }),
        1 => any::<usize>().prop_map(|index| TrackerAction::Drop { index }),
        4 => is_lost.prop_map(|is_lost| TrackerAction::SendAcks { is_lost }),
        3 => is_lost.prop_map(|is_lost| TrackerAction::SendNaks { is_lost }),
        2 => (1..2_000_u64).prop_map(|ms| TrackerAction::AdvanceTime { ms }),
        1 => Just(TrackerAction::FailTimedOut),
        1 => Just(TrackerAction::OtherMemberJoins),
        1 => Just(TrackerAction::OtherMemberLeaves),
        1 => Just(TrackerAction::RemoveThisMember),
        1 => Just(TrackerAction::Redrive),
    ]
}

/// What the application did, as recorded by the test.
#[derive(Default)]
struct ApplicationModel {
    /// The deliveries that the application has received and not finished.
    deliveries: Vec<ReceivedDelivery>,
    /// A batch that the application has not completely received, and the index of its next event.
    partial_batch: Option<(Arc<DeliveryStates>, usize)>,
    /// The sequences of the events that the application has processed.
    processed: HashSet<u64>,
    /// The sequences that were delivered, and have neither failed nor been revoked since.
    delivered: HashSet<u64>,
    /// For each partition, the sequences of the events that failed and are not processed yet.
    failed: HashMap<usize, BTreeSet<u64>>,
    redriven: HashSet<u64>,
}

impl ApplicationModel {
    /// Records that the application received a delivery. Checks that it is not a duplicate, and
    /// that it does not overtake a failed event.
    fn record_received(&mut self, delivery: ReceivedDelivery) {
        let (sequence, partition) = (delivery.sequence(), partition_index(delivery.event()));
        if delivery.event().is_redriven {
            assert!(self.redriven.contains(&sequence), "{sequence} was never redriven");
        } else {
            assert!(self.delivered.insert(sequence), "{sequence} was delivered twice");
            let first = self.failed.get(&partition).and_then(|failed| failed.first().copied());
            assert!(first.is_none_or(|first| sequence <= first), "{sequence} overtakes {first:?}");
        }
        self.deliveries.push(delivery);
    }

    fn record_processed(&mut self, delivery: &ReceivedDelivery) {
        let sequence = delivery.sequence();
        self.processed.insert(sequence);
        if !delivery.event().is_redriven {
            let partition = partition_index(delivery.event());
            self.failed.entry(partition).or_default().remove(&sequence);
        }
    }

    fn record_failed(&mut self, delivery: &ReceivedDelivery) {
        let sequence = delivery.sequence();
        if !delivery.event().is_redriven {
            let partition = partition_index(delivery.event());
            self.delivered.remove(&sequence);
            self.failed.entry(partition).or_default().insert(sequence);
        }
    }

    /// Removes the deliveries in this state, and returns them.
    fn take_in_state(&mut self, state: DeliveryState) -> Vec<ReceivedDelivery> {
        let is_in_state = |delivery: &ReceivedDelivery| delivery.batch.is_in(delivery.index, state);
        let (taken, kept): (Vec<_>, Vec<_>) =
            std::mem::take(&mut self.deliveries).into_iter().partition(is_in_state);
        self.deliveries = kept;
        taken
    }
}

struct ModelRun {
    fixture: TrackerFixture,
    application: ApplicationModel,
}

impl ModelRun {
    fn apply_action(&mut self, action: &TrackerAction) {
        match action {
            TrackerAction::AddEvents(products) => self.fixture.add_events(products),
            TrackerAction::Fetch { is_lost } => self.fetch(*is_lost),
            TrackerAction::Heartbeat => {
                let (item, pending_fetch) = self.fixture.tracker.next_fetch(true, 1023, 0);
                let (header, events) = self.fixture.group.fetch(&item);
                let next = self.fixture.tracker.handle_fetch_reply(
                    &header,
                    &events,
                    &Default::default(),
                    &pending_fetch,
                );
                self.finish_fetch(next);
            }
            TrackerAction::Receive { batch_max, count } => self.receive(*batch_max, *count),
            TrackerAction::Ack { index } => {
                self.finish_delivery(
                    *index,
                    |_, delivery| delivery.ack(),
                    ApplicationModel::record_processed,
                );
            }
            TrackerAction::AckThrough { excluded } => self.ack_through(*excluded),
            TrackerAction::Nak { index, is_permanent } => {
                self.finish_delivery(
                    *index,
                    |fixture, delivery| fixture.nak(delivery, *is_permanent),
                    ApplicationModel::record_failed,
                );
            }
            TrackerAction::Drop { index } => {
                self.finish_delivery(
                    *index,
                    TrackerFixture::drop_delivery,
                    ApplicationModel::record_failed,
                );
            }
            TrackerAction::SendAcks { is_lost } => self.send_acks(*is_lost),
            TrackerAction::SendNaks { is_lost } => self.send_naks(*is_lost),
            TrackerAction::AdvanceTime { ms } => {
                self.fixture.advance_time(Duration::from_millis(*ms));
            }
            TrackerAction::FailTimedOut => self.fail_timed_out(),
            TrackerAction::OtherMemberJoins => drop(self.fixture.group.join(OTHER_MEMBER)),
            TrackerAction::OtherMemberLeaves => drop(self.fixture.group.leave(OTHER_MEMBER)),
            TrackerAction::RemoveThisMember => drop(self.fixture.group.leave(THIS_MEMBER)),
            TrackerAction::Redrive => {
                let dead_letters = &self.fixture.group.dead_letters;
                let parked = dead_letters.iter().find(|(_, dead_letter)| dead_letter.redrive == 0);
                if let Some(sequence) = parked.map(|(sequence, _)| *sequence) {
                    self.fixture.group.redrive(sequence);
                    self.application.redriven.insert(sequence);
                }
            }
        }
        self.handle_notices();
    }

    fn fetch(&mut self, is_lost: bool) {
        let (item, pending_fetch) = self.fixture.tracker.next_fetch(false, 5, 0);
        let (header, events) = self.fixture.group.fetch(&item);
        if !is_lost {
            let next = self.fixture.tracker.handle_fetch_reply(
                &header,
                &events,
                &Default::default(),
                &pending_fetch,
            );
            self.finish_fetch(next);
        }
    }

    /// Joins the group again if necessary. Then updates the model, because a fetch can revoke
    /// deliveries.
    fn finish_fetch(&mut self, next: FetchAction) {
        if next == FetchAction::Rejoin {
            let [_, epoch, partitions] = self.fixture.group.join(THIS_MEMBER).numbers();
            self.fixture.tracker.apply_assignment(epoch, partitions);
        }
        // Revoked events may be delivered again. So may all events of the partitions that this
        // member has lost.
        for delivery in self.application.take_in_state(DeliveryState::Revoked) {
            self.application.delivered.remove(&delivery.sequence());
        }
        let partitions = self.fixture.tracker.assignment.partitions;
        self.application.failed.retain(|partition, _| partitions & (1 << partition) != 0);
        let events = &self.fixture.group.events;
        self.application.delivered.retain(|sequence| {
            let event = &events[*sequence as usize - 1];
            partitions & (1 << partition_of(event.product())) != 0
        });
    }

    fn receive(&mut self, batch_max: usize, count: usize) {
        if self.application.partial_batch.is_none() {
            let batch = self.fixture.tracker.take_batch(batch_max, self.fixture.now);
            self.application.partial_batch = batch.map(|batch| (batch, 0));
        }
        for _ in 0..count {
            let Some((batch, index)) = self.application.partial_batch.take() else { return };
            if index == batch.events.len() {
                return;
            }
            self.application.partial_batch = Some((Arc::clone(&batch), index + 1));
            if batch.transition(index, DeliveryState::Undelivered, DeliveryState::Delivered) {
                self.application.record_received(ReceivedDelivery { batch, index });
            }
        }
    }

    /// Finishes one of the application's deliveries with `finish`. If the delivery was not revoked
    /// before, updates the model with `record`.
    fn finish_delivery(
        &mut self,
        index: usize,
        finish: impl Fn(&mut TrackerFixture, &ReceivedDelivery) -> bool,
        record: impl Fn(&mut ApplicationModel, &ReceivedDelivery),
    ) {
        if self.application.deliveries.is_empty() {
            return;
        }
        let index = index % self.application.deliveries.len();
        let delivery = self.application.deliveries.swap_remove(index);
        if finish(&mut self.fixture, &delivery) {
            record(&mut self.application, &delivery);
        }
    }

    fn ack_through(&mut self, excluded: u64) {
        let upto = (self.fixture.group.events.len() as u64).saturating_sub(excluded);
        self.fixture.tracker.ack_through(upto);
        for delivery in self.application.take_in_state(DeliveryState::Done) {
            self.application.record_processed(&delivery);
        }
    }

    fn send_acks(&mut self, is_lost: bool) {
        for item in self.fixture.tracker.next_acks() {
            self.check_ack(&item);
            let answer = self.fixture.group.ack(&item);
            if !is_lost {
                self.fixture.tracker.handle_ack_reply(&item, &answer);
            }
        }
    }

    /// Checks that the application has processed each event that this acknowledgement would newly
    /// cover. The group ignores it for partitions that this member has lost, so they are not
    /// checked.
    fn check_ack(&self, item: &AckItem) {
        let group = &self.fixture.group;
        for event in &group.events[..item.upto() as usize] {
            let (sequence, index) = (event.sequence(), partition_of(event.product()) as usize);
            let partition = &group.partitions[index];
            if item.partitions() & (1 << index) == 0 || partition.cursor >= sequence {
                continue;
            }
            let is_own = partition.owner == THIS_MEMBER && partition.since <= item.epoch();
            let is_processed = self.application.processed.contains(&sequence)
                || group.dead_letters.contains_key(&sequence);
            assert!(is_processed || !is_own, "{sequence} was acknowledged before it was processed");
        }
    }

    fn send_naks(&mut self, is_lost: bool) {
        for item in self.fixture.tracker.next_naks() {
            let answer = self.fixture.group.nak(&item);
            let received_answer = (!is_lost).then_some(&answer);
            self.fixture.tracker.handle_nak_reply(&item, received_answer, self.fixture.now);
        }
    }

    fn fail_timed_out(&mut self) {
        self.fixture.tracker.fail_timed_out(self.fixture.now);
        for delivery in self.application.take_in_state(DeliveryState::Failed) {
            self.application.record_failed(&delivery);
        }
    }

    /// Removes new dead letters from the failed events. Panics at any other notice.
    fn handle_notices(&mut self) {
        while let Some(notice) = self.fixture.tracker.next_notice() {
            let ConsumerNotice::Parked { event, .. } = notice else { panic!("{notice:?}") };
            let partition = partition_of(event.product) as usize;
            self.application.failed.entry(partition).or_default().remove(&event.sequence);
        }
    }

    /// Checks that all events are processed in the end, if the server answers and the application
    /// works.
    fn finish(&mut self) {
        self.fixture.group.leave(OTHER_MEMBER);
        // The run continues for a few rounds after the last acknowledgement, so that the model
        // would notice a late second delivery.
        let mut idle_rounds = 0;
        for _ in 0..400 {
            let group = &self.fixture.group;
            let is_idle = group.cursor() == group.events.len() as u64
                && group.dead_letters.values().all(|dead_letter| dead_letter.redrive == 0);
            idle_rounds = if is_idle { idle_rounds + 1 } else { 0 };
            if idle_rounds > 10 {
                break;
            }
            self.fetch(false);
            self.receive(usize::MAX, 1_000);
            while !self.application.deliveries.is_empty() {
                self.finish_delivery(
                    0,
                    |_, delivery| delivery.ack(),
                    ApplicationModel::record_processed,
                );
            }
            self.send_naks(false);
            self.send_acks(false);
            self.fixture.advance_time(Duration::from_secs(3));
            self.handle_notices();
        }
        assert_eq!(
            self.fixture.group.cursor(),
            self.fixture.group.events.len() as u64,
            "some events were not acknowledged"
        );
        assert!(
            self.fixture.group.dead_letters.values().all(|dead_letter| dead_letter.redrive == 0),
            "a redriven dead letter is left"
        );
        assert_eq!(
            (self.fixture.tracker.outstanding, self.fixture.tracker.is_flushed()),
            (0, true)
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: ProptestConfig::default().cases * 6, ..ProptestConfig::default() })]

    #[test]
    fn events_are_processed_in_order_and_never_skipped_or_acknowledged_too_early(
        actions in proptest::collection::vec(action(), 1..120),
        window in 1..30_usize,
    ) {
        let fixture = TrackerFixture::with_window(window);
        let mut run = ModelRun { fixture, application: ApplicationModel::default() };
        actions.iter().for_each(|action| run.apply_action(action));
        run.finish();
    }
}
