//! The relay: copies the events of one consumer group to one destination until it is stopped.
//!
//! After any transient error the relay gives up its lease and repeats its startup steps, as after a
//! crash. So there is one recovery path for all errors.

use std::pin::pin;
use std::time::Duration;

use sluice_client::{Client, EventKind};
use sluice_connector_base::{Backoff, unless_stopped, with_jitter};
use tokio::time::sleep;

use crate::destination::Destination;
use crate::error::RelayError;
use crate::kinds::RelayedKinds;
use crate::lease::{acquire_lease, relay_consumer};
use crate::lease_binding::RelayBinding;
use crate::notice::{RelayCounts, RelayNotice};
use crate::session::RelaySession;

/// The default name of the consumer group.
pub const GROUP_DEFAULT: &str = "relay-nats";

/// The pause before a restart if the relay has published events since the previous restart.
/// Otherwise the pause is twice as long as the previous one. The value is small, because errors are
/// normal when two relays try to get the lease at the same time.
pub(crate) const PAUSE_MIN: Duration = Duration::from_millis(100);

/// The longest pause, without the random time that is added to each pause. It limits how late the
/// relay notices that a destination is available again.
pub(crate) const PAUSE_MAX: Duration = Duration::from_secs(2);

/// How often a relay reports its progress, by default.
pub(crate) const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// A relay with its settings. Create it with [`Self::new`], and then call [`Self::run`].
#[derive(Debug)]
#[must_use = "a relay does nothing until `run` is called"]
pub struct Relay<D> {
    client: Client,
    group: String,
    destination: D,
    kinds: RelayedKinds,
    progress_interval: Duration,
    counts: RelayCounts,
    /// The advice of the destination at the last start. It is reported only when it changes.
    advice: Option<&'static str>,
}

impl<D: Destination> Relay<D> {
    /// Relays the events of the cluster to which this client is connected, through the group
    /// [`GROUP_DEFAULT`].
    pub fn new(client: Client, destination: D) -> Self {
        Self {
            client,
            group: GROUP_DEFAULT.to_owned(),
            destination,
            kinds: RelayedKinds::ALL,
            progress_interval: PROGRESS_INTERVAL,
            counts: RelayCounts::default(),
            advice: None,
        }
    }

    /// Sets the consumer group that stores the progress. The relay creates a missing group. The
    /// group must receive the events of all kinds and products. Each destination needs a separate
    /// group.
    pub fn group(mut self, name: impl Into<String>) -> Self {
        self.group = name.into();
        self
    }

    /// Publishes only events of these kinds, and gaps. An empty list selects all. The other events
    /// are left out for good, also if a later relay selects their kinds.
    pub fn kinds(mut self, kinds: &[EventKind]) -> Self {
        self.kinds = RelayedKinds::new(kinds);
        self.destination.select_kinds(self.kinds.names());
        self
    }

    /// Sets the time between two reports of the progress. The default is 10 seconds.
    pub fn progress_every(mut self, interval: Duration) -> Self {
        self.progress_interval = interval;
        self
    }

    /// Publishes until `stop` completes. Then waits up to 5 seconds for the unacknowledged
    /// messages, and acknowledges their events. Calls `on_notice` with progress reports.
    ///
    /// # Errors
    /// An error that is not [transient](RelayError::is_transient), so that an operator has to act.
    /// No event is lost: a restarted relay continues where this one stopped.
    pub async fn run(
        mut self,
        stop: impl Future<Output = ()>,
        mut on_notice: impl FnMut(RelayNotice<'_>),
    ) -> Result<RelayCounts, RelayError> {
        let mut stop = pin!(stop);
        let mut backoff = Backoff::new(PAUSE_MIN, PAUSE_MAX);
        let mut binding =
            RelayBinding::new(relay_consumer(&self.client, &self.group)).kinds(self.kinds);
        loop {
            let stored_before = self.counts.stored_upto;
            let result = self.run_once(&mut binding, &mut stop, &mut on_notice).await;
            let error = match result {
                Ok(()) => return Ok(self.counts),
                Err(error) if error.is_transient() => error,
                Err(error) => {
                    if self.counts.events == 0 {
                        binding.withdraw().await;
                    }
                    return Err(error);
                }
            };
            self.counts.restarts += 1;
            if self.counts.stored_upto > stored_before {
                backoff.reset();
            }
            let pause = with_jitter(backoff.next_pause());
            on_notice(RelayNotice::Progress(self.counts));
            on_notice(RelayNotice::Restarting { error: &error, pause });
            if unless_stopped(&mut stop, sleep(pause)).await.is_none() {
                return Ok(self.counts);
            }
        }
    }

    /// Waits for the lease, and publishes until `stop` completes or an error occurs.
    async fn run_once(
        &mut self,
        binding: &mut RelayBinding,
        stop: &mut (impl Future<Output = ()> + Unpin),
        on_notice: &mut impl FnMut(RelayNotice<'_>),
    ) -> Result<(), RelayError> {
        let acquiring =
            acquire_lease(&self.client, &self.group, &mut self.destination, binding, on_notice);
        let Some(lease) = unless_stopped(&mut *stop, acquiring).await.transpose()? else {
            return Ok(());
        };
        self.counts.stored_upto = self.counts.stored_upto.max(lease.stored_upto);
        let advice = self.destination.advice();
        if let Some(text) = advice
            && advice != self.advice
        {
            on_notice(RelayNotice::Advice(text));
        }
        self.advice = advice;
        let empty_after = lease.is_empty.then_some(lease.stored_upto);
        let mut session =
            RelaySession::new(lease, self.kinds, &mut self.destination, &mut self.counts);
        let publishing = session.run(self.progress_interval, stop, on_notice);
        let result = unless_stopped(binding.await_change(), publishing).await;
        // Acknowledges the stored events and releases the lease at once. If the servers cannot be
        // reached, the lease ends with the session timeout.
        let _ = session.close().await;
        let result = result.unwrap_or(Err(RelayError::BindingChanged));
        if let Err(RelayError::MissingEvent { sequence }) = result
            && empty_after == Some(sequence - 1)
        {
            // The cursor has passed the missing event, and the next start would continue there.
            // If the group was removed, the next start creates it again.
            let _ = self.client.seek_group(&self.group, sequence - 1).await?;
        }
        result
    }
}
