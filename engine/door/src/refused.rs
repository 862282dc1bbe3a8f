//! The addresses whose guests the cluster has just refused. Their next visitors get the captcha or
//! the login at once, and solve no puzzle in vain. No join depends on this table.

use std::collections::HashMap;

use parking_lot::Mutex;

use crate::address::Subscriber;
use crate::visitor::BlockReason;

/// The table is emptied this often, in milliseconds, so that a lifted ban takes effect.
const PERIOD_MS: u64 = 30_000;

const ADDRESSES_MAX: usize = 4096;

#[derive(Default)]
pub(crate) struct RefusedAddresses(Mutex<RefusalPeriod>);

#[derive(Default)]
struct RefusalPeriod {
    line_id: u64,
    ends_ms: u64,
    reasons: HashMap<Subscriber, BlockReason>,
}

impl RefusedAddresses {
    pub(crate) fn find(
        &self,
        address: Subscriber,
        line_id: u64,
        now_ms: u64,
    ) -> Option<BlockReason> {
        let period = self.0.lock();
        period.reasons.get(&address).copied().filter(|_| period.is_current(line_id, now_ms))
    }

    pub(crate) fn note(&self, address: Subscriber, line_id: u64, reason: BlockReason, now_ms: u64) {
        let mut period = self.0.lock();
        if !period.is_current(line_id, now_ms) || period.reasons.len() == ADDRESSES_MAX {
            *period =
                RefusalPeriod { line_id, ends_ms: now_ms + PERIOD_MS, reasons: HashMap::new() };
        }
        period.reasons.insert(address, reason);
    }
}

impl RefusalPeriod {
    fn is_current(&self, line_id: u64, now_ms: u64) -> bool {
        self.line_id == line_id && now_ms < self.ends_ms
    }
}
