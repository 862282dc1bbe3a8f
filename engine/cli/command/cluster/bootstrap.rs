//! `sluice init` and `sluice join`: create the data directory of a node, so that `sluice serve` can
//! start it.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use serde_json::json;
use sluice_server::config::{Config, ConfigArgs};
use sluice_server::node::{self, BootstrapError};
use sluice_server::peers::join_token::JoinToken;
use sluice_storage::data_dir::DataDirIdentity;

use crate::command::input::arguments::parse_peer_address;
use crate::command::input::file::read_secret_text;
use crate::command::input::time::parse_duration;
use crate::command::output::{CommandError, CommandOutput, Exit, ShellCommand, printer};

/// The printed command cannot contain the flag, because only the operator knows the file.
const PROMOTE_NOTE: &str = "`sluice node promote` needs the token of an account with the role \
    operate. Add --token-file FILE, or set SLUICE_TOKEN.";

/// Create the data directory of a new cluster with one node.
#[derive(Debug, Args)]
pub struct InitArgs {
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    config: ConfigArgs,
}

/// Create the data directory of a new node in an existing cluster. The node replicates the log, and
/// votes after it is promoted.
#[derive(Debug, Args)]
pub struct JoinArgs {
    /// Peer ports of one or more nodes, such as 10.0.0.1:7401,10.0.0.2:7401
    #[arg(
        long,
        value_name = "HOST:PORT,…",
        env = "SLUICE_CLUSTER",
        hide_env_values = true,
        value_delimiter = ',',
        required = true,
        value_parser = parse_peer_address
    )]
    cluster: Vec<String>,
    /// Join with this token, which `sluice node invite` has printed
    #[arg(long, value_name = "TOKEN", env = "SLUICE_JOIN_TOKEN", hide_env_values = true)]
    join_token: Option<String>,
    /// Read the join token from this file
    #[arg(long, value_name = "FILE")]
    join_token_file: Option<PathBuf>,
    /// Give up if there is no answer within this time
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = parse_duration)]
    deadline: Duration,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    config: ConfigArgs,
}

impl InitArgs {
    pub(crate) fn run(&self) -> Exit {
        let result = load_config(&self.config).and_then(|config| {
            let serve = serve_command(&self.config, &config);
            let identity = node::bootstrap_cluster(&config)
                .map_err(|error| to_command_error(error, &serve))?;
            Ok(created_output("created", &config, &identity).command("next_command", serve))
        });
        printer::print_result(result, self.json)
    }
}

impl JoinArgs {
    pub(crate) fn run(&self) -> Exit {
        let result = load_config(&self.config).and_then(|config| {
            if config.peers.listen.is_none() {
                let why = "a node of a cluster needs a peer port: set --peer-listen (peers.listen)";
                return Err(CommandError::new(Exit::Usage, "usage", why));
            }
            let serve = serve_command(&self.config, &config);
            let token = self.read_token()?;
            let deadline = Instant::now() + self.deadline;
            let joined = node::join_cluster(&config, &self.cluster, &token, deadline);
            let identity = joined.map_err(|error| to_command_error(error, &serve))?;
            let node = identity.node.0.to_string();
            let cluster = self.cluster.join(",");
            let ca = config.tls.ca.as_ref().map(|path| path.display().to_string());
            let trust = ca.iter().flat_map(|path| ["--trust", path.as_str()]);
            let promote = ["node", "promote", &node, "--cluster", &cluster];
            let promote = ShellCommand::new(promote.into_iter().chain(trust));
            let output = created_output("joined", &config, &identity)
                .command("next_command", serve)
                .command("then", promote);
            Ok(output.note_if(config.access.accounts.is_some(), PROMOTE_NOTE))
        });
        printer::print_result(result, self.json)
    }

    fn read_token(&self) -> Result<JoinToken, CommandError> {
        let to_error = |why: String| CommandError::new(Exit::Usage, "join_token", why);
        let text = match (&self.join_token_file, &self.join_token) {
            (Some(path), _) => {
                std::fs::File::open(path).and_then(read_secret_text).map_err(|error| {
                    to_error(format!("cannot read the join token from {}: {error}", path.display()))
                })?
            }
            (None, Some(text)) => text.clone(),
            (None, None) => {
                let why = "a new node needs --join-token. To get a token, run";
                let invite = ["node", "invite", "--cluster", &self.cluster.join(",")];
                return Err(to_error(why.to_owned()).command(ShellCommand::new(invite)));
            }
        };
        text.parse::<JoinToken>().map_err(|error| to_error(error.to_string()))
    }
}

pub(super) fn load_config(args: &ConfigArgs) -> Result<Config, CommandError> {
    Config::load(args).map_err(|errors| CommandError::new(Exit::Usage, "usage", errors.to_string()))
}

/// Returns the command that starts the node of this configuration.
pub(super) fn serve_command(args: &ConfigArgs, config: &Config) -> ShellCommand {
    ShellCommand::new(
        ["serve".to_owned()].into_iter().chain(args.to_absolute_arguments(&config.node.data)),
    )
}

fn created_output(
    outcome: &'static str,
    config: &Config,
    identity: &DataDirIdentity,
) -> CommandOutput {
    let fields = json!({
        "cluster": identity.cluster.to_string(),
        "node": identity.node.0,
        "data": config.node.data.display().to_string(),
    });
    CommandOutput::success(outcome, fields)
}

/// Converts the error. If the node exists already, the error contains the command that starts it.
fn to_command_error(error: BootstrapError, serve: &ShellCommand) -> CommandError {
    match error {
        BootstrapError::Exists { .. } => CommandError::from(error).command(serve.clone()),
        error => error.into(),
    }
}

impl From<BootstrapError> for CommandError {
    fn from(error: BootstrapError) -> Self {
        let (exit, code) = match &error {
            BootstrapError::Unreachable { .. } => (Exit::Unavailable, "unavailable"),
            BootstrapError::Refused(_) => (Exit::Refused, "refused"),
            BootstrapError::Exists { .. } => (Exit::Refused, "exists"),
            BootstrapError::Tls(_) => (Exit::Usage, "certificates"),
            BootstrapError::Random(_) => (Exit::Internal, "internal"),
            BootstrapError::Storage(_) | BootstrapError::PeerAddresses(_) => {
                (Exit::DataRefused, "data_refused")
            }
        };
        Self::new(exit, code, error.to_string())
    }
}
