//! The requests of buyers.

use sluice_core::session::RequestItems as R;
use sluice_protocol::ban::UserIdItem;
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::door::ExchangeItem;
use sluice_protocol::drops::{SteerAction, SteerSaleItem};
use sluice_protocol::hold::ExtendItem;
use sluice_protocol::key_limit::{KeyLimit, KeyLimitItem};
use sluice_protocol::line::{
    BindTicketItem, JoinLineItem, JoinOnceItem, MovePlaceItem, MoveToTierItem, OutageItem,
    SignedReply,
};
use sluice_protocol::lots::{AddressBanItem, DoorJoinItem, JoinProofs};
use sluice_protocol::replacement::ReplaceItem;
use sluice_protocol::request::ProductIdItem;
use sluice_protocol::staff::PurchaseItem;
use sluice_protocol::stock::ListReservationsItem;
use sluice_protocol::text::BuyerKey;
use sluice_protocol::ticket::{SignTicketItem, Ticket, TicketClaims};
use sluice_protocol::{ProductId, ReservationState, Status};

use crate::sweep::set_up::{claim_item, wish_item};
use crate::sweep::shop::{
    DROP_LIMIT, GONE, GONE_IN_LINE, HOT, IN_LINE, IN_NO_DROP, KEY_ID, SECOND, SweepResult,
    SweepShop, open_drop, room_drop,
};

pub(super) fn buy_and_return(shop: &mut SweepShop) -> SweepResult {
    let cart = shop.new_cart(HOT);
    let id = [cart.id_item()];
    shop.time_done(R::Ping(&()))?;
    shop.time_done(R::QueryProduct(&[ProductIdItem::new(HOT)]))?;
    let order = shop.time_hold("", &cart)?.cart();
    shop.time_cart("repeated", &cart, Status::Already)?;
    shop.time_done(R::QueryReservation(&id))?;
    shop.time("", R::Confirm(&id), Status::Confirmed)?;
    let page =
        ListReservationsItem::new(Some(cart.user), ProductId(0), ReservationState::None, 0, 10);
    shop.time_done(R::ListReservations(&page))?;
    shop.time_done(R::QueryPurchase(&[PurchaseItem::new(HOT, cart.user, 1, 0)]))?;
    let item = ReturnItem::new(shop.new_id(), order, Some(cart.user));
    shop.time_done(R::Return(&[item.with_line(HOT, 1, 1)])).map(drop)
}

pub(super) fn change_hands(shop: &mut SweepShop) -> SweepResult {
    let mut cart = shop.new_cart(HOT);
    shop.hold(&cart)?;
    cart.user = shop.new_user();
    let held = shop.time_hold("another user", &cart)?;
    shop.settle_all(&[held])?;
    let line = ReturnItem::new(shop.new_id(), held.cart(), Some(cart.user));
    let transfer = ReplaceItem::transfer(line, shop.new_user());
    shop.time_done(R::ReplaceOrder(&[transfer])).map(drop)
}

pub(super) fn pay_and_be_forgotten(shop: &mut SweepShop) -> SweepResult {
    let cart = shop.new_cart(HOT);
    let card = BuyerKey::new(&[1; 16], "card", &cart.user.to_string());
    let keys = [card.expect("the key is valid")];
    let limit = |units| KeyLimitItem::new(open_drop(), KeyLimit::new(keys[0].kind, units), 0);
    shop.time_done(R::SetKeyLimit(&limit(DROP_LIMIT)))?;
    shop.time_warm(R::ListKeyLimits(&open_drop()))?;
    let held = shop.hold(&cart)?;
    shop.time_settle("with a key", (held, &keys), Status::Confirmed)?;
    shop.time_done(R::ForgetUser(&UserIdItem::new(cart.user)))?;
    shop.time_done(R::SetKeyLimit(&limit(0))).map(drop)
}

pub(super) fn give_up(shop: &mut SweepShop) -> SweepResult {
    let mut cart = shop.new_cart(HOT);
    cart.hold_ms = 1000;
    let held = shop.time_hold("for a time", &cart)?;
    let extension = ExtendItem::new(held.cart(), shop.node.ledger().now_ms() + 60_000);
    shop.time("", R::Extend(&[extension]), Status::Reserved)?;
    shop.time("", R::Cancel(&[cart.id_item()]), Status::Cancelled)?;
    let mut cart = shop.new_cart(IN_NO_DROP);
    shop.time_hold("outside drops", &cart)?;
    cart.items = vec![(ProductId(0), 0)];
    shop.time_cart("emptied", &cart, Status::Cancelled).map(drop)
}

pub(super) fn change_cart(shop: &mut SweepShop) -> SweepResult {
    let mut cart = shop.new_cart(HOT);
    cart.items.push((IN_NO_DROP, 1));
    shop.time_hold("two items", &cart)?;
    cart.items[1].0 = SECOND;
    let held = shop.time_hold("changed", &cart)?;
    shop.time_settle("two items", (held, &[]), Status::Confirmed)
}

pub(super) fn ticket_of_new_user(shop: &mut SweepShop) -> SweepResult<Ticket> {
    let (user, earliest_ms) = (shop.new_user(), shop.node.ledger().now_ms());
    let claims = TicketClaims {
        sale: open_drop(),
        user,
        tier: 0,
        earliest_ms,
        latest_ms: earliest_ms + 60_000,
        reservation: None,
    };
    let reply = shop.time_done(R::SignTicket(&[SignTicketItem::new(KEY_ID, &claims)]))?;
    Ok(reply.to_rows::<SignedReply>()[0].ticket())
}

pub(super) fn get_refused(shop: &mut SweepShop) -> SweepResult {
    let refused = shop.new_cart(GONE);
    shop.time_cart("sold out", &refused, Status::Insufficient)?;
    shop.time_done(R::ListRefusals(&UserIdItem::new(refused.user)))?;
    let mut all = shop.new_cart(HOT);
    all.items = vec![(HOT, DROP_LIMIT)];
    shop.hold(&all)?;
    let more = shop.cart_of(all.user, SECOND);
    shop.time_cart("over the limit", &more, Status::LimitReached).map(drop)
}

/// The first user pays late, while the second one waits for a product. Then the first joins again.
pub(super) fn wait_in_line(shop: &mut SweepShop) -> SweepResult {
    let (mut cart, second_user) = (shop.new_cart(IN_LINE), shop.new_user());
    // Otherwise the claims would get their tickets at once, but only in a small drop.
    let strict = SteerSaleItem::new(room_drop(), &SteerAction::SetAbsence { absence_ms: 0 });
    shop.send(R::SteerSale(&strict.expect("it has no message")), Status::Done)?;
    let first = shop.join_line(cart.user)?;
    shop.time("not called", R::ClaimTicket(&[claim_item(first)]), Status::Queueing)?;
    shop.wait_for_call(&first)?;
    shop.time("called", R::ClaimTicket(&[claim_item(first)]), Status::Queueing)?;
    shop.wait_for_line(|line| line.wave_ends_ms == 0)?;
    let reply = shop.time("admitted", R::ClaimTicket(&[claim_item(first)]), Status::Done)?;
    cart.ticket = Some(reply.to_rows::<SignedReply>()[0].ticket());
    let held = shop.time_hold("in a room", &cart)?;

    let second = shop.join_line(second_user)?;
    shop.wait_for_call(&second)?;
    shop.time("sold out", R::ClaimItems(&[wish_item(second, GONE_IN_LINE)]), Status::Queueing)?;
    shop.time("called", R::ClaimItems(&[wish_item(second, IN_LINE)]), Status::Queueing)?;
    shop.wait_for_line(|line| line.wave_ends_ms == 0)?;
    let wish = [wish_item(second, IN_LINE)];
    let ticket = shop.time("admitted", R::ClaimItems(&wish), Status::Done)?;
    let ticket = ticket.to_rows::<SignedReply>()[0].ticket();
    shop.time_done(R::BindTicket(&[BindTicketItem::new(ticket, ticket.claims().user)]))?;
    shop.time_done(R::ExchangeBulletins(&ExchangeItem::new(room_drop(), 0, 0, &[[0; 40]])))?;
    shop.time_settle("late in a room", (held, &[]), Status::Confirmed)?;
    shop.time_done(R::LeaveLine(&[claim_item(second)]))?;
    let account = shop.new_user();
    shop.time_done(R::MovePlace(&[MovePlaceItem::new(room_drop(), second, second_user, account)]))?;

    let guest = JoinLineItem::new(room_drop(), shop.new_user(), 0);
    let joined = shop.time_done(R::JoinLineOnce(&[JoinOnceItem::new(guest, 0)]))?;
    let place = joined.to_rows::<SignedReply>()[0].place();
    let moved = MovePlaceItem::new(room_drop(), place, guest.user(), shop.new_user());
    shop.time_done(R::MovePlaceToTier(&[MoveToTierItem::new(&moved, 0)]))?;
    shop.time_done(R::ReportOutage(&OutageItem::new(room_drop(), 0)))?;
    let once = JoinOnceItem::new(JoinLineItem::new(room_drop(), shop.new_user(), 0), 0);
    let line_id = place.claims().line_id;
    shop.time_done(R::JoinAtDoor(&[DoorJoinItem::new(once, 1, line_id, JoinProofs::default())]))?;
    shop.time_done(R::BanAddress(&AddressBanItem::new(room_drop(), 2, line_id, true)))?;

    let again = shop.join_line(cart.user)?;
    shop.wait_for_call(&again)?;
    shop.time_done(R::QueryLine(&room_drop()))?;
    shop.time("over the limit", R::ClaimTicket(&[claim_item(again)]), Status::LimitReached)
        .map(drop)
}
