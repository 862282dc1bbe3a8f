//! The requests of buyers.

use sluice_core::request::FrameTexts;
use sluice_core::session::RequestItems as R;
use sluice_protocol::ban::UserIdItem;
use sluice_protocol::basket::{BasketItem, ReturnItem, TicketBasketItem, VersionItem};
use sluice_protocol::cart::{CartItem, CartStamp, TicketCartItem, cart_order_id};
use sluice_protocol::door::ExchangeItem;
use sluice_protocol::drops::{SteerAction, SteerSaleItem};
use sluice_protocol::hold::{ExtendItem, ReserveForItem};
use sluice_protocol::key_limit::{KeyLimit, KeyLimitItem};
use sluice_protocol::line::{
    BindTicketItem, JoinLineItem, JoinOnceItem, MovePlaceItem, MoveToTierItem, OutageItem,
    SignedReply,
};
use sluice_protocol::lots::{AddressBanItem, DoorJoinItem, JoinProofs};
use sluice_protocol::replacement::{MoveHoldItem, ReplaceItem};
use sluice_protocol::request::{ProductIdItem, ReservationIdItem, ReserveItem};
use sluice_protocol::staff::PurchaseItem;
use sluice_protocol::stock::ListReservationsItem;
use sluice_protocol::text::{BuyerKey, TextFields};
use sluice_protocol::ticket::{SignTicketItem, Ticket, TicketClaims, TicketReserveItem};
use sluice_protocol::{ProductId, ReservationState, Status};

use crate::sweep::set_up::{claim_item, wish_item};
use crate::sweep::shop::{
    DROP_LIMIT, GONE, GONE_IN_LINE, HOT, IN_LINE, IN_NO_SALE, KEY_ID, SECOND, SweepResult,
    SweepShop, drop_sale, line_sale,
};

pub(super) fn buy_and_return(shop: &mut SweepShop) -> SweepResult {
    let order = shop.new_order(HOT);
    let id = [ReservationIdItem::new(order.id())];
    shop.time_done(R::Ping(&()))?;
    shop.time_done(R::QueryProduct(&[ProductIdItem::new(HOT)]))?;
    shop.time("", R::Reserve(&[order]), Status::Reserved)?;
    shop.time("repeated", R::Reserve(&[order]), Status::Already)?;
    shop.time_done(R::QueryReservation(&id))?;
    shop.time("", R::Resolve(&id), Status::Already)?;
    shop.time("", R::Confirm(&id), Status::Confirmed)?;
    let page =
        ListReservationsItem::new(Some(order.user()), ProductId(0), ReservationState::None, 0, 10);
    shop.time_done(R::ListReservations(&page))?;
    shop.time_done(R::QueryPurchase(&[PurchaseItem::new(HOT, order.user(), 1, 0)]))?;
    let refused = shop.new_order(GONE);
    shop.node.call(R::Reserve(&[refused]), FrameTexts::default());
    shop.time_done(R::ListRefusals(&UserIdItem::new(refused.user())))?;
    let item = ReturnItem::new(shop.new_id(), order.id(), Some(order.user()));
    shop.time_done(R::Return(&[item.with_line(HOT, 1, 1)])).map(drop)
}

pub(super) fn change_hands(shop: &mut SweepShop) -> SweepResult {
    let order = shop.new_order(HOT);
    let [account, friend] = [(); 2].map(|()| shop.new_order(HOT).user());
    shop.node.call(R::Reserve(&[order]), FrameTexts::default());
    let item = MoveHoldItem::new(order.id(), order.user(), account);
    shop.time("", R::MoveHold(&[item]), Status::Reserved)?;
    shop.node.call(R::Confirm(&[ReservationIdItem::new(order.id())]), FrameTexts::default());
    let line = ReturnItem::new(shop.new_id(), order.id(), Some(account));
    shop.time_done(R::ReplaceOrder(&[ReplaceItem::transfer(line, friend)])).map(drop)
}

pub(super) fn pay_and_be_forgotten(shop: &mut SweepShop) -> SweepResult {
    let order = shop.new_order(HOT);
    let card = BuyerKey::new(&[1; 16], "card", &order.user().to_string());
    let keys = [card.expect("the key is valid")];
    let limit = |units| KeyLimitItem::new(drop_sale(), KeyLimit::new(keys[0].kind, units), 0);
    shop.time_done(R::SetKeyLimit(&limit(DROP_LIMIT)))?;
    shop.time_warm(R::ListKeyLimits(&drop_sale()))?;
    shop.send(R::Reserve(&[order]), Status::Reserved)?;
    let id = [ReservationIdItem::new(order.id())];
    let confirm = (R::Confirm(&id), TextFields { keys: &keys, ..TextFields::NONE });
    shop.time_with_texts("with a key", confirm, Status::Confirmed)?;
    shop.time_done(R::ForgetUser(&UserIdItem::new(order.user())))?;
    shop.time_done(R::SetKeyLimit(&limit(0))).map(drop)
}

pub(super) fn give_up(shop: &mut SweepShop) -> SweepResult {
    let order = shop.new_order(HOT);
    shop.time("", R::ReserveFor(&[ReserveForItem::new(order, 1000, None)]), Status::Reserved)?;
    let extension = ExtendItem::new(order.id(), shop.node.ledger().now_ms() + 60_000);
    shop.time("", R::Extend(&[extension]), Status::Reserved)?;
    shop.time("", R::Cancel(&[ReservationIdItem::new(order.id())]), Status::Cancelled)?;
    let order = shop.new_order(IN_NO_SALE);
    shop.time("outside sales", R::Reserve(&[order]), Status::Reserved)?;
    shop.send(R::Cancel(&[ReservationIdItem::new(order.id())]), Status::Cancelled).map(drop)
}

pub(super) fn change_basket(shop: &mut SweepShop) -> SweepResult {
    let (id, user) = (shop.new_id(), shop.new_user());
    let basket = |products: [ProductId; 2], version| {
        products.map(|it| BasketItem::new(ReserveItem::new(id, it, user, 1), 2, version, 0, false))
    };
    shop.time("", R::ReserveBasket(&basket([HOT, IN_NO_SALE], 1)), Status::Reserved)?;
    shop.time("changed", R::ReserveBasket(&basket([HOT, SECOND], 2)), Status::Reserved)?;
    shop.time("", R::ConfirmVersion(&[VersionItem::new(id, 2)]), Status::Confirmed).map(drop)
}

pub(super) fn ticket_of_new_user(shop: &mut SweepShop) -> SweepResult<Ticket> {
    let (user, earliest_ms) = (shop.new_user(), shop.node.ledger().now_ms());
    let claims = TicketClaims {
        sale: drop_sale(),
        user,
        tier: 0,
        earliest_ms,
        latest_ms: earliest_ms + 60_000,
        reservation: None,
    };
    let reply = shop.time_done(R::SignTicket(&[SignTicketItem::new(KEY_ID, &claims)]))?;
    Ok(reply.to_rows::<SignedReply>()[0].ticket())
}

pub(super) fn use_tickets(shop: &mut SweepShop) -> SweepResult {
    let ticket = ticket_of_new_user(shop)?;
    let user = ticket.claims().user;
    let item = TicketReserveItem { reserve: shop.order(HOT, user), ticket };
    shop.time("", R::ReserveWithTicket(&[item]), Status::Reserved)?;
    let line = BasketItem::new(shop.order(SECOND, user), 1, 1, 0, false);
    let basket = [TicketBasketItem::new(line, ticket)];
    shop.time("", R::ReserveBasketWithTicket(&basket), Status::Reserved)?;
    shop.send(R::Cancel(&[ReservationIdItem::new(line.reserve.id())]), Status::Cancelled)?;
    edit_cart(shop, ticket)
}

fn edit_cart(shop: &mut SweepShop, ticket: Ticket) -> SweepResult {
    let user = ticket.claims().user;
    let id = cart_order_id(&user.to_string(), 1);
    let texts = TextFields { id: id.text().unwrap_or_default().as_bytes(), ..TextFields::NONE };
    let line =
        |product| CartItem::new(ReserveItem::new(id.id(), product, user, 1), 1, CartStamp::None, 0);
    let first = [TicketCartItem::new(line(SECOND), ticket)];
    shop.time_with_texts("", (R::HoldCartWithTicket(&first), texts), Status::Reserved)?;
    shop.time_with_texts("", (R::HoldCart(&[line(HOT)]), texts), Status::Reserved)?;
    shop.time_with_texts("", (R::ConfirmCart(&[line(HOT)]), texts), Status::Confirmed).map(drop)
}

pub(super) fn get_refused(shop: &mut SweepShop) -> SweepResult {
    let order = shop.new_order(GONE);
    shop.time("sold out", R::Reserve(&[order]), Status::Insufficient)?;
    let all = ReserveItem::new(shop.new_id(), HOT, order.user(), DROP_LIMIT);
    shop.send(R::Reserve(&[all]), Status::Reserved)?;
    let more = shop.order(SECOND, order.user());
    shop.time("over the limit", R::Reserve(&[more]), Status::LimitReached).map(drop)
}

/// The first user pays late, while the second one waits for a product. Then the first joins again.
pub(super) fn wait_in_line(shop: &mut SweepShop) -> SweepResult {
    let (order, second_user) = (shop.new_order(IN_LINE), shop.new_user());
    // Otherwise the claims would get their tickets at once, but only in a small sale.
    let strict = SteerSaleItem::new(line_sale(), &SteerAction::SetAbsence { absence_ms: 0 });
    shop.send(R::SteerSale(&strict.expect("it has no message")), Status::Done)?;
    let first = shop.join_line(order.user())?;
    shop.time("not called", R::ClaimTicket(&[claim_item(first)]), Status::Queueing)?;
    shop.wait_for_call(&first)?;
    shop.time("called", R::ClaimTicket(&[claim_item(first)]), Status::Queueing)?;
    shop.wait_for_line(|line| line.wave_ends_ms == 0)?;
    let reply = shop.time("admitted", R::ClaimTicket(&[claim_item(first)]), Status::Done)?;
    let item =
        TicketReserveItem { reserve: order, ticket: reply.to_rows::<SignedReply>()[0].ticket() };
    shop.time("in a line", R::ReserveWithTicket(&[item]), Status::Reserved)?;

    let second = shop.join_line(second_user)?;
    shop.wait_for_call(&second)?;
    shop.time("sold out", R::ClaimItems(&[wish_item(second, GONE_IN_LINE)]), Status::Queueing)?;
    shop.time("called", R::ClaimItems(&[wish_item(second, IN_LINE)]), Status::Queueing)?;
    shop.wait_for_line(|line| line.wave_ends_ms == 0)?;
    let wish = [wish_item(second, IN_LINE)];
    let ticket = shop.time("admitted", R::ClaimItems(&wish), Status::Done)?;
    let ticket = ticket.to_rows::<SignedReply>()[0].ticket();
    shop.time_done(R::BindTicket(&[BindTicketItem::new(ticket, ticket.claims().user)]))?;
    shop.time_done(R::ExchangeBulletins(&ExchangeItem::new(line_sale(), 0, 0, &[[0; 40]])))?;
    shop.time("late", R::Confirm(&[ReservationIdItem::new(order.id())]), Status::Confirmed)?;
    shop.time_done(R::LeaveLine(&[claim_item(second)]))?;
    let account = shop.new_user();
    shop.time_done(R::MovePlace(&[MovePlaceItem::new(line_sale(), second, second_user, account)]))?;

    let guest = JoinLineItem::new(line_sale(), shop.new_user(), 0);
    let joined = shop.time_done(R::JoinLineOnce(&[JoinOnceItem::new(guest, 0)]))?;
    let place = joined.to_rows::<SignedReply>()[0].place();
    let moved = MovePlaceItem::new(line_sale(), place, guest.user(), shop.new_user());
    shop.time_done(R::MovePlaceToTier(&[MoveToTierItem::new(&moved, 0)]))?;
    shop.time_done(R::ReportOutage(&OutageItem::new(line_sale(), 0)))?;
    let once = JoinOnceItem::new(JoinLineItem::new(line_sale(), shop.new_user(), 0), 0);
    let line_id = place.claims().line_id;
    shop.time_done(R::JoinAtDoor(&[DoorJoinItem::new(once, 1, line_id, JoinProofs::default())]))?;
    shop.time_done(R::BanAddress(&AddressBanItem::new(line_sale(), 2, line_id, true)))?;

    let again = shop.join_line(order.user())?;
    shop.wait_for_call(&again)?;
    shop.time_done(R::QueryLine(&line_sale()))?;
    shop.time("over the limit", R::ClaimTicket(&[claim_item(again)]), Status::LimitReached)
        .map(drop)
}
