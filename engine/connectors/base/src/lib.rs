//! What each connector needs, whatever its destination is.
//!
//! A connector acknowledges an event only after its destination has stored it. It outlasts each
//! outage of either side, and ends only on request or if an operator has to act. What makes an
//! event take effect exactly once depends on the destination, so each connector has its own loop.
//!
//! - [`for_connector`], [`read_group`]: join a group and read it
//! - [`GroupBinder`], [`DestinationIdentity`]: bind a group to one destination
//! - [`Backoff`], [`with_jitter`]: the pauses between attempts
//! - [`unless_stopped`]: ends a wait on request
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

mod binder;
mod group;
mod identity;
mod waiting;

pub use binder::{BindingChange, BindingError, GroupBinder};
pub use group::{GroupRead, for_connector, read_group};
pub use identity::DestinationIdentity;
pub use waiting::{Backoff, unless_stopped, with_jitter};
