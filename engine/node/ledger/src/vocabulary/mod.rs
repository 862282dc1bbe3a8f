//! The values that go into the ledger and come out of it. None of them knows the state.
//!
//! - [`command`]: the entries of the log; [`formats`]: their versions
//! - [`outcome`]: what a rule decides, and its answer; [`effect`]: what an entry reports to the
//!   replica
//! - [`settings`]: limits that all replicas share; `work_budget`: how much one entry may do
//! - `image_parts`: the sections of an image, and its errors
//! - [`running_entry`]: what a panic hook can learn; [`fault`]: crashes and known bugs for tests

pub mod command;
pub mod effect;
pub mod fault;
pub mod formats;
pub(crate) mod image_parts;
pub(crate) mod new_order;
pub mod outcome;
pub mod running_entry;
pub mod settings;
pub(crate) mod work_budget;
