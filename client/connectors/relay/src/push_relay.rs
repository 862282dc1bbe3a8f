//! The relay for destinations that cannot tell which events they have.
//!
//! The group is the only record of the progress, so an event is acknowledged after the destination
//! has confirmed it. After an error the relay keeps its lease and its queue, and repeats only what
//! is not confirmed. Starting again from the cursor would add many copies with each attempt.

use std::future::ready;
use std::pin::pin;
use std::time::Duration;

use sluice_client::{Client, Consumer, ConsumerMessage, EventType};
use sluice_connector_base::{Backoff, GroupRead, read_group, unless_stopped, with_jitter};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::destination::DestinationError;
use crate::error::RelayError;
use crate::lease::{POLL_INTERVAL, check_unfiltered, join_group, read_own_group};
use crate::message::{Message, TrueMessage};
use crate::notice::{RelayCounts, RelayNotice};
use crate::push_queue::{PushEntry, PushError, PushQueue, PushState, QUEUE_LEN_MAX};
#[cfg(feature = "rabbitmq")]
use crate::rabbitmq::RabbitmqDestination;
use crate::relay::{PAUSE_MAX, PAUSE_MIN, PROGRESS_INTERVAL};
use crate::session::DRAIN_MAX;
use crate::webhook::WebhookDestination;

/// How often a relay without events checks its connection and its lease.
const IDLE_INTERVAL: Duration = Duration::from_millis(100);

/// A relay that cannot connect for this long gives up its lease, so that another one can try.
const UNREACHABLE_MAX: Duration = Duration::from_secs(30);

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
    /// The bits of the kinds to send.
    kinds: u32,
    progress_interval: Duration,
}

impl PushRelay {
    /// Relays the events of this client's cluster, through the destination's default group.
    pub fn new(client: Client, destination: impl Into<PushDestination>) -> Self {
        let destination = destination.into();
        let group = destination.default_group().to_owned();
        Self { client, group, destination, kinds: u32::MAX, progress_interval: PROGRESS_INTERVAL }
    }

    /// See [`crate::Relay::group`].
    pub fn group(mut self, name: impl Into<String>) -> Self {
        self.group = name.into();
        self
    }

    /// Sends only events of these kinds, and acknowledges the others. An empty list selects all.
    pub fn kinds(mut self, kinds: &[EventType]) -> Self {
        let bits = kinds.iter().map(|kind| kind.bit());
        self.kinds = bits.reduce(|mask, bit| mask | bit).unwrap_or(u32::MAX);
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
            relay: self,
            on_notice: &mut on_notice,
            is_stopping,
            queue: PushQueue::new(),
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

/// The destination of a [`PushRelay`].
#[derive(Debug)]
#[non_exhaustive]
pub enum PushDestination {
    /// An HTTP endpoint.
    Webhook(Box<WebhookDestination>),
    /// An exchange of RabbitMQ.
    #[cfg(feature = "rabbitmq")]
    Rabbitmq(Box<RabbitmqDestination>),
}

impl From<WebhookDestination> for PushDestination {
    fn from(webhook: WebhookDestination) -> Self {
        Self::Webhook(Box::new(webhook))
    }
}

#[cfg(feature = "rabbitmq")]
impl From<RabbitmqDestination> for PushDestination {
    fn from(rabbitmq: RabbitmqDestination) -> Self {
        Self::Rabbitmq(Box::new(rabbitmq))
    }
}

impl PushDestination {
    /// The name of the consumer group, unless the relay is given another one.
    pub fn default_group(&self) -> &'static str {
        match self {
            Self::Webhook(_) => "relay-webhook",
            #[cfg(feature = "rabbitmq")]
            Self::Rabbitmq(_) => "relay-rabbitmq",
        }
    }

    /// Connects if necessary, and keeps an idle connection alive.
    async fn connect(&mut self) -> Result<(), DestinationError> {
        match self {
            Self::Webhook(webhook) => webhook.connect().await,
            #[cfg(feature = "rabbitmq")]
            Self::Rabbitmq(rabbitmq) => rabbitmq.connect().await,
        }
    }

    /// Sends waiting messages, and records the next answer. It follows a successful
    /// [`Self::connect`], and the first message is neither stored nor refused.
    async fn push(&mut self, queue: &mut PushQueue) -> Result<(), PushError> {
        match self {
            Self::Webhook(webhook) => webhook.push(queue).await,
            #[cfg(feature = "rabbitmq")]
            Self::Rabbitmq(rabbitmq) => Ok(rabbitmq.push(queue).await?),
        }
    }

    /// Disconnects, and forgets what it knows about the messages of the queue.
    async fn close(&mut self) {
        match self {
            Self::Webhook(webhook) => webhook.close(),
            #[cfg(feature = "rabbitmq")]
            Self::Rabbitmq(rabbitmq) => rabbitmq.close().await,
        }
    }
}

struct PushLoop<'a> {
    relay: PushRelay,
    on_notice: &'a mut (dyn FnMut(RelayNotice<'_>) + Send),
    is_stopping: watch::Receiver<bool>,
    queue: PushQueue,
    counts: RelayCounts,
    reported: (Instant, RelayCounts),
    backoff: Backoff,
}

impl PushLoop<'_> {
    async fn run(mut self) -> Result<RelayCounts, RelayError> {
        while !*self.is_stopping.borrow() {
            let result = self.run_with_lease().await;
            self.relay.destination.close().await;
            if let Err(error) = result {
                self.pause_after(error, Duration::ZERO).await?;
            }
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
        let result = unless_stopped(self.await_stop(DRAIN_MAX), self.send(&mut consumer)).await;
        // The next lease gets the events again, but the group reports a gap only once.
        self.queue.retain_mut(|entry| {
            entry.state = PushState::Waiting;
            entry.delivery.is_none()
        });
        // If the servers cannot be reached, the lease ends with the session timeout.
        let _ = consumer.close().await;
        result.unwrap_or(Ok(()))
    }

    async fn join_free_group(&mut self) -> Result<Consumer, RelayError> {
        let PushRelay { client, group: name, destination, .. } = &mut self.relay;
        let mut has_reported_standby = false;
        loop {
            destination.connect().await?;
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

    /// Sends until the relay is stopped, or must give up its lease.
    async fn send(&mut self, consumer: &mut Consumer) -> Result<(), RelayError> {
        let epoch = consumer.epoch();
        let group = read_own_group(&self.relay.client, &self.relay.group).await?;
        self.counts.stored_upto = group.cursor;
        self.report_start();
        let (mut reached_at, mut has_failed) = (Instant::now(), false);
        while !*self.is_stopping.borrow() {
            self.receive(consumer).await?;
            if consumer.epoch() != epoch {
                return Err(RelayError::GroupChanged);
            }
            let result = match self.relay.destination.connect().await {
                Err(error) if reached_at.elapsed() > UNREACHABLE_MAX => return Err(error.into()),
                Err(error) => Err(error.into()),
                Ok(()) => {
                    reached_at = Instant::now();
                    self.push().await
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
            while !self.queue.is_empty() && self.push().await.is_ok() {}
        }
        Ok(())
    }

    /// Appends the events that have arrived. Waits a while for some if the queue is empty.
    async fn receive(&mut self, consumer: &mut Consumer) -> Result<(), RelayError> {
        let capacity = QUEUE_LEN_MAX - self.queue.len();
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

    fn append(&mut self, received: ConsumerMessage) {
        let (message, delivery) = match received {
            ConsumerMessage::Event(delivery) => {
                let event = *delivery.true_event();
                // An operator has asked for a redriven event, whatever its kind is.
                if event.kind.bit() & self.relay.kinds == 0 && !delivery.is_redriven() {
                    let _ = delivery.ack();
                    return;
                }
                (TrueMessage::new(event, delivery.texts().clone()), Some(delivery))
            }
            ConsumerMessage::Gap { from, to } => {
                self.counts.gaps += 1;
                (self.on_notice)(RelayNotice::Gap { from, to });
                (Message::Gap { from, to }.into(), None)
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
    async fn push(&mut self) -> Result<bool, PushError> {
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
            let Some(delivery) = entry.delivery.take() else { continue };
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
