//! Decodes the items of purchases, and encodes them again.

use sluice_protocol::cart::{CartItem, CartStamp, TicketCartItem};
use sluice_protocol::payment::{CartIdItem, PayingItem, PurchaseReturnItem, Reference, SettleItem};
use sluice_protocol::request::ReserveItem;

/// Flags that contradict each other have no encoding of their own, so only the values are compared.
pub(super) fn reencode_hold(item: &CartItem) -> CartItem {
    let own = &item.reserve;
    let mut line = ReserveItem::new(own.id(), own.product(), own.user(), own.quantity());
    line.attempt = own.attempt;
    let again = CartItem::new(line, item.lines, item.stamp(), item.hold_ms());
    let again = again.with_deal(item.asks_deal()).with_wait(item.waits());
    let values = |it: &CartItem| -> (u8, CartStamp, u32, bool, bool) {
        (it.lines, it.stamp(), it.hold_ms(), it.asks_deal(), it.waits())
    };
    assert_eq!(values(&again), values(item));
    let mut reencoded = *item;
    reencoded.reserve = line;
    reencoded
}

pub(super) fn reencode_ticket_hold(item: &TicketCartItem) -> TicketCartItem {
    let _ = (item.ticket.is_well_formed(), format!("{item:?}"));
    let ticket = item.ticket.to_string().parse().expect("the text is valid");
    TicketCartItem::new(reencode_hold(&item.line), ticket)
}

pub(super) fn reencode_notice(item: &PayingItem) -> PayingItem {
    PayingItem::new(through_text(item.reference), item.is_slow())
}

pub(super) fn reencode_settle(item: &SettleItem) -> SettleItem {
    SettleItem::new(through_text(item.reference), item.is_anew())
}

pub(super) fn reencode_return(item: &PurchaseReturnItem) -> PurchaseReturnItem {
    let reference = through_text(item.reference);
    PurchaseReturnItem::new(item.line, reference).naming_payment(item.names_payment())
}

pub(super) fn reencode_cart_id(item: &CartIdItem) -> CartIdItem {
    CartIdItem::new(item.cart())
}

fn through_text(reference: Reference) -> Reference {
    reference.to_string().parse().expect("the text is valid")
}
