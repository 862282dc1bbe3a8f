//! Read access to the ledger. Nothing here changes its replicated state.
//!
//! - `forwarded`: the queries that one part or one view answers; `view`: products, sales and totals
//! - `drops`: drops and their draws; `lists`: their waiting carts
//! - `lookup`: the reservations of a user or a product; `operators`: rankings and ages
//! - `without_log`: the answers that need no log entry; `inquiry`: the answer that a buyer would
//!   get; `unpaid`: the cart that is in the way of a limit
//! - [`key_reader`]: how other threads read the tables

mod drops;
mod forwarded;
mod inquiry;
pub mod key_reader;
mod lists;
mod lookup;
mod operators;
mod unpaid;
mod view;
mod without_log;

pub use self::operators::{BusiestProducts, HOLD_AGE_BOUNDS_MS, HoldAges};
pub use self::view::{LedgerMemory, LedgerTotals};
pub use self::without_log::CartCheck;
