//! Converts recorded requests to the items of a frame, and its reply to recorded replies.
//!
//! The simulated clients have no session. So they use the newest version of the protocol: they can
//! send each request, and get each event with its true kind.

use sluice_core::ledger::command::{LineCommand, SaleCommand};
use sluice_core::request::ReplyItems;
use sluice_model::access_operation::{AccessOperation, AccessQuery};
use sluice_model::checkout_request::BasketRequest;
use sluice_model::group_operation::GroupOperation;
use sluice_model::history::{RecordedDelivery, RecordedReply, RecordedRequest};
use sluice_model::line_request::LineRequest;
use sluice_protocol::Answer;
use sluice_protocol::basket::TicketBasketItem;
use sluice_protocol::consumer_request::{DeadLetterItem, FetchItem, MemberItem};
use sluice_protocol::group::{GroupNameItem, JoinOrSeekItem, PutGroupItem};
use sluice_protocol::operation::{Operation, RequestItems as R};
use sluice_protocol::text::TextList;

use crate::workload::FrameRequest;

/// The kind and the body of a frame.
type EncodedFrame = (Operation, Vec<u8>);

/// The replies to one frame.
pub(super) struct SentReplies {
    pub(super) client: usize,
    pub(super) correlation: u64,
    pub(super) replies: Vec<RecordedReply>,
    pub(super) texts: TextList,
}

pub(super) fn encode_frame(frame: &FrameRequest) -> EncodedFrame {
    let fetch = frame.fetch.map(|item| encode(R::Fetch(&item)));
    let mut items = frame.requests.iter().copied().map(encode_request).chain(fetch);
    let (operation, mut body) = items.next().expect("a frame has an item");
    for (other, item) in items {
        assert_eq!(other, operation, "all requests of a frame have the same kind");
        body.extend(item);
    }
    (operation, body)
}

/// Returns one reply for each item. A page is a single reply.
pub(super) fn split_reply(operation: Operation, reply: &ReplyItems) -> Vec<RecordedReply> {
    fn each<Row>(rows: Vec<Row>, record: fn(Row) -> RecordedReply) -> Vec<RecordedReply> {
        rows.into_iter().map(record).collect()
    }
    match operation {
        Operation::QueryReservation => each(reply.to_rows(), RecordedReply::Reservation),
        Operation::ListReservations => vec![RecordedReply::Reservations(reply.to_rows())],
        Operation::QueryProduct => each(reply.to_rows(), RecordedReply::Product),
        Operation::QueryLine => each(reply.to_rows(), |row| RecordedReply::Line(Box::new(row))),
        Operation::JoinLine | Operation::ClaimTicket | Operation::ClaimItems => {
            each(reply.to_rows(), RecordedReply::Signed)
        }
        Operation::ListProducts | Operation::ListSaleProducts | Operation::ListDraws => {
            vec![RecordedReply::Products(reply.to_rows())]
        }
        Operation::ListSales => vec![RecordedReply::Sales(reply.to_rows())],
        Operation::ListTiers => vec![RecordedReply::Tiers(reply.to_rows())],
        Operation::ListBans => vec![RecordedReply::Bans(reply.to_rows())],
        _ => {
            assert_eq!(operation.declaration().row_len, size_of::<Answer>(), "{operation:?}");
            each(reply.to_rows(), RecordedReply::Answer)
        }
    }
}

/// The texts of the rows, or of the events in a delivery.
pub(super) fn texts_of(reply: &ReplyItems) -> TextList {
    match reply {
        ReplyItems::Rows { texts, .. } | ReplyItems::Delivery(_, _, texts) => texts.clone(),
        ReplyItems::Answers(_) => TextList::new(),
    }
}

pub(super) fn record_delivery(item: FetchItem, reply: ReplyItems) -> RecordedReply {
    let (head, events) = match reply {
        ReplyItems::Delivery(head, events, _) => (head, events),
        refusal => (refusal.to_rows()[0], Vec::new()),
    };
    RecordedReply::Delivery(Box::new(RecordedDelivery { item, head, events }))
}

fn encode(items: R<'_>) -> EncodedFrame {
    (items.operation(), items.bytes().to_vec())
}

fn encode_request(request: RecordedRequest) -> EncodedFrame {
    match request {
        RecordedRequest::Reserve(item) => encode(R::Reserve(&[item])),
        RecordedRequest::TicketReserve(item) => encode(R::ReserveWithTicket(&[item])),
        RecordedRequest::ReserveFor(item) => encode(R::ReserveFor(&[item])),
        RecordedRequest::Basket(basket) => encode_basket(&basket),
        RecordedRequest::ConfirmVersion(item) => encode(R::ConfirmVersion(&[item])),
        RecordedRequest::Return(shared, items) => encode(R::Return(&items.to_return(shared))),
        RecordedRequest::SetDraws(item) => encode(R::SetDraws(&item)),
        RecordedRequest::SetReturnTerms(item) => encode(R::SetReturnTerms(&[item])),
        RecordedRequest::Extend(item) => encode(R::Extend(&[item])),
        RecordedRequest::PutHoldAge(item) => encode(R::PutProductWithHoldAge(&[item])),
        RecordedRequest::ReuseName(item) => encode(R::ReuseName(&[item])),
        RecordedRequest::SetCount(item) => encode(R::SetCount(&[item])),
        RecordedRequest::ListReservations(item) => encode(R::ListReservations(&item)),
        RecordedRequest::Confirm(item) => encode(R::Confirm(&[item])),
        RecordedRequest::Cancel(item) => encode(R::Cancel(&[item])),
        RecordedRequest::Resolve(item) => encode(R::Resolve(&[item])),
        RecordedRequest::PutProduct(item) => encode(R::PutProduct(&[item])),
        RecordedRequest::Restock(item) => encode(R::Restock(&[item])),
        RecordedRequest::WriteOff(item) => encode(R::WriteOff(&[item])),
        RecordedRequest::Seal(item) => encode(R::Seal(&[item])),
        RecordedRequest::Retire(item) => encode(R::Retire(&[item])),
        RecordedRequest::QueryReservation(item) => encode(R::QueryReservation(&[item])),
        RecordedRequest::QueryProduct(item) => encode(R::QueryProduct(&[item])),
        RecordedRequest::ListProducts(item) => encode(R::ListProducts(&item)),
        RecordedRequest::Group(operation) => encode_group_operation(operation),
        RecordedRequest::Access(AccessOperation::Sale(command)) => match command {
            SaleCommand::Put(item) => encode(R::PutSale(&item)),
            SaleCommand::Open(name) => encode(R::OpenSale(&name)),
            SaleCommand::Close(name) => encode(R::CloseSale(&name)),
            SaleCommand::Remove(name) => encode(R::RemoveSale(&name)),
            SaleCommand::AddProduct(item) => encode(R::AddSaleProduct(&[item])),
            SaleCommand::RemoveProduct(item) => encode(R::RemoveSaleProduct(&[item])),
            SaleCommand::SetLimit(item) => encode(R::SetSaleLimit(&item)),
            SaleCommand::AddKey(item) => encode(R::AddSaleKey(&item)),
            SaleCommand::RemoveKey(item) => encode(R::RemoveSaleKey(&item)),
        },
        RecordedRequest::Access(AccessOperation::PutTier(item)) => encode(R::PutTier(&[item])),
        RecordedRequest::Access(AccessOperation::AddBan(item)) => encode(R::AddBan(&[item])),
        RecordedRequest::Access(AccessOperation::RemoveBan(item)) => encode(R::RemoveBan(&[item])),
        RecordedRequest::AccessQuery(query) => match query {
            AccessQuery::Sales(item) => encode(R::ListSales(&item)),
            AccessQuery::SaleProducts(item) => encode(R::ListSaleProducts(&item)),
            AccessQuery::Tiers(item) => encode(R::ListTiers(&item)),
            AccessQuery::Draws(item) => encode(R::ListDraws(&item)),
            AccessQuery::Bans(item) => encode(R::ListBans(&item)),
        },
        RecordedRequest::Line(request) => match request {
            LineRequest::Change(LineCommand::Put(item)) => encode(R::PutLine(&item)),
            LineRequest::Change(LineCommand::Remove(name)) => encode(R::RemoveLine(&name)),
            LineRequest::Change(LineCommand::BeaconValue(item)) => encode(R::PutBeaconValue(&item)),
            LineRequest::Join(item) => encode(R::JoinLine(&[item])),
            LineRequest::Claim(item) => encode(R::ClaimTicket(&[item])),
            LineRequest::Wish(item) => encode(R::ClaimItems(&[item])),
            LineRequest::Leave(item) => encode(R::LeaveLine(&[item])),
            LineRequest::Query(name) => encode(R::QueryLine(&name)),
        },
    }
}

fn encode_basket(basket: &BasketRequest) -> EncodedFrame {
    let items = basket.wire_items();
    let Some(ticket) = basket.ticket else { return encode(R::ReserveBasket(&items)) };
    let items: Vec<_> = items.into_iter().map(|line| TicketBasketItem::new(line, ticket)).collect();
    encode(R::ReserveBasketWithTicket(&items))
}

fn encode_group_operation(operation: GroupOperation) -> EncodedFrame {
    let letter = |group, sequence| [DeadLetterItem::new(group, sequence)];
    match operation {
        GroupOperation::Put(name, after, settings, kept) => {
            encode(R::PutGroup(&PutGroupItem::new(name, after, &settings).keeping(kept)))
        }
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
