//! Request frames that are partly answered. Their answers arrive from the frontend and from the
//! replica.

use sluice_protocol::Answer;
use sluice_protocol::operation::Operation;
use sluice_protocol::text::TextList;

use crate::published::ItemBuyer;
use crate::request::{FrameTexts, ReplyItems};

/// Identifies the frame that a reply belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ReplyTarget {
    /// The id of the connection on its net thread. Ids are never reused.
    pub connection: u64,
    /// The client's id for the frame.
    pub correlation: u64,
    /// The kind of the request.
    pub operation: Operation,
    /// The arrival time by the clock of the net thread, in microseconds. The frontend returns it
    /// unchanged with the reply.
    pub arrived_us: u64,
}

impl ReplyTarget {
    /// The connection of a frame that Redis connections and HTTP connections share. No real
    /// connection has this id.
    pub const SHARED: u64 = u64::MAX;
}

/// The complete answers to one frame.
#[derive(Debug)]
pub struct FrameReply {
    /// The frame that is answered.
    pub target: ReplyTarget,
    /// The answers.
    pub items: ReplyItems,
}

impl FrameReply {
    pub(super) fn with_rounds(target: ReplyTarget, answers: Vec<Answer>, rounds: TextList) -> Self {
        let items = if rounds.is_empty() {
            ReplyItems::Answers(answers)
        } else {
            ReplyItems::with_texts(&answers, rounds)
        };
        Self { target, items }
    }
}

/// What belongs to a frame besides its items.
pub(super) struct NewFrame {
    pub(super) target: ReplyTarget,
    pub(super) deadline_ms: u64,
    pub(super) texts: FrameTexts,
}

/// A frame that still has unanswered items.
#[derive(Debug)]
pub(super) struct PendingFrame {
    pub(super) target: ReplyTarget,
    /// The time at which the server stops waiting for answers, in monotonic milliseconds.
    pub(super) deadline_ms: u64,
    /// Distinguishes this frame from earlier ones with the same key.
    pub(super) serial: u32,
    pub(super) texts: FrameTexts,
    /// The buyer of each item, if the node keeps its refusal for support.
    pub(super) buyers: Vec<ItemBuyer>,
    /// The indexes of the items that ask for the deal.
    pub(super) deals: Vec<u16>,
    /// The rounds of the items that purchases hold.
    pub(super) rounds: TextList,
    answers: Vec<Answer>,
    /// The number of items without an answer.
    unanswered: usize,
}

impl PendingFrame {
    pub(super) fn new(frame: NewFrame, serial: u32, item_count: usize) -> Self {
        let NewFrame { target, deadline_ms, texts } = frame;
        // The answer for items that are still with the replica when the frame's deadline passes.
        let answers = vec![Answer::outcome_unknown(); item_count];
        Self {
            target,
            deadline_ms,
            serial,
            texts,
            buyers: Vec::new(),
            deals: Vec::new(),
            rounds: TextList::new(),
            answers,
            unanswered: item_count,
        }
    }

    /// Stores the answer of one item.
    pub(super) fn set_answer(&mut self, item_index: u16, answer: Answer) {
        self.answers[usize::from(item_index)] = answer;
        self.unanswered = self.unanswered.checked_sub(1).expect("an item is answered only once");
    }

    pub(super) fn set_answers(&mut self, first: u16, items: usize, answer: Answer) {
        (first..).take(items).for_each(|item_index| self.set_answer(item_index, answer));
    }

    /// Records the number that the name of an item's product has found.
    #[inline]
    pub(super) fn set_product(&mut self, item_index: u16, product: u64) {
        if let Some(buyer) = self.buyers.get_mut(usize::from(item_index)) {
            buyer.product = product;
        }
    }

    pub(super) fn has_answers(&self) -> bool {
        self.unanswered < self.answers.len()
    }

    pub(super) fn is_complete(&self) -> bool {
        self.unanswered == 0
    }

    /// Returns the target and the answers. Items without an answer have the status
    /// `OutcomeUnknown`.
    pub(super) fn into_parts(self) -> (ReplyTarget, Vec<Answer>) {
        (self.target, self.answers)
    }
}
