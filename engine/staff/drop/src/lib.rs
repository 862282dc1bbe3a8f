//! Makes a cluster match the file of a drop. `docs/guides/drop.md` shows how to use it.
//!
//! From the lowest layer to the highest:
//!
//! - `error`, `remarks`, `stock_remarks`, `problems`: what the package has to say
//! - `values`, `clock`: the texts of times; `renewal`, `slots`: times that repeat, as instants
//! - `dates`: dates as people write them; `skips`: the dates and slots that are left out
//! - `rules`: the terms of a drop as a shop says them; `groups`: its consumer groups
//! - `presale`: a number or a share; `appetite`: what a drop can still take of the stock
//! - `outside`: whether a product sells outside drops; `binding`: what limits its units
//! - `doubts`: why a change may be a mistake; `entries`: when a later start shuts a raffle
//! - `wanted`: what a file asks for; `memo`: what it said last; `catalogue`: what the cluster has
//! - `file`: reads a file, and writes one from a catalogue
//! - `readiness`: what is missing in a catalogue; `refusal`: the ledger's refusals in words
//! - `history`: the changes of a drop in words
//! - `plan`: merges the file, the memo and the catalogue into one change, and makes it
//! - `steer`: moves a start, and ends a trial; `rehearsal`: prepares a file for an empty node
//! - `room`: resets a waiting room, or brings it back
//! - `demand`: what a drop asks of the cluster
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

mod appetite;
mod binding;
mod catalogue;
mod clock;
mod dates;
mod demand;
mod doubts;
mod entries;
mod error;
mod file;
mod groups;
mod history;
mod memo;
mod outside;
mod plan;
mod presale;
mod problems;
mod readiness;
mod refusal;
mod rehearsal;
mod remarks;
mod renewal;
mod room;
mod rules;
mod skips;
mod slots;
mod steer;
mod stock_remarks;
mod values;
mod wanted;

pub use binding::read_bindings;
pub use catalogue::DropCatalogue;
pub use demand::DropDemand;
pub use doubts::{
    CountAge, CountClaim, Doubt, DoubtAnswers, DoubtKind, DoubtWay, KnownStock, StockReview,
};
pub use entries::describe_shut_entries;
pub use error::DropError;
pub use file::{
    JsonFileError, ROUND_GAP_MS, SENT_SHEET_BYTES_MAX, check_json_size, drop_schema, read_as_json,
    read_drop_file, read_drop_text, read_sent_drop, sent_sheet_options, write_drop_file,
};
pub use history::describe_edit;
pub use outside::{outside_drops, sells_outside_drops};
pub use plan::{DropPlan, PlanEffect, PlanOptions};
pub use problems::{ProblemSeverity, SaleProblem, SaleReadiness};
pub use readiness::RoomDoors;
pub use refusal::explain_refusal;
pub use remarks::{PlanRemark, PlanSubject, RemarkBlock};
pub use room::{reset_room, restore_room};
pub use rules::default_terms;
pub use slots::slot_texts;
pub use steer::{NewStart, end_trial, move_start};
pub use values::ShopZone;
pub use wanted::WantedDrop;
