//! The place of the console in a node. The command line hands a console in, so that the server
//! needs neither its pages nor the rehearsal.
//!
//! Deliberately not here: its routes and the sign-in (`ops`), and its calls (`sluice-console`).

use std::fmt::Debug;
use std::io;
use std::sync::Arc;

use futures_core::future::BoxFuture;
use sluice_access::role::Account;
use sluice_adapter::AdapterHandle;
use sluice_client::Client;
use sluice_core::ledger::image::Image;
use sluice_core::published::PublishedState;
use sluice_storage::events::EventReader;
use sluice_support::BanReasons;

use crate::metrics::Metrics;
use crate::shared::NodeShared;

/// The ops port and its connections share the console of their node.
pub type SharedConsole = Arc<dyn NodeConsole>;

/// The pages for staff, and their calls. The ops port serves them from its start, and the node
/// calls [`connect`](Self::connect) once, when it has loaded its state.
pub trait NodeConsole: Debug + Send + Sync {
    /// The path below `/console`, the media type, and the content of each file. The first one is
    /// the page that loads the others.
    fn files(&self) -> &'static [(&'static str, &'static str, &'static str)];

    /// The most bytes in the body of this call, if the account may send more than usual.
    fn large_body_limit(&self, call: &str, account: &Account) -> Option<usize>;

    /// Gives the console its node, and a reader of the event files.
    ///
    /// # Errors
    /// If a thread cannot be started.
    fn connect(&self, node: ConsoleNode, events: EventReader) -> io::Result<()>;

    /// Runs a call for an account. `None` if the call needs the node, and the console has none yet.
    fn call(
        &self,
        account: Account,
        name: String,
        body: Vec<u8>,
    ) -> BoxFuture<'_, Option<ConsoleReply>>;
}

/// The response to a call.
#[derive(Debug)]
pub struct ConsoleReply {
    /// The HTTP status.
    pub status: u16,
    /// The body.
    pub json: String,
}

/// What a console may use of its running node.
pub struct ConsoleNode {
    pub(crate) shared: Arc<NodeShared>,
    pub(crate) adapter: AdapterHandle,
    /// The words for the reasons of bans.
    pub ban_reasons: Arc<BanReasons>,
    /// The memory for the names and the charts of the console. 0 switches them off.
    pub index_bytes_max: usize,
}

impl ConsoleNode {
    /// A client with the account of the node. The first call starts it, on the caller's runtime.
    pub fn client(&self) -> Client {
        self.adapter.client().clone()
    }

    /// The state that the replica has published.
    pub fn published(&self) -> &PublishedState {
        &self.shared.published
    }

    /// The metrics of the node.
    pub fn metrics(&self) -> &Metrics {
        &self.shared.metrics
    }

    /// Waits for the current state from the replica thread. `None` if the node is stopping.
    pub fn freeze_ledger(&self) -> Option<Image> {
        self.shared.freeze_ledger()
    }

    /// Whether the threads of the console should end.
    pub fn is_stopping(&self) -> bool {
        self.shared.is_stopping()
    }
}
