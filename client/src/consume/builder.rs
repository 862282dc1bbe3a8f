//! The settings of a consumer, and how it joins its group.

use std::sync::Arc;
use std::time::Duration;

use sluice_protocol::Status;
use sluice_protocol::group::{GroupSettings, JoinOrSeekItem};
use sluice_protocol::operation::RequestItems;

use super::consumer::Consumer;
use super::delivery_states::AckCounter;
use super::driver::ConsumerDriver;
use super::error::ConsumeError;
use super::shared::ConsumerShared;
use super::tracker::{DeliveryTracker, MemberAssignment};
use crate::client::Client;
use crate::client::groups::{Start, parse_group_name};
use crate::error::Error;
use crate::ids::random_u64;
use crate::outcome::{GroupOutcome, InvalidField};
use crate::view::Group;

/// Default of [`ConsumerBuilder::window`].
pub const WINDOW_DEFAULT: usize = 8192;

/// The maximum of [`ConsumerBuilder::window`]. Each event needs a few hundred bytes of memory.
pub const WINDOW_MAX: usize = 1 << 20;

/// Default of [`ConsumerBuilder::ack_interval`]. A longer interval means less work for the servers,
/// but more repeated events after a crash.
pub const ACK_INTERVAL_DEFAULT: Duration = Duration::from_millis(20);

/// Default of [`ConsumerBuilder::redeliver_after`].
pub const REDELIVER_AFTER_DEFAULT: Duration = Duration::from_secs(30);

/// The settings of a consumer. Create a builder with [`Client::consume`], change its settings, then
/// call [`ConsumerBuilder::open`].
#[derive(Clone, Debug)]
#[must_use = "a consumer does nothing until it is opened"]
pub struct ConsumerBuilder {
    client: Client,
    group_name: String,
    start: Start,
    group_settings: Option<GroupSettings>,
    window: usize,
    ack_interval: Duration,
    redeliver_after: Duration,
    holds_gaps: bool,
    passes_restores: bool,
}

impl Client {
    /// Returns a builder for a consumer that joins the group of this name. The module
    /// [`crate::consume`] describes its guarantees.
    pub fn consume(&self, name: impl Into<String>) -> ConsumerBuilder {
        ConsumerBuilder {
            client: self.clone(),
            group_name: name.into(),
            start: Start::Beginning,
            group_settings: None,
            window: WINDOW_DEFAULT,
            ack_interval: ACK_INTERVAL_DEFAULT,
            redeliver_after: REDELIVER_AFTER_DEFAULT,
            holds_gaps: false,
            passes_restores: false,
        }
    }
}

impl ConsumerBuilder {
    /// Sets where the group starts if it does not exist yet. The default is [`Start::Beginning`].
    /// The cursor of an existing group does not move; [`Client::seek_group`] moves it.
    pub fn start(mut self, start: Start) -> Self {
        self.start = start;
        self
    }

    /// Specifies the settings of the group if it does not exist yet. An existing group keeps its
    /// settings; [`Client::change_group`] changes them.
    pub fn settings(mut self, settings: GroupSettings) -> Self {
        self.group_settings = Some(settings);
        self
    }

    /// Sets the maximum number of deliveries without an acknowledgement, 1 to 1,048,576. At this
    /// limit, the consumer returns no further events until the application acknowledges some. The
    /// consumer also fetches events in advance, normally up to about 2,000.
    pub fn window(mut self, events: usize) -> Self {
        self.window = events;
        self
    }

    /// Sets how long acknowledgements are collected before they are sent. They are sent earlier if
    /// half of the window is acknowledged.
    pub fn ack_interval(mut self, interval: Duration) -> Self {
        self.ack_interval = interval;
        self
    }

    /// Sets how long the application may take for a delivery, at least 1 ms. After this time the
    /// delivery fails with [`CAUSE_TIMED_OUT`](super::CAUSE_TIMED_OUT), and a later acknowledgement
    /// returns [`RevokedDelivery`](super::RevokedDelivery).
    pub fn redeliver_after(mut self, timeout: Duration) -> Self {
        self.redeliver_after = timeout;
        self
    }

    /// Goes on without a notice where only a restore has left a gap. Its catch-up has listed the
    /// sales in that gap.
    pub fn pass_restores(mut self) -> Self {
        self.passes_restores = true;
        self
    }

    /// Keeps the group's cursor before each gap until [`Consumer::ack_gaps`], so that the next
    /// member gets the gap again if this one ends first.
    #[doc(hidden)]
    pub fn hold_gaps(mut self) -> Self {
        self.holds_gaps = true;
        self
    }

    /// Returns the client on which [`Client::consume`] was called.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Returns the name of the group.
    pub fn group_name(&self) -> &str {
        &self.group_name
    }

    /// Creates the group if it does not exist, without joining it, and returns it. The role
    /// `consume` is sufficient, unless the settings limit the admission or cancel holds.
    ///
    /// # Errors
    /// [`ConsumeError::Call`] if a request failed. [`ConsumeError::InvalidGroupSettings`] if the
    /// settings of the group are invalid. [`ConsumeError::UnknownGroup`] if the group was removed
    /// at the same time.
    pub async fn create_group(&self) -> Result<Group, ConsumeError> {
        if let Some(group) = self.client.group(&self.group_name).await? {
            return unless_pool(group);
        }
        let settings = self.group_settings.unwrap_or_default();
        // Another consumer may have created the group in the meantime. Then its settings remain.
        let outcome = self.client.create_group(&self.group_name, self.start, &settings).await;
        let group = match outcome? {
            GroupOutcome::Invalid(invalid) => {
                return Err(ConsumeError::InvalidGroupSettings(invalid));
            }
            // Only this read shows whether the group exists.
            _ => self.client.group(&self.group_name).await?,
        };
        unless_pool(
            group.ok_or_else(|| ConsumeError::UnknownGroup { name: self.group_name.clone() })?,
        )
    }

    /// Creates the group if it does not exist, and joins it. The consumer opens its own connection,
    /// so events do not delay other calls.
    ///
    /// # Errors
    /// [`ConsumeError::Call`] if a request failed or took longer than the client's deadline, a
    /// setting of the consumer is out of range, or the group has too many members.
    /// [`ConsumeError::InvalidGroupSettings`] if the settings of the group are invalid.
    ///
    /// # Panics
    /// If it is called outside of a tokio runtime.
    pub async fn open(self) -> Result<Consumer, ConsumeError> {
        self.validate()?;
        let name = parse_group_name(&self.group_name)?;
        let unknown_group = || ConsumeError::UnknownGroup { name: self.group_name.clone() };
        let group = self.create_group().await?;
        // The protocol reserves the member id 0.
        let member = random_u64().max(1);
        let item = JoinOrSeekItem::new(name, member);
        let answer = self.client.answer_to(RequestItems::Join(&item)).await?;
        let assignment = match answer.status() {
            Some(Status::Done) => {
                let [group_id, epoch, partitions] = answer.numbers();
                let group_id = u32::try_from(group_id).map_err(|_| Error::Unanswered)?;
                MemberAssignment { group: group_id, member, epoch, partitions }
            }
            Some(Status::Invalid) => {
                return Err(InvalidField::from_answer(&answer)
                    .map_or(Error::Unanswered.into(), ConsumeError::InvalidGroupSettings));
            }
            Some(Status::UnknownGroup) => return Err(unknown_group()),
            _ => return Err(Error::Unanswered.into()),
        };
        let ack_counter = Arc::new(AckCounter::new((self.window / 2).max(1)));
        let mut tracker = DeliveryTracker::new(
            assignment,
            group.cursor,
            self.window,
            self.redeliver_after,
            Arc::clone(&ack_counter),
        );
        tracker.open_gaps = self.holds_gaps.then(Vec::new);
        tracker.passes_restores = self.passes_restores;
        let shared = Arc::new(ConsumerShared::new(tracker, ack_counter));
        let session_timeout = Duration::from_millis(u64::from(group.settings.session_timeout_ms));
        let driver = ConsumerDriver::new(
            self.client.clone(),
            Arc::clone(&shared),
            name,
            session_timeout,
            self.ack_interval,
        );
        let task = tokio::spawn(driver.run(self.redeliver_after));
        Ok(Consumer::new(shared, task, self.client.deadline()))
    }

    fn validate(&self) -> Result<(), Error> {
        if self.window == 0 || self.window > WINDOW_MAX {
            let got = self.window.to_string();
            return Err(Error::InvalidSetting { setting: "window", got, allowed: "1 to 1048576" });
        }
        if self.redeliver_after < Duration::from_millis(1) {
            let got = format!("{:?}", self.redeliver_after);
            return Err(Error::InvalidSetting {
                setting: "redeliver_after",
                got,
                allowed: "1 ms or more",
            });
        }
        Ok(())
    }
}

fn unless_pool(group: Group) -> Result<Group, ConsumeError> {
    if group.is_pool {
        Err(ConsumeError::IsPool { name: group.name.to_string() })
    } else {
        Ok(group)
    }
}
