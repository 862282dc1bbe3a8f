//! A batch that a net thread cannot complete. An adapter thread completes it with the client.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use sluice_access::accounts::Login;
use sluice_client::{Client, Error};
use sluice_json::views::with_cause;
use sluice_protocol::outcome::Outcome;
use sluice_protocol::report::{Report, ReportStatus, StatusClass};

use super::direct::CommandProgress::{self, Answered, InDoubt, NeedsRead, Open};
use super::execute::execute_all;
use super::{AdapterCommand, BatchReply};
use crate::context::AdapterContext;

/// The time for a last attempt, if the first one has used nearly all of the deadline.
const TIME_LEFT_MIN: Duration = Duration::from_millis(100);

/// The commands of one connection.
pub(crate) struct ForwardedBatch {
    pub(crate) connection: u64,
    pub(crate) login: Login,
    pub(crate) commands: Vec<AdapterCommand>,
    /// One for each command, or none if the net thread has made no attempt.
    pub(crate) progress: Vec<CommandProgress>,
    pub(crate) started: Instant,
}

impl ForwardedBatch {
    /// Returns the connection, and a reply for each command.
    pub(crate) async fn complete(self, context: &AdapterContext) -> (u64, Vec<BatchReply>) {
        let connection = self.connection;
        let replies = if self.progress.is_empty() {
            execute_all(context, context.client(), self.login.account(), &self.commands).await
        } else {
            Box::pin(self.retry(context)).await
        };
        for reply in &replies {
            if let BatchReply::Other(reply) = reply
                && matches!(reply.report.status.class(), StatusClass::Unanswered)
            {
                context.node.metrics.requests_unanswered.inc();
            }
        }
        (connection, replies)
    }

    async fn retry(self, context: &AdapterContext) -> Vec<BatchReply> {
        let time_left = context.node.limits.deadline.saturating_sub(self.started.elapsed());
        let client = context.client().with_deadline(time_left.max(TIME_LEFT_MIN));
        let all = self.commands.iter().zip(&self.progress);
        let open: Vec<_> =
            all.filter(|it| matches!(it.1, Open | InDoubt)).map(|it| it.0.clone()).collect();
        let mut retried =
            execute_all(context, &client, self.login.account(), &open).await.into_iter();
        let mut next = || retried.next().expect("each command has a reply");
        let mut replies = Vec::new();
        for (command, progress) in self.commands.iter().zip(self.progress) {
            let known = match progress {
                Open => Ok(next()),
                InDoubt => Ok(after_doubt(next())),
                Answered(reply) => Ok(reply),
                NeedsRead(report) => Err(report),
            };
            replies.push(async move {
                match known {
                    Ok(reply) => reply,
                    Err(report) => Box::pin(read_rest(context.client(), command, *report)).await,
                }
            });
        }
        join_all(replies).await
    }
}

async fn read_rest(client: &Client, command: &AdapterCommand, report: Report) -> BatchReply {
    let report = match command {
        AdapterCommand::Reserve(input) => input.complete(client, report).await,
        AdapterCommand::Confirm(input) => with_cause(client, input.id.0.id(), report).await,
        _ => report,
    };
    BatchReply::Other(report.into())
}

/// A reply that only says that its own attempts did nothing must not hide an earlier attempt.
fn after_doubt(reply: BatchReply) -> BatchReply {
    let status = match &reply {
        BatchReply::Reserve(outcome) => outcome.report().status,
        BatchReply::Other(reply) => reply.report.status,
    };
    let is_undecided = matches!(status.class(), StatusClass::Later | StatusClass::Unanswered)
        || matches!(status, ReportStatus::Full | ReportStatus::Forbidden);
    if is_undecided { BatchReply::Other(Error::Unanswered.into()) } else { reply }
}

#[cfg(test)]
mod tests {
    use sluice_protocol::report::ReportStatus::*;

    use super::*;

    #[test]
    fn only_an_outcome_ends_the_doubt_about_an_earlier_attempt() {
        let undecided = [Unavailable, Queueing, Limited, Full, Forbidden]
            .map(|status| (status, OutcomeUnknown));
        for (status, expected) in undecided.into_iter().chain([Reserved, SoldOut].map(|s| (s, s))) {
            let reply = after_doubt(BatchReply::Other(status.into()));
            assert!(matches!(reply, BatchReply::Other(it) if it.report.status == expected));
        }
    }
}
