//! `sluice door`: runs a waiting room in front of a shop, or manages the doors of a sale.
//!
//! - `serve`: the flags of a door, and its process
//! - `staff`: capacity, the switch, a tester's link, and the bans of addresses
//! - `pass`: lets staff into the protected paths
//! - `check`: looks for mistakes in the set-up
//! - `seat_readers`: the warning of `sluice door capacity`

mod check;
mod pass;
mod seat_readers;
mod serve;
mod staff;

use clap::{Args, Subcommand};
use sluice_door::DoorError;

use crate::command::admission::SaleNameArgs;
use crate::command::output::{CommandError, Exit, printer};

/// The end of `sluice door --help`.
const EXAMPLES: &str = "\
Examples:
  sluice door --rules rules.toml --upstream http://127.0.0.1:8000
  sluice door --rules rules.toml --trusted-proxy 10.0.0.7
  sluice door capacity shop --visitors 200 --rate 10/s";

/// Run a waiting room in front of a shop.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
#[command(after_help = EXAMPLES)]
pub struct DoorArgs {
    #[command(subcommand)]
    command: Option<DoorSubcommand>,
    #[command(flatten)]
    serve: serve::DoorServeArgs,
}

#[derive(Debug, Subcommand)]
enum DoorSubcommand {
    /// Create or change a room for a shop whose stock is not in Sluice
    Capacity(staff::CapacityArgs),
    /// Show the room, its doors, the addresses with the most lots, and the banned ones
    Show(SaleNameArgs),
    /// Let no guest of an address join or get a ticket, until the round ends
    Ban(staff::DoorAddressArgs),
    /// Lift the ban of an address
    Unban(staff::DoorAddressArgs),
    /// Let everybody pass. Admitted buyers lose nothing
    Off(staff::SwitchOffArgs),
    /// Make visitors wait again
    On(SaleNameArgs),
    /// Print the path with which a tester enters the trial of a drop
    Try(staff::DoorTryArgs),
    /// Print the path with which staff enter the shop without a turn
    Pass(pass::DoorPassArgs),
    /// Visit a shop, and name what is wrong with its door or its gateway
    Check(check::DoorCheckArgs),
    /// Print the texts of the waiting page, to translate or change them
    Texts,
}

impl DoorArgs {
    pub(super) fn check(&self) -> Result<(), CommandError> {
        self.serve.check()
    }

    pub(super) fn run(&self) -> Exit {
        match &self.command {
            None => self.serve.run(),
            Some(DoorSubcommand::Capacity(args)) => args.run(),
            Some(DoorSubcommand::Show(args)) => staff::show(args),
            Some(DoorSubcommand::Ban(args)) => args.ban(),
            Some(DoorSubcommand::Unban(args)) => args.unban(),
            Some(DoorSubcommand::Off(args)) => args.run(),
            Some(DoorSubcommand::On(args)) => staff::switch_on(args),
            Some(DoorSubcommand::Try(args)) => args.run(),
            Some(DoorSubcommand::Pass(args)) => args.run(),
            Some(DoorSubcommand::Check(args)) => args.run(),
            Some(DoorSubcommand::Texts) => printer::print(sluice_door::english_texts(), Exit::Done),
        }
    }
}

impl From<DoorError> for CommandError {
    fn from(error: DoorError) -> Self {
        match error {
            DoorError::Setting(why) => Self::new(Exit::Usage, "usage", why),
            DoorError::Refused(why) => Self::new(Exit::Refused, "refused", why),
            DoorError::Cluster(error) => error.into(),
        }
    }
}
