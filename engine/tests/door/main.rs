//! Tests `sluice door` as a process, between a real node and a small shop.

#![allow(
    clippy::unwrap_used,
    unreachable_pub,
    reason = "a failing helper fails the test, and nothing outside uses the helpers"
)]

mod admission;
mod capacity;
mod checking;
mod curl;
mod draw_commands;
mod drop_times;
mod drops;
mod ended_drops;
mod failures;
mod gateway_process;
mod gateway_rules;
mod gateways;
mod guarded_shop;
mod http2;
mod limits;
mod logins;
mod lots;
mod outages;
mod plain_port;
mod proofs;
mod proxying;
mod readers;
mod renewals;
mod rooms;
mod ruled_doors;
mod rules;
mod settings;
mod shortcuts;
mod storefronts;
mod switching;
mod turn_calls;
mod turn_rules;
mod turns;
mod wordpress;
