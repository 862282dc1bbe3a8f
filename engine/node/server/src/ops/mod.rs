//! The HTTP port for operators: metrics, health, stock statements.
//!
//! - [`server`]: the port, with limits for each connection in `bounded`
//! - [`metrics_port`]: only `/metrics`, for connectors
//! - `stream`: a connection with or without TLS
//! - `guard`: checks the headers and the token of each request
//! - `staff_proxy`: the sign-in through an authenticating proxy
//! - `console`: the pages for staff and operators; `browser_rules`: their headers
//! - `dashboard`: the figures of the leader, for the console
//! - `statement`: the responses to auditors
//! - `backup`: streams a backup and its log; `pieces`: how both send a long response
//! - [`payments`]: the payments that staff must decide
//! - [`setup`]: what `sluice status --drop` reads of each node
//! - `paths`: the list of paths, and the response to an error
//! - `reports`: receives and lists the reports of a shop
//!
//! Deliberately not here: the metrics themselves ([`crate::metrics`]).

mod backup;
mod bounded;
mod browser_rules;
mod console;
mod dashboard;
mod guard;
pub mod metrics_port;
mod paths;
pub mod payments;
mod pieces;
mod reports;
pub mod server;
pub mod setup;
pub(crate) mod staff_proxy;
mod statement;
mod stream;

pub use console::add_console_schemas;
