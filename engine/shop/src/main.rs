//! The binary `sluice-shop`. It is the shop, and it can also be a node of the cluster.

use std::io::{self, IsTerminal};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand};
use sluice_engine::command::SluiceCli;
use sluice_shop::crowd::{self, CrowdArgs};
use sluice_shop::settings::{ShopError, ShopSettings};
use sluice_shop::supervisor::{self, SupervisorArgs};
use sluice_shop::{gateway, workers};

/// Run a whole flash sale: three nodes of Sluice, and a shop in your browser.
#[derive(Debug, Parser)]
#[command(
    name = "sluice-shop",
    version,
    args_conflicts_with_subcommands = true,
    max_term_width = 80,
    after_help = "`sluice-shop sluice ARGUMENTS` runs the command `sluice`."
)]
struct ShopCli {
    #[command(subcommand)]
    command: Option<ShopCommand>,
    #[command(flatten)]
    supervisor: SupervisorArgs,
}

#[derive(Debug, Subcommand)]
enum ShopCommand {
    /// Send buyers and bots through a running shop, and audit their answers
    Crowd(CrowdArgs),
    /// Run only the web server
    Gateway(PartArgs),
    /// Run only the consumers and the reconciliation
    Workers(PartArgs),
}

#[derive(Debug, Args)]
struct PartArgs {
    /// Directory that contains shop.toml
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
    /// Exit when standard input ends, as it does if the supervisor dies
    #[arg(long)]
    supervised: bool,
}

fn main() -> ExitCode {
    sluice_storage::wal::guard::install_abort_hook();
    match std::env::args_os().nth(1).as_ref().and_then(|first| first.to_str()) {
        // The supervisor creates and runs its nodes with these commands.
        Some("init" | "join" | "serve") => return SluiceCli::main().into(),
        Some("sluice") => return SluiceCli::parse_from(std::env::args_os().skip(1)).run().into(),
        _ => {}
    }
    let matches = sluice_engine::command::read_paths(ShopCli::command()).get_matches();
    let cli = ShopCli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    tracing_subscriber::fmt().with_writer(io::stderr).with_ansi(io::stderr().is_terminal()).init();
    run(cli).unwrap_or_else(|error| {
        eprintln!("{}", textwrap::fill(&format!("error: {error}"), 80));
        ExitCode::FAILURE
    })
}

#[tokio::main]
async fn run(cli: ShopCli) -> Result<ExitCode, ShopError> {
    match cli.command {
        None => supervisor::run(cli.supervisor).await?,
        Some(ShopCommand::Crowd(args)) => return crowd::run(args).await,
        Some(ShopCommand::Gateway(args)) => gateway::run(args.start()?).await?,
        Some(ShopCommand::Workers(args)) => workers::run(args.start()?).await?,
    }
    Ok(ExitCode::SUCCESS)
}

impl PartArgs {
    /// Reads the settings, and watches the supervisor. A part needs no orderly shutdown, because it
    /// must survive a crash anyway.
    fn start(&self) -> Result<ShopSettings, ShopError> {
        if self.supervised {
            std::thread::spawn(|| {
                _ = io::copy(&mut io::stdin(), &mut io::sink());
                std::process::exit(0);
            });
        }
        ShopSettings::read(&self.data)
    }
}
