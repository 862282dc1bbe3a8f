//! The harness of the ledger's tests: [`ObservedLedger`] applies entries, and checks the ledger
//! after each one. Deliberately not here: the expected results of single commands.
//!
//! Its checks:
//!
//! - `effect_check`: the reported effects add up to the state of the ledger
//! - `model_check`: the reference model and a second ledger agree, if the test asks for them
//!
//! The ways to give it entries:
//!
//! - `commands`: single commands with the usual values
//! - `script`: a small language for commands and their expected answers
//! - `model_comparison`: steps that a property test has generated
//! - `random_shop`: steps that follow from a seed, and refer to earlier ones
//! - `sale_with_line`: a sale with a line, and its users; `drop_with_draws`: the same for a drop
//! - `restores`: a shop that is lost after its backup, and the takeover of its orders
//!
//! `images` saves, loads and damages ledgers.

pub(crate) mod commands;
pub(crate) mod drop_with_draws;
mod effect_check;
mod images;
mod model_check;
pub(crate) mod model_comparison;
mod observed_ledger;
pub(crate) mod random_shop;
#[allow(unreachable_pub, reason = "the fuzz targets include this file too, and export it")]
mod recorded_effects;
pub(crate) mod restores;
pub(crate) mod sale_with_line;
pub(crate) mod script;

pub(crate) use commands::{TERM, group_name};
pub(crate) use images::{fix_checksum, load, sections};
pub(crate) use observed_ledger::{GAP, ObservedLedger, apply_unobserved};
pub(crate) use recorded_effects::RecordedEffects;
