//! The kinds of frames, and the properties that depend only on the kind: the kind of the reply, the
//! size of items, and their allowed number.
//!
//! Deliberately not here: the meaning of the items.

use crate::ban::{AddBanItem, BanReply, ListBansItem, UserIdItem};
use crate::consumer_request::{
    AckItem, DeadLetterItem, FetchItem, MemberItem, NakItem, QueryStreamItem,
};
use crate::consumer_response::{DELIVERY_ROW_LEN, DeadLetterReply, GroupReply, MemberReply};
use crate::error::DecodeError;
use crate::group::{GroupNameItem, JoinOrSeekItem, PutGroupItem};
use crate::handshake::{FAULT_BODY_MAX, HELLO_BODY_MAX, WELCOME_BODY_MAX};
use crate::limits::{
    DEAD_LETTERS_PAGE_MAX, GROUP_MEMBERS_MAX, GROUPS_MAX, ITEMS_MAX, LINE_ITEMS_MAX,
    PRODUCT_TIERS_MAX, REPLY_BODY_MAX, REQUEST_BODY_MAX, SALE_PRODUCTS_PER_FRAME_MAX,
    SALES_PAGE_MAX,
};
use crate::limits_request::RaiseLimitsItem;
use crate::line::{BeaconValueItem, ClaimItem, JoinLineItem, LineReply, PutLineItem, SignedReply};
use crate::request::{
    ListProductsItem, ProductIdItem, PutProductItem, ReservationIdItem, ReserveItem,
    StockChangeItem,
};
use crate::response::{Answer, PRODUCT_REPLY_LEN, RESERVATION_REPLY_LEN};
use crate::sale::{PutSaleItem, SaleKeyItem, SaleName, SalePageItem, SaleProductItem, SaleReply};
use crate::ticket::TicketReserveItem;
use crate::tier::{PutTierItem, TierReply};

/// The bit that distinguishes the kind of a reply from that of its request.
const REPLY_BIT: u8 = 0x80;

/// Defines [`FrameKind`] with the list of all its values.
macro_rules! frame_kinds {
    ($($(#[$doc:meta])* $kind:ident = $number:literal,)*) => {
        /// The kind of a frame. A reply has the kind of its request, with the highest bit set.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        #[repr(u8)]
        pub enum FrameKind {
            $($(#[$doc])* $kind = $number,)*
        }

        impl FrameKind {
            /// All kinds, requests first.
            pub const ALL: [Self; [$($number),*].len()] = [$(Self::$kind,)*];

            /// Converts a byte to its kind.
            ///
            /// # Errors
            /// [`DecodeError::BadKind`] if no kind has this number.
            pub fn from_byte(byte: u8) -> Result<Self, DecodeError> {
                match byte {
                    $($number => Ok(Self::$kind),)*
                    _ => Err(DecodeError::BadKind { got: byte }),
                }
            }
        }
    };
}

frame_kinds! {
    /// The client's first frame on a connection.
    Hello = 0x01,
    /// Checks the connection. The reply is a pong.
    Ping = 0x02,
    /// Reserves units.
    Reserve = 0x10,
    /// Confirms a held reservation.
    Confirm = 0x11,
    /// Cancels a reservation. If no reservation has this id, the id becomes a tombstone.
    Cancel = 0x12,
    /// Returns the outcome of an id. If it has none, the id becomes a tombstone.
    Resolve = 0x13,
    /// Reads a reservation.
    QueryReservation = 0x14,
    /// Reads a product.
    QueryProduct = 0x15,
    /// Reserves units with a ticket.
    ReserveWithTicket = 0x16,
    /// Creates a product or changes its terms.
    PutProduct = 0x20,
    /// Adds stock.
    Restock = 0x21,
    /// Removes free units from the stock.
    WriteOff = 0x22,
    /// Seals a product: its stock can never grow again.
    Seal = 0x23,
    /// Reads a page of products, sorted by id.
    ListProducts = 0x24,
    /// Retires a product: closes it permanently, and frees its records.
    Retire = 0x25,
    /// Raises the limits of the ledger, and returns them.
    RaiseLimits = 0x26,
    /// Creates a consumer group or changes its settings.
    PutGroup = 0x30,
    /// Removes a consumer group with its cursors and its dead letters.
    RemoveGroup = 0x31,
    /// Reads one consumer group or all of them.
    ListGroups = 0x32,
    /// Reads the members of a consumer group.
    ListMembers = 0x33,
    /// Moves the cursors of a consumer group.
    SeekGroup = 0x34,
    /// Reads the first and last sequence of the event stream, and finds the first event at or after
    /// a time.
    QueryStream = 0x35,
    /// Joins a consumer group.
    Join = 0x36,
    /// Leaves a consumer group.
    Leave = 0x37,
    /// Fetches events.
    Fetch = 0x38,
    /// Acknowledges events.
    Ack = 0x39,
    /// Reports a failed delivery.
    Nak = 0x3A,
    /// Reads a page of dead letters.
    ListDeadLetters = 0x3B,
    /// Delivers a dead letter again.
    Redrive = 0x3C,
    /// Deletes a dead letter.
    DropDeadLetter = 0x3D,
    /// Returns how many events a consumer group receives before a given one.
    QueryQueuePosition = 0x3E,
    /// Creates a sale or changes its settings.
    PutSale = 0x40,
    /// Opens a sale now.
    OpenSale = 0x41,
    /// Closes a sale now.
    CloseSale = 0x42,
    /// Removes a sale with its keys.
    RemoveSale = 0x43,
    /// Reads a page of sales, sorted by name.
    ListSales = 0x44,
    /// Adds a product to a sale.
    AddSaleProduct = 0x45,
    /// Removes a product from a sale.
    RemoveSaleProduct = 0x46,
    /// Reads a page of the products of a sale, sorted by id.
    ListSaleProducts = 0x47,
    /// Adds a ticket key to a sale.
    AddSaleKey = 0x48,
    /// Removes a ticket key from a sale.
    RemoveSaleKey = 0x49,
    /// Replaces the terms of one tier of a product.
    PutTier = 0x4A,
    /// Reads the tiers of a product.
    ListTiers = 0x4B,
    /// Bans a user.
    AddBan = 0x4C,
    /// Removes the ban of a user.
    RemoveBan = 0x4D,
    /// Reads a page of bans, sorted by user.
    ListBans = 0x4E,
    /// Gives a sale a line, or changes the settings of its line.
    PutLine = 0x50,
    /// Removes the line of a sale.
    RemoveLine = 0x51,
    /// Passes the value of the announced beacon to a line.
    PutBeaconValue = 0x52,
    /// Reads the public state of a line.
    QueryLine = 0x53,
    /// Adds a user to a line, and returns a place.
    JoinLine = 0x54,
    /// Presents a place, and returns a ticket if it is the user's turn.
    ClaimTicket = 0x55,
    /// The server's first frame on a connection.
    Welcome = 0x81,
    /// The reply to a ping.
    Pong = 0x82,
    /// The reply to [`FrameKind::Reserve`].
    ReserveReply = 0x90,
    /// The reply to [`FrameKind::Confirm`].
    ConfirmReply = 0x91,
    /// The reply to [`FrameKind::Cancel`].
    CancelReply = 0x92,
    /// The reply to [`FrameKind::Resolve`].
    ResolveReply = 0x93,
    /// The reply to [`FrameKind::QueryReservation`].
    QueryReservationReply = 0x94,
    /// The reply to [`FrameKind::QueryProduct`].
    QueryProductReply = 0x95,
    /// The reply to [`FrameKind::ReserveWithTicket`].
    ReserveWithTicketReply = 0x96,
    /// The reply to [`FrameKind::PutProduct`].
    PutProductReply = 0xA0,
    /// The reply to [`FrameKind::Restock`].
    RestockReply = 0xA1,
    /// The reply to [`FrameKind::WriteOff`].
    WriteOffReply = 0xA2,
    /// The reply to [`FrameKind::Seal`].
    SealReply = 0xA3,
    /// The reply to [`FrameKind::ListProducts`].
    ListProductsReply = 0xA4,
    /// The reply to [`FrameKind::Retire`].
    RetireReply = 0xA5,
    /// The reply to [`FrameKind::RaiseLimits`].
    RaiseLimitsReply = 0xA6,
    /// The reply to [`FrameKind::PutGroup`].
    PutGroupReply = 0xB0,
    /// The reply to [`FrameKind::RemoveGroup`].
    RemoveGroupReply = 0xB1,
    /// The reply to [`FrameKind::ListGroups`].
    ListGroupsReply = 0xB2,
    /// The reply to [`FrameKind::ListMembers`].
    ListMembersReply = 0xB3,
    /// The reply to [`FrameKind::SeekGroup`].
    SeekGroupReply = 0xB4,
    /// The reply to [`FrameKind::QueryStream`].
    QueryStreamReply = 0xB5,
    /// The reply to [`FrameKind::Join`].
    JoinReply = 0xB6,
    /// The reply to [`FrameKind::Leave`].
    LeaveReply = 0xB7,
    /// The reply to [`FrameKind::Fetch`].
    FetchReply = 0xB8,
    /// The reply to [`FrameKind::Ack`].
    AckReply = 0xB9,
    /// The reply to [`FrameKind::Nak`].
    NakReply = 0xBA,
    /// The reply to [`FrameKind::ListDeadLetters`].
    ListDeadLettersReply = 0xBB,
    /// The reply to [`FrameKind::Redrive`].
    RedriveReply = 0xBC,
    /// The reply to [`FrameKind::DropDeadLetter`].
    DropDeadLetterReply = 0xBD,
    /// The reply to [`FrameKind::QueryQueuePosition`].
    QueryQueuePositionReply = 0xBE,
    /// The reply to [`FrameKind::PutSale`].
    PutSaleReply = 0xC0,
    /// The reply to [`FrameKind::OpenSale`].
    OpenSaleReply = 0xC1,
    /// The reply to [`FrameKind::CloseSale`].
    CloseSaleReply = 0xC2,
    /// The reply to [`FrameKind::RemoveSale`].
    RemoveSaleReply = 0xC3,
    /// The reply to [`FrameKind::ListSales`].
    ListSalesReply = 0xC4,
    /// The reply to [`FrameKind::AddSaleProduct`].
    AddSaleProductReply = 0xC5,
    /// The reply to [`FrameKind::RemoveSaleProduct`].
    RemoveSaleProductReply = 0xC6,
    /// The reply to [`FrameKind::ListSaleProducts`].
    ListSaleProductsReply = 0xC7,
    /// The reply to [`FrameKind::AddSaleKey`].
    AddSaleKeyReply = 0xC8,
    /// The reply to [`FrameKind::RemoveSaleKey`].
    RemoveSaleKeyReply = 0xC9,
    /// The reply to [`FrameKind::PutTier`].
    PutTierReply = 0xCA,
    /// The reply to [`FrameKind::ListTiers`].
    ListTiersReply = 0xCB,
    /// The reply to [`FrameKind::AddBan`].
    AddBanReply = 0xCC,
    /// The reply to [`FrameKind::RemoveBan`].
    RemoveBanReply = 0xCD,
    /// The reply to [`FrameKind::ListBans`].
    ListBansReply = 0xCE,
    /// The reply to [`FrameKind::PutLine`].
    PutLineReply = 0xD0,
    /// The reply to [`FrameKind::RemoveLine`].
    RemoveLineReply = 0xD1,
    /// The reply to [`FrameKind::PutBeaconValue`].
    PutBeaconValueReply = 0xD2,
    /// The reply to [`FrameKind::QueryLine`].
    QueryLineReply = 0xD3,
    /// The reply to [`FrameKind::JoinLine`].
    JoinLineReply = 0xD4,
    /// The reply to [`FrameKind::ClaimTicket`].
    ClaimTicketReply = 0xD5,
    /// The reason why the server closes the connection. It is the server's last frame.
    Fault = 0xFF,
}

impl FrameKind {
    /// The kinds of requests that clients send after the hello, in ascending order.
    pub const REQUESTS_AFTER_HELLO: [Self; 51] = Self::kinds_from(Self::Ping);

    /// The kinds of requests whose body consists of items, in ascending order.
    pub const ITEM_REQUESTS: [Self; 50] = Self::kinds_from(Self::Reserve);

    /// Returns `LEN` kinds, starting with `first`, in ascending order.
    const fn kinds_from<const LEN: usize>(first: Self) -> [Self; LEN] {
        let mut start = 0;
        while Self::ALL[start] as u8 != first as u8 {
            start += 1;
        }
        let mut kinds = [first; LEN];
        let mut at = 0;
        while at < LEN {
            kinds[at] = Self::ALL[start + at];
            at += 1;
        }
        kinds
    }

    /// Whether clients send frames of this kind.
    pub fn is_request(self) -> bool {
        (self as u8) & REPLY_BIT == 0
    }

    /// The kind of the reply to a request. The kind of a reply is returned unchanged.
    pub fn reply_kind(self) -> Self {
        let byte = self as u8 | REPLY_BIT;
        Self::from_byte(byte).expect("every request kind has a reply kind")
    }

    /// Whether requests of this kind change nothing, and any node of the cluster can answer them
    /// after a ReadIndex. So a client can send them again to another node if the answer is lost.
    /// Reads of the event stream, such as [`FrameKind::QueryStream`], are not included, because
    /// they need no ReadIndex.
    pub fn is_read_only(self) -> bool {
        matches!(
            self,
            Self::QueryReservation
                | Self::QueryProduct
                | Self::ListProducts
                | Self::ListGroups
                | Self::ListMembers
                | Self::ListDeadLetters
                | Self::ListSales
                | Self::ListSaleProducts
                | Self::ListTiers
                | Self::ListBans
                | Self::QueryLine
        )
    }

    /// The size of one item in bytes. `None` if the body is not a list of items.
    pub fn item_len(self) -> Option<usize> {
        match self {
            Self::Hello | Self::Ping | Self::Welcome | Self::Pong | Self::Fault => None,
            Self::Reserve => Some(size_of::<ReserveItem>()),
            Self::Confirm | Self::Cancel | Self::Resolve | Self::QueryReservation => {
                Some(size_of::<ReservationIdItem>())
            }
            Self::RaiseLimits => Some(size_of::<RaiseLimitsItem>()),
            Self::QueryProduct | Self::Seal | Self::Retire | Self::ListTiers => {
                Some(size_of::<ProductIdItem>())
            }
            Self::PutProduct => Some(size_of::<PutProductItem>()),
            Self::Restock | Self::WriteOff => Some(size_of::<StockChangeItem>()),
            Self::ListProducts => Some(size_of::<ListProductsItem>()),
            Self::PutGroup => Some(size_of::<PutGroupItem>()),
            Self::RemoveGroup | Self::ListGroups | Self::ListMembers => {
                Some(size_of::<GroupNameItem>())
            }
            Self::SeekGroup | Self::Join => Some(size_of::<JoinOrSeekItem>()),
            Self::QueryStream => Some(size_of::<QueryStreamItem>()),
            Self::Leave => Some(size_of::<MemberItem>()),
            Self::Fetch => Some(size_of::<FetchItem>()),
            Self::Ack => Some(size_of::<AckItem>()),
            Self::Nak => Some(size_of::<NakItem>()),
            Self::ListDeadLetters
            | Self::Redrive
            | Self::DropDeadLetter
            | Self::QueryQueuePosition => Some(size_of::<DeadLetterItem>()),
            Self::ReserveWithTicket => Some(size_of::<TicketReserveItem>()),
            Self::PutSale => Some(size_of::<PutSaleItem>()),
            Self::OpenSale | Self::CloseSale | Self::RemoveSale => Some(size_of::<SaleName>()),
            Self::ListSales | Self::ListSaleProducts => Some(size_of::<SalePageItem>()),
            Self::AddSaleProduct | Self::RemoveSaleProduct => Some(size_of::<SaleProductItem>()),
            Self::AddSaleKey | Self::RemoveSaleKey => Some(size_of::<SaleKeyItem>()),
            Self::PutTier => Some(size_of::<PutTierItem>()),
            Self::AddBan => Some(size_of::<AddBanItem>()),
            Self::RemoveBan => Some(size_of::<UserIdItem>()),
            Self::ListBans => Some(size_of::<ListBansItem>()),
            Self::PutLine => Some(size_of::<PutLineItem>()),
            Self::RemoveLine | Self::QueryLine => Some(size_of::<SaleName>()),
            Self::PutBeaconValue => Some(size_of::<BeaconValueItem>()),
            Self::JoinLine => Some(size_of::<JoinLineItem>()),
            Self::ClaimTicket => Some(size_of::<ClaimItem>()),
            Self::QueryLineReply => Some(size_of::<LineReply>()),
            Self::JoinLineReply | Self::ClaimTicketReply => Some(size_of::<SignedReply>()),
            Self::ListSalesReply => Some(size_of::<SaleReply>()),
            Self::ListTiersReply => Some(size_of::<TierReply>()),
            Self::ListBansReply => Some(size_of::<BanReply>()),
            Self::ListGroupsReply => Some(size_of::<GroupReply>()),
            Self::ListMembersReply => Some(size_of::<MemberReply>()),
            Self::FetchReply => Some(DELIVERY_ROW_LEN),
            Self::ListDeadLettersReply => Some(size_of::<DeadLetterReply>()),
            Self::QueryReservationReply => Some(RESERVATION_REPLY_LEN),
            Self::QueryProductReply | Self::ListProductsReply | Self::ListSaleProductsReply => {
                Some(PRODUCT_REPLY_LEN)
            }
            reply => {
                assert!(!reply.is_request(), "{reply:?} has no item type");
                Some(size_of::<Answer>())
            }
        }
    }

    /// The largest body of a frame of this kind, in bytes.
    pub fn body_len_max(self) -> usize {
        match self {
            Self::Ping | Self::Pong => 0,
            // The server must read a hello before it knows anything about the client. So this limit
            // is as low as possible.
            Self::Hello => HELLO_BODY_MAX,
            Self::Welcome => WELCOME_BODY_MAX,
            Self::Fault => FAULT_BODY_MAX,
            _ if self.is_request() => REQUEST_BODY_MAX,
            _ => REPLY_BODY_MAX,
        }
    }

    /// The smallest and largest number of items in a frame of this kind.
    pub fn item_count_range(self) -> (usize, usize) {
        match self {
            Self::Hello | Self::Ping | Self::Welcome | Self::Pong | Self::Fault => (0, 0),
            Self::ListProducts
            | Self::PutGroup
            | Self::RemoveGroup
            | Self::ListGroups
            | Self::ListMembers
            | Self::SeekGroup
            | Self::QueryStream
            | Self::Join
            | Self::Leave
            | Self::Fetch
            | Self::ListDeadLetters
            | Self::PutGroupReply
            | Self::RemoveGroupReply
            | Self::SeekGroupReply
            | Self::QueryStreamReply
            | Self::JoinReply
            | Self::LeaveReply
            | Self::RaiseLimits
            | Self::RaiseLimitsReply
            | Self::PutSale
            | Self::PutSaleReply
            | Self::OpenSale
            | Self::OpenSaleReply
            | Self::CloseSale
            | Self::CloseSaleReply
            | Self::RemoveSale
            | Self::RemoveSaleReply
            | Self::AddSaleKey
            | Self::AddSaleKeyReply
            | Self::RemoveSaleKey
            | Self::RemoveSaleKeyReply
            | Self::ListSales
            | Self::ListSaleProducts
            | Self::ListTiers
            | Self::ListBans => (1, 1),
            Self::PutLine | Self::RemoveLine | Self::PutBeaconValue | Self::QueryLine => (1, 1),
            Self::PutLineReply | Self::RemoveLineReply => (1, 1),
            Self::PutBeaconValueReply | Self::QueryLineReply => (1, 1),
            Self::JoinLine | Self::JoinLineReply => (1, LINE_ITEMS_MAX),
            Self::ClaimTicket | Self::ClaimTicketReply => (1, LINE_ITEMS_MAX),
            Self::ReserveWithTicket => (1, REQUEST_BODY_MAX / size_of::<TicketReserveItem>()),
            Self::AddSaleProduct | Self::RemoveSaleProduct => (1, SALE_PRODUCTS_PER_FRAME_MAX),
            Self::ListSalesReply => (0, SALES_PAGE_MAX),
            Self::ListTiersReply => (0, PRODUCT_TIERS_MAX),
            Self::Nak => (1, REQUEST_BODY_MAX / size_of::<NakItem>()),
            Self::ListProductsReply | Self::ListSaleProductsReply | Self::ListBansReply => {
                (0, ITEMS_MAX)
            }
            Self::ListGroupsReply => (0, GROUPS_MAX),
            Self::ListMembersReply => (0, GROUP_MEMBERS_MAX),
            Self::ListDeadLettersReply => (0, DEAD_LETTERS_PAGE_MAX),
            _ => (1, ITEMS_MAX),
        }
    }
}

// The longest bodies fit into their limits.
const _: () = assert!(ITEMS_MAX * PRODUCT_REPLY_LEN == REPLY_BODY_MAX);
const _: () = assert!(ITEMS_MAX * DELIVERY_ROW_LEN <= REPLY_BODY_MAX);
const _: () = assert!(GROUPS_MAX * size_of::<GroupReply>() <= REPLY_BODY_MAX);
const _: () = assert!(GROUP_MEMBERS_MAX * size_of::<MemberReply>() <= REPLY_BODY_MAX);
const _: () = assert!(DEAD_LETTERS_PAGE_MAX * size_of::<DeadLetterReply>() <= REPLY_BODY_MAX);
const _: () = assert!(ITEMS_MAX * size_of::<ReserveItem>() <= REQUEST_BODY_MAX);
const _: () = assert!(ITEMS_MAX * size_of::<PutProductItem>() <= REQUEST_BODY_MAX);
const _: () = assert!(SALES_PAGE_MAX * size_of::<SaleReply>() <= REPLY_BODY_MAX);
const _: () = assert!(ITEMS_MAX * size_of::<BanReply>() <= REPLY_BODY_MAX);
const _: () = assert!(LINE_ITEMS_MAX * size_of::<ClaimItem>() <= REQUEST_BODY_MAX);
const _: () = assert!(LINE_ITEMS_MAX * size_of::<SignedReply>() <= REPLY_BODY_MAX);
