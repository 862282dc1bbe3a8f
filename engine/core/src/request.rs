//! The message between a net thread and the replica. It contains those items of one frame that only
//! the log or the ledger can answer. The replica adds the answers and returns the same box, so a
//! frame costs one message in each direction.
//!
//! Deliberately not here: the decision to send a request (the frontend), and the answers (the
//! replica).

use std::sync::Arc;

use sluice_protocol::ban::{BanReply, ListBansItem};
use sluice_protocol::consumer_response::{
    DeadLetterReply, DeliveryHeader, GroupReply, MemberReply,
};
use sluice_protocol::event::EventRecord;
use sluice_protocol::group::GroupName;
use sluice_protocol::line::{LineReply, SignedReply};
use sluice_protocol::response::{ProductReply, ReservationReply};
use sluice_protocol::sale::{SaleName, SalePageItem, SaleReply};
use sluice_protocol::tier::TierReply;
use sluice_protocol::{Answer, FrameKind, ProductId, ReservationId};
use zerocopy::{FromZeros, IntoBytes};

use crate::gate::Gate;
use crate::ledger::command::CommandBatch;
use crate::refusal_memory::CopyKey;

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

/// The requested operation.
#[derive(Debug)]
pub enum ReplicaOperation {
    /// Commands to propose to the log.
    Commands(CommandBatch),
    /// New reservations that may exceed the user's limit, or whose id may already exist. The
    /// replica checks them against the current ledger. It refuses those that the ledger does not
    /// allow, and proposes the others to the log.
    CheckThenPropose(CommandBatch),
    /// Reads reservations.
    ReadReservations(Vec<ReservationId>),
    /// Reads products.
    ReadProducts(Vec<ProductId>),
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
    /// Reads a page of bans.
    ListBans(ListBansItem),
    /// Reads the line of a sale.
    ReadLine(SaleName),
}

/// The results of a request: one for each item, or as many as a page contains.
#[derive(Debug)]
pub enum ReplyItems {
    /// One answer per item.
    Answers(Vec<Answer>),
    /// One reservation per item.
    Reservations(Vec<ReservationReply>),
    /// One product per item, or all products of a page.
    Products(Vec<ProductReply>),
    /// One entry per group.
    Groups(Vec<GroupReply>),
    /// One entry per member.
    Members(Vec<MemberReply>),
    /// One entry per dead letter.
    DeadLetters(Vec<DeadLetterReply>),
    /// One entry per sale.
    Sales(Vec<SaleReply>),
    /// One entry per tier.
    Tiers(Vec<TierReply>),
    /// One entry per ban.
    Bans(Vec<BanReply>),
    /// One line.
    Lines(Vec<LineReply>),
    /// One entry per join or claim.
    Signed(Vec<SignedReply>),
    /// The header of a fetch reply, and the events that follow it.
    Delivery(DeliveryHeader, Vec<EventRecord>),
}

impl ReplyItems {
    /// Creates a reply that contains only answers. For some frame kinds, each answer is followed by
    /// data, such as a product. This function fills that data with zeros.
    pub fn from_answers(kind: FrameKind, answers: Vec<Answer>) -> Self {
        let mut answers = answers.into_iter();
        match kind {
            FrameKind::QueryReservation => {
                Self::Reservations(answers.map(|answer| (answer, None).into()).collect())
            }
            FrameKind::QueryProduct | FrameKind::ListProducts | FrameKind::ListSaleProducts => {
                Self::Products(answers.map(|answer| (answer, None).into()).collect())
            }
            FrameKind::ListGroups => {
                Self::Groups(answers.map(|answer| (answer, None).into()).collect())
            }
            FrameKind::ListMembers => {
                Self::Members(answers.map(|answer| MemberReply::new(answer, 0, 0, 0, 0)).collect())
            }
            FrameKind::ListDeadLetters => {
                let no_event = EventRecord::new_zeroed();
                Self::DeadLetters(
                    answers.map(|answer| DeadLetterReply::new(answer, no_event, 0, 0, 0)).collect(),
                )
            }
            FrameKind::ListSales => {
                Self::Sales(answers.map(|answer| SaleReply::new(answer, None)).collect())
            }
            FrameKind::ListTiers => {
                Self::Tiers(answers.map(|answer| TierReply::new(answer, None)).collect())
            }
            FrameKind::ListBans => {
                Self::Bans(answers.map(|answer| BanReply::new(answer, None)).collect())
            }
            FrameKind::QueryLine => {
                Self::Lines(answers.map(|answer| LineReply::new(answer, None)).collect())
            }
            FrameKind::JoinLine | FrameKind::ClaimTicket => {
                Self::Signed(answers.map(SignedReply::from).collect())
            }
            FrameKind::Fetch => {
                let answer = answers.next().expect("a fetch has one answer");
                Self::Delivery(DeliveryHeader::new(answer, 0, 0, 0), Vec::new())
            }
            _ => Self::Answers(answers.collect()),
        }
    }

    /// The number of items in the reply.
    pub fn len(&self) -> usize {
        match self {
            Self::Answers(items) => items.len(),
            Self::Reservations(items) => items.len(),
            Self::Products(items) => items.len(),
            Self::Groups(items) => items.len(),
            Self::Members(items) => items.len(),
            Self::Sales(items) => items.len(),
            Self::Tiers(items) => items.len(),
            Self::Bans(items) => items.len(),
            Self::Lines(items) => items.len(),
            Self::Signed(items) => items.len(),
            Self::DeadLetters(items) => items.len(),
            Self::Delivery(_, events) => 1 + events.len(),
        }
    }

    /// Whether the reply has no items, like an empty page.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Appends the encoded body of the reply.
    pub fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Answers(items) => out.extend_from_slice(items.as_bytes()),
            Self::Reservations(items) => out.extend_from_slice(items.as_bytes()),
            Self::Products(items) => out.extend_from_slice(items.as_bytes()),
            Self::Groups(items) => out.extend_from_slice(items.as_bytes()),
            Self::Members(items) => out.extend_from_slice(items.as_bytes()),
            Self::Sales(items) => out.extend_from_slice(items.as_bytes()),
            Self::Tiers(items) => out.extend_from_slice(items.as_bytes()),
            Self::Bans(items) => out.extend_from_slice(items.as_bytes()),
            Self::Lines(items) => out.extend_from_slice(items.as_bytes()),
            Self::Signed(items) => out.extend_from_slice(items.as_bytes()),
            Self::DeadLetters(items) => out.extend_from_slice(items.as_bytes()),
            Self::Delivery(header, events) => {
                out.extend_from_slice(header.as_bytes());
                out.extend_from_slice(events.as_bytes());
            }
        }
    }

    /// Passes all answers to the closure, in one or several slices. Events contain no answers.
    pub fn visit_answers(&self, mut visit: impl FnMut(&[Answer])) {
        match self {
            Self::Answers(answers) => visit(answers),
            Self::Reservations(items) => items.iter().for_each(|item| visit(&[item.answer])),
            Self::Products(items) => items.iter().for_each(|item| visit(&[item.answer])),
            Self::Groups(items) => items.iter().for_each(|item| visit(&[item.answer])),
            Self::Members(items) => items.iter().for_each(|item| visit(&[item.answer])),
            Self::Sales(items) => items.iter().for_each(|item| visit(&[item.answer])),
            Self::Tiers(items) => items.iter().for_each(|item| visit(&[item.answer])),
            Self::Bans(items) => items.iter().for_each(|item| visit(&[item.answer])),
            Self::Lines(items) => items.iter().for_each(|item| visit(&[item.answer])),
            Self::Signed(items) => items.iter().for_each(|item| visit(&[item.answer])),
            Self::DeadLetters(items) => items.iter().for_each(|item| visit(&[item.answer])),
            Self::Delivery(header, _) => visit(&[header.answer]),
        }
    }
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
    /// For each command, the index of its item in the frame.
    pub item_indexes: Vec<u16>,
    /// For each command, whether it holds tokens from `gate`. Empty if no command does.
    pub has_tokens: Vec<bool>,
    /// The gate that the tokens were taken from. They can only be returned there.
    pub gate: Option<Arc<Gate>>,
    /// The items that may not take units, for example because of a rate limit: the item index and
    /// the answer of each, in the order of `item_indexes`. An item gets this answer unless its id
    /// has an outcome.
    pub fallback_answers: Vec<(u16, Answer)>,
    /// The unmarked requests that the refusal memory counts as in flight: the item index and the
    /// key of each, in the order of `item_indexes`.
    pub copy_keys: Vec<(u16, CopyKey)>,
    /// Items that the replica refused after a check of the ledger, and their answers. They are no
    /// longer in `item_indexes`. The other items are proposed to the log. All of them return
    /// together, because the frontend expects each request back exactly once.
    pub answered_early: Vec<(u16, Answer)>,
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
            ReplicaOperation::ReadProducts(ids) => ids.len(),
            ReplicaOperation::ListProducts { .. }
            | ReplicaOperation::ListGroups(_)
            | ReplicaOperation::ListMembers(_)
            | ReplicaOperation::ListDeadLetters { .. }
            | ReplicaOperation::ListSales(_)
            | ReplicaOperation::ListSaleProducts(_)
            | ReplicaOperation::ListTiers(_)
            | ReplicaOperation::ListBans(_)
            | ReplicaOperation::ReadLine(_) => 1,
        }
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
        let Some(gate) = self.gate.take() else { return };
        if let ReplicaOperation::Commands(CommandBatch::Reserve(items))
        | ReplicaOperation::CheckThenPropose(CommandBatch::Reserve(items)) = &self.operation
        {
            for (item, _) in items.iter().zip(&self.has_tokens).filter(|(_, has_token)| **has_token)
            {
                if let Some(product_gate) = gate.product_gate(ProductId(item.product)) {
                    product_gate.tokens.put_back(stripe, u64::from(item.quantity));
                }
            }
        }
        self.has_tokens.clear();
    }
}
