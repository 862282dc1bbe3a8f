//! `GET /backup` streams a backup. `POST /backup/stored` tells the node that a client has stored
//! one, because only the client knows this. `POST /backup/following` does that for later events.
//! `GET /backup/log` streams the entries that follow a backup.
//!
//! Deliberately not here: the contents ([`crate::backup`]).

use std::io::{self, BufWriter, Write};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::rejection::JsonRejection;
use axum::extract::{ConnectInfo, Extension, State};
use axum::http::{StatusCode, Uri, header};
use axum::middleware::from_fn_with_state;
use axum::response::{IntoResponse, Json, Response};
use axum::routing::{get, post};
use serde::Deserialize;
use serde_json::json;
use sluice_access::role::{Account, Permission};
use sluice_adapter::http::explain_json;
use tokio::sync::{mpsc, oneshot};
use tokio::task::spawn_blocking;

use super::bounded::TimeExtension;
use super::dashboard::Dashboard;
use super::guard::{self, OpsGuard};
use super::paths::error_response;
use super::pieces::{PIECE_LEN, PIECES_MAX, PieceSender, PieceStream, send};
use crate::backup::log_feed::{FEED_TIME, FeedRefusal, LogFeed};
use crate::backup::source::{BackupEvents, BackupSource, FollowedState};

/// Maximum time for one backup. The node gives up much earlier if the client does not read.
const TRANSFER_TIME_MAX: Duration = Duration::from_secs(6 * 3600);

const OTHER_CLUSTER: &str = "this node belongs to another cluster";
pub(super) const NOT_LOADED: &str = "this node has not loaded its state yet";

/// It is empty until the node has loaded its state.
pub(super) type BackupSourceSlot = Arc<OnceLock<Arc<BackupSource>>>;

type BackupState = State<(BackupSourceSlot, Arc<Dashboard>)>;

#[derive(Deserialize)]
struct StoredBackup {
    cluster: String,
    taken_ms: u64,
}

#[derive(Deserialize)]
struct FollowedEvents {
    cluster: String,
    #[serde(flatten)]
    state: FollowedState,
}

pub(super) fn routes<S: Clone + Send + Sync + 'static>(
    guard: &OpsGuard,
    source: &BackupSourceSlot,
    dashboard: &Arc<Dashboard>,
) -> Router<S> {
    Router::new()
        .route("/backup", get(backup))
        .route("/backup/log", get(log))
        .route("/backup/stored", post(stored))
        .route("/backup/following", post(following))
        .route_layer(from_fn_with_state((guard.clone(), Permission::Backup), guard::require))
        .with_state((Arc::clone(source), Arc::clone(dashboard)))
}

async fn backup(
    State((source, dashboard)): BackupState,
    ConnectInfo(time_extension): ConnectInfo<TimeExtension>,
    Extension(account): Extension<Account>,
    uri: Uri,
) -> Response {
    let Some(events) = parse_query(uri.query().unwrap_or("")) else {
        return error_response(
            StatusCode::BAD_REQUEST,
            "the parameters are events=all or none, and format=5: upgrade an older `sluice backup`",
        );
    };
    let (Some(source), Some(adapter)) = (source.get().cloned(), dashboard.adapter.get()) else {
        return unavailable(NOT_LOADED);
    };
    time_extension.grant(TRANSFER_TIME_MAX);
    let Some(index) = adapter.current_index().await else {
        return unavailable(
            "this node reaches no leader, so its data may be outdated. If the majority is lost, \
            stop the node and use `sluice recover`",
        );
    };
    tracing::info!(target: "sluice::audit", account = account.name, "backup");
    let (pieces, body) = mpsc::channel(PIECES_MAX);
    let (refusal_sender, refusal) = oneshot::channel();
    spawn_blocking(move || match source.freeze(index, events) {
        // The client may have disconnected.
        Err(why) => drop(refusal_sender.send(why)),
        Ok(backup) => {
            drop(refusal_sender);
            // Without its last record, no client takes the backup for complete.
            if let Err(error) = backup.write(BufWriter::new(PieceWriter(&pieces))) {
                tracing::warn!(%error, "a backup has failed");
                let _ = send(&pieces, Err(error));
            }
        }
    });
    if let Ok(why) = refusal.await {
        return unavailable(&why);
    }
    let content_type = [(header::CONTENT_TYPE, "application/octet-stream")];
    (content_type, Body::from_stream(PieceStream(body))).into_response()
}

async fn log(
    State((source, _)): BackupState,
    ConnectInfo(time_extension): ConnectInfo<TimeExtension>,
    uri: Uri,
) -> Response {
    let Some((cluster, after)) = parse_log_query(uri.query().unwrap_or("")) else {
        let why = "the parameters are cluster=ID, and optionally after=INDEX";
        return error_response(StatusCode::BAD_REQUEST, why);
    };
    let Some(source) = source.get().cloned() else { return unavailable(NOT_LOADED) };
    if cluster != source.identity.0.to_string() {
        return error_response(StatusCode::CONFLICT, OTHER_CLUSTER);
    }
    let feed = match spawn_blocking(move || LogFeed::open(source, after)).await {
        Ok(Ok(feed)) => feed,
        Ok(Err(FeedRefusal::Gone)) => {
            return error_response(StatusCode::GONE, "this node no longer has the next entry");
        }
        Ok(Err(FeedRefusal::Unavailable(why))) => return unavailable(&why),
        Err(_) => return unavailable("the node is stopping"),
    };
    time_extension.grant(3 * FEED_TIME);
    let (pieces, body) = mpsc::channel(PIECES_MAX);
    // It fails only if the backup has gone, which then asks again.
    spawn_blocking(move || drop(feed.write(PieceWriter(&pieces))));
    let content_type = [(header::CONTENT_TYPE, "application/octet-stream")];
    (content_type, Body::from_stream(PieceStream(body))).into_response()
}

async fn stored(
    State((source, _)): BackupState,
    body: Result<Json<StoredBackup>, JsonRejection>,
) -> Response {
    let backup = match body {
        Ok(Json(backup)) => backup,
        Err(error) => return error_response(error.status(), &explain_json(&error)),
    };
    let Some(source) = source.get().cloned() else { return unavailable(NOT_LOADED) };
    if backup.cluster != source.identity.0.to_string() {
        return error_response(StatusCode::CONFLICT, OTHER_CLUSTER);
    }
    match spawn_blocking(move || source.record(backup.taken_ms)).await {
        Ok(Ok(())) => Json(json!({ "ok": true })).into_response(),
        Ok(Err(error)) => unavailable(&format!("cannot store the time of the backup: {error}")),
        Err(_) => unavailable("the node is stopping"),
    }
}

async fn following(
    State((source, _)): BackupState,
    body: Result<Json<FollowedEvents>, JsonRejection>,
) -> Response {
    let events = match body {
        Ok(Json(events)) => events,
        Err(error) => return error_response(error.status(), &explain_json(&error)),
    };
    let Some(source) = source.get() else { return unavailable(NOT_LOADED) };
    if events.cluster != source.identity.0.to_string() {
        return error_response(StatusCode::CONFLICT, OTHER_CLUSTER);
    }
    source.record_followed(events.state);
    Json(json!({ "ok": true, "has_other_key": source.has_other_key(events.state) })).into_response()
}

fn parse_query(query: &str) -> Option<BackupEvents> {
    let mut events = BackupEvents::Needed;
    for pair in query.split_terminator('&') {
        match pair {
            "events=all" => events = BackupEvents::All,
            "events=none" => events = BackupEvents::None,
            "format=5" => {}
            _ => return None,
        }
    }
    Some(events)
}

fn parse_log_query(query: &str) -> Option<(&str, Option<u64>)> {
    let query = query.strip_prefix("cluster=")?;
    match query.split_once("&after=") {
        Some((cluster, after)) => Some((cluster, Some(after.parse().ok()?))),
        None => Some((query, None)),
    }
}

pub(super) fn unavailable(why: &str) -> Response {
    error_response(StatusCode::SERVICE_UNAVAILABLE, why)
}

struct PieceWriter<'a>(&'a PieceSender);

impl Write for PieceWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let piece = &bytes[..bytes.len().min(PIECE_LEN)];
        let sent = send(self.0, Ok(piece.to_vec().into()));
        sent.map(|()| piece.len()).map_err(|_| io::Error::other("the client has stopped reading"))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
