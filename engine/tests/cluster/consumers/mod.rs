//! Consumers of the event stream during faults. Each must receive every event, and in order.
//!
//! - `server_kills`, `leader_kills`: one consumer, while servers are killed
//! - `members`: several members of a group that join, leave and crash
//! - `missing_events`, `damaged_events`: nodes that lack events and get them from other nodes
//! - `event_texts`: the texts of events after a restart, and after they come from other nodes
//! - `pools`: workers that take events in any order
//! - `relay`: a relay without a broker

mod damaged_events;
mod event_texts;
mod leader_kills;
mod members;
mod missing_events;
mod pools;
mod relay;
mod server_kills;
