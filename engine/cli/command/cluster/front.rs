//! `sluice front`: starts a front node, prints its addresses, and stops it after a signal.

use std::io;

use clap::Args;
use sd_notify::NotifyState;
use serde_json::json;
use sluice_client::Client;
use sluice_server::config::{AdapterAddress, Config, FrontConfigArgs};
use sluice_server::node::{FrontNode, FrontUpstream};

use super::serve::{exit_code_of, log_to_stderr, notify_systemd};
use crate::command::credentials::CredentialArgs;
use crate::command::input::signals::{stop_signal, survive_hangups};
use crate::command::output::{CommandError, Exit, printer};

/// Run a front node.
#[derive(Debug, Args)]
pub struct FrontArgs {
    /// Client ports of all members of the cluster, such as 10.0.0.1:7400,10.0.0.2:7400
    #[arg(long, value_name = "HOST:PORT,…", env = "SLUICE_SERVER", hide_env_values = true)]
    server: String,
    #[command(flatten)]
    credentials: CredentialArgs,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    config: FrontConfigArgs,
}

impl FrontArgs {
    pub(crate) fn run(&self) -> Exit {
        super::serve::warn_about_variables();
        let config = match Config::load(&self.config.0) {
            Ok(config) => config,
            Err(errors) => return printer::print_error(&errors.to_string(), Exit::Usage),
        };
        log_to_stderr(&config.node.log_filter);
        // As for `serve`, standard output has only the addresses.
        self.serve(&config).unwrap_or_else(|error| printer::print_result(Err(error), false))
    }

    fn serve(&self, config: &Config) -> Result<Exit, CommandError> {
        let internal = |error: io::Error| {
            CommandError::new(Exit::Internal, "internal", format!("cannot start: {error}"))
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.and_then(survive_hangups).map_err(internal)?;
        let (upstream, stop) = {
            let _runtime = runtime.enter();
            (self.upstream(config)?, stop_signal().map_err(internal)?)
        };
        let node = match FrontNode::start(config, upstream) {
            Ok(node) => node,
            Err(error) => {
                return Ok(printer::print_error(&error.to_string(), exit_code_of(&error)));
            }
        };
        self.announce(&node, config.tls.certificate.is_some());
        runtime.block_on(async {
            tokio::select! {
                () = stop => {}
                never = node.watch_cluster() => match never {},
            }
        });
        tracing::info!("stopping: finishing the requests in flight");
        notify_systemd(NotifyState::Stopping);
        node.stop();
        tracing::info!("stopped");
        // A lookup of a host name may still block a thread.
        runtime.shutdown_background();
        Ok(Exit::Done)
    }

    fn upstream(&self, config: &Config) -> Result<FrontUpstream, CommandError> {
        let refuse = |why: &str| Err(CommandError::new(Exit::Usage, "usage", why.to_owned()));
        if [config.adapters.redis_listen, config.adapters.http_listen] == [AdapterAddress::Off; 2] {
            return refuse("both ports are off: set --redis-listen or --http-listen");
        }
        let token = self.credentials.token()?;
        if !token.is_empty()
            && config.access.accounts.is_none()
            && !config.node.insecure_no_accounts
        {
            return refuse(
                "every client would get the roles of this front node's token: add --accounts FILE, \
                 or --insecure-no-accounts",
            );
        }
        let mut builder = Client::builder().token(token);
        if let Some(tls) = self.credentials.tls()? {
            builder = builder.tls(tls);
        }
        Ok(FrontUpstream::new(&self.server, builder, config)?)
    }

    fn announce(&self, node: &FrontNode, has_tls: bool) {
        let secure = if has_tls { "s" } else { "" };
        let redis = node.redis_address.map(|address| format!("redis{secure}://{address}"));
        let http = node.http_address.map(|address| format!("http{secure}://{address}"));
        let ops = format!("http{secure}://{}", node.ops_address());
        tracing::info!(server = %self.server, %ops, "serving as a front node");
        let text = if self.json {
            format!("{}\n", json!({ "redis": redis, "http": http, "ops": ops }))
        } else {
            let rows = [("redis", redis), ("http", http), ("ops", Some(ops))].into_iter();
            let rows = rows.filter_map(|(name, url)| Some(format!("  {name:5} {}\n", url?)));
            let version = env!("CARGO_PKG_VERSION");
            let ports = rows.collect::<String>();
            format!("sluice {version} is a front node of {}\n{ports}", self.server)
        };
        printer::print(&text, Exit::Done);
        notify_systemd(NotifyState::Ready);
    }
}
