//! The texts of the refusals that many carts get alike. A net thread formats each of them once.
//!
//! Nothing is answered from here. The frontend decides each request, and its answers are the key.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use sluice_client::passed_on::{HoldSource, write_refusal_key};
use sluice_protocol::Answer;

use super::reply::{AdapterReply, BatchReply};

/// At this size of all keys, the table starts afresh. That is about 1,000 refusals of one item,
/// whose reports and texts take 3 MiB.
const KEY_BYTES_MAX: usize = 80 * 1024;

/// A refusal that names neither its cart nor its user, with its bytes on each port.
#[derive(Debug)]
pub struct SharedRefusal {
    pub(crate) reply: AdapterReply,
    pub(crate) problem_document: OnceLock<String>,
    pub(crate) redis_array: OnceLock<Vec<u8>>,
}

/// The recent refusals of one net thread.
#[derive(Default)]
pub(crate) struct RefusalTexts {
    by_key: HashMap<Box<[u8]>, Arc<SharedRefusal>>,
    key_bytes: usize,
    /// Kept only to reuse its memory.
    key: Vec<u8>,
    /// Long runs of holds get the same refusal, and so need no hash.
    last_key: Vec<u8>,
    last: Option<Arc<SharedRefusal>>,
}

impl SharedRefusal {
    pub(super) fn new(reply: AdapterReply) -> Arc<Self> {
        Arc::new(Self { reply, problem_document: OnceLock::new(), redis_array: OnceLock::new() })
    }
}

impl RefusalTexts {
    /// Returns the reply of `build`, which it calls only for answers that it has not formatted yet.
    /// `None` if the answers are no refusal that other carts can get.
    #[inline]
    pub(super) fn reply_to(
        &mut self,
        hold: &impl HoldSource,
        answers: &[Answer],
        build: impl FnOnce() -> BatchReply,
    ) -> Option<BatchReply> {
        self.key.clear();
        if !write_refusal_key(hold, answers, &mut self.key) {
            return None;
        }
        if self.key != self.last_key {
            self.last = Some(match self.by_key.get(&self.key[..]) {
                Some(known) => Arc::clone(known),
                None => self.insert(build().into()),
            });
            std::mem::swap(&mut self.key, &mut self.last_key);
        }
        self.last.clone().map(BatchReply::Refused)
    }

    fn insert(&mut self, reply: AdapterReply) -> Arc<SharedRefusal> {
        if self.key_bytes >= KEY_BYTES_MAX {
            self.by_key.clear();
            self.key_bytes = 0;
        }
        let refusal = SharedRefusal::new(reply);
        self.key_bytes += self.key.len();
        self.by_key.insert(self.key[..].into(), Arc::clone(&refusal));
        refusal
    }
}
