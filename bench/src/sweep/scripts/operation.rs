//! The requests of operators.

use sluice_core::session::RequestItems as R;
use sluice_protocol::ban::{AddBanItem, ListBansItem, UserIdItem};
use sluice_protocol::basket::DrawsItem;
use sluice_protocol::drops::{BeaconTerms, DropCalendar, DropChange, DropTerms, NEVER, RoomTerms};
use sluice_protocol::hold::HoldAgePutItem;
use sluice_protocol::limits::{BEACON_GAP_MS_MIN, HOLD_AGE_MS_MAX};
use sluice_protocol::limits_request::RaiseLimitsItem;
use sluice_protocol::line::order::Bytes32;
use sluice_protocol::line::{BeaconSource, BeaconValueItem, LineChange, PutLineItem};
use sluice_protocol::request::{ListProductsItem, ProductIdItem, StockChangeItem};
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::sale::{PutSaleItem, RateLimit, SaleChange, SaleKeyItem, SalePageItem};
use sluice_protocol::stock::{BuyerItem, CountItem, DeliveryItem, SetStockItem};
use sluice_protocol::text::TextFields;
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{ProductId, Status};

use crate::sweep::drop_changes::lasting_offer;
use crate::sweep::set_up::{BAN, PLENTY, put_item};
use crate::sweep::shop::{
    DROP_LIMIT, HOT, IN_NO_DROP, KEY_ID, SweepResult, SweepShop, drop_name, open_drop, room_drop,
};

pub(super) fn manage_products(shop: &mut SweepShop) -> SweepResult {
    let product = ProductId(shop.new_number());
    let (id, put) = (ProductIdItem::new(product), put_item(product, 0));
    shop.time_done(R::PutProduct(&[put]))?;
    shop.time_done(R::PutProductWithHoldAge(&[HoldAgePutItem::new(put, HOLD_AGE_MS_MAX)]))?;
    let draws = DrawsItem::new(product, &[(IN_NO_DROP, 1)]).expect("a product can have one source");
    shop.time_done(R::SetDraws(&draws))?;
    shop.time_done(R::ListDraws(&id))?;
    shop.time_done(R::ListTiers(&ProductIdItem::new(HOT)))?;
    let buyer = BuyerItem::new(product, shop.new_user(), 1, shop.node.ledger().now_ms());
    shop.time_done(R::ImportBuyers(&[buyer]))?;
    shop.time_done(R::ListProducts(&ListProductsItem::new(HOT, 2)))?;
    shop.time_done(R::SetReturnTerms(&[ReturnTermsItem::new(product, Some(1000), None)]))?;
    shop.time_done(R::QueryReturnTerms(&[id]))?;
    shop.time_done(R::QueryAvailability(&[id]))?;
    shop.time_done(R::QueryDeal(&[id]))?;
    shop.time_done(R::Seal(&[id]))?;
    shop.time_done(R::Retire(&[id]))?;

    let name = format!("sku-{product}");
    let texts = TextFields { product: name.as_bytes(), ..TextFields::NONE };
    let named = [HoldAgePutItem::new(put_item(ProductId(0), 1), 0)];
    shop.time_with_texts("", (R::ReuseName(&named), texts), Status::Done).map(drop)
}

pub(super) fn change_stock(shop: &mut SweepShop) -> SweepResult {
    let [added, removed, set, counted] = [(); 4].map(|()| shop.new_id());
    shop.time_done(R::Restock(&[StockChangeItem::new(added, HOT, 1)]))?;
    shop.time_done(R::Deliver(&[DeliveryItem::new(added, HOT, 1)]))?;
    shop.time_done(R::WriteOff(&[StockChangeItem::new(removed, HOT, 1)]))?;
    shop.time_done(R::SetStock(&[SetStockItem::new(set, HOT, u64::from(PLENTY) - 1)]))?;
    shop.time_done(R::SetCount(&[CountItem::new(counted, HOT, PLENTY, 0)]))?;
    shop.time_done(R::QueryRestore(&[ProductIdItem::new(HOT)]))?;
    shop.time_done(R::RaiseLimits(&RaiseLimitsItem::new(0, 0))).map(drop)
}

pub(super) fn change_drop(shop: &mut SweepShop) -> SweepResult {
    let (name, key_id) = (open_drop(), KEY_ID + 1);
    for rate in [RateLimit { requests: 1000, period_ms: 1000, burst: 1000 }, RateLimit::NONE] {
        let change = SaleChange { user_rate: Some(rate), ..SaleChange::default() };
        shop.time_done(R::PutSale(&PutSaleItem::new(name, change)))?;
    }
    shop.time_done(R::CloseSale(&name))?;
    shop.time_drop_change("another end", name, |change| change.terms.calendar.closes_ms = NEVER)?;
    shop.time_done(R::AddSaleKey(&SaleKeyItem::new(name, key_id, KeySecret([4; 32]))))?;
    shop.time_done(R::RemoveSaleKey(&SaleKeyItem::without_secret(name, key_id)))?;
    for limit in [DROP_LIMIT + 1, DROP_LIMIT] {
        shop.time_drop_change("another limit", name, |change| change.terms.limit = limit)?;
    }
    Ok(())
}

/// A product with a buyer joins the drop, and leaves it.
pub(super) fn move_product(shop: &mut SweepShop) -> SweepResult {
    let page = SalePageItem::new(open_drop(), HOT, 1);
    shop.time_warm(R::ListSaleProducts(&page))?;
    shop.time_done(R::ListSales(&SalePageItem::new(open_drop(), ProductId(0), 1)))?;
    let product = ProductId(shop.new_number());
    shop.send(R::PutProduct(&[put_item(product, 1)]), Status::Done)?;
    let cart = shop.new_cart(product);
    shop.hold(&cart)?;
    for (case, offer) in [("one more offer", Some(lasting_offer())), ("one offer less", None)] {
        let offers = vec![(product.into(), offer)];
        shop.time_drop_change(case, open_drop(), |change| change.offers = offers)?;
    }
    Ok(())
}

pub(super) fn manage_rooms(shop: &mut SweepShop) -> SweepResult {
    let name = drop_name("new");
    let listed_ms = shop.node.ledger().now_ms() + 500;
    shop.create_drop(name, &drop_with_beacon(listed_ms))?;
    let keys = [1, 2].map(|byte| KeySecret([byte; 32]));
    let put = PutLineItem::new(room_drop(), LineChange::default(), keys[0], keys[1]);
    shop.time_done(R::PutLine(&put))?;
    shop.pass_second();
    // The time entry can fill the processor's caches with other data, so the first value is slow.
    for byte in [1, 2] {
        shop.time_done(R::PutBeaconValue(&BeaconValueItem { name, value: Bytes32([byte; 32]) }))?;
    }
    shop.time_done(R::RemoveLine(&name))?;
    shop.time_done(R::RemoveSale(&name)).map(drop)
}

pub(super) fn ban_users(shop: &mut SweepShop) -> SweepResult {
    let cart = shop.new_cart(HOT);
    let user = cart.user;
    shop.hold(&cart)?;
    shop.time_done(R::AddBan(&[AddBanItem::new(user, BAN)]))?;
    // The ban's search for holds has filled the processor's caches, so the first refusal is slow.
    for _ in 0..2 {
        let cart = shop.cart_of(user, HOT);
        shop.time_cart("banned", &cart, Status::Banned)?;
    }
    shop.time_done(R::ListBans(&ListBansItem::new(user, 1)))?;
    shop.time_done(R::RemoveBan(&[UserIdItem::new(user)])).map(drop)
}

/// A drop whose early list closes at this time, long before its draw.
fn drop_with_beacon(listed_ms: u64) -> DropChange {
    let beacon = BeaconTerms {
        source: BeaconSource::new("beacon").expect("the name is valid"),
        round: 1,
        time_ms: listed_ms,
        period_ms: 1000,
        gap_ms: BEACON_GAP_MS_MIN,
        is_required: false,
    };
    let list_lead_ms = BEACON_GAP_MS_MIN + 60_000;
    let room = Some(RoomTerms { list_lead_ms, beacon: Some(beacon), ..RoomTerms::default() });
    let calendar = DropCalendar::once(listed_ms + list_lead_ms, NEVER);
    DropTerms { room, ..DropTerms::new(calendar) }.into()
}
