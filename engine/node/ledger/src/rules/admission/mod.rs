//! Admission: whether a user may have units.
//!
//! [`check_item`] is the only list of the checks. It decides one item. An order calls it for each
//! ordered product.
//!
//! The rule reads two things. A [`ProductDemand`](crate::demand::ProductDemand) says what the
//! request wants of a product, and what the product offers. An [`AdmissionView`] looks up the rest,
//! and only if a check asks for it. Three parts of a node call the rule:
//!
//! | who | with the view of | if a refusal is not certain |
//! |---|---|---|
//! | a net thread | the published state | it waits, or asks the replica |
//! | the replica, before the log | the ledger | it proposes the request |
//! | the ledger, in a log entry | the ledger | it expires due holds, and checks again |
//!
//! - `rule`: the checks, in their order; `ledger_view`: the ledger as a view
//! - `order`: the demand of a hold or an exchange; `late`: that of a late payment
//! - `by_staff`: that of an order by staff; `list_entry`: that of a cart that wants to wait
//! - `lists`: when a list comes before other buyers
//!
//! The caller has already checked that the id has no outcome. So no check can hide one.

mod by_staff;
mod late;
mod ledger_view;
mod list_entry;
mod lists;
mod order;
mod rule;

use crate::borrower::borrower;
use crate::rules::rooms::RoomCheck;
use crate::views::limit_check::LimitCheck;
use crate::views::shelf::Shelf;

pub(crate) use self::late::{LateGoods, LateRounds, LostGoods};
pub(crate) use self::ledger_view::LedgerView;
pub(crate) use self::rule::check_units;
pub use rule::{AdmissionView, NO_COMPONENTS, check_basket, check_item};

borrower! {
    /// Says who may have which units now.
    Market as market reads [log, stock, orders, sales, drops, limits, lists, groups, rooms]
        calls [Shelf, LimitCheck, RoomCheck]
}
