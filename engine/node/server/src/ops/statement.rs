//! `/digest` and `/statement`: the stock as it was after one event, for auditors.
//!
//! The node processes one request at a time, on a separate thread, so that the ops port can still
//! answer health checks and metrics. The work stops if the client disconnects or does not read.
//!
//! Deliberately not here: the contents of stock statements ([`crate::statement`]).

use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::body::Body;
use axum::extract::{ConnectInfo, State};
use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse, Json, Response};
use percent_encoding::percent_decode_str;
use serde_json::json;
use sluice_client::statement::encoding::StatementWriter;
use sluice_protocol::ProductKey;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};

use super::bounded::TimeExtension;
use super::paths::error_response;
use super::pieces::{PIECE_LEN, PIECES_MAX, PieceSender, PieceStream, send};
use crate::statement::digest::StatementDigest;
use crate::statement::{
    ReaderDisconnected, StatementBuilder, StatementError, StatementParts, StatementRequest,
    StatementRow, StatementSource, WriteOutcome,
};

/// Maximum time to wait for a future event.
const WAIT_MAX: Duration = Duration::from_secs(600);

/// A client that has closed its sending side may be gone, so it blocks others only for this time.
const WAIT_AFTER_INPUT_END: Duration = Duration::from_millis(500);

/// Maximum time to build and send a statement, in addition to the wait.
const BUILD_TIME_MAX: Duration = Duration::from_secs(600);

/// Value of the `Retry-After` header if another request is being processed, in seconds.
const RETRY_AFTER_SECONDS: u32 = 1;

/// A statement has all parts, and a digest only those that it is asked for.
const ALL_PARTS: StatementParts = StatementParts { has_counts: true, has_texts: true };

/// The builder of stock statements. It is empty until the node has loaded its state.
pub(super) type StatementBuilderSlot = Arc<OnceLock<Arc<StatementBuilder>>>;

/// The format of the response.
#[derive(Clone, Debug, PartialEq, Eq)]
enum ResponseFormat {
    FullStatement,
    Digest(Option<ProductKey>),
}

pub(super) async fn digest(
    State(builder): State<StatementBuilderSlot>,
    ConnectInfo(time_extension): ConnectInfo<TimeExtension>,
    uri: Uri,
) -> Response {
    match parse_query(uri.query().unwrap_or(""), true) {
        Ok((request, product)) => {
            respond(&builder, &time_extension, request, ResponseFormat::Digest(product)).await
        }
        Err(error) => error_response(StatusCode::BAD_REQUEST, &error),
    }
}

pub(super) async fn statement(
    State(builder): State<StatementBuilderSlot>,
    ConnectInfo(time_extension): ConnectInfo<TimeExtension>,
    uri: Uri,
) -> Response {
    match parse_query(uri.query().unwrap_or(""), false) {
        Ok((request, _)) => {
            respond(&builder, &time_extension, request, ResponseFormat::FullStatement).await
        }
        Err(error) => error_response(StatusCode::BAD_REQUEST, &error),
    }
}

/// Parses `at=…&wait_ms=…`, with `product=…&counts=…` for a digest, or with
/// `version=…` for a statement.
fn parse_query(
    query: &str,
    is_digest: bool,
) -> Result<(StatementRequest, Option<ProductKey>), String> {
    let mut request = StatementRequest::default();
    if !is_digest {
        request.parts = ALL_PARTS;
    }
    let mut product = None;
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        let expected = |what: &str| format!("parameter {name} must be {what}, not {value:?}");
        let no_number = |error: sluice_input::InputError| error.explain(&expected("a number"));
        match (name, is_digest) {
            ("at", _) => request.at = Some(sluice_input::read_count(value).map_err(no_number)?),
            ("wait_ms", _) => {
                let wait_ms = sluice_input::read_millis(value).map_err(no_number)?;
                request.wait = Duration::from_millis(wait_ms).min(WAIT_MAX);
            }
            ("product", true) => {
                let value = value.replace('+', " ");
                let text =
                    percent_decode_str(&value).decode_utf8().map_err(|_| expected("UTF-8"))?;
                product = Some(text.parse().map_err(|why| format!("parameter product: {why}"))?);
            }
            ("counts", true) => {
                request.parts.has_counts = value.parse().map_err(|_| expected("true or false"))?;
            }
            ("version", false) if value == "4" => {}
            ("version", false) => return Err(expected("4")),
            _ => {
                return Err(format!(
                    "unknown parameter {name:?}: use at and wait_ms, for a digest also product and \
                     counts, and for a statement also version"
                ));
            }
        }
    }
    Ok((request, product))
}

async fn respond(
    builder: &StatementBuilderSlot,
    time_extension: &TimeExtension,
    request: StatementRequest,
    format: ResponseFormat,
) -> Response {
    let Some(builder) = builder.get().map(Arc::clone) else {
        return error_response(
            StatusCode::SERVICE_UNAVAILABLE,
            "this node has not loaded its state yet",
        );
    };
    let Some(slot) = builder.try_reserve_slot() else {
        let busy = error_response(
            StatusCode::SERVICE_UNAVAILABLE,
            "another request is being processed: try again later",
        );
        return ([(header::RETRY_AFTER, RETRY_AFTER_SECONDS)], busy).into_response();
    };
    time_extension.grant(request.wait + BUILD_TIME_MAX);
    let (piece_sender, piece_receiver) = mpsc::channel(PIECES_MAX);
    let (result_sender, result_receiver) = oneshot::channel();
    tokio::task::spawn_blocking(move || match format {
        ResponseFormat::FullStatement => {
            stream_statement(&builder, request, slot, result_sender, &piece_sender);
        }
        ResponseFormat::Digest(product) => {
            let digest = make_digest(&builder, request, product, &piece_sender);
            // The slot is released before the response is sent, so that the next request of the
            // same client finds it free.
            drop(slot);
            // The client may have disconnected.
            let _ = result_sender.send(digest);
        }
    });
    let content_type = [(header::CONTENT_TYPE, "application/octet-stream")];
    let has_left = async {
        sluice_adapter::await_input_end().await;
        tokio::time::sleep(WAIT_AFTER_INPUT_END).await;
    };
    let result = tokio::select! {
        result = result_receiver => result,
        () = has_left, if !request.wait.is_zero() => {
            let error = "a request with wait_ms must keep both sides of its connection open";
            return error_response(StatusCode::BAD_REQUEST, error);
        }
    };
    match result {
        Ok(Ok(None)) => {
            (content_type, Body::from_stream(PieceStream(piece_receiver))).into_response()
        }
        Ok(Ok(Some(digest))) => Json(digest).into_response(),
        Ok(Err(error)) => statement_error_response(&error),
        Err(_) => statement_error_response(&StatementError::Stopping),
    }
}

/// A digest, or `None` for a full statement, which is sent in pieces.
type DigestResult = Result<Option<Box<StatementDigest>>, StatementError>;

/// Computes a digest. The digest is not sent in pieces: `pieces` only shows whether the client is
/// still connected.
fn make_digest(
    builder: &StatementBuilder,
    request: StatementRequest,
    product: Option<ProductKey>,
    pieces: &PieceSender,
) -> DigestResult {
    let source = builder.prepare(request, &|| pieces.is_closed())?;
    let statement_header = source.header;
    let check_connected = |_: StatementRow<'_>| {
        if pieces.is_closed() { Err(ReaderDisconnected) } else { Ok(()) }
    };
    match source.write_entries(check_connected)? {
        WriteOutcome::Completed(sums, details) => {
            let product = product.map(|product| builder.resolve(product, &details)).transpose()?;
            let mut digest =
                StatementDigest::new(&statement_header, &sums, &details, product.as_ref());
            if !request.parts.has_counts {
                digest.counts = None;
            }
            Ok(Some(Box::new(digest)))
        }
        // The client does not receive this error, because it has disconnected.
        WriteOutcome::Disconnected => Err(StatementError::Stopping),
    }
}

fn stream_statement(
    builder: &StatementBuilder,
    request: StatementRequest,
    slot: OwnedSemaphorePermit,
    result_sender: oneshot::Sender<DigestResult>,
    pieces: &PieceSender,
) {
    let source = match builder.prepare(request, &|| pieces.is_closed()) {
        Ok(source) => source,
        Err(error) => {
            drop(slot);
            let _ = result_sender.send(Err(error));
            return;
        }
    };
    if result_sender.send(Ok(None)).is_ok()
        && let Err(error) = write_statement(source, slot, pieces)
    {
        tracing::error!(%error, "failed to stream the full stock statement");
        // This aborts the response, so that the client does not treat it as complete.
        let _ = send(pieces, Err(io::Error::other(error)));
    }
}

fn write_statement(
    source: StatementSource<'_>,
    slot: OwnedSemaphorePermit,
    pieces: &PieceSender,
) -> Result<(), StatementError> {
    let mut writer = StatementWriter::new(&source.header);
    let outcome = source.write_entries(|row| {
        match row {
            StatementRow::Reservation(entry, texts) => writer.write_entry(entry, texts),
            StatementRow::Purchase(item) => writer.write_purchase(item),
            StatementRow::Refund(refund) => writer.write_refund(refund),
        }
        if writer.len() < PIECE_LEN { Ok(()) } else { send(pieces, Ok(writer.take_bytes().into())) }
    })?;
    drop(slot);
    if let WriteOutcome::Completed(sums, details) = outcome {
        let end = writer.finish(&sums, &details);
        // The client may have disconnected.
        let _ = send(pieces, Ok(end.into()));
    }
    Ok(())
}

fn statement_error_response(error: &StatementError) -> Response {
    let status = match error {
        StatementError::NotRetained { .. } => StatusCode::GONE,
        StatementError::TooManyChanges { .. } => StatusCode::UNPROCESSABLE_ENTITY,
        StatementError::NotReached { .. } | StatementError::Stopping => {
            StatusCode::SERVICE_UNAVAILABLE
        }
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    };
    let mut body = json!({ "error": error.to_string(), "code": error.code() });
    match error {
        StatementError::NotReached { current, .. } => body["current_sequence"] = json!(current),
        StatementError::NotRetained { lowest_available, .. } => {
            body["lowest_available"] = json!(lowest_available);
        }
        _ => {}
    }
    (status, Json(body)).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_queries_are_parsed_and_invalid_ones_rejected() {
        let (request, product) = parse_query("at=7&wait_ms=250&product=3", true).unwrap();
        assert_eq!(
            (request, product),
            (
                StatementRequest {
                    at: Some(7),
                    wait: Duration::from_millis(250),
                    ..Default::default()
                },
                Some(ProductKey::from(3_u64))
            )
        );
        let whole = StatementRequest { parts: ALL_PARTS, ..Default::default() };
        assert_eq!(parse_query("", false).unwrap(), (whole, None));
        assert_eq!(parse_query("wait_ms=99999999999", false).unwrap().0.wait, WAIT_MAX);
        for query in [
            "at=",
            "at",
            "at=-1",
            "at=+1",
            "at=1&to=2",
            "product=",
            "product=%ff",
            "product=a%00",
            "counts=2",
            "version=2",
            "at=18446744073709551616",
        ] {
            assert!(parse_query(query, true).is_err(), "{query}");
        }
        assert_eq!(parse_query("product=a+b%2B%26", true).unwrap().1, Some("a b+&".into()));
        assert!(parse_query("version=5", false).is_err());
        assert!(parse_query("product=3", false).is_err(), "a statement always covers all products");
    }
}
