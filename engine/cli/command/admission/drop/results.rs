//! `sluice drop results`.

use clap::Args;
use serde_json::json;
use sluice_json::drops::DropSalesJson;

use super::DropNameArgs;
use crate::command::input::time::{TimeArg, parse_time};
use crate::command::output::{CommandOutput, Exit};

const ABOUT_RETURNS: &str =
    "The returned units include those of exchanges and transfers, which need no refund.";

/// Arguments of `sluice drop results`.
#[derive(Debug, Args)]
pub struct DropResultsArgs {
    /// Show only the round or the trial with this slot [default: all rounds, without the trials]
    #[arg(long, value_name = "WHEN", value_parser = parse_time)]
    slot: Option<TimeArg>,

    /// List the rounds instead of the products
    #[arg(long)]
    rounds: bool,

    #[command(flatten)]
    drop: DropNameArgs,
}

impl DropResultsArgs {
    pub(super) fn run(&self) -> Exit {
        self.drop.run_on_drop(async |client, status, at| {
            let slot_ms = self.slot.map(|slot| slot.resolve_ms(at.time_ms));
            let mut fields = json!({ "drop": self.drop.name });
            if let Some(slot_ms) = slot_ms {
                fields["slot_ms"] = slot_ms.into();
            }
            let Some(sales) = client.drop_results(&self.drop.name, slot_ms).await? else {
                let note = "The drop has no results for this slot. --rounds lists its slots.";
                return Ok(CommandOutput::refusal("unknown_slot", fields).note(note));
            };
            let view = DropSalesJson::from(&sales);
            let output = CommandOutput::success("results", fields).json_only(json!(view));
            let output = output.show(["held", "sold", "returned"]).at(at);
            let output = output.note_if(sales.units.returned > 0, ABOUT_RETURNS);
            Ok(if self.rounds {
                output
                    .table("by_round", view.by_round.iter().map(|row| json!(row)))
                    .columns(&["slot_ms", "trial", "held", "sold", "returned"])
            } else {
                // The quota is that of the present round, and the units can be those of others.
                let present = status.round.map(|it| it.round);
                let mut counted = sales.rounds.iter().filter(|it| !it.round.is_trial);
                let has_others = counted.any(|it| Some(it.round) != present);
                let quotas = sales.products.iter().map(|it| it.quota.filter(|_| has_others));
                output
                    .cells("quota", quotas.map(|it| Some(format!("now {} in each slot", it?))))
                    .table("by_product", view.by_product.iter().map(|row| json!(row)))
                    .columns(&["product", "quota", "held", "sold", "returned"])
            })
        })
    }
}
