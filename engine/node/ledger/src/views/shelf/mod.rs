//! What is on offer.
//!
//! - `products`: the published state of products and sales; `availability`: what a page shows
//! - `offers`: what a round offers of a product; `rounds`: which round a request meets
//! - `sharing`: shared quotas, and the units that a round keeps

mod availability;
mod offers;
mod products;
mod rounds;
mod sharing;

use crate::borrower::borrower;

pub use self::availability::{ProductDeal, ProductOnSale};
pub(crate) use self::offers::schedule;
pub use self::sharing::JointUnits;

borrower! {
    /// Says what is on offer.
    Shelf as shelf reads [log, stock, sales, drops] calls []
}
