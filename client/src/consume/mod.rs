//! Consumers of the event stream. An order system can crash at any time, and continues after the
//! last event that it has acknowledged.
//!
//! ```no_run
//! # async fn example(client: sluice_client::Client) -> Result<(), sluice_client::ConsumeError> {
//! use sluice_client::{ConsumerMessage, EventKind, Start};
//!
//! let mut consumer = client.consume("orders").start(Start::Beginning).open().await?;
//! while let Some(message) = consumer.next().await {
//!     match message? {
//!         ConsumerMessage::Event(delivery) => {
//!             let event = delivery.event();
//!             if event.kind == EventKind::Confirmed {
//!                 println!("ship {} of {}", event.quantity, event.product);
//!             }
//!             delivery.ack()?;
//!         }
//!         ConsumerMessage::Gap { from, to } => println!("events {from} to {to} were deleted"),
//!         parked => println!("dead letter: {parked:?}"),
//!     }
//! }
//! # Ok(())
//! # }
//! ```
//!
//! # Guarantees
//! - **At-least-once delivery, in order.** The events of a product go to one member at a time, in
//!   the order of their sequences. After a crash, events without an acknowledgement are delivered
//!   again with the same sequence. Store the last sequence and your own changes in one transaction.
//!   Then each event takes effect exactly once.
//! - **A failed delivery blocks later events** of its partition until it succeeds or becomes a dead
//!   letter. The other partitions continue. But the application may have received later events
//!   before the failure. These deliveries stay valid, so they can overtake the failed event. To
//!   prevent this, process each event before you request the next.
//! - **No event is skipped without a notice.** Events that retention has deleted are reported as
//!   [`ConsumerMessage::Gap`], dead letters as [`ConsumerMessage::Parked`], and damaged events as
//!   [`ConsumeError::Damaged`].
//! - **A group is one application.** Its members share the events. Two different applications need
//!   two groups. In a shared group, each of them would get only a part of the events.
//! - **Members can join and leave at any time.** When a partition moves to another member, its
//!   deliveries are revoked, and acknowledging them returns [`RevokedDelivery`]. Deliveries of the
//!   other partitions are not repeated.
//!
//! # Modules
//! From the lowest to the highest. A module uses only those before it.
//!
//! - `error`: the errors of a consumer
//! - `delivery_states`: a batch of events, and a byte with the state of each
//! - `tracker`: the state of the consumer, without its connection
//! - `shared`: the tracker and the wake-ups, which the application and the driver share
//! - `delivery`: what the application receives
//! - `driver`: the task that sends fetches, acknowledgements and heartbeats
//! - `consumer`: the methods for the application
//! - `builder`: the settings of a consumer

mod builder;
mod consumer;
mod delivery;
mod delivery_states;
mod driver;
mod error;
mod shared;
mod tracker;

pub use crate::client::groups::Start;
pub use builder::{
    ACK_INTERVAL_DEFAULT, ConsumerBuilder, REDELIVER_AFTER_DEFAULT, WINDOW_DEFAULT, WINDOW_MAX,
};
pub use consumer::Consumer;
pub use delivery::{ConsumerMessage, Delivery};
pub use delivery_states::{CAUSE_PANICKED, CAUSE_TIMED_OUT};
pub use error::{ConsumeError, RevokedDelivery};
pub use tracker::acks::Positions;
