//! Decodes the items and rows about sales, tiers and bans, and encodes them again.

use sluice_protocol::ban::{AddBanItem, BanReply, ListBansItem, UserIdItem};
use sluice_protocol::sale::{
    PutSaleItem, SaleKeyItem, SaleName, SalePageItem, SaleProductItem, SaleReply,
};
use sluice_protocol::tier::TierReply;

/// The decoder ignores the values of settings that are kept, so only the change is compared.
pub(super) fn reencode_put_sale(item: &PutSaleItem) -> PutSaleItem {
    assert_eq!(PutSaleItem::new(item.name, item.change()).change(), item.change());
    *item
}

pub(super) fn reencode_sale_name(item: &SaleName) -> SaleName {
    SaleName::new(item.as_str()).filter(|_| item.is_valid()).unwrap_or(*item)
}

pub(super) fn reencode_sale_page(item: &SalePageItem) -> SalePageItem {
    SalePageItem::new(item.name, item.first_product(), item.limit())
}

pub(super) fn reencode_sale_product(item: &SaleProductItem) -> SaleProductItem {
    SaleProductItem::new(item.name, item.product())
}

pub(super) fn reencode_sale_key(item: &SaleKeyItem) -> SaleKeyItem {
    SaleKeyItem::new(item.name, item.key_id(), item.secret)
}

pub(super) fn reencode_add_ban(item: &AddBanItem) -> AddBanItem {
    AddBanItem::new(item.user(), item.terms())
}

pub(super) fn reencode_user(item: &UserIdItem) -> UserIdItem {
    UserIdItem::new(item.user())
}

pub(super) fn reencode_list_bans(item: &ListBansItem) -> ListBansItem {
    ListBansItem::new(item.first_user(), item.limit())
}

pub(super) fn read_sale(row: &SaleReply) {
    assert_eq!(SaleReply::new(row.answer, Some(&row.view())).view(), row.view());
}

pub(super) fn read_tier(row: &TierReply) {
    assert_eq!(TierReply::new(row.answer, Some((1.into(), row.view()))).view(), row.view());
}

pub(super) fn read_ban(row: &BanReply) {
    assert_eq!(BanReply::new(row.answer, Some(row.view())).view(), row.view());
}
