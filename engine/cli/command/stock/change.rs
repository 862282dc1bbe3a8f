//! `sluice product restock`, `write-off` and `set-stock`: add units to a product, or remove them.
//! `count` and the import share its arguments.

use std::time::Duration;

use clap::Args;
use serde_json::{Value as Json, json};
use sluice_client::outcome::Outcome;
use sluice_client::{
    Client, Error, ProductKey, ReservationKey, StockChange, StockChangeOutcome, StockTarget,
};
use sluice_drop::{DoubtKind, DoubtWay};
use sluice_input::trim;
use sluice_protocol::report::Report;

use super::bindings::with_quota_note;
use super::product_output::as_stored;
use crate::command::input::arguments::{
    parse_product_key, parse_quantity, parse_reservation_key, parse_stock,
};
use crate::command::input::question::QuestionArgs;
use crate::command::input::time::{TimeArg, read_absolute_ms};
use crate::command::output::{CommandError, CommandOutput, Exit, product_json};
use crate::command::server_client::ServerArgs;

/// The arguments of each change: the product, and the id of the request.
#[derive(Debug, Args)]
pub(super) struct StockRequestArgs {
    /// Number or name of the product, such as 42 or SNK-42
    #[arg(value_parser = parse_product_key)]
    pub(super) product: ProductKey,
    /// Id of this request: a UUID or a text. If you repeat the request with the same id, it takes
    /// effect only once [default: a new id]
    #[arg(long, value_parser = parse_reservation_key)]
    pub(super) id: Option<ReservationKey>,
}

impl StockRequestArgs {
    pub(super) async fn output(
        &self,
        client: &Client,
        command: &str,
        quantity: impl Into<u64>,
        result: Result<Report, Error>,
    ) -> Result<CommandOutput, CommandError> {
        let name_id = |error: CommandError| match &self.id {
            Some(id) => error.naming_id(id),
            None => error,
        };
        let report = result.map_err(|error| name_id(error.into()))?;
        let product = product_json(&as_stored(client, &self.product).await);
        let mut fields = json!({ "product": product, "quantity": quantity.into() });
        if let Some(id) = self.id.as_ref().and_then(ReservationKey::text) {
            fields["id"] = Json::from(id);
        }
        CommandOutput::of(command, fields, &report).map_err(name_id)
    }
}

/// Arguments of `write-off`, which `restock` has too.
#[derive(Debug, Args)]
pub struct ProductStockArgs {
    #[command(flatten)]
    request: StockRequestArgs,
    /// Number of units, such as 100
    #[arg(value_name = "UNITS", value_parser = parse_quantity)]
    quantity: u32,
    #[command(flatten)]
    remote: ServerArgs,
}

/// Arguments of `restock`.
#[derive(Debug, Args)]
pub struct RestockArgs {
    #[command(flatten)]
    change: ProductStockArgs,
    /// Id of the delivery, such as the number of its note. The product gets it once, however late a
    /// repeat is. A script needs this flag or --id
    #[arg(long, value_name = "ID", value_parser = parse_reservation_key, conflicts_with = "id")]
    delivery: Option<ReservationKey>,
}

const WITHOUT_ID: &str =
    "This delivery has no id. If its answer gets lost and it is sent again, it counts twice.";

impl RestockArgs {
    pub(super) fn run(&self) -> Exit {
        let ProductStockArgs { request, quantity, remote } = &self.change;
        remote.run(async |client| {
            if self.delivery.is_none() && request.id.is_none() {
                let doubt = DoubtKind::Repeat.doubt(WITHOUT_ID);
                QuestionArgs::default().settle(&[doubt], DoubtWay::Command)?;
            }
            let result = match &self.delivery {
                Some(id) => client.deliver_product(id, &request.product, *quantity).await,
                None => client.restock_with(self.change.change()).await,
            };
            let is_done = result.as_ref().is_ok_and(StockChangeOutcome::is_done);
            let output = self.change.output(&client, "product restock", result).await?;
            Ok(match is_done {
                true => with_quota_note(&client, &request.product, output).await,
                false => output,
            })
        })
    }
}

impl ProductStockArgs {
    pub(super) fn write_off(&self) -> Exit {
        self.remote.run(async |client| {
            let result = client.write_off_with(self.change()).await;
            self.output(&client, "product write-off", result).await
        })
    }

    /// The output has the units after the change. The change is certain even if this read fails.
    async fn output(
        &self,
        client: &Client,
        command: &str,
        result: Result<StockChangeOutcome, Error>,
    ) -> Result<CommandOutput, CommandError> {
        let mut result = result.map(|outcome| outcome.report());
        if let Ok(report) = &mut result
            && report.is_success
            && let Ok(Some(after)) = client.product(&self.request.product).await
        {
            report.free = Some(after.free);
            report.stock = Some(after.stock);
        }
        self.request.output(client, command, self.quantity, result).await
    }

    fn change(&self) -> StockChange {
        let change = StockChange::new(&self.request.product, self.quantity);
        self.request.id.as_ref().map_or(change, |id| change.with_key(id))
    }
}

/// Arguments of `set-stock`.
#[derive(Debug, Args)]
pub struct SetStockArgs {
    #[command(flatten)]
    request: StockRequestArgs,
    /// All units of the product, including the held and the sold ones, such as 100
    #[arg(value_name = "UNITS", value_parser = parse_stock)]
    stock: u64,
    #[command(flatten)]
    remote: ServerArgs,
}

impl SetStockArgs {
    pub(super) fn run(&self) -> Exit {
        let target = StockTarget::new(&self.request.product, self.stock);
        let target = self.request.id.iter().fold(target, StockTarget::with_id);
        self.remote.run(async |client| {
            let result = client.set_stock(target).await.map(|outcome| outcome.report());
            let output = self.request.output(&client, "product set-stock", self.stock, result);
            Ok(output.await?.hide(&["quantity"]))
        })
    }
}

/// A relative time would differ in each repeat of a request, so only `now` is one.
pub(super) fn parse_moment(text: &str) -> Result<TimeArg, String> {
    if trim(text).eq_ignore_ascii_case("now") {
        return Ok(TimeArg::After(Duration::ZERO));
    }
    let rule = "a count has a time with its zone, for example 2026-11-27T06:00Z";
    read_absolute_ms(text).map(TimeArg::At).map_err(|error| error.explain(rule))
}
