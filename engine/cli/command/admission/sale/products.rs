//! `sluice sale product …`: adds, removes and lists the products of a sale.

use clap::{Args, Subcommand};
use serde_json::json;
use sluice_client::outcome::Outcome;
use sluice_client::{Client, Error, ProductId, ProductKey, SaleProductOutcome};
use sluice_json::released::outcome_word;
use sluice_protocol::report::{ReportStatus, refusal};

use super::{SaleNameArgs, unknown_sale};
use crate::command::input::arguments::parse_product_key;
use crate::command::output::{CommandError, CommandOutput, Exit, product_json};
use crate::command::stock::list::{product_list, product_row};
use crate::command::stock::open_products::warn_if_open;

/// Manage the products of a sale.
#[derive(Debug, Subcommand)]
pub enum SaleProductSubcommand {
    /// Add existing products to a sale. A product belongs to at most one sale
    Add(SaleProductsArgs),
    /// Remove products from a sale. They are then open to all users by their own terms
    Remove(SaleProductsRemoveArgs),
    /// List the products of a sale
    List(SaleNameArgs),
}

impl SaleProductSubcommand {
    pub(super) fn run(&self) -> Exit {
        match self {
            Self::Add(args) => args.sale.remote.run(async |client| {
                let add = async |ids: &[_]| client.add_sale_products(&args.sale.name, ids).await;
                args.send(&client, "sale product add", "added", add).await
            }),
            Self::Remove(args) => {
                args.selected.sale.remote.run(async |client| args.remove(&client).await)
            }
            Self::List(args) => args.remote.run(async |client| {
                Ok(match client.sale_products(&args.name).await? {
                    Some(products) => product_list(products.iter().map(product_row).collect()),
                    None => unknown_sale(&args.name),
                })
            }),
        }
    }
}

/// A sale, and some products.
#[derive(Debug, Args)]
pub struct SaleProductsArgs {
    #[command(flatten)]
    sale: SaleNameArgs,
    /// Numbers or names of the products, such as 42 SNK-42
    #[arg(value_name = "PRODUCT", required = true, value_parser = parse_product_key)]
    products: Vec<ProductKey>,
}

impl SaleProductsArgs {
    /// Sends the numbers of the products, and formats one row for each. The command succeeds only
    /// if it did for all of them.
    async fn send(
        &self,
        client: &Client,
        command: &str,
        word: &str,
        send: impl AsyncFnOnce(&[ProductId]) -> Vec<Result<SaleProductOutcome, Error>>,
    ) -> Result<CommandOutput, CommandError> {
        let products = self.find_numbers(client).await?;
        let ids: Vec<ProductId> = products.iter().flatten().map(ProductKey::id).collect();
        let results = send(&ids).await;
        let reports: Vec<_> = results.iter().flatten().map(Outcome::report).collect();
        let done = reports.iter().filter(|report| report.is_success).count();
        if let Some(error) = results.into_iter().find_map(Result::err) {
            let progress =
                format!("{done} of {} products are certainly {word}", self.products.len());
            return Err(CommandError::from(error).after_progress(&progress));
        }
        if reports.iter().any(|report| report.status == ReportStatus::UnknownSale) {
            return Ok(unknown_sale(&self.sale.name));
        }
        let mut reports = reports.iter();
        let unknown = refusal(ReportStatus::UnknownProduct);
        let row = |(given, found): (&ProductKey, &Option<ProductKey>)| {
            let report = found.as_ref().and_then(|_| reports.next()).unwrap_or(&unknown);
            let product = product_json(found.as_ref().unwrap_or(given));
            let field = report.field.as_ref().map_or(String::new(), |field| format!("_{field}"));
            json!({ "product": product, "outcome": outcome_word(command, report).to_owned() + &field })
        };
        let sale = json!({ "sale": self.sale.name });
        let output = if done == products.len() {
            CommandOutput::success("done", sale)
        } else {
            CommandOutput::refusal("incomplete", sale)
        };
        Ok(output.table("products", self.products.iter().zip(&products).map(row)))
    }

    /// Returns each product with its number, or `None` if no product has its name.
    async fn find_numbers(&self, client: &Client) -> Result<Vec<Option<ProductKey>>, Error> {
        let names: Vec<_> =
            self.products.iter().filter(|key| key.text().is_some()).cloned().collect();
        let mut found = client.find_products(&names).await?.into_iter();
        let with_number = |key: &ProductKey| match key.text() {
            Some(_) => found.next().flatten().map(|product| product.key()),
            None => Some(key.clone()),
        };
        Ok(self.products.iter().map(with_number).collect())
    }
}

/// Arguments of `sluice sale product remove`.
#[derive(Debug, Args)]
pub struct SaleProductsRemoveArgs {
    /// Remove the products. Without this flag, the command changes nothing
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    selected: SaleProductsArgs,
}

impl SaleProductsRemoveArgs {
    async fn remove(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        let SaleProductsArgs { sale, products } = &self.selected;
        if !self.yes {
            let fields = json!({ "sale": sale.name, "products": products.len() });
            let note = "Without the sale, the products have only their own terms. They may be open \
                to all users at once, without tickets and rate limits. To prevent this, use \
                `sluice product close` first.";
            return Ok(CommandOutput::confirmation_required(fields).note(note));
        }
        let remove = async |ids: &[_]| client.remove_sale_products(&sale.name, ids).await;
        let output = self.selected.send(client, "sale product remove", "removed", remove).await?;
        warn_if_open(client, products).await;
        Ok(output)
    }
}
