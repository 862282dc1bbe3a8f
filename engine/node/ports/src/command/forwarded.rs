//! The commands of a batch that a net thread cannot complete. An adapter thread completes them with
//! the client.

use std::collections::HashMap;
use std::future::ready;
use std::time::{Duration, Instant};

use futures_util::future::Either::{Left, Right};
use futures_util::future::join_all;
use sluice_access::accounts::Login;
use sluice_client::Error;
use sluice_protocol::report::{ReportStatus, StatusClass};

use super::batch::PortBatch;
use super::direct::CommandProgress::{self, Answered, Forwarded, InDoubt, NeedsRead, Open, PutOff};
use super::direct::KeptAnswers;
use super::drops::with_message;
use super::execute::execute_all;
use super::{AdapterCommand, AdapterReply, BatchReply, SharedRefusal};
use crate::context::AdapterContext;

/// The time for a last attempt, if the first one has used nearly all of the deadline.
const TIME_LEFT_MIN: Duration = Duration::from_millis(100);

/// Commands of one connection.
pub(crate) struct ForwardedBatch {
    connection: u64,
    login: Login,
    commands: Vec<AdapterCommand>,
    /// One for each command, or none if the net thread has made no attempt.
    progress: Vec<CommandProgress>,
    started: Instant,
}

impl ForwardedBatch {
    /// Takes the commands that have no answer in `progress`, and notes their places there. Of the
    /// holds whose refusals need the same read, it takes only the first. Without any progress, it
    /// takes the whole batch.
    pub(crate) fn new(
        connection: u64,
        (login, batch): (&Login, PortBatch<'_>),
        progress: &mut [CommandProgress],
        started: Instant,
    ) -> Self {
        let whole = 0..if progress.is_empty() { batch.len() } else { 0 };
        let commands = whole.map(|index| batch.to_command(index)).collect();
        let mut taken =
            Self { connection, login: login.clone(), commands, progress: Vec::new(), started };
        let mut reads = HashMap::new();
        let mut key = Vec::new();
        for (index, own) in
            progress.iter_mut().enumerate().filter(|it| !matches!(it.1, Answered(_)))
        {
            let place = taken.commands.len();
            key.clear();
            if let NeedsRead(kept) = own
                && batch.direct(index).write_read_key(kept, &mut key)
            {
                if let Some(first) = reads.get(&key) {
                    *own = Forwarded(*first);
                    continue;
                }
                reads.insert(key.clone(), place);
                kept.is_shared = true;
            }
            taken.commands.push(batch.to_command(index));
            taken.progress.push(std::mem::replace(own, Forwarded(place)));
        }
        taken
    }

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
        let mut replies = Vec::new();
        for (command, progress) in self.commands.iter().zip(self.progress) {
            replies.push(match progress {
                Open | PutOff => Left(ready(next_retried())),
                InDoubt => Left(ready(after_doubt(next_retried()))),
                Answered(reply) => Left(ready(reply)),
                Forwarded(_) => unreachable!("a command is forwarded once"),
                NeedsRead(kept) => Right(Box::pin(read_rest(context, command, kept))),
            });
        }
        join_all(replies).await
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
    match with_message(context, command, reply).await {
        reply if kept.is_shared => BatchReply::Refused(SharedRefusal::new(reply)),
        reply => BatchReply::Other(reply),
    }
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
