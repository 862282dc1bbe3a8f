//! The settings that the sinks of all databases have. Their builders document them.

use std::time::Duration;

use sluice_client::ConsumerBuilder;
use sluice_connector_base::for_connector;

use crate::error::SinkError;
use crate::notice::SinkNotice;
use crate::shard::Shard;

/// Larger transactions are not noticeably faster.
pub const BATCH_DEFAULT: usize = 4_096;
pub const BATCH_MAX: usize = 65_536;
pub const TRANSACTION_TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);

/// The window of the consumer, in batches. The window is the maximum number of deliveries that are
/// not acknowledged. It is larger than one batch, so that the consumer fetches the next batches
/// while the sink writes the current one.
const WINDOW_BATCHES: usize = 4;

/// A callback that receives the notices of the sink.
type Observer = Box<dyn FnMut(&SinkNotice) + Send>;

pub struct SinkSettings {
    pub consumer: ConsumerBuilder,
    /// The kind of database and the table. With it, the sink binds its group.
    pub destination: Option<String>,
    pub shard: Shard,
    pub batch_max: usize,
    pub transaction_timeout: Duration,
    pub accepts_skipped: bool,
    pub observer: Option<Observer>,
}

impl SinkSettings {
    pub fn new(consumer: ConsumerBuilder) -> Self {
        Self {
            consumer,
            destination: None,
            shard: Shard::WHOLE,
            batch_max: BATCH_DEFAULT,
            transaction_timeout: TRANSACTION_TIMEOUT_DEFAULT,
            accepts_skipped: false,
            observer: None,
        }
    }

    /// Returns the settings with which the sink opens its consumer.
    pub(crate) fn consumer_builder(&self) -> ConsumerBuilder {
        for_connector(self.consumer.clone(), self.batch_max * WINDOW_BATCHES)
    }

    pub(crate) fn validate(&self) -> Result<(), SinkError> {
        let invalid =
            |setting, got, allowed| Err(SinkError::InvalidSetting { setting, got, allowed });
        if !(1..=BATCH_MAX).contains(&self.batch_max) {
            return invalid("batch_max", self.batch_max.to_string(), "1 to 65536");
        }
        if self.transaction_timeout < Duration::from_millis(1) {
            return invalid(
                "transaction_timeout",
                format!("{:?}", self.transaction_timeout),
                "1 ms or more",
            );
        }
        Ok(())
    }
}
