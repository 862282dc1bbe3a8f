//! Converts the frames of clients and servers to the calls and replies that the checkers judge.
//!
//! Deliberately not here: connections, and the order of the frames.

use std::collections::BTreeSet;
use std::sync::Mutex;

use sluice_core::ledger::command::{LineCommand, SaleCommand};
use sluice_model::access_operation::{AccessOperation, AccessQuery};
use sluice_model::cart_request::RecordedHold;
use sluice_model::checkout_request::{ReplaceRequest, RunItem, RunItems};
use sluice_model::group_operation::GroupOperation;
use sluice_model::history::{RecordedReply, RecordedRequest};
use sluice_model::line_request::LineRequest;
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::cart::CartItem;
use sluice_protocol::consumer_request::{FetchItem, MemberItem};
use sluice_protocol::consumer_response::DeliveryHeader;
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::replacement::ReplaceItem;
use sluice_protocol::response::parse_items;
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::ticket::Ticket;
use sluice_protocol::{Answer, ProductId, Texts};
use zerocopy::{FromBytes, Immutable, KnownLayout, Unaligned};

/// One item of a frame, or the items of one hold or return.
#[derive(Clone, Debug)]
pub struct FrameCall {
    /// The request, in the terms of the model.
    pub request: RecordedRequest,
    /// The texts that were sent with it.
    pub texts: Texts,
}

/// The calls in a request. `None` if the model does not know the request, so that no checker can
/// judge its answer.
pub fn calls_in(items: RequestItems<'_>, texts: &TextList) -> Option<Vec<FrameCall>> {
    use RecordedRequest as Call;
    use RequestItems as R;

    let one = |request| vec![FrameCall { request, texts: texts.get(0).into() }];
    let sale = |command| Call::Access(AccessOperation::Sale(command));
    let line = |command| Call::Line(LineRequest::Change(command));
    Some(match items {
        R::Ping(()) | R::ReportHealth(_) => Vec::new(),
        // Nodes copy missing events from each other through the port for clients.
        R::Fetch(item) if item.member == MemberItem::new(0, FetchItem::LOCAL_ONLY) => Vec::new(),

        R::HoldPurchase(items) => holds(items, texts, |item| (*item, None)),
        R::HoldPurchaseWithTicket(items) => holds(items, texts, |it| (it.line, Some(it.ticket))),
        R::GiveUpAttempt(items) => each(items, texts, Call::GiveUpAttempt),
        R::AnnouncePayment(items) => each(items, texts, Call::AnnouncePayment),
        R::Settle(items) => each(items, texts, Call::Settle),
        R::ReturnPurchase(items) => runs(
            items,
            texts,
            |it| (it.line.product(), it.line.quantity(), it.line.lines),
            |run, items, _| Call::ReturnPurchase(run[0].line, items, run[0].reference),
        ),
        R::Extend(items) => each(items, texts, Call::Extend),
        R::Confirm(items) => each(items, texts, Call::Confirm),
        R::Cancel(items) => each(items, texts, Call::Cancel),
        R::Return(items) => returns(items, texts),
        R::ReplaceOrder(items) => replacements(items, texts),
        R::QueryReservation(items) => each(items, texts, Call::QueryReservation),
        R::ListReservations(item) => one(Call::ListReservations(*item)),

        R::PutProduct(items) => each(items, texts, Call::PutProduct),
        R::PutProductWithHoldAge(items) => each(items, texts, Call::PutHoldAge),
        R::ReuseName(items) => each(items, texts, Call::ReuseName),
        R::Restock(items) => each(items, texts, Call::Restock),
        R::WriteOff(items) => each(items, texts, Call::WriteOff),
        R::SetCount(items) => each(items, texts, Call::SetCount),
        R::Deliver(items) => each(items, texts, Call::Deliver),
        R::SetStock(items) => each(items, texts, Call::SetStock),
        R::Seal(items) => each(items, texts, Call::Seal),
        R::Retire(items) => each(items, texts, Call::Retire),
        R::SetDraws(item) => one(Call::SetDraws(*item)),
        R::SetReturnTerms(items) => each(items, texts, Call::SetReturnTerms),
        R::QueryProduct(items) => each(items, texts, Call::QueryProduct),
        R::ListProducts(item) => one(Call::ListProducts(*item)),
        R::ListDraws(item) => one(Call::AccessQuery(AccessQuery::Draws(*item))),

        R::PutGroup(item) => {
            let put =
                GroupOperation::Put(item.name(), item.start_after(), item.settings(), item.kept());
            one(Call::Group(put))
        }
        R::RemoveGroup(item) => one(Call::Group(GroupOperation::Remove(item.name()))),
        R::AcceptReplacements(item) => one(Call::Group(GroupOperation::Accept(*item))),
        R::BindGroup(item) => one(Call::Group(GroupOperation::Bind(*item))),
        R::SeekGroup(item) => {
            one(Call::Group(GroupOperation::Seek(item.name(), item.member_or_sequence())))
        }
        R::Join(item) => {
            one(Call::Group(GroupOperation::Join(item.name(), item.member_or_sequence())))
        }
        R::Leave(item) => {
            one(Call::Group(GroupOperation::Leave(item.group_id(), item.member_id())))
        }
        R::Ack(items) => each(items, texts, |item| Call::Group(GroupOperation::Ack(item))),
        R::Nak(items) => each(items, texts, |item| Call::Group(GroupOperation::Nak(item))),
        R::Redrive(items) => each(items, texts, |item| {
            Call::Group(GroupOperation::Redrive(item.group_id(), item.sequence()))
        }),
        R::DropDeadLetter(items) => each(items, texts, |item| {
            Call::Group(GroupOperation::Drop(item.group_id(), item.sequence()))
        }),

        R::PutSale(item) => one(sale(SaleCommand::Put(*item))),
        R::OpenSale(name) => one(sale(SaleCommand::Open(*name))),
        R::CloseSale(name) => one(sale(SaleCommand::Close(*name))),
        R::RemoveSale(name) => one(sale(SaleCommand::Remove(*name))),
        R::RemoveSaleProduct(items) => {
            each(items, texts, |item| sale(SaleCommand::RemoveProduct(item)))
        }
        R::AddSaleKey(item) => one(sale(SaleCommand::AddKey(*item))),
        R::RemoveSaleKey(item) => one(sale(SaleCommand::RemoveKey(*item))),
        R::AddBan(items) => each(items, texts, |it| Call::Access(AccessOperation::AddBan(it))),
        R::RemoveBan(items) => {
            each(items, texts, |item| Call::Access(AccessOperation::RemoveBan(item)))
        }
        R::SetKeyLimit(item) => one(Call::Access(AccessOperation::KeyLimit(*item))),
        R::ForgetUser(item) => one(Call::Access(AccessOperation::Forget(*item))),
        R::StageDrop(items) => {
            each(items, texts, |it| Call::Access(AccessOperation::StageDrop(it)))
        }
        R::CommitDrop(item) => one(Call::Access(AccessOperation::CommitDrop(*item))),
        R::SteerSale(item) => one(Call::Access(AccessOperation::SteerSale(*item))),
        R::ListSales(item) => one(Call::AccessQuery(AccessQuery::Sales(*item))),
        R::ListSaleProducts(item) => one(Call::AccessQuery(AccessQuery::SaleProducts(*item))),
        R::ListTiers(item) => one(Call::AccessQuery(AccessQuery::Tiers(*item))),
        R::ListBans(item) => one(Call::AccessQuery(AccessQuery::Bans(*item))),

        R::PutLine(item) => one(line(LineCommand::Put(*item))),
        R::RemoveLine(name) => one(line(LineCommand::Remove(*name))),
        R::PutBeaconValue(item) => one(line(LineCommand::BeaconValue(*item))),
        R::JoinLine(items) => each(items, texts, |item| Call::Line(LineRequest::Join(item))),
        R::ClaimTicket(items) => each(items, texts, |item| Call::Line(LineRequest::Claim(item))),
        R::ClaimItems(items) => each(items, texts, |item| Call::Line(LineRequest::Wish(item))),
        R::LeaveLine(items) => each(items, texts, |item| Call::Line(LineRequest::Leave(item))),
        R::BindTicket(items) => each(items, texts, |item| Call::Line(LineRequest::Bind(item))),
        R::MovePlace(items) => each(items, texts, |item| Call::Line(LineRequest::Move(item))),
        R::MovePlaceToTier(all) => each(all, texts, |it| Call::Line(LineRequest::MoveToTier(it))),
        R::JoinLineOnce(all) => each(all, texts, |item| Call::Line(LineRequest::JoinOnce(item))),
        R::JoinAtDoor(all) => each(all, texts, |item| Call::Line(LineRequest::JoinAtDoor(item))),
        R::BanAddress(item) => one(line(LineCommand::BanAddress(*item))),
        R::ReportOutage(item) => one(line(LineCommand::Outage(*item))),
        R::QueryLine(name) => one(Call::Line(LineRequest::Query(*name))),

        R::CreatePool(item) => {
            let (name, after) = (item.name(), item.start_after());
            one(Call::Group(GroupOperation::CreatePool(name, after, item.settings(), item.kept())))
        }
        R::TakeEvents(item) => one(Call::TakeEvents(*item)),
        R::AckEvents(items) => each(items, texts, Call::AckEvent),
        R::ChangePool(item) => one(Call::ChangePool(*item)),

        R::RaiseLimits(item) => one(Call::RaiseLimits(*item)),
        R::ImportBuyers(items) => each(items, texts, Call::ImportBuyer),
        R::RecordCatalogue(_) => one(Call::RecordCatalogue),
        R::TakeOver(items) => each(items, texts, Call::TakeOver),
        R::Resume(item) => one(Call::Resume(*item)),

        // None of these changes the ledger.
        R::QueryRestore(_)
        | R::CheckOldNodes(_)
        | R::QueryReturnTerms(_)
        | R::QueryCart(_)
        | R::QueryTurn(_)
        | R::QueryAvailability(_)
        | R::QueryDeal(_)
        | R::ListKeyLimits(_)
        | R::ReadDrop(_)
        | R::SignTicket(_)
        | R::ExchangeBulletins(_)
        | R::QueryPurchase(_)
        | R::ListRefusals(_)
        | R::ListVisits(_)
        | R::ListGroups(_)
        | R::ListMembers(_)
        | R::ListDeadLetters(_)
        | R::QueryBinding(_)
        | R::QueryStream(_)
        | R::QueryQueuePosition(_)
        | R::Fetch(_)
        | R::QueryPool(_)
        | R::ListPending(_) => return None,
    })
}

/// The reply to each of the requests of one frame. `rows` is the reply without its texts.
pub fn replies_in(
    operation: Operation,
    requests: &[RecordedRequest],
    rows: &[u8],
) -> Vec<RecordedReply> {
    let replies = match operation {
        Operation::QueryReservation => each_row(rows, RecordedReply::Reservation),
        Operation::QueryProduct => each_row(rows, RecordedReply::Product),
        Operation::QueryLine => each_row(rows, |row| RecordedReply::Line(Box::new(row))),
        Operation::JoinLine
        | Operation::ClaimTicket
        | Operation::ClaimItems
        | Operation::MovePlace
        | Operation::MovePlaceToTier
        | Operation::JoinLineOnce
        | Operation::JoinAtDoor
        | Operation::BindTicket => each_row(rows, RecordedReply::Signed),
        Operation::ListReservations => vec![RecordedReply::Reservations(parse_rows(rows))],
        Operation::ListProducts | Operation::ListSaleProducts | Operation::ListDraws => {
            vec![RecordedReply::Products(parse_rows(rows))]
        }
        Operation::TakeEvents => {
            let (head, events) = DeliveryHeader::read_from_prefix(rows).expect("it has a header");
            vec![RecordedReply::PoolEvents(head.answer, parse_rows(events))]
        }
        Operation::ListSales => vec![RecordedReply::Sales(parse_rows(rows))],
        Operation::ListTiers => vec![RecordedReply::Tiers(parse_rows(rows))],
        Operation::ListBans => vec![RecordedReply::Bans(parse_rows(rows))],
        _ => {
            assert_eq!(operation.declaration().row_len, size_of::<Answer>(), "{operation:?}");
            plain_answers(requests, &parse_rows(rows))
        }
    };
    assert_eq!(replies.len(), requests.len(), "each call of {operation:?} has a reply");
    replies
}

/// Gives each request its answer. A hold or a return gets the answers to all its items.
fn plain_answers(requests: &[RecordedRequest], mut answers: &[Answer]) -> Vec<RecordedReply> {
    let mut replies = Vec::new();
    for request in requests {
        let count = request.run().map_or(1, |run| run.iter().count());
        let own = answers.split_off(..count).expect("each item has an answer");
        replies.push(match request.run() {
            Some(_) => RecordedReply::Run(own.to_vec()),
            None => RecordedReply::Answer(own[0]),
        });
    }
    assert!(answers.is_empty(), "each answer has an item");
    replies
}

fn each<T: Copy>(
    items: &[T],
    texts: &TextList,
    to_request: impl Fn(T) -> RecordedRequest,
) -> Vec<FrameCall> {
    let call = |(nth, item): (usize, &T)| FrameCall {
        request: to_request(*item),
        texts: texts.get(nth).into(),
    };
    items.iter().enumerate().map(call).collect()
}

/// The checkers know a cart by the number in its name.
fn holds<T>(
    items: &[T],
    texts: &TextList,
    split: impl Fn(&T) -> (CartItem, Option<Ticket>),
) -> Vec<FrameCall> {
    let to_line = |item: &T| {
        let (CartItem { reserve, lines, .. }, _) = split(item);
        (reserve.product(), reserve.quantity(), lines)
    };
    runs(items, texts, to_line, |run, items, texts| {
        let (first, ticket) = split(&run[0]);
        let number = texts.id().and_then(|id| id.strip_prefix("cart-")?.strip_suffix("#1"));
        let asks = run.iter().map(|item| u8::from(split(item).0.asks_deal()));
        RecordedRequest::Hold(RecordedHold {
            cart: number.and_then(|it| it.parse().ok()).expect("a checked cart is named cart-N"),
            id: first.reserve.id(),
            user: first.reserve.user(),
            items,
            stamp: first.stamp(),
            attempt: first.reserve.attempt,
            hold_ms: first.hold_ms(),
            ticket,
            deals: asks.rev().fold(0, |bits, bit| bits << 1 | bit),
            waits: first.waits(),
        })
    })
}

fn returns(items: &[ReturnItem], texts: &TextList) -> Vec<FrameCall> {
    let to_line = |item: &ReturnItem| (item.product(), item.quantity(), item.lines);
    runs(items, texts, to_line, |run, items, _| RecordedRequest::Return(run[0], items))
}

fn replacements(all: &[ReplaceItem], texts: &TextList) -> Vec<FrameCall> {
    let to_line = |it: &ReplaceItem| (it.line.product(), it.line.quantity(), it.line.lines);
    runs(all, texts, to_line, |run, items, _| {
        let old_items = run.iter().take_while(|item| !item.is_new_line()).count() as u8;
        RecordedRequest::Replace(ReplaceRequest { shared: run[0], items, old_items })
    })
}

/// Splits a frame into its holds or returns. `to_line` returns the product and the quantity of an
/// item, and the length of its run.
fn runs<T>(
    items: &[T],
    texts: &TextList,
    to_line: impl Fn(&T) -> (ProductId, u32, u8),
    to_request: impl Fn(&[T], RunItems, &Texts) -> RecordedRequest,
) -> Vec<FrameCall> {
    let mut calls = Vec::new();
    let mut start = 0;
    while let Some(first) = items.get(start) {
        let (_, _, len) = to_line(first);
        let end = start + usize::from(len);
        assert!(start < end && end <= items.len(), "a frame has only whole runs");
        let to_item = |nth: usize| {
            let (product, quantity, _) = to_line(&items[nth]);
            RunItem { product, name: intern(texts.get(nth).product), quantity }
        };
        let run = RunItems::new(&(start..end).map(to_item).collect::<Vec<_>>());
        assert_eq!(run.iter().count(), end - start, "the model has no room for so many items");
        let texts = TextFields { product: &[], ..texts.get(start) }.into();
        calls.push(FrameCall { request: to_request(&items[start..end], run, &texts), texts });
        start = end;
    }
    calls
}

/// A recorded request is `Copy`, so its names must live for ever. Each is allocated once.
fn intern(name: &[u8]) -> &'static str {
    static NAMES: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let name = str::from_utf8(name).expect("tests name products in UTF-8");
    let mut names = NAMES.lock().expect("nothing panics with this lock");
    if let Some(known) = names.get(name) {
        return known;
    }
    let name: &str = name.to_owned().leak();
    names.insert(name);
    name
}

fn each_row<Row>(rows: &[u8], to_reply: impl Fn(Row) -> RecordedReply) -> Vec<RecordedReply>
where
    Row: FromBytes + KnownLayout + Immutable + Unaligned + Copy,
{
    parse_rows(rows).into_iter().map(to_reply).collect()
}

fn parse_rows<Row: FromBytes + KnownLayout + Immutable + Unaligned + Copy>(
    rows: &[u8],
) -> Vec<Row> {
    parse_items(rows).expect("the reply consists of whole rows").to_vec()
}
