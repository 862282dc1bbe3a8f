//! The request and the reply of a call, as the bytes of the protocol. The table of requests says
//! what they contain.

use std::time::Duration;

use sluice_protocol::cart::CartItem;
use sluice_protocol::consumer_request::FetchItem;
use sluice_protocol::consumer_response::DeliveryHeader;
use sluice_protocol::event::EventRecord;
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::payment::PurchaseReturnItem;
use sluice_protocol::pool::TakeItem;
use sluice_protocol::response::parse_items;
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{Answer, Status, TraceParent};
use smallvec::SmallVec;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// A request of up to this many bytes needs no allocation, such as the hold of one item. With a
/// greater number, each call needs more space in the queues.
const INLINE_BYTES_MAX: usize = 64;

/// One item, or several of the same kind. They are always sent in one frame.
#[derive(Clone, Debug)]
pub(crate) struct CallRequest {
    pub(crate) operation: Operation,
    pub(crate) body: SmallVec<u8, INLINE_BYTES_MAX>,
    /// The encoded texts of all items. Empty if none has a text.
    pub(crate) texts: Box<[u8]>,
    /// Whether the reply is [`CallReply::Answers`], even if there is only one item.
    pub(crate) is_batch: bool,
}

impl From<RequestItems<'_>> for CallRequest {
    #[inline]
    fn from(item: RequestItems<'_>) -> Self {
        let operation = item.operation();
        let body = SmallVec::from(item.bytes());
        Self { operation, body, texts: Box::default(), is_batch: false }
    }
}

impl CallRequest {
    /// One item with its texts.
    #[inline]
    pub(crate) fn new(item: RequestItems<'_>, texts: TextFields<'_>) -> Self {
        let mut request = Self::from(item);
        if !texts.is_empty() {
            let mut bytes = Vec::with_capacity(texts.encoded_len());
            texts.encode(&mut bytes);
            request.texts = bytes.into();
        }
        request
    }

    /// Gives the first item this trace, unless it has one. It stands for a whole cart or return.
    pub(crate) fn add_trace(&mut self, trace: &TraceParent) {
        let (first, rest) = TextFields::decode(&self.texts).unwrap_or_default();
        let first = TextFields { trace: first.trace.or(Some(trace)), ..first };
        let mut bytes = Vec::with_capacity(first.encoded_len() + rest.len());
        first.encode(&mut bytes);
        bytes.extend_from_slice(rest);
        if self.texts.is_empty() {
            (1..self.item_count()).for_each(|_| TextFields::NONE.encode(&mut bytes));
        }
        self.texts = bytes.into();
    }

    /// Removes the tags of carts if the version lacks them. Returns whether it has all else.
    #[inline]
    pub(crate) fn fit_to_version(&mut self, version: u8) -> bool {
        if version >= 7 {
            return true;
        }
        self.fit_stamps(version);
        !self.names_payment()
    }

    fn fit_stamps(&mut self, version: u8) {
        if matches!(self.operation, Operation::HoldPurchase | Operation::HoldPurchaseWithTicket) {
            // An item with a ticket starts like one without.
            let items = self.body.chunks_exact_mut(self.operation.declaration().item_len);
            let items = items.filter_map(|bytes| CartItem::mut_from_prefix(bytes).ok());
            items.for_each(|(item, _)| item.fit_to_version(version));
        }
    }

    fn names_payment(&self) -> bool {
        self.operation == Operation::ReturnPurchase
            && PurchaseReturnItem::ref_from_prefix(&self.body).is_ok_and(|it| it.0.names_payment())
    }

    /// The bytes that the call adds to a frame that has texts.
    pub(crate) fn len_with_texts(&self) -> usize {
        self.body.len() + self.texts.len().max(self.item_count() * TextFields::NONE.encoded_len())
    }

    /// A request whose caller decides for each item whether to send it again.
    pub(crate) fn batch(items: RequestItems<'_>) -> Self {
        Self { is_batch: true, ..items.into() }
    }

    /// Returns how many items the call adds to a frame.
    pub(crate) fn item_count(&self) -> usize {
        let item_len = self.operation.declaration().item_len;
        if self.is_batch || self.body.len() > item_len {
            self.body.len() / item_len
        } else {
            usize::from(item_len > 0)
        }
    }

    /// Returns how long the server may wait before it answers. This is the long-poll time of a
    /// request for events, and zero for all other requests.
    pub(crate) fn long_poll_wait(&self) -> Duration {
        let wait_ms = match self.operation {
            Operation::Fetch => FetchItem::ref_from_bytes(&self.body).ok().map(FetchItem::wait_ms),
            Operation::TakeEvents => {
                TakeItem::ref_from_bytes(&self.body).ok().map(|item| item.wait_ms.get())
            }
            _ => return Duration::ZERO,
        };
        Duration::from_millis(wait_ms.expect("a request for events has one item").into())
    }
}

/// The reply to a call.
#[derive(Clone, Debug)]
pub(crate) enum CallReply {
    /// The reply to a ping: the time from writing the request to reading the reply.
    Pong(Duration),
    /// The answer to a single item.
    Answer(Answer),
    /// The answers to a batch, in the order of its items.
    Answers(Vec<Answer>),
    /// The rows for a call that is retried as a whole, if they contain more than one answer.
    Rows(Vec<u8>),
    /// The same, if some of the rows have texts.
    NamedRows(Vec<u8>, Box<TextList>),
}

impl CallReply {
    /// Returns the answer that decides whether the call is retried. For a list, it is that of the
    /// first row. `None` for pings, batches and empty lists.
    pub(crate) fn answer(&self) -> Option<Answer> {
        match self {
            Self::Answer(answer) => Some(*answer),
            Self::Rows(bytes) | Self::NamedRows(bytes, _) => {
                Answer::read_from_prefix(bytes).ok().map(|(answer, _)| answer)
            }
            Self::Pong(_) | Self::Answers(_) => None,
        }
    }

    /// Returns the rows. `Row` must be the type that the request declares.
    pub(crate) fn rows<Row: FromBytes + KnownLayout + Immutable + Unaligned>(&self) -> &[Row] {
        let bytes = match self {
            Self::Pong(_) => &[],
            Self::Answer(answer) => answer.as_bytes(),
            Self::Answers(answers) => answers.as_bytes(),
            Self::Rows(bytes) | Self::NamedRows(bytes, _) => bytes,
        };
        parse_items(bytes).expect("the session has checked the length of the rows")
    }

    /// Returns the texts of a row. In the reply to a fetch, the first event is row 1.
    #[inline]
    pub(crate) fn texts(&self, row: usize) -> TextFields<'_> {
        self.text_list().get(row)
    }

    /// Returns the texts of all rows.
    #[inline]
    pub(crate) fn text_list(&self) -> &TextList {
        static NONE: TextList = TextList::new();
        if let Self::NamedRows(_, texts) = self { texts } else { &NONE }
    }

    /// Returns the header and the events of the reply to a fetch.
    pub(crate) fn delivery(&self) -> (&DeliveryHeader, &[EventRecord]) {
        // The header has the size of an event, and the session has checked that it is there.
        (&self.rows()[0], &self.rows()[1..])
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
    /// The call was not sent, because the connection's version of the protocol lacks its request.
    NeedsUpgrade,
    /// The call was not sent, because the runtime of the connection's task has ended.
    RuntimeStopped,
}
