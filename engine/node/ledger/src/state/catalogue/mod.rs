//! What is for sale.
//!
//! - `product`: terms and counters; `product_fields`: its other fields; `product_table`: all
//!   products
//! - `product_state`: what is published about it; `sold_history`: when it has sold its units
//! - `product_holds`: its queues of holds; `product_returns`: its return terms and folded records
//! - `tiers`: its early opening, own limits and set-aside units
//! - `offer`: the terms that a drop gives it; `selling`: which terms a new order meets
//! - `sales`: sets of products with a schedule, ticket keys and rate limits;
//!   `sale_settings`: their valid values
//! - `sale_terms`: their limits; `deal_marks`: their deals; `sale_index`: finds certain products of
//!   a sale

mod deal_marks;
mod offer;
mod product;
mod product_fields;
mod product_holds;
mod product_returns;
mod product_state;
mod product_table;
mod sale_index;
mod sale_settings;
mod sale_terms;
mod sales;
mod selling;
mod sold_history;
mod tiers;

pub use self::deal_marks::DealMarks;
pub(crate) use self::offer::{NO_ROUND, ProductOffer, is_of_drop, own_tier};
pub(crate) use self::product::{LedgerProduct, ProductExtras};
pub(crate) use self::product_fields::check_tier_terms;
pub(crate) use self::product_holds::{HoldQueue, ProductHolds};
pub(crate) use self::product_returns::ProductReturns;
pub use self::product_state::ProductState;
pub(crate) use self::product_table::Stock;
pub(crate) use self::sale_settings::check_sale_settings;
pub use self::sales::{DropMarks, LedgerSale};
pub(crate) use self::sales::{LineKey, NO_SALE, SaleKey, Sales};
pub(crate) use self::selling::UNLIMITED_UNITS;
pub use self::tiers::ProductTiers;
