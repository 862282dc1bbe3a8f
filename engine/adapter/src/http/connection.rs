//! Reads the requests of one connection with hyper, within limits on their size and their time.
//!
//! Deliberately not here: the meaning of a request.

use std::convert::Infallible;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;
use std::time::{Duration, Instant};

use axum::body::Body;
use hyper::body::{Body as _, Bytes, Incoming};
use hyper::header::{CONNECTION, HeaderValue};
use hyper::http::request::Parts;
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite};

use super::problem::HttpProblem;
use super::timed_stream::TimedStream;

/// The most bytes of the request line and the headers together.
const HEAD_BYTES_MAX: usize = 16 * 1024;

/// The most bytes of a request body. A basket with the longest names has about 45,000 if all
/// characters outside ASCII are escaped.
const BODY_BYTES_MAX: usize = 64 * 1024;

/// How long a connection may be idle between two requests. Most load balancers close theirs after
/// 60 seconds, so they do not send a request while this port closes.
pub(super) const IDLE_MAX: Duration = Duration::from_secs(75);

/// The detail of the problem with a body that cannot be read.
const INCOMPLETE_BODY: &str = "the body is incomplete or malformed: send the request again";

/// The settings of hyper.
pub(super) fn settings() -> Builder {
    let mut settings = Builder::new();
    settings.timer(TokioTimer::new()).header_read_timeout(IDLE_MAX).max_buf_size(HEAD_BYTES_MAX);
    settings
}

/// Passes the head and the body of each request to `respond`. The first request must be complete at
/// `deadline`, and each later one within `timeout`.
///
/// When all responses are written and no further head has arrived, returns the bytes that hyper has
/// read but not used, and the stream. Returns `None` if the connection has ended.
pub(super) async fn serve<S: AsyncRead + AsyncWrite + Unpin, F: Future<Output = Response<Body>>>(
    settings: &Builder,
    stream: S,
    (timeout, deadline): (Duration, Instant),
    respond: impl Fn(Parts, Vec<u8>) -> F,
) -> Option<(Bytes, S)> {
    let (stream, flags) = TimedStream::new(stream, timeout, deadline.into());
    let (respond, flags, is_answered) = (&respond, &flags, &AtomicBool::new(false));
    let answer = move |request: Request<Incoming>| async move {
        let (head, body) = request.into_parts();
        // The stream does not notice the start of a request that hyper has already buffered. So
        // the body needs its own timeout.
        let too_slow = |_| HttpProblem::invalid(StatusCode::BAD_REQUEST, INCOMPLETE_BODY);
        let body = tokio::time::timeout(timeout, read_body(body)).await.map_err(too_slow);
        Ok::<_, Infallible>(match body.flatten() {
            Ok(body) => {
                flags.is_receiving.store(false, Ordering::Relaxed);
                let response = respond(head, body).await;
                // hyper keeps a connection with an event stream, whose end is not visible here.
                is_answered.store(response.body().size_hint().exact().is_some(), Ordering::Relaxed);
                response
            }
            Err(problem) => {
                let mut response = problem.into_response();
                response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
                response
            }
        })
    };
    let service = service_fn(move |request| {
        is_answered.store(false, Ordering::Relaxed);
        answer(request)
    });
    let mut connection = settings.serve_connection(TokioIo::new(stream), service);
    let is_idle = poll_fn(|cx| {
        // hyper may yield just before it closes the connection, so it must be idle twice.
        for _ in 0..2 {
            if let Poll::Ready(result) = Pin::new(&mut connection).poll(cx) {
                tracing::debug!(?result, "an HTTP connection has ended");
                return Poll::Ready(false);
            }
            if !is_answered.load(Ordering::Relaxed) || flags.is_sending.load(Ordering::Relaxed) {
                return Poll::Pending;
            }
        }
        Poll::Ready(true)
    })
    .await;
    let parts = is_idle.then(|| connection.into_parts())?;
    Some((parts.read_buf, parts.io.into_inner().stream))
}

async fn read_body(mut body: Incoming) -> Result<Vec<u8>, HttpProblem> {
    let mut bytes = Vec::new();
    loop {
        // The hint is the rest of `Content-Length`, so a long body is refused before it arrives.
        if body.size_hint().lower().saturating_add(bytes.len() as u64) > BODY_BYTES_MAX as u64 {
            let detail = format!("the body must have at most {BODY_BYTES_MAX} bytes");
            return Err(HttpProblem::invalid(StatusCode::PAYLOAD_TOO_LARGE, detail));
        }
        match poll_fn(|cx| Pin::new(&mut body).poll_frame(cx)).await {
            None => return Ok(bytes),
            Some(Ok(frame)) => bytes.extend_from_slice(&frame.into_data().unwrap_or_default()),
            Some(Err(_)) => {
                return Err(HttpProblem::invalid(StatusCode::BAD_REQUEST, INCOMPLETE_BODY));
            }
        }
    }
}
