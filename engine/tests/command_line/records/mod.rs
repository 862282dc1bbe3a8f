//! A shop without an order table loses its cluster, and catches up from what it has.

mod drops;
mod failover;
mod follow;
mod formats;
mod messages;
mod orders;
mod payments;
mod relays;
mod risks;
mod shop;
