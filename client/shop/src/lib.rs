//! The reference shop of Sluice: a whole flash sale, from the countdown to the order.
//!
//! `docs/SHOP.md` follows a request through this code, and says what to replace in your own shop.

pub mod database;
pub mod http_client;
pub mod settings;
pub mod workers;
