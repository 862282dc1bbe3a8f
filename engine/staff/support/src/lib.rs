//! Says in sentences what a customer has done, and why they cannot buy. The console, the ports and
//! `sluice explain` share these sentences. They contain names as plain text, which the caller must
//! escape.
//!
//! - `words`: times, units and the reasons of bans
//! - `drops`: reads the state of a drop; `trials`: takes the orders of its trials back
//! - `orders`: reads the orders of a customer
//! - `trail`: finds the returns, exchanges and transfers of an order; `told_trail`: tells them
//! - `told_order`, `refusals`, `waiting`: tell an order, a refusal, and a stay in a waiting room
//! - `payments`: tells each payment with its answer
//! - `lists`: tells the carts that wait, and why they get no offer
//! - `story`: all these, and the ban
//! - `keys`: the limits for cards and addresses, which only a real order can check
//! - `limits`: the orders that count towards a limit
//! - `obstacle`: why an exchange or an order by staff has got no units
//! - `explanation`: whether they can buy a product now
//!
//! Deliberately not here: the rules. The ledger judges each purchase.
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

mod drops;
mod explanation;
mod keys;
mod limits;
mod lists;
mod obstacle;
mod orders;
mod payments;
mod refusals;
mod story;
mod told_order;
mod told_trail;
mod trail;
mod trials;
mod waiting;
mod words;

pub use drops::{front_round, read_status, selling_sale};
pub use explanation::{PurchaseExplanation, PurchaseQuestion};
pub use lists::{EndedWait, explain_list_obstacle, is_list_draw, read_lists};
pub use obstacle::OrderObstacle;
pub use payments::{KnownRefund, RefundedHold, ToldPayment, explain_refund};
pub use story::CustomerStory;
pub use told_trail::ToldTrail;
pub use trail::{ItemTrail, find_order};
pub use trials::{TrialReturns, return_trial_orders};
pub use words::{BanReasons, REASON_SUPPORT, SupportWords};
