//! The outcomes of requests. [`sluice_protocol::outcome`] declares them, and explains their fields.
//! If there is no outcome, the call returns an [`crate::Error`].

pub(crate) mod buyer_message;
pub(crate) mod cart_result;
mod itemised;
mod put_report;

pub use cart_result::CartResult;
pub use itemised::{FailedItem, Itemised};
pub use put_report::PutReport;
#[doc(hidden)]
pub use sluice_protocol::outcome::Outcome;
pub use sluice_protocol::outcome::{
    BanOutcome, BindTicketOutcome, CallOffOutcome, CancelOutcome, CartOutcome, ClaimOutcome,
    ConfirmOutcome, CountReport, DeadLetterOutcome, Detailed, DrawsOutcome, ExtendOutcome,
    ForgetOutcome, GroupOutcome, HoldOutcome, InvalidField, JoinLineOutcome, LeaveLineOutcome,
    LimitsOutcome, LineOutcome, MovePlaceOutcome, OutcomeDetails, PutProductOutcome,
    ReplaceOutcome, RetireOutcome, ReturnOutcome, SaleOutcome, SaleProductOutcome, SealOutcome,
    SetStockOutcome, StockChangeOutcome,
};
pub use sluice_protocol::response::LedgerPosition;
