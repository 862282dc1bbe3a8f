//! The payments that have got `refund`. The ledger finds one only by its reference and its id.

use std::collections::VecDeque;

use sluice_support::KnownRefund;

/// The oldest comes first. An honest shop has few, so a scan is cheaper than an index.
#[derive(Debug, Default)]
pub(crate) struct RefundList {
    refunds: VecDeque<KnownRefund>,
    bytes: usize,
    /// Those from before this time can be missing, because of the limit of memory.
    pub(crate) forgotten_before_ms: u64,
}

impl RefundList {
    pub(super) fn add(&mut self, refund: KnownRefund, bytes_max: usize) {
        self.bytes += bytes_of(&refund);
        self.refunds.push_back(refund);
        while self.bytes > bytes_max
            && let Some(oldest) = self.refunds.pop_front()
        {
            self.bytes -= bytes_of(&oldest);
            self.forgotten_before_ms = oldest.time_ms + 1;
        }
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = &KnownRefund> {
        self.refunds.iter()
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }
}

/// A queue can have twice the capacity that it needs.
fn bytes_of(refund: &KnownRefund) -> usize {
    let order = refund.hold.as_ref().map_or(0, |hold| hold.order.len());
    2 * size_of::<KnownRefund>() + refund.payment.len() + order
}
