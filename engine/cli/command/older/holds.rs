//! `sluice confirm`: sells a stored hold. It has no reference, so no payment can settle it.

use clap::Args;
use sluice_client::outcome::Outcome;
use sluice_json::views::with_cause;

use crate::command::input::buyer_keys::BuyerKeyArgs;
use crate::command::input::trace::TraceArgs;
use crate::command::output::Exit;
use crate::command::stock::order::OrderArgs;

/// Arguments of `sluice confirm`.
#[derive(Debug, Args)]
pub struct ConfirmArgs {
    #[command(flatten)]
    buyer: BuyerKeyArgs,
    #[command(flatten)]
    trace: TraceArgs,
    #[command(flatten)]
    order: OrderArgs,
}

impl ConfirmArgs {
    pub(crate) fn run(&self) -> Exit {
        self.order.decide("confirm", async |client, id| {
            let client = &self.trace.apply(client);
            let outcome = client.confirm_with_keys(id, &self.buyer.keys).await?;
            Ok(with_cause(client, id.id(), outcome.report()).await)
        })
    }
}
