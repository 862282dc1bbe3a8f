//! The error of a call that has no final answer, and what the caller can do.
//!
//! A refusal is an outcome and not an error. The text of each error says whether something may have
//! been done. Deliberately not here: retries. The client has already retried before it returns an
//! error.

use sluice_protocol::limits::{GROUP_MEMBERS_MAX, GROUPS_MAX};
use sluice_protocol::operation::{Operation, Role};
use sluice_protocol::{Answer, ClusterId, FaultCode, ReservationId, Status};
use thiserror::Error;

use crate::server_failure::{ServerAttempt, ServerFailure, format_attempts};
use crate::url::UrlError;
use crate::utc::Utc;

/// Why a call has no final answer.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Error {
    /// The URL is invalid.
    #[error(transparent)]
    Url(#[from] UrlError),
    /// A setting is outside its allowed range.
    #[error("invalid setting {setting}: {got}; allowed is {allowed}")]
    InvalidSetting {
        /// The name of the setting.
        setting: &'static str,
        /// The value that was given.
        got: String,
        /// The allowed range.
        allowed: &'static str,
    },
    /// The certificate authorities for TLS cannot be loaded.
    #[error("cannot load certificate authorities from {place}: {why}")]
    Certificates {
        /// The file, or the operating system.
        place: String,
        /// The reason.
        why: String,
    },
    /// The client does not trust the certificate of the server, or only one side uses TLS. Nothing
    /// was done.
    #[error("no TLS connection to {address}: {why}; nothing was done")]
    Tls {
        /// The address of the server.
        address: String,
        /// The reason, and what to check.
        why: String,
    },
    /// The token of the client is missing, unknown or revoked. Nothing was done.
    #[error("{address} refused the login: {why}; nothing was done")]
    TokenRefused {
        /// The address of the server.
        address: String,
        /// The explanation of the server.
        why: String,
    },
    /// The roles of the client's account do not allow the request. Nothing was done.
    #[error(
        "the account may not send this request: it probably needs {}; nothing was done",
        needed_roles(*.request)
    )]
    Forbidden {
        /// The kind of the request. One call can send requests of several kinds.
        request: Operation,
    },
    /// The server was overloaded until the deadline, or its [disk is nearly
    /// full](Error::is_disk_full). Nothing was done.
    #[error("{}", busy_text(*.retry_after_ms))]
    Busy {
        /// When the server expects to have capacity again, in milliseconds.
        retry_after_ms: u32,
    },
    /// A table of the server was full until the deadline. Nothing was done. The request determines
    /// which table it is: see [`Error::full_explanation`].
    #[error(
        "a table of the server is full; nothing was done; for records, tombstones and bans, raise \
        `sluice limits --records-max`; the numbers of products, hold times of a product, groups \
        and members of a group have fixed limits; `sluice status` says if memory is the limit"
    )]
    Full {
        /// The shortest useful pause before another attempt, in milliseconds. The table can stay
        /// full for much longer.
        retry_after_ms: u32,
    },
    /// The request needs a newer release than a member of the cluster may run. Nothing was done.
    #[error(
        "a node of the cluster runs an older release, or has not been reached yet; nothing was \
        done; upgrade, start or remove this node"
    )]
    NeedsUpgrade,
    /// The only server of the URL was not the leader, and did not become it before the deadline.
    /// Nothing was done. If the URL has several addresses, the error is [`Error::NoServer`].
    #[error("no leader was found before the deadline; nothing was done; try again")]
    NotLeader,
    /// The call was still in the queue of this process at its deadline. Nothing was done.
    #[error(
        "the call was not sent before its deadline; nothing was done; send fewer calls, or use a longer \
        deadline"
    )]
    NotSent,
    /// The client could not connect before the deadline, or lost the connection. Nothing was done.
    #[error(
        "no connection to {address}: {cause}; nothing was done; check that the server is running"
    )]
    Disconnected {
        /// The address that was tried last.
        address: String,
        /// The error of the operating system or of the connection.
        cause: String,
    },
    /// The server closed the connection and sent a reason. Nothing was done.
    #[error("{address} closed the connection: {text}; nothing was done")]
    Fault {
        /// The address of the server.
        address: String,
        /// The number of a [`FaultCode`]. A later version of the server may send a number that this
        /// version does not know.
        code: u16,
        /// The explanation of the server.
        text: String,
    },
    /// The handshake failed: this is not a Sluice server, or one that is older than 0.1.3.
    /// Nothing was done.
    #[error("handshake with {address} failed: {what}; nothing was done")]
    Handshake {
        /// The address of the server.
        address: String,
        /// What is wrong with the handshake.
        what: String,
    },
    /// The server violated the protocol, or sent an answer that this version cannot read. Nothing
    /// was done. If the request may have changed something, the client returns a different error,
    /// for example [`Error::Unresolved`].
    #[error(
        "{address} violated the protocol: {what}; check that the versions of client and server match"
    )]
    Protocol {
        /// The address of the server.
        address: String,
        /// What the server sent.
        what: String,
    },
    /// The server does not belong to the cluster of the first server that this client reached.
    /// Either the address is wrong, or a server of another cluster now uses it. Nothing was done.
    #[error(
        "{address} belongs to cluster {got}, not to {expected}; nothing was done; check the address"
    )]
    WrongCluster {
        /// The address of the server.
        address: String,
        /// The cluster of the first server that accepted a connection of this client.
        expected: ClusterId,
        /// The cluster of this server.
        got: ClusterId,
    },
    /// The client has several addresses, and found no leader at any of them before the deadline.
    /// Nothing was done.
    #[error("no usable server: {}; nothing was done", format_attempts(.tried))]
    NoServer {
        /// The last error of each server that was tried.
        tried: Vec<ServerAttempt>,
    },
    /// The request has an id, and no final answer arrived before the deadline. It may have been
    /// executed. Repeat the call with this id, so that it takes effect only once.
    #[error("the outcome of {id} is unknown: it may have been done; repeat the call with this id")]
    Unresolved {
        /// The id for the repeat.
        id: ReservationId,
    },
    /// The id contains its creation time, and the servers no longer remember ids that are this old.
    /// Only your order system knows whether units were sold under this id. If the clock of this
    /// machine is the cause, new ids now have the [time of the server](crate::last_server_time_ms).
    #[error(
        "{id} is too old: the servers remember ids from {} on; ask your order table, or check \
        the clock of this machine if the id is new", Utc(*.remembers_from_ms)
    )]
    TooOld {
        /// The id.
        id: ReservationId,
        /// The servers remember ids from this time on, in milliseconds since 1970.
        remembers_from_ms: u64,
    },
    /// The servers know no outcome of this id, but may have forgotten its sale or its change of
    /// stock. If the id was first used at or after `remembers_from_ms`, it has taken no units. If
    /// the call was a cancel, the id is now blocked for as long as the servers remember outcomes.
    /// See also `Client::is_forgotten_early`.
    #[error(
        "{id} has taken nothing since {}, and the servers remember nothing earlier; if the id is \
        older, ask your order table", Utc(*.remembers_from_ms)
    )]
    MaybeForgotten {
        /// The id.
        id: ReservationId,
        /// The servers remember ids from this ledger time on, in milliseconds since 1970.
        remembers_from_ms: u64,
    },
    /// No reply arrived before the deadline, and the call is a query or has the same effect when it
    /// is repeated, such as `put_product` or `seal`. You can safely repeat the call.
    #[error("no reply arrived before the deadline; you can safely repeat the call")]
    Unanswered,
    /// The runtime on which the client was created has ended. Nothing was done.
    #[error("the runtime of this client has ended; nothing was done; create a new client")]
    RuntimeStopped,
    /// The servers have found a mistake in a call of a [`Shop`](crate::Shop). Nothing was done.
    #[error("the request was rejected as {status}: {detail}")]
    #[non_exhaustive]
    Rejected {
        /// Such as `invalid`, `key_missing` or `secret_changed`.
        status: &'static str,
        /// What is wrong.
        detail: String,
    },
}

impl Error {
    /// Returns whether the same call may succeed later. The caller can then repeat it without the
    /// risk that it is executed twice.
    ///
    /// [`Error::Unresolved`] is *not* retryable, because the same call may make a new id. Repeat it
    /// with the id in the error, as with [`crate::StockChange::with_id`].
    pub fn is_retryable(&self) -> bool {
        match self {
            Self::Busy { .. }
            | Self::Full { .. }
            | Self::NeedsUpgrade
            | Self::NotLeader
            | Self::NotSent
            | Self::Disconnected { .. }
            | Self::Unanswered => true,
            Self::Fault { code, .. } => {
                FaultCode::from_number(*code).is_some_and(FaultCode::is_retryable)
            }
            Self::NoServer { tried } => {
                tried.iter().any(|attempt| Self::from(vec![attempt.clone()]).is_retryable())
            }
            Self::Url(_)
            | Self::InvalidSetting { .. }
            | Self::Certificates { .. }
            | Self::Tls { .. }
            | Self::TokenRefused { .. }
            | Self::Forbidden { .. }
            | Self::WrongCluster { .. }
            | Self::Handshake { .. }
            | Self::Protocol { .. }
            | Self::Unresolved { .. }
            | Self::TooOld { .. }
            | Self::MaybeForgotten { .. }
            | Self::Rejected { .. }
            | Self::RuntimeStopped => false,
        }
    }

    /// Returns whether the leader has done nothing because its disk is nearly full, or too slow.
    pub fn is_disk_full(&self) -> bool {
        matches!(self, Self::Busy { retry_after_ms: Answer::DISK_FULL_RETRY_MS })
    }

    /// Returns whether nothing was done because a restored cluster does not sell yet.
    pub fn is_paused(&self) -> bool {
        matches!(self, Self::Busy { retry_after_ms: Answer::RESTORED_RETRY_MS })
    }

    /// Says which limit has caused [`Error::Full`] for a request of this kind, and what helps.
    pub fn full_explanation(request: Operation) -> String {
        match request {
            Operation::PutProduct => "the product has holds with too many different hold times, \
                so wait until some have ended; or, for a new product, the cluster has its maximum \
                of products, so use another cluster; or `sluice status` asks for more memory"
                .to_owned(),
            Operation::PutGroup => {
                format!("the cluster has its maximum of {GROUPS_MAX} consumer groups: remove one")
            }
            Operation::Join => format!(
                "the group has its maximum of {GROUP_MEMBERS_MAX} members: let one leave, or wait \
                until the session of a silent one ends"
            ),
            _ => records_full_text(request),
        }
    }

    pub(crate) fn forbidden(operation: Operation) -> Self {
        Self::Forbidden { request: operation }
    }

    /// Returns the id if its outcome is unknown.
    pub fn unresolved_id(&self) -> Option<ReservationId> {
        match self {
            Self::Unresolved { id } => Some(*id),
            _ => None,
        }
    }
}

/// Explains [`Error::Full`] for a request that the limit of records has refused.
fn records_full_text(request: Operation) -> String {
    const RAISE: &str = "raise `sluice limits --records-max`, or the memory if `sluice status` \
        asks for it, and send the same request again";
    match request {
        Operation::AddBan => {
            format!("the cluster has no space for another ban: remove bans, or {RAISE}")
        }
        Operation::Cancel => format!(
            "the cluster has no space for another tombstone, because they may use only half of \
            the records: {RAISE}"
        ),
        _ => format!("the cluster has no space for another record: {RAISE}"),
    }
}

fn busy_text(retry_after_ms: u32) -> String {
    match retry_after_ms {
        Answer::DISK_FULL_RETRY_MS => {
            "the disk of the leader is nearly full, or too slow; nothing \
            was done; see `sluice status`, free space if needed, and try again"
                .to_owned()
        }
        Answer::RESTORED_RETRY_MS => {
            "the cluster was restored from a backup, and sells nothing until an operator runs \
            `sluice resume`; nothing was done; see `sluice status`"
                .to_owned()
        }
        Answer::FENCED_RETRY_MS => {
            "this cluster sells nothing, because another one has the same stock; nothing was \
            done; see `sluice status`"
                .to_owned()
        }
        ms => format!(
            "the server was busy until the deadline; nothing was done; try again in {ms} ms"
        ),
    }
}

/// Names the roles that usually allow a request. The server does not say which one is missing.
fn needed_roles(request: Operation) -> String {
    let declared = request.declaration().roles;
    let roles = if declared.is_empty() { &[Role::Operate] } else { declared };
    let describe = |role: &Role| match role {
        Role::Consume => "the role consume with this group (* if the request names none)".into(),
        role => format!("the role {role}"),
    };
    roles.iter().map(describe).collect::<Vec<_>>().join(", or ")
}

/// Returns the answer about an id, unless the servers may have forgotten an outcome of this id.
pub(crate) fn check_remembered(id: ReservationId, answer: Answer) -> Result<Answer, Error> {
    crate::ids::observe_answer(&answer);
    match (answer.status(), answer.remembers_from_ms()) {
        (Some(Status::TooOld), remembers_from_ms) => Err(Error::TooOld { id, remembers_from_ms }),
        (_, 0) => Ok(answer),
        (_, remembers_from_ms) => Err(Error::MaybeForgotten { id, remembers_from_ms }),
    }
}

/// Converts the errors of all servers that were tried into the error of the call.
impl From<Vec<ServerAttempt>> for Error {
    fn from(mut tried: Vec<ServerAttempt>) -> Self {
        // If all servers refuse the token or fail in TLS, the settings of the client are wrong.
        let all = |is: fn(&ServerFailure) -> bool| tried.iter().all(|attempt| is(&attempt.failure));
        let is_clients_fault = all(ServerFailure::is_refused_token)
            || all(|failure| matches!(failure, ServerFailure::Tls(_)));
        if tried.len() > 1 && !is_clients_fault {
            return Self::NoServer { tried };
        }
        let Some(ServerAttempt { address, failure }) = tried.pop() else {
            return Self::NotSent;
        };
        let is_refused_token = failure.is_refused_token();
        match failure {
            ServerFailure::Io(cause) => Self::Disconnected { address, cause },
            ServerFailure::Tls(why) => Self::Tls { address, why },
            ServerFailure::Fault { text: why, .. } if is_refused_token => {
                Self::TokenRefused { address, why }
            }
            ServerFailure::Fault { code, text } => Self::Fault { address, code, text },
            ServerFailure::Handshake(what) => Self::Handshake { address, what },
            ServerFailure::Protocol(what) => Self::Protocol { address, what },
            ServerFailure::WrongCluster { expected, got } => {
                Self::WrongCluster { address, expected, got }
            }
            ServerFailure::NotLeader { .. } => Self::NotLeader,
        }
    }
}

#[cfg(test)]
mod tests {
    use sluice_protocol::NodeId;

    use super::*;

    fn attempt(address: &str, failure: ServerFailure) -> ServerAttempt {
        ServerAttempt { address: address.to_owned(), failure }
    }

    fn other_cluster() -> ServerFailure {
        ServerFailure::WrongCluster { expected: ClusterId(1), got: ClusterId(2) }
    }

    #[test]
    fn the_error_names_the_failure_of_each_server() {
        let refused = attempt("a:1", ServerFailure::Io("connection refused".to_owned()));
        let error = Error::from(vec![refused.clone()]);
        assert_eq!(
            error,
            Error::Disconnected {
                address: "a:1".to_owned(),
                cause: "connection refused".to_owned()
            }
        );
        let follower = attempt("b:1", ServerFailure::NotLeader { node: NodeId(2), leader: None });
        assert_eq!(Error::from(vec![follower.clone()]), Error::NotLeader);
        let informed_follower =
            attempt("c:1", ServerFailure::NotLeader { node: NodeId(3), leader: Some(NodeId(1)) });
        let text = Error::from(vec![refused, follower, informed_follower]).to_string();
        assert_eq!(
            text,
            "no usable server: a:1: connection refused; b:1: node 2 is not the leader, and knows no leader; \
            c:1: node 3 is not the leader, the leader is node 1; nothing was done"
        );
        assert_eq!(Error::from(Vec::new()), Error::NotSent);
    }

    #[test]
    fn a_forbidden_request_names_its_roles() {
        for operation in Operation::ALL {
            let (error, declared) = (Error::forbidden(*operation), operation.declaration());
            for role in declared.roles {
                assert!(error.to_string().contains(&format!("the role {role}")), "{error}");
            }
        }
    }

    #[test]
    fn an_error_is_retryable_if_the_failure_of_one_server_is() {
        let wrong_cluster = attempt("a:1", other_cluster());
        let refused = attempt("b:1", ServerFailure::Io("connection refused".to_owned()));
        assert!(!Error::from(vec![wrong_cluster.clone()]).is_retryable());
        assert!(
            !Error::from(vec![wrong_cluster.clone(), attempt("b:1", other_cluster())])
                .is_retryable()
        );
        assert!(Error::from(vec![wrong_cluster, refused]).is_retryable());
    }
}
