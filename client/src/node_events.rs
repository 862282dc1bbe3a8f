//! Reads the events that one particular node has in its own files.
//!
//! Nodes use it to copy missing events from each other. It is not for applications: a
//! [consumer](crate::consume) and a [`Tail`](crate::Tail) get all events, whichever node has them.
//!
//! A node must never store a stand-in in place of the true event. This reader offers the newest
//! version of the protocol, so only a node of 0.1.3 answers it in an older version, and such a node
//! has no later kinds of events. Neither does such a node ask for them: a node fetches only the
//! events of entries that its ledger contains, and it cannot read that entry or a later snapshot.

use std::sync::Arc;
use std::time::Duration;

use sluice_protocol::consumer_request::{FetchItem, MemberItem};
use sluice_protocol::event::EventRecord;
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::text::TextList;
use sluice_protocol::{ClusterId, Status};
use tokio::time::Instant;

use crate::call::CallReply;
use crate::connection::ConnectionHandle;
use crate::connection_context::{ConnectionContext, PinnedCluster, SecretText};
use crate::connector::TcpConnector;
use crate::consume::ConsumeError;
use crate::error::Error;
use crate::pauses::Jitter;
use crate::router::Router;
use crate::server_failure::ServerAttempt;
use crate::tls::ClientTls;
use crate::url::ServerAddress;

/// How long the node may take to accept the connection, or to answer a request.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The answer of a node to a request for its events from one sequence on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeEvents {
    /// Events with consecutive sequences, as they are stored on disk, and their texts. There is at
    /// least one.
    Events(Vec<EventRecord>, TextList),
    /// Retention on the node has deleted all events before this sequence.
    RetainedFrom(u64),
    /// The node lacks the events from the requested sequence up to, but not including, this one. It
    /// will not create them from its log later.
    NoneBefore(u64),
    /// The node may get the events later: it is busy, or it has not applied enough of the log yet.
    Unknown,
}

/// A connection to one node. Unlike a `Client`, it never switches to another node.
#[derive(Debug)]
pub struct NodeEventReader(ConnectionHandle);

impl NodeEventReader {
    /// Connects to the client port of a node. `name` appears in the log of the node.
    ///
    /// # Errors
    /// The address is invalid, the node does not answer, or it belongs to another cluster.
    ///
    /// # Panics
    /// If it is called outside of a tokio runtime.
    pub async fn connect(
        address: &str,
        cluster: ClusterId,
        name: &str,
        token: &str,
        tls: Option<ClientTls>,
    ) -> Result<Self, Error> {
        let address: ServerAddress = address.parse()?;
        let context = ConnectionContext {
            client_name: name.to_owned(),
            token: SecretText(token.to_owned()),
            reply_grace: RESPONSE_TIMEOUT,
            sends_at_once: false,
            paces_frames: false,
            connector: Arc::new(TcpConnector { tls }),
            router: Router::new(vec![address.clone()]),
            cluster: PinnedCluster::new(cluster),
            jitter: Jitter::new(),
        };
        let to_error =
            |failure| Error::from(vec![ServerAttempt { address: address.to_string(), failure }]);
        ConnectionHandle::connect(Arc::new(context), address.clone(), RESPONSE_TIMEOUT)
            .await
            .map(Self)
            .map_err(to_error)
    }

    /// Reads the events from `sequence` on. One answer contains only a part of them.
    ///
    /// # Errors
    /// [`Error::Unanswered`] if the node does not answer in time. [`ConsumeError::Damaged`] if an
    /// event is damaged, or does not have the expected sequence.
    pub async fn read_from(&self, sequence: u64) -> Result<NodeEvents, ConsumeError> {
        // A fetch without a consumer group has group 0 and epoch 0. With `LOCAL_ONLY`, the node
        // does not wait until it has fetched missing events from other nodes.
        let item = FetchItem::new(MemberItem::new(0, FetchItem::LOCAL_ONLY), 0)
            .starting_after(sequence - 1, 0);
        let deadline = Instant::now() + RESPONSE_TIMEOUT;
        let reply = self.0.call(RequestItems::Fetch(&item).into(), deadline).await;
        let reply = reply.map_err(|_| Error::Unanswered)?;
        if reply.is_forbidden() {
            return Err(Error::forbidden(Operation::Fetch).into());
        }
        decode_answer(&reply, sequence)
    }
}

fn decode_answer(reply: &CallReply, sequence: u64) -> Result<NodeEvents, ConsumeError> {
    let (header, events) = reply.delivery();
    match header.answer.status() {
        Some(Status::Done) if events.is_empty() => {
            let [scanned_upto, last, next_stored] = header.answer.numbers();
            // The node has applied the event (`sequence <= last`), but its files continue only at a
            // later sequence.
            let lacks_event = scanned_upto < sequence && sequence <= last && sequence < next_stored;
            Ok(if lacks_event { NodeEvents::NoneBefore(next_stored) } else { NodeEvents::Unknown })
        }
        Some(Status::Done) => {
            for (event, expected) in events.iter().zip(sequence..) {
                if event.sequence() != expected || event.event().is_none() {
                    return Err(ConsumeError::Damaged { after: expected - 1 });
                }
            }
            let stored = events.iter().copied().map(EventRecord::without_delivery_state);
            let texts = (1..=events.len()).map(|row| reply.texts(row));
            Ok(NodeEvents::Events(stored.collect(), texts.collect()))
        }
        Some(Status::Gap) => {
            let [first_retained, ..] = header.answer.numbers();
            Ok(NodeEvents::RetainedFrom(first_retained))
        }
        _ => Ok(NodeEvents::Unknown),
    }
}
