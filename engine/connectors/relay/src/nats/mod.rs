//! The NATS JetStream destination. One stream is a copy of the events, and NATS stores each message
//! only directly after its predecessor.
//!
//! The subject is `<prefix>.<kind>.<product>`, such as `sluice.reserved.42`, and `<prefix>.gap` for
//! a gap. In the name of a product, each byte except letters, digits, `-` and `_` is written as in
//! a URL, such as `%2E` for a dot. Each message has these headers:
//!
//! - `Nats-Msg-Id`: `<source>-<sequence>`. For a gap `<source>-gap-<last sequence>`. If NATS
//!   remembers this id although it lacks the message, `-r` and 16 random digits follow.
//! - `Nats-Expected-Last-Sequence`: the predecessor's position in the stream. In an atomic batch,
//!   only the first message has it.
//! - `Nats-Expected-Stream`: the name of the stream
//! - `Sluice-Source`: the cluster id, or the configured name
//! - `Sluice-Sequence`: the sequence of the event. For a gap the last missing one.
//! - `Sluice-Index`, `Sluice-Time`: the log index, and the ledger time in milliseconds. Absent on a
//!   gap.
//! - `Sluice-Event`: the event as JSON, only if the payload is binary, and is a stand-in or lacks
//!   texts
//! - `traceparent`: the trace of the request that has caused the event, if it had one
//! - `Sluice-Kinds`: the selected kinds, if the relay leaves out others
//!
//! If no message follows events that were left out, `<prefix>.position` records the last of their
//! sequences. It has no id, and has the first sequence in `Sluice-Left-Out-From`.
//!
//! Only one message, or one batch, is in flight at a time. With more, the position would not
//! be enough. Suppose that another publisher's message takes the position of the relay's message A.
//! NATS refuses A, but the relay has already sent B. B expects a message at A's position, and there
//! is one. So NATS would store B, and A would be missing. Within a batch, NATS refuses B too.
//!
//! No message may have the header `Nats-Expected-Last-Msg-Id`, although it would refuse B. Each
//! replica of a stream checks it against its own memory, and the replicas then differ or stop.
//!
//! # Modules
//!
//! - [`NatsTarget`]: the addresses of the servers, the login and TLS
//! - `settings`: the settings and their limits
//! - `connection`: one connection, which is replaced after any error
//! - `stream`: creates and checks the stream, and finds its end
//! - `watch`: notices that the stream was deleted or changed
//! - `publish_queue`: the messages that are not stored yet
//! - `publisher`: stores one message or one batch. `fast_batch`: a batch without a pause.
//! - `batch_trial`: chooses the faster kind of batch
//! - `encoding`: subjects, headers and payloads
//! - `history`: reads the newest messages back
//! - `error`: the errors
//! - `jetstream`: [`NatsDestination`], which uses all of them
//!
//! Deliberately not here: changes to the configuration of an existing stream. The operator decides
//! them.

mod batch_trial;
mod connection;
mod encoding;
mod error;
mod fast_batch;
#[doc(hidden)]
pub mod history;
mod jetstream;
mod publish_queue;
mod publisher;
mod settings;
mod stream;
mod target;
mod watch;

pub use crate::setting::SettingError;
pub use error::NatsError;
pub use jetstream::NatsDestination;
pub use settings::{
    DUPLICATE_WINDOW_DEFAULT, DUPLICATE_WINDOW_MIN, STREAM_DEFAULT, SUBJECT_PREFIX_DEFAULT,
};
pub use stream::{HEADER_EVENT, HEADER_INDEX, HEADER_SEQUENCE, HEADER_SOURCE, HEADER_TIME};
pub use target::{NatsTarget, NatsTargetError};
