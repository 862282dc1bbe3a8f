//! The door: a waiting room in front of any shop. `docs/guides/door.md` shows how to use it.
//!
//! A door keeps nothing on disk, and nothing about a waiting visitor. The visitor's cookies have
//! the place and later the *badge*, which lets its owner into the shop. The cluster has the line.
//!
//! From the lowest layer to the highest:
//!
//! - `error`, `settings`, `clock`, `address`, `host`, `paths`, `bulletin`, `http_client`: tools
//! - `shop_health`: what the doors know about the shop
//! - `spellings`: the ways in which shops read a path
//! - `visitor`: what a visitor carries and proves
//! - `limits`: rates and bans, which the doors share through bulletins
//! - `refused`: the addresses whose guests must prove more
//! - `seats`: counts the active visitors of a shop whose stock is elsewhere
//! - `turns`: what the cluster has said about badges whose tickets have run out
//! - `room_line`, `room_view`: the state of the lines, as the door has last read it
//! - `room`: what a door has for each sale; `rules`: which requests need the badge of which room
//! - `health`, `metrics`, `pages`: what operators and visitors read
//! - `door`: what all requests share; `cluster`, `reload`, `outage`: the tasks that keep it current
//! - `web`: answers requests, and passes them on
//! - [`staff`], [`capacity`], [`lots`], [`pass`], [`check`]: the commands for people
//! - `older`: what only the stored data of earlier releases needs
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

mod address;
mod bulletin;
pub mod capacity;
pub mod check;
mod clock;
mod cluster;
mod door;
mod error;
mod gathering;
mod health;
mod host;
mod http_client;
mod limits;
pub mod lots;
mod metrics;
mod offer_summary;
mod older;
mod outage;
mod pages;
pub mod pass;
mod paths;
mod refused;
mod reload;
mod room;
mod room_line;
mod room_view;
mod rules;
mod seats;
mod settings;
mod shop_health;
mod spellings;
pub mod staff;
mod turns;
mod visitor;
mod web;

pub use address::{AddressRange, Subscriber, TrustedProxy};
pub use error::DoorError;
pub use health::{DoorHealth, ShopCondition};
pub use host::HostName;
pub use http_client::SiteUrl;
pub use metrics::DoorFunnel;
pub use pages::english_texts;
pub use paths::PathPattern;
pub use rules::check_rules;
pub use settings::{
    CaptchaService, CaptchaSettings, Colour, DoorSettings, LimitSettings, LoginSettings,
    PageSettings,
};
pub use shop_health::ShopHealthCheck;
pub use visitor::{BlockReason, Invitation, LoginClaims, SolvedPuzzle, VisitorState, WaitingPlace};
pub use web::RunningDoor;
