//! Shared by commands that connect to a server: the address, the deadline, and the conversion of
//! client errors.
//!
//! Deliberately not here: the requests.

use std::time::Duration;

use clap::Args;
use futures_util::future::LocalBoxFuture;
use sluice_client::{Client, Error, Operation, ReservationId};
use sluice_protocol::report::FORGOTTEN_EARLY;
use tokio::runtime::Runtime;

use super::credentials::{CredentialArgs, tls_mismatch, token_refused};
use super::input::time::parse_duration;
use super::output::{CommandError, CommandOutput, Exit, printer};

/// Error code for requests that may or may not have been executed.
const UNRESOLVED: &str = "unresolved";

const DEFAULT_SERVER: &str = "127.0.0.1:7400";

const CLIENT_NAME: &str = concat!("sluice-cli ", env!("CARGO_PKG_VERSION"));

/// The server to connect to, and the output format.
#[derive(Debug, Args)]
pub(super) struct ServerArgs {
    /// Client ports of the servers, such as 10.0.0.1:7400,10.0.0.2:7400
    #[arg(
        long,
        value_name = "HOST:PORT,…",
        env = "SLUICE_SERVER",
        hide_env_values = true,
        default_value = DEFAULT_SERVER
    )]
    server: String,
    /// Give up if there is no answer within this time, at most 60s
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = parse_duration)]
    deadline: Duration,
    #[command(flatten)]
    credentials: CredentialArgs,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
}

impl ServerArgs {
    /// For a command that has these flags itself.
    pub(super) fn new(
        server: &str,
        deadline: Duration,
        credentials: &CredentialArgs,
        json: bool,
    ) -> Self {
        Self { server: server.to_owned(), deadline, credentials: credentials.clone(), json }
    }

    /// Connects, runs a request, and prints its result.
    pub(super) fn run(
        &self,
        request: impl AsyncFnOnce(Client) -> Result<CommandOutput, CommandError>,
    ) -> Exit {
        printer::print_result(self.connect_and_run(request), self.json)
    }

    /// Same as `run`, for a request without an id of its own, such as a cancel. If its outcome is
    /// unknown, the error advises to repeat the command as it is.
    pub(super) fn run_repeatable(
        &self,
        request: impl AsyncFnOnce(Client) -> Result<CommandOutput, CommandError>,
    ) -> Exit {
        let advice = "no answer arrived in time, and the request may have been executed, or may \
            still be. Repeat the command until it has an answer";
        let result = self.connect_and_run(request);
        let result = result
            .map_err(|error| error.reworded(UNRESOLVED, advice).naming_limit(Operation::Cancel));
        printer::print_result(result, self.json)
    }

    /// Same as `run`, for commands that read or check an input first. If that has failed, the
    /// command prints the error and does not connect.
    pub(super) fn run_with<T>(
        &self,
        input: Result<T, CommandError>,
        request: impl AsyncFnOnce(Client, T) -> Result<CommandOutput, CommandError>,
    ) -> Exit {
        match input {
            Ok(input) => self.run(async |client| request(client, input).await),
            Err(error) => printer::print_result(Err(error), self.json),
        }
    }

    /// Same as `run`, for commands that print lines themselves and return the exit code.
    pub(super) fn run_lines(
        &self,
        request: impl AsyncFnOnce(Client) -> Result<Exit, CommandError>,
    ) -> Exit {
        self.connect_and_run(request)
            .unwrap_or_else(|error| printer::print_result(Err(error), self.json))
    }

    /// Returns the flags with which a suggested command reaches the same servers.
    pub(super) fn arguments(&self) -> Vec<String> {
        [vec!["--server".to_owned(), self.server.clone()], self.credentials.arguments()].concat()
    }

    /// Returns whether the output is JSON.
    pub(super) fn is_json(&self) -> bool {
        self.json
    }

    /// The id of the cluster, if a flag or the environment names other servers than the default.
    pub(super) fn named_cluster(&self) -> Result<Option<String>, CommandError> {
        if self.server == DEFAULT_SERVER {
            return Ok(None);
        }
        self.connect_and_run(async |client| {
            Ok(Some(client.cluster_id().ok_or(Error::Unanswered)?.to_string()))
        })
    }

    /// Returns the token and the TLS settings.
    pub(super) fn credentials(&self) -> &CredentialArgs {
        &self.credentials
    }

    /// Returns the maximum time for the request.
    pub(super) fn deadline(&self) -> Duration {
        self.deadline
    }

    /// Same as `run`, but prints nothing.
    pub(super) fn connect_and_run<T>(
        &self,
        request: impl AsyncFnOnce(Client) -> Result<T, CommandError>,
    ) -> Result<T, CommandError> {
        let runtime = new_runtime()?;
        let client = self.connect(&runtime)?;
        // With one type for all requests, the loop of the runtime is not compiled for each command.
        let request: LocalBoxFuture<'_, _> = Box::pin(request(client.clone()));
        runtime.block_on(request).map_err(|error| with_early_warning(&runtime, &client, error))
    }

    fn connect(&self, runtime: &Runtime) -> Result<Client, CommandError> {
        let mut builder = Client::builder().name(CLIENT_NAME).token(self.credentials.token()?);
        if let Some(tls) = self.credentials.tls()? {
            builder = builder.tls(tls);
        }
        let builder = builder.deadline(self.deadline).connect_deadline(self.deadline);
        Ok(runtime.block_on(builder.connect(&self.server))?)
    }
}

/// If an error says that an id may be forgotten, reads whether this has happened early.
fn with_early_warning(runtime: &Runtime, client: &Client, error: CommandError) -> CommandError {
    let is_forgotten = error.is("too_old") || error.is("maybe_forgotten");
    let id = error.json()["id"].as_str().filter(|_| is_forgotten).map(str::to_owned);
    match id.map(|id| runtime.block_on(client.is_forgotten_early(id))) {
        Some(Ok(true)) => error.with_advice(FORGOTTEN_EARLY).field("forgotten_early", true),
        _ => error,
    }
}

pub(super) fn new_runtime() -> Result<Runtime, CommandError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| {
        CommandError::new(Exit::Internal, "internal", format!("cannot start: {error}"))
    })
}

/// Except for errors in the arguments or the credentials, all client errors become `Unavailable`,
/// because a missing answer is not a refusal.
impl From<Error> for CommandError {
    #[warn(clippy::wildcard_enum_match_arm)]
    fn from(error: Error) -> Self {
        let (exit, code) = match &error {
            Error::Url(_) | Error::InvalidSetting { .. } => (Exit::Usage, "usage"),
            Error::Rejected { status, .. } => (Exit::Usage, *status),
            Error::Certificates { .. } => (Exit::Usage, "certificates"),
            Error::Forbidden { .. } => (Exit::Usage, "forbidden"),
            Error::TokenRefused { .. } => return token_refused(error),
            Error::Tls { .. } => return tls_mismatch(error),
            Error::TooOld { id, remembers_from_ms }
            | Error::MaybeForgotten { id, remembers_from_ms } => {
                let code = if matches!(error, Error::TooOld { .. }) {
                    "too_old"
                } else {
                    "maybe_forgotten"
                };
                let mut failure = Self::new(Exit::Unavailable, code, error.to_string());
                if let Some(time_ms) = sluice_client::last_server_time_ms() {
                    failure = failure.field("server_time_ms", time_ms);
                }
                return failure
                    .field("id", id.to_string())
                    .field("remembers_from_ms", *remembers_from_ms)
                    .field("retryable", false);
            }
            Error::Busy { .. } => (Exit::Unavailable, "busy"),
            Error::Full { .. } => (Exit::Unavailable, "full"),
            Error::NeedsUpgrade => (Exit::Unavailable, "needs_upgrade"),
            Error::NotLeader => (Exit::Unavailable, "not_leader"),
            Error::Disconnected { .. } => (Exit::Unavailable, "disconnected"),
            Error::Fault { .. } => (Exit::Unavailable, "fault"),
            Error::Handshake { .. } | Error::Protocol { .. } => (Exit::Unavailable, "protocol"),
            Error::Unresolved { .. } => (Exit::Unavailable, UNRESOLVED),
            Error::NotSent
            | Error::WrongCluster { .. }
            | Error::NoServer { .. }
            | Error::Unanswered
            | Error::RuntimeStopped => (Exit::Unavailable, "unavailable"),
            _ => (Exit::Unavailable, "unavailable"),
        };
        let command_error = match error.unresolved_id() {
            Some(id) => Self::new(exit, code, unresolved_advice(id)).field("id", id.to_string()),
            None => Self::new(exit, code, message_of(&error)),
        };
        command_error.field("retryable", error.is_retryable())
    }
}

/// If the client knows why a server is busy, its text names `sluice status` already.
fn message_of(error: &Error) -> String {
    let text = error.to_string();
    if matches!(error, Error::Busy { .. }) && !text.contains("`sluice status`") {
        return format!("{text}. If this lasts, see `sluice status` for the cause");
    }
    text
}

fn unresolved_advice(id: ReservationId) -> String {
    format!(
        "the outcome is unknown: no answer arrived in time, and the request may have been \
        executed. Repeat the command with --id {id}, so that it takes effect only once"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server_args(flags: &str) -> ServerArgs {
        let command = ServerArgs::augment_args(clap::Command::new("sluice").no_binary_name(true));
        let matches = command.mut_args(|arg| arg.env(None)).get_matches_from(flags.split(' '));
        clap::FromArgMatches::from_arg_matches(&matches).expect("the flags are valid")
    }

    #[test]
    fn the_error_for_an_unknown_outcome_names_the_id_for_the_repeat() {
        let json = CommandError::from(Error::Unresolved { id: ReservationId(0xab) }).json();
        assert_eq!(json["exit"], 3);
        assert_eq!(json["id"], format!("{:032x}", 0xab));
        assert_eq!(json["retryable"], false);
        let flag = format!("--id {:032x},", 0xab);
        assert!(json["message"].as_str().unwrap().contains(&flag), "{json}");
    }

    #[test]
    fn the_suggested_flag_has_the_text_of_the_id() {
        for (text, flag) in [("A 1", "--id='A 1',"), ("-1", "--id=-1,")] {
            let id = sluice_client::ReservationKey::from(text);
            let json = CommandError::from(Error::Unresolved { id: id.id() }).naming_id(&id).json();
            let message = json["message"].as_str().unwrap();
            assert!(message.contains(flag) && !message.contains(&id.id().to_string()), "{json}");
            assert_eq!(json["id"], text);
        }
    }

    #[test]
    fn the_error_of_a_busy_server_points_to_its_status_once() {
        for retry_after_ms in [50, sluice_protocol::Answer::DISK_FULL_RETRY_MS] {
            let json = CommandError::from(Error::Busy { retry_after_ms }).json();
            assert_eq!(json["message"].as_str().unwrap().matches("`sluice status`").count(), 1);
        }
    }

    #[test]
    fn an_invalid_url_is_a_usage_error() {
        let args = server_args("--server http://localhost:7400");
        let error = args
            .connect_and_run::<CommandOutput>(async |_| panic!("there is no server"))
            .unwrap_err();
        assert_eq!(error.json()["exit"], 2);
    }

    #[test]
    fn a_missing_server_is_unavailable() {
        // The port was bound and released, so no process listens on it.
        let port = sluice_launcher::free_address().unwrap().port();
        let args = server_args(&format!("--server sluice://127.0.0.1:{port} --deadline 50ms"));
        let error = args
            .connect_and_run::<CommandOutput>(async |_| panic!("there is no server"))
            .unwrap_err();
        assert_eq!(
            (&error.json()["exit"], &error.json()["error"]),
            (&3.into(), &"disconnected".into())
        );
    }
}
