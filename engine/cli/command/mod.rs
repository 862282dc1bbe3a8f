//! The command line. A command only calls the node, the client crate or the configuration.
//!
//! The subcommands, by job:
//!
//! - `stock`: products and orders
//! - `admission`: drops, waiting rooms and bans
//! - `door`: the waiting room in front of a shop
//! - `stream`: events and consumer groups; `sink` and `relay` run the connectors
//! - `repair`: reconciliation, dead letters, and the catch-up after a restore
//! - `cluster`: nodes, their settings, their accounts and their health
//! - `prepare`: all files of a cluster for production; `service_check` checks its services
//! - [`demo`]: a flash sale on this machine
//! - `help`: the groups of commands, completions, manual pages and errors of usage
//!
//! What they share:
//!
//! - `input` and `output`: what they read, and what they print
//! - `server_client` and `ops_client` connect to the client port and the ops port, with
//!   `credentials`
//! - `connector`: the flags, the progress and the metrics of sinks and relays
//! - `nats_login`: the flags with which the relay and a catch-up log in to NATS
//! - `older`: what only the stored sales and holds of earlier releases need
//! - `not_built`: stands in for the commands that need the feature `full`

mod admission;
mod cluster;
#[cfg(feature = "full")]
mod connector;
mod console_client;
mod credentials;
pub mod demo;
#[cfg(feature = "full")]
mod door;
mod help;
mod input;
#[cfg(feature = "full")]
mod nats_login;
#[cfg(not(feature = "full"))]
mod not_built;
mod older;
mod ops_client;
mod output;
#[cfg(feature = "full")]
mod prepare;
#[cfg(feature = "full")]
mod relay;
#[cfg(feature = "full")]
mod repair;
mod server_client;
mod service_check;
#[cfg(feature = "full")]
mod sink;
mod stock;
mod stream;

use std::ffi::OsString;

use admission::drop::rehearse::RehearseArgs;
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use help::{overview, usage};
use output::{EXIT_HELP, layout};

#[cfg(feature = "full")]
use self::{
    door::DoorArgs,
    help::completions::CompletionsArgs,
    help::manual::ManualArgs,
    prepare::PrepareArgs,
    relay::RelayArgs,
    repair::dead_letter::DeadLetterCommand,
    repair::drill::DrillArgs,
    repair::reconcile::ReconcileArgs,
    repair::resume::ResumeArgs,
    sink::{MysqlSinkArgs, PostgresSinkArgs},
};
#[cfg(not(feature = "full"))]
use not_built::*;

pub use input::arguments::{parse_stock, read_paths};
pub use input::time;
pub use output::Exit;

/// The stock engine of flash sales. It never sells one unit too many.
#[derive(Debug, Parser)]
#[command(name = "sluice", version, after_help = EXIT_HELP, max_term_width = layout::WIDTH)]
pub struct SluiceCli {
    #[command(subcommand)]
    command: SluiceCommand,
}

/// The subcommands.
#[derive(Debug, Subcommand)]
pub enum SluiceCommand {
    /// Run a server, with the console for staff
    Serve(cluster::serve::ServeArgs),
    /// Run a front node: the Redis port and the HTTP port, without a disk
    Front(cluster::front::FrontArgs),
    /// Write the settings, secrets and services of a secure cluster, with a folder for each host
    Prepare(PrepareArgs),
    /// Create the data directory of a new cluster
    Init(cluster::bootstrap::InitArgs),
    /// Create the data directory of a new node in an existing cluster
    Join(Box<cluster::bootstrap::JoinArgs>),
    /// Write a backup of a running cluster
    Backup(cluster::backup::BackupArgs),
    /// Create a new cluster from a backup, or verify the backup
    Restore(cluster::backup::restore::RestoreArgs),
    /// Create a new cluster from surviving data directories
    Recover(cluster::backup::restore::RecoverArgs),
    /// Rehearse a restore and its catch-up, without changing anything that is live
    Drill(Box<DrillArgs>),
    /// List, promote, remove and replace nodes, and transfer the leadership
    #[command(subcommand)]
    Node(cluster::node::NodeCommand),
    /// Print the settings that `serve` would use, or all errors in them
    CheckConfig(cluster::check_config::CheckConfigArgs),
    /// Add, list and remove accounts, and replace their tokens
    #[command(subcommand)]
    Account(cluster::account::AccountCommand),
    /// Create the TLS certificates for a test cluster
    Certificates(cluster::certificates::CertificatesArgs),
    /// Run a flash sale on this machine, kill the leader halfway, and check every answer
    Demo(demo::DemoArgs),
    /// Show whether all is well, and the main figures of the cluster
    Status(cluster::status::StatusArgs),
    /// Show or raise the limits of the ledger
    Limits(cluster::limits::LimitsArgs),
    /// Show the exact stock as of one event, and compare nodes
    Digest(cluster::digest::DigestArgs),
    /// Compare the table of orders or a provider's payments with the server
    Reconcile(Box<ReconcileArgs>),
    /// Let a cluster that was restored from a backup sell again
    Resume(ResumeArgs),
    /// Create or change a drop, as its file describes it
    Apply(admission::drop::apply::ApplyArgs),
    /// Run the file of a drop on a throw-away node, with a simulated crowd
    Rehearse(RehearseArgs),
    /// Start, pause, end and check a drop, and read its results
    #[command(subcommand)]
    Drop(Box<admission::drop::DropSubcommand>),
    /// Show and list products; add, remove and count their stock
    #[command(subcommand)]
    Product(stock::product::ProductCommand),
    /// Manage the waiting room of a drop, and check that its order is fair
    #[command(subcommand)]
    Room(admission::room::RoomSubcommand),
    /// Run a waiting room in front of a shop, or manage its doors
    Door(Box<DoorArgs>),
    /// Ban users, remove bans, and list them
    #[command(subcommand)]
    Ban(admission::ban::BanSubcommand),
    /// Hash a card or an address into a buyer key. The command needs no server
    Key(admission::customer::BuyerKeyHashArgs),
    /// Remove the name, the notes and the keys of a customer, and tell the order systems
    Forget(Box<admission::customer::ForgetArgs>),
    /// Hold the items of a cart after each edit, and show it
    #[command(subcommand)]
    Cart(stock::cart::CartSubcommand),
    /// Decide whether a payment buys its cart, and take a purchase back
    #[command(subcommand)]
    Payment(Box<stock::payment::PaymentSubcommand>),
    /// Move the deadline of a hold to a later time
    Extend(stock::order::ExtendArgs),
    /// Sell a stored hold that has no reference. For all others, use `sluice payment settle`
    Confirm(older::holds::ConfirmArgs),
    /// Take sold units of an order back
    Return(Box<stock::returns::ReturnArgs>),
    /// Take sold units back, and sell others to their buyer in the same step
    Exchange(Box<stock::replacement::ExchangeArgs>),
    /// Sell units past the waiting room, the times, the quota and the limits
    StaffOrder(Box<stock::replacement::StaffOrderArgs>),
    /// Give sold units to another user
    Transfer(Box<stock::replacement::TransferArgs>),
    /// Cancel an order, or prevent it if it does not exist yet
    Cancel(stock::order::CancelArgs),
    /// Show an order with its items
    Show(stock::order::OrderArgs),
    /// List the held and the paid orders of a product or a customer
    Orders(stock::lookup::OrderListArgs),
    /// Find a customer, a cart, an order, a reference or a payment
    Find(stock::find::FindArgs),
    /// Say whether a user can buy a product now, and why not
    Explain(Box<stock::explain::ExplainArgs>),
    /// Show the state of an order, and each change until it has ended
    Watch(stream::position::WatchArgs),
    /// Show how many events an order system must process until it reaches an order
    Position(stream::position::PositionArgs),
    /// Print the events of all products when they happen
    Tail(stream::tail::TailArgs),
    /// Maintain a table of orders in PostgreSQL, with one row for each item
    PostgresSink(PostgresSinkArgs),
    /// Maintain a table of orders in MySQL or MariaDB
    MysqlSink(MysqlSinkArgs),
    /// Copy the events to NATS, Kafka, RabbitMQ, RocketMQ or a webhook
    Relay(Box<RelayArgs>),
    /// List, show, create, move and remove consumer groups
    #[command(subcommand)]
    Group(stream::group::GroupCommand),
    /// List, redeliver or discard the dead letters of a consumer group
    #[cfg_attr(feature = "full", command(subcommand))]
    Dead(DeadLetterCommand),
    /// Print a completion script for a shell
    Completions(CompletionsArgs),
    /// Print the manual page, or write one page for each command
    Man(ManualArgs),
}

impl SluiceCli {
    /// Parses the command line of this process, and runs its subcommand. Returns the exit code of
    /// the process.
    pub fn main() -> Exit {
        match Self::parse_words(&Vec::from_iter(std::env::args_os())) {
            Ok(cli) => cli.run(),
            Err(error) => usage::print_clap_error(&error),
        }
    }

    /// Runs the subcommand, and returns the exit code of the process.
    pub fn run(self) -> Exit {
        match self.command {
            SluiceCommand::Serve(args) => args.run(),
            SluiceCommand::Front(args) => args.run(),
            SluiceCommand::Prepare(args) => args.run(),
            SluiceCommand::Init(args) => args.run(),
            SluiceCommand::Join(args) => args.run(),
            SluiceCommand::Backup(args) => args.run(),
            SluiceCommand::Restore(args) => args.run(),
            SluiceCommand::Recover(args) => args.run(),
            SluiceCommand::Drill(args) => args.run(),
            SluiceCommand::Node(command) => command.run(),
            SluiceCommand::CheckConfig(args) => args.run(),
            SluiceCommand::Account(command) => command.run(),
            SluiceCommand::Certificates(args) => args.run(),
            SluiceCommand::Demo(args) => demo::run(args),
            SluiceCommand::Limits(args) => args.run(),
            SluiceCommand::Status(args) => args.run(),
            SluiceCommand::Digest(args) => args.run(),
            SluiceCommand::Reconcile(args) => args.run(),
            SluiceCommand::Resume(args) => args.run(),
            SluiceCommand::Apply(args) => args.run(),
            SluiceCommand::Rehearse(args) => args.run(),
            SluiceCommand::Drop(command) => command.run(),
            SluiceCommand::Product(command) => command.run(),
            SluiceCommand::Room(command) => command.run(),
            SluiceCommand::Door(args) => args.run(),
            SluiceCommand::Ban(command) => command.run(),
            SluiceCommand::Key(args) => args.run(),
            SluiceCommand::Forget(args) => args.run(),
            SluiceCommand::Cart(command) => command.run(),
            SluiceCommand::Payment(command) => command.run(),
            SluiceCommand::Extend(args) => args.run(),
            SluiceCommand::Confirm(args) => args.run(),
            SluiceCommand::Return(args) => args.run(),
            SluiceCommand::Exchange(args) => args.run(),
            SluiceCommand::StaffOrder(args) => args.run(),
            SluiceCommand::Transfer(args) => args.run(),
            SluiceCommand::Cancel(args) => args.run(),
            SluiceCommand::Show(args) => args.show(),
            SluiceCommand::Orders(args) => args.run(),
            SluiceCommand::Find(args) => args.run(),
            SluiceCommand::Explain(args) => args.run(),
            SluiceCommand::Watch(args) => args.run(),
            SluiceCommand::Position(args) => args.run(),
            SluiceCommand::Tail(args) => args.run(),
            SluiceCommand::PostgresSink(args) => args.run(),
            SluiceCommand::MysqlSink(args) => args.run(),
            SluiceCommand::Relay(args) => args.run(),
            SluiceCommand::Group(command) => command.run(),
            SluiceCommand::Dead(command) => command.run(),
            SluiceCommand::Completions(args) => args.run(),
            SluiceCommand::Man(args) => args.run(),
        }
    }

    /// The commands as the manual describes them.
    pub fn documented() -> clap::Command {
        Self::command()
    }

    fn parse_words(words: &[OsString]) -> Result<Self, clap::Error> {
        let sluice = overview::without_settings(Self::command());
        if words.get(1..).is_some_and(|rest| rest == ["help", "commands"]) {
            let help = overview::with_groups(sluice).try_get_matches_from(["sluice", "--help"]);
            return Err(help.expect_err("clap returns a help as an error"));
        }
        // Preparing all subcommands and their overview would take longer than parsing.
        let chosen = words.get(1).and_then(|word| sluice.find_subcommand(word));
        let parser = match chosen.map(|command| command.get_name().to_owned()) {
            Some(name) => sluice.mut_subcommand(name, read_paths),
            None => overview::with_first_page(read_paths(sluice)),
        };
        Self::from_arg_matches(&parser.try_get_matches_from(words)?)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use clap::Command;

    use super::*;

    /// Calls `visit` for each command and subcommand.
    fn visit_all(command: &mut Command, visit: &mut impl FnMut(&mut Command)) {
        visit(command);
        command.get_subcommands_mut().for_each(|command| visit_all(command, visit));
    }

    fn command() -> Command {
        let mut command = overview::with_groups(SluiceCli::command());
        command.build();
        command
    }

    #[test]
    fn every_help_text_fits_the_terminal() {
        visit_all(&mut command(), &mut |command| {
            for help in [command.render_help(), command.render_long_help()] {
                let help = help.to_string();
                let wide = help.lines().find(|line| line.chars().count() > layout::WIDTH);
                assert_eq!(wide, None, "{help}");
            }
        });
    }

    #[test]
    fn a_flag_takes_the_same_value_in_every_command() {
        let mut values = BTreeMap::new();
        visit_all(&mut command(), &mut |command| {
            for flag in command.get_arguments().filter(|argument| argument.get_long().is_some()) {
                let name = flag.get_long().unwrap().to_owned();
                let value = flag.get_value_names().map(<[_]>::to_vec);
                let known = values.entry(name).or_insert_with(|| value.clone());
                assert_eq!(*known, value, "{flag} in {}", command.get_name());
            }
        });
    }
}
