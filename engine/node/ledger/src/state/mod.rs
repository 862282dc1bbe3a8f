//! The parts of the ledger that several rules need. The tables of a part are private to its module.
//!
//! - `applied_log`: the position, the time and the rules of the last entry
//! - `records`: ids and their outcomes, with carts, refunds and folded orders
//! - `catalogue`: products and sales; `deadlines`: when holds and return periods end
//! - `limits`: the units and the bans of users and keys
//! - `drops`: drops and their rounds; `lists`: the carts that wait for their units
//! - `early_list`: the crowd before a draw, for lists and rooms

pub(crate) mod applied_log;
pub(crate) mod catalogue;
pub(crate) mod deadlines;
pub(crate) mod drops;
pub(crate) mod early_list;
pub(crate) mod limits;
pub(crate) mod lists;
pub(crate) mod records;
