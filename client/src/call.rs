//! The request and the reply of a call, in the format of the protocol.
//!
//! A call has either a single item or a batch of items of the same kind. Deliberately not here: the
//! meaning of answers, and the reaction to a lost reply.

use std::time::Duration;

use sluice_protocol::ban::{AddBanItem, BanReply, ListBansItem, UserIdItem};
use sluice_protocol::consumer_request::{
    AckItem, DeadLetterItem, FetchItem, MemberItem, NakItem, QueryStreamItem,
};
use sluice_protocol::consumer_response::{
    DeadLetterReply, DeliveryHeader, GroupReply, MemberReply,
};
use sluice_protocol::event::EventRecord;
use sluice_protocol::group::{GroupNameItem, JoinOrSeekItem, PutGroupItem};
use sluice_protocol::limits_request::RaiseLimitsItem;
use sluice_protocol::line::{
    BeaconValueItem, ClaimItem, JoinLineItem, LineReply, PutLineItem, SignedReply,
};
use sluice_protocol::request::{
    ListProductsItem, ProductIdItem, PutProductItem, RequestItem, ReservationIdItem, ReserveItem,
    StockChangeItem,
};
use sluice_protocol::response::{ProductReply, ReservationReply};
use sluice_protocol::sale::{
    PutSaleItem, SaleKeyItem, SaleName, SalePageItem, SaleProductItem, SaleReply,
};
use sluice_protocol::ticket::TicketReserveItem;
use sluice_protocol::tier::{PutTierItem, TierReply};
use sluice_protocol::{Answer, Status};

/// The items of a request, in the format of the protocol. Large items are boxed, so that the other
/// calls need less space in the queues.
#[derive(Clone, Debug)]
pub(crate) enum RequestBody {
    Empty,
    Reserve(ReserveItem),
    Id(ReservationIdItem),
    Product(ProductIdItem),
    PutProduct(PutProductItem),
    StockChange(StockChangeItem),
    ListProducts(ListProductsItem),
    ReserveBatch(Vec<ReserveItem>),
    IdBatch(Vec<ReservationIdItem>),
    PutGroup(Box<PutGroupItem>),
    Group(GroupNameItem),
    Join(JoinOrSeekItem),
    Member(MemberItem),
    Fetch(FetchItem),
    Acks(Vec<AckItem>),
    Naks(Vec<NakItem>),
    DeadLetter(DeadLetterItem),
    DeadLetters(Vec<DeadLetterItem>),
    Stream(QueryStreamItem),
    Limits(RaiseLimitsItem),
    TicketReserve(Box<TicketReserveItem>),
    TicketReserveBatch(Vec<TicketReserveItem>),
    PutSale(Box<PutSaleItem>),
    Sale(SaleName),
    SalePage(SalePageItem),
    SaleKey(Box<SaleKeyItem>),
    SaleProductBatch(Vec<SaleProductItem>),
    PutTier(PutTierItem),
    BanBatch(Vec<AddBanItem>),
    UserBatch(Vec<UserIdItem>),
    ListBans(ListBansItem),
    PutLine(Box<PutLineItem>),
    BeaconValue(Box<BeaconValueItem>),
    JoinLine(JoinLineItem),
    Claim(Box<ClaimItem>),
}

impl RequestBody {
    /// Returns how many items the call adds to a frame.
    pub(crate) fn item_count(&self) -> usize {
        match self {
            Self::Empty => 0,
            Self::ReserveBatch(items) => items.len(),
            Self::IdBatch(items) => items.len(),
            Self::Acks(items) => items.len(),
            Self::Naks(items) => items.len(),
            Self::DeadLetters(items) => items.len(),
            Self::TicketReserveBatch(items) => items.len(),
            Self::SaleProductBatch(items) => items.len(),
            Self::BanBatch(items) => items.len(),
            Self::UserBatch(items) => items.len(),
            Self::Reserve(_)
            | Self::Id(_)
            | Self::Product(_)
            | Self::PutProduct(_)
            | Self::StockChange(_)
            | Self::ListProducts(_)
            | Self::PutGroup(_)
            | Self::Group(_)
            | Self::Join(_)
            | Self::Member(_)
            | Self::Fetch(_)
            | Self::DeadLetter(_)
            | Self::Limits(_)
            | Self::TicketReserve(_)
            | Self::PutSale(_)
            | Self::Sale(_)
            | Self::SalePage(_)
            | Self::SaleKey(_)
            | Self::PutTier(_)
            | Self::ListBans(_)
            | Self::PutLine(_)
            | Self::BeaconValue(_)
            | Self::JoinLine(_)
            | Self::Claim(_)
            | Self::Stream(_) => 1,
        }
    }

    /// Returns whether the reply is a list, even if there is only one item.
    pub(crate) fn is_batch(&self) -> bool {
        matches!(
            self,
            Self::ReserveBatch(_)
                | Self::IdBatch(_)
                | Self::Acks(_)
                | Self::Naks(_)
                | Self::DeadLetters(_)
                | Self::TicketReserveBatch(_)
                | Self::SaleProductBatch(_)
                | Self::BanBatch(_)
                | Self::UserBatch(_)
        )
    }

    /// Returns how long the server may wait before it answers. This is the long-poll time of a
    /// fetch, and zero for all other requests.
    pub(crate) fn long_poll_wait(&self) -> Duration {
        match self {
            Self::Fetch(item) => Duration::from_millis(u64::from(item.wait_ms())),
            _ => Duration::ZERO,
        }
    }

    /// Appends the encoded items.
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Empty => {}
            Self::Reserve(item) => write(out, item),
            Self::Id(item) => write(out, item),
            Self::Product(item) => write(out, item),
            Self::PutProduct(item) => write(out, item),
            Self::StockChange(item) => write(out, item),
            Self::ListProducts(item) => write(out, item),
            Self::ReserveBatch(items) => items.iter().for_each(|item| write(out, item)),
            Self::IdBatch(items) => items.iter().for_each(|item| write(out, item)),
            Self::PutGroup(item) => write(out, &**item),
            Self::Group(item) => write(out, item),
            Self::Join(item) => write(out, item),
            Self::Member(item) => write(out, item),
            Self::Fetch(item) => write(out, item),
            Self::Acks(items) => items.iter().for_each(|item| write(out, item)),
            Self::Naks(items) => items.iter().for_each(|item| write(out, item)),
            Self::DeadLetter(item) => write(out, item),
            Self::DeadLetters(items) => items.iter().for_each(|item| write(out, item)),
            Self::Limits(item) => write(out, item),
            Self::Stream(item) => write(out, item),
            Self::TicketReserve(item) => write(out, &**item),
            Self::TicketReserveBatch(items) => items.iter().for_each(|item| write(out, item)),
            Self::PutSale(item) => write(out, &**item),
            Self::Sale(item) => write(out, item),
            Self::SalePage(item) => write(out, item),
            Self::SaleKey(item) => write(out, &**item),
            Self::SaleProductBatch(items) => items.iter().for_each(|item| write(out, item)),
            Self::PutTier(item) => write(out, item),
            Self::BanBatch(items) => items.iter().for_each(|item| write(out, item)),
            Self::UserBatch(items) => items.iter().for_each(|item| write(out, item)),
            Self::ListBans(item) => write(out, item),
            Self::PutLine(item) => write(out, &**item),
            Self::BeaconValue(item) => write(out, &**item),
            Self::JoinLine(item) => write(out, item),
            Self::Claim(item) => write(out, &**item),
        }
    }
}

fn write<T: RequestItem>(out: &mut Vec<u8>, item: &T) {
    out.extend_from_slice(item.as_bytes());
}

/// The reply to a call. The variant depends on the kind of the request, and on whether it was a
/// batch.
#[derive(Clone, Debug)]
pub(crate) enum CallReply {
    /// The reply to a ping: the time from writing the request to reading the reply.
    Pong(Duration),
    /// The answer to a single item.
    Answer(Answer),
    /// The answers to a batch, in the order of its items.
    Answers(Vec<Answer>),
    /// The reply to a query for a reservation.
    Reservation(ReservationReply),
    /// The reply to a query for a product.
    Product(ProductReply),
    /// A page of products.
    Products(Vec<ProductReply>),
    /// A list of consumer groups.
    Groups(Vec<GroupReply>),
    /// A list of the members of a group.
    Members(Vec<MemberReply>),
    /// A page of dead letters.
    DeadLetters(Vec<DeadLetterReply>),
    /// A page of sales.
    Sales(Vec<SaleReply>),
    /// The tiers of a product.
    Tiers(Vec<TierReply>),
    /// A page of bans.
    Bans(Vec<BanReply>),
    /// The reply to a query for a line.
    Line(Box<LineReply>),
    /// The reply to a join or a claim.
    Signed(Box<SignedReply>),
    /// The reply to a fetch.
    Delivery(Box<DeliveryHeader>, Vec<EventRecord>),
}

impl CallReply {
    /// Returns the answer that decides whether the call is retried. For a list, it is that of the
    /// first row. `None` for pings, batches and empty lists.
    pub(crate) fn answer(&self) -> Option<Answer> {
        match self {
            Self::Answer(answer) => Some(*answer),
            Self::Reservation(reply) => Some(reply.answer),
            Self::Product(reply) => Some(reply.answer),
            Self::Products(page) => page.first().map(|reply| reply.answer),
            Self::Groups(rows) => rows.first().map(|reply| reply.answer),
            Self::Members(rows) => rows.first().map(|reply| reply.answer),
            Self::DeadLetters(rows) => rows.first().map(|reply| reply.answer),
            Self::Sales(page) => page.first().map(|reply| reply.answer),
            Self::Tiers(rows) => rows.first().map(|reply| reply.answer),
            Self::Bans(page) => page.first().map(|reply| reply.answer),
            Self::Line(reply) => Some(reply.answer),
            Self::Signed(reply) => Some(reply.answer),
            Self::Delivery(header, _) => Some(header.answer),
            Self::Pong(_) | Self::Answers(_) => None,
        }
    }

    /// Returns whether the account may not send the request. All items of a frame get this answer.
    pub(crate) fn is_forbidden(&self) -> bool {
        let first = match self {
            Self::Answers(answers) => answers.first().copied(),
            _ => self.answer(),
        };
        first.is_some_and(|answer| answer.status() == Some(Status::Forbidden))
    }
}

/// Why there is no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallFailure {
    /// The call was not sent, and will not be sent.
    NotSent,
    /// The call was sent, but there is no reply. Its outcome is unknown.
    InDoubt,
    /// The call was not sent, because no server accepts this client. A retry would fail too.
    NoUsableServer,
    /// The call was not sent, because the runtime of the connection's task has ended.
    RuntimeStopped,
}
