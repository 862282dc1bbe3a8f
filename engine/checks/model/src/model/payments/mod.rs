//! The rules of `docs/reference/payments.md`.
//!
//! - `state`: what the model stores for payments
//! - `references`: finds the cart and the goods of a reference, and what may be gone
//! - `settling`: sold, refund or unknown; `late_goods`: takes the goods of an ended hold again
//! - `notices`: a payment under way
//! - `endings`: refunds and returns, and how long they are remembered

mod endings;
mod late_goods;
mod notices;
mod references;
mod sales;
mod settling;
mod state;

pub(super) use self::state::{ModelPayments, PaymentNotes};
