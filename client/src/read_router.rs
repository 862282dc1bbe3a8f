//! Distributes reads over all servers of the URL, round-robin. If none of them answers, the caller
//! asks the leader.
//!
//! A server may be unable to answer a read, because it is cut off from the leader, or does not
//! respond. The router then avoids it for a while and asks the next one. A read
//! changes nothing, so it can be repeated. Deliberately not here: the connections to the leader.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use sluice_protocol::Status;
use tokio::time::Instant;

use crate::call::{CallReply, CallRequest};
use crate::connection::{ConnectionHandle, Route};
use crate::connection_context::ConnectionContext;
use crate::url::ServerAddress;

/// Selects the servers that answer reads. With both choices, an answer includes all changes that
/// were committed before the call started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReadFrom {
    /// The leader answers. This is the default.
    #[default]
    Leader,
    /// The servers of the URL answer in turn, which spreads the load. The leader answers if they
    /// cannot.
    Any,
}

/// The longest time to wait for one server before the next one is asked.
const READ_ATTEMPT_TIMEOUT: Duration = Duration::from_millis(300);

/// How long a server is avoided after its first failure. The time doubles with each further
/// failure, up to 4 s.
const BACKOFF_MIN: Duration = Duration::from_millis(250);
const BACKOFF_DOUBLINGS_MAX: u32 = 4;

/// One connection to each server of the URL, with its recent failures.
#[derive(Debug)]
pub(crate) struct ReadRouter {
    servers: Vec<ReadServer>,
    next_server: AtomicUsize,
    /// If it is set, the server that its router knows as the leader is left out.
    spares_leader_of: Option<Arc<ConnectionContext>>,
}

/// One server of the URL: its connection and its recent failures.
#[derive(Debug)]
struct ReadServer {
    address: ServerAddress,
    connection: ConnectionHandle,
    backoff: Mutex<ServerBackoff>,
}

/// The recent failures of one server.
#[derive(Clone, Copy, Debug, Default)]
struct ServerBackoff {
    /// The number of failures since the server last answered.
    failures: u32,
    /// The router does not use the server before this time.
    retry_at: Option<Instant>,
}

impl ServerBackoff {
    fn is_avoided_at(&self, now: Instant) -> bool {
        self.retry_at.is_some_and(|retry_at| retry_at > now)
    }

    /// Records a failure. A failure while the server is already avoided is ignored. So concurrent
    /// calls that fail together count as one failure.
    fn record_failure(&mut self, now: Instant) {
        if !self.is_avoided_at(now) {
            self.retry_at =
                Some(now + BACKOFF_MIN * (1 << self.failures.min(BACKOFF_DOUBLINGS_MAX)));
            self.failures += 1;
        }
    }
}

impl ReadRouter {
    /// Starts a task for each server. Each connects when it receives its first read.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub(crate) fn open(context: &Arc<ConnectionContext>, addresses: Vec<ServerAddress>) -> Self {
        let new_server = |address: ServerAddress| ReadServer {
            address: address.clone(),
            connection: ConnectionHandle::open(Arc::clone(context), Route::Address(address)),
            backoff: Mutex::default(),
        };
        Self {
            servers: addresses.into_iter().map(new_server).collect(),
            next_server: AtomicUsize::new(0),
            spares_leader_of: None,
        }
    }

    /// Like [`Self::open`], for all servers of the URL that do not lead.
    pub(crate) fn open_followers(context: &Arc<ConnectionContext>) -> Self {
        let all = Self::open(context, context.router.addresses());
        Self { spares_leader_of: Some(Arc::clone(context)), ..all }
    }

    /// Asks the servers one after the other. Returns `None` if none of them answered in its share
    /// of the time.
    pub(crate) async fn read(&self, request: &CallRequest, deadline: Instant) -> Option<CallReply> {
        let start = self.next_server.fetch_add(1, Ordering::Relaxed);
        let count = self.servers.len();
        let spared = self.spares_leader_of.as_ref().and_then(|it| it.router.leader(None));
        for offset in 0..count {
            let server = &self.servers[start.wrapping_add(offset) % count];
            let now = Instant::now();
            if server.backoff().is_avoided_at(now) || spared.as_ref() == Some(&server.address) {
                continue;
            }
            // The remaining time is divided equally among the remaining servers and the leader.
            let shares = u32::try_from(count - offset).expect("a URL has few addresses") + 1;
            let share = deadline.saturating_duration_since(now) / shares;
            let attempt_deadline = now + share.min(READ_ATTEMPT_TIMEOUT);
            match server.connection.call(request.clone(), attempt_deadline).await {
                Ok(reply) if is_final(&reply) => {
                    server.backoff().failures = 0;
                    return Some(reply);
                }
                _ => server.backoff().record_failure(Instant::now()),
            }
        }
        None
    }
}

impl ReadServer {
    fn backoff(&self) -> MutexGuard<'_, ServerBackoff> {
        self.backoff.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns whether the server was able to answer the read.
fn is_final(reply: &CallReply) -> bool {
    reply.answer().is_none_or(|answer| {
        let status = answer.status();
        !matches!(
            status,
            None | Some(Status::Busy | Status::Full | Status::NotLeader | Status::OutcomeUnknown)
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failing_server_is_avoided_for_longer_each_time_up_to_a_maximum() {
        let mut backoff = ServerBackoff::default();
        let mut now = Instant::now();
        assert!(!backoff.is_avoided_at(now));
        for expected_ms in [250, 500, 1_000, 2_000, 4_000, 4_000] {
            backoff.record_failure(now);
            backoff.record_failure(now);
            assert!(backoff.is_avoided_at(now + Duration::from_millis(expected_ms - 1)));
            now += Duration::from_millis(expected_ms);
            assert!(!backoff.is_avoided_at(now), "{expected_ms} ms");
        }
    }
}
