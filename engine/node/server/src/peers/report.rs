//! What a node tells its peers about its resources.
//!
//! A node sends its report on each connection that it has accepted: at first, and after each
//! change. The handshake must have asked for it, because 71fa258f does not know this frame.

use serde::{Deserialize, Serialize};
use sluice_access::token::TokenHash;
use sluice_adapter::RedisAddress;

use crate::metrics::services::ServiceRoster;

/// The resources of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NodeReport {
    /// The number of the `WriteLevel` that its own disk allows.
    pub(crate) disk_level: u8,
    /// The number of the `MemoryLevel` that its own memory allows.
    pub(crate) memory_level: u8,
    /// Whether it keeps its remaining memory for holds, so that no list of carts may grow.
    #[serde(default)]
    pub(crate) lacks_list_memory: bool,
    /// Sentences for operators, which name the node.
    pub(crate) warnings: Vec<String>,
    /// `None` while its Redis port is closed.
    pub(crate) redis: Option<RedisReport>,
    /// Whether it is fenced, which stops the sales of the whole cluster.
    #[serde(default)]
    pub(crate) is_fenced: bool,
    /// The peer addresses that it has learnt from callers with the same stock.
    #[serde(default)]
    pub(crate) related_addresses: Vec<String>,
    /// The digest of its accounts. `None` if it has none, or runs an earlier release.
    pub(crate) accounts: Option<TokenHash>,
    /// The tokens that it knows to be revoked.
    #[serde(default)]
    pub(crate) revoked_tokens: Vec<TokenHash>,
    /// The services that it knows. `None` if it runs an earlier release.
    pub(crate) services: Option<ServiceRoster>,
}

impl NodeReport {
    /// A report has the newest revoked tokens. So many fill a third of a frame.
    pub(crate) const REVOKED_TOKENS_MAX: usize = 1_000;
}

/// The Redis port of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RedisReport {
    pub(crate) address: RedisAddress,
    /// Whether the node is neither cut off nor stopping.
    pub(crate) is_up: bool,
    /// Whether redis-py or ioredis has used Sentinel. A node of 856d6e24 sets it for any client.
    pub(crate) has_sentinel_clients: bool,
}
