//! The main loop of a relay that has a lease. It receives events from the group, publishes them,
//! and acknowledges them when the destination has stored them.
//!
//! A limited number of messages is in flight at a time. The session ends if an event is missing or
//! out of order, and [`crate::relay`] then starts a new one.
//!
//! An event that is left out is acknowledged only when the destination has stored its sequence or a
//! greater one. So a cursor beyond the destination still means that messages are missing.

use std::collections::VecDeque;
use std::time::Duration;

use sluice_client::{ConsumeError, Consumer, ConsumerMessage, Delivery};
use sluice_connector_base::{GroupRead, read_group};
use tokio::time::{Instant, Interval, MissedTickBehavior, interval, timeout_at};

use crate::destination::{Destination, DestinationError};
use crate::error::RelayError;
use crate::kinds::RelayedKinds;
use crate::lease::RelayLease;
use crate::message::Message;
use crate::notice::{RelayCounts, RelayNotice};
use crate::sequence_tracker::{EventOrder, SequenceTracker};

/// The maximum number of events that the relay takes from the group at once. A small number leaves
/// time to acknowledge stored events in between.
const BATCH_MAX: usize = 256;

/// How often the relay checks that it is still the only member of its group.
const MEMBERSHIP_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// How long events that are left out wait for a message, before they get a record of their own. A
/// shorter time would cause more records, and a longer one lets the group lag.
const LEFT_OUT_WAIT: Duration = Duration::from_secs(1);

/// The events that were left out since the last message.
#[derive(Clone, Copy, Debug)]
struct LeftOutEvents {
    from: u64,
    to: u64,
    since: Instant,
}

/// How long a session that ends continues to store its outstanding messages. A distant broker
/// that takes them one by one could need minutes.
pub(crate) const DRAIN_MAX: Duration = Duration::from_secs(5);

/// The state of a relay that publishes. It is created from a lease. Call `run`, then `close`.
#[derive(Debug)]
pub(crate) struct RelaySession<'a, D> {
    consumer: Consumer,
    /// The epoch of the group in which this relay is the only member.
    epoch: u64,
    destination: &'a mut D,
    counts: &'a mut RelayCounts,
    sequence_tracker: SequenceTracker,
    /// All events up to this sequence are stored.
    stored_upto: u64,
    kinds: RelayedKinds,
    left_out: Option<LeftOutEvents>,
    /// The sequence of each event that is published and not yet stored.
    events: VecDeque<u64>,
    /// The same for the end of each gap.
    gaps: Vec<u64>,
    /// Redriven dead letters that are not yet stored. Each is acknowledged separately.
    redriven: Vec<Delivery>,
}

impl<'a, D: Destination> RelaySession<'a, D> {
    pub(crate) fn new(
        lease: RelayLease,
        kinds: RelayedKinds,
        destination: &'a mut D,
        counts: &'a mut RelayCounts,
    ) -> Self {
        let RelayLease { consumer, epoch, stored_upto: after, .. } = lease;
        let sequence_tracker = SequenceTracker::new(after);
        Self {
            consumer,
            epoch,
            destination,
            counts,
            sequence_tracker,
            stored_upto: after,
            kinds,
            left_out: None,
            events: VecDeque::new(),
            gaps: Vec::new(),
            redriven: Vec::new(),
        }
    }

    /// Publishes events until `stop` completes, then waits a while for the outstanding messages.
    pub(crate) async fn run(
        &mut self,
        progress_interval: Duration,
        stop: &mut (impl Future<Output = ()> + Unpin),
        on_notice: &mut impl FnMut(RelayNotice<'_>),
    ) -> Result<(), RelayError> {
        let mut progress_timer = timer(progress_interval);
        let mut membership_timer = timer(MEMBERSHIP_CHECK_INTERVAL);
        let outstanding_max = self.destination.outstanding_max();
        let mut reported = *self.counts;
        let mut advice = self.destination.advice();
        loop {
            let capacity =
                outstanding_max.saturating_sub(self.destination.outstanding()).min(BATCH_MAX);
            tokio::select! {
                () = &mut *stop => return self.drain().await,
                stored = self.destination.wait_stored() => self.record_stored(stored?),
                read = read_group(&mut self.consumer, capacity), if capacity > 0 => match read {
                    GroupRead::Messages(batch) => self.publish(batch, on_notice).await?,
                    GroupRead::Interrupted(error) => {
                        on_notice(RelayNotice::ConsumerError { error: &error });
                    }
                    GroupRead::Ended(Err(error)) => return Err(error.into()),
                    // Not expected: the consumer ends only after a permanent error, which is
                    // returned above.
                    GroupRead::Ended(Ok(())) => {
                        let sequence = self.sequence_tracker.last_published() + 1;
                        return Err(RelayError::MissingEvent { sequence });
                    }
                },
                _ = membership_timer.tick() => {
                    // Events that another member has acknowledged are not delivered to this relay.
                    // Without this check it would notice only when a later event arrives.
                    if self.consumer.epoch() != self.epoch {
                        return Err(RelayError::OtherMemberJoined);
                    }
                    if self.left_out.is_some_and(|it| it.since.elapsed() >= LEFT_OUT_WAIT) {
                        self.publish_left_out().await?;
                    }
                    if let Some(text) = self.destination.advice().filter(|it| Some(*it) != advice) {
                        advice = Some(text);
                        on_notice(RelayNotice::Advice(text));
                    }
                }
                _ = progress_timer.tick() => {
                    if reported != *self.counts {
                        reported = *self.counts;
                        on_notice(RelayNotice::Progress(reported));
                    }
                }
            }
        }
    }

    /// Acknowledges the stored events, and leaves the group.
    pub(crate) async fn close(self) -> Result<(), ConsumeError> {
        self.consumer.close().await
    }

    /// Waits up to [`DRAIN_MAX`] until all outstanding messages are stored. A transient error only
    /// ends the wait, because a relay that was asked to stop must not restart. The next session
    /// publishes the events that were not stored.
    async fn drain(&mut self) -> Result<(), RelayError> {
        let end = Instant::now() + DRAIN_MAX;
        match self.publish_left_out().await {
            Err(DestinationError::Transient(_)) => return Ok(()),
            result => result?,
        }
        while self.destination.outstanding() > 0 {
            match timeout_at(end, self.destination.wait_stored()).await {
                Ok(Ok(stored)) => self.record_stored(stored),
                Ok(Err(DestinationError::Transient(_))) | Err(_) => break,
                Ok(Err(error)) => return Err(error.into()),
            }
        }
        Ok(())
    }

    /// Publishes the events of a batch in the order of their sequences.
    async fn publish(
        &mut self,
        batch: Vec<ConsumerMessage>,
        on_notice: &mut impl FnMut(RelayNotice<'_>),
    ) -> Result<(), RelayError> {
        let duplicates_before = self.counts.duplicates;
        for message in batch {
            #[warn(clippy::wildcard_enum_match_arm)]
            match message {
                ConsumerMessage::Event(delivery) => {
                    let message = Message::Event(*delivery.event(), delivery.texts().clone());
                    if let Some(advice) = self.kinds.missed_refund(&delivery) {
                        on_notice(RelayNotice::Advice(&advice));
                    }
                    self.retain_delivery(delivery);
                    self.publish_in_order(&message).await?;
                }
                // The event has become a dead letter of the group. This session has had its
                // delivery, so it is a duplicate and is not published.
                ConsumerMessage::Parked { event, .. } => {
                    self.publish_in_order(&Message::Event(event, Default::default())).await?;
                }
                ConsumerMessage::Gap { from, to } => {
                    self.sequence_tracker.add_gap(from, to);
                    // The destination may have its message already.
                    self.consumer.ack_gaps(0..=self.stored_upto);
                }
                other => unreachable!("unknown message of the consumer: {other:?}"),
            }
            if let Some((from, to)) = self.sequence_tracker.take_gap() {
                on_notice(RelayNotice::Gap { from, to });
                self.gaps.push(to);
                self.left_out = None;
                self.destination.publish(&Message::Gap { from, to }).await?;
            }
        }
        if self.counts.duplicates > duplicates_before {
            // Duplicates are not published again, so the destination may never report progress for
            // them. Those that are already stored must therefore be acknowledged now.
            self.acknowledge();
        }
        Ok(())
    }

    /// Keeps a delivery open until its event is stored. Later, one call acknowledges all events up
    /// to a sequence. Redriven dead letters must be acknowledged one by one, so they are collected.
    fn retain_delivery(&mut self, delivery: Delivery) {
        if !delivery.is_redriven() {
            delivery.defer_ack();
        } else if delivery.event().sequence > self.stored_upto {
            self.redriven.push(delivery);
        } else {
            // An error means that the delivery was revoked. The event is then delivered again.
            let _ = delivery.ack();
        }
    }

    /// Publishes an event if it is the next one. Fails if an earlier event has not arrived.
    async fn publish_in_order(&mut self, message: &Message) -> Result<(), RelayError> {
        match self.sequence_tracker.accept(message.sequence()) {
            EventOrder::Next => self.publish_or_leave_out(message).await?,
            EventOrder::Duplicate => self.counts.duplicates += 1,
            EventOrder::MissingBefore(sequence) => {
                // The events before the missing one may only be queued so far.
                self.drain().await?;
                return Err(RelayError::MissingEvent { sequence });
            }
        }
        Ok(())
    }

    async fn publish_or_leave_out(&mut self, message: &Message) -> Result<(), DestinationError> {
        let to = message.sequence();
        // Each receiver must erase a forgotten customer.
        if message
            .event()
            .is_none_or(|(it, _)| self.kinds.contains(it.kind) || it.last_told_group().is_some())
        {
            self.left_out = None;
            self.events.push_back(to);
            return self.destination.publish(message).await;
        }
        let first = || LeftOutEvents { from: to, to, since: Instant::now() };
        let left_out = self.left_out.get_or_insert_with(first);
        left_out.to = to;
        // Their deliveries are open, and must not fill the window of the consumer.
        if to - left_out.from >= self.destination.outstanding_max() as u64 {
            self.publish_left_out().await?;
        }
        Ok(())
    }

    async fn publish_left_out(&mut self) -> Result<(), DestinationError> {
        let Some(LeftOutEvents { from, to, .. }) = self.left_out.take() else { return Ok(()) };
        self.destination.publish_left_out(from, to).await
    }

    /// Records that the destination has stored all events up to this sequence.
    fn record_stored(&mut self, stored: u64) {
        if stored <= self.stored_upto {
            return;
        }
        let events = self.events.partition_point(|sequence| *sequence <= stored);
        self.events.drain(..events);
        self.counts.events += events as u64;
        self.counts.gaps += self.gaps.extract_if(.., |to| *to <= stored).count() as u64;
        self.stored_upto = stored;
        self.counts.stored_upto = stored;
        self.acknowledge();
    }

    fn acknowledge(&mut self) {
        // An error means that some deliveries were revoked. They are delivered again, and then
        // recognised as duplicates.
        let _ = self.consumer.ack_through(self.stored_upto);
        let stored = self.stored_upto;
        self.consumer.ack_gaps(0..=stored);
        for delivery in self.redriven.extract_if(.., |delivery| delivery.event().sequence <= stored)
        {
            let _ = delivery.ack();
        }
    }
}

fn timer(period: Duration) -> Interval {
    let mut timer = interval(period.max(Duration::from_millis(1)));
    timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
    timer
}
