//! The frames that clients and consumers give to the world.

use sluice_model::history::RecordedRequest;
use sluice_protocol::consumer_request::FetchItem;
use sluice_protocol::text::TextList;

/// A frame from a client to a node.
#[derive(Clone, Debug)]
pub(crate) struct FrameRequest {
    pub(crate) client: usize,
    pub(crate) correlation: u64,
    pub(crate) requests: Vec<RecordedRequest>,
    pub(crate) texts: TextList,
    pub(crate) budget_ms: u32,
    /// A fetch of events. The frame then contains no other requests.
    pub(crate) fetch: Option<FetchItem>,
}

/// A frame to send to a node.
#[derive(Debug)]
pub(crate) struct OutgoingFrame {
    pub(crate) node: u64,
    pub(crate) request: FrameRequest,
    /// The time until the client stops waiting, in microseconds.
    pub(crate) timeout_us: u64,
}
