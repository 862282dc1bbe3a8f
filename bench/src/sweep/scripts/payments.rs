//! The requests about a cart that is one purchase.

use sluice_core::session::RequestItems as R;
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::cart::{CartItem, CartStamp, TicketCartItem, cart_order_id};
use sluice_protocol::line::TurnItem;
use sluice_protocol::payment::{CartIdItem, PayingItem, PurchaseReturnItem, Reference, SettleItem};
use sluice_protocol::request::ReserveItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, Status};

use super::checkout::ticket_of_new_user;
use crate::sweep::shop::{HOT, SECOND, SweepResult, SweepShop};

pub(super) fn pay_and_return(shop: &mut SweepShop) -> SweepResult {
    let [_, held] = hold_and_change(shop)?;
    shop.time("", R::AnnouncePayment(&[PayingItem::new(held, false)]), Status::Reserved)?;
    settle(shop, "", held, Status::Confirmed)?;
    settle(shop, "paid twice", held, Status::Cancelled)?;
    shop.time_done(R::QueryCart(&CartIdItem::new(held.cart())))?;
    let line = ReturnItem::new(shop.new_id(), held.cart(), None);
    shop.time_done(R::ReturnPurchase(&[PurchaseReturnItem::new(line, held)])).map(drop)
}

pub(super) fn pay_late(shop: &mut SweepShop) -> SweepResult {
    let [replaced, _] = hold_and_change(shop)?;
    settle(shop, "late", replaced, Status::Confirmed)
}

/// Returns the references of a new cart before and after its change.
fn hold_and_change(shop: &mut SweepShop) -> SweepResult<[Reference; 2]> {
    let ticket = ticket_of_new_user(shop)?;
    let user = ticket.claims().user;
    shop.time_done(R::QueryTurn(&[TurnItem::new(ticket.claims().sale, user)]))?;
    let id = cart_order_id(&user.to_string(), 1);
    let texts = TextFields { id: id.text().unwrap_or_default().as_bytes(), ..TextFields::NONE };
    let line =
        |product| CartItem::new(ReserveItem::new(id.id(), product, user, 1), 1, CartStamp::None, 0);
    let mut hold = |request: R<'_>| -> SweepResult<Reference> {
        let reply = shop.time_with_texts("", (request, texts), Status::Reserved)?;
        Ok(reply.to_rows::<Answer>()[0].reference_in(id.id()).expect("the cart is held"))
    };
    let first = hold(R::HoldPurchaseWithTicket(&[TicketCartItem::new(line(SECOND), ticket)]))?;
    Ok([first, hold(R::HoldPurchase(&[line(HOT)]))?])
}

/// Each case is another payment.
fn settle(shop: &mut SweepShop, case: &str, reference: Reference, status: Status) -> SweepResult {
    let payment = format!("payment {case}");
    let texts = TextFields { note: payment.as_bytes(), ..TextFields::NONE };
    let item = [SettleItem::new(reference, false)];
    shop.time_with_texts(case, (R::Settle(&item), texts), status).map(drop)
}
