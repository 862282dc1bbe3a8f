//! The requests in a frame. Their items are read in place, without copying them.
//!
//! Deliberately not here: the meaning of the requests.

use sluice_protocol::ban::{AddBanItem, ListBansItem, UserIdItem};
use sluice_protocol::consumer_request::{
    AckItem, DeadLetterItem, FetchItem, MemberItem, NakItem, QueryStreamItem,
};
use sluice_protocol::group::{GroupNameItem, JoinOrSeekItem, PutGroupItem};
use sluice_protocol::handshake::Hello;
use sluice_protocol::header::{FrameHeader, HEADER_LEN};
use sluice_protocol::limits_request::RaiseLimitsItem;
use sluice_protocol::line::{BeaconValueItem, ClaimItem, JoinLineItem, PutLineItem};
use sluice_protocol::request::{
    self, ListProductsItem, ProductIdItem, PutProductItem, RequestItem, ReservationIdItem,
    ReserveItem, StockChangeItem,
};
use sluice_protocol::sale::{PutSaleItem, SaleKeyItem, SaleName, SalePageItem, SaleProductItem};
use sluice_protocol::ticket::TicketReserveItem;
use sluice_protocol::tier::PutTierItem;
use sluice_protocol::{DecodeError, FaultCode, FrameKind, PROTOCOL_VERSION};

use super::SessionFault;
use crate::published::WriteLevel;

/// The items of one request frame. They borrow from the received bytes.
#[derive(Clone, Copy, Debug)]
pub enum RequestItems<'a> {
    /// Reserve units.
    Reserve(&'a [ReserveItem]),
    /// Confirm reservations.
    Confirm(&'a [ReservationIdItem]),
    /// Cancel reservations.
    Cancel(&'a [ReservationIdItem]),
    /// Return the outcome of reservations, and make unknown ids unusable.
    Resolve(&'a [ReservationIdItem]),
    /// Read reservations.
    QueryReservations(&'a [ReservationIdItem]),
    /// Read products.
    QueryProducts(&'a [ProductIdItem]),
    /// Create products, or change their terms.
    PutProducts(&'a [PutProductItem]),
    /// Add stock.
    Restock(&'a [StockChangeItem]),
    /// Remove free stock.
    WriteOff(&'a [StockChangeItem]),
    /// Declare that no stock will be added.
    Seal(&'a [ProductIdItem]),
    /// Retire products.
    Retire(&'a [ProductIdItem]),
    /// Raise the limits of the ledger.
    RaiseLimits(&'a [RaiseLimitsItem]),
    /// List products.
    ListProducts(&'a ListProductsItem),
    /// Create a consumer group, or change its settings.
    PutGroup(&'a PutGroupItem),
    /// Remove a consumer group.
    RemoveGroup(&'a GroupNameItem),
    /// Set the cursors of a consumer group.
    SeekGroup(&'a JoinOrSeekItem),
    /// List consumer groups.
    ListGroups(&'a GroupNameItem),
    /// List the members of a consumer group.
    ListMembers(&'a GroupNameItem),
    /// Join a consumer group.
    Join(&'a JoinOrSeekItem),
    /// Leave a consumer group.
    Leave(&'a MemberItem),
    /// Fetch events.
    Fetch(&'a FetchItem),
    /// Acknowledge events.
    Ack(&'a [AckItem]),
    /// Report failed deliveries.
    Nak(&'a [NakItem]),
    /// List dead letters.
    ListDeadLetters(&'a DeadLetterItem),
    /// Deliver dead letters again.
    RedriveDeadLetters(&'a [DeadLetterItem]),
    /// Remove dead letters.
    DropDeadLetters(&'a [DeadLetterItem]),
    /// Read the queue positions of events. This request does not concern dead letters. It only uses
    /// the same item layout.
    QueryQueuePositions(&'a [DeadLetterItem]),
    /// Read the first and last sequence of the stream, or find the sequence at a time.
    QueryStream(&'a QueryStreamItem),
    /// Reserve units with tickets.
    ReserveWithTicket(&'a [TicketReserveItem]),
    /// Create a sale, or change its settings.
    PutSale(&'a PutSaleItem),
    /// Open a sale now.
    OpenSale(&'a SaleName),
    /// Close a sale now.
    CloseSale(&'a SaleName),
    /// Remove a sale.
    RemoveSale(&'a SaleName),
    /// List sales.
    ListSales(&'a SalePageItem),
    /// Add products to sales.
    AddSaleProduct(&'a [SaleProductItem]),
    /// Remove products from sales.
    RemoveSaleProduct(&'a [SaleProductItem]),
    /// List the products of a sale.
    ListSaleProducts(&'a SalePageItem),
    /// Add a ticket key.
    AddSaleKey(&'a SaleKeyItem),
    /// Remove a ticket key.
    RemoveSaleKey(&'a SaleKeyItem),
    /// Replace the terms of tiers.
    PutTier(&'a [PutTierItem]),
    /// List the tiers of a product.
    ListTiers(&'a ProductIdItem),
    /// Ban users.
    AddBan(&'a [AddBanItem]),
    /// Remove bans.
    RemoveBan(&'a [UserIdItem]),
    /// List bans.
    ListBans(&'a ListBansItem),
    /// Create the line of a sale, or change its settings.
    PutLine(&'a PutLineItem),
    /// Remove the line of a sale.
    RemoveLine(&'a SaleName),
    /// Pass in the value of a beacon.
    PutBeaconValue(&'a BeaconValueItem),
    /// Read the line of a sale.
    QueryLine(&'a SaleName),
    /// Add users to lines.
    JoinLine(&'a [JoinLineItem]),
    /// Present places, to get tickets.
    ClaimTicket(&'a [ClaimItem]),
}

impl RequestItems<'_> {
    /// Number of items in the frame.
    pub fn len(&self) -> usize {
        match self {
            Self::Reserve(items) => items.len(),
            Self::Confirm(items)
            | Self::Cancel(items)
            | Self::Resolve(items)
            | Self::QueryReservations(items) => items.len(),
            Self::QueryProducts(items) | Self::Seal(items) | Self::Retire(items) => items.len(),
            Self::PutProducts(items) => items.len(),
            Self::Restock(items) | Self::WriteOff(items) => items.len(),
            Self::Ack(items) => items.len(),
            Self::Nak(items) => items.len(),
            Self::RedriveDeadLetters(items)
            | Self::DropDeadLetters(items)
            | Self::QueryQueuePositions(items) => items.len(),
            Self::ReserveWithTicket(items) => items.len(),
            Self::AddSaleProduct(items) | Self::RemoveSaleProduct(items) => items.len(),
            Self::PutTier(items) => items.len(),
            Self::AddBan(items) => items.len(),
            Self::RemoveBan(items) => items.len(),
            Self::JoinLine(items) => items.len(),
            Self::ClaimTicket(items) => items.len(),
            _ => 1,
        }
    }

    /// Whether this is a read that needs a ReadIndex. Each node of the cluster can answer it.
    pub fn needs_read_index(&self) -> bool {
        matches!(
            self,
            Self::QueryReservations(_)
                | Self::QueryProducts(_)
                | Self::ListProducts(_)
                | Self::ListGroups(_)
                | Self::ListMembers(_)
                | Self::ListDeadLetters(_)
                | Self::ListSales(_)
                | Self::ListSaleProducts(_)
                | Self::ListTiers(_)
                | Self::ListBans(_)
                | Self::QueryLine(_)
        )
    }

    /// The lowest write level at which this request is accepted. The level falls as the disk fills.
    /// Requests that sell are rejected first. Requests that end a reservation or help to free disk
    /// space are accepted for longer.
    pub fn write_level(&self) -> WriteLevel {
        match self {
            Self::Reserve(_)
            | Self::PutProducts(_)
            | Self::Restock(_)
            | Self::WriteOff(_)
            | Self::Seal(_)
            | Self::Retire(_)
            | Self::RaiseLimits(_)
            | Self::ReserveWithTicket(_)
            | Self::PutSale(_)
            | Self::OpenSale(_)
            | Self::RemoveSale(_)
            | Self::AddSaleProduct(_)
            | Self::RemoveSaleProduct(_)
            | Self::AddSaleKey(_)
            | Self::RemoveSaleKey(_)
            | Self::PutTier(_)
            | Self::AddBan(_)
            | Self::RemoveBan(_) => WriteLevel::AllRequests,
            Self::PutLine(_) | Self::RemoveLine(_) | Self::JoinLine(_) | Self::ClaimTicket(_) => {
                WriteLevel::AllRequests
            }
            Self::QueryLine(_) => WriteLevel::ReadOnly,
            Self::CloseSale(_) | Self::PutBeaconValue(_) => WriteLevel::ExistingReservations,
            Self::ListSales(_)
            | Self::ListSaleProducts(_)
            | Self::ListTiers(_)
            | Self::ListBans(_) => WriteLevel::ReadOnly,
            Self::Confirm(_) | Self::Cancel(_) | Self::Resolve(_) => {
                WriteLevel::ExistingReservations
            }
            Self::Join(_) | Self::Leave(_) | Self::Ack(_) | Self::Nak(_) => {
                WriteLevel::ExistingReservations
            }
            Self::PutGroup(_) | Self::RemoveGroup(_) | Self::SeekGroup(_) => {
                WriteLevel::GroupCommands
            }
            Self::RedriveDeadLetters(_) | Self::DropDeadLetters(_) => WriteLevel::GroupCommands,
            Self::QueryReservations(_) | Self::QueryProducts(_) | Self::ListProducts(_) => {
                WriteLevel::ReadOnly
            }
            Self::ListGroups(_) | Self::ListMembers(_) | Self::ListDeadLetters(_) => {
                WriteLevel::ReadOnly
            }
            Self::Fetch(_) | Self::QueryQueuePositions(_) | Self::QueryStream(_) => {
                WriteLevel::ReadOnly
            }
        }
    }

    /// Whether the request reads only the committed events of this node. Each node can answer it,
    /// even without a leader. This is true for `QueryStream`, and for a fetch without a consumer
    /// group (group id 0).
    pub fn reads_local_state(&self) -> bool {
        match self {
            Self::Fetch(item) => item.member.group_id() == 0,
            Self::QueryStream(_) => true,
            _ => false,
        }
    }

    /// The ids of the group and of the member that sent the request. `None` if the request is
    /// not a fetch, an ack or a nak.
    pub fn member(&self) -> Option<(u32, u64)> {
        let member = match self {
            Self::Fetch(item) => &item.member,
            Self::Ack(items) => &items.first()?.member,
            Self::Nak(items) => &items.first()?.member,
            _ => return None,
        };
        Some((member.group_id(), member.member_id()))
    }

    /// Whether there are no items. A decoded frame always has some.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// A decoded frame.
pub(super) enum ParsedFrame<'a> {
    Hello(String, &'a [u8]),
    Ping,
    Request(RequestItems<'a>),
}

pub(super) fn parse_frame<'a>(
    header: &FrameHeader,
    frame: &'a [u8],
) -> Result<ParsedFrame<'a>, SessionFault> {
    header.check_body(frame)?;
    let body = &frame[HEADER_LEN..];
    match header.kind {
        FrameKind::Hello => {
            let hello = Hello::decode(body)?;
            if !(hello.version_min..=hello.version_max).contains(&PROTOCOL_VERSION) {
                return Err(SessionFault::Closed(FaultCode::NoCommonVersion));
            }
            Ok(ParsedFrame::Hello(hello.name.to_owned(), hello.credentials))
        }
        FrameKind::Ping => Ok(ParsedFrame::Ping),
        kind => Ok(ParsedFrame::Request(parse_request(kind, body)?)),
    }
}

fn parse_request(kind: FrameKind, body: &[u8]) -> Result<RequestItems<'_>, DecodeError> {
    Ok(match kind {
        FrameKind::Reserve => RequestItems::Reserve(request::parse_items(body)?),
        FrameKind::Confirm => RequestItems::Confirm(request::parse_items(body)?),
        FrameKind::Cancel => RequestItems::Cancel(request::parse_items(body)?),
        FrameKind::Resolve => RequestItems::Resolve(request::parse_items(body)?),
        FrameKind::QueryReservation => RequestItems::QueryReservations(request::parse_items(body)?),
        FrameKind::QueryProduct => RequestItems::QueryProducts(request::parse_items(body)?),
        FrameKind::PutProduct => RequestItems::PutProducts(request::parse_items(body)?),
        FrameKind::Restock => RequestItems::Restock(request::parse_items(body)?),
        FrameKind::WriteOff => RequestItems::WriteOff(request::parse_items(body)?),
        FrameKind::Retire => RequestItems::Retire(request::parse_items(body)?),
        FrameKind::RaiseLimits => RequestItems::RaiseLimits(request::parse_items(body)?),
        FrameKind::Seal => RequestItems::Seal(request::parse_items(body)?),
        FrameKind::ListProducts => RequestItems::ListProducts(parse_single_item(body)?),
        FrameKind::PutGroup => RequestItems::PutGroup(parse_single_item(body)?),
        FrameKind::RemoveGroup => RequestItems::RemoveGroup(parse_single_item(body)?),
        FrameKind::SeekGroup => RequestItems::SeekGroup(parse_single_item(body)?),
        FrameKind::ListGroups => RequestItems::ListGroups(parse_single_item(body)?),
        FrameKind::ListMembers => RequestItems::ListMembers(parse_single_item(body)?),
        FrameKind::Join => RequestItems::Join(parse_single_item(body)?),
        FrameKind::Leave => RequestItems::Leave(parse_single_item(body)?),
        FrameKind::Fetch => RequestItems::Fetch(parse_single_item(body)?),
        FrameKind::Ack => RequestItems::Ack(request::parse_items(body)?),
        FrameKind::Nak => RequestItems::Nak(request::parse_items(body)?),
        FrameKind::ListDeadLetters => RequestItems::ListDeadLetters(parse_single_item(body)?),
        FrameKind::Redrive => RequestItems::RedriveDeadLetters(request::parse_items(body)?),
        FrameKind::DropDeadLetter => RequestItems::DropDeadLetters(request::parse_items(body)?),
        FrameKind::QueryQueuePosition => {
            RequestItems::QueryQueuePositions(request::parse_items(body)?)
        }
        FrameKind::QueryStream => RequestItems::QueryStream(parse_single_item(body)?),
        FrameKind::ReserveWithTicket => {
            RequestItems::ReserveWithTicket(request::parse_items(body)?)
        }
        FrameKind::PutSale => RequestItems::PutSale(parse_single_item(body)?),
        FrameKind::OpenSale => RequestItems::OpenSale(parse_single_item(body)?),
        FrameKind::CloseSale => RequestItems::CloseSale(parse_single_item(body)?),
        FrameKind::RemoveSale => RequestItems::RemoveSale(parse_single_item(body)?),
        FrameKind::ListSales => RequestItems::ListSales(parse_single_item(body)?),
        FrameKind::AddSaleProduct => RequestItems::AddSaleProduct(request::parse_items(body)?),
        FrameKind::RemoveSaleProduct => {
            RequestItems::RemoveSaleProduct(request::parse_items(body)?)
        }
        FrameKind::ListSaleProducts => RequestItems::ListSaleProducts(parse_single_item(body)?),
        FrameKind::AddSaleKey => RequestItems::AddSaleKey(parse_single_item(body)?),
        FrameKind::RemoveSaleKey => RequestItems::RemoveSaleKey(parse_single_item(body)?),
        FrameKind::PutTier => RequestItems::PutTier(request::parse_items(body)?),
        FrameKind::ListTiers => RequestItems::ListTiers(parse_single_item(body)?),
        FrameKind::AddBan => RequestItems::AddBan(request::parse_items(body)?),
        FrameKind::RemoveBan => RequestItems::RemoveBan(request::parse_items(body)?),
        FrameKind::ListBans => RequestItems::ListBans(parse_single_item(body)?),
        FrameKind::PutLine => RequestItems::PutLine(parse_single_item(body)?),
        FrameKind::RemoveLine => RequestItems::RemoveLine(parse_single_item(body)?),
        FrameKind::PutBeaconValue => RequestItems::PutBeaconValue(parse_single_item(body)?),
        FrameKind::QueryLine => RequestItems::QueryLine(parse_single_item(body)?),
        FrameKind::JoinLine => RequestItems::JoinLine(request::parse_items(body)?),
        FrameKind::ClaimTicket => RequestItems::ClaimTicket(request::parse_items(body)?),
        other => return Err(DecodeError::BadKind { got: other as u8 }),
    })
}

/// Returns the only item of a body.
fn parse_single_item<T: RequestItem>(body: &[u8]) -> Result<&T, DecodeError> {
    request::parse_items::<T>(body)
        .map(|items| items.first().expect("the number of items was checked before"))
}
