//! Lends a connection to hyper, which runs on an adapter thread. The net thread keeps the socket,
//! and copies the bytes in both directions. When hyper is between two requests, it returns the
//! connection, with the bytes that it has not used.

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use tokio::io::{AsyncReadExt, AsyncWrite, DuplexStream};
use tokio::task::JoinHandle;

use super::connection::{self, PORT_RULES, WhenIdle};
use super::handler::{large_body_limit, respond_on_port};
use crate::link::PortLink;
use crate::session::{SessionInput, SessionNeed};

/// The most bytes that wait in each direction.
const TUNNEL_BYTES_MAX: usize = 32 * 1024;

/// The net thread's end. If it is dropped, hyper sees that the client has gone.
pub(super) struct HyperTunnel {
    stream: DuplexStream,
    task: JoinHandle<Option<(Bytes, DuplexStream)>>,
    waker: Waker,
}

impl HyperTunnel {
    pub(super) fn open(
        link: &PortLink,
        connection: u64,
        is_late: bool,
        input: &mut SessionInput<'_>,
    ) -> Self {
        let (mut stream, far_end) = tokio::io::duplex(TUNNEL_BYTES_MAX);
        let worker = &link.workers[link.worker_of(connection)];
        let waker = link.waker(connection);
        // The deadline may have passed, so hyper must find the bytes in its first read.
        write(&mut stream, input, &mut Context::from_waker(&waker));
        let context = Arc::clone(&worker.context);
        let deadline = input.deadline;
        let task = worker.runtime.spawn(async move {
            let limits = (context.node.limits.request_timeout, deadline);
            let answer = |head, body| respond_on_port(&context, is_late, head, body);
            let limit = |head: &mut _| large_body_limit(&context, head);
            connection::serve(&PORT_RULES, far_end, limits, WhenIdle::GiveBack, limit, answer).await
        });
        Self { stream, task, waker }
    }

    /// Copies bytes. Returns `None` if hyper has returned the connection.
    pub(super) fn step(
        &mut self,
        input: &mut SessionInput<'_>,
        output: &mut Vec<u8>,
    ) -> Option<SessionNeed> {
        let cx = &mut Context::from_waker(&self.waker);
        // The task is checked first, so that its last bytes are in the stream.
        let ended = Pin::new(&mut self.task).poll(cx);
        let has_more = read(&mut self.stream, output, cx);
        match ended {
            Poll::Pending => {
                write(&mut self.stream, input, cx);
                Some(if has_more { SessionNeed::Step } else { SessionNeed::Worker })
            }
            Poll::Ready(Ok(Some((buffered, mut far_end)))) => {
                let mut unused = BytesMut::from(&buffered[..]);
                read(&mut far_end, &mut unused, &mut Context::from_waker(Waker::noop()));
                unused.extend_from_slice(input.bytes);
                *input.bytes = unused;
                None
            }
            Poll::Ready(_) => Some(SessionNeed::Close),
        }
    }
}

/// Reads at least the bytes that the stream has now. Returns `true` if it may have more.
fn read(stream: &mut DuplexStream, out: &mut impl BufMut, cx: &mut Context<'_>) -> bool {
    let mut total = 0;
    while total < TUNNEL_BYTES_MAX {
        let Poll::Ready(Ok(len @ 1..)) = pin!(stream.read_buf(out)).poll(cx) else { return false };
        total += len;
    }
    true
}

fn write(stream: &mut DuplexStream, input: &mut SessionInput<'_>, cx: &mut Context<'_>) {
    while !input.bytes.is_empty() {
        // After an error, the task has ended, and wakes the connection.
        let Poll::Ready(Ok(len)) = Pin::new(&mut *stream).poll_write(cx, input.bytes) else {
            return;
        };
        input.bytes.advance(len);
    }
    if input.has_ended {
        // A stream in memory neither waits nor fails here.
        let _ = Pin::new(stream).poll_shutdown(cx);
    }
}
