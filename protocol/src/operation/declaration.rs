//! The columns of the table of requests, and the macro that turns the table into types.
//!
//! ```text
//! Name = number: items, most items => row of the reply, rows; [roles], effect;
//! …, effect, texts of an item => texts of a row;
//! ```

use std::fmt;

use strum::IntoStaticStr;
use zerocopy::IntoBytes;

use crate::error::DecodeError;
use crate::limits::{ITEMS_MAX, REQUEST_BODY_MAX};
use crate::request::{RequestItem, parse_items};
use crate::text::TextKinds;
use crate::wire_type::{WireForm, WireType};

/// One row of the table of requests.
#[derive(Clone, Copy, Debug)]
pub struct Declaration {
    /// What the request does, for people.
    pub help: &'static str,
    /// The layout of its items.
    pub item_form: WireForm,
    /// The size of one item in bytes. 0 if the request has no items.
    pub item_len: usize,
    /// The most items in a frame. They also fit into its body.
    pub items_max: usize,
    /// The layout of the rows in its reply.
    pub row_form: WireForm,
    /// The size of one row in bytes.
    pub row_len: usize,
    /// The number of rows.
    pub reply: ReplyLength,
    /// An account needs one of these roles, or [`Role::Operate`]. An empty list allows everyone.
    pub roles: &'static [Role],
    /// What the request reads or writes.
    pub effect: Effect,
    /// The texts that an item may have.
    pub item_texts: TextKinds,
    /// The texts that a row of its reply can have.
    pub row_texts: TextKinds,
}

impl Declaration {
    /// The smallest and the largest number of rows in the reply.
    pub const fn row_count_range(&self) -> (usize, usize) {
        match self.reply {
            ReplyLength::Each if self.item_len == 0 => (0, 0),
            ReplyLength::Each => (1, self.items_max),
            ReplyLength::Page(rows_max) => (0, rows_max),
            ReplyLength::Delivery => (1, ITEMS_MAX),
        }
    }

    /// The lowest level at which a node accepts the request.
    pub fn write_level(&self) -> WriteLevel {
        match self.effect {
            Effect::Write(level) => level,
            Effect::Read | Effect::ReadStream => WriteLevel::ReadOnly,
        }
    }

    /// Whether the request is a change that a buyer causes.
    pub fn is_from_buyer(&self) -> bool {
        matches!((self.effect, self.roles), (Effect::Write(_), [Role::Buy | Role::Issue, ..]))
    }

    /// Whether the audit log records the request: it is a return, a change of stock, a change by
    /// staff, or one that changes what a consumer group receives.
    pub fn is_audited(&self) -> bool {
        use Role::{Merchandise, Operate, Returns, Stock, Support};
        matches!(
            (self.effect, self.roles),
            (Effect::Write(WriteLevel::GroupCommands), _)
                | (Effect::Write(_), [Operate | Returns | Stock | Merchandise | Support, ..])
        )
    }
}

/// The number of rows in a reply. Each row starts with an answer, except the events of a delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplyLength {
    /// One row for each item.
    Each,
    /// Up to this many rows, for a request with one item.
    Page(usize),
    /// One row, and then events of the same size.
    Delivery,
}

/// What a request reads or writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// It reads the ledger. Each node can answer it after a ReadIndex.
    Read,
    /// It uses at most committed events, keys or the deliveries of pools, and needs no ReadIndex.
    ReadStream,
    /// It can write to the log, while the disk allows this level.
    Write(WriteLevel),
}

/// Which requests may be written to the log, given the free disk space. Each level includes the
/// levels before it. So requests that sell are rejected first, and those that end a reservation or
/// help to free disk space are accepted for longer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WriteLevel {
    /// Nothing is written. Reads are answered.
    ReadOnly,
    /// Operators may change consumer groups, so that fewer events have to be retained.
    GroupCommands,
    /// Reservations may be confirmed and cancelled, holds expire, and consumers acknowledge events.
    ExistingReservations,
    /// Everything may be written, including new reservations.
    AllRequests,
}

impl WriteLevel {
    /// All levels in ascending order.
    pub const ALL: [Self; 4] =
        [Self::ReadOnly, Self::GroupCommands, Self::ExistingReservations, Self::AllRequests];
}

/// A set of permissions. An account can have several roles.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr)]
#[cfg_attr(feature = "json", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "json", serde(rename_all = "snake_case"))]
#[strum(serialize_all = "snake_case")]
pub enum Role {
    /// Hold, settle and cancel. Read orders, products and drops.
    Buy,
    /// Receive the events of the consumer groups that the account names. A request that names no
    /// group needs all groups.
    Consume,
    /// Issue tickets, and add users to lines.
    Issue,
    /// Read metrics and the status of the cluster.
    Observe,
    /// Everything.
    Operate,
    /// Prepare and steer drops, and read their results.
    Merchandise,
    /// Find customers, and change their orders and bans.
    Support,
    /// Take sold units back, also in an exchange or a transfer.
    Returns,
    /// Take backups, and read the status of the cluster.
    Backup,
    /// Create and read products, and change their stock.
    Stock,
    /// Sign any ticket, as a front node does for its clients.
    Sign,
}

impl Role {
    /// All roles.
    pub const ALL: [Self; 11] = [
        Self::Buy,
        Self::Consume,
        Self::Issue,
        Self::Observe,
        Self::Operate,
        Self::Merchandise,
        Self::Support,
        Self::Returns,
        Self::Backup,
        Self::Stock,
        Self::Sign,
    ];

    /// The name in the accounts file and on the command line.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl std::str::FromStr for Role {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let role = Self::ALL.iter().find(|role| role.name() == text);
        role.copied().ok_or(
            "expected buy, returns, stock, consume, issue, sign, merchandise, support, observe, \
             backup or operate",
        )
    }
}

/// The body of a request: nothing, one item, or a list of items.
pub(super) trait FrameBody {
    const ITEM_LEN: usize;
    const ITEM_FORM: WireForm;

    fn parse(body: &[u8]) -> Result<&Self, DecodeError>;

    fn bytes(&self) -> &[u8];
}

impl FrameBody for () {
    const ITEM_LEN: usize = 0;
    const ITEM_FORM: WireForm = Self::FORM;

    fn parse(_: &[u8]) -> Result<&Self, DecodeError> {
        Ok(&())
    }

    fn bytes(&self) -> &[u8] {
        &[]
    }
}

impl<T: RequestItem + WireType> FrameBody for T {
    const ITEM_LEN: usize = size_of::<T>();
    const ITEM_FORM: WireForm = T::FORM;

    fn parse(body: &[u8]) -> Result<&Self, DecodeError> {
        match parse_items(body)? {
            [item] => Ok(item),
            items => Err(DecodeError::BadCount { got: items.len() as u32, limit: 1 }),
        }
    }

    fn bytes(&self) -> &[u8] {
        self.as_bytes()
    }
}

impl<T: RequestItem + WireType> FrameBody for [T] {
    const ITEM_LEN: usize = size_of::<T>();
    const ITEM_FORM: WireForm = T::FORM;

    fn parse(body: &[u8]) -> Result<&Self, DecodeError> {
        parse_items(body)
    }

    fn bytes(&self) -> &[u8] {
        self.as_bytes()
    }
}

/// Lowers a number of items to what fits into the body of a request.
pub(super) const fn fit_into_body(items: usize, item_len: usize) -> usize {
    if items * item_len > REQUEST_BODY_MAX { REQUEST_BODY_MAX / item_len } else { items }
}

macro_rules! operations {
    ($(
        #[doc = $help:literal]
        $name:ident = $number:literal: $body:ty, $items_max:expr
            => $row:ty, $reply:expr; $roles:expr, $effect:expr
            $(, texts $item_texts:ident => $row_texts:ident)?;
    )*) => {
        /// A kind of request. Its number is the kind of its frames.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr)]
        #[strum(serialize_all = "snake_case")]
        #[repr(u8)]
        pub enum Operation { $(#[doc = $help] $name = $number,)* }

        impl Operation {
            /// All kinds of requests, in ascending order.
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            /// Returns the request with this number.
            #[inline]
            pub const fn from_byte(byte: u8) -> Option<Self> {
                match byte { $($number => Some(Self::$name),)* _ => None }
            }

            /// The name in metrics and logs, such as `put_product`.
            pub fn name(self) -> &'static str {
                self.into()
            }

            /// The row of the table.
            #[inline]
            pub const fn declaration(self) -> &'static Declaration {
                use self::declaration::{FrameBody, fit_into_body};
                use crate::text::TextKinds;
                match self {
                    $(Self::$name => const { &Declaration {
                        help: $help.trim_ascii_start(),
                        item_form: <$body>::ITEM_FORM,
                        item_len: <$body>::ITEM_LEN,
                        items_max: fit_into_body($items_max, <$body>::ITEM_LEN),
                        row_form: <$row as crate::wire_type::WireType>::FORM,
                        row_len: size_of::<$row>(),
                        reply: $reply,
                        roles: &$roles,
                        effect: $effect,
                        item_texts: [$(TextKinds::$item_texts,)? TextKinds::NONE][0],
                        row_texts: [$(TextKinds::$row_texts,)? TextKinds::NONE][0],
                    } },)*
                }
            }
        }

        /// The items of one request frame. They are read in place, without a copy.
        #[derive(Clone, Copy, Debug)]
        pub enum RequestItems<'a> { $(#[doc = $help] $name(&'a $body),)* }

        impl<'a> RequestItems<'a> {
            /// Reads the body of a frame.
            ///
            /// # Errors
            /// The body has a wrong length, or a reserved byte is not zero.
            #[inline]
            pub fn parse(operation: Operation, body: &'a [u8]) -> Result<Self, crate::DecodeError> {
                match operation {
                    $(Operation::$name => declaration::FrameBody::parse(body).map(Self::$name),)*
                }
            }

            /// The kind of the request.
            #[inline]
            pub fn operation(&self) -> Operation {
                match self { $(Self::$name(_) => Operation::$name,)* }
            }

            /// The body of the frame.
            #[inline]
            pub fn bytes(&self) -> &'a [u8] {
                match *self { $(Self::$name(body) => declaration::FrameBody::bytes(body),)* }
            }

            /// The number of items.
            #[inline]
            pub fn len(&self) -> usize {
                self.bytes().len().checked_div(self.operation().declaration().item_len).unwrap_or(0)
            }

            /// Whether there are no items, as in a ping.
            pub fn is_empty(&self) -> bool {
                self.bytes().is_empty()
            }
        }

        $(const _: () = {
            let declared = Operation::$name.declaration();
            assert!(declared.row_count_range().1 * declared.row_len <= crate::limits::REPLY_BODY_MAX);
        };)*
    };
}

pub(super) use operations;
