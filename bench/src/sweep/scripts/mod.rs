//! The requests that the sweep measures. Each script leaves the shop ready for the next round.
//!
//! - `checkout`: what buyers send; `payments`: about a purchase
//! - `operation`: what operators send; `drops`: about a drop
//! - `consumers`: what order systems send

mod checkout;
mod consumers;
mod drops;
mod operation;
mod payments;

use sluice_protocol::operation::Operation;

use super::shop::{SweepResult, SweepShop};

pub(super) const SCRIPTS: &[fn(&mut SweepShop) -> SweepResult] = &[
    checkout::buy_and_return,
    checkout::change_hands,
    checkout::pay_and_be_forgotten,
    checkout::give_up,
    checkout::change_cart,
    checkout::get_refused,
    checkout::wait_in_line,
    payments::pay_and_return,
    payments::pay_late,
    operation::manage_products,
    operation::change_stock,
    operation::change_drop,
    operation::move_product,
    operation::manage_rooms,
    operation::ban_users,
    drops::run_drop,
    consumers::consume_as_group,
    consumers::consume_as_pool,
];

/// The requests that no script sends, each with the reason.
pub(super) const UNMEASURED: &[(Operation, &str)] = &[
    (Operation::TakeOver, "only a restored cluster that does not sell yet accepts it"),
    (Operation::RecordCatalogue, "it sets one flag, and has an effect only once"),
    (Operation::Resume, "it ends the pause of a restored cluster, and has an effect only once"),
    (Operation::OpenSale, "only a stored sale of an earlier release accepts it"),
    (Operation::RemoveSaleProduct, "only a stored sale of an earlier release accepts it"),
    (Operation::ReportHealth, "it reads nothing of the ledger"),
    (Operation::CheckOldNodes, "only a paused cluster does any work for it, on another thread"),
];
