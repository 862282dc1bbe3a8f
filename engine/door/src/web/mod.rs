//! Answers requests. A request passes the modules in this order:
//!
//! - `server`: ports and threads; `occupancy` limits each address; `connection`: TLS and HTTP;
//!   `batching` keeps the connections of a thread in step; `plain_port` redirects to HTTPS
//! - `routes`: tells the door's own paths from the shop's
//! - `guard`: decides whether a request may reach the shop; `clearance` compares its badges with
//!   the rules; `renewal` replaces a ticket that has run out
//! - `upload` reads its body and `proxy` passes it on, or `gateway` tells a gateway to do so
//! - `refusal`: the answer to a request that may not
//! - `joining` and `standing`: the requests of the waiting page; `staff_entry`: that of a pass
//! - `proofs`: asks for a login or a captcha
//! - `claiming` gives the badge to a called place, and `accounts` lets a place follow the login
//! - `choice`: the product for which a visitor waits; `turn_report`: what has become of a turn
//! - `entrance`: takes a spare seat; `readers` need none; `permit` lifts the limit of an address
//! - `cors`: requests from other origins; `probe`: the answers for `sluice door check`
//!
//! They share `visit`, which is the request as the door sees it, `room_cookies` and `responses`.

mod accounts;
mod batching;
mod choice;
mod claiming;
mod clearance;
mod connection;
mod cors;
mod entrance;
mod gateway;
mod guard;
mod joining;
mod occupancy;
mod permit;
mod plain_port;
mod probe;
mod proofs;
mod proxy;
mod readers;
mod refusal;
mod renewal;
mod responses;
mod room_cookies;
mod routes;
mod server;
mod shortcuts;
mod staff_entry;
mod standing;
mod turn_report;
mod upload;
mod visit;

pub use server::RunningDoor;
