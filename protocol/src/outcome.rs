//! Declares the outcomes of each request once: their fields, the answers that mean them, their
//! names, and whether they are a success. The client returns these types. All ports and the command
//! line print their report, so none of them lists the outcomes again.
//!
//! A field has the same meaning in all outcomes:
//!
//! - `at`: the log index and the ledger time at which the outcome was true. A reservation can
//!   change later. An outcome without `at` has decided nothing.
//! - `sequence`: that of the event that led to this state. 0 if nothing had to change.
//! - `repeated`: an earlier request with this id had this effect. It can be an earlier attempt of
//!   the same call.
//! - `changed`: anything had to change. It is `false` if the client has repeated the request after
//!   a lost reply.
//! - `id`: the id of the request. `status`: the refusal that an earlier request with it has got.
//! - `outcome`: how the hold has ended. `is_final`: no late confirm can change this.
//! - `deadline_ms`: when the hold expires.
//! - `free`: the units that the user may take. `held`: those that are held, or set aside for other
//!   tiers. `earliest_return_ms`: when the first of these can become free, or 0 if there are none.
//! - `until_ms`: when the ban ends, 0 for never. `reason`: the code that the shop has given it.
//! - `key_kind`: the kind of the buyer key that has caused a refusal, or `user` for a limit that
//!   renews.
//! - `retry_after`: the time after which another request can succeed.
//!
//! Times are ledger time, in milliseconds since 1970.

mod access;
mod carts;
mod count_report;
mod customers;
mod declaration;
mod details;
mod hold_outcome;
mod invalid_field;
mod payments;
mod products;
mod replacements;
mod reservations;

pub use self::access::{
    BanOutcome, BindTicketOutcome, CallOffOutcome, ClaimOutcome, JoinLineOutcome, LeaveLineOutcome,
    LineOutcome, SaleOutcome, SaleProductOutcome,
};
pub use self::carts::CartOutcome;
pub use self::count_report::CountReport;
pub use self::customers::{ForgetOutcome, MovePlaceOutcome};
#[doc(hidden)]
pub use self::declaration::{Outcome, ReceivedAnswer};
pub use self::details::{Detailed, OutcomeDetails};
pub use self::hold_outcome::HoldOutcome;
pub use self::invalid_field::InvalidField;
pub use self::payments::{PayingOutcome, SettleOutcome};
pub use self::products::{
    DeadLetterOutcome, DrawsOutcome, GroupOutcome, LimitsOutcome, PutProductOutcome, RetireOutcome,
    ReturnOutcome, SealOutcome, SetStockOutcome, StockChangeOutcome,
};
pub use self::replacements::ReplaceOutcome;
pub use self::reservations::{CancelOutcome, ConfirmOutcome, ExtendOutcome};
