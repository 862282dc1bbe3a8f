//! The commands that a net thread of the leader passes directly to its frontend: their items, and
//! the meaning of their answers.
//!
//! A net thread makes one attempt. An adapter thread makes all further ones with the client. Each
//! hold is unmarked in all its attempts, so only the doubt must travel with it.

use sluice_client::Client;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::report::ReportStatus;
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{Answer, Status};

use super::carts::HoldCartInput;
use super::payments::{PayingInput, SettleInput};
use super::refusal_texts::RefusalTexts;
use super::reply::{AdapterReply, AdapterResult, BatchReply};

/// A command that can take the direct way. Each needs the role `buy`.
#[derive(Clone, Copy)]
pub(crate) enum DirectCommand<'a> {
    HoldCart(&'a HoldCartInput),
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
    Answered(BatchReply),
}

/// The answers to one command, after their frame has gone.
#[derive(Clone, Debug)]
pub(crate) struct KeptAnswers {
    pub(super) answers: Box<[Answer]>,
    /// The order that the first answer names, such as that of an unpaid cart.
    pub(super) order: Box<[u8]>,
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
            Self::Open | Self::PutOff | Self::InDoubt | Self::NeedsRead(_) => None,
        }
    }
}

impl DirectCommand<'_> {
    #[inline]
    pub(crate) fn stage(self) -> DirectStage {
        match self {
            Self::HoldCart(_) => DirectStage::Hold,
            Self::Settle(_) | Self::AnnouncePayment(_) => DirectStage::Payment,
        }
    }

    #[inline]
    pub(crate) fn item_count(self) -> usize {
        match self {
            Self::HoldCart(it) => it.cart.frame_items(),
            Self::Settle(_) | Self::AnnouncePayment(_) => 1,
        }
    }

    /// Passes each item to `visit`. Does nothing if the command is invalid.
    #[inline]
    pub(crate) fn visit_items(self, visit: impl FnMut(RequestItems<'_>, TextFields<'_>)) {
        match self {
            Self::HoldCart(it) => it.visit_items(visit),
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
        let needs_read = || {
            let order = texts.get(0).id.into();
            CommandProgress::NeedsRead(KeptAnswers { answers: answers.into(), order })
        };
        if answers[0].is_paused() {
            return needs_read();
        }
        match self.reply_without_read(answers, texts, refusals) {
            Some(reply) if answers[0].is_forgotten_early() => CommandProgress::Answered(
                BatchReply::Other(AdapterReply::from(reply).forgotten_early()),
            ),
            Some(reply) => CommandProgress::Answered(reply),
            None => needs_read(),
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
    ) -> Option<BatchReply> {
        match self {
            // A refusal that names another cart is its user's own.
            Self::HoldCart(it) if names_unpaid_cart(answers, texts) => {
                it.reply_without_read(answers, texts)
            }
            Self::HoldCart(it) => {
                refusals.reply_to(&it.cart, answers, || it.reply_without_read(answers, texts))
            }
            Self::Settle(_) => Some(SettleInput::reply_to(&answers[0], texts.get(0))),
            Self::AnnouncePayment(_) => Some(BatchReply::Other(PayingInput::reply_to(&answers[0]))),
        }
    }
}

#[inline]
fn names_unpaid_cart(answers: &[Answer], texts: AnswerTexts<'_>) -> bool {
    answers[0].status() == Some(Status::LimitReached) && !texts.get(0).id.is_empty()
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
