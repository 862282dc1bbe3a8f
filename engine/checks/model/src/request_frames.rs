//! Converts recorded requests to the frames of the newest version of the protocol.

use sluice_ledger::command::{LineCommand, SaleCommand};
use sluice_protocol::cart::TicketCartItem;
use sluice_protocol::consumer_request::{DeadLetterItem, MemberItem};
use sluice_protocol::definition::RecordCatalogueItem;
use sluice_protocol::group::{GroupNameItem, JoinOrSeekItem, PutGroupItem};
use sluice_protocol::operation::{Operation, RequestItems as R};

use crate::access_operation::{AccessOperation, AccessQuery};
use crate::cart_request::RecordedHold;
use crate::group_operation::GroupOperation;
use crate::line_request::LineRequest;
use crate::recorded_request::RecordedRequest;

/// The kind and the body of a frame.
pub type EncodedFrame = (Operation, Vec<u8>);

impl RecordedRequest {
    /// The kind and the body of a frame with only this request.
    ///
    /// # Panics
    /// If it has a command that only stored logs contain.
    pub fn encode(&self) -> EncodedFrame {
        match *self {
            Self::Hold(hold) => encode_hold(&hold),
            Self::Settle(item) => encode(R::Settle(&[item])),
            Self::AnnouncePayment(item) => encode(R::AnnouncePayment(&[item])),
            Self::ReturnPurchase(shared, items, paid) => {
                encode(R::ReturnPurchase(&items.to_purchase_return(shared, paid)))
            }
            Self::Return(shared, items) => encode(R::Return(&items.to_return(shared))),
            Self::Replace(request) => encode(R::ReplaceOrder(&request.wire_items())),
            Self::SetDraws(item) => encode(R::SetDraws(&item)),
            Self::SetReturnTerms(item) => encode(R::SetReturnTerms(&[item])),
            Self::Extend(item) => encode(R::Extend(&[item])),
            Self::PutHoldAge(item) => encode(R::PutProductWithHoldAge(&[item])),
            Self::ReuseName(item) => encode(R::ReuseName(&[item])),
            Self::SetCount(item) => encode(R::SetCount(&[item])),
            Self::Deliver(item) => encode(R::Deliver(&[item])),
            Self::SetStock(item) => encode(R::SetStock(&[item])),
            Self::ListReservations(item) => encode(R::ListReservations(&item)),
            Self::Confirm(item) => encode(R::Confirm(&[item])),
            Self::Cancel(item) => encode(R::Cancel(&[item])),
            Self::GiveUpAttempt(item) => encode(R::GiveUpAttempt(&[item])),
            Self::PutProduct(item) => encode(R::PutProduct(&[item])),
            Self::Restock(item) => encode(R::Restock(&[item])),
            Self::WriteOff(item) => encode(R::WriteOff(&[item])),
            Self::Seal(item) => encode(R::Seal(&[item])),
            Self::Retire(item) => encode(R::Retire(&[item])),
            Self::ImportBuyer(item) => encode(R::ImportBuyers(&[item])),
            Self::RaiseLimits(item) => encode(R::RaiseLimits(&item)),
            Self::RecordCatalogue => encode(R::RecordCatalogue(&RecordCatalogueItem::default())),
            Self::TakeOver(item) => encode(R::TakeOver(&[item])),
            Self::Resume(item) => encode(R::Resume(&item)),
            Self::TakeEvents(item) => encode(R::TakeEvents(&item)),
            Self::AckEvent(item) => encode(R::AckEvents(&[item])),
            Self::ChangePool(item) => encode(R::ChangePool(&item)),
            Self::QueryReservation(item) => encode(R::QueryReservation(&[item])),
            Self::QueryProduct(item) => encode(R::QueryProduct(&[item])),
            Self::ListProducts(item) => encode(R::ListProducts(&item)),
            Self::Group(operation) => encode_group_operation(operation),
            Self::Access(AccessOperation::Sale(command)) => match command {
                SaleCommand::Put(item) => encode(R::PutSale(&item)),
                SaleCommand::Open(name) => encode(R::OpenSale(&name)),
                SaleCommand::Close(name) => encode(R::CloseSale(&name)),
                SaleCommand::Remove(name) => encode(R::RemoveSale(&name)),
                SaleCommand::RemoveProduct(item) => encode(R::RemoveSaleProduct(&[item])),
                SaleCommand::AddKey(item) => encode(R::AddSaleKey(&item)),
                SaleCommand::RemoveKey(item) => encode(R::RemoveSaleKey(&item)),
                SaleCommand::AddProduct(_) | SaleCommand::SetLimit(_) => {
                    panic!("no request has the command {command:?}")
                }
            },
            Self::Access(AccessOperation::PutTier(item)) => panic!("no request has {item:?}"),
            Self::Access(AccessOperation::AddBan(item)) => encode(R::AddBan(&[item])),
            Self::Access(AccessOperation::RemoveBan(item)) => encode(R::RemoveBan(&[item])),
            Self::Access(AccessOperation::KeyLimit(item)) => encode(R::SetKeyLimit(&item)),
            Self::Access(AccessOperation::Forget(item)) => encode(R::ForgetUser(&item)),
            Self::Access(AccessOperation::StageDrop(item)) => encode(R::StageDrop(&[item])),
            Self::Access(AccessOperation::CommitDrop(item)) => encode(R::CommitDrop(&item)),
            Self::Access(AccessOperation::SteerSale(item)) => encode(R::SteerSale(&item)),
            Self::AccessQuery(query) => match query {
                AccessQuery::Sales(item) => encode(R::ListSales(&item)),
                AccessQuery::SaleProducts(item) => encode(R::ListSaleProducts(&item)),
                AccessQuery::Tiers(item) => encode(R::ListTiers(&item)),
                AccessQuery::Draws(item) => encode(R::ListDraws(&item)),
                AccessQuery::Bans(item) => encode(R::ListBans(&item)),
            },
            Self::Line(request) => encode_line(request),
        }
    }
}

fn encode(items: R<'_>) -> EncodedFrame {
    (items.operation(), items.bytes().to_vec())
}

fn encode_line(request: LineRequest) -> EncodedFrame {
    match request {
        LineRequest::Change(LineCommand::Put(item)) => encode(R::PutLine(&item)),
        LineRequest::Change(LineCommand::Remove(name)) => encode(R::RemoveLine(&name)),
        LineRequest::Change(LineCommand::BeaconValue(item)) => encode(R::PutBeaconValue(&item)),
        LineRequest::Join(item) => encode(R::JoinLine(&[item])),
        LineRequest::Claim(item) => encode(R::ClaimTicket(&[item])),
        LineRequest::Wish(item) => encode(R::ClaimItems(&[item])),
        LineRequest::Leave(item) => encode(R::LeaveLine(&[item])),
        LineRequest::Bind(item) => encode(R::BindTicket(&[item])),
        LineRequest::Move(item) => encode(R::MovePlace(&[item])),
        LineRequest::MoveToTier(item) => encode(R::MovePlaceToTier(&[item])),
        LineRequest::JoinOnce(item) => encode(R::JoinLineOnce(&[item])),
        LineRequest::JoinAtDoor(item) => encode(R::JoinAtDoor(&[item])),
        LineRequest::Change(LineCommand::Outage(item)) => encode(R::ReportOutage(&item)),
        LineRequest::Change(LineCommand::BanAddress(item)) => encode(R::BanAddress(&item)),
        LineRequest::Query(name) => encode(R::QueryLine(&name)),
    }
}

fn encode_hold(hold: &RecordedHold) -> EncodedFrame {
    let items = hold.wire_items();
    let Some(ticket) = hold.ticket else { return encode(R::HoldPurchase(&items)) };
    let items: Vec<_> = items.into_iter().map(|line| TicketCartItem::new(line, ticket)).collect();
    encode(R::HoldPurchaseWithTicket(&items))
}

fn encode_group_operation(operation: GroupOperation) -> EncodedFrame {
    let letter = |group, sequence| [DeadLetterItem::new(group, sequence)];
    match operation {
        GroupOperation::Put(name, after, settings, kept) => {
            encode(R::PutGroup(&PutGroupItem::new(name, after, &settings).keeping(kept)))
        }
        GroupOperation::CreatePool(name, after, settings, kept) => {
            encode(R::CreatePool(&PutGroupItem::new(name, after, &settings).keeping(kept)))
        }
        GroupOperation::Accept(item) => encode(R::AcceptReplacements(&item)),
        GroupOperation::Bind(item) => encode(R::BindGroup(&item)),
        GroupOperation::Remove(name) => encode(R::RemoveGroup(&GroupNameItem::new(name))),
        GroupOperation::Seek(name, to) => encode(R::SeekGroup(&JoinOrSeekItem::new(name, to))),
        GroupOperation::Join(name, member) => encode(R::Join(&JoinOrSeekItem::new(name, member))),
        GroupOperation::Leave(group, member) => encode(R::Leave(&MemberItem::new(group, member))),
        GroupOperation::Ack(item) => encode(R::Ack(&[item])),
        GroupOperation::Nak(item) => encode(R::Nak(&[item])),
        GroupOperation::Redrive(group, event) => encode(R::Redrive(&letter(group, event))),
        GroupOperation::Drop(group, event) => encode(R::DropDeadLetter(&letter(group, event))),
    }
}
