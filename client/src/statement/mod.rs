//! The stock statement: the units of every product as of one sequence, and the reservations from
//! which these units are counted.
//!
//! Auditors use it. A server exports its statement on its ops port, as
//! docs/internals/statements.md describes. This module computes, checks and decodes it.
//! The totals and their hash follow from the events alone. So two servers return the same values
//! for the same sequence.
//!
//! - [`StatementEntry`]: one reservation, and its share of an order-independent hash
//! - [`StatementDelta`]: the changes that events make to an earlier state
//! - [`StatementMerger`]: merges the state and the changes into [`StatementTotals`]
//! - [`StatementDetails`]: the names, shortfalls, counts and returns
//! - [`encoding`]: the binary encoding
//! - [`StatementIntegrityError`]: the reason why a statement is invalid
//!
//! Deliberately not here: the source of states and events, and the comparison with other systems.

mod delta;
mod details;
pub mod encoding;
mod entry;
mod error;
mod forgettings;
mod header;
mod merge;
mod purchases;
mod record;
mod refunds;
mod returns;
#[cfg(test)]
mod tests;

pub use delta::{ReservationChange, StatementDelta};
pub use details::{StatementCount, StatementDetails};
pub use entry::StatementEntry;
pub use error::StatementIntegrityError;
#[doc(hidden)]
pub use forgettings::Forgettings;
pub use merge::{ProductTotals, StatementMerger, StatementTotals};
pub use purchases::StatementPurchase;
pub use refunds::StatementRefund;
pub use returns::StatementReturn;
