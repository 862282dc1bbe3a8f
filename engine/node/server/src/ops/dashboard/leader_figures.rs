//! Gets the numbers of the leader for the console of a follower. Only the leader counts the
//! answers, and only it knows the lag of the nodes and of the consumer groups.
//!
//! The follower asks the peer port of the leader, with the token of the nodes. It sends one request
//! at a time and reuses the result. So the load on the leader does not depend on the open pages.

use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::Value;
use sluice_access::Access;
use sluice_client::ClientTls;
use tokio::sync::Mutex;

use crate::peers::node_tls_config;
use crate::peers::operator::{ClusterStatus, OperatorRequest, OperatorResponse};
use crate::peers::operator_client::OperatorClient;

/// How long the follower reuses a result. A page asks once a second.
const RESULT_AGE_MAX: Duration = Duration::from_millis(400);

/// How long the leader may need for its response.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(1500);

/// The numbers of the leader, or why the follower has not got them.
type FiguresResult = Result<Value, String>;

/// Asks the leader for its numbers.
#[derive(Debug)]
pub(super) struct LeaderFigures {
    access: Arc<Access>,
    /// The last result, and when it has arrived. It is locked while a request is in flight.
    last: Arc<Mutex<Option<(Instant, FiguresResult)>>>,
}

impl LeaderFigures {
    pub(super) fn new(access: Arc<Access>) -> Self {
        Self { access, last: Arc::default() }
    }

    /// Returns the numbers of the node that `cluster` names as the leader.
    pub(super) async fn get(&self, cluster: &ClusterStatus) -> FiguresResult {
        let mut last = Arc::clone(&self.last).lock_owned().await;
        if let Some((_, result)) = last.as_ref().filter(|(at, _)| at.elapsed() < RESULT_AGE_MAX) {
            return result.clone();
        }
        let leader = cluster.leader;
        let member = cluster.members.iter().find(|member| member.node == leader);
        let address = member.and_then(|member| member.peer_address.clone());
        let address = address.ok_or_else(|| format!("the address of node {leader} is unknown"))?;
        let tls = node_tls_config(&self.access).map_err(|error| error.to_string())?;
        let client = OperatorClient {
            token: self.access.accounts.node_token().reveal().to_owned(),
            tls: tls.map(ClientTls::from_config),
        };
        // The task owns the lock. So the lock stays even if the browser disconnects.
        let task = tokio::task::spawn_blocking(move || {
            let result = ask(&client, &address);
            let result = result.map_err(|why| format!("node {leader} has not answered: {why}"));
            *last = Some((Instant::now(), result.clone()));
            result
        });
        task.await.unwrap_or_else(|error| Err(error.to_string()))
    }
}

fn ask(client: &OperatorClient, address: &str) -> FiguresResult {
    let deadline = Instant::now() + RESPONSE_TIMEOUT;
    match client.send_request(address, &OperatorRequest::ReadFigures, deadline) {
        Ok(OperatorResponse::Figures(figures)) => Ok(figures),
        Ok(OperatorResponse::Refused { message, .. }) => Err(message),
        Ok(_) => Err("its response has another kind".to_owned()),
        Err(error) => Err(error.to_string()),
    }
}
