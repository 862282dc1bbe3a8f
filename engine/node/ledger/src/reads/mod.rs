//! Read access to the ledger. Nothing here changes it.
//!
//! - `availability`: what a page shows
//! - `forwarded`: the queries that one part or one borrower answers
//! - `view`: products, reservations and totals
//! - `stored_outcome`: the answer to a repeated request
//! - `lookup`: the reservations of a user or a product
//! - `busiest` ranks the products, and `hold_ages` counts holds by their age, for operators
//! - [`key_reader`]: how other threads read the tables
//! - `reservations`: the reply for one id; `doubts`: whether its order may be forgotten

pub(crate) mod availability;
pub(crate) mod busiest;
mod doubts;
mod forwarded;
pub(crate) mod hold_ages;
pub mod key_reader;
pub(crate) mod lookup;
mod reservations;
pub(crate) mod stored_outcome;
pub(crate) mod view;
