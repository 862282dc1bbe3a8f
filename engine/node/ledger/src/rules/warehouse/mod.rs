//! The commands of the staff for products and their stock.
//!
//! - `products`: put, restock, write-off, seal and retire; `components`: the parts of a bundle
//! - `count`: sets the unsold units; `stock_target`: sets the stock with a restock or a write-off
//! - `delivery`: adds units once for each id, however old it is
//! - `imported_buyers`: units that users have bought in another system
//! - `drop_products`: what the change of a drop does to its products

mod components;
mod count;
mod delivery;
mod drop_products;
mod imported_buyers;
mod products;
mod stock_target;

use crate::borrower::borrower;
use crate::rules::holds::Holds;
use crate::rules::journal::Journal;
use crate::rules::offering::Offering;
use crate::views::book::OrderBook;
use crate::views::shelf::Shelf;

pub(crate) use self::drop_products::{ProductPlan, never_opening};
pub(crate) use self::products::check_product_terms;

borrower! {
    /// Executes the commands of the staff for products and their stock.
    Warehouse<'e> as warehouse changes [log, stock, orders, deadlines, sales, drops, limits]
        reads [groups] calls [Shelf, OrderBook, Journal, Offering, Holds]
}
