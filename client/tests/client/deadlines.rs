//! Client settings for calls that are expected to succeed, and for those that get no answer.

use std::time::Duration;

use sluice_client::{Builder, Client};

/// A deadline that no call is expected to reach.
pub(crate) const LONG: Duration = Duration::from_secs(30);

/// Settings in which each deadline is [`LONG`].
pub(crate) fn long_deadlines() -> Builder {
    Client::builder().deadline(LONG).reply_grace(LONG)
}

/// A deadline that is expected to pass.
pub(crate) const SHORT: Duration = Duration::from_millis(500);

/// Settings with a short deadline, in which the client soon closes a stalled connection.
pub(crate) fn short_deadlines() -> Builder {
    Client::builder().deadline(SHORT).reply_grace(SHORT)
}
