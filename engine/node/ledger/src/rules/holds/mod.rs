//! The life of a hold, after all checks have passed: its records, counters and events.
//!
//! - `new_portions`: stores a hold; `selling`: sells it; `expiry`: ends it
//! - `outcomes`: finds, cancels and refuses ids
//! - `retention`: frees old records; `folded_orders`: what remains of a paid order
//! - `buyer_units`: what counts for users and keys; `recall`: counts them again for a new limit
//! - `products`: keeps the offer, the shortfall and the tiers of a product right

mod buyer_units;
mod expiry;
mod folded_orders;
mod new_portions;
mod outcomes;
mod products;
mod recall;
mod retention;
mod selling;

use crate::borrower::borrower;
use crate::rules::journal::Journal;
use crate::rules::offering::Offering;
use crate::views::book::OrderBook;
use crate::views::limit_check::LimitCheck;
use crate::views::shelf::Shelf;

pub use self::folded_orders::FOLDED_PORTION_BYTES;
pub(crate) use self::new_portions::HoldTerms;
pub(crate) use self::selling::OrderPayment;

borrower! {
    /// Begins, ends and sells holds, and frees their records.
    Holds<'e> as holds changes [log, stock, orders, deadlines, sales, drops, limits] reads []
        calls [Shelf, LimitCheck, OrderBook, Journal, Offering]
}
