//! Invariant 3: every reply is correct at the log index that it contains. This index is at least as
//! high as each index that any client had received before the request was sent.
//!
//! The log gives the order, and the model gives the correct answer at each index. So even long runs
//! are checked in O(n log n). The checker relies on the index in the answers. For small runs,
//! `search` checks the answers without this index.

use sluice_protocol::Status;

use super::Violation;
use super::setup::violation;
use crate::history::{CallId, RecordedCall, RecordedReply, RecordedRequest};
use crate::model::{AnswerSource, Timeline};

/// Checks each reply against the model, and tracks the highest index that clients know.
#[derive(Debug, Default)]
pub struct LinearizabilityChecker {
    /// The number of checked replies.
    pub checks: u64,
    /// The highest index that any client has received.
    highest_seen_index: u64,
    /// For each call, the value of `highest_seen_index` when it was sent.
    lowest_allowed_index: Vec<u64>,
}

impl LinearizabilityChecker {
    /// Records that a call is sent. Calls are numbered in this order.
    pub fn on_request(&mut self) {
        self.lowest_allowed_index.push(self.highest_seen_index);
    }

    /// Checks a reply. Returns the source of the answer.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_reply(
        &mut self,
        id: CallId,
        call: &RecordedCall,
        reply: &RecordedReply,
        timeline: &Timeline,
    ) -> Result<AnswerSource, Violation> {
        self.checks += 1;
        let lowest_index = self.lowest_allowed_index[id.0 as usize];
        let source = match timeline.check_reply(&call.request, reply) {
            Ok(source) => source,
            Err(difference) => {
                return violation!(
                    "linearizability",
                    "client {} of node {}: {difference}",
                    call.client,
                    call.node
                );
            }
        };
        if source == AnswerSource::NoSource {
            return Ok(source);
        }
        // An empty page contains no index that could be compared below. The page is stale if a
        // product that belongs on it already existed at `lowest_index`.
        if let (RecordedRequest::ListProducts(item), RecordedReply::Products(page)) =
            (&call.request, reply)
            && page.is_empty()
            && let Some(product) = timeline.products_from(item.first_id().0, lowest_index).next()
        {
            return violation!(
                "linearizability",
                "an empty page from {} to client {}, although product {} was visible at index {lowest_index}",
                item.first_id(),
                call.client,
                product.product
            );
        }
        for answer in reply.answers() {
            let index = answer.as_of().index;
            // "Sold out" is final, because the product is sealed. So any node may return it, even
            // with an old index.
            if index < lowest_index && answer.status() != Some(Status::SoldOut) {
                return violation!(
                    "linearizability",
                    "stale answer {answer:?} to client {} of node {}: index {lowest_index} was known \
                     before the request was sent: {:?}",
                    call.client,
                    call.node,
                    call.request
                );
            }
            self.highest_seen_index = self.highest_seen_index.max(index);
        }
        Ok(source)
    }
}
