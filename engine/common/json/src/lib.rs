//! The one JSON of Sluice. The HTTP port, the Redis port, the command line and the relay all
//! serialise these types, and the OpenAPI document is derived from them. The report of an outcome
//! is [`sluice_protocol::report::Report`].
//!
//! - [`views`]: products, reservations, sales, lines and consumer groups
//! - `declaration`: the macro for such views
//! - [`carts`]: the read of a cart
//! - [`drops`]: the state and the results of drops, and what a page shows of a product
//! - [`refusals`]: what only a read can tell about a refusal
//! - [`unmet`]: failures whose status looks like a success
//! - [`event`]: committed changes
//! - [`saved_event`]: reads one back; [`saved_messages`]: finds them in a relay's saved messages
//! - [`lookup`]: reservations as rows of CSV
//! - [`port`]: how the ports write JSON, and the views that only they have
//! - [`released`]: the released spellings that the command line adds
//!
//! The ports write each `u64` as a string, because JavaScript would round it. The command line and
//! the relay write it as a number, and add each id as a string. A number with which a browser
//! computes is an `i64`, or has fewer bits.
//!
//! The order of the fields is released, because the Redis port sends them as an array. So a new
//! field goes to the end.
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

pub mod carts;
mod declaration;
pub mod drops;
pub mod event;
pub mod lookup;
pub mod port;
pub mod refusals;
pub mod released;
pub mod saved_event;
pub mod saved_messages;
pub mod unmet;
pub mod views;
