//! Joins and reads a consumer group for a destination that can be down for any time.

use std::time::Duration;

use sluice_client::consume::{WINDOW_DEFAULT, WINDOW_MAX};
use sluice_client::{ConsumeError, Consumer, ConsumerBuilder, ConsumerMessage};

/// Ten years, which is longer than any outage. An event that waits for its destination has not
/// failed, and must not become a dead letter.
const REDELIVER_AFTER: Duration = Duration::from_secs(10 * 365 * 86_400);

/// Returns the settings of a consumer whose deliveries never time out. `window` is the number of
/// deliveries that the connector needs to keep open.
pub fn for_connector(consumer: ConsumerBuilder, window: usize) -> ConsumerBuilder {
    consumer.window(window.clamp(WINDOW_DEFAULT, WINDOW_MAX)).redeliver_after(REDELIVER_AFTER)
}

/// The result of one read, by what the connector must do.
#[derive(Debug)]
pub enum GroupRead {
    /// Process these messages in their order.
    Messages(Vec<ConsumerMessage>),
    /// Report this error, and read again. The consumer recovers without help.
    Interrupted(ConsumeError),
    /// Stop reading. The consumer has ended, with an error if an operator has to act.
    Ended(Result<(), ConsumeError>),
}

/// Waits for up to `messages_max` messages. Dropping the future loses none.
pub async fn read_group(consumer: &mut Consumer, messages_max: usize) -> GroupRead {
    match consumer.next_batch(messages_max).await {
        Some(Ok(messages)) => GroupRead::Messages(messages),
        Some(Err(error)) if error.is_transient() => GroupRead::Interrupted(error),
        Some(Err(error)) => GroupRead::Ended(Err(error)),
        None => GroupRead::Ended(Ok(())),
    }
}
