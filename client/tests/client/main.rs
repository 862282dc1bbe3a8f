//! Tests of the client over real sockets, against a fake server that each test controls. Whatever
//! the server and the connection do, each call must end with the result that the ledger has, or
//! with an error that says what is unknown. The tests check no durations. The tests in `sales`,
//! `checkout`, `shop` and `lines` use a real server.

#![allow(clippy::unwrap_used, reason = "test helpers may panic, like the tests themselves")]

mod buying;
mod deadlines;

mod checkout;
mod consumers;
mod failover;
mod line_cache;
mod lines;
mod lost_replies;
mod packing;
mod random_faults;
mod retries;
mod rooms;
mod sales;
mod shop;
mod tickets;
