//! `sluice node promote` and `sluice node replace`: make a learner a voter.
//!
//! The leader refuses while the learner lags too much or does not answer. The command repeats the
//! request as long as the learner makes progress, and shows this progress. After the change, the
//! learner may still lack the last entries. The command reports success only when the learner has
//! stored the log up to its own promotion.

use std::time::{Duration, Instant};
use std::{io, thread};

use sluice_server::peers::operator::{
    ClusterStatus, MemberStatus, OperatorRequest, OperatorResponse,
};
use sluice_server::tls_mismatch::TlsMismatch;

use super::peer_client::{ClusterArgs, RETRY_INTERVAL, failed_change};
use crate::command::output::{CommandError, Exit, printer};

/// Maximum time for one request to the leader. After each request, the command checks the progress
/// of the learner.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// Minimum interval between two progress messages.
const REPORT_EVERY: Duration = Duration::from_secs(1);

/// The role of a member whose promotion is complete.
const VOTER: &str = "voter";

/// A deadline that starts again whenever the learner makes progress.
struct ProgressDeadline {
    /// How long the learner may make no progress.
    timeout: Duration,
    ends_at: Instant,
    /// The last log index and the snapshot bytes that the learner had at the last check.
    progress: Option<(u64, u64)>,
    last_report: Option<Instant>,
}

impl ProgressDeadline {
    fn new(timeout: Duration) -> Self {
        Self { timeout, ends_at: Instant::now() + timeout, progress: None, last_report: None }
    }

    fn is_over(&self) -> bool {
        Instant::now() >= self.ends_at
    }

    /// Checks the progress of the learner, and prints it at limited intervals.
    fn check_progress(&mut self, learner: &MemberStatus) {
        let Some(progress) = &learner.progress else { return };
        let current = Some((progress.match_index, progress.snapshot_sent));
        let before = std::mem::replace(&mut self.progress, current);
        if before.is_none() || before == current {
            return;
        }
        self.ends_at = Instant::now() + self.timeout;
        if self.last_report.is_none_or(|report| report.elapsed() >= REPORT_EVERY) {
            self.last_report = Some(Instant::now());
            let node = learner.node;
            printer::report(&match progress.snapshot_len {
                0 => format!("node {node} lags by {} log entries", progress.lag_entries),
                len => format!(
                    "node {node} has received {} of {len} snapshot bytes",
                    progress.snapshot_sent
                ),
            });
        }
    }
}

fn member(cluster: &ClusterStatus, node: u64) -> Option<&MemberStatus> {
    cluster.members.iter().find(|member| member.node == node)
}

impl ClusterArgs {
    /// Asks the leader to make `learner` a voter, and waits until the learner has stored the log up
    /// to this change. Returns the log index of the change.
    pub(crate) fn make_voter(
        &self,
        learner: u64,
        request: &OperatorRequest,
    ) -> Result<u64, CommandError> {
        let mut deadline = ProgressDeadline::new(self.deadline);
        let index = self.request_promotion(learner, request, &mut deadline)?;
        loop {
            // Only the leader knows the progress, and there may be no leader at the moment.
            let cluster = self.fetch_status(deadline.ends_at).ok();
            if let Some(status) = cluster.as_ref().and_then(|cluster| member(cluster, learner)) {
                let match_index =
                    status.progress.as_ref().map_or(0, |progress| progress.match_index);
                // A leader has no progress entry, because it has the whole log.
                if status.role == VOTER && (status.is_leader || match_index >= index) {
                    return Ok(index);
                }
                deadline.check_progress(status);
            }
            if deadline.is_over() {
                let message = format!(
                    "node {learner} votes since index {index}, but it is not known whether it has stored \
                    the log up to there: run `sluice node list` to see its progress"
                );
                return Err(
                    CommandError::new(Exit::Unavailable, "behind", message).field("index", index)
                );
            }
            thread::sleep(RETRY_INTERVAL);
        }
    }

    /// Repeats the request until the leader has made the change. Returns the log index of the
    /// change. If it was made earlier, returns the commit index instead.
    fn request_promotion(
        &self,
        learner: u64,
        request: &OperatorRequest,
        deadline: &mut ProgressDeadline,
    ) -> Result<u64, CommandError> {
        loop {
            let request_deadline = deadline.ends_at.min(Instant::now() + REQUEST_TIMEOUT);
            let answer = self.send_to_leader(request, request_deadline);
            if let Ok(OperatorResponse::MembershipChanged { index }) = answer {
                return Ok(index);
            }
            let (is_final, may_be_done) = match &answer {
                Ok(OperatorResponse::Refused { code, retryable, .. }) => {
                    (!retryable && code != "unresolved", code == done_code(request))
                }
                answer => (answer.as_ref().is_err_and(TlsMismatch::is_cause_of), false),
            };
            let cluster = self.fetch_status(deadline.ends_at).ok();
            // A follower may not know the latest members.
            let cluster = cluster.filter(|cluster| cluster.leader == cluster.node);
            if let Some(cluster) = &cluster {
                // The commit index is at least the index of the earlier change.
                if may_be_done && is_done(cluster, learner, request) {
                    return Ok(cluster.commit);
                }
                member(cluster, learner).inspect(|learner| deadline.check_progress(learner));
            }
            if may_be_done && cluster.is_none() {
                if deadline.is_over() {
                    return Err(failed_change(Err(io::Error::other("no leader is known"))));
                }
                thread::sleep(RETRY_INTERVAL);
            } else if is_final || deadline.is_over() {
                return Err(failed_change(answer));
            }
        }
    }
}

/// The refusal that the leader gives if an earlier command or attempt has made the change.
fn done_code(request: &OperatorRequest) -> &'static str {
    if matches!(request, OperatorRequest::Replace { .. }) { "removed" } else { "already_voter" }
}

/// Whether the members are as the request asks.
fn is_done(cluster: &ClusterStatus, learner: u64, request: &OperatorRequest) -> bool {
    let has_old_voter = matches!(request, OperatorRequest::Replace { node, .. } if member(cluster, *node).is_some());
    !has_old_voter && member(cluster, learner).is_some_and(|learner| learner.role == VOTER)
}
