//! A shop without an order table loses its cluster, and catches up from what it has.

mod books;
mod drops;
mod failover;
mod follow;
mod formats;
mod last_instant;
mod log;
mod messages;
mod payments;
mod provider_list;
mod relays;
mod replay;
mod risks;
mod rush;
mod shop;
