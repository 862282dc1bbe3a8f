//! A stream that fails if its client sends a request too slowly, or does not read its response.
//!
//! Deliberately not here: the limit for idle connections (`connection`).

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep, sleep_until};

/// A connection with two timeouts. A request must be complete within `timeout` after its first
/// byte, and a write must make progress within `timeout`.
pub(super) struct TimedStream<S> {
    pub(super) stream: S,
    timeout: Duration,
    flags: Arc<StreamFlags>,
    request_deadline: Pin<Box<Sleep>>,
    /// Exists while a write waits for the client.
    write_deadline: Option<Pin<Box<Sleep>>>,
}

/// What a stream shares with the reader of its requests.
pub(super) struct StreamFlags {
    /// Whether a request has started and is not complete. The reader of the request clears it.
    pub(super) is_receiving: AtomicBool,
    /// Whether the last write had to wait.
    pub(super) is_sending: AtomicBool,
}

impl<S> TimedStream<S> {
    /// The first request has started already, and must be complete at `deadline`.
    pub(super) fn new(stream: S, timeout: Duration, deadline: Instant) -> (Self, Arc<StreamFlags>) {
        let shared = Arc::new(StreamFlags { is_receiving: true.into(), is_sending: false.into() });
        let (flags, request_deadline) = (Arc::clone(&shared), Box::pin(sleep_until(deadline)));
        (Self { stream, timeout, flags, request_deadline, write_deadline: None }, shared)
    }

    fn limit_write<T>(
        &mut self,
        cx: &mut Context<'_>,
        result: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        self.flags.is_sending.store(result.is_pending(), Ordering::Relaxed);
        if result.is_ready() {
            self.write_deadline = None;
            return result;
        }
        let deadline = self.write_deadline.get_or_insert_with(|| Box::pin(sleep(self.timeout)));
        ready!(deadline.as_mut().poll(cx));
        Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, "the client does not read")))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for TimedStream<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let result = Pin::new(&mut this.stream).poll_read(cx, buffer);
        if result.is_ready() {
            if !this.flags.is_receiving.swap(true, Ordering::Relaxed) {
                this.request_deadline.as_mut().reset(Instant::now() + this.timeout);
            }
        } else if this.flags.is_receiving.load(Ordering::Relaxed) {
            ready!(this.request_deadline.as_mut().poll(cx));
            let error = io::Error::new(io::ErrorKind::TimedOut, "the request is not complete");
            return Poll::Ready(Err(error));
        }
        result
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for TimedStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let result = Pin::new(&mut self.stream).poll_write(cx, bytes);
        self.limit_write(cx, result)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        // A socket without TLS is always flushed. So a successful flush is no sign of progress.
        match Pin::new(&mut self.stream).poll_flush(cx) {
            Poll::Pending => self.limit_write(cx, Poll::Pending),
            flushed => flushed,
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let result = Pin::new(&mut self.stream).poll_shutdown(cx);
        self.limit_write(cx, result)
    }
}
