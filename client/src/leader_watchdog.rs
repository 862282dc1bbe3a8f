//! Watches a leader that does not respond. Checks whether it is alive, and whether another node has
//! become the leader.
//!
//! The server may use the whole time budget of a request before it replies, so silence alone does
//! not prove a failure. After 50 ms the watchdog sends a ping. If the ping is not answered either,
//! it asks the other servers for the leader, while the connection stays open. The client only
//! switches to a server that claims to be the leader itself. Deliberately not here: closing a
//! connection that has no replacement. The connection loop does that when a reply is overdue.

use std::future::pending;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::connection_context::ConnectionContext;
use crate::handshake::EstablishedConnection;
use crate::leader_search::find_leader;
use crate::router::KnownServer;
use crate::session::ClientSession;

/// How long a server may be silent while replies are outstanding before a ping is sent.
const PING_AFTER: Duration = Duration::from_millis(50);

/// How long a server may be silent before the other servers are asked for the leader.
const SEARCH_AFTER: Duration = Duration::from_millis(100);

/// The watchdog of one connection. The connection loop calls [`Self::check`] at the time that
/// [`Self::next_check_at`] returns, and [`Self::cancel_search`] after each received message. While
/// it waits for its socket, it also waits for [`Self::new_leader`].
pub(crate) struct LeaderWatchdog {
    context: Arc<ConnectionContext>,
    server: KnownServer,
    /// `false` if the watchdog does nothing: there is no other server to ask, or the connection
    /// does not need the leader.
    is_enabled: bool,
    /// The value of `ClientSession::silent_since` when the last ping was due. It identifies a
    /// period of silence, so that the watchdog sends only one ping in each period.
    pinged_silence_start: Option<Instant>,
    search: Option<Pin<Box<dyn Future<Output = EstablishedConnection> + Send>>>,
}

impl LeaderWatchdog {
    pub(crate) fn new(context: Arc<ConnectionContext>, server: KnownServer) -> Self {
        let is_enabled = context.router.has_other_than(&server.address);
        Self { context, server, is_enabled, pinged_silence_start: None, search: None }
    }

    /// Creates a watchdog that does nothing.
    pub(crate) fn disabled(context: Arc<ConnectionContext>, server: KnownServer) -> Self {
        Self { context, server, is_enabled: false, pinged_silence_start: None, search: None }
    }

    /// Returns the time of the next check.
    pub(crate) fn next_check_at(&self, session: &ClientSession) -> Option<Instant> {
        if !self.is_enabled || self.search.is_some() {
            return None;
        }
        let silent_since = session.silent_since()?;
        let has_pinged = self.pinged_silence_start == Some(silent_since);
        Some(silent_since + if has_pinged { SEARCH_AFTER } else { PING_AFTER })
    }

    /// Sends a ping or starts the search if it is due. A ping is only written if `out` is empty, so
    /// that pings do not accumulate while the socket is blocked.
    pub(crate) fn check(&mut self, session: &mut ClientSession, now: Instant, out: &mut Vec<u8>) {
        if self.next_check_at(session).is_none_or(|at| at > now) {
            return;
        }
        let silent_since = session.silent_since();
        if self.pinged_silence_start == silent_since {
            self.search =
                Some(Box::pin(find_other_leader(Arc::clone(&self.context), self.server.clone())));
            return;
        }
        self.pinged_silence_start = silent_since;
        if out.is_empty() {
            session.write_ping(now, out);
        }
    }

    /// Ends the search, because the server has responded.
    pub(crate) fn cancel_search(&mut self) {
        self.search = None;
    }

    /// Waits until another leader is found.
    pub(crate) async fn new_leader(&mut self) -> EstablishedConnection {
        match &mut self.search {
            Some(search) => search.await,
            None => pending().await,
        }
    }
}

async fn find_other_leader(
    context: Arc<ConnectionContext>,
    avoid: KnownServer,
) -> EstablishedConnection {
    match find_leader(&context, Some(&avoid)).await {
        Ok(connection) => connection,
        // No other server can serve this client, so the connection stays open.
        Err(_) => pending().await,
    }
}
