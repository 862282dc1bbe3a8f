//! Drops: sales that offer a quota of each product, in one *round* or in many.
//! `docs/concepts/drops.md` has the model.
//!
//! A drop adds to the ledger, and replaces nothing. Its orders are ordinary orders of ordinary
//! products, so the counters of a product alone guard its stock. Each portion has its round among
//! its texts, which is its *label*. A drop also has an ordinary sale, for its tickets, its rates
//! and its line. The ledger keeps this sale equal to the present round.
//!
//! - `table`: drops and rounds, as the ledger stores them; `sections`: as an image has them
//! - `rounds`: begins, ends and forgets rounds by the calendar; `ended`: what remains of a drop
//! - `trimming`: takes the unsold offers from large drops that have ended
//! - `offers`: gives each product the offer that buyers meet
//! - `sharing`: shared quotas, and the units that a round keeps from other orders
//! - `published`: what the gate and the net threads must know about deals
//! - `draws`: the lines of a round; `turns`: who joins which; `listed_rounds`: which have lists
//! - `demand`: the round of each item of a request; `limits`: whether its buyer may have the units
//! - `counting`: the results and the tallies of a round; `kept_tallies`: those of forgotten buyers
//! - `all_slots`: the limits that count all rounds together
//! - `drafts`: changes that are staged; `change`: makes one, after `change_checks`
//! - `products`: what such a change does to the products themselves; `titles`: their titles
//! - `steering`: pauses, trials and calling off; `sale_commands`: the commands of sales, for a drop
//! - `reads`: the answers to queries
//! - `notices`: the events about changes; `restored`: drops in a restored ledger

mod all_slots;
mod change;
mod change_checks;
mod counting;
mod demand;
mod drafts;
mod draws;
mod ended;
mod kept_tallies;
mod limits;
mod listed_rounds;
mod notices;
mod offers;
mod payments;
mod products;
mod published;
mod reads;
mod restored;
mod rounds;
mod sale_commands;
mod sections;
mod sharing;
mod steering;
mod table;
mod titles;
mod trimming;
mod turns;

pub use published::JointUnits;
pub(crate) use sections::{DropLoader, FrozenDrops};
pub(crate) use table::Drops;
