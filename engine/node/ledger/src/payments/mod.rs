//! Payments: one request decides whether a payment buys its cart. `docs/reference/payments.md` has
//! the rules.
//!
//! A reference names its cart, and one version of one of its orders. The records of this version
//! say what was paid for, so a reference needs no row of its own, and can sell while they last. A
//! sale is remembered by the mark of the sold order, and a refund by a row.
//!
//! - `evidence`: what the ledger knows about a reference, and what it may have lost
//! - `settle`: sold, refund or unknown
//! - `late`: takes the goods of a hold that has ended
//! - `notice`: keeps them while a payment is under way
//! - `returns`: takes them back

mod evidence;
mod late;
mod notice;
mod returns;
mod settle;
