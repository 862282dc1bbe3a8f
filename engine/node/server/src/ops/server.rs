//! The HTTP port for operators: the probes, `/metrics` and `/stats`, the console, and for
//! auditors `/digest` and `/statement`.
//!
//! The port has its own thread and runtime. So even many requests to it do not use the time of the
//! threads that serve clients.
//!
//! Deliberately not here: the requests of buyers. Only staff can change the ledger here.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::JoinHandle;

use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri, header};
use axum::middleware::from_fn_with_state;
use axum::response::{IntoResponse, Json, Response};
use axum::routing::get;
use prometheus_client::encoding::text::{encode_eof, encode_registry};
use prometheus_client::registry::Registry;
use serde_json::{Value, json};
use sluice_access::Access;
use sluice_access::role::{ALL_GROUPS, Permission};
use sluice_adapter::AdapterHandle;
use thiserror::Error;
use tokio::sync::oneshot;

use super::backup::BackupSourceSlot;
use super::bounded::BoundedListener;
use super::console;
use super::dashboard::Dashboard;
use super::guard::{self, OpsGuard};
use super::paths::{PATHS, error_response};
use super::staff_proxy::StaffProxy;
use super::statement::{self, StatementBuilderSlot};
use super::stream::OpsListener;
use crate::backup::source::BackupSource;
use crate::config::OpsConfig;
use crate::console::{NodeConsole, SharedConsole};
use crate::metrics::health::{NodeCondition, NodeHealth};
use crate::metrics::stats::Stats;
use crate::metrics::{FrontMetrics, Metrics};
use crate::statement::StatementBuilder;

pub(super) const OPENMETRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// Why the ops port could not be opened.
#[derive(Debug, Error)]
pub enum OpsError {
    /// The address is in use, or it does not belong to this machine.
    #[error(
        "cannot listen on {address} for the ops port: {source}; choose another address with --ops-listen"
    )]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The I/O error.
        source: io::Error,
    },
    /// The thread or its runtime could not be started.
    #[error("cannot start the ops thread: {0}")]
    Start(#[source] io::Error),
}

/// Which paths and metrics the port has.
#[derive(Clone, Copy, Debug)]
pub(crate) enum OpsScope {
    Member,
    /// Only the probes, and the metrics of the ports.
    Front,
}

/// The running ops port. Dropping it closes the port.
#[derive(Debug)]
pub struct OpsServer {
    address: SocketAddr,
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
    statement_builder: StatementBuilderSlot,
    dashboard: Arc<Dashboard>,
    backup_source: BackupSourceSlot,
    console: Option<SharedConsole>,
}

/// The state that all HTTP handlers of the ops port share.
#[derive(Clone, Debug)]
struct OpsState {
    guard: OpsGuard,
    registry: Arc<Registry>,
    metrics: Arc<Metrics>,
    health: Arc<NodeHealth>,
}

impl OpsServer {
    /// Opens the port and serves it from its own thread.
    ///
    /// # Errors
    /// [`OpsError`] if the port cannot listen on the address or the thread cannot be started.
    pub fn start(
        config: &OpsConfig,
        console: Option<SharedConsole>,
        access: Arc<Access>,
        metrics: Arc<Metrics>,
        health: Arc<NodeHealth>,
    ) -> Result<Self, OpsError> {
        Self::start_for(OpsScope::Member, config, console, None, access, metrics, health)
    }

    pub(crate) fn start_for(
        scope: OpsScope,
        config: &OpsConfig,
        console: Option<SharedConsole>,
        proxy: Option<StaffProxy>,
        access: Arc<Access>,
        metrics: Arc<Metrics>,
        health: Arc<NodeHealth>,
    ) -> Result<Self, OpsError> {
        let listen_error = |source| OpsError::Listen { address: config.listen, source };
        let listener = crate::listener::listen(config.listen).map_err(listen_error)?;
        let address = listener.local_addr().map_err(listen_error)?;
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .map_err(OpsError::Start)?;
        let statement_builder = StatementBuilderSlot::default();
        let guard = OpsGuard { access, metrics, proxy: proxy.map(Arc::new) };
        let dashboard = Dashboard::new(guard.clone(), Arc::clone(&health));
        let backup_source = BackupSourceSlot::default();
        let router = router(
            scope,
            guard.clone(),
            health,
            Arc::clone(&statement_builder),
            &dashboard,
            &backup_source,
            console.as_ref(),
        );
        let (stop_sender, stop_receiver) = oneshot::channel::<()>();
        let limits = (config.connections_max, config.request_timeout);
        let for_listener = console.clone();
        let serve = async move {
            let listener = tokio::net::TcpListener::from_std(listener)
                .expect("the listener is open and non-blocking");
            let listener = BoundedListener::new(listener, limits.0, limits.1);
            let listener = OpsListener { listener, guard, console: for_listener };
            tokio::select! {
                () = listener.serve(router) => {}
                _ = stop_receiver => {}
            }
        };
        let thread = std::thread::Builder::new()
            .name("ops".to_owned())
            .spawn(move || runtime.block_on(serve))
            .map_err(OpsError::Start)?;
        Ok(Self {
            address,
            stop: Some(stop_sender),
            thread: Some(thread),
            statement_builder,
            dashboard,
            backup_source,
            console,
        })
    }

    /// Enables the routes that must ask the leader. The node calls this once, after it has started
    /// its net threads.
    pub(crate) fn set_adapter(&self, adapter: AdapterHandle) {
        self.dashboard.adapter.set(adapter).expect("a node starts its net threads once");
    }

    pub(crate) fn console(&self) -> Option<&dyn NodeConsole> {
        self.console.as_deref()
    }

    /// Enables stock statements. The node calls this once, after it has loaded its state.
    pub(crate) fn set_statement_builder(&self, builder: StatementBuilder) {
        self.statement_builder.set(Arc::new(builder)).expect("a node loads its state once");
    }

    /// Enables backups, at the same time.
    pub(crate) fn set_backup_source(&self, source: BackupSource) {
        self.backup_source.set(Arc::new(source)).expect("a node loads its state once");
    }

    /// The address on which the port listens. If the configured port is 0, this contains the one
    /// that the system chose.
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for OpsServer {
    fn drop(&mut self) {
        // Dropping the sender signals the thread to stop.
        drop(self.stop.take());
        if let Some(thread) = self.thread.take() {
            // The panic hook has already reported a panic of the ops thread.
            let _ = thread.join();
        }
    }
}

fn router(
    scope: OpsScope,
    guard: OpsGuard,
    health: Arc<NodeHealth>,
    statement_builder: StatementBuilderSlot,
    dashboard: &Arc<Dashboard>,
    backup_source: &BackupSourceSlot,
    console: Option<&SharedConsole>,
) -> Router {
    let metrics = Arc::clone(&guard.metrics);
    let mut registry = Registry::default();
    registry.register_collector(match scope {
        OpsScope::Member => Box::new(Arc::clone(&metrics)),
        OpsScope::Front => Box::new(FrontMetrics(Arc::clone(&metrics))),
    });
    let registry = Arc::new(registry);
    let state = OpsState { guard: guard.clone(), registry, metrics, health };
    let needs = |permission| from_fn_with_state((guard.clone(), permission), guard::require);
    // A statement names the user of each reservation, as the whole event stream does.
    let read_all_events = Permission::Consume(ALL_GROUPS);
    let routes = match scope {
        OpsScope::Member => Router::new()
            .merge(super::reports::routes(&guard))
            .route(PATHS[4], get(stats).route_layer(needs(Permission::Observe)))
            .route(
                PATHS[5],
                get(statement::digest)
                    .with_state(Arc::clone(&statement_builder))
                    .route_layer(needs(Permission::Observe)),
            )
            .route(
                PATHS[6],
                get(statement::statement)
                    .with_state(statement_builder)
                    .route_layer(needs(read_all_events)),
            )
            .route("/cluster", get(cluster))
            .merge(super::backup::routes(&guard, backup_source, dashboard))
            .merge(super::payments::routes(&guard, backup_source, dashboard))
            .merge(super::setup::routes(&guard, backup_source))
            .merge(dashboard.router())
            .merge(console.map(|it| console::routes(&guard, it)).unwrap_or_default())
            .fallback(unknown_path),
        OpsScope::Front => Router::new().fallback(unknown_front_path),
    };
    routes
        .route(PATHS[0], get(healthz))
        .route(PATHS[1], get(readyz))
        .route(PATHS[2], get(servez))
        .route(PATHS[3], get(metrics_text).route_layer(needs(Permission::Observe)))
        .method_not_allowed_fallback(method_not_allowed)
        .layer(from_fn_with_state(guard, guard::reject_web_pages))
        .layer(axum::middleware::map_response(close_connection_after))
        .with_state(state)
}

/// Returns 200 unless the node is poisoned. A poisoned node must be restarted.
async fn healthz(State(state): State<OpsState>, headers: HeaderMap) -> Response {
    health_response(&state, &headers, |condition| condition != NodeCondition::Poisoned)
}

/// Returns 200 if the node can serve clients now.
async fn readyz(State(state): State<OpsState>, headers: HeaderMap) -> Response {
    health_response(&state, &headers, |condition| condition == NodeCondition::Ready)
}

/// Returns 200 if the node can answer requests or forward them, and is not stopping. With `?voter`,
/// it must also be a voter that has caught up.
async fn servez(State(state): State<OpsState>, uri: Uri, headers: HeaderMap) -> Response {
    let lacks_vote = uri.query() == Some("voter") && !state.health.is_voting();
    health_response(&state, &headers, |_| !lacks_vote && state.health.probe_serving())
}

/// The status does not depend on the token. Otherwise a probe with a revoked token would restart a
/// healthy node.
fn health_response(
    state: &OpsState,
    headers: &HeaderMap,
    is_good: impl Fn(NodeCondition) -> bool,
) -> Response {
    let (condition, reason) = state.health.condition_and_reason();
    let status = if is_good(condition) { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let mut body = json!({ "ok": status == StatusCode::OK });
    if state.guard.allows(headers, Permission::Observe) {
        body["condition"] = json!(condition.name());
        body["reason"] = json!(reason);
        if let Some(warning) = state.health.warning() {
            body["warning"] = json!(warning);
        }
    }
    (status, Json(body)).into_response()
}

async fn metrics_text(State(state): State<OpsState>) -> Response {
    let expiry_seconds = state.guard.access.tls().and_then(|tls| tls.expiry_seconds);
    state.metrics.certificate_expiry.set(expiry_seconds.unwrap_or(0));
    let mut text = String::with_capacity(64 * 1024);
    let encoded = encode_registry(&mut text, &state.registry);
    match encoded.and_then(|()| encode_eof(&mut text)) {
        Ok(()) => ([(header::CONTENT_TYPE, OPENMETRICS)], text).into_response(),
        Err(error) => error_response(StatusCode::INTERNAL_SERVER_ERROR, &error.to_string()),
    }
}

/// Lets a command check that this port belongs to the cluster that it means.
async fn cluster(State(state): State<OpsState>) -> Json<Value> {
    Json(json!({ "cluster": state.metrics.identity.get().map(|it| it.cluster.to_string()) }))
}

async fn stats(State(state): State<OpsState>) -> Json<Value> {
    Json(json!(Stats::read(&state.metrics, &state.health)))
}

async fn unknown_path(uri: Uri) -> Response {
    error_response(StatusCode::NOT_FOUND, &format!("there is nothing at {}", uri.path()))
}

async fn unknown_front_path(uri: Uri) -> Response {
    let error = format!("a front node has nothing at {}: ask a member of the cluster", uri.path());
    (StatusCode::NOT_FOUND, Json(json!({ "error": error, "paths": PATHS[..4] }))).into_response()
}

async fn method_not_allowed() -> Response {
    error_response(StatusCode::METHOD_NOT_ALLOWED, "this path does not allow this method")
}

/// Closes the connection after one response, so that the limits of the connection apply to one
/// request.
pub(super) async fn close_connection_after(mut response: Response) -> Response {
    response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    response
}
