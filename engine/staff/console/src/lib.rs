//! The console: the pages on which merchandisers, support and operators work. The ops port of each
//! node serves it. `docs/guides/console.md` shows how to use it.
//!
//! From the lowest layer to the highest:
//!
//! - `error`: why a call has failed; `wording`: the words of the command line, for a page
//! - `priority`: how its threads yield to a sale; `state`: on sale, paused or over
//! - `index`: the names that support searches, and the sales of each product over time
//! - `titles`: a copy of the titles of products; `stage`: runs a rehearsal
//! - `desk`: what one call may use, and the audit log
//! - `drops`: the calls of merchandisers; `customers`: those of support
//! - `products`, `bans`, `payments`, `rates`: these lists, and the changes of operators
//! - `session`: who has signed in
//! - `calls`: the table of all calls, with their roles
//! - `service`: the [`Console`] that a node gets, and the thread that runs the calls
//! - `pages`: the files in the folder `web`
//!
//! Deliberately not here: HTTP and the sign-in (`sluice-server`), plans (`sluice-drop`), and the
//! sentences about a customer (`sluice-support`).
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

mod bans;
mod calls;
mod customers;
mod desk;
mod drops;
mod error;
mod index;
mod pages;
mod payments;
mod priority;
mod products;
mod rates;
mod service;
mod session;
mod stage;
mod state;
mod titles;
mod wording;

pub use calls::reply_schemas;
pub use pages::CONSOLE_FILES;
pub use service::Console;
