//! The task of one connection. It connects to a server, sends calls there, and connects to another
//! server when necessary.
//!
//! The task ends when the last client that uses it is dropped. While there are no calls it waits
//! without a timer. If the server closes an idle connection, the task connects again only for the
//! next call. A connection leads either to the leader or, for queries, to a fixed address.
//!
//! Deliberately not here: sending and receiving ([`crate::connection_loop`]), the search for the
//! leader ([`crate::leader_search`]), and retries ([`crate::retry_policy`]).

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use sluice_protocol::operation::Operation;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout_at};

use crate::call::{CallFailure, CallReply, CallRequest};
use crate::call_queue::CallQueue;
use crate::connection_context::ConnectionContext;
use crate::connection_loop::{ConnectionLoop, DisconnectReason};
use crate::handshake::{EstablishedConnection, handshake};
use crate::leader_search::{NoUsableServer, find_leader};
use crate::leader_watchdog::LeaderWatchdog;
use crate::reply_channel::{self, ReplyReceiver};
use crate::router::KnownServer;
use crate::send_queues::QueuedCall;
use crate::server_failure::ServerFailure;
use crate::session::ServerLimits;
use crate::url::ServerAddress;

/// If the search for a leader takes longer than this, new calls prefer other connections. During
/// the search, the task also checks at this interval whether a call is still waiting.
const SEARCH_SLOW_AFTER: Duration = Duration::from_millis(100);

/// A connection is useless if its server says sooner than this that there is no leader.
const USEFUL_CONNECTION_TIME_MIN: Duration = Duration::from_millis(20);

/// The timeout of the handshake for a connection that only answers queries. It is short, because
/// other servers can answer too.
const READ_HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(1);

/// Where a connection leads to.
#[derive(Clone, Debug)]
pub(crate) enum Route {
    /// To the present leader.
    Leader,
    /// To this address, whether it is the leader or not.
    Address(ServerAddress),
}

/// The client's handle of one connection: the queue of calls, and the state that the task
/// publishes.
#[derive(Debug)]
pub(crate) struct ConnectionHandle {
    queue: mpsc::Sender<QueuedCall>,
    state: Arc<SharedConnectionState>,
}

/// The state that the task of a connection publishes for its clients.
#[derive(Debug)]
struct SharedConnectionState {
    is_failing: AtomicBool,
    /// The limits of the last server, or those of the protocol before the first connection.
    limits: Mutex<ServerLimits>,
    server: Mutex<Option<ServerAddress>>,
}

impl ConnectionHandle {
    /// Starts the task on the current runtime.
    ///
    /// # Panics
    /// If it is called outside of a tokio runtime.
    pub(crate) fn open(context: Arc<ConnectionContext>, route: Route) -> Self {
        let (handle, task) = Self::new(context, route);
        tokio::spawn(task.run());
        handle
    }

    /// Connects to this address, whether it is the leader or not, and then starts the task.
    ///
    /// # Panics
    /// If it is called outside of a tokio runtime.
    pub(crate) async fn connect(
        context: Arc<ConnectionContext>,
        address: ServerAddress,
        time_limit: Duration,
    ) -> Result<Self, ServerFailure> {
        let connection = handshake(&context, address.clone(), time_limit).await?;
        let (handle, task) = Self::new(context, Route::Address(address));
        tokio::spawn(task.run_with(connection));
        Ok(handle)
    }

    fn new(context: Arc<ConnectionContext>, route: Route) -> (Self, ConnectionTask) {
        let (queue, call_queue) = CallQueue::new();
        let state = Arc::new(SharedConnectionState {
            is_failing: AtomicBool::new(false),
            limits: Mutex::new(ServerLimits::OF_PROTOCOL),
            server: Mutex::new(None),
        });
        let task = ConnectionTask { context, route, state: Arc::clone(&state), call_queue };
        (Self { queue, state }, task)
    }

    /// Queues a request. Waits for a free place in the queue if necessary.
    pub(crate) async fn enqueue(
        &self,
        request: CallRequest,
        deadline: Instant,
    ) -> Result<ReplyReceiver, CallFailure> {
        let (reply_sender, reply_receiver) = reply_channel::channel();
        let call = QueuedCall { request, deadline, reply_sender };
        match timeout_at(deadline, self.queue.send(call)).await {
            Ok(Ok(())) => Ok(reply_receiver),
            Ok(Err(_)) => Err(CallFailure::RuntimeStopped),
            Err(_) => Err(CallFailure::NotSent),
        }
    }

    /// Sends a request once, and waits for the reply.
    pub(crate) async fn call(
        &self,
        request: CallRequest,
        deadline: Instant,
    ) -> Result<CallReply, CallFailure> {
        self.enqueue(request, deadline).await?.wait_until(deadline).await
    }

    /// Returns whether the task has been searching for a leader for longer than
    /// `SEARCH_SLOW_AFTER`. New calls then prefer other connections.
    pub(crate) fn is_failing(&self) -> bool {
        self.state.is_failing.load(Ordering::Relaxed)
    }

    /// Returns how many items of a batch fit into one frame of this kind.
    pub(crate) fn batch_items_max(&self, kind: Operation) -> usize {
        let limits = self.state.limits.lock().unwrap_or_else(PoisonError::into_inner);
        limits.items_max_of(kind).expect("batches have items")
    }

    /// Returns the largest body of a request with texts that the server accepts.
    pub(crate) fn text_body_max(&self) -> usize {
        self.state.limits.lock().unwrap_or_else(PoisonError::into_inner).text_body_max()
    }

    /// Returns the server to which the task is connected now.
    pub(crate) fn server(&self) -> Option<ServerAddress> {
        self.state.server.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl SharedConnectionState {
    fn set_failing(&self, failing: bool) {
        self.is_failing.store(failing, Ordering::Relaxed);
    }

    fn set_server(&self, server: Option<ServerAddress>) {
        *self.server.lock().unwrap_or_else(PoisonError::into_inner) = server;
    }
}

/// All clients were dropped, so the task ends.
struct NoClients;

/// The state of the task that opens a connection and sends the queued calls over it.
struct ConnectionTask {
    context: Arc<ConnectionContext>,
    route: Route,
    state: Arc<SharedConnectionState>,
    call_queue: CallQueue,
}

impl ConnectionTask {
    /// Connects whenever calls are waiting, and serves them. Returns when all clients were dropped.
    async fn run(mut self) {
        while self.wait_for_calls().await {
            let connection = match self.route.clone() {
                Route::Leader => self.find_leader().await,
                Route::Address(address) => self.connect(address).await,
            };
            if let Err(NoClients) = self.serve_until_lost(connection).await {
                return;
            }
        }
    }

    /// Does the same as `run`, but starts with a connection that is already open.
    async fn run_with(mut self, connection: EstablishedConnection) {
        if self.serve_until_lost(Some(connection)).await.is_ok() {
            self.run().await;
        }
    }

    /// Serves calls over this connection, and then over those that replace it. Returns when there
    /// is no connection any longer.
    async fn serve_until_lost(
        &mut self,
        mut next: Option<EstablishedConnection>,
    ) -> Result<(), NoClients> {
        while let Some(connection) = next {
            let server =
                KnownServer { address: connection.address.clone(), node: connection.server.node };
            self.state.set_failing(false);
            self.state.set_server(Some(server.address.clone()));
            let opened_at = Instant::now();
            let (reason, has_useful_answer) = self.serve(connection, &server).await;
            self.state.set_server(None);
            // A server may answer a read and then refuse a write, without naming another leader.
            // If such a connection counted as useful, the client would reconnect without a pause.
            let was_refused_at_once = matches!(reason, DisconnectReason::NotLeader(None))
                && opened_at.elapsed() < USEFUL_CONNECTION_TIME_MIN;
            let was_useful = has_useful_answer && !was_refused_at_once;
            next = self.record_disconnect(&server, reason, was_useful)?;
        }
        Ok(())
    }

    /// Waits for a call. Returns `false` if all clients were dropped.
    async fn wait_for_calls(&mut self) -> bool {
        if self.call_queue.has_waiting_calls() {
            return true;
        }
        // Clear the failing flag while the task is idle. New calls avoid a failing connection, and
        // only a new call makes the task connect again. So with the flag set, this connection might
        // never be used again.
        self.state.set_failing(false);
        self.call_queue.wait_for_call().await
    }

    /// Searches for the leader while a call is waiting.
    async fn find_leader(&mut self) -> Option<EstablishedConnection> {
        let context = Arc::clone(&self.context);
        let search = find_leader(&context, None);
        tokio::pin!(search);
        loop {
            tokio::select! {
                result = &mut search => match result {
                    Ok(connection) => return Some(connection),
                    Err(NoUsableServer) => {
                        self.call_queue.fail_all(CallFailure::NoUsableServer);
                        return None;
                    }
                },
                () = sleep(SEARCH_SLOW_AFTER) => {
                    self.state.set_failing(true);
                    if !self.call_queue.has_waiting_calls() {
                        return None;
                    }
                }
            }
        }
    }

    /// Connects to the fixed address. If this fails, all waiting calls fail too, so that their
    /// callers can ask another server.
    async fn connect(&mut self, address: ServerAddress) -> Option<EstablishedConnection> {
        let result = handshake(&self.context, address, READ_HANDSHAKE_TIMEOUT).await;
        if result.is_err() {
            self.call_queue.fail_all(CallFailure::NotSent);
        }
        result.ok()
    }

    /// Sends calls over an open connection until it ends. Returns the reason, and whether the
    /// server has answered anything except "not the leader".
    async fn serve(
        &mut self,
        connection: EstablishedConnection,
        server: &KnownServer,
    ) -> (DisconnectReason, bool) {
        let EstablishedConnection { transport, session, inbound, server: welcome, .. } = connection;
        *self.state.limits.lock().unwrap_or_else(PoisonError::into_inner) = welcome.limits;
        let context = Arc::clone(&self.context);
        let needs_leader = matches!(self.route, Route::Leader);
        let watchdog = if needs_leader {
            LeaderWatchdog::new(Arc::clone(&context), server.clone())
        } else {
            LeaderWatchdog::disabled(Arc::clone(&context), server.clone())
        };
        let on_first_answer = || {
            if needs_leader {
                context.router.reset_useless_connections();
            }
        };
        let pacer = context.paces_frames.then(Default::default);
        ConnectionLoop::new(session, inbound, watchdog, needs_leader, context.sends_at_once, pacer)
            .run(transport, &mut self.call_queue, on_first_answer)
            .await
    }

    /// Records why the connection ended, for the next search. Returns the next connection if there
    /// already is one.
    fn record_disconnect(
        &self,
        server: &KnownServer,
        reason: DisconnectReason,
        was_useful: bool,
    ) -> Result<Option<EstablishedConnection>, NoClients> {
        let (failure, leader, next) = match reason {
            DisconnectReason::NoClients => return Err(NoClients),
            DisconnectReason::LeaderChanged(connection) => {
                (ServerFailure::Io("no answer".to_owned()), None, Some(*connection))
            }
            DisconnectReason::NotLeader(leader) => {
                (ServerFailure::NotLeader { node: server.node, leader }, leader, None)
            }
            DisconnectReason::Failed(failure) => (failure, None, None),
        };
        if let Route::Leader = self.route {
            self.context.router.record_failure(&server.address, failure);
            if !was_useful {
                self.context.router.count_useless_connection();
            }
            if let Some(leader) = leader {
                self.context.router.suggest_leader(leader);
            }
        }
        Ok(next)
    }
}
