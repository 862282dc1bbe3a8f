//! Logs the changes that operators send to the client port, with the name of their account.
//!
//! Each frame causes two messages with the same connection and correlation. The first one is
//! written before the frame is executed, so that a crash cannot hide a change. The second one
//! contains the statuses of the answers.
//!
//! The items are logged with `Debug`, which must hide their secrets and quote their names.

use sluice_access::AUDIT_TARGET;
use sluice_access::role::Account;
use sluice_adapter::audit_text;
use sluice_core::frontend::{FrameReply, ReplyTarget};
use sluice_core::request::FrameTexts;
use sluice_core::session::RequestItems;
use sluice_protocol::payment::SettleItem;

/// The changes of one net thread that have no answer yet. The thread calls [`Self::record_request`]
/// for each allowed frame, and [`Self::record_reply`] for each reply.
#[derive(Debug, Default)]
pub(super) struct ChangeAudit {
    /// The frame of each change, and the name of its account.
    unanswered: Vec<(ReplyTarget, String)>,
}

impl ChangeAudit {
    /// Logs the frame if it is a change.
    pub(super) fn record_request(
        &mut self,
        account: &Account,
        target: ReplyTarget,
        items: RequestItems<'_>,
        texts: &FrameTexts,
    ) {
        // Each sink repeats this request every few seconds, and it only adds detail to the events.
        let is_routine = matches!(items, RequestItems::RecordCatalogue(_));
        let is_logged = is_change(items) || account.acts_for_buyer(items.operation());
        if is_routine || !(is_logged || settles_anew(items)) {
            return;
        }
        let account = &account.name;
        let ReplyTarget { connection, correlation, operation, .. } = target;
        let steering = steering_text(items);
        // A takeover has millions of orders, with the names and notes of their buyers.
        let (items, listed): (&dyn std::fmt::Debug, _) = match items {
            RequestItems::TakeOver(rows) => (&rows.len(), 0),
            RequestItems::ImportBuyers(rows) => (&rows.len(), 0),
            // The name must not stay in this log.
            RequestItems::ForgetUser(_) => (&items, 0),
            _ => (&items, items.len()),
        };
        let texts: Vec<_> = (0..listed).map(|nth| texts.get(nth)).collect();
        let has_texts = texts.iter().any(|texts| !texts.is_empty());
        let texts = has_texts.then(|| tracing::field::display(audit_text(&texts)));
        let items = steering.unwrap_or_else(|| audit_text(items));
        tracing::info!(
            target: AUDIT_TARGET, %account, request = ?operation, connection, correlation, %items,
            texts,
            "an operator sent a change"
        );
        self.unanswered.push((target, account.to_owned()));
    }

    /// Logs the reply if it belongs to a change.
    pub(super) fn record_reply(&mut self, reply: &FrameReply) {
        let is_same = |(target, _): &(ReplyTarget, String)| *target == reply.target;
        let Some(index) = self.unanswered.iter().position(is_same) else { return };
        let (ReplyTarget { connection, correlation, operation, .. }, account) =
            self.unanswered.remove(index);
        let mut runs = Vec::new();
        reply.items.visit_answers(|answers| {
            for run in answers.chunk_by(|answer, next| answer.status() == next.status()) {
                let status = run[0].status().expect("this node knows the statuses of its answers");
                runs.push(format!("{} {status:?}", run.len()));
            }
        });
        tracing::info!(
            target: AUDIT_TARGET, %account, request = ?operation, connection, correlation,
            statuses = %runs.join(", "), "the node answered a change"
        );
    }
}

/// The item itself has the action as a number, and the message as bytes.
fn steering_text(items: RequestItems<'_>) -> Option<String> {
    let RequestItems::SteerSale(item) = items else { return None };
    Some(format!("{}, name: {:?}", audit_text(&item.action()?), item.name.as_str()))
}

/// The one request of a shop that is logged: staff have decided that no earlier answer counts.
fn settles_anew(items: RequestItems<'_>) -> bool {
    matches!(items, RequestItems::Settle(items) if items.iter().any(SettleItem::is_anew))
}

fn is_change(items: RequestItems<'_>) -> bool {
    match items {
        // With both values 0, the request only reads the limits.
        RequestItems::RaiseLimits(item) => item.records_max() != 0 || item.retention_ms() != 0,
        // The commit makes the change, which can have thousands of parts.
        RequestItems::StageDrop(_) => false,
        RequestItems::CommitDrop(item) => !item.is_preview(),
        _ => items.operation().declaration().is_audited(),
    }
}
