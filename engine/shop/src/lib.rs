//! The reference shop of Sluice: a whole flash sale, from the countdown to the order.
//!
//! `docs/start/shop.md` follows a request through this code, and says what to replace in your own
//! shop.
//!
//! The shop has two kinds of processes:
//! - [`gateway`]: serves the page and the API of buyers. It keeps no state of a buyer.
//! - [`workers`]: write orders, send messages, keep the stock line, and reconcile.
//!
//! They share [`settings`], [`catalogue`], [`database`], [`http_client`] and `signer`. The other
//! modules exist only for the demonstration:
//! - [`supervisor`]: starts three nodes and both processes, and restarts them.
//! - `sale`: creates the products, and the sale with its line or its raffle.
//! - `provider`: a pretend payment provider.
//! - [`crowd`]: buyers and bots, and an audit of their answers.
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

pub mod catalogue;
pub mod crowd;
pub mod database;
pub mod gateway;
pub mod http_client;
mod provider;
mod sale;
pub mod settings;
mod signer;
pub mod supervisor;
pub mod workers;
