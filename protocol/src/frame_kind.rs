//! The kinds of frames, and the limits that depend only on the kind.
//!
//! [`FrameType`] covers all frames. [`FrameKind`] has only those that date from the first version
//! of the protocol. Both take their properties from the table in [`crate::operation`].

use crate::error::DecodeError;
use crate::handshake::{FAULT_BODY_MAX, HELLO_BODY_MAX, WELCOME_BODY_MAX};
use crate::limits::{ITEMS_MAX, REPLY_BODY_MAX, REQUEST_BODY_MAX};
use crate::operation::{Effect, Operation};
use crate::response::Answer;
use crate::retired::RetiredRequest;
use crate::text::{TEXTS_LEN_MAX, TextKinds};

/// The bit that distinguishes the kind of a reply from that of its request.
const REPLY_BIT: u8 = 0x80;

/// The kind of a frame in any version of the protocol.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum FrameType {
    /// The client's first frame on a connection.
    Hello,
    /// The server's first frame on a connection.
    Welcome,
    /// The reason why the server closes the connection. It is the server's last frame.
    Fault,
    /// A request.
    Request(Operation),
    /// The reply to a request.
    Reply(Operation),
    /// A request that Sluice no longer serves.
    Retired(RetiredRequest),
    /// The reply to such a request.
    RetiredReply(RetiredRequest),
}

impl FrameType {
    /// Converts a byte to its kind.
    ///
    /// # Errors
    /// [`DecodeError::BadKind`] if this `version` of the protocol has no kind with this number.
    #[inline]
    pub fn from_byte(byte: u8, version: u8) -> Result<Self, DecodeError> {
        let operation = Operation::from_byte(byte & !REPLY_BIT);
        match operation.filter(|operation| operation.declaration().since <= version) {
            Some(operation) if byte & REPLY_BIT == 0 => Ok(Self::Request(operation)),
            Some(operation) => Ok(Self::Reply(operation)),
            None => Self::without_operation(byte).ok_or(DecodeError::BadKind { got: byte }),
        }
    }

    #[cold]
    fn without_operation(byte: u8) -> Option<Self> {
        match RetiredRequest::from_byte(byte & !REPLY_BIT) {
            Some(request) if byte & REPLY_BIT == 0 => Some(Self::Retired(request)),
            Some(request) => Some(Self::RetiredReply(request)),
            None => {
                [Self::Hello, Self::Welcome, Self::Fault].into_iter().find(|it| it.byte() == byte)
            }
        }
    }

    /// The number in the header.
    #[inline]
    pub fn byte(self) -> u8 {
        match self {
            Self::Hello => FrameKind::Hello as u8,
            Self::Welcome => FrameKind::Welcome as u8,
            Self::Fault => FrameKind::Fault as u8,
            Self::Request(operation) => operation as u8,
            Self::Reply(operation) => operation as u8 | REPLY_BIT,
            Self::Retired(request) => request.number,
            Self::RetiredReply(request) => request.number | REPLY_BIT,
        }
    }

    /// Whether clients send frames of this kind.
    pub fn is_request(self) -> bool {
        matches!(self, Self::Hello | Self::Request(_) | Self::Retired(_))
    }

    /// The size of one item in bytes. `None` if the body is not a list of items.
    #[inline]
    pub fn item_len(self) -> Option<usize> {
        match self {
            Self::Hello | Self::Welcome | Self::Fault => None,
            Self::Request(operation) => Some(operation.declaration().item_len),
            Self::Reply(operation) => Some(operation.declaration().row_len),
            Self::Retired(request) => Some(request.item_len.into()),
            Self::RetiredReply(_) => Some(size_of::<Answer>()),
        }
        .filter(|len| *len > 0)
    }

    /// The largest body in bytes.
    #[inline]
    pub fn body_len_max(self) -> usize {
        match self {
            // The server must read a hello before it knows anything about the client. So this limit
            // is as low as possible.
            Self::Hello => HELLO_BODY_MAX,
            Self::Welcome => WELCOME_BODY_MAX,
            Self::Fault => FAULT_BODY_MAX,
            Self::Request(Operation::Ping) | Self::Reply(Operation::Ping) => 0,
            Self::Request(_) | Self::Retired(_) => REQUEST_BODY_MAX,
            Self::Reply(_) | Self::RetiredReply(_) => REPLY_BODY_MAX,
        }
    }

    /// The texts that can follow the items in this `version` of the protocol.
    #[inline]
    pub fn texts(self, version: u8) -> TextKinds {
        let newest = match self {
            Self::Request(operation) if version >= 2 => operation.declaration().item_texts,
            Self::Reply(operation) if version >= 2 => operation.declaration().row_texts,
            Self::Retired(_) => TextKinds::ALL,
            _ => TextKinds::NONE,
        };
        newest.in_version(version)
    }

    /// The largest body in bytes, with the texts that a reply has in this `version`.
    #[inline]
    pub fn body_len_max_in(self, version: u8) -> usize {
        let has_texts = !self.is_request() && self.texts(version) != TextKinds::NONE;
        self.body_len_max() + if has_texts { ITEMS_MAX * TEXTS_LEN_MAX } else { 0 }
    }

    /// The smallest and the largest number of items.
    #[inline]
    pub fn item_count_range(self) -> (usize, usize) {
        match self {
            Self::Hello | Self::Welcome | Self::Fault | Self::Request(Operation::Ping) => (0, 0),
            Self::Request(operation) => (1, operation.declaration().items_max),
            // This reply is declared with more rows than its request has items.
            Self::Reply(Operation::RemoveSaleProduct) => (1, ITEMS_MAX),
            Self::Retired(_) | Self::RetiredReply(_) => (1, ITEMS_MAX),
            Self::Reply(operation) => operation.declaration().row_count_range(),
        }
    }
}

#[doc(hidden)]
impl From<FrameKind> for FrameType {
    fn from(kind: FrameKind) -> Self {
        Self::from_byte(kind as u8, 1).expect("the table has each request of version 1")
    }
}

macro_rules! frame_kinds {
    ($($request:ident, $reply:ident = $number:literal;)*) => {
        /// The kind of a frame that dates from version 1 of the protocol. A reply has the kind of
        /// its request, with the highest bit set.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        #[repr(u8)]
        pub enum FrameKind {
            $(#[doc = concat!("A request. Its reply is [`Self::", stringify!($reply), "`].")]
            $request = $number,)*
            $(#[doc = concat!("The reply to [`Self::", stringify!($request), "`].")]
            $reply = $number | REPLY_BIT,)*
            /// The reason why the server closes the connection. It is the server's last frame.
            Fault = 0xFF,
        }

        impl FrameKind {
            /// All kinds, requests first.
            pub const ALL: [Self; 97] = [$(Self::$request,)* $(Self::$reply,)* Self::Fault];
        }
    };
}

frame_kinds! {
    Hello, Welcome = 0x01;
    Ping, Pong = 0x02;
    Confirm, ConfirmReply = 0x11;
    Cancel, CancelReply = 0x12;
    GiveUpAttempt, GiveUpAttemptReply = 0x13;
    QueryReservation, QueryReservationReply = 0x14;
    QueryProduct, QueryProductReply = 0x15;
    PutProduct, PutProductReply = 0x20;
    Restock, RestockReply = 0x21;
    WriteOff, WriteOffReply = 0x22;
    Seal, SealReply = 0x23;
    ListProducts, ListProductsReply = 0x24;
    Retire, RetireReply = 0x25;
    RaiseLimits, RaiseLimitsReply = 0x26;
    PutGroup, PutGroupReply = 0x30;
    RemoveGroup, RemoveGroupReply = 0x31;
    ListGroups, ListGroupsReply = 0x32;
    ListMembers, ListMembersReply = 0x33;
    SeekGroup, SeekGroupReply = 0x34;
    QueryStream, QueryStreamReply = 0x35;
    Join, JoinReply = 0x36;
    Leave, LeaveReply = 0x37;
    Fetch, FetchReply = 0x38;
    Ack, AckReply = 0x39;
    Nak, NakReply = 0x3A;
    ListDeadLetters, ListDeadLettersReply = 0x3B;
    Redrive, RedriveReply = 0x3C;
    DropDeadLetter, DropDeadLetterReply = 0x3D;
    QueryQueuePosition, QueryQueuePositionReply = 0x3E;
    PutSale, PutSaleReply = 0x40;
    OpenSale, OpenSaleReply = 0x41;
    CloseSale, CloseSaleReply = 0x42;
    RemoveSale, RemoveSaleReply = 0x43;
    ListSales, ListSalesReply = 0x44;
    RemoveSaleProduct, RemoveSaleProductReply = 0x46;
    ListSaleProducts, ListSaleProductsReply = 0x47;
    AddSaleKey, AddSaleKeyReply = 0x48;
    RemoveSaleKey, RemoveSaleKeyReply = 0x49;
    ListTiers, ListTiersReply = 0x4B;
    AddBan, AddBanReply = 0x4C;
    RemoveBan, RemoveBanReply = 0x4D;
    ListBans, ListBansReply = 0x4E;
    PutLine, PutLineReply = 0x50;
    RemoveLine, RemoveLineReply = 0x51;
    PutBeaconValue, PutBeaconValueReply = 0x52;
    QueryLine, QueryLineReply = 0x53;
    JoinLine, JoinLineReply = 0x54;
    ClaimTicket, ClaimTicketReply = 0x55;
}

impl FrameKind {
    /// The kinds of requests that clients send after the hello, in ascending order.
    pub const REQUESTS_AFTER_HELLO: [Self; 47] =
        *Self::ALL.split_at(1).1.first_chunk().expect("the requests follow the hello");

    /// The kinds of requests whose body consists of items, in ascending order.
    pub const ITEM_REQUESTS: [Self; 46] =
        *Self::ALL.split_at(2).1.first_chunk().expect("they follow the ping");

    /// Converts a byte to its kind.
    ///
    /// # Errors
    /// [`DecodeError::BadKind`] if no kind has this number.
    pub fn from_byte(byte: u8) -> Result<Self, DecodeError> {
        let found = Self::ALL.binary_search_by_key(&byte, |kind| *kind as u8);
        found.map(|index| Self::ALL[index]).map_err(|_| DecodeError::BadKind { got: byte })
    }

    /// Whether clients send frames of this kind.
    pub fn is_request(self) -> bool {
        (self as u8) & REPLY_BIT == 0
    }

    /// The kind of the reply to a request. The kind of a reply is returned unchanged.
    pub fn reply_kind(self) -> Self {
        Self::from_byte(self as u8 | REPLY_BIT).expect("every request kind has a reply kind")
    }

    /// Whether requests of this kind change nothing, and any node of the cluster can answer them
    /// after a ReadIndex. So a client can send them again to another node if the answer is lost.
    /// Reads of the event stream, such as [`FrameKind::QueryStream`], are not included, because
    /// they need no ReadIndex.
    pub fn is_read_only(self) -> bool {
        Operation::from_byte(self as u8).is_some_and(|it| it.declaration().effect == Effect::Read)
    }

    /// The size of one item in bytes. `None` if the body is not a list of items.
    pub fn item_len(self) -> Option<usize> {
        FrameType::from(self).item_len()
    }

    /// The largest body of a frame of this kind, in bytes.
    pub fn body_len_max(self) -> usize {
        FrameType::from(self).body_len_max()
    }

    /// The smallest and largest number of items in a frame of this kind.
    pub fn item_count_range(self) -> (usize, usize) {
        FrameType::from(self).item_count_range()
    }
}
