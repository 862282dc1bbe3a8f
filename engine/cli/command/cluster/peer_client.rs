//! The flags with which a command reaches a cluster on its peer ports, and the errors of its
//! requests. It connects to any node, and sends to the leader what only the leader can process.

use std::io;
use std::time::{Duration, Instant};

use clap::Args;
use sluice_server::peers::operator::{ClusterStatus, OperatorRequest, OperatorResponse};
use sluice_server::peers::operator_client::OperatorClient;
use sluice_server::tls_mismatch::TlsMismatch;

use crate::command::credentials::{CredentialArgs, tls_mismatch, token_refused};
use crate::command::input::arguments::parse_peer_address;
use crate::command::input::time::parse_duration;
use crate::command::output::{CommandError, CommandOutput, Exit, printer};

/// Delay before a request is repeated.
pub(crate) const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// Maximum time to wait for the status of one node, so that there is time left for the other nodes.
const STATUS_TIMEOUT: Duration = Duration::from_secs(3);

/// The cluster to connect to, and the output format.
#[derive(Debug, Args)]
pub struct ClusterArgs {
    /// Peer ports of one or more nodes, such as 10.0.0.1:7401,10.0.0.2:7401
    #[arg(
        long,
        value_name = "HOST:PORT,…",
        env = "SLUICE_CLUSTER",
        hide_env_values = true,
        value_delimiter = ',',
        default_value = "127.0.0.1:7401",
        value_parser = parse_peer_address
    )]
    pub(crate) cluster: Vec<String>,
    /// Give up if there is no answer within this time
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = parse_duration)]
    pub(crate) deadline: Duration,
    /// Print JSON instead of text
    #[arg(long)]
    pub(super) json: bool,
    #[command(flatten)]
    credentials: CredentialArgs,
    /// The contents of the files in `credentials`. [`Self::run`] reads them.
    #[arg(skip)]
    operator: OperatorClient,
}

impl ClusterArgs {
    /// Reads the credentials, runs a request, and prints its result.
    pub(super) fn run(
        mut self,
        request: impl FnOnce(&Self) -> Result<CommandOutput, CommandError>,
    ) -> Exit {
        let result = self.read_credentials().and_then(|()| request(&self));
        printer::print_result(result, self.json)
    }

    /// As [`Self::fetch_status`], for a command that runs while its credentials are replaced.
    pub(super) fn reload_and_fetch(&mut self) -> Result<ClusterStatus, CommandError> {
        self.read_credentials()?;
        self.fetch_status(self.deadline_at())
    }

    pub(super) fn deadline_at(&self) -> Instant {
        Instant::now() + self.deadline
    }

    /// Returns the cluster as its leader sees it. If there is no leader, returns the view of any
    /// node.
    pub(crate) fn fetch_status(&self, deadline: Instant) -> Result<ClusterStatus, CommandError> {
        let mut addresses = self.cluster.clone();
        let mut follower_status: Option<ClusterStatus> = None;
        let mut last_error = String::new();
        let mut last_refusal = None;
        let mut next = 0;
        let mut mismatches = 0;
        while let Some(address) = addresses.get(next).cloned() {
            next += 1;
            match self.operator.send_request(
                &address,
                &OperatorRequest::ListMembers,
                deadline.min(Instant::now() + STATUS_TIMEOUT),
            ) {
                Ok(OperatorResponse::Members(cluster)) if cluster.leader == cluster.node => {
                    return Ok(cluster);
                }
                Ok(OperatorResponse::Members(cluster)) => {
                    let leader = cluster.members.iter().find(|member| member.is_leader);
                    let leader = leader.and_then(|leader| leader.peer_address.clone());
                    addresses.extend(leader.filter(|leader| !addresses.contains(leader)));
                    follower_status.get_or_insert(cluster);
                }
                Ok(refusal @ OperatorResponse::Refused { retryable: false, .. }) => {
                    // After a change of the accounts, another node may still accept the token.
                    last_refusal = check_response(Ok(refusal)).err();
                }
                Ok(_) => {
                    last_error = format!("{address} did not answer with a list of the nodes");
                }
                Err(error) => {
                    mismatches += usize::from(TlsMismatch::is_cause_of(&error));
                    last_error = format!("{address}: {error}");
                }
            }
        }
        if mismatches == addresses.len() {
            return Err(tls_mismatch(last_error));
        }
        follower_status.ok_or_else(|| last_refusal.unwrap_or_else(|| unavailable(&last_error)))
    }

    pub(crate) fn send_to_leader(
        &self,
        request: &OperatorRequest,
        deadline: Instant,
    ) -> io::Result<OperatorResponse> {
        self.operator.send_to_leader(&self.cluster, request, deadline, RETRY_INTERVAL)
    }

    fn read_credentials(&mut self) -> Result<(), CommandError> {
        let token = self.credentials.token()?;
        self.operator = OperatorClient { token, tls: self.credentials.tls()? };
        Ok(())
    }
}

/// Converts refusals and connection errors to a [`CommandError`].
pub(crate) fn check_response(
    answer: io::Result<OperatorResponse>,
) -> Result<OperatorResponse, CommandError> {
    match answer {
        Ok(OperatorResponse::Refused { code, message, .. }) if code == "unauthenticated" => {
            Err(token_refused(message))
        }
        Ok(OperatorResponse::Refused { code, message, .. }) if code == "forbidden" => {
            Err(CommandError::new(Exit::Usage, "forbidden", message).field("retryable", false))
        }
        Ok(OperatorResponse::Refused { code, message, retryable }) => {
            // Released nodes call an undecided change a final refusal.
            let retryable = retryable || code == "unresolved";
            let exit = if retryable { Exit::Unavailable } else { Exit::Refused };
            Err(CommandError::new(exit, "refused", message)
                .field("reason", code)
                .field("retryable", retryable))
        }
        Ok(answer) => Ok(answer),
        Err(error) if TlsMismatch::is_cause_of(&error) => Err(tls_mismatch(error)),
        Err(error) if error.kind() == io::ErrorKind::ResourceBusy => {
            let message = format!(
                "{error}. Check that a majority of the voters runs, and repeat the command"
            );
            Err(CommandError::new(Exit::Unavailable, "unavailable", message))
        }
        Err(error) => Err(unavailable(&error.to_string())),
    }
}

/// The error for a change of the membership that has got no success.
pub(crate) fn failed_change(answer: io::Result<OperatorResponse>) -> CommandError {
    match check_response(answer) {
        Ok(_) => unexpected_answer(),
        Err(error) if error.exit() == Exit::Unavailable => error.with_advice(
            "The change may have been made. Repeat the command: it succeeds if the cluster is as asked",
        ),
        Err(error) => error,
    }
}

pub(crate) fn unexpected_answer() -> CommandError {
    let message = "the node sent an unexpected answer, so the change may or may not have been made. \
        Run `sluice node list`, and check that the node has the same version as this command";
    CommandError::new(Exit::Unavailable, "unavailable", message)
}

fn unavailable(reason: &str) -> CommandError {
    let message = format!(
        "no node answered: {reason}. Give the peer port of a running node with --cluster. A node has a peer \
        port only if it was started with --peer-listen"
    );
    CommandError::new(Exit::Unavailable, "unavailable", message)
}
