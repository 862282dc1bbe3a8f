//! A proxy in front of PostgreSQL that drops the connection after a commit. The commit is durable,
//! but the client never receives the reply.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use sluice_testkit::proxy::{Proxy, ProxyAction, ProxyHooks, ProxyTarget};

/// The running proxy. Dropping it closes the proxy.
pub(crate) struct CommitReplyDropper {
    proxy: Proxy,
    counts: Arc<Mutex<CommitCounts>>,
}

#[derive(Default)]
struct CommitCounts {
    commits: usize,
    dropped_replies: usize,
}

struct CommitHooks {
    counts: Arc<Mutex<CommitCounts>>,
    drops_max: usize,
    has_events: bool,
    must_drop_reply: bool,
}

impl CommitReplyDropper {
    /// Starts the proxy. It drops the reply of every second commit of events, `drops_max` times in
    /// all.
    pub(crate) fn open(socket: PathBuf, drops_max: usize) -> Self {
        let counts = Arc::<Mutex<CommitCounts>>::default();
        let shared = Arc::clone(&counts);
        let proxy = Proxy::with_hooks(ProxyTarget::Socket(socket), move || CommitHooks {
            counts: Arc::clone(&shared),
            drops_max,
            has_events: false,
            must_drop_reply: false,
        });
        Self { proxy, counts }
    }

    pub(crate) fn url(&self) -> String {
        format!("postgres://postgres@{}/postgres?sslmode=disable", self.proxy.address())
    }

    /// The number of commits whose replies were dropped.
    pub(crate) fn dropped_replies(&self) -> usize {
        self.counts.lock().unwrap().dropped_replies
    }
}

impl ProxyHooks for CommitHooks {
    fn on_request(&mut self, request: &[u8]) -> ProxyAction {
        let has = |text: &[u8]| request.windows(text.len()).any(|word| word == text);
        self.has_events |= has(b"INSERT INTO applied_events");
        // The client waits for all earlier replies before it commits, so `COMMIT` arrives in a
        // separate message.
        if has(b"COMMIT\0") && std::mem::take(&mut self.has_events) {
            let mut counts = self.counts.lock().unwrap();
            counts.commits += 1;
            self.must_drop_reply =
                counts.commits.is_multiple_of(2) && counts.dropped_replies < self.drops_max;
        }
        ProxyAction::Pass
    }

    fn on_reply(&mut self, _: &[u8]) -> ProxyAction {
        if !self.must_drop_reply {
            return ProxyAction::Pass;
        }
        // PostgreSQL has replied, so the transaction is committed.
        self.counts.lock().unwrap().dropped_replies += 1;
        ProxyAction::Cut
    }
}
