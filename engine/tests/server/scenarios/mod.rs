//! What a shop and its buyers do. Each scenario is written once, and is a test on each port, such
//! as `scenarios::items::a_refusal_names_each_item_that_fails::redis`.
//!
//! - `products`: the life of a product, and repeats; `holds`: the deadlines of holds
//! - `items`: carts with several items, and draws; `returns`: sold units that come back
//! - `carts`: the hold of a cart as one request; `stock_targets`: the same for a stock
//! - `payments`: a cart as one purchase, and the answers to its payments
//! - `admission`: windows, limits, tickets and bans; `lines`: the waiting room
//! - `names`: texts, and the names of retired products; `counts`: a warehouse counts
//! - `replacements`: another owner or other items; `customers`: buyer keys, and forgetting
//! - `drops`: pauses, and what the refusals and the orders of a drop say
//! - `deals`: a drop of products that also sell all year
//! - `turns`: the tickets of a purchase, and the turn that they begin
//! - `waiting_carts`: raffles and waiting lists
//! - `shop`: the server and the port of a scenario
//!
//! Deliberately not here: what belongs to the syntax of one port.

/// Declares a test on each port for each of these functions. Settings of the server may follow its
/// name.
macro_rules! on_each_port {
    ($($scenario:ident $(with $settings:expr)?,)*) => {$(
        mod $scenario {
            use crate::scenarios::shop::{PortKind, Shop};

            fn run(port: PortKind) {
                super::$scenario(&mut Shop::open(port, &[$($settings)?]));
            }

            #[test]
            fn native() {
                run(PortKind::Native);
            }

            #[test]
            fn redis() {
                run(PortKind::Redis);
            }

            #[test]
            fn http() {
                run(PortKind::Http);
            }
        }
    )*};
}

mod admission;
mod carts;
mod counts;
mod customers;
pub mod deals;
mod drops;
mod holds;
mod items;
mod lines;
pub mod names;
mod payment_states;
mod payments;
mod products;
mod replacements;
mod returns;
pub mod shop;
mod stock_targets;
mod turns;
pub mod waiting_carts;
