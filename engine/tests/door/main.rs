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
mod drop_site;
mod drops;
mod ended_drops;
mod failures;
mod gateway_process;
mod gateway_rules;
mod gateways;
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
mod rules;
mod rules_site;
mod settings;
mod shop;
mod site;
mod storefronts;
mod switching;
mod turn_rules;
mod turn_site;
mod turns;
mod visitor;
mod wordpress;
