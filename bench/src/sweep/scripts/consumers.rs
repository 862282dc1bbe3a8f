//! The requests of consumers. Each script creates its group, and removes it again.

use sluice_core::request::ReplyItems;
use sluice_core::session::RequestItems as R;
use sluice_protocol::Status;
use sluice_protocol::binding::{BindGroupItem, DestinationRecord};
use sluice_protocol::consumer_request::{
    AckItem, DeadLetterItem, FetchItem, MemberItem, NakItem, QueryStreamItem,
};
use sluice_protocol::event::EventRecord;
use sluice_protocol::group::{
    GroupName, GroupNameItem, GroupSettings, JoinOrSeekItem, PutGroupItem,
};
use sluice_protocol::pool::{PoolAckItem, PoolChange, PoolChangeItem, SelectionItem, TakeItem};
use sluice_protocol::replacement::AcceptReplacementsItem;
use sluice_protocol::text::TextFields;

use crate::error::BenchError;
use crate::sweep::shop::{HOT, SweepResult, SweepShop, group_name, numbers_of};

pub(super) fn consume_as_group(shop: &mut SweepShop) -> SweepResult {
    let name = group_name("orders");
    let put = group_at_end(shop, name);
    shop.time_done(R::PutGroup(&put))?;
    let [group, epoch, partitions] =
        numbers_of(&shop.time_done(R::Join(&JoinOrSeekItem::new(name, 1)))?);
    let (group, name_item) = (group as u32, GroupNameItem::new(name));
    let member = MemberItem::new(group, 1);
    shop.time_done(R::ListGroups(&name_item))?;
    shop.time_done(R::ListMembers(&name_item))?;
    shop.time_done(R::BindGroup(&BindGroupItem::new(name, 0, DestinationRecord::new(1, "shop"))))?;
    shop.time_done(R::AcceptReplacements(&AcceptReplacementsItem::new(name, true)))?;
    shop.time_done(R::QueryBinding(&name_item))?;
    create_event(shop)?;
    let event = first_event(&shop.time_done(R::Fetch(&FetchItem::new(member, epoch)))?)?;
    let sequence = event.sequence();
    shop.time_done(R::QueryStream(&QueryStreamItem::new(0)))?;
    shop.time_done(R::QueryQueuePosition(&[DeadLetterItem::queue_position(group, sequence, HOT)]))?;
    let nak = NakItem::new(member, epoch, event, 1).without_retry();
    shop.time("", R::Nak(&[nak]), Status::Parked)?;
    shop.time_done(R::ListDeadLetters(&DeadLetterItem::page(group, 0, 1)))?;
    shop.time_done(R::Redrive(&[DeadLetterItem::new(group, sequence)]))?;
    shop.time_done(R::DropDeadLetter(&[DeadLetterItem::new(group, sequence)]))?;
    shop.time_done(R::Ack(&[AckItem::new(member, epoch, partitions, sequence)]))?;
    shop.time_done(R::Leave(&member))?;
    shop.time_done(R::SeekGroup(&JoinOrSeekItem::new(name, sequence - 1)))?;
    shop.time_done(R::RemoveGroup(&name_item)).map(drop)
}

pub(super) fn consume_as_pool(shop: &mut SweepShop) -> SweepResult {
    let (name, worker) = (group_name("pool"), TextFields { note: b"worker", ..TextFields::NONE });
    let (put, selection) = (group_at_end(shop, name), SelectionItem::new(name, 1));
    shop.time_done(R::CreatePool(&put))?;
    create_event(shop)?;
    let take = TakeItem::new(selection, 0);
    let taken = shop.time_with_texts("", (R::TakeEvents(&take), worker), Status::Done)?;
    let receipt = PoolChangeItem::new(name, PoolChange::Confirm, numbers_of(&taken)[0]);
    shop.time_with_texts("", (R::ChangePool(&receipt), worker), Status::Done)?;
    shop.time_done(R::QueryPool(&GroupNameItem::new(name)))?;
    shop.time_done(R::ListPending(&selection))?;
    let sequence = first_event(&taken)?.sequence().into();
    shop.time_done(R::AckEvents(&[PoolAckItem { name, sequence }]))?;
    shop.send(R::RemoveGroup(&GroupNameItem::new(name)), Status::Done).map(drop)
}

/// Creates a group that starts after the last event.
fn group_at_end(shop: &SweepShop, name: GroupName) -> PutGroupItem {
    PutGroupItem::new(name, shop.node.ledger().sequence(), &GroupSettings::default())
}

fn create_event(shop: &mut SweepShop) -> SweepResult {
    let cart = shop.new_cart(HOT);
    shop.hold(&cart).map(drop)
}

fn first_event(reply: &ReplyItems) -> SweepResult<EventRecord> {
    match reply {
        ReplyItems::Delivery(_, events, _) if !events.is_empty() => Ok(events[0]),
        _ => Err(BenchError::Protocol("a consumer of the sweep got no event".to_owned())),
    }
}
