//! Cuts the queue into batches, and decides what each answer means.
//!
//! One request is in flight at a time, so events arrive in order. Many receivers answer 400 both to
//! a bad event and to a bad signature. So a refusal counts against the events only if the endpoint
//! then accepts *probes*: signed batches without events.

use std::fmt::Display;
use std::time::Duration;

use sluice_connector_base::DestinationIdentity;
use tokio::time::sleep;

use super::endpoint::{EndpointAnswer, WebhookEndpoint};
use super::payload::WebhookPayload;
use super::secrets::WebhookSecrets;
use super::target::WebhookTarget;
use crate::destination::DestinationError;
use crate::push_queue::{PushError, PushQueue, PushState};
use crate::setting::{SettingError, check_source};
use crate::socket::SocketError;

/// Usual events then stay below the 20 kB that the specification recommends.
const BATCH_DEFAULT: usize = 50;

/// The specification recommends 15 to 30 seconds.
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(15);

/// An event becomes a dead letter after this many refusals in a row, alone in its batch.
const REFUSALS_MAX: u32 = 3;

const PAUSE_AFTER_REFUSAL: Duration = Duration::from_millis(200);

/// The probes after each refusal. With one, a load balancer that alternates between a right and a
/// wrong secret would refuse each event, and accept each probe.
const PROBES: usize = 3;

/// A batch that was halved doubles after this many successes in a row.
const SUCCESSES_TO_GROW: u32 = 32;

/// Posts the events of a [`crate::PushRelay`] to one URL.
#[derive(Debug)]
pub struct WebhookDestination {
    endpoint: WebhookEndpoint,
    source: String,
    batch_max: usize,
    dead_letter_statuses: Vec<u16>,
    /// The present limit, which is lower than `batch_max` after a batch was halved.
    batch_limit: usize,
    successes: u32,
    attempts: BatchAttempts,
    /// Whether the endpoint has ever accepted a request, which shows that the settings are right.
    has_accepted: bool,
}

/// What has happened to the batch at the front of the queue.
#[derive(Debug, Default)]
struct BatchAttempts {
    /// Its length once it was sent. A retry has the same events, and so the same id.
    len: Option<usize>,
    refusals: u32,
    has_timed_out: bool,
}

impl WebhookDestination {
    /// `source` names the cluster in each request.
    ///
    /// # Errors
    /// The source is not 1 to 64 letters, digits, `-`, `_` and `.`.
    pub fn new(
        target: WebhookTarget,
        secrets: WebhookSecrets,
        source: impl Into<String>,
    ) -> Result<Self, SettingError> {
        Ok(Self {
            endpoint: WebhookEndpoint::new(target, secrets, TIMEOUT_DEFAULT),
            source: check_source(source.into())?,
            batch_max: BATCH_DEFAULT,
            dead_letter_statuses: Vec::new(),
            batch_limit: BATCH_DEFAULT,
            successes: 0,
            attempts: BatchAttempts::default(),
            has_accepted: false,
        })
    }

    /// Sets the most events in one request. The default is 50.
    ///
    /// # Errors
    /// The number is not in 1 to 1,000.
    pub fn batch_max(mut self, events: usize) -> Result<Self, SettingError> {
        if !(1..=1_000).contains(&events) {
            let got = events.to_string();
            return Err(SettingError { setting: "batch size", got, allowed: "1 to 1,000" });
        }
        self.batch_max = events;
        self.batch_limit = events;
        Ok(self)
    }

    /// Sets how long the endpoint may take to answer. The default is 15 seconds.
    ///
    /// # Errors
    /// The time is zero.
    pub fn timeout(mut self, timeout: Duration) -> Result<Self, SettingError> {
        if timeout.is_zero() {
            let got = "0".to_owned();
            return Err(SettingError { setting: "timeout", got, allowed: "1 ms or more" });
        }
        self.endpoint.timeout = timeout;
        Ok(self)
    }

    /// Sets the statuses with which the endpoint refuses an event. By default, there are none.
    ///
    /// # Errors
    /// A status says nothing about the events, such as 401 or 503.
    pub fn dead_letter_statuses(mut self, statuses: &[u16]) -> Result<Self, SettingError> {
        let is_allowed = |it| (400..=500).contains(&it) && !matches!(it, 401 | 408 | 410 | 429);
        if let Some(status) = statuses.iter().find(|status| !is_allowed(**status)) {
            let got = status.to_string();
            let allowed = "400 to 500, except 401, 408, 410 and 429";
            return Err(SettingError { setting: "status for dead letters", got, allowed });
        }
        self.dead_letter_statuses = statuses.to_vec();
        Ok(self)
    }

    pub(crate) fn identity(&self) -> DestinationIdentity {
        self.endpoint.target.identity()
    }

    pub(crate) async fn connect(&mut self) -> Result<(), DestinationError> {
        self.endpoint.check().await.map_err(|error| self.socket_failure(&error))
    }

    pub(crate) fn close(&mut self) {
        self.endpoint.disconnect();
        self.attempts = BatchAttempts::default();
    }

    pub(crate) async fn push(&mut self, queue: &mut PushQueue) -> Result<(), PushError> {
        // A gap is alone in its request.
        let events = queue.iter().take(self.batch_limit).map_while(|entry| entry.message.event());
        let len = *self.attempts.len.get_or_insert(events.count().max(1));
        let messages: Vec<_> = queue.range(..len).map(|entry| &entry.message).collect();
        let payload = WebhookPayload::new(&self.source, &messages);
        let result = self.endpoint.post(&payload).await;
        let is_timeout = match &result {
            Ok(answer) => matches!(answer.status.as_u16(), 408 | 504),
            Err(error) => matches!(error, SocketError::Timeout(_)),
        };
        if is_timeout && std::mem::replace(&mut self.attempts.has_timed_out, true) {
            self.set_batch_limit(len.div_ceil(2));
        }
        let answer = result.map_err(|error| self.socket_failure(&error))?;
        let is_gap = queue[0].message.event().is_none();
        match answer.status.as_u16() {
            200..300 => {
                queue.range_mut(..len).for_each(|entry| entry.state = PushState::Stored);
                self.record_success();
            }
            // The relay repeats it, so a wrong verdict does no harm, and needs no probe.
            code if is_gap
                && (matches!(code, 400 | 413 | 422)
                    || self.dead_letter_statuses.contains(&code))
                && answer.retry_after.is_zero() =>
            {
                queue[0].state = PushState::Refused(code);
                self.attempts = BatchAttempts::default();
            }
            413 if len > 1 && answer.retry_after.is_zero() => self.set_batch_limit(len / 2),
            code if self.dead_letter_statuses.contains(&code) && answer.retry_after.is_zero() => {
                self.probe().await?;
                self.attempts.refusals += 1;
                if len > 1 {
                    self.set_batch_limit(len / 2);
                } else if self.attempts.refusals < REFUSALS_MAX {
                    sleep(PAUSE_AFTER_REFUSAL).await;
                } else {
                    queue[0].state = PushState::Refused(code);
                    self.set_batch_limit(self.batch_max);
                }
            }
            _ if is_gap => {
                return Err(self.status_failure(answer, "a request of the type sluice.gap"));
            }
            _ => {
                let batch = format!("the batch from event {}", queue[0].message.sequence());
                return Err(self.status_failure(answer, &batch));
            }
        }
        Ok(())
    }

    /// Succeeds if the endpoint accepts the URL, the signature and the form of the body.
    async fn probe(&mut self) -> Result<(), PushError> {
        for _ in 0..PROBES {
            let result = self.endpoint.post(&WebhookPayload::new(&self.source, &[])).await;
            let answer = result.map_err(|error| self.socket_failure(&error))?;
            if !answer.status.is_success() {
                return Err(self.status_failure(answer, "a batch without events"));
            }
        }
        Ok(())
    }

    fn record_success(&mut self) {
        self.has_accepted = true;
        self.attempts = BatchAttempts::default();
        self.successes += 1;
        if self.successes == SUCCESSES_TO_GROW {
            self.set_batch_limit(self.batch_max.min(2 * self.batch_limit));
        }
    }

    fn set_batch_limit(&mut self, events: usize) {
        self.batch_limit = events;
        self.successes = 0;
        self.attempts = BatchAttempts::default();
    }

    fn status_failure(&mut self, answer: EndpointAnswer, request: &str) -> PushError {
        let EndpointAnswer { status, retry_after } = answer;
        let advice = match status.as_u16() {
            300..=399 => ". Redirects are not followed: set --webhook to the final URL",
            410 => ". It wants no more events. They wait until the group is removed",
            408 | 429 | 501.. => "",
            400 | 413 | 422 | 500 => {
                ". Read its log. To refuse a bad event, see --dead-letter-status"
            }
            _ => ". Check the URL, the secret, and the clocks of both machines",
        };
        let is_about_settings = matches!(status.as_u16(), 300..=399 | 401 | 403..=405);
        let is_permanent = status == 410 || (is_about_settings && !self.has_accepted);
        let why = format!("it answers {status} to {request}{advice}");
        PushError { error: self.failure(&why, is_permanent), retry_after }
    }

    fn socket_failure(&mut self, error: &SocketError) -> DestinationError {
        self.failure(error, error.is_about_settings() && !self.has_accepted)
    }

    fn failure(&mut self, why: &dyn Display, is_permanent: bool) -> DestinationError {
        // The next connection may reach another server.
        self.endpoint.disconnect();
        self.attempts.refusals = 0;
        let message = format!("webhook at {}: {why}", self.endpoint.target.host).into();
        if is_permanent {
            DestinationError::Permanent(message)
        } else {
            DestinationError::Transient(message)
        }
    }
}
