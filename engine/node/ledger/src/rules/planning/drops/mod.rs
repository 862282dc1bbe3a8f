//! Changes drops, and lets them follow their calendars.
//!
//! - `change`: makes a staged change, after `change_checks`; `sale_commands`: those of any sale
//! - `rounds`: begins, ends and forgets rounds; `draws`: gives each round its rooms
//! - `steering`: pauses, trials and calling off; `restored`: drops in a restored ledger
//! - `lost_rounds`: what a takeover says about rounds

mod change;
pub(super) mod change_checks;
mod draws;
pub(super) mod lost_rounds;
mod restored;
mod rounds;
mod sale_commands;
mod steering;
