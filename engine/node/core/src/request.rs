//! The message between a net thread and the replica. It contains those items of one frame that only
//! the log or the ledger can answer. The replica adds the answers and returns the same box, so a
//! frame costs one message in each direction.

use std::sync::Arc;

use sluice_protocol::ban::ListBansItem;
use sluice_protocol::consumer_response::DeliveryHeader;
use sluice_protocol::drops::ReadDropItem;
use sluice_protocol::event::EventRecord;
use sluice_protocol::group::GroupName;
use sluice_protocol::line::TurnItem;
use sluice_protocol::sale::{SaleName, SalePageItem};
use sluice_protocol::staff::PurchaseItem;
use sluice_protocol::stock::ListReservationsItem;
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{Answer, ProductId, ReservationId, UserId};
use zerocopy::{FromBytes, Immutable, IntoBytes, Unaligned};

use crate::gate::LentTokens;
use crate::ledger::command::CommandBatch;
use crate::ledger::command::log_entry::ENTRY_BYTES_MAX;

/// The size of an entry that has no batch but `PauseLines`, rounded up.
pub(crate) const ENTRY_OVERHEAD_BYTES: usize = 48;

/// The commands of one request must fit into one entry.
pub(crate) const BATCH_LEN_MAX: usize = ENTRY_BYTES_MAX - ENTRY_OVERHEAD_BYTES;

/// Identifies the frame that a request came from. The replica returns it unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct RequestOrigin {
    /// The net thread.
    pub thread: u16,
    /// The key under which the net thread stores the frame. Keys are reused.
    pub frame: u32,
    /// Distinguishes frames that used the same key, so that a late answer does not reach a newer
    /// frame.
    pub serial: u32,
}

/// The texts of the items of one frame. A clone shares them.
#[derive(Clone, Debug, Default)]
pub struct FrameTexts(Option<Arc<TextList>>);

impl FrameTexts {
    /// Whether no item has a text.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// The texts of the item with this index in its frame.
    #[inline(always)]
    pub fn get(&self, item_index: impl Into<usize>) -> TextFields<'_> {
        match &self.0 {
            Some(list) => list.get(item_index.into()),
            None => TextFields::NONE,
        }
    }
}

impl From<TextList> for FrameTexts {
    #[inline]
    fn from(list: TextList) -> Self {
        Self((!list.is_empty()).then(|| Arc::new(list)))
    }
}

/// The requested operation.
#[derive(Debug)]
pub enum ReplicaOperation {
    /// Commands to propose to the log.
    Commands(CommandBatch),
    /// Holds that the published state cannot decide, or the change of a sale. The replica checks
    /// them against the current ledger. It answers those that need no log entry, and proposes the
    /// others.
    CheckThenPropose(CommandBatch),
    /// Reads reservations.
    ReadReservations(Vec<ReservationId>),
    /// Reads a page of reservations.
    ListReservations(ListReservationsItem),
    /// Reads the last order of the cart whose first order has this id.
    ReadCart(ReservationId),
    /// Read the turns of users.
    ReadTurns(Vec<TurnItem>),
    /// Judges purchases without making them.
    ReadPurchases(Vec<PurchaseItem>),
    /// Reads products.
    ReadProducts(Vec<ProductId>),
    /// Reads what new orders of these products would meet.
    ReadAvailability(Vec<ProductId>),
    /// The same, with their deals.
    ReadDeals(Vec<ProductId>),
    /// Reads the last restore, and what it has added to these products.
    ReadRestore(Vec<ProductId>),
    /// Asks the nodes that a paused cluster replaces. The server does it, because it needs I/O.
    CheckOldNodes,
    /// Reads a page of products.
    ListProducts {
        /// The smallest product id of the page.
        from: ProductId,
        /// The maximum number of products to return.
        limit: usize,
    },
    /// Reads one consumer group, or all groups if the name is empty.
    ListGroups(GroupName),
    /// Reads the members of a consumer group.
    ListMembers(GroupName),
    /// Reads the destination of a consumer group.
    ReadBinding(GroupName),
    /// Reads a page of a group's dead letters.
    ListDeadLetters {
        /// The number of the group.
        group_id: u32,
        /// The smallest sequence of the page.
        from: u64,
        /// The maximum number of dead letters to return.
        limit: usize,
    },
    /// Reads a page of sales.
    ListSales(SalePageItem),
    /// Reads a page of the products of a sale.
    ListSaleProducts(SalePageItem),
    /// Reads the tiers of a product.
    ListTiers(ProductId),
    /// Reads the limits of a sale for buyer keys.
    ListKeyLimits(SaleName),
    /// Reads what is known about a user in the lines.
    ListVisits(UserId),
    /// Read a packed value about a drop.
    ReadDrop(ReadDropItem),
    /// Reads the components of a product.
    ListDraws(ProductId),
    /// Reads the return terms of products.
    ReadReturnTerms(Vec<ProductId>),
    /// Reads a page of bans.
    ListBans(ListBansItem),
    /// Reads the line of a sale.
    ReadLine(SaleName),
}

/// The rows of a reply: one for each item, or as many as a page contains. Each row is an answer,
/// followed by a record if the table of requests declares one.
#[derive(Debug)]
pub enum ReplyItems {
    /// Only the answers. If the rows have records, these are zeros, as in each refusal.
    Answers(Vec<Answer>),
    /// Complete rows. [`ReplyItems::from_rows`] creates them.
    Rows {
        /// The size of one row in bytes.
        row_len: usize,
        /// The encoded rows.
        bytes: Vec<u8>,
        /// The texts of the rows.
        texts: TextList,
    },
    /// The first row of the reply to a fetch, and the events that follow it, and their texts.
    Delivery(DeliveryHeader, Vec<EventRecord>, TextList),
}

impl ReplyItems {
    /// Encodes rows of the type that the request declares.
    pub fn from_rows<Row: IntoBytes + Immutable>(rows: impl IntoIterator<Item = Row>) -> Self {
        let rows = rows.into_iter();
        let row_len = size_of::<Row>();
        let mut bytes = Vec::with_capacity(rows.size_hint().0 * row_len);
        rows.for_each(|row| bytes.extend_from_slice(row.as_bytes()));
        Self::Rows { row_len, bytes, texts: TextList::new() }
    }

    /// Like [`Self::from_rows`], for rows with their texts.
    pub fn from_named_rows<'a, Row: IntoBytes + Immutable>(
        rows: impl IntoIterator<Item = (Row, TextFields<'a>)>,
    ) -> Self {
        let mut bytes = Vec::new();
        let mut texts = TextList::new();
        for (nth, (row, fields)) in rows.into_iter().enumerate() {
            bytes.extend_from_slice(row.as_bytes());
            texts.set(nth, fields);
        }
        Self::Rows { row_len: size_of::<Row>(), bytes, texts }
    }

    /// Like [`Self::from_named_rows`], for texts that are a list already.
    pub fn with_texts<Row: IntoBytes + Immutable>(rows: &[Row], texts: TextList) -> Self {
        Self::Rows { row_len: size_of::<Row>(), bytes: rows.as_bytes().to_vec(), texts }
    }

    /// The texts of the rows, or of the events of a delivery.
    pub fn texts(&self) -> &TextList {
        static NONE: TextList = TextList::new();
        match self {
            Self::Answers(_) => &NONE,
            Self::Rows { texts, .. } | Self::Delivery(_, _, texts) => texts,
        }
    }

    /// Appends the texts of the rows, if any row has one.
    #[inline]
    pub fn encode_texts(&self, out: &mut Vec<u8>) {
        let (texts, rows, has_header) = match self {
            Self::Rows { texts, .. } if !texts.is_empty() => (texts, self.len(), false),
            Self::Delivery(_, events, texts) if !texts.is_empty() => (texts, events.len(), true),
            _ => return,
        };
        if has_header {
            TextFields::NONE.encode(out);
        }
        texts.encode(rows, out);
    }

    /// The rows as a client decodes them. Tests and the simulator have no session that does it.
    pub fn to_rows<Row: FromBytes + IntoBytes + Unaligned + Copy>(&self) -> Vec<Row> {
        let mut body = Vec::new();
        self.encode(size_of::<Row>(), &mut body);
        rows_mut(&mut body).to_vec()
    }

    /// The number of rows.
    pub fn len(&self) -> usize {
        match self {
            Self::Answers(answers) => answers.len(),
            Self::Rows { row_len, bytes, .. } => bytes.len() / row_len,
            Self::Delivery(_, events, _) => 1 + events.len(),
        }
    }

    /// Whether the reply has no rows, like an empty page.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Appends the body of the reply.
    ///
    /// # Panics
    /// If complete rows do not have the size `row_len`, which the request declares.
    pub fn encode(&self, row_len: usize, out: &mut Vec<u8>) {
        let start = out.len();
        match self {
            Self::Answers(answers) if row_len == size_of::<Answer>() => {
                out.extend_from_slice(answers.as_bytes());
            }
            Self::Answers(answers) => {
                for answer in answers {
                    out.extend_from_slice(answer.as_bytes());
                    out.resize(out.len() + row_len - size_of::<Answer>(), 0);
                }
            }
            Self::Rows { bytes, .. } => out.extend_from_slice(bytes),
            Self::Delivery(header, events, _) => {
                out.extend_from_slice(header.as_bytes());
                out.extend_from_slice(events.as_bytes());
            }
        }
        assert_eq!(out.len() - start, self.len() * row_len, "the rows have the declared type");
    }

    /// Passes all answers to the closure, in one slice unless the rows have records. Events contain
    /// no answers.
    pub fn visit_answers(&self, mut visit: impl FnMut(&[Answer])) {
        match self {
            Self::Answers(answers) => visit(answers),
            Self::Rows { row_len, bytes, .. } if *row_len == size_of::<Answer>() => {
                visit(<[Answer]>::ref_from_bytes(bytes).expect("each row is an answer"));
            }
            Self::Rows { row_len, bytes, .. } => {
                for row in bytes.chunks_exact(*row_len) {
                    visit(&[Answer::read_from_prefix(row).expect("a row starts with an answer").0]);
                }
            }
            Self::Delivery(header, ..) => visit(&[header.answer]),
        }
    }
}

/// The encoded rows of a reply, to change them in place.
pub(crate) fn rows_mut<Row: FromBytes + IntoBytes + Unaligned>(body: &mut [u8]) -> &mut [Row] {
    <[Row]>::mut_from_bytes(body).expect("the rows have the declared type")
}

impl Default for ReplyItems {
    fn default() -> Self {
        Self::Answers(Vec::new())
    }
}

/// A request to the replica, which becomes the reply. The frontend creates it, the replica sets
/// `reply_items`, and the frontend receives the same box back. It waits in bounded queues in both
/// directions.
#[derive(Debug)]
pub struct ReplicaRequest {
    /// The frame that the request came from.
    pub origin: RequestOrigin,
    /// The requested operation.
    pub operation: ReplicaOperation,
    /// The texts of its frame.
    pub texts: FrameTexts,
    /// For each command, the index of its item in the frame.
    pub item_indexes: Vec<u16>,
    /// The tokens of its holds.
    pub lent_tokens: LentTokens,
    /// Its tickets were verified against the state at this ledger time, or a later one.
    pub verified_ms: u64,
    /// Items that the replica refused after a check of the ledger, and their answers. They are no
    /// longer in `item_indexes`. The other items are proposed to the log. All of them return
    /// together, because the frontend expects each request back exactly once.
    pub answered_early: Vec<(u16, Answer)>,
    /// The rounds of the items that purchases hold, by their index in the frame.
    pub rounds: TextList,
    /// The results. Empty until the replica has answered.
    pub reply_items: ReplyItems,
}

impl ReplicaRequest {
    /// The number of items in the operation.
    pub fn len(&self) -> usize {
        match &self.operation {
            ReplicaOperation::Commands(batch) | ReplicaOperation::CheckThenPropose(batch) => {
                batch.len()
            }
            ReplicaOperation::ReadReservations(ids) => ids.len(),
            ReplicaOperation::ReadProducts(ids)
            | ReplicaOperation::ReadAvailability(ids)
            | ReplicaOperation::ReadDeals(ids)
            | ReplicaOperation::ReadRestore(ids)
            | ReplicaOperation::ReadReturnTerms(ids) => ids.len(),
            ReplicaOperation::ReadPurchases(items) => items.len(),
            ReplicaOperation::ReadTurns(items) => items.len(),
            ReplicaOperation::ListProducts { .. }
            | ReplicaOperation::ListReservations(_)
            | ReplicaOperation::ReadCart(_)
            | ReplicaOperation::ListGroups(_)
            | ReplicaOperation::ListMembers(_)
            | ReplicaOperation::ReadBinding(_)
            | ReplicaOperation::ListDeadLetters { .. }
            | ReplicaOperation::ListSales(_)
            | ReplicaOperation::ListSaleProducts(_)
            | ReplicaOperation::ListTiers(_)
            | ReplicaOperation::ListKeyLimits(_)
            | ReplicaOperation::ListVisits(_)
            | ReplicaOperation::ReadDrop(_)
            | ReplicaOperation::ListDraws(_)
            | ReplicaOperation::ListBans(_)
            | ReplicaOperation::CheckOldNodes
            | ReplicaOperation::ReadLine(_) => 1,
        }
    }

    /// The same as encoded entries. Those of neighbouring items are one slice.
    pub(crate) fn encoded_texts(&self) -> impl Iterator<Item = &[u8]> {
        self.texts.0.iter().flat_map(|list| list.encoded(&self.item_indexes))
    }

    /// The number of items when the request was created, including those answered early.
    pub fn initial_len(&self) -> usize {
        self.len() + self.answered_early.len()
    }

    /// Whether no item is left in the operation.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Gives the same answer to every item. Used if nothing was executed or the outcome is unknown.
    pub fn answer_all(&mut self, answer: Answer) {
        self.reply_items = ReplyItems::Answers(vec![answer; self.len()]);
    }

    /// Returns all tokens to the gate that they came from. If that gate belongs to an earlier term,
    /// the current gate does not change.
    pub fn return_tokens(&mut self, stripe: usize) {
        self.lent_tokens.put_back(stripe);
    }
}
