//! Drops: sales that offer a quota of each product, in one *round* or in many.
//! `docs/concepts/drops.md` has the model.
//!
//! A drop adds to the ledger, and replaces nothing. Its orders are ordinary orders of ordinary
//! products, so the counters of a product alone guard its stock. Each portion has its round among
//! its texts, which is its *label*. A drop also has an ordinary sale, for its tickets, its rates
//! and its room. The ledger keeps this sale equal to the present round.
//!
//! - `table`: drops and rounds; `sections`: as an image has them; `ended`: what remains of a drop
//! - `calendar`: which round a drop has now; `terms`: what other rules ask about a drop
//! - `offered`: which drops offer a product, and what they share
//! - `drafts`: changes that are staged; `titles`, `deliveries`: those of products

mod calendar;
mod deliveries;
mod drafts;
mod ended;
mod offered;
mod sections;
mod table;
mod terms;
mod titles;

pub(crate) use self::deliveries::DeliveryTable;
pub(crate) use self::ended::EndedNames;
pub(crate) use self::offered::RoundRank;
pub(crate) use self::sections::DropRows;
pub(crate) use self::table::{
    DropDraw, DropOffers, Drops, LedgerDrop, LedgerRound, UsedPeriod, leads_of,
};
pub(crate) use self::terms::draw_key;
