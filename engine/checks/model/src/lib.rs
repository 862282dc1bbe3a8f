//! A simple model of Sluice, and the requests in a form that can be compared with its log. It needs
//! no replica, so the tests of the ledger build without one.
//!
//! - [`history`]: the requests and replies of clients
//! - [`group_operation`], [`access_operation`], [`line_request`]: the requests about consumer
//!   groups, about sales, tiers and bans, and about lines
//! - [`checkout_request`]: returns and replacements; [`cart_request`]: holds
//! - `recorded_request`: all requests; [`request_frames`]: their frames
//! - [`command`]: the commands in the log; [`log_command`]: one form in which all can be compared
//! - [`model`]: the state and the rules of the whole service
//! - [`honest_buyers`]: checks that these rules let no honest buyer lose
//! - [`waits`]: checks that each entry of a waiting cart gets at most one offer
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

pub mod access_operation;
pub mod cart_request;
pub mod checkout_request;
pub mod command;
pub mod group_operation;
pub mod history;
pub mod honest_buyers;
pub mod line_request;
pub mod log_command;
pub mod model;
mod recorded_request;
pub mod request_frames;
pub mod violation;
pub mod waits;
