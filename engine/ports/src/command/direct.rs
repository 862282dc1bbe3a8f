//! The commands that a net thread of the leader passes directly to its frontend: their items, and
//! the meaning of their answers.
//!
//! A net thread makes one attempt. An adapter thread makes all further ones with the client. Each
//! reserve is unmarked in all its attempts, so only the doubt must travel with it.

use sluice_client::passed_on::{outcome, visit_order, visit_reserve};
use sluice_client::{CancelOutcome, ConfirmOutcome, Detailed};
use sluice_protocol::basket::VersionItem;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::outcome::Outcome;
use sluice_protocol::report::{Report, ReportStatus};
use sluice_protocol::request::ReservationIdItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, Status};

use super::values::{IdValue, InputValue, ProductValue};
use super::{AdapterCommand, AdapterReply, BatchReply, ReserveInput};

/// What is known about a command of a batch.
#[derive(Clone, Debug)]
pub(crate) enum CommandProgress {
    /// This node has done nothing.
    Open,
    /// An attempt may have been executed, or may still be.
    InDoubt,
    /// The command has an outcome, but its reply needs a read.
    NeedsRead(Box<Report>),
    Answered(BatchReply),
}

impl AdapterCommand {
    /// Whether the command has an item. All such commands need the role `buy`.
    #[inline]
    pub(crate) fn is_direct(&self) -> bool {
        matches!(self, Self::Reserve(_) | Self::Confirm(_) | Self::Cancel(_))
    }

    /// Passes the item to `visit`. Does nothing if the command is invalid or not direct.
    #[inline]
    pub(crate) fn visit_item(&self, visit: impl FnOnce(RequestItems<'_>, TextFields<'_>)) {
        match self {
            Self::Reserve(ReserveInput::Plain(reserve)) => visit_reserve(reserve, visit),
            Self::Reserve(ReserveInput::Named(order)) => visit_order(order, visit),
            Self::Confirm(it) => visit_texts(&it.id, it.product.as_ref(), |texts| {
                let texts = TextFields { trace: it.traceparent.0.as_ref(), ..texts };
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
            _ => {}
        }
    }

    /// Evaluates the answer to the item.
    #[inline]
    pub(crate) fn progress_after(&self, answer: Answer) -> CommandProgress {
        use CommandProgress::{Answered, InDoubt, NeedsRead, Open};
        let report = match (answer.status(), self) {
            (Some(Status::Busy | Status::Full | Status::NotLeader), _) => return Open,
            (Some(Status::OutcomeUnknown) | None, _) => return InDoubt,
            (_, Self::Reserve(it)) => {
                let reply = BatchReply::from(outcome(it.id(), answer));
                return match reply.incomplete_report() {
                    Some(report) => NeedsRead(report),
                    None => Answered(reply),
                };
            }
            (_, Self::Confirm(it)) => {
                match outcome::<Detailed<ConfirmOutcome>>(it.id.0.id(), answer)
                    .map(|it| it.report())
                {
                    Ok(it) if it.status == ReportStatus::Cancelled => return NeedsRead(it.into()),
                    result => result,
                }
            }
            (_, Self::Cancel(it)) => {
                outcome::<CancelOutcome>(it.id.0.id(), answer).map(|it| it.report())
            }
            _ => unreachable!("only a direct command has an item"),
        };
        Answered(BatchReply::Other(report.map_or_else(AdapterReply::from, AdapterReply::from)))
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
