//! The requests that operators send to a node on the peer port, and the responses.
//!
//! Every node answers [`OperatorRequest::ListMembers`] and [`OperatorRequest::ReadFigures`] with
//! what it knows. Only the leader executes the other requests. The other nodes respond with the
//! leader's address.
//!
//! Deliberately not here: the connection of an operator ([`super::operator_client`]).

use std::fmt::Display;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sluice_access::token::TokenHash;
use tokio::sync::oneshot;

pub(crate) use super::addresses::PeerAddresses;
use super::join_token::{Invitation, JoinTokenError};
use super::secret::ClusterSecret;
pub use crate::metrics::members::{ClusterStatus, MemberStatus};

/// The maximum time for which a join token is valid.
pub const JOIN_TOKEN_VALIDITY_MAX: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// The code of the refusal of an empty directory with whose incarnation a member has already run.
pub(crate) const INCARNATION_USED: &str = "incarnation_used";

/// A request of an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OperatorRequest {
    /// List the members and their status.
    ListMembers,
    /// Return the numbers of the node. The console of a follower sends this to the leader.
    ReadFigures,
    /// Create a token with which one new node can join.
    Invite {
        /// How long the token is valid, in milliseconds. At most [`JOIN_TOKEN_VALIDITY_MAX`].
        valid_ms: u64,
    },
    /// Make a learner that has caught up a voter.
    Promote {
        /// The learner.
        node: u64,
    },
    /// Remove a node permanently.
    Remove {
        /// The node.
        node: u64,
    },
    /// Replace a voter with a learner.
    Replace {
        /// The voter.
        node: u64,
        /// The learner.
        by: u64,
    },
    /// Transfer the leadership to another voter.
    Transfer {
        /// The voter.
        to: u64,
    },
}

/// The response to an operator.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OperatorResponse {
    /// The members and their status.
    Members(ClusterStatus),
    /// The numbers of the node, as the console shows them.
    Figures(serde_json::Value),
    /// A join token was created.
    Invited {
        /// The text of the token.
        token: String,
        /// The end of its validity, in milliseconds since 1970.
        expires_ms: u64,
    },
    /// The new node was added as a learner. The response contains its node id.
    Joined(JoinResponse),
    /// The membership change is complete.
    MembershipChanged {
        /// The log index at which it took effect.
        index: u64,
    },
    /// The transfer of the leadership has started.
    TransferStarted,
    /// The node is not the leader. Send the request to the leader.
    NotLeader {
        /// The id of the leader. 0 = unknown.
        leader: u64,
        /// The address of the leader's peer port, if known.
        address: Option<String>,
    },
    /// The request was refused or failed.
    Refused {
        /// The reason, for programs.
        code: String,
        /// The reason, for people.
        message: String,
        /// Whether the same request may succeed later.
        retryable: bool,
    },
}

impl From<JoinTokenError> for OperatorResponse {
    fn from(error: JoinTokenError) -> Self {
        let message = format!("{error}: get a new token with `sluice node invite`");
        Self::final_refusal(error.code(), &message)
    }
}

impl OperatorResponse {
    /// A refusal that a retry does not change.
    pub(crate) fn final_refusal(code: &str, message: &dyn Display) -> Self {
        Self::Refused { code: code.to_owned(), message: message.to_string(), retryable: false }
    }

    /// The response if the replica did not answer in time.
    pub(super) fn no_response() -> Self {
        Self::Refused {
            code: "timeout".to_owned(),
            message:
                "the node did not respond in time: check with `sluice node list` whether the change was made"
                    .to_owned(),
            retryable: true,
        }
    }
}

/// What a new node needs to create its data directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinResponse {
    /// The id of the cluster.
    pub cluster: String,
    /// The id of the new node.
    pub node: u64,
    /// The maximum number of records in the ledger. All nodes of a cluster use the same value. See
    /// [`sluice_core::ledger::settings::LedgerSettings`].
    pub records_max: u32,
    /// How long the ledger remembers outcomes, in milliseconds. All nodes of a cluster use the same
    /// value.
    pub retention_ms: u64,
    /// The addresses of the other nodes.
    pub(crate) addresses: PeerAddresses,
    /// The secret of the cluster, for a node with a join token.
    pub(crate) secret: Option<ClusterSecret>,
    /// The members and their incarnations.
    #[serde(default)]
    pub(crate) incarnations: Box<[(u64, u64)]>,
}

/// The request of a node with `peers.list` that has proved the cluster secret.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ListRequest {
    /// Return the node id of this empty directory. Add it as a learner if it has none.
    Join { incarnation: u64 },
    /// Make the next change that turns this learner into a voter.
    Vote { node: u64, list: Vec<String> },
}

/// The request of a new node that has proved its join token.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JoinRequest {
    pub(crate) invitation: Invitation,
    /// The random number of the node's data directory. It is the same in each attempt.
    pub(crate) random: u64,
}

/// A request that the replica thread answers.
#[derive(Clone, Debug)]
pub(crate) enum ClusterRequest {
    /// A request, and the hash of the token that came with it.
    Operator(OperatorRequest, Option<TokenHash>),
    Join(JoinRequest),
    Listed(ListRequest),
}

/// A request that waits for the replica thread, and the channel for the response.
#[derive(Debug)]
pub(crate) struct PendingOperatorRequest {
    pub(crate) request: ClusterRequest,
    pub(crate) reply: oneshot::Sender<OperatorResponse>,
}
