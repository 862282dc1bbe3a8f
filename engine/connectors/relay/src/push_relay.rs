//! The relay for destinations that cannot tell which events they have.
//!
//! The group is the only record of the progress, so an event is acknowledged after the destination
//! has confirmed it. After an error the relay keeps its lease and its queue, and repeats only what
//! is not confirmed. Starting again from the cursor would add many copies with each attempt.
//!
//! A gap message that the destination refuses cannot become a dead letter. The relay repeats it
//! between later events, and the cursor stays before it, so that a restart does not lose it.

use std::future::ready;
use std::pin::pin;
use std::time::Duration;

use sluice_client::{Client, Consumer, ConsumerMessage, EventKind};
use sluice_connector_base::{
    Backoff, DestinationIdentity, GroupRead, read_group, unless_stopped, with_jitter,
};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::error::RelayError;
use crate::kinds::RelayedKinds;
use crate::lease::{POLL_INTERVAL, check_unfiltered, join_group, read_own_group, relay_consumer};
use crate::lease_binding::RelayBinding;
use crate::message::Message;
use crate::notice::{RelayCounts, RelayNotice};
use crate::push_destination::PushDestination;
use crate::push_queue::{PushEntry, PushError, PushQueue, PushState, QUEUE_LEN_MAX};
use crate::relay::{PAUSE_MAX, PAUSE_MIN, PROGRESS_INTERVAL};
use crate::session::DRAIN_MAX;

/// How often a relay without events checks its connection and its lease.
const IDLE_INTERVAL: Duration = Duration::from_millis(100);

/// A relay that cannot connect for this long gives up its lease, so that another one can try.
const UNREACHABLE_MAX: Duration = Duration::from_secs(30);

/// The first and the longest pause before a refused gap message is sent again.
const GAP_PAUSE_MIN: Duration = Duration::from_secs(1);
const GAP_PAUSE_MAX: Duration = Duration::from_secs(10);

/// Sends each event at least once. Create it with [`Self::new`], and then call [`Self::run`].
///
/// Only one relay of a group sends, and the others wait. An event that a working destination
/// refuses becomes a dead letter of the group.
#[derive(Debug)]
#[must_use = "a relay does nothing until `run` is called"]
pub struct PushRelay {
    client: Client,
    group: String,
    destination: PushDestination,
    kinds: RelayedKinds,
    accepts_gaps: bool,
    progress_interval: Duration,
}

impl PushRelay {
    /// Relays the events of this client's cluster, through the destination's default group.
    pub fn new(client: Client, destination: impl Into<PushDestination>) -> Self {
        let destination = destination.into();
        let group = destination.default_group().to_owned();
        Self {
            client,
            group,
            destination,
            kinds: RelayedKinds::ALL,
            accepts_gaps: false,
            progress_interval: PROGRESS_INTERVAL,
        }
    }

    /// See [`crate::Relay::group`].
    pub fn group(mut self, name: impl Into<String>) -> Self {
        self.group = name.into();
        self
    }

    /// Sends only events of these kinds, and acknowledges the others. An empty list selects all.
    pub fn kinds(mut self, kinds: &[EventKind]) -> Self {
        self.kinds = RelayedKinds::new(kinds);
        self
    }

    /// Leaves out a gap message that the destination refuses. By default, the relay repeats it, and
    /// the group lags until the destination has taken it.
    pub fn accept_gaps(mut self, accepts: bool) -> Self {
        self.accepts_gaps = accepts;
        self
    }

    /// See [`crate::Relay::progress_every`].
    pub fn progress_every(mut self, interval: Duration) -> Self {
        self.progress_interval = interval;
        self
    }

    /// Sends until `stop` completes. Then waits up to 5 seconds for the outstanding answers.
    ///
    /// # Errors
    /// As [`crate::Relay::run`].
    pub async fn run(
        self,
        stop: impl Future<Output = ()>,
        mut on_notice: impl FnMut(RelayNotice<'_>) + Send,
    ) -> Result<RelayCounts, RelayError> {
        let (request_stop, is_stopping) = watch::channel(false);
        let running = PushLoop {
            binding: RelayBinding::new(relay_consumer(&self.client, &self.group)),
            relay: self,
            on_notice: &mut on_notice,
            is_stopping,
            queue: PushQueue::new(),
            refused_gaps: Vec::new(),
            gap_backoff: Backoff::new(GAP_PAUSE_MIN, GAP_PAUSE_MAX),
            counts: RelayCounts::default(),
            reported: (Instant::now(), RelayCounts::default()),
            backoff: Backoff::new(PAUSE_MIN, PAUSE_MAX),
        };
        let mut running = pin!(running.run());
        if let Some(result) = unless_stopped(stop, &mut running).await {
            return result;
        }
        request_stop.send_replace(true);
        running.await
    }
}

struct PushLoop<'a> {
    relay: PushRelay,
    binding: RelayBinding,
    on_notice: &'a mut (dyn FnMut(RelayNotice<'_>) + Send),
    is_stopping: watch::Receiver<bool>,
    queue: PushQueue,
    /// Each with the time of its next attempt.
    refused_gaps: Vec<(Instant, Message)>,
    gap_backoff: Backoff,
    counts: RelayCounts,
    reported: (Instant, RelayCounts),
    backoff: Backoff,
}

impl PushLoop<'_> {
    async fn run(mut self) -> Result<RelayCounts, RelayError> {
        while !*self.is_stopping.borrow() {
            let result = self.run_with_lease().await;
            self.relay.destination.close().await;
            let Err(error) = result else { continue };
            if !error.is_transient() && self.counts.events == 0 {
                self.binding.withdraw().await;
            }
            self.pause_after(error, Duration::ZERO).await?;
        }
        Ok(self.counts)
    }

    /// Completes this long after the request to stop.
    fn await_stop(&self, delay: Duration) -> impl Future<Output = ()> + use<> {
        let mut is_stopping = self.is_stopping.clone();
        async move {
            let _ = is_stopping.wait_for(|is_stopping| *is_stopping).await;
            sleep(delay).await;
        }
    }

    /// Reports a transient error and pauses. Returns any other error.
    async fn pause_after(&mut self, error: RelayError, min: Duration) -> Result<(), RelayError> {
        if !error.is_transient() {
            return Err(error);
        }
        if !*self.is_stopping.borrow() {
            self.counts.restarts += 1;
            let pause = with_jitter(self.backoff.next_pause()).max(min);
            (self.on_notice)(RelayNotice::Progress(self.counts));
            (self.on_notice)(RelayNotice::Restarting { error: &error, pause });
            unless_stopped(self.await_stop(Duration::ZERO), sleep(pause)).await;
        }
        Ok(())
    }

    async fn run_with_lease(&mut self) -> Result<(), RelayError> {
        let joined = unless_stopped(self.await_stop(Duration::ZERO), self.join_free_group()).await;
        let Some(mut consumer) = joined.transpose()? else { return Ok(()) };
        let result =
            unless_stopped(self.await_stop(DRAIN_MAX), self.send_while_bound(&mut consumer)).await;
        // The next lease gets these events and gaps again.
        self.queue.clear();
        self.refused_gaps.clear();
        // If the servers cannot be reached, the lease ends with the session timeout.
        let _ = consumer.close().await;
        result.unwrap_or(Ok(()))
    }

    /// Two relays that send different kinds would each skip the events of the other.
    fn identity(&self) -> Option<DestinationIdentity> {
        let mut identity = self.relay.destination.identity();
        identity.selection += &self.relay.kinds.selection();
        Some(identity)
    }

    async fn check_cluster(&mut self) -> Result<(), RelayError> {
        let PushRelay { client, group, destination, .. } = &mut self.relay;
        let Some(rocketmq) = destination.as_rocketmq() else { return Ok(()) };
        rocketmq.check_cluster(client, group).await
    }

    /// Reports the findings of the group's member, and stores what the next one must know.
    async fn record_findings(&mut self) -> Result<(), RelayError> {
        self.report_findings().await;
        let PushRelay { client, group, destination, .. } = &mut self.relay;
        let Some(rocketmq) = destination.as_rocketmq() else { return Ok(()) };
        rocketmq.store_label(client, group).await
    }

    async fn report_findings(&mut self) {
        while let Some(warning) = self.relay.destination.take_warning() {
            (self.on_notice)(RelayNotice::Advice(&warning));
        }
        self.binding.report_loss(self.relay.destination.take_loss(), self.on_notice).await;
    }

    async fn join_free_group(&mut self) -> Result<Consumer, RelayError> {
        let client = &self.relay.client.clone();
        let name = &self.relay.group.clone();
        let mut has_reported_standby = false;
        self.binding.check_name(self.identity()).await?;
        loop {
            self.relay.destination.connect().await?;
            self.check_cluster().await?;
            let is_first = self.binding.claim(self.identity(), self.on_notice).await?;
            self.relay.destination.declare().await?;
            if is_first {
                // A destination that is new to the group has lost nothing.
                self.relay.destination.take_loss();
            }
            self.report_findings().await;
            let Some(group) = client.group(name).await? else { break };
            check_unfiltered(name, &group.settings)?;
            if group.members == 0 {
                break;
            }
            if !std::mem::replace(&mut has_reported_standby, true) {
                (self.on_notice)(RelayNotice::Standby);
            }
            sleep(with_jitter(POLL_INTERVAL)).await;
        }
        Ok(join_group(client, name, QUEUE_LEN_MAX).await?)
    }

    async fn send_while_bound(&mut self, consumer: &mut Consumer) -> Result<(), RelayError> {
        self.check_cluster().await?;
        self.binding.confirm(self.identity()).await?;
        if let Some(rocketmq) = self.relay.destination.as_rocketmq() {
            rocketmq.take_over();
        }
        let result = unless_stopped(self.binding.await_change(), self.send(consumer)).await;
        // The last answers can have shown a loss.
        let recorded = self.record_findings().await;
        result.unwrap_or(Err(RelayError::BindingChanged)).and(recorded)
    }

    /// Sends until the relay is stopped, or must give up its lease.
    async fn send(&mut self, consumer: &mut Consumer) -> Result<(), RelayError> {
        let epoch = consumer.epoch();
        let group = read_own_group(&self.relay.client, &self.relay.group).await?;
        self.counts.stored_upto = group.cursor;
        self.report_start();
        let mut reached_at = Instant::now();
        let mut has_failed = false;
        while !*self.is_stopping.borrow() {
            self.repeat_gaps();
            self.receive(consumer).await?;
            if consumer.epoch() != epoch {
                return Err(RelayError::GroupChanged);
            }
            let result = match self.relay.destination.connect_and_check().await {
                Err(error) if reached_at.elapsed() > UNREACHABLE_MAX => return Err(error.into()),
                Err(error) => Err(error.into()),
                Ok(()) => {
                    reached_at = Instant::now();
                    self.record_findings().await?;
                    self.push(consumer).await
                }
            };
            match result {
                Ok(true) if std::mem::take(&mut has_failed) => self.report_start(),
                Ok(_) => self.report_progress(),
                Err(PushError { error, retry_after }) => {
                    has_failed = true;
                    self.pause_after(error.into(), retry_after).await?;
                }
            }
        }
        let unsent = self.queue.iter().position(|entry| entry.state == PushState::Waiting);
        let last_sent = self.queue.iter().rposition(|entry| entry.state != PushState::Waiting);
        // After a failure, messages wait among those that were sent. They are not tried again.
        if unsent.is_none() || unsent > last_sent {
            self.queue.truncate(unsent.unwrap_or(usize::MAX));
            while !self.queue.is_empty() && self.push(consumer).await.is_ok() {}
        }
        Ok(())
    }

    /// Appends the events that have arrived. Waits a while for some if the queue is empty.
    async fn receive(&mut self, consumer: &mut Consumer) -> Result<(), RelayError> {
        let capacity = QUEUE_LEN_MAX.saturating_sub(self.queue.len());
        let reading = read_group(consumer, capacity);
        let read = tokio::select! {
            biased;
            read = reading, if capacity > 0 => read,
            () = ready(()), if !self.queue.is_empty() => return Ok(()),
            () = sleep(IDLE_INTERVAL) => return Ok(()),
        };
        match read {
            GroupRead::Messages(batch) => batch.into_iter().for_each(|item| self.append(item)),
            GroupRead::Interrupted(error) => {
                (self.on_notice)(RelayNotice::ConsumerError { error: &error });
            }
            GroupRead::Ended(Err(error)) => return Err(error.into()),
            GroupRead::Ended(Ok(())) => return Err(RelayError::GroupChanged),
        }
        Ok(())
    }

    #[warn(clippy::wildcard_enum_match_arm)]
    fn append(&mut self, received: ConsumerMessage) {
        let (message, delivery) = match received {
            ConsumerMessage::Event(delivery) => {
                let event = *delivery.event();
                // An operator has asked for a redriven event, whatever its kind is. And each
                // receiver must erase a forgotten customer.
                let is_wanted =
                    self.relay.kinds.contains(event.kind) || event.last_told_group().is_some();
                if !is_wanted && !delivery.is_redriven() {
                    if let Some(advice) = self.relay.kinds.missed_refund(&delivery) {
                        (self.on_notice)(RelayNotice::Advice(&advice));
                    }
                    let _ = delivery.ack();
                    return;
                }
                (Message::Event(event, delivery.texts().clone()), Some(delivery))
            }
            ConsumerMessage::Gap { from, to } => {
                (self.on_notice)(RelayNotice::Gap { from, to });
                (Message::Gap { from, to }, None)
            }
            ConsumerMessage::Parked { event, attempts } => {
                self.counts.dead_letters += 1;
                (self.on_notice)(RelayNotice::DeadLetter { sequence: event.sequence, attempts });
                return;
            }
            other => unreachable!("unknown message of the consumer: {other:?}"),
        };
        self.queue.push_back(PushEntry { message, state: PushState::Waiting, delivery });
    }

    /// Makes one attempt, and passes its results to the group. Returns `false` if the first message
    /// of the queue is still there.
    async fn push(&mut self, consumer: &mut Consumer) -> Result<bool, PushError> {
        if self.queue.is_empty() {
            return Ok(true);
        }
        let result = self.relay.destination.push(&mut self.queue).await;
        let len_before = self.queue.len();
        let is_done = |entry: &mut PushEntry| {
            matches!(entry.state, PushState::Stored | PushState::Refused(_))
        };
        while let Some(mut entry) = self.queue.pop_front_if(is_done) {
            self.backoff.reset();
            self.counts.stored_upto = self.counts.stored_upto.max(entry.message.sequence());
            let Some(delivery) = entry.delivery.take() else {
                self.settle_gap(&entry, consumer);
                continue;
            };
            // An error means that the delivery was revoked. The event is then delivered again.
            let _ = if let PushState::Refused(code) = entry.state {
                delivery.park(code.into())
            } else {
                self.counts.events += 1;
                delivery.ack()
            };
        }
        result.map(|()| self.queue.len() < len_before)
    }

    /// Acknowledges a gap that the destination has answered, or keeps it for another attempt.
    fn settle_gap(&mut self, entry: &PushEntry, consumer: &mut Consumer) {
        let Message::Gap { from, to } = entry.message else {
            unreachable!("each event has a delivery")
        };
        let PushState::Refused(code) = entry.state else {
            self.counts.gaps += 1;
            self.gap_backoff.reset();
            return consumer.ack_gaps(to..=to);
        };
        if self.relay.accepts_gaps {
            (self.on_notice)(RelayNotice::GapSkipped { from, to });
            return consumer.ack_gaps(to..=to);
        }
        let message = format!(
            "the message that events {from} to {to} are missing was not delivered: {}, or start the \
             relay with --accept-gap. Until then, the relay repeats this message, and sends later \
             events without acknowledging them, so the group lags",
            self.relay.destination.explain_refused_gap(code)
        );
        (self.on_notice)(RelayNotice::GapRefused { from, to, message: &message });
        let due = Instant::now() + self.gap_backoff.next_pause();
        self.refused_gaps.push((due, entry.message.clone()));
    }

    fn repeat_gaps(&mut self) {
        for (_, message) in self.refused_gaps.extract_if(.., |(due, _)| *due <= Instant::now()) {
            self.queue.push_back(PushEntry { message, state: PushState::Waiting, delivery: None });
        }
    }

    fn report_start(&mut self) {
        (self.on_notice)(RelayNotice::Started { after: self.counts.stored_upto, is_empty: false });
    }

    fn report_progress(&mut self) {
        let (reported_at, counts) = self.reported;
        if counts != self.counts && reported_at.elapsed() >= self.relay.progress_interval {
            self.reported = (Instant::now(), self.counts);
            (self.on_notice)(RelayNotice::Progress(self.counts));
        }
    }
}
