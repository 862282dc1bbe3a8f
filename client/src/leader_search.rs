//! Searches for the leader: which servers are asked, in which order, and how often.
//!
//! - The client uses a server that claims to be the leader. If a server names another server as the
//!   leader, the client asks that server next.
//! - If a server does not answer within 40 ms, the next one is asked in parallel.
//! - After a failed server, the next one is asked without a pause. While some servers answer but
//!   none is the leader, they are asked in turn, one every 20 to 40 ms. While no server answers,
//!   the pauses grow to about a tenth of a second.
//! - Only one connection of a client searches at a time. The others wait for its result.
//!
//! So a client finds a new leader within a tenth of a second. Each server receives at most about
//! fifty requests per second from a client, however many connections the client has. Deliberately
//! not here: the waiting calls ([`crate::connection`]).

use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;
use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until};

use crate::connection_context::ConnectionContext;
use crate::handshake::{EstablishedConnection, handshake};
use crate::pauses::{connect_pause, poll_pause};
use crate::router::{KnownServer, Router};
use crate::server_failure::ServerFailure;
use crate::url::ServerAddress;

/// How long to wait for a handshake before the next server is asked in parallel.
const HEDGE_DELAY: Duration = Duration::from_millis(40);

/// How long to wait for the handshake with the known leader. After this time, the client asks the
/// other servers which node is the leader.
const KNOWN_LEADER_TIMEOUT: Duration = Duration::from_millis(250);

/// The first timeout for connecting and the handshake. It grows after each round in which no server
/// answers: 1 s, 2 s, and at most 3 s ([`HANDSHAKE_TIMEOUT_FACTOR_MAX`]).
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(1);
const HANDSHAKE_TIMEOUT_FACTOR_MAX: u32 = 3;

/// No server of the URL can ever serve this client, so a longer search cannot help.
#[derive(Debug)]
pub(crate) struct NoUsableServer;

/// Searches until it finds a leader. `avoid` is a leader that has stopped responding: the search
/// does not return this server.
pub(crate) async fn find_leader(
    context: &ConnectionContext,
    avoid: Option<&KnownServer>,
) -> Result<EstablishedConnection, NoUsableServer> {
    let router = &context.router;
    if router.useless_connections() == 0
        && let Some(connection) = probe_known_leader(context, avoid).await
    {
        return Ok(connection);
    }
    let _search_lock = router.lock_search().await;
    // Some servers accept connections but do not serve calls. The client pauses before it tries
    // such a server again, in the same way as for a server that refuses connections.
    if let Some(earlier_failures) = router.useless_connections().checked_sub(1) {
        sleep(connect_pause(earlier_failures, &context.jitter)).await;
    }
    match probe_known_leader(context, avoid).await {
        Some(connection) => Ok(connection),
        None => LeaderSearch::new(context, avoid).run().await,
    }
}

/// Connects to the leader that another connection has found, if there is one.
async fn probe_known_leader(
    context: &ConnectionContext,
    avoid: Option<&KnownServer>,
) -> Option<EstablishedConnection> {
    let address = context.router.leader(avoid)?;
    let result = handshake(context, address.clone(), KNOWN_LEADER_TIMEOUT).await;
    match record_probe(&context.router, &address, result, avoid) {
        ProbeResult::Leader(connection) => Some(*connection),
        ProbeResult::Follower(_) | ProbeResult::Failed => None,
    }
}

/// The result of asking one server.
enum ProbeResult {
    Leader(Box<EstablishedConnection>),
    /// The server is not the leader. Contains two possible addresses of the leader: the one at
    /// which this client last reached it, and the one that the server reports.
    Follower([Option<ServerAddress>; 2]),
    Failed,
}

/// Interprets the result of the handshake with a server, and records it in the router.
fn record_probe(
    router: &Router,
    address: &ServerAddress,
    result: Result<EstablishedConnection, ServerFailure>,
    avoid: Option<&KnownServer>,
) -> ProbeResult {
    let connection = match result {
        Ok(connection) => connection,
        Err(failure) => {
            router.record_failure(address, failure);
            return ProbeResult::Failed;
        }
    };
    let welcome = &connection.server;
    let server = KnownServer { address: address.clone(), node: welcome.node };
    router.record_server(server.clone());
    let is_allowed = |node| avoid.is_none_or(|avoid| avoid.node != node);
    if welcome.is_leader() && is_allowed(welcome.node) {
        router.record_leader(server);
        return ProbeResult::Leader(Box::new(connection));
    }
    router.record_failure(
        address,
        ServerFailure::NotLeader { node: welcome.node, leader: welcome.leader },
    );
    match welcome.leader.filter(|leader| is_allowed(*leader)) {
        Some(leader) => {
            ProbeResult::Follower([router.address_of(leader), welcome.leader_address.clone()])
        }
        None => ProbeResult::Follower([None, None]),
    }
}

/// A handshake in progress.
type HandshakeFuture<'a> =
    Pin<Box<dyn Future<Output = Result<EstablishedConnection, ServerFailure>> + Send + 'a>>;

/// A search in progress. It asks the servers in rounds, and each server at most once in a round.
struct LeaderSearch<'a> {
    context: &'a ConnectionContext,
    avoid: Option<&'a KnownServer>,
    in_flight: Vec<(ServerAddress, HandshakeFuture<'a>)>,
    /// Servers that are not yet asked in this round.
    remaining: VecDeque<ServerAddress>,
    /// Servers that were asked in this round.
    probed: Vec<ServerAddress>,
    /// The address that was last named as the leader.
    suggested_leader: Option<ServerAddress>,
    /// Whether any server has answered in this round.
    any_answered: bool,
    /// The number of rounds in which no server answered.
    unanswered_rounds: u32,
    /// The time at which the next server is asked, even if others have not answered.
    next_probe_at: Instant,
}

impl<'a> LeaderSearch<'a> {
    fn new(context: &'a ConnectionContext, avoid: Option<&'a KnownServer>) -> Self {
        Self {
            context,
            avoid,
            in_flight: Vec::new(),
            remaining: context.router.search_order(avoid).into(),
            probed: Vec::new(),
            suggested_leader: None,
            any_answered: false,
            unanswered_rounds: 0,
            next_probe_at: Instant::now(),
        }
    }

    async fn run(mut self) -> Result<EstablishedConnection, NoUsableServer> {
        loop {
            tokio::select! {
                biased;
                (address, result) = first_finished(&mut self.in_flight), if !self.in_flight.is_empty() => {
                    match record_probe(&self.context.router, &address, result, self.avoid) {
                        ProbeResult::Leader(connection) => return Ok(*connection),
                        ProbeResult::Follower(addresses) => self.follow_suggestion(addresses),
                        ProbeResult::Failed if self.context.router.is_permanently_unusable() => {
                            // Because of this count, the next search starts with a pause.
                            self.context.router.count_useless_connection();
                            return Err(NoUsableServer);
                        }
                        ProbeResult::Failed => self.skip_failed(&address),
                    }
                }
                () = sleep_until(self.next_probe_at) => self.probe_next(),
            }
        }
    }

    /// Asks the next server, or starts the next round if all servers were asked.
    fn probe_next(&mut self) {
        let now = Instant::now();
        self.next_probe_at = now + HEDGE_DELAY;
        let Some(address) = self.remaining.pop_front() else { return self.begin_round(now) };
        let timeout =
            HANDSHAKE_TIMEOUT * (1 + self.unanswered_rounds).min(HANDSHAKE_TIMEOUT_FACTOR_MAX);
        self.probed.push(address.clone());
        self.in_flight.push((address.clone(), Box::pin(handshake(self.context, address, timeout))));
    }

    /// Starts the next round after all servers were asked. Servers that have not answered yet are
    /// not asked again.
    fn begin_round(&mut self, now: Instant) {
        self.probed = self.in_flight.iter().map(|(address, _)| address.clone()).collect();
        self.remaining = self.context.router.search_order(self.avoid).into();
        self.remaining.retain(|address| !self.probed.contains(address));
        if self.remaining.is_empty() {
            return;
        }
        // If servers answered, there was already a pause after each answer.
        self.next_probe_at = now;
        if !self.any_answered {
            self.next_probe_at += connect_pause(self.unanswered_rounds, &self.context.jitter);
            self.unanswered_rounds += 1;
        }
        self.any_answered = false;
        self.suggested_leader = None;
    }

    /// Handles the answer of a server that is not the leader. `leader_addresses` are the possible
    /// addresses of the leader. The first that was not asked in this round is asked next.
    fn follow_suggestion(&mut self, leader_addresses: [Option<ServerAddress>; 2]) {
        self.any_answered = true;
        match leader_addresses.into_iter().flatten().find(|leader| !self.probed.contains(leader)) {
            Some(leader) => {
                self.remaining.retain(|address| *address != leader);
                self.remaining.push_front(leader.clone());
                self.suggested_leader = Some(leader);
                self.next_probe_at = Instant::now();
            }
            None => self.next_probe_at = Instant::now() + poll_pause(&self.context.jitter),
        }
    }

    /// Handles a failed server. If it is the server that was asked last, the next one is asked at
    /// once. If the failed server had been named as the leader, there is a short pause first. The
    /// reason is that after a crash, the other servers still name the dead leader for some time.
    /// Without the pause, the client would alternate between them and the dead leader in a busy
    /// loop.
    fn skip_failed(&mut self, address: &ServerAddress) {
        if self.probed.last() == Some(address) {
            let was_suggested = self.suggested_leader.as_ref() == Some(address);
            let pause =
                if was_suggested { poll_pause(&self.context.jitter) } else { Duration::ZERO };
            self.next_probe_at = Instant::now() + pause;
        }
    }
}

/// Waits for the first handshake to finish and removes it from the list.
async fn first_finished(
    handshakes: &mut Vec<(ServerAddress, HandshakeFuture<'_>)>,
) -> (ServerAddress, Result<EstablishedConnection, ServerFailure>) {
    poll_fn(|context| {
        for index in 0..handshakes.len() {
            if let Poll::Ready(result) = handshakes[index].1.as_mut().poll(context) {
                let (address, _) = handshakes.swap_remove(index);
                return Poll::Ready((address, result));
            }
        }
        Poll::Pending
    })
    .await
}
