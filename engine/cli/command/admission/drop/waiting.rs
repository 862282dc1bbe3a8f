//! `sluice drop waiting`.

use std::collections::BTreeSet;

use clap::Args;
use serde_json::json;
use sluice_client::{Client, Error, ProductKey};
use sluice_protocol::drops::{DropStatus, ListObstacle, ListSummary};
use sluice_protocol::report::{NumberOrText, ReportStatus};
use sluice_support::{explain_list_obstacle, read_lists};

use super::DropNameArgs;
use crate::command::input::arguments::parse_product_key;
use crate::command::output::{CommandError, CommandOutput, Exit, product_json};

/// Arguments of `sluice drop waiting`.
#[derive(Debug, Args)]
pub struct DropWaitingArgs {
    /// List the first 100 carts that wait for this product
    #[arg(long, value_name = "PRODUCT", value_parser = parse_product_key)]
    product: Option<ProductKey>,

    #[command(flatten)]
    drop: DropNameArgs,
}

impl DropWaitingArgs {
    pub(super) fn run(&self) -> Exit {
        self.drop.run_on_drop(async |client, status, at| {
            let lists = read_lists(client, Some(&status)).await?;
            let terms = status.terms.as_ref().and_then(|terms| terms.list());
            let Some((list, terms)) = lists.first().zip(terms) else {
                let note = match terms {
                    Some(_) => "Its list has ended. `sluice room list` still has its raffle.",
                    None => "To let carts wait, add `[waiting_list]` to its file.",
                };
                let fields = json!({ "drop": self.drop.name });
                return Ok(CommandOutput::refusal("no_list", fields).note(note));
            };
            let output = summary(list, terms.size)?.at(at);
            match &self.product {
                Some(product) => self.with_first_carts(client, product, output).await,
                None => Ok(with_demand(output, list)),
            }
        })
    }

    async fn with_first_carts(
        &self,
        client: &Client,
        key: &ProductKey,
        output: CommandOutput,
    ) -> Result<CommandOutput, CommandError> {
        let fields = json!({ "product": product_json(key) });
        let Some(product) = client.product(key).await? else {
            return Ok(CommandOutput::missing(ReportStatus::UnknownProduct, fields));
        };
        let carts = client.drop_calls(&self.drop.name)?.first_carts(product.id).await?;
        let rows = carts.iter().map(|it| {
            let name = Some(it.user_name.as_str()).filter(|name| !name.is_empty());
            let user = NumberOrText::new(it.user.0, name);
            json!({ "cart": it.cart, "user": user, "quantity": it.quantity, "ahead": it.ahead })
        });
        let is_undrawn = carts.iter().any(|cart| cart.ahead.is_none());
        let note = "Until the draw, these are the oldest entries.";
        Ok(output.fields(fields).table("first_carts", rows).note_if(is_undrawn, note))
    }
}

/// The carts in all lists of a drop. `None` if it has no list.
pub(super) async fn count_carts(
    client: &Client,
    status: &DropStatus,
) -> Result<Option<u64>, Error> {
    let lists = read_lists(client, Some(status)).await?;
    Ok((!lists.is_empty()).then(|| lists.iter().map(|list| u64::from(list.carts)).sum()))
}

fn summary(list: &ListSummary, size: u32) -> Result<CommandOutput, Error> {
    let draw = list.draw.view().ok_or(Error::Unanswered)?;
    let fields = json!({
        "drop": list.round.drop.as_str(),
        "line_id": draw.id,
        "carts": list.carts,
        "size": size,
        "raffle_entries": draw.early_joins,
        "later_entries": draw.late_joins,
        "offers": draw.issued,
        "obstacle": list.obstacle.map(ListObstacle::name),
    });
    let awaits_value = list.obstacle == Some(ListObstacle::AwaitsBeacon);
    Ok(CommandOutput::success("waiting", fields)
        .json_only(json!({ "trial": list.round.is_trial }))
        .note_if(list.round.is_trial, "This is the list of the trial.")
        .note_if(list.carts >= size, "The list is full. To take more carts, raise its `size`.")
        .note_if(awaits_value, "Pass in the value of the beacon with `sluice room value`."))
}

fn with_demand(output: CommandOutput, list: &ListSummary) -> CommandOutput {
    let rows = list.products.iter().map(|it| {
        json!({
            "product": product_json(&it.product),
            "carts": it.carts,
            "units": it.units,
            "obstacle": it.obstacle.map(ListObstacle::name),
        })
    });
    let obstacles: BTreeSet<_> =
        list.products.iter().filter_map(|it| it.obstacle).chain(list.obstacle).collect();
    let notes = obstacles.into_iter().map(explain_list_obstacle);
    notes.fold(output.table("by_product", rows), CommandOutput::note)
}
