//! The reasons why a server cannot serve this client. The client stores the last failure of each
//! address, and reports these failures when a call fails.
//!
//! Deliberately not here: what the caller should do about it ([`crate::Error`]).

use sluice_protocol::{ClusterId, FaultCode, NodeId};
use thiserror::Error;

/// The reason why a server did not serve the client.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ServerFailure {
    /// The connection was refused, reset or closed, or the server did not respond.
    #[error("{0}")]
    Io(String),
    /// The server closed the connection with an explanation.
    #[error("{text}")]
    Fault {
        /// The number of a [`FaultCode`]. A later version of the server may send a number that this
        /// version does not know.
        code: u16,
        /// The server's explanation.
        text: String,
    },
    /// The first frame was not a valid welcome.
    #[error("unexpected handshake, is this a Sluice server? {0}")]
    Handshake(String),
    /// The client does not trust the certificate of the server, or only one side uses TLS.
    #[error("TLS failed: {0}")]
    Tls(String),
    /// A later frame violated the protocol.
    #[error("protocol violation: {0}")]
    Protocol(String),
    /// The server belongs to another cluster than the first server that this client reached.
    #[error("it belongs to cluster {got}, not to {expected}")]
    WrongCluster {
        /// The cluster of the first server.
        expected: ClusterId,
        /// The cluster of this server.
        got: ClusterId,
    },
    /// The server is available but is not the leader.
    #[error("node {node} is not the leader, {}", describe_leader(*.leader))]
    NotLeader {
        /// The node that answered.
        node: NodeId,
        /// The leader, if that node knows it.
        leader: Option<NodeId>,
    },
}

fn describe_leader(leader: Option<NodeId>) -> String {
    leader.map_or_else(
        || "and knows no leader".to_owned(),
        |leader| format!("the leader is node {leader}"),
    )
}

impl ServerFailure {
    /// Returns whether the failure is permanent: the server responds, but can never serve this
    /// client.
    pub(crate) fn is_permanent(&self) -> bool {
        match self {
            Self::Io(_) | Self::Protocol(_) | Self::NotLeader { .. } => false,
            Self::Handshake(_) | Self::Tls(_) | Self::WrongCluster { .. } => true,
            Self::Fault { code, .. } => {
                *code == FaultCode::NoCommonVersion as u16 || self.is_refused_token()
            }
        }
    }

    /// Returns whether the server has refused the token of the client.
    pub(crate) fn is_refused_token(&self) -> bool {
        matches!(self, Self::Fault { code, .. } if *code == FaultCode::CredentialsRefused as u16)
    }
}

/// A server that the client tried to reach, and its last failure.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{address}: {failure}")]
pub struct ServerAttempt {
    /// The address of the server.
    pub address: String,
    /// Its last failure.
    pub failure: ServerFailure,
}

/// Formats all attempts in one line.
pub(crate) fn format_attempts(attempts: &[ServerAttempt]) -> String {
    attempts.iter().map(ServerAttempt::to_string).collect::<Vec<_>>().join("; ")
}
