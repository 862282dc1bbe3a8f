//! The queues between a net thread and the adapter threads. They stay short, because a connection
//! has only one batch at a time, and each batch has a deadline.

use std::net::TcpStream;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender};
use std::task::{Wake, Waker};

use prometheus_client::metrics::gauge::Gauge;
use sluice_client::passed_on::pass_frame_on;
use sluice_protocol::Answer;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::text::TextList;
use tokio::runtime::Handle;
use tokio::sync::mpsc::UnboundedSender;
use tokio_rustls::rustls::ServerConnection;

use crate::command::{BatchReply, ForwardedBatch};
use crate::context::{AdapterContext, AdapterNode};

/// What one net thread needs to serve the ports. [`AdapterThreads`](crate::AdapterThreads) creates
/// it, and a [`PortLoop`](crate::ports::PortLoop) borrows it.
pub struct PortLink {
    pub(crate) inbox: Receiver<PortMessage>,
    pub(crate) sender: PortSender,
    pub(crate) node: AdapterNode,
    /// The adapter threads. Empty if both ports are off.
    pub(crate) workers: Vec<AdapterWorker>,
}

/// Counts a connection in a metric until it is dropped.
#[derive(Debug)]
pub struct ConnectionSlot(pub Gauge);

/// The ways to give work to an adapter thread.
#[derive(Clone)]
pub(crate) struct AdapterWorker {
    pub(crate) runtime: Handle,
    pub(crate) context: Arc<AdapterContext>,
    /// The replies return to the net thread that has this value.
    pub(crate) batches: UnboundedSender<Vec<ForwardedBatch>>,
}

/// One of the two ports.
#[derive(Clone, Copy, Debug)]
pub(crate) enum AdapterPort {
    Redis,
    Http,
}

/// A message to a net thread.
pub(crate) enum PortMessage {
    Accepted(PortSocket),
    /// Connections, and the replies to their batches.
    Replies(Vec<(u64, Vec<BatchReply>)>),
    /// The number of a frame that was passed on, the answers to its items, and their texts.
    Answered(u64, Vec<Answer>, TextList),
    /// hyper has read or written bytes of this connection, or has ended. Or Sentinel has events.
    Ready(u64),
    /// The ports are closing.
    Closing,
}

/// A new connection, after its TLS handshake.
pub(crate) struct PortSocket {
    pub(crate) port: AdapterPort,
    pub(crate) stream: TcpStream,
    pub(crate) tls: Option<Box<ServerConnection>>,
    /// Its places among the connections of the node, and among those of its port.
    pub(crate) slots: [ConnectionSlot; 2],
}

/// Sends messages to one net thread, and wakes it.
#[derive(Clone, Debug)]
pub(crate) struct PortSender(pub(crate) Sender<PortMessage>, pub(crate) Waker);

struct ConnectionWaker(PortSender, u64);

impl PortLink {
    /// Returns a waker that makes the net thread look at this connection.
    pub(crate) fn waker(&self, connection: u64) -> Waker {
        Arc::new(ConnectionWaker(self.sender.clone(), connection)).into()
    }

    /// Sends the frame with this number to the leader. Frames of one `turn` keep their order.
    pub(crate) fn pass_on(&self, turn: u64, number: u64, items: RequestItems<'_>, texts: TextList) {
        let worker = &self.workers[turn as usize % self.workers.len()];
        let context = Arc::clone(&worker.context);
        let sender = self.sender.clone();
        let operation = items.operation();
        let bytes = items.bytes().to_vec();
        worker.runtime.spawn(async move {
            let items = RequestItems::parse(operation, &bytes).expect("these are its own bytes");
            let (answers, texts) = pass_frame_on(context.client(), items, &texts).await;
            sender.send(PortMessage::Answered(number, answers, texts));
        });
    }

    /// The index of the adapter thread that works for this connection.
    pub(crate) fn worker_of(&self, connection: u64) -> usize {
        // The ids of the ports are odd.
        (connection / 2) as usize % self.workers.len()
    }
}

impl PortSender {
    /// Drops the message if the net thread has ended.
    pub(crate) fn send(&self, message: PortMessage) {
        if self.0.send(message).is_ok() {
            self.1.wake_by_ref();
        }
    }
}

impl Wake for ConnectionWaker {
    fn wake(self: Arc<Self>) {
        self.0.send(PortMessage::Ready(self.1));
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.0.dec();
    }
}
