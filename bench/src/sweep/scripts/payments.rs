//! The requests about the payment of a cart.

use sluice_core::session::RequestItems as R;
use sluice_protocol::Status;
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::line::TurnItem;
use sluice_protocol::payment::{CartIdItem, PayingItem, PurchaseReturnItem, Reference};

use super::checkout::ticket_of_new_user;
use crate::sweep::shop::{HOT, SECOND, SweepResult, SweepShop};

pub(super) fn pay_and_return(shop: &mut SweepShop) -> SweepResult {
    let [_, held] = hold_and_change(shop)?;
    shop.time("", R::AnnouncePayment(&[PayingItem::new(held, false)]), Status::Reserved)?;
    shop.time_settle("", (held, &[]), Status::Confirmed)?;
    shop.time_settle("paid twice", (held, &[]), Status::Cancelled)?;
    shop.time_done(R::QueryCart(&CartIdItem::new(held.cart())))?;
    let line = ReturnItem::new(shop.new_id(), held.cart(), None);
    shop.time_done(R::ReturnPurchase(&[PurchaseReturnItem::new(line, held)])).map(drop)
}

pub(super) fn pay_late(shop: &mut SweepShop) -> SweepResult {
    let [replaced, _] = hold_and_change(shop)?;
    shop.time_settle("late", (replaced, &[]), Status::Confirmed)
}

/// Returns the references of a new cart before and after its change.
fn hold_and_change(shop: &mut SweepShop) -> SweepResult<[Reference; 2]> {
    let ticket = ticket_of_new_user(shop)?;
    let user = ticket.claims().user;
    shop.time_done(R::QueryTurn(&[TurnItem::new(ticket.claims().sale, user)]))?;
    let mut cart = shop.cart_of(user, SECOND);
    cart.ticket = Some(ticket);
    let first = shop.time_hold("", &cart)?;
    cart.ticket = None;
    cart.items = vec![(HOT, 1)];
    Ok([first, shop.time_hold("another product", &cart)?])
}
