//! The task of one Redis connection. It moves bytes between the socket and the session, and
//! executes the batches of the session.
//!
//! Many libraries write a whole pipeline before they read the first reply. So the task continues to
//! read while replies are unread, until they exceed the limit of the thread.
//!
//! Deliberately not here: the protocol (`session`).

use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::{Instant, Sleep, sleep_until, timeout};

use super::session::RedisSession;
use crate::command::execute_all;
use crate::context::AdapterContext;

/// The free space for a read: the smallest, which an idle connection keeps, and the largest.
const READ_BYTES_MIN: usize = 256;
const READ_BYTES_MAX: usize = 16 * 1024;

/// A connection may always have this many bytes of unread replies.
const UNREAD_BYTES_MIN: usize = 4 * 1024;

/// A connection frees its buffers when it has waited this long for input.
const SHRINK_AFTER: Duration = Duration::from_secs(1);

/// The state of a connection.
struct RedisConnection<'a, S> {
    stream: S,
    context: &'a AdapterContext,
    session: RedisSession<'a>,
    /// Received bytes. The session has taken the first `consumed` ones.
    input: Vec<u8>,
    consumed: usize,
    /// The free space for the next read. It doubles when a read fills it.
    read_bytes: usize,
    /// Whether the client has closed its sending side.
    is_half_closed: bool,
    /// How many bytes of the session's output are written.
    written: usize,
    /// The bytes of this connection in the thread's total of unread replies.
    unread_bytes: usize,
    /// Whether TLS may still buffer written bytes.
    needs_flush: bool,
    /// When the client last completed a command, started one, or read replies.
    last_progress: Instant,
    /// Since when the connection has no account. `None` while it has one.
    logged_out_since: Option<Instant>,
}

/// Serves one connection until it ends.
pub(crate) async fn serve(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    context: &AdapterContext,
) -> io::Result<()> {
    let mut connection = RedisConnection {
        stream,
        context,
        session: RedisSession::new(&context.node.access.accounts, &context.node.metrics),
        input: Vec::new(),
        consumed: 0,
        read_bytes: READ_BYTES_MIN,
        is_half_closed: false,
        written: 0,
        unread_bytes: 0,
        needs_flush: false,
        last_progress: Instant::now(),
        logged_out_since: None,
    };
    connection.run().await?;
    timeout(context.node.limits.request_timeout, connection.stream.shutdown()).await?
}

impl<S: AsyncRead + AsyncWrite + Unpin> RedisConnection<'_, S> {
    async fn run(&mut self) -> io::Result<()> {
        let mut timer = pin!(sleep_until(self.last_progress + SHRINK_AFTER));
        loop {
            let mut needs_input = false;
            if !self.session.is_closed() && self.may_add_replies() {
                needs_input = self.process().await;
            }
            // A client that never stops sending does not reach the timer.
            self.check_login_deadline()?;
            let has_ended = self.session.is_closed() || needs_input && self.is_half_closed;
            if poll_fn(|cx| self.poll_socket(cx, timer.as_mut(), needs_input, has_ended)).await? {
                return Ok(());
            }
            // A client that sends without pause must not keep the thread to itself.
            tokio::task::consume_budget().await;
        }
    }

    /// Passes the input to the session, and executes one batch. Returns whether the session needs
    /// more bytes.
    async fn process(&mut self) -> bool {
        let mut rest = &self.input[self.consumed..];
        let output_len = self.session.output().len();
        let needs_input = self.session.receive(&mut rest);
        self.consumed = self.input.len() - rest.len();
        if let Some((account, commands)) = self.session.batch() {
            // The future is large. In a box, it costs no memory while the connection is idle.
            let replies = Box::pin(execute_all(self.context, account, commands)).await;
            self.session.complete_batch(&replies);
        }
        if self.session.output().len() > output_len {
            self.last_progress = Instant::now();
        }
        self.logged_out_since = match self.session.is_logged_in() {
            true => None,
            false => self.logged_out_since.or_else(|| Some(Instant::now())),
        };
        needs_input
    }

    /// Writes replies, and waits until the session can continue. Returns `true` if the connection
    /// has ended and all replies are sent.
    fn poll_socket(
        &mut self,
        cx: &mut Context<'_>,
        timer: Pin<&mut Sleep>,
        needs_input: bool,
        has_ended: bool,
    ) -> Poll<io::Result<bool>> {
        let is_sent = self.poll_write(cx)?.is_ready();
        if has_ended && is_sent {
            return Poll::Ready(Ok(true));
        }
        if !has_ended && self.may_add_replies() && (!needs_input || self.poll_read(cx)?.is_ready())
        {
            return Poll::Ready(Ok(false));
        }
        self.poll_deadline(cx, timer, is_sent).map(Err)
    }

    fn poll_write(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let (output, written_before) = (self.session.output(), self.written);
        while self.written < output.len() {
            match Pin::new(&mut self.stream).poll_write(cx, &output[self.written..])? {
                Poll::Ready(0) => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                Poll::Ready(bytes) => {
                    (self.written, self.needs_flush) = (self.written + bytes, true);
                }
                Poll::Pending => break,
            }
        }
        let unread = output.len() - self.written;
        if self.written > written_before && self.unread_bytes > 0 {
            self.last_progress = Instant::now();
        }
        // Each byte is moved at most once on average.
        if self.written >= unread {
            output.drain(..std::mem::take(&mut self.written));
        }
        self.set_unread_bytes(unread);
        if unread > 0 || self.needs_flush && Pin::new(&mut self.stream).poll_flush(cx)?.is_pending()
        {
            return Poll::Pending;
        }
        self.needs_flush = false;
        Poll::Ready(Ok(()))
    }

    fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.input.drain(..std::mem::take(&mut self.consumed));
        let starts_command = !self.has_partial_command();
        self.input.reserve(self.read_bytes);
        let bytes = std::task::ready!(pin!(self.stream.read_buf(&mut self.input)).poll(cx))?;
        self.is_half_closed = bytes == 0;
        if bytes >= self.read_bytes {
            self.read_bytes = (2 * self.read_bytes).min(READ_BYTES_MAX);
        }
        if starts_command && self.unread_bytes == 0 {
            self.last_progress = Instant::now();
        }
        Poll::Ready(Ok(()))
    }

    /// Returns an error when the client has been too slow. Frees the buffers of an idle connection.
    fn poll_deadline(
        &mut self,
        cx: &mut Context<'_>,
        mut timer: Pin<&mut Sleep>,
        is_sent: bool,
    ) -> Poll<io::Error> {
        // The timer fires once in `SHRINK_AFTER`, so a command does not have to move it.
        let limits = self.context.node.limits;
        while timer.as_mut().poll(cx).is_ready() {
            let (now, is_waiting) = (Instant::now(), !is_sent || self.has_partial_command());
            if let Err(error) = self.check_login_deadline() {
                return Poll::Ready(error);
            }
            if is_waiting && now >= self.last_progress + limits.request_timeout {
                return Poll::Ready(io::Error::other("the client was too slow"));
            }
            if now >= self.last_progress + SHRINK_AFTER {
                self.read_bytes = READ_BYTES_MIN;
                self.input.shrink_to(self.input.len() + READ_BYTES_MIN);
                self.session.shrink();
                if !is_waiting && self.logged_out_since.is_none() {
                    // The timer stays expired, so it is checked again after the next input.
                    break;
                }
            }
            timer.as_mut().reset(now + SHRINK_AFTER);
        }
        Poll::Pending
    }

    fn check_login_deadline(&self) -> io::Result<()> {
        let timeout = self.context.node.limits.handshake_timeout;
        match self.logged_out_since.is_some_and(|since| since.elapsed() >= timeout) {
            true => Err(io::Error::other("the client did not log in in time")),
            false => Ok(()),
        }
    }

    fn has_partial_command(&self) -> bool {
        self.input.len() > self.consumed || self.session.is_skipping()
    }

    /// Whether the limits allow more unread replies. A connection may have as many bytes as are
    /// still free, so it cannot take all. A client without an account gets only the minimum.
    fn may_add_replies(&self) -> bool {
        let total = self.context.unread_bytes.load(Ordering::Relaxed);
        let free = self.context.node.limits.reply_bytes_max.saturating_sub(total);
        self.unread_bytes < UNREAD_BYTES_MIN
            || self.session.is_logged_in() && self.unread_bytes < free
    }
}

impl<S> RedisConnection<'_, S> {
    fn set_unread_bytes(&mut self, bytes: usize) {
        let before = std::mem::replace(&mut self.unread_bytes, bytes);
        if bytes != before {
            self.context.unread_bytes.fetch_add(bytes.wrapping_sub(before), Ordering::Relaxed);
        }
    }
}

impl<S> Drop for RedisConnection<'_, S> {
    fn drop(&mut self) {
        self.set_unread_bytes(0);
    }
}
