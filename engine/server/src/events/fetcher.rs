//! Fetches events that are missing or damaged on this node from other nodes. All nodes have the
//! same events.
//!
//! Events are missing if a node has received a snapshot: it has not applied the log entries before
//! the snapshot, so it has not created their events. Other events may be damaged by the disk. The
//! fetcher connects to the client port of another node. Until the events are stored, consumers that
//! need them from this node get the answer `Busy`.
//!
//! Deliberately not here: the requests and the check of each event
//! ([`sluice_client::node_events`]), the decision which events to fetch, and the files
//! ([`sluice_storage::events`]).

use std::time::{Duration, Instant};

use sluice_access::token::AccessToken;
use sluice_client::node_events::{NodeEventReader, NodeEvents};
use sluice_client::{ClientTls, ConsumeError};
use sluice_protocol::event::EVENT_LEN;
use sluice_protocol::ids::ClusterId;
use sluice_storage::events::EventGap;

/// Maximum number of events that are fetched for one file. They need at most 16 MiB.
const FILE_EVENTS: usize = (16 << 20) / EVENT_LEN;

/// A connection to another node, over which events are fetched.
#[derive(Debug)]
pub struct EventFetcher {
    reader: NodeEventReader,
    /// Maximum rate.
    bytes_per_second: u64,
}

impl EventFetcher {
    /// Connects to the client port of a node. `rate` is the maximum rate in bytes per second.
    ///
    /// # Errors
    ///
    /// See [`NodeEventReader::connect`].
    pub async fn connect(
        address: &str,
        cluster: ClusterId,
        rate: u64,
        node_token: &AccessToken,
        tls: Option<ClientTls>,
    ) -> Result<Self, ConsumeError> {
        let reader =
            NodeEventReader::connect(address, cluster, "sluice-events", node_token.reveal(), tls)
                .await?;
        Ok(Self { reader, bytes_per_second: rate })
    }

    /// Fetches the first events of a gap, at most as many as one file holds. If the other node
    /// sends no events, returns the answer that it sent instead.
    ///
    /// # Errors
    ///
    /// See [`NodeEventReader::read_from`].
    pub async fn fetch_gap(&self, gap: EventGap) -> Result<NodeEvents, ConsumeError> {
        let count = usize::try_from(gap.to - gap.from + 1).unwrap_or(usize::MAX).min(FILE_EVENTS);
        let (mut events, started) = (Vec::new(), Instant::now());
        while events.len() < count {
            match self.reader.read_from(gap.from + events.len() as u64).await {
                Ok(NodeEvents::Events(received)) => {
                    let remaining = count - events.len();
                    events.extend(received.into_iter().take(remaining));
                }
                answer if events.is_empty() => return answer,
                _ => break,
            }
            self.limit_rate(events.len(), started).await;
        }
        Ok(NodeEvents::Events(events))
    }

    /// Sleeps if the events were received faster than the maximum rate. So the other node keeps its
    /// capacity for clients.
    async fn limit_rate(&self, events: usize, started: Instant) {
        let duration_min = Duration::from_secs_f64(
            (events * EVENT_LEN) as f64 / self.bytes_per_second.max(1) as f64,
        );
        tokio::time::sleep(duration_min.saturating_sub(started.elapsed())).await;
    }
}
