//! The commands that decide who may buy, and when: `sluice drop`, `apply`, `rehearse`, `room`,
//! `ban`, `key` and `forget`.

pub(super) mod ban;
pub(super) mod customer;
pub(super) mod drop;
pub(super) mod room;

use clap::Args;

use crate::command::input::arguments::parse_sale;
use crate::command::server_client::ServerArgs;

/// The name of a drop, and the servers that have it.
#[derive(Debug, Args)]
pub struct SaleNameArgs {
    /// Name of the drop, such as black-friday
    #[arg(value_name = "DROP", value_parser = parse_sale)]
    pub(super) name: String,
    #[command(flatten)]
    pub(super) remote: ServerArgs,
}
