//! The commands that make Sluice and an order system agree again, also after a restore.
//!
//! - `reconcile`: `sluice reconcile`
//! - `reconcile_output`: what `sluice reconcile` prints; `statement_source`: what it compares with
//! - `reconcile_repair`, `table_owner`: its flags `--repair`, `--take-back` and `--new-table`
//! - `printed_commands`: completes the commands in its messages, and in those of the sinks
//! - `books`: `sluice reconcile --payments`
//! - `catch_up`: `sluice reconcile --catch-up`; `last_instant`: its payments and its sales
//! - `record_files`: its flags for a shop without an order table; `records`: reads what they name
//! - `resume`: `sluice resume`, with `old_nodes` for its check of the old cluster
//! - `restore_output`: what several commands say about a restored cluster
//! - `drill`: `sluice drill`
//! - `dead_letter`: `sluice dead`
//! - `database`: the arguments for the shop's database

mod books;
pub(super) mod catch_up;
pub(super) mod database;
pub(super) mod dead_letter;
pub(super) mod drill;
mod last_instant;
mod lost_catalogue;
mod old_nodes;
pub(super) mod printed_commands;
pub(super) mod reconcile;
mod reconcile_databases;
mod reconcile_output;
mod reconcile_repair;
pub(super) mod record_files;
mod records;
mod restore_output;
pub(super) mod resume;
mod statement_source;
mod table_owner;
mod uncounted;
