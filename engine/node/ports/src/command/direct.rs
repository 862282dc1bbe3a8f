//! The commands that a net thread of the leader passes directly to its frontend: their items, and
//! the meaning of their answers.
//!
//! A net thread makes one attempt. An adapter thread makes all further ones with the client. Each
//! reserve and each basket is unmarked in all its attempts, so only the doubt must travel with it.

use sluice_client::passed_on::{outcome, visit_order, visit_reserve};
use sluice_client::{CancelOutcome, Client, ConfirmOutcome, Detailed, ReserveOutcome};
use sluice_json::views::with_cause;
use sluice_protocol::basket::VersionItem;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::outcome::Outcome;
use sluice_protocol::report::ReportStatus;
use sluice_protocol::request::ReservationIdItem;
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{Answer, ReservationId, Status};

use super::basket::NewBasketInput;
use super::carts::{ConfirmCartInput, HoldCartInput};
use super::customers::KeysValue;
use super::payments::{PayingInput, SettleInput};
use super::refusal_texts::RefusalTexts;
use super::reply::{AdapterReply, AdapterResult, BatchReply};
use super::reservations::{CancelInput, ConfirmInput};
use super::reserve::ReserveInput;
use super::values::{IdValue, InputValue, ProductValue};

/// A command that can take the direct way. Each needs the role `buy`.
#[derive(Clone, Copy)]
pub(crate) enum DirectCommand<'a> {
    Reserve(&'a ReserveInput),
    Basket(&'a NewBasketInput),
    HoldCart(&'a HoldCartInput),
    ConfirmCart(&'a ConfirmCartInput),
    Settle(&'a SettleInput),
    AnnouncePayment(&'a PayingInput),
    Confirm(&'a ConfirmInput),
    Cancel(&'a CancelInput),
}

/// The order in which the frontend gets the commands of one turn. A command that takes units must
/// not see a later confirm or cancel of its batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DirectStage {
    Take,
    Confirm,
    Cancel,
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
    NeedsRead(Box<[Answer]>),
    Answered(BatchReply),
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
            Self::Reserve(_) | Self::HoldCart(_) | Self::Basket(_) => DirectStage::Take,
            Self::ConfirmCart(_)
            | Self::Confirm(_)
            | Self::Settle(_)
            | Self::AnnouncePayment(_) => DirectStage::Confirm,
            Self::Cancel(_) => DirectStage::Cancel,
        }
    }

    #[inline]
    pub(crate) fn item_count(self) -> usize {
        match self {
            Self::Reserve(_)
            | Self::Confirm(_)
            | Self::Cancel(_)
            | Self::Settle(_)
            | Self::AnnouncePayment(_) => 1,
            Self::Basket(it) => it.item_count(),
            Self::HoldCart(it) => it.cart.frame_items(),
            Self::ConfirmCart(it) => it.cart.item_count(),
        }
    }

    /// Passes each item to `visit`. Does nothing if the command is invalid.
    #[inline]
    pub(crate) fn visit_items(self, mut visit: impl FnMut(RequestItems<'_>, TextFields<'_>)) {
        match self {
            Self::Reserve(ReserveInput::Plain(reserve)) => visit_reserve(reserve, visit),
            Self::Reserve(ReserveInput::Named(order)) => visit_order(order, visit),
            Self::Reserve(ReserveInput::TwoNotes(_)) => {}
            Self::Basket(it) => it.visit_items(visit),
            Self::HoldCart(it) => it.visit_items(visit),
            Self::ConfirmCart(it) => it.visit_items(visit),
            Self::Settle(it) => it.visit_item(visit),
            Self::AnnouncePayment(it) => it.visit_item(visit),
            Self::Confirm(it) => visit_texts(&it.id, it.product.as_ref(), |texts| {
                let keys = KeysValue::of(it.keys.as_ref());
                let texts = TextFields { keys, trace: it.traceparent.0.as_ref(), ..texts };
                let id = it.id.0.id();
                match it.version.get().map(|version| VersionItem::new(id, version)) {
                    Some(item) => visit(RequestItems::ConfirmVersion(&[item]), texts),
                    None => visit(RequestItems::Confirm(&[ReservationIdItem::new(id)]), texts),
                }
            }),
            Self::Cancel(it) => visit_texts(&it.id, it.product.as_ref(), |texts| {
                let texts = TextFields { trace: it.traceparent.0.as_ref(), ..texts };
                let item = ReservationIdItem::with_reason(it.id.0.id(), it.reason.get());
                visit(RequestItems::Cancel(&[item]), texts);
            }),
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
        if answers[0].is_paused() {
            return CommandProgress::NeedsRead(answers.into());
        }
        match self.reply_without_read(answers, texts, refusals) {
            Some(reply) if answers[0].is_forgotten_early() => CommandProgress::Answered(
                BatchReply::Other(AdapterReply::from(reply).forgotten_early()),
            ),
            Some(reply) => CommandProgress::Answered(reply),
            None => CommandProgress::NeedsRead(answers.into()),
        }
    }

    /// The reply after [`CommandProgress::NeedsRead`].
    pub(super) async fn reply_after_read(
        self,
        client: &Client,
        answers: &[Answer],
    ) -> AdapterResult {
        match self {
            Self::Reserve(it) => {
                let found: Detailed<ReserveOutcome> = outcome(it.id(), answers[0])?;
                Ok(it.complete(client, found.report()).await.into())
            }
            Self::Basket(it) => it.reply_after_read(client, answers).await,
            Self::HoldCart(it) => it.reply_after_read(client, answers).await,
            Self::ConfirmCart(it) => it.reply_after_read(client, answers).await,
            Self::Settle(it) => it.send(client).await,
            Self::AnnouncePayment(it) => it.send(client).await,
            Self::Confirm(it) => {
                let found: Detailed<ConfirmOutcome> = outcome(it.id.0.id(), answers[0])?;
                Ok(with_cause(client, it.id.0.id(), found.report()).await.into())
            }
            Self::Cancel(it) => Ok(reply_to::<CancelOutcome>(it.id.0.id(), answers[0])),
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
            Self::Reserve(it) => {
                let reply = BatchReply::from(outcome(it.id(), answers[0]));
                reply.incomplete_report().is_none().then_some(reply)
            }
            Self::Basket(it) => it.reply_without_read(answers),
            // A refusal that names another cart is its user's own.
            Self::HoldCart(it) if names_unpaid_cart(answers, texts) => {
                it.reply_without_read(answers, texts)
            }
            Self::HoldCart(it) => {
                refusals.reply_to(&it.cart, answers, || it.reply_without_read(answers, texts))
            }
            Self::ConfirmCart(it) => it.reply_without_read(answers),
            Self::Settle(_) => Some(SettleInput::reply_to(&answers[0], texts.get(0))),
            Self::AnnouncePayment(_) => Some(BatchReply::Other(PayingInput::reply_to(&answers[0]))),
            Self::Confirm(it) => {
                if let Ok(found) = outcome::<Detailed<ConfirmOutcome>>(it.id.0.id(), answers[0])
                    && let ConfirmOutcome::Confirmed { sequence, repeated: false, .. } =
                        found.outcome
                    && found.details.is_empty()
                {
                    return Some(BatchReply::Confirmed { sequence });
                }
                let reply = reply_to::<Detailed<ConfirmOutcome>>(it.id.0.id(), answers[0]);
                let lacks_cause = reply.report.status == ReportStatus::Cancelled;
                (!lacks_cause).then_some(BatchReply::Other(reply))
            }
            Self::Cancel(it) => {
                Some(BatchReply::Other(reply_to::<CancelOutcome>(it.id.0.id(), answers[0])))
            }
        }
    }
}

#[inline]
fn names_unpaid_cart(answers: &[Answer], texts: AnswerTexts<'_>) -> bool {
    answers[0].status() == Some(Status::LimitReached) && !texts.get(0).id.is_empty()
}

fn reply_to<O: Outcome>(id: ReservationId, answer: Answer) -> AdapterReply {
    match outcome::<O>(id, answer) {
        Ok(found) => found.report().into(),
        Err(error) => error.into(),
    }
}

/// A Redis command also names a product. It travels as a text, even if it is a number. The thread
/// of the replica compares it with the ledger, and removes it.
fn visit_texts(id: &IdValue, product: Option<&ProductValue>, visit: impl FnOnce(TextFields<'_>)) {
    let mut digits = itoa::Buffer::new();
    let product = match product {
        Some(ProductValue(key)) if key.text().is_some() => key.checked_bytes(),
        Some(ProductValue(key)) => Ok(digits.format(key.id().0).as_bytes()),
        None => Ok(&[][..]),
    };
    if let (Ok(id), Ok(product)) = (id.0.checked_bytes(), product) {
        visit(TextFields { id, product, ..TextFields::NONE });
    }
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
        batch[1] = Answered(BatchReply::Confirmed { sequence: 1 });
        CommandProgress::release_answers(&mut batch);
        let statuses = batch.map(|it| AdapterReply::from(it.into_reply().unwrap()).report.status);
        assert_eq!(statuses, [ReportStatus::Unavailable, ReportStatus::Confirmed]);
    }
}
