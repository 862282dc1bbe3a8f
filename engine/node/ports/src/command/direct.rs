//! The commands whose items a net thread makes itself, and the meaning of their answers. The leader
//! passes these items to its frontend, and any other node to the leader.
//!
//! A net thread makes one attempt. An adapter thread makes all further ones with the client. Each
//! hold is unmarked in all its attempts, so only the doubt must travel with it.

use sluice_client::Client;
use sluice_client::passed_on::{HoldSource, write_refusal_key};
use sluice_protocol::limits::ATTEMPT_UNMARKED;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::report::ReportStatus;
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{Answer, Status};

use super::call_frame::FramedHold;
use super::carts::HoldCartInput;
use super::payments::{PayingInput, SettleInput};
use super::refusal_texts::RefusalTexts;
use super::reply::{AdapterReply, AdapterResult, BatchReply};

/// A command that can take the direct way. Each needs the role `buy`.
#[derive(Clone, Copy)]
pub(crate) enum DirectCommand<'a> {
    HoldCart(&'a HoldCartInput),
    FramedHold(FramedHold<'a>),
    Settle(&'a SettleInput),
    AnnouncePayment(&'a PayingInput),
}

/// The order in which the frontend gets the commands of one turn. A hold must not see a later
/// payment of its batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DirectStage {
    Hold,
    Payment,
}

/// The texts of the answers to one command.
#[derive(Clone, Copy)]
pub(crate) struct AnswerTexts<'a> {
    pub(crate) of_frame: &'a TextList,
    /// The index of its first item in the frame.
    pub(crate) first: usize,
}

impl<'a> AnswerTexts<'a> {
    #[inline]
    pub(super) fn get(self, nth: usize) -> TextFields<'a> {
        self.of_frame.get(self.first + nth)
    }
}

/// What is known about a command of a batch.
#[derive(Clone, Debug)]
pub(crate) enum CommandProgress {
    /// This node has done nothing.
    Open,
    /// The same, because it has waited for units while other commands had their answers.
    PutOff,
    /// An attempt may have been executed, or may still be.
    InDoubt,
    /// The items have these final answers, but the reply needs a read.
    NeedsRead(KeptAnswers),
    /// An adapter thread has it, or a command that gets the same reply, at this index.
    Forwarded(usize),
    Answered(BatchReply),
}

/// The answers to one command, after their frame has gone.
#[derive(Clone, Debug)]
pub(crate) struct KeptAnswers {
    pub(super) answers: Box<[Answer]>,
    /// The order that the first answer names, such as that of an unpaid cart.
    pub(super) order: Box<[u8]>,
    /// Whether other commands get its reply too.
    pub(super) is_shared: bool,
}

impl CommandProgress {
    /// Lets the answers of a batch leave without the commands that were put off, whose callers then
    /// send them again. Without any answer, nothing is gained.
    pub(crate) fn release_answers(batch: &mut [Self]) {
        if !batch.iter().any(|it| matches!(it, Self::Answered(_))) {
            return;
        }
        let detail = "its units are in flight, and nothing was done: send the same call again";
        for progress in batch.iter_mut().filter(|it| matches!(it, Self::PutOff)) {
            let reply = AdapterReply::error(ReportStatus::Unavailable, detail);
            *progress = Self::Answered(BatchReply::Other(reply));
        }
    }

    #[inline]
    pub(crate) fn into_reply(self) -> Option<BatchReply> {
        match self {
            Self::Answered(reply) => Some(reply),
            _ => None,
        }
    }
}

impl DirectCommand<'_> {
    #[inline]
    pub(crate) fn stage(self) -> DirectStage {
        match self {
            Self::HoldCart(_) | Self::FramedHold(_) => DirectStage::Hold,
            Self::Settle(_) | Self::AnnouncePayment(_) => DirectStage::Payment,
        }
    }

    #[inline]
    pub(crate) fn item_count(self) -> usize {
        match self {
            Self::HoldCart(it) => it.cart.frame_items(),
            Self::FramedHold(it) => it.frame_items(),
            Self::Settle(_) | Self::AnnouncePayment(_) => 1,
        }
    }

    /// Passes each item to `visit`. Does nothing if the command is invalid.
    #[inline]
    pub(crate) fn visit_items(self, visit: impl FnMut(RequestItems<'_>, TextFields<'_>)) {
        match self {
            Self::HoldCart(it) => it.visit_items(visit),
            Self::FramedHold(it) => it.visit_items(ATTEMPT_UNMARKED, visit),
            Self::Settle(it) => it.visit_item(visit),
            Self::AnnouncePayment(it) => it.visit_item(visit),
        }
    }

    /// Evaluates the answers to the items. As in the client, the first one stands for all.
    #[inline]
    pub(crate) fn progress_after(
        self,
        answers: &[Answer],
        texts: AnswerTexts<'_>,
        refusals: &mut RefusalTexts,
    ) -> CommandProgress {
        let status = answers[0].status();
        if matches!(status, Some(Status::Busy | Status::Full | Status::NotLeader)) {
            let is_put_off = answers[0] == Answer::busy(Answer::PUT_OFF_RETRY_MS);
            return if is_put_off { CommandProgress::PutOff } else { CommandProgress::Open };
        }
        if matches!(status, Some(Status::OutcomeUnknown) | None) {
            return CommandProgress::InDoubt;
        }
        if answers[0].is_paused() || self.stage() == DirectStage::Hold && needs_names(answers) {
            let order = texts.get(0).id.into();
            let kept = KeptAnswers { answers: answers.into(), order, is_shared: false };
            return CommandProgress::NeedsRead(kept);
        }
        let reply = self.reply_without_read(answers, texts, refusals);
        CommandProgress::Answered(match answers[0].is_forgotten_early() {
            true => BatchReply::Other(AdapterReply::from(reply).forgotten_early()),
            false => reply,
        })
    }

    /// Appends all that the reply after a read depends on. Returns `false` if it is only its own.
    pub(super) fn write_read_key(self, kept: &KeptAnswers, key: &mut Vec<u8>) -> bool {
        match self {
            _ if !kept.order.is_empty() => false,
            Self::HoldCart(it) => write_refusal_key(&it.cart, &kept.answers, key),
            Self::FramedHold(it) => write_refusal_key(&it, &kept.answers, key),
            Self::Settle(_) | Self::AnnouncePayment(_) => false,
        }
    }

    /// The reply after [`CommandProgress::NeedsRead`].
    pub(super) async fn reply_after_read(
        self,
        client: &Client,
        kept: &KeptAnswers,
    ) -> AdapterResult {
        match self {
            Self::HoldCart(it) => it.reply_after_read(client, kept).await,
            Self::FramedHold(it) => it.to_input().reply_after_read(client, kept).await,
            Self::Settle(it) => it.send(client).await,
            Self::AnnouncePayment(it) => it.send(client).await,
        }
    }

    #[inline]
    fn reply_without_read(
        self,
        answers: &[Answer],
        texts: AnswerTexts<'_>,
        refusals: &mut RefusalTexts,
    ) -> BatchReply {
        let reply_to = |input: &HoldCartInput| input.reply_without_read(answers, texts);
        // A refusal that names another cart is its user's own.
        let is_own =
            answers[0].status() == Some(Status::LimitReached) && !texts.get(0).id.is_empty();
        match self {
            Self::HoldCart(it) if is_own => reply_to(it),
            Self::HoldCart(it) => refusals
                .reply_to(&it.cart, answers, || reply_to(it))
                .unwrap_or_else(|| reply_to(it)),
            Self::FramedHold(it) if is_own => reply_to(&it.to_input()),
            Self::FramedHold(it) => {
                let shown = it.for_refusal();
                let shared = refusals.reply_to(&shown, answers, || reply_to(&shown.to_input()));
                shared.unwrap_or_else(|| reply_to(&it.to_input()))
            }
            Self::Settle(_) => SettleInput::reply_to(&answers[0], texts.get(0)),
            Self::AnnouncePayment(_) => BatchReply::Other(PayingInput::reply_to(&answers[0])),
        }
    }
}

/// Whether the reply to a hold names a waiting room, or a product on which another draws.
#[inline]
fn needs_names(answers: &[Answer]) -> bool {
    answers[0].status() == Some(Status::BadTicket)
        || answers.iter().any(|answer| answer.refusing_draw().is_some())
}

#[cfg(test)]
mod tests {
    use super::CommandProgress::{Answered, PutOff};
    use super::*;

    #[test]
    fn a_call_that_was_put_off_is_unavailable_only_if_another_has_its_answer() {
        let mut batch = [PutOff, PutOff];
        CommandProgress::release_answers(&mut batch);
        assert!(matches!(batch, [PutOff, PutOff]));
        batch[1] = Answered(BatchReply::Sold { sequence: 1, repeated: false, order: "a#1".into() });
        CommandProgress::release_answers(&mut batch);
        let statuses = batch.map(|it| AdapterReply::from(it.into_reply().unwrap()).report.status);
        assert_eq!(statuses, [ReportStatus::Unavailable, ReportStatus::Sold]);
    }
}
