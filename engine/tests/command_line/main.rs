//! Tests of what users run: the commands of `sluice` with their output and exit codes, the first
//! sale in the README, and a client in Python that was written only from
//! `docs/internals/protocol.md`.

#![allow(
    clippy::unwrap_used,
    unreachable_pub,
    reason = "a failing helper fails the test, and nothing outside uses the helpers"
)]

mod accounts;
mod aged_shop;
mod apply;
mod arguments;
mod bans;
mod capacity;
mod carts;
mod catch_up;
mod checkout;
mod connector_flags;
mod console;
mod console_books;
mod console_drops;
mod console_explanations;
mod console_lists;
mod console_old_orders;
mod console_payments;
mod console_stock;
mod console_stories;
mod console_types;
mod counts;
mod database_warnings;
mod destination_tls;
mod digest;
mod disaster;
mod doubts;
mod drill;
mod drop_check;
mod drop_commands;
mod drop_file;
mod drop_status;
mod dry_runs;
mod explain;
mod hand_back;
mod http_tools;
mod input_files;
mod input_values;
mod key_limits;
mod lost_catalogue;
mod lost_histories;
mod lost_orders;
mod names;
mod old_returns;
mod order_store;
mod plain_words;
mod prepare;
mod python_client;
mod readme;
mod reconcile;
mod reconcile_checkout;
mod reconcile_databases;
mod reconcile_late;
mod records;
mod redis_libraries;
mod redis_move;
mod reference;
mod reference_commands;
mod rehearse;
mod roles;
mod room_verify;
mod rooms;
mod rust_examples;
mod secured_node;
mod serve;
mod services;
mod shop;
mod sink_operation;
mod spreadsheet;
mod staff_orders;
mod stock_files;
mod stored_sales;
mod stream;
mod terminal;
mod thorough;
mod tickets;
mod true_answers;
mod upkeep;
mod year;
