//! `sluice product …`: manages products, their terms and their stock.

use std::time::Duration;

use clap::builder::BoolishValueParser;
use clap::{ArgGroup, Args, Subcommand};
use serde_json::{Value as Json, json};
use sluice_client::outcome::Outcome;
use sluice_client::{
    Client, Operation, Product, ProductKey, ProductPut, ProductTerms, TermsChange,
};
use sluice_json::refusals::with_drop_terms;
use sluice_json::views::{DrawListJson, ProductJson};
use sluice_protocol::limits::HOLD_AGE_MS_MAX;

use super::bindings::with_bindings;
use super::change::{ProductStockArgs, RestockArgs, SetStockArgs};
use super::count::ProductCountArgs;
use super::export::ProductExportArgs;
use super::import::ProductImportArgs;
use super::import::redis::RedisImportArgs;
use super::list::ProductListArgs;
use super::open_products::{switch, warn_if_open};
use super::parts::ProductDrawArgs;
use super::product_output::{
    as_stored, id_field, unknown_product, with_availability, with_selling, with_shortfall_note,
    with_tiers,
};
use super::return_terms::ProductReturnsArgs;
use crate::command::input::arguments::{parse_product_key, parse_stock, parse_user_limit};
use crate::command::input::file::usage_error;
use crate::command::input::question::QuestionArgs;
use crate::command::input::time::{
    TimeArg, millis_saturating, now_ms, parse_duration, parse_opening, parse_time,
};
use crate::command::output::{
    CommandError, CommandOutput, Exit, count_of, grouped, printable, shell_word,
};
use crate::command::server_client::ServerArgs;

/// The three ways to call `sluice product put`.
const PUT_USAGE: &str = "\
sluice product put <PRODUCT> --stock <UNITS> [OPTIONS]
       sluice product put <PRODUCT> --unlimited [OPTIONS]
       sluice product put <PRODUCT> --keep-stock [OPTIONS]";

/// The end of `sluice product put --help`.
const PUT_EXAMPLES: &str = "\
A drop has its products in its file: see `sluice apply --help`.

Terms that are not given stay unchanged. A new product gets the defaults.
To sell it to everybody at once without a warning, add --opens now.

Examples:
  sluice product put SNK-42 --stock 10000 --opens 2026-11-27T20:00Z
  sluice product put SNK-42 --keep-stock --closes +2h";

/// Manage products.
#[derive(Debug, Subcommand)]
pub enum ProductCommand {
    /// Show the stock, the terms, the draws and the tiers of a product
    Show(ProductIdArgs),
    /// List products: first those with numbers, then those with names by age
    List(ProductListArgs),
    /// Add units that have arrived
    Restock(RestockArgs),
    /// Remove free units from the stock, for example because they are damaged
    WriteOff(ProductStockArgs),
    /// Restock or write off, so that the free, held and sold units add up to a number.
    /// For the unsold units, use `count`
    SetStock(SetStockArgs),
    /// Set the unsold units to what the warehouse has counted
    Count(ProductCountArgs),
    /// Sell a product outside drops too, on its own terms
    Open(ProductIdArgs),
    /// Stop selling a product outside drops. Its holds can still be paid
    Close(ProductIdArgs),
    /// Show or change how long returns are checked against their orders
    Returns(ProductReturnsArgs),
    /// Enter the counts or the delivery of a stock file
    Import(Box<ProductImportArgs>),
    /// Take over the stock and the buyers of a drop that runs in Redis
    ImportRedis(Box<RedisImportArgs>),
    /// Write the stock of all products as CSV
    Export(ProductExportArgs),
    /// Promise that no stock will ever be added, so that "sold out" is final
    Seal(ProductEndArgs),
    /// Stop selling a product permanently and free its memory. The id and the final sums stay
    Retire(ProductEndArgs),
    /// Create a product that sells without a drop, or change its own terms
    Put(ProductPutArgs),
    /// Let each unit also take units of other products, as `contains` does in the file of a drop
    Draw(ProductDrawArgs),
}

impl ProductCommand {
    pub(crate) fn run(&self) -> Exit {
        match self {
            Self::Put(args) => args.remote.run(async |client| {
                args.put(&client).await.map_err(|error| error.naming_limit(Operation::PutProduct))
            }),
            Self::Show(args) => args.remote.run(async |client| show(&client, &args.product).await),
            Self::Open(args) => {
                args.remote.run(async |client| switch(&client, &args.product, true).await)
            }
            Self::Close(args) => {
                args.remote.run(async |client| switch(&client, &args.product, false).await)
            }
            Self::Draw(args) => args.run(),
            Self::Returns(args) => args.run(),
            Self::Import(args) => args.run(),
            Self::ImportRedis(args) => args.run(),
            Self::Export(args) => args.run(),
            Self::List(args) => args.run(),
            Self::Restock(args) => args.run(),
            Self::WriteOff(args) => args.write_off(),
            Self::SetStock(args) => args.run(),
            Self::Count(args) => args.run(),
            Self::Retire(args) => args.id.remote.run(async |client| {
                let effect = "After it is retired, it sells nothing, and its id stays taken.";
                args.ask(&client, effect, |product| product.retired).await?;
                retire(&client, &as_stored(&client, &args.id.product).await).await
            }),
            Self::Seal(args) => args.id.remote.run(async |client| {
                let effect = "After it is sealed, it can never be restocked.";
                args.ask(&client, effect, |product| product.sealed).await?;
                let product = as_stored(&client, &args.id.product).await;
                let outcome = client.seal(&product).await?;
                CommandOutput::of("product seal", id_field(&product), &outcome.report())
            }),
        }
    }
}

/// Arguments of commands that need only a product.
#[derive(Debug, Args)]
pub struct ProductIdArgs {
    /// Number or name of the product, such as 42 or SNK-42
    #[arg(value_parser = parse_product_key)]
    product: ProductKey,
    #[command(flatten)]
    remote: ServerArgs,
}

/// Arguments of commands that change a product for good.
#[derive(Debug, Args)]
pub struct ProductEndArgs {
    #[command(flatten)]
    question: QuestionArgs,
    #[command(flatten)]
    id: ProductIdArgs,
}

impl ProductEndArgs {
    /// Shows the free units, and asks. There is no question if the change would have no effect.
    async fn ask(
        &self,
        client: &Client,
        effect: &str,
        is_done: fn(&Product) -> bool,
    ) -> Result<(), CommandError> {
        let id = &self.id.product;
        if self.question.must_ask()
            && let Some(product) = client.product(id).await?.filter(|product| !is_done(product))
        {
            let units = if product.terms.unlimited {
                "unlimited stock".to_owned()
            } else {
                format!("{} free units", grouped(product.free))
            };
            self.question.ask(&format!("Product {} has {units}. {effect}", printable(id)))?;
        }
        Ok(())
    }
}

/// Create a product, or change the terms of an existing one. Terms that are not given stay
/// unchanged. A new product gets their defaults.
#[derive(Debug, Args)]
#[command(
    group(ArgGroup::new("supply").required(true).args(["stock", "unlimited", "keep_stock"])),
    override_usage = PUT_USAGE,
    after_help = PUT_EXAMPLES
)]
pub struct ProductPutArgs {
    /// Number or name of the product, such as 42 or SNK-42
    #[arg(value_parser = parse_product_key)]
    product: ProductKey,
    /// Stock of the new product. To change it later, use `restock`, `write-off` or `count`
    #[arg(long, value_name = "UNITS", value_parser = parse_stock)]
    stock: Option<u64>,
    /// Sell with unlimited stock
    #[arg(long)]
    unlimited: bool,
    /// Change only the terms of an existing product
    #[arg(long)]
    keep_stock: bool,
    /// Create a new product if the name belongs to a retired one
    #[arg(long, conflicts_with = "keep_stock")]
    reuse_name: bool,
    /// Maximum units for each user, held and sold together. 0 = no limit [default: 0]
    #[arg(long, value_name = "UNITS", value_parser = parse_user_limit)]
    per_user_limit: Option<u32>,
    /// How long units are held for the payment, such as 10m [default: 15m]
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    hold: Option<Duration>,
    /// The longest time from the start of a hold to its end, which no extension can exceed.
    /// 0 = twice the hold time [default: 0]
    #[arg(long, value_name = "TIME", value_parser = parse_hold_age)]
    max_hold_age: Option<Duration>,
    /// When the product opens, such as +10m or 2026-11-27T20:00Z [default: at once]
    #[arg(long, value_name = "WHEN", value_parser = parse_opening)]
    opens: Option<TimeArg>,
    /// When the product closes, such as +2h or 2026-11-28T20:00Z. With `never`, it does not close
    /// [default: never]
    #[arg(long, value_name = "WHEN", value_parser = parse_time)]
    closes: Option<TimeArg>,
    /// Whether a new hold can be paid after it has expired [default: yes]
    #[arg(long, value_name = "yes|no", value_parser = BoolishValueParser::new())]
    #[arg(hide_possible_values = true)]
    late_confirms: Option<bool>,
    #[command(flatten)]
    remote: ServerArgs,
}

fn parse_hold_age(text: &str) -> Result<Duration, String> {
    let age = Some(parse_duration(text)?).filter(|age| age.as_millis() <= HOLD_AGE_MS_MAX.into());
    age.ok_or_else(|| format!("a hold lasts at most {}d", HOLD_AGE_MS_MAX / 86_400_000))
}

impl ProductPutArgs {
    async fn put(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        if self.reuse_name && self.product.text().is_none() {
            return Err(usage_error("--reuse-name needs a name, because a number stays taken"));
        }
        let change = self.change();
        let is_replaced = |old: &Product| self.reuse_name && (old.retired || old.name.is_none());
        let found = client.product(&self.product).await?;
        let before = found.filter(|old| !is_replaced(old));
        let key = before.map_or_else(|| self.product.clone(), |product| product.key());
        let before = before.map(|product| product.terms);
        let report = client.put_product_with_report(self.request(change)).await?.report();
        let key = as_stored(client, &key).await;
        let report =
            if before.is_some() { with_drop_terms(client, &key, report).await } else { report };
        let output = CommandOutput::of("product put", id_field(&key), &report)?;
        if !output.is_success() {
            return Ok(output);
        }
        // The change is one atomic log entry. The reads before and after it only serve to show what
        // has changed. If the second read fails, the output shows the terms that this command has
        // set.
        let product = client.product(&self.product).await.ok().flatten();
        let output = match product.filter(|_| self.max_hold_age.is_some()) {
            Some(product) => output.field("hold_age_ms_max", product.hold_age_ms_max),
            None => output,
        };
        let after = product.map(|product| product.terms);
        let after = after.unwrap_or_else(|| change.terms(&before.unwrap_or_default()));
        self.warn_of_opening(client, before, after).await;
        let mut output = with_terms(output, before, after, &change);
        if let Some(product) = product.filter(|it| it.sale_limit > 0) {
            output = output.field("sale_limit", product.sale_limit);
        }
        if let Some(old) = found.filter(|old| is_replaced(old) && old.sold > 0) {
            output = output.json_only(json!({ "sold_earlier": old.sold })).note(format!(
                "The earlier product with this name has sold {}. If --stock includes some that \
                are not shipped yet, write them off.",
                count_of(old.sold, "unit")
            ));
        }
        Ok(match self.late_confirms {
            Some(allowed) => output.field("late_confirms", allowed),
            None => output,
        })
    }

    /// Warns if the command has opened the product, although it names no time for that.
    async fn warn_of_opening(
        &self,
        client: &Client,
        before: Option<ProductTerms>,
        after: ProductTerms,
    ) {
        let is_open = |terms: ProductTerms| terms.schedule().is_open(now_ms());
        if self.opens.is_none() && is_open(after) && !before.is_some_and(is_open) {
            warn_if_open(client, std::slice::from_ref(&self.product)).await;
        }
    }

    fn request(&self, change: TermsChange) -> ProductPut {
        let put = match self.stock {
            _ if self.keep_stock => ProductPut::existing(&self.product),
            Some(stock) => ProductPut::new(&self.product, stock),
            None => ProductPut::unlimited(&self.product),
        };
        let put = if self.reuse_name { put.reusing_name() } else { put };
        put.terms(change).late_confirms(self.late_confirms).hold_age_max(self.max_hold_age)
    }

    /// Returns the terms that were given on the command line.
    fn change(&self) -> TermsChange {
        let now_ms = now_ms();
        TermsChange {
            opens_ms: self.opens.map(|when| when.resolve_ms(now_ms)),
            closes_ms: self.closes.map(|when| when.resolve_ms(now_ms)),
            per_user_limit: self.per_user_limit,
            hold_ms: self.hold.map(millis_saturating),
        }
    }
}

/// Adds all terms of a new product, or the terms of an existing one that this command has changed.
fn with_terms(
    output: CommandOutput,
    before: Option<ProductTerms>,
    after: ProductTerms,
    change: &TermsChange,
) -> CommandOutput {
    let Some(before) = before else { return output.named("done").fields(terms_fields(&after)) };
    // Another client may have changed other terms at the same time. They are not part of this
    // result.
    let own_change = TermsChange {
        opens_ms: change.opens_ms.and(Some(after.opens_ms)),
        closes_ms: change.closes_ms.and(Some(after.closes_ms)),
        per_user_limit: change.per_user_limit.and(Some(after.per_user_limit)),
        hold_ms: change.hold_ms.and(Some(after.hold_ms)),
    };
    let after = own_change.terms(&before);
    // After a lost reply, the report has no event although the terms differ.
    let output = if after == before { output } else { output.named("done") };
    output.changes(terms_fields(&before), terms_fields(&after))
}

async fn retire(client: &Client, product: &ProductKey) -> Result<CommandOutput, CommandError> {
    let report = client.retire(product).await?.report();
    let output = CommandOutput::of("product retire", id_field(product), &report)?;
    Ok(match (report.held, report.group_id) {
        (None, _) | (Some(0), None) => output,
        (Some(0), Some(id)) => {
            let group = client.groups().await?.into_iter().find(|group| group.id == id);
            output.field("group", group.map_or(id.to_string(), |group| group.name.to_string())).note(
                "This consumer group has not acknowledged the last event of the product. Let its \
                consumer catch up, or remove the group.",
            )
        }
        (Some(_), _) => {
            let word = shell_word(&product.to_string());
            let flags = "--keep-stock --closes +1s";
            let arguments = if word.trim_start_matches('\'').starts_with('-') {
                format!("{flags} -- {word}")
            } else {
                format!("{word} {flags}")
            };
            output.note(format!(
                "Units are still held. Wait until the holds have ended. If the product is still \
                open, close it with `sluice product put {arguments}`."
            ))
        }
    })
}

async fn show(client: &Client, key: &ProductKey) -> Result<CommandOutput, CommandError> {
    let Some(product) = client.product(key).await? else { return Ok(unknown_product(key)) };
    let found = client.availability(&[product.id.into()]).await?.pop().flatten();
    let view = ProductJson::with_offer(&product, found);
    let output = CommandOutput::success("product", json!(view)).hide(&["offer"]);
    let mut output = with_shortfall_note(output.at(product.at), product.shortfall);
    if product.sale_limit == 0 {
        output = output.hide(&["sale_limit"]);
    }
    let draws = match product.draws {
        0 => Vec::new(),
        _ => client.draws(product.id).await?.unwrap_or_default(),
    };
    output = output.hide(&["draw_count"]).json_only(json!(DrawListJson::from(&draws)));
    for (source, units) in &draws {
        let name = printable(source.key());
        let units = count_of((*units).into(), "unit");
        let free = if source.terms.unlimited { "unlimited".into() } else { grouped(source.free) };
        let limits = [source.terms.per_user_limit, source.sale_limit].into_iter();
        let limit = limits.filter(|limit| *limit > 0).min();
        let limit = limit.map_or(String::new(), |limit| format!(", at most {limit} for each user"));
        output =
            output.note(format!("Each unit also takes {units} of {name} (free: {free}{limit})."));
    }
    let available = product.available_with(&draws);
    if available < product.available() {
        output = output.note(format!("These products allow {}.", count_of(available, "unit")));
    }
    output = output.json_only(json!({ "available": available }));
    if let Some(found) = &found {
        output = with_availability(output, found);
        if found.available < available {
            output = with_bindings(client, key, output).await;
        }
    }
    output = with_selling(output, &product, found.as_ref());
    Ok(with_tiers(output, &client.tiers(product.id).await?.unwrap_or_default()))
}

fn terms_fields(terms: &ProductTerms) -> Json {
    json!({
        "per_user_limit": terms.per_user_limit,
        "hold_ms": terms.hold_ms,
        "opens_ms": terms.opens_ms,
        "closes_ms": terms.closes_ms,
    })
}

#[cfg(test)]
mod tests {
    use sluice_protocol::report::{ReportStatus, success};

    use super::*;

    fn put_json(
        before: Option<ProductTerms>,
        after: ProductTerms,
        change: &TermsChange,
        sequence: u64,
    ) -> Json {
        let report = success(ReportStatus::Done).sequence(sequence);
        let output = CommandOutput::of("product put", json!({}), &report).unwrap();
        with_terms(output, before, after, change).into_json()
    }

    #[test]
    fn the_output_of_put_contains_only_its_own_changes() {
        let before = ProductTerms { per_user_limit: 2, ..ProductTerms::default() };
        let change = TermsChange { hold_ms: Some(60_000), ..TermsChange::default() };
        // Another client has changed the limit at the same time.
        let after = ProductTerms { per_user_limit: 9, hold_ms: 60_000, ..before };
        let output = put_json(Some(before), after, &change, 12);
        assert_eq!(output["changes"], json!({ "hold_ms": { "from": 900_000, "to": 60_000 } }));
        assert_eq!((&output["outcome"], &output["sequence"]), (&json!("done"), &json!(12)));
        let unchanged = put_json(Some(after), after, &change, 0);
        assert_eq!(
            (&unchanged["outcome"], &unchanged["changes"]),
            (&json!("unchanged"), &json!({}))
        );
        // Sequence 0 although the terms differ: the first reply was lost, and the retry found that
        // the change had already been applied.
        assert_eq!(put_json(Some(before), after, &change, 0)["outcome"], "done");
        assert_eq!(put_json(None, before, &change, 1)["per_user_limit"], 2);
    }
}
