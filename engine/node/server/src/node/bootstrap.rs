//! Creates a node in an empty data directory: the first node of a new cluster, or a new node of an
//! existing cluster.
//!
//! The identity is written last. If it is missing after a crash, the creation starts again.
//!
//! Deliberately not here: starting the node.

use std::io;
use std::time::{Duration, Instant};

use sluice_access::{Access, AccessSettings};
use sluice_client::ClientTls;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::replica::disk::Membership;
use sluice_protocol::{ClusterId, NodeId};
use sluice_storage::data_dir::{DataDir, DataDirIdentity};
use sluice_storage::names::SECRET_FILE;
use sluice_storage::recovery::{self, StorageError};
use thiserror::Error;

use crate::config::Config;
use crate::peers::join_token::JoinToken;
use crate::peers::operator::{JoinResponse, OperatorResponse};
use crate::peers::operator_client::{repeat_until_leader_answers, send_join_request};
use crate::peers::{ClusterSecret, node_tls_config};
use crate::tls_mismatch::TlsMismatch;

/// The id of the first node of a new cluster.
const FIRST_NODE_ID: NodeId = NodeId(1);

/// Delay before a join request is repeated.
const JOIN_RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Why no node was created.
#[derive(Debug, Error)]
pub enum BootstrapError {
    /// The files cannot be created.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The directory already contains a node.
    #[error(
        "the data directory already contains node {node} of cluster {cluster}; to start it, run `sluice \
        serve` with the same settings"
    )]
    Exists {
        /// The cluster.
        cluster: ClusterId,
        /// The node.
        node: NodeId,
    },
    /// The operating system returned no random numbers.
    #[error("the operating system returned no random numbers: {0}")]
    Random(getrandom::Error),
    /// No leader accepted the node before the deadline.
    #[error(
        "no leader accepted the new node (addresses: {addresses}): {last_error}. Nothing was lost: \
        run the same command again"
    )]
    Unreachable {
        /// The addresses that were tried.
        addresses: String,
        /// The last error.
        last_error: String,
    },
    /// The cluster has refused the node.
    #[error("the cluster refused the request: {0}")]
    Refused(String),
    /// The settings for TLS cannot be used.
    #[error("{0}")]
    Tls(String),
    /// The addresses of the other nodes cannot be stored.
    #[error("cannot store the addresses of the other nodes: {0}")]
    PeerAddresses(io::Error),
}

/// Creates a new cluster with one node.
///
/// # Errors
///
/// [`BootstrapError`]. A partly created directory is completed by the next attempt.
pub fn bootstrap_cluster(config: &Config) -> Result<DataDirIdentity, BootstrapError> {
    let mut data_dir = open_dir(config)?;
    match data_dir.identity() {
        Some(node) => Err(exists(node)),
        None => create_cluster(&mut data_dir, config),
    }
}

/// Creates a new node in an existing cluster. `addresses` are the peer addresses of one or more of
/// its nodes. The node replicates the log after it is started, and votes after it is promoted.
///
/// # Errors
///
/// [`BootstrapError`]. A repetition with the same token returns the same node.
pub fn join_cluster(
    config: &Config,
    addresses: &[String],
    token: &JoinToken,
    deadline: Instant,
) -> Result<DataDirIdentity, BootstrapError> {
    let tls = load_tls(config)?;
    let mut data_dir = open_dir(config)?;
    match data_dir.identity() {
        Some(node) if token.invitation.incarnation(node.incarnation) == node.incarnation => {
            return Ok(node);
        }
        Some(other) => return Err(exists(other)),
        None => {}
    }
    // If an earlier attempt has stored a random number, it is used instead of the new one. So the
    // leader recognises the node, and does not add a second one.
    let random = data_dir.join_incarnation(random_u64()?).map_err(StorageError::from)?;
    let send = |address: &str| send_join_request(address, tls.as_ref(), token, random, deadline);
    let answer = repeat_until_leader_answers(addresses, deadline, JOIN_RETRY_INTERVAL, send);
    let response = check_join_answer(answer, addresses)?;
    let incarnation = token.invitation.incarnation(random);
    let cluster = response.cluster.parse();
    let cluster: ClusterId = cluster.map_err(|_| {
        BootstrapError::Refused(format!("{} is not a valid cluster id", response.cluster))
    })?;
    let identity = DataDirIdentity { cluster, node: NodeId(response.node), incarnation };
    response.addresses.save(&config.node.data).map_err(BootstrapError::PeerAddresses)?;
    let no_secret = || BootstrapError::Refused("its answer has no secret".to_owned());
    response.secret.ok_or_else(no_secret)?.save(&config.node.data).map_err(StorageError::from)?;
    let settings =
        LedgerSettings { records_max: response.records_max, retention_ms: response.retention_ms };
    write_initial_state(&mut data_dir, config, identity, Membership::default(), settings)?;
    data_dir.clear_join();
    Ok(identity)
}

/// Loads the certificate with which the node presents itself, if it uses TLS.
fn load_tls(config: &Config) -> Result<Option<ClientTls>, BootstrapError> {
    let settings = AccessSettings { accounts: None, ..config.access_settings() };
    let access = Access::load(settings).map_err(|error| BootstrapError::Tls(error.to_string()))?;
    let tls = node_tls_config(&access).map_err(|error| BootstrapError::Tls(error.to_string()))?;
    Ok(tls.map(ClientTls::from_config))
}

pub(super) fn open_dir(config: &Config) -> Result<DataDir, BootstrapError> {
    sluice_storage::older::remove_unfinished_creation(&config.node.data)?;
    Ok(DataDir::open(&config.node.data).map_err(StorageError::from)?)
}

fn exists(DataDirIdentity { cluster, node, .. }: DataDirIdentity) -> BootstrapError {
    BootstrapError::Exists { cluster, node }
}

/// Returns an unpredictable random number.
pub(super) fn random_u64() -> Result<u64, BootstrapError> {
    getrandom::u64().map_err(BootstrapError::Random)
}

/// Returns 128 unpredictable random bits.
pub(super) fn random_u128() -> Result<u128, BootstrapError> {
    Ok(u128::from(random_u64()?) << 64 | u128::from(random_u64()?))
}

/// Creates a new cluster in an empty directory.
pub(super) fn create_cluster(
    data_dir: &mut DataDir,
    config: &Config,
) -> Result<DataDirIdentity, BootstrapError> {
    if config.node.data.join(SECRET_FILE).exists() {
        // An interrupted join has left the secret of another cluster.
        ClusterSecret::generate().save(&config.node.data).map_err(StorageError::from)?;
    }
    let cluster = ClusterId(random_u128()?);
    let identity = DataDirIdentity { cluster, node: FIRST_NODE_ID, incarnation: random_u64()? };
    // The membership must contain the incarnation of this node. Otherwise the nodes that join later
    // would accept this node even after its disk was wiped.
    let members = Membership {
        voters: vec![FIRST_NODE_ID.0],
        incarnations: vec![(FIRST_NODE_ID.0, identity.incarnation)],
        ..Membership::default()
    };
    write_initial_state(data_dir, config, identity, members, config.cluster.ledger_settings())?;
    tracing::info!(cluster = %identity.cluster, data = %data_dir.path().display(), "created a new cluster \
        with one node");
    Ok(identity)
}

/// Creates an empty log, the first snapshot and the identity.
pub(super) fn write_initial_state(
    data_dir: &mut DataDir,
    config: &Config,
    identity: DataDirIdentity,
    members: Membership,
    settings: LedgerSettings,
) -> Result<(), StorageError> {
    config.log.backend.create(data_dir.path())?;
    recovery::write_initial_state(data_dir, identity, members, settings)
}

/// Converts each answer except `Joined` into an error. `addresses` are those that were tried.
fn check_join_answer(
    answer: io::Result<OperatorResponse>,
    addresses: &[String],
) -> Result<JoinResponse, BootstrapError> {
    match answer {
        Ok(OperatorResponse::Joined(response)) => Ok(response),
        Ok(OperatorResponse::Refused { message, retryable: false, .. }) => {
            Err(BootstrapError::Refused(message))
        }
        Ok(OperatorResponse::Refused { message, .. }) => Err(BootstrapError::Unreachable {
            addresses: addresses.join(", "),
            last_error: message,
        }),
        Ok(_) => Err(BootstrapError::Refused("a node sent an unexpected answer".to_owned())),
        Err(error) if TlsMismatch::is_cause_of(&error) => {
            Err(BootstrapError::Tls(error.to_string()))
        }
        Err(error) => Err(BootstrapError::Unreachable {
            addresses: addresses.join(", "),
            last_error: error.to_string(),
        }),
    }
}
