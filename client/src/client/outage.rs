//! Lets calls fail at once while no leader answers, so that they do not pile up in a shop.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use super::{Client, ClientShared};

const PROBE_DEADLINE: Duration = Duration::from_secs(5);

/// A probe can fail at once, for example if the token was revoked.
const PROBE_PAUSE: Duration = Duration::from_millis(200);

impl Client {
    /// Returns the same client, whose calls do not wait during an outage. After one has found no
    /// leader until its deadline, new calls fail at once and send nothing, until a task in the
    /// background has found a leader.
    #[must_use]
    pub fn failing_fast(&self) -> Self {
        Self { fails_fast: true, ..self.clone() }
    }

    #[inline]
    pub(crate) fn skips_calls(&self) -> bool {
        self.fails_fast && self.shared.has_outage.load(Ordering::Relaxed) && self.leader().is_none()
    }

    pub(super) fn watch_for_leader(&self) {
        if self.fails_fast
            && self.leader().is_none()
            && !self.shared.has_outage.swap(true, Ordering::Relaxed)
        {
            tokio::spawn(Outage(Arc::downgrade(&self.shared)).probe());
        }
    }
}

/// Calls fail fast while it exists. It also ends with its runtime, or after the last client.
struct Outage(Weak<ClientShared>);

impl Outage {
    async fn probe(self) {
        while let Some(shared) = self.0.upgrade() {
            let client =
                Client { shared, deadline: PROBE_DEADLINE, trace: None, fails_fast: false };
            if client.ping().await.is_ok() {
                return;
            }
            tokio::time::sleep(PROBE_PAUSE).await;
        }
    }
}

impl Drop for Outage {
    fn drop(&mut self) {
        if let Some(shared) = self.0.upgrade() {
            shared.has_outage.store(false, Ordering::Relaxed);
        }
    }
}
