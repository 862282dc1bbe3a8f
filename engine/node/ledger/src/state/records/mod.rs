//! Ids and their outcomes.
//!
//! - `row`: one record; `list`: the lists that link them; `table`: all records, found by id
//! - `changes`: changes stored records; `forgetting`: notes what the freed ones leave behind
//! - `order`: what rules see of an order, folded or not; `links`: finds its rows
//! - `lookup_index`: where the records of a user or a product may be
//! - `id_horizon`: recognises forgotten ids; `forgotten`: those among them that were sold
//! - `folded_rows`: the rows of folded orders; `of_user`: those that name a user
//! - `cart_search`: finds a cart; `cart_row`: its row; `carried_carts`: rows that need no slot
//! - `mark`: the reference and the payment of an order; `endings`: refunds and returns that end
//! - `ending_index`: which of these ends next; `sale_notes`: what has become of a purchase

mod carried_carts;
mod cart_row;
mod cart_search;
mod changes;
mod ending_index;
mod endings;
mod folded_rows;
mod forgetting;
mod forgotten;
mod id_horizon;
mod links;
mod list;
mod lookup_index;
mod mark;
mod of_user;
mod order;
mod row;
mod sale_notes;
mod table;

pub(crate) use self::carried_carts::CarriedCarts;
pub(crate) use self::cart_row::CartRow;
pub(crate) use self::cart_search::{CartOrder, CartOrderId, FoundCart};
pub(crate) use self::ending_index::Ending;
pub(crate) use self::endings::{RefundedItem, refund_key};
pub(crate) use self::folded_rows::FoldedExtras;
pub(crate) use self::forgotten::{ForgottenLoader, ForgottenOrders, ForgottenSection};
pub(crate) use self::id_horizon::IdHorizon;
pub(crate) use self::list::{RECORDS_PER_CHUNK, RecordList};
pub(crate) use self::lookup_index::{BLOCK_ROWS, FilterProbe};
pub(crate) use self::order::Portion;
pub(crate) use self::row::folded::FoldedPortion;
pub(crate) use self::row::{HAS_TARGET, IS_UNMET, IdPayload, IdUse, OutcomeRecord};
pub(crate) use self::table::{ListHeads, Orders, hash_id};
