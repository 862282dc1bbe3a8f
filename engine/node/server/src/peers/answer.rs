//! Answers operators and new nodes: checks the role of an operator, passes the request to the
//! replica thread, and logs each change.
//!
//! Deliberately not here: the handshake (`accept`), and the execution of the requests.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use sluice_access::AUDIT_TARGET;
use sluice_access::accounts::Login;
use sluice_access::role::Permission;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::PeerInbox;
use super::frame::{self, PeerFrameKind};
use super::inquiry::{ListedState, PeerInquiry};
use super::operator::{
    ClusterRequest, JoinRequest, OperatorRequest, OperatorResponse, PendingOperatorRequest,
};
use super::proof::ProofKey;
use super::transport::PeerTransport;
use crate::metrics::figures::read_figures;

/// Maximum time to answer a request.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

/// Returns the login of the token, or the refusal if it may not send this request.
pub(super) fn authorize(
    inbox: &PeerInbox,
    token: &str,
    request: OperatorRequest,
) -> Result<Login, OperatorResponse> {
    let login = inbox.access.accounts.log_in(token.as_bytes()).map_err(|error| {
        inbox.metrics.logins_refused.inc();
        OperatorResponse::final_refusal("unauthenticated", &error)
    })?;
    let permission = match request {
        OperatorRequest::ListMembers | OperatorRequest::ReadFigures => Permission::Observe,
        OperatorRequest::Invite { .. }
        | OperatorRequest::Promote { .. }
        | OperatorRequest::Remove { .. }
        | OperatorRequest::Replace { .. }
        | OperatorRequest::Transfer { .. } => Permission::Operate,
    };
    login.account().check(permission).map_err(|error| {
        inbox.metrics.requests_forbidden.inc();
        OperatorResponse::final_refusal("forbidden", &error)
    })?;
    Ok(login)
}

/// Executes a request that [`authorize`] has allowed, and sends the response.
pub(super) async fn answer_operator(
    inbox: &PeerInbox,
    mut transport: PeerTransport,
    source: SocketAddr,
    login: &Login,
    request: OperatorRequest,
) -> io::Result<()> {
    // The replica thread is not needed for this request, so a console cannot delay it.
    if request == OperatorRequest::ReadFigures {
        let response = OperatorResponse::Figures(read_figures(&inbox.metrics, &inbox.health));
        let frame = frame::encode_json(PeerFrameKind::OperatorResponse, &response);
        return transport.send_last(&frame).await;
    }
    // The first message remains if this node fails after the change was committed.
    let account = &login.account().name;
    let is_change = request != OperatorRequest::ListMembers;
    if is_change && !inbox.access.accounts.is_open() {
        tracing::info!(target: AUDIT_TARGET, %account, %source, ?request, "an operator sent a change");
    }
    let with_sender = ClusterRequest::Operator(request, login.token_hash());
    let response = execute(inbox, &mut transport, with_sender).await?;
    if let Some(outcome) = outcome_to_log(&response)
        && is_change
    {
        tracing::info!(
            target: AUDIT_TARGET, %account, %source, ?request, %outcome,
            "an operator has requested a change of the cluster"
        );
    }
    transport.send_last(&frame::encode_json(PeerFrameKind::OperatorResponse, &response)).await
}

/// Executes the request of a node that has proved its join token. The response is encrypted with
/// `key`, because it may contain the cluster secret.
pub(super) async fn answer_new_node(
    inbox: &PeerInbox,
    mut transport: PeerTransport,
    source: SocketAddr,
    request: JoinRequest,
    key: ProofKey,
) -> io::Result<()> {
    let response = execute(inbox, &mut transport, ClusterRequest::Join(request)).await?;
    if let Some(outcome) = outcome_to_log(&response) {
        tracing::info!(target: AUDIT_TARGET, %source, %outcome, "a node has presented a join token");
    }
    transport.send_last(&key.encrypt(&response)).await
}

/// Answers a node that has proved the cluster secret.
pub(super) async fn answer_inquiry(
    inbox: &PeerInbox,
    mut transport: PeerTransport,
    source: SocketAddr,
    inquiry: PeerInquiry,
    key: ProofKey,
) -> io::Result<()> {
    let PeerInquiry::Change(request) = inquiry else {
        let cluster = inbox.cluster().to_string();
        let addresses = inbox.addresses();
        let address = addresses.get(inbox.node()).map(|own| own.peer_address.clone());
        let state =
            ListedState::Member { address: address.unwrap_or_default(), cluster, addresses };
        return transport.send_last(&key.encrypt(&state)).await;
    };
    let response = ask_replica(inbox, ClusterRequest::Listed(request)).await;
    if let OperatorResponse::Joined(joined) = &response {
        tracing::info!(target: AUDIT_TARGET, %source, node = joined.node, "a listed node has joined");
    }
    transport.send_last(&key.encrypt(&response)).await
}

/// Confirms the handshake, passes a request to the replica thread, and waits for the response.
async fn execute(
    inbox: &PeerInbox,
    transport: &mut PeerTransport,
    request: ClusterRequest,
) -> io::Result<OperatorResponse> {
    transport.send(&frame::encode(PeerFrameKind::HandshakeReply, &[])).await?;
    Ok(ask_replica(inbox, request).await)
}

async fn ask_replica(inbox: &PeerInbox, request: ClusterRequest) -> OperatorResponse {
    let (reply, response_receiver) = oneshot::channel();
    let response = match inbox.operator_requests.push(PendingOperatorRequest { request, reply }) {
        Ok(()) => {
            inbox.wake_replica();
            timeout(RESPONSE_TIMEOUT, response_receiver).await.ok().and_then(Result::ok)
        }
        Err(_) => None,
    };
    response.unwrap_or_else(OperatorResponse::no_response)
}

/// Describes a response without its secrets. `None` if nothing has changed and the sender repeats
/// the request, which it does many times a second.
fn outcome_to_log(response: &OperatorResponse) -> Option<String> {
    match response {
        OperatorResponse::Members(_)
        | OperatorResponse::Figures(_)
        | OperatorResponse::NotLeader { .. } => None,
        OperatorResponse::Refused { code, retryable, .. } => {
            (!retryable || code == "timeout" || code == "unresolved").then(|| code.clone())
        }
        OperatorResponse::Joined(response) => Some(format!("joined as node {}", response.node)),
        OperatorResponse::Invited { .. } => Some("invited".to_owned()),
        OperatorResponse::MembershipChanged { .. } => Some("changed".to_owned()),
        OperatorResponse::TransferStarted => Some("started".to_owned()),
    }
}
