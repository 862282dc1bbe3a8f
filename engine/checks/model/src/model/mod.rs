//! A simple model of the whole service, with which the checkers compare every answer. It was
//! written from `docs/reference/` and from the rules in the ledger's test scripts, and shares no
//! code with the ledger's rules. It uses only ordered maps.
//!
//! - `state`: the whole state. `product` and `record` are its main parts, and `horizon` says how
//!   far back it remembers ids.
//! - `names`: the texts of products, users and ids; `stored_texts`: where they are kept
//! - `entry`: applies one log entry, and passes each command to its rule. `applier` has what all
//!   rules share.
//! - `stock_targets`: sets the stock; `bundle_parts`: parts of bundles that come back
//! - `reservation`, `stock`, `counts`, `imported_buyers`: the rules for single products
//! - `holds`: starts and ends the holds of all lines of an order
//! - `baskets`, `returns`: the commands of `docs/reference/checkout.md`. `order_plan` finds the
//!   lines that fail. `shop_state` reads orders, `order_record` has their parts, and
//!   `checkout_case` lists rare cases. `run_answers` checks the replies.
//!   `past_order` is the order that a return names. `order_offers` has the units for each line.
//! - `purchases`: the return terms, and the orders that stay known after their folding.
//!   `folded_orders` has their answers, `recall` counts them for a late limit, and `doubts` says
//!   whether an id may have had one. `purchase_history` has them at each index.
//! - `carts`: the commands of `docs/reference/checkout.md`. `cart_plan` decides what a request must
//!   do, and `cart_rows` how long a revision is remembered. `cart_turns` has their turns.
//! - `replacements`: exchanges and transfers; `staff_orders`: orders past the rules for buyers
//! - `payments`: references, and the requests that name one
//! - `access`: sales, bans, and what a product offers to a tier. `sale_commands`, `ban_commands`
//!   and `tier_commands` change them. `ticket` verifies tickets, with `signature`.
//! - `lines`: the commands about lines. `line_state` is one line, `line_waves` chooses its users,
//!   and `line_supply` counts its units into a `line_stock`. `line_claims` answers claims,
//!   `line_absences` forgives with `line_turns`, and `line_standstill` stops a line.
//!   `line_lots` has the joins of doors.
//!   `lost_places` has the users whom the backup of a line lacks, and `room_debts` what it owes.
//! - `drops`: drops with their rounds, quotas and draws, and the pause of any sale
//! - `groups`: consumer groups. `group_commands` and `pools` change them.
//! - `retention`: deletes old records, and retires products
//! - `catalogue`: the events about changes, with their definitions
//! - `restore_state`, `pause`: a restored ledger. `takeover` repeats what it lacks.
//! - `timeline`: the state at each index, with an `applied_entry` for each
//! - `single_calls`: answers a call without a log entry, for the search for an order of the calls
//! - `openings`: when the units of a new hold have gone on sale
//! - `answers` decides whether a reply is correct at its index.
//!   `access_history` does the same for sales, tiers and bans, `line_history` for lines, and
//!   `lookups` for pages of reservations. `comparison` compares a ledger with the model.
//!
//! Deliberately not here: which client and node exchanged the messages.

mod access;
mod access_history;
mod answers;
mod applied_entry;
mod applier;
mod ban_commands;
mod baskets;
mod bundle_parts;
mod cart_plan;
mod cart_rows;
mod cart_turns;
mod carts;
mod catalogue;
mod checkout_case;
mod comparison;
mod counts;
mod doubts;
mod drops;
mod entry;
mod folded_orders;
mod forgetting;
mod group_commands;
mod groups;
mod holds;
mod horizon;
mod imported_buyers;
mod kept_counts;
mod keys;
mod large_work;
mod line_absences;
mod line_claims;
mod line_history;
mod line_lots;
mod line_standstill;
mod line_state;
mod line_stock;
mod line_supply;
mod line_turns;
mod line_waves;
mod line_wishes;
mod lines;
mod lookups;
mod lost_places;
mod moved_places;
mod names;
mod openings;
mod order_keys;
mod order_offers;
mod order_plan;
mod order_record;
mod past_order;
mod pause;
mod payments;
mod pools;
mod product;
mod purchase_history;
mod purchases;
mod recall;
mod record;
mod replacements;
mod reservation;
mod restore_state;
mod retention;
mod returns;
mod room_debts;
mod run_answers;
mod sale_commands;
mod shop_state;
mod signature;
mod single_calls;
mod staff_orders;
mod state;
mod stock;
mod stock_targets;
mod stored_texts;
mod takeover;
mod ticket;
mod tier_commands;
mod timeline;

pub use self::access::OFFER_REFUSALS;
pub use self::access::{ModelAccess, ModelSale, ProductOffer};
pub use self::applied_entry::AppliedEntry;
pub use self::applier::{CommandAnswer, EntryChanges, ModelApplier};
pub use self::checkout_case::{CheckoutCase, DealCase, DropCase, PaymentCase, TurnCase};
pub use self::groups::ModelGroup;
pub use self::horizon::id_time_ms;
pub use self::line_state::{ModelPromise, sha256};
pub use self::lookups::PageChecker;
pub use self::names::FIRST_NAMED_PRODUCT;
pub use self::product::ModelProduct;
pub use self::record::{ModelRecord, RecordKind};
pub use self::state::ModelState;
pub use self::stored_texts::StoredTexts;
pub use self::ticket::is_line_refusal;
pub use self::timeline::checksum;
pub use self::timeline::{AnswerSource, Timeline};
