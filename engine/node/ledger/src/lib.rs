//! The ledger: the deterministic state machine that decides every purchase.
//!
//! [`Ledger::apply`] takes the log entries in order. The same entries produce the same state, byte
//! for byte, and the same [`effect`]s on every replica. After each command, each id has at most one
//! outcome, and the counters of each product match: `free + held + sold = stock`. Time enters the
//! ledger only with log entries.
//!
//! Each folder is a *floor*, and calls only those below it:
//!
//! - `borders`: the whole ledger, and its ways in and out: entries, queries, images and restores
//! - `rules`: what each command does. Begin with `rules/purchases/`, and skip `rules/older/`.
//! - `views`: the questions that read several parts, and change nothing
//! - `state`: the parts, each of which guards its own tables
//! - `vocabulary`: commands, outcomes, effects, formats and settings
//! - `containers`: tables that know nothing about stock
//!
//! `borrower` declares the structs with which views and rules reach the parts.
//!
//! Deliberately not here: clocks, random numbers, and leadership. The hash key decides the
//! positions in hash tables, but no byte of the state depends on it.
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

mod borders;
mod borrower;
mod containers;
mod rules;
mod state;
mod views;
mod vocabulary;

pub use borders::Ledger;
pub use borders::entry::ApplyResult;
pub use borders::image::{self, Image, ImageError};
pub use borders::payment_plan::PaymentAnswer;
pub use borders::reads::{
    BusiestProducts, CartCheck, HOLD_AGE_BOUNDS_MS, HoldAges, LedgerMemory, LedgerTotals,
    key_reader,
};
pub use containers::{bulk_load, hash_key, join, prefetch_batch};
pub use rules::holds::FOLDED_PORTION_BYTES;
pub use rules::rooms::{HolderNews, HolderStanding, JoinRules, PlaceGivers, RoomSummary};
pub use rules::{admission, groups};
pub use state::applied_log::{
    ClaimStanding, OldNode, PaymentClaim, UNKNOWN_PAYMENTS_MAX, UnknownPayment, UnknownPayments,
};
pub use state::catalogue::{DealMarks, DropMarks, LedgerSale, ProductState, ProductTiers};
pub use state::limits::PaddedUsers;
pub use state::lists::{NotedForgetting, owner_of_version};
pub use views::demand;
pub use views::shelf::{JointUnits, ProductDeal, ProductOnSale};
pub use vocabulary::effect::LineVisit;
pub use vocabulary::{command, effect, fault, formats, outcome, running_entry, settings};
