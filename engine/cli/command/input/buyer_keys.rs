//! The flag `--key` of the commands that act for a buyer.

use clap::Args;
use sluice_client::BuyerKey;

#[derive(Debug, Args)]
pub(crate) struct BuyerKeyArgs {
    /// A hashed card or address, as `sluice key` prints it. Repeat the flag for further kinds
    #[arg(long = "key", value_name = "KEY")]
    pub(crate) keys: Vec<BuyerKey>,
}
