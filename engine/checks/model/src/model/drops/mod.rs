//! Drops, as `docs/concepts/drops.md` describes them. The model keeps each line that a round has
//! ever had, and recounts quotas, limits and results from these lines whenever it needs them.
//!
//! - `state`: drops, rounds and their lines; `round_lines`: stores and counts these lines
//! - `calendar`: lists the rounds of a calendar; `rounds`: begins, ends and forgets them
//! - `offers`: what a round offers of a product; `shelf`: kept units and shared quotas
//! - `deals`: the round of each line of an order; `orders`: its limits; `journal`: follows it
//! - `kept_keys`: what the keys of forgotten users go on counting
//! - `changes`: stages and commits a change, after `checks`; `products`: what it does to products
//! - `steering`: pauses, trials and calling off; `edits`: the commands of sales, for a drop
//! - `draws`: the waiting rooms of a round; `lists`: its waiting carts
//! - `notices`: the events about changes, and their takeover; `restores`: the rest of a restore
//! - `reads`: compares what a ledger says about its drops with the model
//!
//! Deliberately not here: limits of size that no test reaches, such as the products of one drop.

mod calendar;
mod changes;
mod checks;
mod deals;
mod draws;
mod edits;
mod journal;
mod kept_keys;
pub(super) mod lists;
mod notices;
mod offers;
mod orders;
mod products;
mod reads;
mod restores;
mod round_lines;
mod rounds;
mod shelf;
mod state;
mod steering;

pub(super) use self::offers::UNLIMITED_UNITS;
pub(super) use self::orders::enters_renewing_round;
pub(super) use self::restores::RowRounds;
pub(super) use self::state::{ModelDrops, RoundId};
