//! Sends HTTP requests to the ops port of a node, and converts its errors into errors of a command.
//!
//! Deliberately not here: what is requested.

use std::fmt::Display;
use std::io::{self, Read};
use std::time::Duration;

use serde_json::Value as Json;
use sluice_client::ClientTls;
use sluice_server::http_client::{OpsBody, OpsCredentials};
use sluice_server::tls_mismatch::TlsMismatch;

use super::credentials::{CredentialArgs, tls_mismatch, token_refused};
use super::input::arguments::{OpsAddress, parse_ops_address};
use super::output::{CommandError, Exit};
use super::server_client::ServerArgs;

const HTTP_OK: u16 = 200;
const HTTP_UNAVAILABLE: u16 = 503;

/// Maximum time to wait for further data from the node. A node with ten million reservations needs
/// a few seconds before it can return their totals.
const READ_TIMEOUT: Duration = Duration::from_secs(120);

/// How many bytes of an error response are read.
const ERROR_BODY_BYTES_MAX: u64 = 64 * 1024;

/// The flag of a command that reads one ops port.
#[derive(Debug, clap::Args)]
pub(super) struct OpsArgs {
    /// Ops ports of one or more nodes, separated by commas. The first that serves is read
    #[arg(
        long,
        value_name = "HOST:PORT",
        env = "SLUICE_OPS",
        hide_env_values = true,
        default_value = "127.0.0.1:7480",
        value_delimiter = ',',
        value_parser = parse_ops_address
    )]
    pub(super) ops: Vec<OpsAddress>,
}

impl OpsArgs {
    pub(super) fn choose(&self, remote: &ServerArgs) -> Result<OpsClient<'_>, CommandError> {
        OpsClient::choose(&self.ops, remote.credentials(), remote.deadline())
    }
}

/// The ops port of one node, and the credentials for it.
pub(super) struct OpsClient<'a> {
    address: &'a str,
    credentials: OpsCredentials,
    /// Maximum time to connect.
    timeout: Duration,
}

impl<'a> OpsClient<'a> {
    /// Reads the credentials. With `https://` and without `--trust`, the client trusts the
    /// certificate authorities of the operating system.
    pub(super) fn new(
        ops: &'a OpsAddress,
        credentials: &CredentialArgs,
        timeout: Duration,
    ) -> Result<Self, CommandError> {
        let tls = match credentials.tls()? {
            None if ops.is_https => Some(ClientTls::from_system().map_err(|error| {
                CommandError::new(Exit::Usage, "certificates", format!("{error}; use --trust"))
            })?),
            tls => tls,
        };
        let credentials = OpsCredentials { token: credentials.unchecked_token()?, tls };
        // The operating system rejects a socket timeout of 0.
        let timeout = timeout.max(Duration::from_millis(1));
        Ok(Self { address: &ops.address, credentials, timeout })
    }

    /// For a node that this process has started.
    #[cfg(feature = "full")]
    pub(super) fn with_token(address: &'a str, token: &str, timeout: Duration) -> Self {
        let credentials = OpsCredentials { token: token.to_owned(), tls: None };
        Self { address, credentials, timeout }
    }

    /// Chooses the first node that reaches a leader, or else the first that answers at all.
    pub(super) fn choose(
        addresses: &'a [OpsAddress],
        credentials: &CredentialArgs,
        timeout: Duration,
    ) -> Result<Self, CommandError> {
        let mut answering = None;
        for ops in addresses.iter().filter(|_| addresses.len() > 1) {
            let node = Self::new(ops, credentials, timeout)?;
            match node.credentials.get(node.address, "/servez", node.timeout) {
                Ok((HTTP_OK, _)) => return Ok(node),
                Ok(_) if answering.is_none() => answering = Some(ops),
                _ => {}
            }
        }
        Self::new(answering.unwrap_or(&addresses[0]), credentials, timeout)
    }

    /// Like [`Self::choose`], for a command that asks only the ops port. It must not answer for
    /// another cluster than the one that `--server` names.
    pub(super) fn of_cluster(
        addresses: &'a [OpsAddress],
        remote: &ServerArgs,
    ) -> Result<Self, CommandError> {
        let node = Self::choose(addresses, remote.credentials(), remote.deadline())?;
        let Some(named) = remote.named_cluster()? else { return Ok(node) };
        let body = node.get("/cluster")?.take(ERROR_BODY_BYTES_MAX);
        let reply: Json = serde_json::from_reader(body).map_err(|error| node.unavailable(error))?;
        if reply["cluster"] == named {
            return Ok(node);
        }
        let message = format!(
            "the ops port at {} does not belong to the cluster of --server. Name one of its own \
             with --ops",
            node.address
        );
        Err(CommandError::new(Exit::Usage, "clusters", message))
    }

    /// Requests a page that the node can send at once.
    pub(super) fn get(&self, path: &str) -> Result<OpsBody, CommandError> {
        self.request(path, self.timeout)
    }

    /// Requests a digest or a statement. `wait` is how long the node may wait for the requested
    /// event before it answers, so it is added to the read timeout.
    pub(super) fn get_as_of(&self, path: &str, wait: Duration) -> Result<OpsBody, CommandError> {
        self.request(path, wait + READ_TIMEOUT)
    }

    /// Sends a JSON text that the node stores.
    pub(super) fn post(&self, path: &str, body: &Json) -> Result<OpsBody, CommandError> {
        let sent = self.credentials.post_json(self.address, path, &body.to_string(), self.timeout);
        self.check_response(sent)
    }

    /// The error for a missing or unusable response.
    pub(super) fn unavailable(&self, why: impl Display) -> CommandError {
        let tls = match self.credentials.tls {
            None => "If the node uses TLS, add --trust FILE",
            Some(_) => {
                "The node must use TLS, its certificate must name this host, and --trust must \
                name its certificate authority"
            }
        };
        self.no_answer(why, &format!(". {tls}"))
    }

    fn no_answer(&self, why: impl Display, more_advice: &str) -> CommandError {
        let message = format!(
            "no answer from the ops port at {}: {why}. Check that the node is running, and that \
            --ops is the address of its ops port{more_advice}",
            self.address
        );
        CommandError::new(Exit::Unavailable, "unavailable", message)
    }

    fn request(&self, path: &str, read_timeout: Duration) -> Result<OpsBody, CommandError> {
        let sent = self.credentials.get_streaming(self.address, path, self.timeout, read_timeout);
        self.check_response(sent)
    }

    fn check_response(&self, sent: io::Result<(u16, OpsBody)>) -> Result<OpsBody, CommandError> {
        let (status, body) = sent.map_err(|error| match error.kind() {
            io::ErrorKind::InvalidInput => {
                CommandError::new(Exit::Usage, "usage", error.to_string())
            }
            // Nothing listens there, so TLS is not the cause.
            io::ErrorKind::ConnectionRefused
            | io::ErrorKind::HostUnreachable
            | io::ErrorKind::NetworkUnreachable => self.no_answer(error, ""),
            _ if TlsMismatch::is_cause_of(&error) => {
                tls_mismatch(format!("{}: {error}", self.address))
            }
            _ => self.unavailable(error),
        })?;
        if status == HTTP_OK {
            return Ok(body);
        }
        let mut text = String::new();
        // If the body of an error response cannot be read, the error has no details.
        let _ = body.take(ERROR_BODY_BYTES_MAX).read_to_string(&mut text);
        Err(response_error(self.address, status, &serde_json::from_str(&text).unwrap_or_default()))
    }
}

fn response_error(address: &str, status: u16, body: &Json) -> CommandError {
    let why = body["error"].as_str().unwrap_or("the response contains no reason");
    let (exit, code) = match (body["code"].as_str(), status) {
        (Some("not_reached"), _) => (Exit::Unavailable, "not_reached"),
        (Some("not_found"), _) => (Exit::Refused, "not_found"),
        (Some("refused"), _) => (Exit::Refused, "refused"),
        (Some("not_retained"), _) => (Exit::Refused, "not_retained"),
        (Some("too_many_changes"), _) => (Exit::Refused, "too_many_changes"),
        (Some("damaged"), _) => (Exit::Refused, "damaged"),
        (Some("unauthenticated"), _) => {
            return token_refused(format!("{address}: {why}")).field("status", status);
        }
        (Some("forbidden"), _) => (Exit::Usage, "forbidden"),
        (Some("foreign_site"), _) => (Exit::Usage, "foreign_site"),
        (_, HTTP_UNAVAILABLE) => (Exit::Unavailable, "busy"),
        _ => (Exit::Unavailable, "unavailable"),
    };
    let error = CommandError::new(exit, code, format!("{address}: {why}")).field("status", status);
    let numbers = ["current_sequence", "lowest_available"]
        .into_iter()
        .filter_map(|name| Some((name, body[name].as_u64()?)));
    numbers.fold(error, |error, (name, number)| error.field(name, number))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_error_response_keeps_its_numbers() {
        let body =
            json!({ "error": "too long ago", "code": "not_retained", "lowest_available": 7 });
        let json = response_error("h:1", 410, &body).json();
        assert_eq!(
            (&json["exit"], &json["error"], &json["lowest_available"]),
            (&json!(1), &json!("not_retained"), &json!(7))
        );
        let json =
            response_error("h:1", 404, &json!({ "error": "there is nothing at /digest" })).json();
        assert_eq!((&json["exit"], &json["status"]), (&json!(3), &json!(404)));
    }
}
