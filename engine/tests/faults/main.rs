//! Tests of one server process in bad conditions: its disk is full, fails, or returns damaged data,
//! the power is lost, or thousands of clients misbehave. The server may stop, but it must not lose
//! what it has acknowledged, and it must not give a wrong answer.

#![allow(
    clippy::unwrap_used,
    unreachable_pub,
    reason = "a failing helper fails the test, and nothing outside uses the helpers"
)]

mod power;

mod flood;
mod idle_redis;
mod injected_faults;
mod io_drivers;
mod thorough;
