//! A drop from its first change until it is removed.

use sluice_protocol::Status;
use sluice_protocol::drops::{
    CommitDropItem, DropCalendar, DropChange, DropPartItem, DropSubject, DropTerms, NEVER,
    OfferTerms, Packed, ReadDropItem, SteerAction, SteerSaleItem,
};
use sluice_protocol::operation::RequestItems as R;
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::KeySecret;

use crate::sweep::shop::{IN_NO_DROP, SweepResult, SweepShop};

pub(super) fn run_drop(shop: &mut SweepShop) -> SweepResult {
    let name = SaleName::new("quota").expect("the name is valid");
    let terms = DropTerms { limit: 1, ..DropTerms::new(DropCalendar::once(0, NEVER)) };
    let offers = vec![(IN_NO_DROP.into(), Some(OfferTerms::new(1)))];
    let bytes = DropChange { offers, ..terms.into() }.to_packed();
    let change = shop.new_number();
    shop.time_done(R::StageDrop(&DropPartItem::split(change, &bytes)))?;
    let commit = CommitDropItem::new(name, 0, change, bytes.len(), KeySecret([1; 32]));
    shop.time_done(R::CommitDrop(&commit))?;
    let cart = shop.new_cart(IN_NO_DROP);
    shop.time_hold("under a quota", &cart)?;
    shop.time_done(R::ReadDrop(&ReadDropItem::new(name, DropSubject::Status, 0)))?;
    shop.send(R::Cancel(&[cart.id_item()]), Status::Cancelled)?;
    let call_off = SteerSaleItem::new(name, &SteerAction::CallOff).expect("it has no message");
    shop.time_done(R::SteerSale(&call_off))?;
    shop.send(R::RemoveSale(&name), Status::Done).map(drop)
}
