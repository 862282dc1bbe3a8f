//! The settings and the state that all connections of a client share.
//!
//! Deliberately not here: the connections themselves ([`crate::connection`]).

use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use sluice_protocol::ClusterId;

use crate::connector::Connector;
use crate::pauses::Jitter;
use crate::router::Router;
use crate::server_failure::ServerFailure;

/// The settings and the state that all connections of a client share.
#[derive(Debug)]
pub(crate) struct ConnectionContext {
    pub(crate) client_name: String,
    pub(crate) token: SecretText,
    pub(crate) reply_grace: Duration,
    pub(crate) sends_at_once: bool,
    pub(crate) paces_frames: bool,
    pub(crate) connector: Arc<dyn Connector>,
    pub(crate) router: Router,
    pub(crate) cluster: PinnedCluster,
    pub(crate) jitter: Jitter,
}

/// A text that `Debug` does not print.
#[derive(Clone, Default)]
pub(crate) struct SecretText(pub(crate) String);

impl fmt::Debug for SecretText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(secret)")
    }
}

/// The cluster of a client. Unless it is given at the start, it is taken from the first welcome,
/// which is a server's answer in the handshake. It never changes.
#[derive(Debug, Default)]
pub(crate) struct PinnedCluster(OnceLock<ClusterId>);

impl PinnedCluster {
    /// Accepts only servers of this cluster.
    pub(crate) fn new(cluster: ClusterId) -> Self {
        Self(OnceLock::from(cluster))
    }

    /// Returns an error if a server belongs to another cluster than the first one.
    pub(crate) fn check(&self, got: ClusterId) -> Result<(), ServerFailure> {
        let expected = *self.0.get_or_init(|| got);
        if got == expected { Ok(()) } else { Err(ServerFailure::WrongCluster { expected, got }) }
    }

    /// Returns the cluster, or `None` before the first welcome.
    pub(crate) fn get(&self) -> Option<ClusterId> {
        self.0.get().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_cluster_is_accepted() {
        let pinned = PinnedCluster::default();
        assert_eq!(pinned.get(), None);
        assert_eq!(pinned.check(ClusterId(7)), Ok(()));
        assert_eq!(pinned.get(), Some(ClusterId(7)));
        assert_eq!(pinned.check(ClusterId(7)), Ok(()));
        let (expected, got) = (ClusterId(7), ClusterId(8));
        assert_eq!(pinned.check(got), Err(ServerFailure::WrongCluster { expected, got }));
    }
}
