//! Tests of the ledger alone, the state machine that all replicas share: the exact answer to each
//! command, limits of stock, users and time, and images that have the same bytes on each node.
//! Random commands are compared with the reference model of the package `sluice-model`.

#![allow(clippy::unwrap_used, reason = "test helpers may panic, like the tests themselves")]

mod ledger_support;
mod mutants;

mod access_limits;
mod cart_turns;
mod carts;
mod checkout_cases;
mod checkout_model;
mod colliding_keys;
mod drop_draws;
mod drop_orders;
mod drop_turns;
mod ended_drops;
mod extensions;
mod folded_orders;
mod formats;
mod group_limits;
mod group_model;
mod group_scripts;
mod honest_buyers;
mod image;
mod image_reader;
mod imported_buyers;
mod known_bugs;
mod last_instant;
mod late_confirms;
mod limits;
mod line_absences;
mod line_draw;
mod line_places;
mod line_sizes;
mod line_visits;
mod line_waves;
mod line_wishes;
mod listed_orders;
mod lots;
mod model;
mod padded_users;
mod product_scripts;
mod recorded_logs;
mod replacements;
mod reservation_scripts;
mod reserve_or_basket;
mod restore;
mod restored_catalogue;
mod restored_drops;
mod retention_scripts;
mod return_periods;
mod sale_costs;
mod sale_scripts;
mod table_growth;
mod text_model;
mod tier_scripts;
mod waiting_carts;
mod work_budget;
