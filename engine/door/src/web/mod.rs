//! Answers requests. A request passes the modules in this order:
//!
//! - `server`: connections, TLS and threads
//! - `routes`: tells the door's own paths from the shop's
//! - `guard`: decides whether a request may reach the shop
//! - `proxy` passes it on, or `gateway` tells a gateway to do so
//! - `refusal`: the answer to a request that may not
//! - `joining` and `standing`: the requests of the waiting page
//!
//! They share `visit`, which is the request as the door sees it, and `responses`.

mod gateway;
mod guard;
mod joining;
mod proxy;
mod refusal;
mod responses;
mod routes;
mod server;
mod standing;
mod visit;

pub use server::RunningDoor;
