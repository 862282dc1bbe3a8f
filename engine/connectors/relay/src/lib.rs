//! Copies the event stream to message brokers and webhooks.
//!
//! [`Relay`] stores every event exactly once, in a broker that can tell which events it has.
//! [`PushRelay`] sends every event at least once, to a destination that cannot tell.
//!
//! ```no_run
//! # async fn example(client: sluice_client::Client) -> Result<(), Box<dyn std::error::Error>> {
//! use sluice_relay::nats::{NatsDestination, NatsTarget};
//! use sluice_relay::Relay;
//!
//! let source = client.cluster_id().expect("a connected client knows its cluster").to_string();
//! let target = NatsTarget::parse("nats://127.0.0.1:4222")?;
//! let relay = Relay::new(client, NatsDestination::new(target, source)?);
//! let stop = async { tokio::signal::ctrl_c().await.unwrap_or_default() };
//! let counts = relay.run(stop, |notice| eprintln!("{notice}")).await?;
//! println!("{} events were published", counts.events);
//! # Ok(())
//! # }
//! ```
//!
//! # Guarantees of [`Relay`]
//!
//! - **The destination is a copy of the stream.** It contains each event once, in the order of the
//!   sequences, from the group's start position. If the servers have already deleted some events,
//!   one gap message takes their place. With [`Relay::kinds`], it has only these kinds, and a
//!   record of how far the relay has left out the others.
//! - **The destination is the source of truth for the progress.** At the start and after each
//!   error, the relay reads the last stored sequence from the destination, and moves the group's
//!   cursor there. So a crash of either side at any time neither repeats nor loses an event.
//! - **Only one relay of a group publishes.** The others wait for the lease. A suspended relay may
//!   resume after another one has taken over. Then the destination refuses its messages, because it
//!   stores each message only directly after its predecessor.
//!
//! Items that this documentation does not show are internal.
//!
//! # Modules
//!
//! - [`Relay`]: the relay and its settings. `lease` ensures that one relay is active. `session`
//!   publishes. `lease_binding` ensures that the group has one destination.
//! - `sequence_tracker`: determines which event to publish next. `kinds`: which to leave out.
//! - [`Destination`]: the interface that a broker must implement. It stores each [`Message`],
//!   or only its [`Message`].
//! - `kafka`: Kafka, with the feature of this name
//! - [`nats`]: NATS JetStream
//! - [`PushRelay`]: its loop. `push_queue` has the messages that are not confirmed, and
//!   [`PushDestination`] sends them.
//! - [`webhook`], [`rocketmq`], and `rabbitmq` with the feature of this name. `socket` connects to
//!   them.
//! - [`RelayNotice`], [`RelayCounts`]: progress reports. [`RelayError`]: the reason why the relay
//!   stopped.

mod destination;
mod error;
mod json;
#[cfg(feature = "kafka")]
pub mod kafka;
mod kinds;
mod lease;
mod lease_binding;
mod message;
#[cfg(feature = "nats")]
pub mod nats;
mod notice;
mod push_destination;
mod push_queue;
mod push_relay;
#[cfg(feature = "rabbitmq")]
pub mod rabbitmq;
mod relay;
pub mod rocketmq;
mod sequence_tracker;
mod session;
mod setting;
mod socket;
pub mod webhook;

#[doc(hidden)]
pub use destination::DestinationLoss;
pub use destination::{Destination, DestinationError};
pub use error::RelayError;
pub use message::{Message, PayloadFormat};
pub use notice::{RelayCounts, RelayNotice};
pub use push_destination::PushDestination;
pub use push_relay::PushRelay;
pub use relay::{GROUP_DEFAULT, Relay};
pub use setting::SettingError;
pub use socket::{DestinationTls, TargetSyntaxError};
