//! What an operator does with a sink when something has gone wrong. Each test follows the messages,
//! and runs their commands in a shell.
//!
//! - `sink_shop`: a node, a sink and its databases
//! - `older_tables`: tables that are older than the backup, or lost
//! - `live_tables`: a catch-up with tables that another cluster uses
//! - `messages`: the errors and stalls of a sink
//! - `forgetting`, `reused_ids`: the rows of forgotten customers, and of two orders with one id
//! - `rounds`: the rows of drops; `seats`: the visitors of a door get none
//! - `payments`: references, payments and refunds
//! - `triggers`: the errors of a shop's triggers

mod forgetting;
mod live_tables;
mod messages;
mod older_tables;
mod payments;
mod reused_ids;
mod rounds;
mod seats;
mod sink_shop;
mod triggers;
