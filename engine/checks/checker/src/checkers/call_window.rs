//! For each call, the log indexes whose state the server may have used to decide it.

use sluice_model::history::{CallId, RecordedReply, RecordedRequest};

/// What the log contained when a call was sent.
#[derive(Clone, Copy, Debug)]
pub(super) struct CallWindow {
    /// The highest index at which a client had seen a change acknowledged. A leader has applied
    /// this index before it checks a ticket or takes a token.
    pub(super) acknowledged: u64,
    /// The highest index that any node had applied. A ReadIndex for the call is at least as high.
    pub(super) committed: u64,
}

/// The windows of all calls. Report the requests and replies in their order.
#[derive(Debug, Default)]
pub(super) struct CallWindows {
    acknowledged: u64,
    windows: Vec<CallWindow>,
}

impl CallWindows {
    /// Records that the next call is sent, while the log is applied up to `committed`.
    pub(super) fn on_request(&mut self, committed: u64) {
        self.windows.push(CallWindow { acknowledged: self.acknowledged, committed });
    }

    /// Records a reply. Reads do not count, because a follower can be ahead of its leader.
    pub(super) fn on_reply(&mut self, request: &RecordedRequest, reply: &RecordedReply) {
        if let (Some(_), Some(answer)) = (request.command_kind(), reply.answer()) {
            self.acknowledged = self.acknowledged.max(answer.as_of().index);
        }
    }

    pub(super) fn get(&self, call: CallId) -> CallWindow {
        self.windows[call.0 as usize]
    }
}
