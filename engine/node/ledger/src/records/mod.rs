//! Ids and their outcomes.
//!
//! - `row`: one record; `list`: the lists that link them; `table`: all records, found by id
//! - `changes`: changes stored records; `forgetting`: notes what the freed ones leave behind
//! - `order`: what rules see of an order, folded or not; `links`: finds its rows
//! - `lookup_index`: where the records of a user or a product may be
//! - `id_horizon`: recognises forgotten ids; `forgotten`: those among them that were sold
//! - `purchase_rows`: the rows of folded orders; `cart_row`: that of a cart
//! - `carried_carts`: the rows of carts that need no slot
//! - `mark`: the reference and the payment of an order; `endings`: refunds and returns that end

pub(crate) mod carried_carts;
pub(crate) mod cart_row;
mod changes;
pub(crate) mod ending_index;
pub(crate) mod endings;
mod forgetting;
pub(crate) mod forgotten;
pub(crate) mod id_horizon;
mod links;
pub(crate) mod list;
pub(crate) mod lookup_index;
mod mark;
pub(crate) mod order;
pub(crate) mod purchase_rows;
pub(crate) mod row;
pub(crate) mod table;
