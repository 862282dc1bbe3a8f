//! A batch that a net thread cannot complete. An adapter thread completes it with the client.

use std::future::ready;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::Either::{Left, Right};
use futures_util::future::join_all;
use sluice_access::accounts::Login;
use sluice_client::Error;
use sluice_client::passed_on::write_refusal_key;
use sluice_protocol::Status;
use sluice_protocol::report::{ReportStatus, StatusClass};

use super::direct::CommandProgress::{self, Answered, InDoubt, NeedsRead, Open, PutOff};
use super::direct::KeptAnswers;
use super::drops::with_message;
use super::execute::execute_all;
use super::{AdapterCommand, AdapterReply, BatchReply, SharedRefusal};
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
        count_unanswered(context, &replies);
        (connection, replies)
    }

    async fn retry(mut self, context: &AdapterContext) -> Vec<BatchReply> {
        let time_left = context.node.limits.deadline.saturating_sub(self.started.elapsed());
        let client = context.client().with_deadline(time_left.max(TIME_LEFT_MIN));
        let mut unfinished = Vec::new();
        for (command, progress) in self.commands.iter().zip(&mut self.progress) {
            // Only its sender can give the attempt up, and a copy could arrive after our answer.
            if matches!((command, &progress), (AdapterCommand::HoldCart(hold), InDoubt) if hold.cart.has_attempt())
            {
                *progress = Answered(BatchReply::Other(Error::Unanswered.into()));
            }
            if matches!(progress, Open | PutOff | InDoubt) {
                unfinished.push(command.clone());
            }
        }
        let mut retried =
            execute_all(context, &client, self.login.account(), &unfinished).await.into_iter();
        let mut next_retried = || retried.next().expect("each command has a reply");
        self.explain_tickets(context).await;
        let mut replies = Vec::new();
        for (command, progress) in self.commands.iter().zip(self.progress) {
            replies.push(match progress {
                Open | PutOff => Left(ready(next_retried())),
                InDoubt => Left(ready(after_doubt(next_retried()))),
                Answered(reply) => Left(ready(reply)),
                NeedsRead(kept) => Right(Box::pin(read_rest(context, command, kept))),
            });
        }
        join_all(replies).await
    }

    /// Answers the holds with a bad ticket. Those with the same refusal share its explanation.
    async fn explain_tickets(&mut self, context: &AdapterContext) {
        let mut known: Vec<(Vec<u8>, Arc<SharedRefusal>)> = Vec::new();
        let mut key = Vec::new();
        for (command, progress) in self.commands.iter().zip(&mut self.progress) {
            key.clear();
            if let (AdapterCommand::HoldCart(hold), NeedsRead(kept)) = (command, &progress)
                && kept.answers[0].status() == Some(Status::BadTicket)
                && write_refusal_key(&hold.cart, &kept.answers, &mut key)
            {
                let nth = known.iter().position(|(own, _)| *own == key).unwrap_or(known.len());
                if nth == known.len() {
                    let reply = read_rest(context, command, kept.clone()).await;
                    known.push((key.clone(), SharedRefusal::new(reply.into())));
                }
                *progress = Answered(BatchReply::Refused(Arc::clone(&known[nth].1)));
            }
        }
    }
}

/// Executes commands concurrently. Returns their replies in the order of the commands.
pub(crate) async fn execute_batch(
    context: &AdapterContext,
    login: &Login,
    commands: &[AdapterCommand],
) -> Vec<BatchReply> {
    let replies = execute_all(context, context.client(), login.account(), commands).await;
    count_unanswered(context, &replies);
    replies
}

fn count_unanswered(context: &AdapterContext, replies: &[BatchReply]) {
    for reply in replies {
        if let BatchReply::Other(reply) = reply
            && matches!(reply.report.status.class(), StatusClass::Unanswered)
        {
            context.node.metrics.requests_unanswered.inc();
        }
    }
}

async fn read_rest(
    context: &AdapterContext,
    command: &AdapterCommand,
    kept: KeptAnswers,
) -> BatchReply {
    let direct = command.direct().expect("only a direct command has answers");
    let (Ok(reply) | Err(reply)) = direct.reply_after_read(context.client(), &kept).await;
    BatchReply::Other(with_message(context, command, reply).await)
}

/// A reply that only says that its own attempts did nothing must not hide an earlier attempt.
fn after_doubt(reply: BatchReply) -> BatchReply {
    let reply = AdapterReply::from(reply);
    let status = reply.report.status;
    let is_undecided = matches!(status.class(), StatusClass::Later | StatusClass::Unanswered)
        || matches!(status, ReportStatus::Full | ReportStatus::Forbidden);
    BatchReply::Other(if is_undecided { Error::Unanswered.into() } else { reply })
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
