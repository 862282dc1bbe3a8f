//! Reads the requests of one connection with hyper, within limits on their size and their time.
//! The HTTP port, the ops port and the reference shop share this.
//!
//! Deliberately not here: the meaning of a request.

use std::convert::Infallible;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;
use std::time::{Duration, Instant};

use axum::Router;
use axum::body::Body;
use hyper::body::{Body as _, Bytes, Incoming};
use hyper::http::request::Parts;
use hyper::server::conn::http1::Builder;
use hyper::service::{Service, service_fn};
use hyper::{Request, Response};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::framing::RequestRules;
use super::problem::{HttpProblem, PROBLEM_JSON};
use super::timed_stream::TimedStream;
use crate::input_end;

/// The rules of the HTTP port.
pub(super) const PORT_RULES: RequestRules = RequestRules {
    head_bytes_max: 16 * 1024,
    // A cart with the longest names has about 45,000 if all characters outside ASCII are escaped.
    body_bytes_max: 64 * 1024,
    // Most load balancers close an idle connection after 60 seconds, so they do not send a request
    // while this port closes.
    idle_max: Duration::from_secs(75),
    needs_host: true,
    media_type: PROBLEM_JSON,
    document: |fault| HttpProblem::invalid(fault.status, fault.detail).into_body(),
};

/// The longest time for the last bytes of a connection.
const CLOSE_TIME_MAX: Duration = Duration::from_secs(2);

/// After this time without input, a refused request has probably ended.
const QUIET_AFTER_REFUSAL: Duration = Duration::from_millis(250);

/// What [`serve`] does when all responses are written and no further head has arrived.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WhenIdle {
    /// It returns the bytes that hyper has read but not used, and the stream.
    GiveBack,
    Wait,
}

/// Answers the requests of one connection with these routes. Each must arrive within `timeout`.
/// `prepare` gets each head before the body is read, and can return another limit for this body.
pub async fn serve_routes(
    rules: RequestRules,
    stream: impl AsyncRead + AsyncWrite + Unpin,
    timeout: Duration,
    routes: Router,
    prepare: impl Fn(&mut Parts) -> Option<usize>,
) {
    let routes = TowerToHyperService::new(routes);
    let respond = |head: Parts, body: Vec<u8>| {
        let response = routes.call(Request::from_parts(head, Body::from(body)));
        async { response.await.unwrap_or_else(|never: Infallible| match never {}) }
    };
    let deadline = Instant::now() + timeout;
    serve(&rules, stream, (timeout, deadline), WhenIdle::Wait, prepare, respond).await;
}

/// Passes the head and the body of each request to `respond`. The first request must be complete at
/// `deadline`, and each later one within `timeout`. Returns `None` if the connection has ended.
pub(super) async fn serve<S: AsyncRead + AsyncWrite + Unpin, F: Future<Output = Response<Body>>>(
    rules: &RequestRules,
    stream: S,
    (timeout, deadline): (Duration, Instant),
    when_idle: WhenIdle,
    prepare: impl Fn(&mut Parts) -> Option<usize>,
    respond: impl Fn(Parts, Vec<u8>) -> F,
) -> Option<(Bytes, S)> {
    let (stream, flags) = TimedStream::new(stream, timeout, deadline.into());
    let prepare = &prepare;
    let respond = &respond;
    let flags = &flags;
    let has_refused = &AtomicBool::new(false);
    let answer = move |request: Request<Incoming>| async move {
        // The stream does not notice the start of a request that hyper has already buffered. So
        // the body needs its own timeout.
        let request = rules.read(request, timeout, prepare).await;
        flags.is_receiving.store(false, Ordering::Relaxed);
        Ok::<_, Infallible>(match request {
            Ok((head, body)) => {
                let response = respond(head, body).await;
                // hyper keeps a connection with an event stream, whose end is not visible here.
                let is_whole = response.body().size_hint().exact().is_some();
                flags.is_answered.store(is_whole, Ordering::Relaxed);
                response
            }
            Err(fault) => {
                has_refused.store(true, Ordering::Relaxed);
                rules.refusal(fault)
            }
        })
    };
    let service = service_fn(move |request| {
        flags.is_answered.store(false, Ordering::Relaxed);
        flags.owes_response.store(true, Ordering::Relaxed);
        input_end::scope(&flags.has_input_ended, answer(request))
    });
    let mut connection = settings(rules).serve_connection(TokioIo::new(stream), service);
    let end = poll_fn(|cx| {
        // hyper may yield just before it closes the connection, so it must be idle twice.
        for _ in 0..2 {
            if let Poll::Ready(result) = Pin::new(&mut connection).poll(cx) {
                return Poll::Ready(Some(result));
            }
            if when_idle == WhenIdle::Wait || !flags.is_idle() {
                return Poll::Pending;
            }
        }
        Poll::Ready(None)
    })
    .await;
    let parts = connection.into_parts();
    let unread = parts.read_buf;
    let timed = parts.io.into_inner();
    let Some(result) = end else { return Some((unread, timed.stream)) };
    let refusal = match result {
        Err(error) if timed.has_dropped_refusal || is_cut_off(&error, &unread) => {
            Some(rules.refusal_text(rules.fault_of_head(&error, &unread)))
        }
        _ if has_refused.load(Ordering::Relaxed) => Some(String::new()),
        Ok(()) => None,
        Err(error) => {
            tracing::debug!(%error, "an HTTP connection has failed");
            return None;
        }
    };
    // An error here concerns only a client that has left.
    let _ = tokio::time::timeout(CLOSE_TIME_MAX, close(timed.stream, refusal)).await;
    None
}

/// Whether the input has ended in the middle of a request.
fn is_cut_off(error: &hyper::Error, unread: &[u8]) -> bool {
    error.is_incomplete_message() && !unread.trim_ascii().is_empty()
}

fn settings(rules: &RequestRules) -> Builder {
    let mut settings = Builder::new();
    settings.timer(TokioTimer::new()).header_read_timeout(rules.idle_max);
    settings.max_header_size(rules.head_bytes_max).max_buf_size(rules.head_bytes_max);
    settings
}

/// Sends what is left of a refusal, if there is one, and reads the rest of its request. Closing a
/// socket with unread input resets the connection, and the client would not get the refusal.
async fn close(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    refusal: Option<String>,
) -> io::Result<()> {
    let Some(refusal) = refusal else { return stream.shutdown().await };
    stream.write_all(refusal.as_bytes()).await?;
    stream.shutdown().await?;
    let mut rest = vec![0; 16 * 1024];
    while tokio::time::timeout(QUIET_AFTER_REFUSAL, stream.read(&mut rest)).await?? > 0 {}
    Ok(())
}
