//! What a buyer may still have.
//!
//! - `offers`: whose terms apply, and where units count; `rounds`: the limits of a drop
//! - `buyers`: bans and keys; `prefetch`: loads the memory of these checks early

mod buyers;
mod offers;
mod prefetch;
mod rounds;

use crate::borrower::borrower;
use crate::views::shelf::Shelf;

pub(crate) use self::rounds::keeps_count_of;

borrower! {
    /// Says in which round an order counts, and what its buyer may still have.
    LimitCheck as limit_check reads [log, stock, orders, sales, drops, limits] calls [Shelf]
}
