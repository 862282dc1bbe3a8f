//! [`Client`]: the connections and the settings that all calls of a client share.
//!
//! Each call runs in the future of its caller, so dropping the future leaves nothing running in
//! this process. The methods for the calls are in other modules:
//!
//! - `retry_loop`: sends a request until it has a final answer
//! - `outage`: lets calls fail fast while no leader answers
//! - `stock`: the requests about products and reservations
//! - `groups`: the requests about consumer groups and the event stream

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use sluice_protocol::limits::BUDGET_MS_MAX;
use sluice_protocol::operation::Operation;
use sluice_protocol::{ClusterId, TraceParent};

use crate::connection::{ConnectionHandle, Route};
use crate::connection_context::ConnectionContext;
use crate::draw_names::DrawNames;
use crate::open_attempts::OpenAttempts;
use crate::read_router::ReadRouter;
use crate::server_failure::ServerAttempt;
use crate::url::ServerAddress;

pub(crate) mod groups;
mod outage;
pub(crate) mod retry_loop;
mod stock;

/// The shortest deadline of a call.
pub(crate) const TIME_MIN: Duration = Duration::from_millis(1);

/// The longest deadline of a call. The protocol does not allow a longer budget for a request.
pub(crate) const TIME_MAX: Duration = Duration::from_millis(BUDGET_MS_MAX as u64);

/// A client of a Sluice server or cluster. Cloning it is cheap, and all clones share its
/// connections.
///
/// # Dropping a call
/// If you drop the future of a call before the request is sent, it is never sent. If it was already
/// sent, the server still executes it. You can repeat a query, a hold or a settle. If your
/// application drops a change of stock or a return, choose its id yourself, and repeat it with this
/// id.
#[derive(Clone, Debug)]
pub struct Client {
    shared: Arc<ClientShared>,
    pub(crate) deadline: Duration,
    trace: Option<TraceParent>,
    fails_fast: bool,
}

/// The connections and the settings that all clones of a [`Client`] share.
#[derive(Debug)]
struct ClientShared {
    context: Arc<ConnectionContext>,
    /// The connections to the leader.
    connections: Vec<ConnectionHandle>,
    /// The connections to all servers, if [`ReadFrom::Any`](crate::ReadFrom::Any) is set.
    read_router: Option<ReadRouter>,
    next_connection: AtomicUsize,
    /// Whether a call has found no leader, and a task still searches for one.
    has_outage: AtomicBool,
    draw_names: DrawNames,
    open_attempts: OpenAttempts,
}

impl Client {
    pub(crate) fn draw_names(&self) -> &DrawNames {
        &self.shared.draw_names
    }

    pub(crate) fn open_attempts(&self) -> &OpenAttempts {
        &self.shared.open_attempts
    }

    pub(crate) fn start(
        context: ConnectionContext,
        connection_count: usize,
        read_addresses: Vec<ServerAddress>,
        deadline: Duration,
    ) -> Self {
        let context = Arc::new(context);
        let connections = (0..connection_count)
            .map(|_| ConnectionHandle::open(Arc::clone(&context), Route::Leader))
            .collect();
        let read_router =
            (!read_addresses.is_empty()).then(|| ReadRouter::open(&context, read_addresses));
        Self {
            shared: Arc::new(ClientShared {
                context,
                connections,
                read_router,
                next_connection: AtomicUsize::new(0),
                has_outage: AtomicBool::new(false),
                draw_names: DrawNames::default(),
                open_attempts: OpenAttempts::default(),
            }),
            deadline,
            trace: None,
            fails_fast: false,
        }
    }

    /// Returns the same client with another deadline for its calls. A value outside 1 ms to 60 s is
    /// replaced by the nearest allowed one.
    #[must_use]
    pub fn with_deadline(&self, deadline: Duration) -> Self {
        Self { deadline: deadline.clamp(TIME_MIN, TIME_MAX), ..self.clone() }
    }

    /// Returns the same client, whose calls pass this trace on to their events: holds, settles,
    /// extensions, cancels, returns and joins. It is as cheap as a clone, and changes no outcome.
    #[must_use]
    pub fn traced(&self, trace: impl Into<Option<TraceParent>>) -> Self {
        Self { trace: trace.into(), ..self.clone() }
    }

    #[inline]
    pub(crate) fn trace_for(&self, operation: Operation) -> Option<&TraceParent> {
        if operation.declaration().item_texts.is_traced() { self.trace.as_ref() } else { None }
    }

    /// Returns the deadline of a call, which includes all its retries.
    pub fn deadline(&self) -> Duration {
        self.deadline
    }

    /// Opens a separate connection, which ordinary calls do not use.
    pub(crate) fn open_connection(&self, route: Route) -> ConnectionHandle {
        ConnectionHandle::open(Arc::clone(&self.shared.context), route)
    }

    /// Returns a client with the same settings, and with one connection of its own.
    pub(crate) fn with_own_connection(&self) -> Self {
        self.with_read_router(None)
    }

    /// Returns a client whose reads go to the leader only if no other server answers. Front nodes
    /// use it.
    #[doc(hidden)]
    pub fn reading_from_followers(&self) -> Self {
        self.with_read_router(Some(ReadRouter::open_followers(&self.shared.context)))
    }

    fn with_read_router(&self, read_router: Option<ReadRouter>) -> Self {
        let shared = ClientShared {
            context: Arc::clone(&self.shared.context),
            connections: vec![self.open_connection(Route::Leader)],
            read_router,
            next_connection: AtomicUsize::new(0),
            has_outage: AtomicBool::new(false),
            draw_names: DrawNames::default(),
            open_attempts: OpenAttempts::default(),
        };
        Self { shared: Arc::new(shared), fails_fast: false, ..*self }
    }

    /// Returns the address of the leader, if this client is connected to it now.
    pub fn leader(&self) -> Option<ServerAddress> {
        self.shared.connections.iter().find_map(ConnectionHandle::server)
    }

    /// Returns the cluster of this client: the cluster of the first server that accepted a
    /// connection. It never changes. `None` before the first connection.
    pub fn cluster_id(&self) -> Option<ClusterId> {
        self.shared.context.cluster.get()
    }

    /// Returns the last error of each server that was tried since a leader was last found. Use it
    /// for logs and status pages. Errors of calls already contain this information.
    pub fn server_failures(&self) -> Vec<ServerAttempt> {
        self.shared.context.router.failures()
    }
}
