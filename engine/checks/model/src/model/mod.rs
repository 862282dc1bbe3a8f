//! A simple model of the whole service, with which the checkers compare every answer. It was
//! written from `docs/reference/` and from the rules in the ledger's test scripts, and shares no
//! code with the ledger's rules. It uses only ordered maps.
//!
//! - `state`: products, outcome records and holds; `horizon`: how far back it remembers ids
//! - `names`: the texts of products, users and ids
//! - `applier`: applies one log entry: advances the time, executes the commands in order, and then
//!   expires due holds
//! - `commands`: decodes the commands of an entry. `reservation`, `stock`, `counts` and
//!   `group_commands` execute them.
//! - `holds`: starts and ends the holds of all lines of an order
//! - `baskets`, `returns`: the commands of `docs/reference/checkout.md`. `order_plan` finds the
//!   lines that fail. `shop_state` reads orders, `order_record` has their parts, and
//!   `checkout_case` lists rare cases. `run_answers` checks the replies.
//! - `purchases`: the return terms, and the orders that stay known after their folding
//! - `access`: sales, bans, and what a product offers to a tier. `sale_commands`, `ban_commands`
//!   and `tier_commands` change them. `ticket` verifies tickets.
//! - `lines`: the commands about lines. `line_state` is one line, `line_waves` chooses its users,
//!   and `line_stock` counts its units.
//! - `groups`: consumer groups; `retention`: deletes old records, and retires products
//! - `timeline`: the state at each index. `answers` decides whether a reply is correct at its
//!   index. `access_history` does the same for sales, tiers and bans, and `lookups` for pages of
//!   reservations. `comparison` compares a ledger with the model.
//!
//! Deliberately not here: which client and node exchanged the messages.

mod access;
mod access_history;
mod answers;
mod applier;
mod ban_commands;
mod baskets;
mod checkout_case;
mod commands;
mod comparison;
mod counts;
mod group_commands;
mod groups;
mod holds;
mod horizon;
mod line_state;
mod line_stock;
mod line_waves;
mod line_wishes;
mod lines;
mod lookups;
mod names;
mod order_plan;
mod order_record;
mod purchases;
mod reservation;
mod retention;
mod returns;
mod run_answers;
mod sale_commands;
mod shop_state;
mod state;
mod stock;
mod ticket;
mod tier_commands;
mod timeline;

pub use self::access::{ACCESS_REFUSALS, OFFER_REFUSALS};
pub use self::access::{ModelAccess, ModelSale, ProductOffer};
pub use self::answers::unlogged_refusals;
pub use self::applier::{CommandAnswer, EntryChanges, ModelApplier};
pub use self::checkout_case::CheckoutCase;
pub use self::groups::ModelGroup;
pub use self::horizon::id_time_ms;
pub use self::line_state::{ModelPromise, sha256};
pub use self::lines::is_line_refusal;
pub use self::lookups::PageChecker;
pub use self::names::{FIRST_NAMED_PRODUCT, StoredTexts};
pub use self::state::{ModelProduct, ModelRecord, ModelState, RecordKind};
pub use self::timeline::checksum;
pub use self::timeline::{AnswerSource, AppliedEntry, Timeline};
