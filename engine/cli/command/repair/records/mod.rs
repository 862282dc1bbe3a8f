//! What a shop without an order table knows about a lost cluster.
//!
//! - `messages`: the events in saved messages, if they fit the restored cluster
//! - `message_files`, `nats`: where the messages are
//! - `risks`: what can go wrong without any record

pub(super) mod message_files;
pub(super) mod messages;
pub(super) mod nats;
pub(super) mod risks;
