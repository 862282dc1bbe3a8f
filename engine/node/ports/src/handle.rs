//! Gives other parts of the node, such as the console, a client that finds the leader.

use std::fmt;
use std::sync::Arc;

use sluice_client::Client;

use crate::context::{AdapterContext, AdapterNode};

/// An adapter without a port. It works even if the Redis port and the HTTP port are off. Its client
/// starts at the first call, on the tokio runtime of the caller.
pub struct AdapterHandle(Arc<AdapterContext>);

impl AdapterHandle {
    /// Creates the handle. It opens no connection yet.
    pub fn new(node: AdapterNode) -> Self {
        Self(Arc::new(AdapterContext::new(node, Arc::default())))
    }

    /// The client of the handle. It has the account of the node, so check each permission first.
    pub fn client(&self) -> &Client {
        self.0.client()
    }

    /// A log index that includes all answers before this call. `None` without a majority.
    pub async fn current_index(&self) -> Option<u64> {
        self.0.client().current_index().await.ok()
    }
}

impl fmt::Debug for AdapterHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AdapterHandle").finish_non_exhaustive()
    }
}
