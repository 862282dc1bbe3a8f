//! The calls of merchandisers. The pages show a stored sale like a drop, but cannot edit it.
//!
//! - `figures`: the units of a drop or a round; `overview`: the list of the drops
//! - `bounds`: what limits the units of a round; `sell_out`: whether it has sold them all
//! - `check`: what a drop still lacks
//! - `steering`: pauses, postpones, tries and ends one
//! - `form`: a drop as the editor has it; `review`: a plan as its page shows it
//! - `saving`: loads, plans and saves a drop
//! - `upload`: the preview of a stock file
//! - `results`: the page of a drop; `winners`: its paid orders as a spreadsheet
//! - `books`: each movement of its money, or of that of the shop
//! - `waiting`: the carts that wait for its units
//! - `slots`, `orders`, `edits`: its lists; `rehearsal`: runs it with a simulated crowd

pub(crate) mod books;
mod bounds;
pub(crate) mod check;
pub(crate) mod edits;
mod figures;
mod form;
pub(crate) mod orders;
pub(crate) mod overview;
pub(crate) mod rehearsal;
pub(crate) mod results;
mod review;
pub(crate) mod saving;
mod sell_out;
pub(crate) mod slots;
pub(crate) mod steering;
pub(crate) mod upload;
pub(crate) mod waiting;
pub(crate) mod winners;
