//! The requests of operators.

use sluice_core::session::RequestItems as R;
use sluice_protocol::ban::{AddBanItem, BanTerms, ListBansItem, UserIdItem};
use sluice_protocol::basket::{DrawsItem, SaleLimitItem};
use sluice_protocol::hold::HoldAgePutItem;
use sluice_protocol::limits::HOLD_AGE_MS_MAX;
use sluice_protocol::limits_request::RaiseLimitsItem;
use sluice_protocol::line::order::Bytes32;
use sluice_protocol::line::{Beacon, BeaconSource, BeaconValueItem, LineAnnouncement, LineChange};
use sluice_protocol::request::{ListProductsItem, ProductIdItem, StockChangeItem};
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::sale::{PutSaleItem, SaleChange, SaleKeyItem, SalePageItem, SaleProductItem};
use sluice_protocol::staff::SaleLockItem;
use sluice_protocol::stock::{BuyerItem, CountItem, DeliveryItem, SetStockItem};
use sluice_protocol::text::TextFields;
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::tier::{PutTierItem, TierTerms};
use sluice_protocol::{ProductId, Status};

use crate::sweep::set_up::{BAN, PLENTY, line_item, put_item};
use crate::sweep::shop::{
    DROP_LIMIT, HOT, IN_NO_SALE, KEY_ID, SweepResult, SweepShop, drop_sale, line_sale, sale_name,
};

pub(super) fn manage_products(shop: &mut SweepShop) -> SweepResult {
    let product = ProductId(shop.new_number());
    let (id, put) = (ProductIdItem::new(product), put_item(product, 0));
    shop.time_done(R::PutProduct(&[put]))?;
    shop.time_done(R::PutProductWithHoldAge(&[HoldAgePutItem::new(put, HOLD_AGE_MS_MAX)]))?;
    let draws = DrawsItem::new(product, &[(IN_NO_SALE, 1)]).expect("a product can have one source");
    shop.time_done(R::SetDraws(&draws))?;
    shop.time_done(R::ListDraws(&id))?;
    let terms = TierTerms { early_ms: 1000, ..TierTerms::default() };
    shop.time_done(R::PutTier(&[PutTierItem::new(product, 1, terms)]))?;
    shop.time_done(R::ListTiers(&id))?;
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

pub(super) fn change_sale(shop: &mut SweepShop) -> SweepResult {
    let (sale, key_id) = (drop_sale(), KEY_ID + 1);
    let closes_ms = Some(shop.node.ledger().now_ms() + 3_600_000);
    let change = SaleChange { closes_ms, ..SaleChange::default() };
    shop.time_done(R::PutSale(&PutSaleItem::new(sale, change)))?;
    shop.time_warm(R::LockSale(&SaleLockItem::new(sale, 1, 0)))?;
    shop.time_done(R::CloseSale(&sale))?;
    shop.time_done(R::OpenSale(&sale))?;
    shop.time_done(R::AddSaleKey(&SaleKeyItem::new(sale, key_id, KeySecret([4; 32]))))?;
    shop.time_done(R::RemoveSaleKey(&SaleKeyItem::without_secret(sale, key_id)))?;
    for limit in [DROP_LIMIT + 1, DROP_LIMIT] {
        shop.time_done(R::SetSaleLimit(&SaleLimitItem::new(sale, limit)))?;
    }
    Ok(())
}

pub(super) fn move_product(shop: &mut SweepShop) -> SweepResult {
    let page = SalePageItem::new(drop_sale(), HOT, 1);
    shop.time_warm(R::ListSaleProducts(&page))?;
    shop.time_done(R::ListSales(&SalePageItem::new(drop_sale(), ProductId(0), 1)))?;
    let product = ProductId(shop.new_number());
    shop.send(R::PutProduct(&[put_item(product, 1)]), Status::Done)?;
    let item = [SaleProductItem::new(drop_sale(), product)];
    shop.time_done(R::AddSaleProduct(&item))?;
    shop.time_done(R::RemoveSaleProduct(&item))?;
    let order = shop.new_order(product);
    shop.send(R::Reserve(&[order]), Status::Reserved)?;
    shop.time("with a buyer", R::AddSaleProduct(&item), Status::Done)?;
    shop.time("with a buyer", R::RemoveSaleProduct(&item), Status::Done).map(drop)
}

pub(super) fn manage_lines(shop: &mut SweepShop) -> SweepResult {
    let (name, early_until_ms) = (sale_name("new"), shop.node.ledger().now_ms() + 500);
    let source = BeaconSource::new("beacon").expect("the name is valid");
    let beacon = Some(Beacon { source, round: 1, time_ms: early_until_ms + 1000 });
    let announcement = Some(LineAnnouncement { early_until_ms, beacon });
    shop.time("new", R::PutSale(&PutSaleItem::new(name, SaleChange::default())), Status::Done)?;
    let line = line_item(name, LineChange { announcement, ..LineChange::default() });
    shop.time("new", R::PutLine(&line), Status::Done)?;
    shop.time_done(R::PutLine(&line_item(line_sale(), LineChange::default())))?;
    shop.pass_second();
    // The time entry can fill the processor's caches with other data, so the first value is slow.
    for byte in [1, 2] {
        shop.time_done(R::PutBeaconValue(&BeaconValueItem { name, value: Bytes32([byte; 32]) }))?;
    }
    shop.time_done(R::RemoveLine(&name))?;
    shop.time_done(R::RemoveSale(&name)).map(drop)
}

pub(super) fn ban_users(shop: &mut SweepShop) -> SweepResult {
    let order = shop.new_order(HOT);
    let user = order.user();
    shop.time_done(R::AddBan(&[AddBanItem::new(user, BAN)]))?;
    // The last ban's search for holds has filled the processor's caches, so the first one is slow.
    for order in [order, shop.order(HOT, user)] {
        shop.time("banned", R::Reserve(&[order]), Status::Banned)?;
    }
    shop.time_done(R::ListBans(&ListBansItem::new(user, 1)))?;
    shop.time_done(R::RemoveBan(&[UserIdItem::new(user)]))?;
    let order = shop.order(HOT, user);
    shop.send(R::Reserve(&[order]), Status::Reserved)?;
    let ban = AddBanItem::new(user, BanTerms { cancels_holds: true, ..BAN });
    shop.time("cancelling holds", R::AddBan(&[ban]), Status::Done).map(drop)
}
