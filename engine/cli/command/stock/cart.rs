//! `sluice cart hold` and `show`.

use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::{Value as Json, json};
use sluice_client::entrances::EntranceCache;
use sluice_client::payments::CartReading;
use sluice_client::{
    Cart, Client, NamedReservation, ProductKey, ReservationState, UserKey, WholeOrder,
};
use sluice_json::refusals::with_pause_message;
use sluice_protocol::report::{CartItemReport, NumberOrText, Report, ReportStatus, success};

use super::bindings::with_refusal_advice;
use super::items::{parse_item, with_items};
use crate::command::input::arguments::{
    parse_note, parse_number, parse_product_key, parse_ticket, parse_user_key,
};
use crate::command::input::buyer_keys::BuyerKeyArgs;
use crate::command::input::time::parse_duration;
use crate::command::input::trace::TraceArgs;
use crate::command::output::{
    CommandError, CommandOutput, Exit, merged, stored_user_json, user_json,
};
use crate::command::server_client::ServerArgs;

const EXAMPLES: &str = "\
Examples:
  sluice cart hold cart-1 SNK-AIR-42 LACES=2 --user ada
  sluice cart show cart-1";

/// Hold and show carts.
#[derive(Debug, Subcommand)]
pub enum CartSubcommand {
    /// Make the hold of a cart equal to these items, and print its reference. Without items, the
    /// hold ends
    #[command(after_help = EXAMPLES)]
    Hold(Box<CartHoldArgs>),
    /// Show what a cart holds or waits for, or what its payment has bought
    #[command(after_help = EXAMPLES)]
    Show(Box<CartShowArgs>),
}

impl CartSubcommand {
    pub(crate) fn run(&self) -> Exit {
        match self {
            Self::Hold(args) => args.run(),
            Self::Show(args) => args.run(),
        }
    }
}

/// Arguments of `sluice cart hold`.
#[derive(Debug, Args)]
pub struct CartHoldArgs {
    /// Name of the cart, such as cart-7. It serves one purchase
    name: String,
    /// All items of the cart as PRODUCT=UNITS, such as LACES=2. A product alone is one unit
    #[arg(value_name = "ITEM", value_parser = parse_cart_item)]
    items: Vec<(ProductKey, u32)>,
    /// Number or name of the user, such as 7 or ann@example.com
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    user: UserKey,
    /// Has no effect, because each cart is one purchase
    #[arg(long = "one-purchase", hide = true)]
    _one_purchase: bool,
    /// Enter the raffle or the waiting list of the one item's drop
    #[arg(long, conflicts_with_all = ["hold", "ticket"])]
    enter: bool,
    /// Ask for the deal of this product, and never get its usual terms. Repeat it for several
    #[arg(long = "deal", value_name = "PRODUCT", value_parser = parse_product_key)]
    deals: Vec<ProductKey>,
    /// Change nothing if the cart has had a higher number [default: the last request wins]
    #[arg(long, value_name = "N", value_parser = parse_revision)]
    revision: Option<u64>,
    /// How long a new hold lasts, such as 20m [default: the shortest hold time of the products]
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    hold: Option<Duration>,
    /// Add this text of up to 256 bytes to each event of the order
    #[arg(long, value_name = "TEXT", value_parser = parse_note)]
    note: Option<String>,
    /// Ticket of the user or of the visitor, or several, as air=…&dunk=…
    #[arg(long, value_name = "TICKET", value_parser = parse_tickets)]
    ticket: Option<String>,
    #[command(flatten)]
    buyer: BuyerKeyArgs,
    #[command(flatten)]
    trace: TraceArgs,
    #[command(flatten)]
    remote: ServerArgs,
}

impl CartHoldArgs {
    fn run(&self) -> Exit {
        self.remote.run(async |client| {
            let has_item = |deal| self.items.iter().any(|(product, _)| product == deal);
            if let Some(deal) = self.deals.iter().find(|deal| !has_item(*deal)) {
                let message = format!("--deal {deal} names no item of the cart");
                return Err(CommandError::new(Exit::Usage, "usage", message));
            }
            let report = self.trace.apply(&client).hold_cart(&self.to_cart()).await?.report();
            let report = with_pause_message(&client, report).await;
            let report = EntranceCache::new(Duration::MAX).explain(&client, report).await;
            let output = self.output(&client, &report).await?;
            let output = with_refusal_advice(&client, &report, output).await;
            Ok(output.note_if(report.failed_items.is_some(), "The cart is as it was."))
        })
    }

    fn to_cart(&self) -> Cart {
        let cart = Cart::new(&self.name, &self.user)
            .items(self.items.iter().cloned())
            .with_keys(self.buyer.keys.clone())
            .wait(self.enter)
            .with_deals(&self.deals)
            .hold_for(self.hold)
            .with_note(self.note.clone().unwrap_or_default());
        let cart = self.revision.into_iter().fold(cart, Cart::revision);
        self.ticket.as_deref().into_iter().fold(cart, Cart::with_tickets)
    }

    async fn output(
        &self,
        client: &Client,
        report: &Report,
    ) -> Result<CommandOutput, CommandError> {
        let fields =
            json!({ "cart": self.name, "user": stored_user_json(client, &self.user).await });
        let output = CommandOutput::of("cart hold", fields, report)?;
        if let Some(items) = &report.items {
            let rows = items.iter().map(|item| json!(item)).collect();
            return Ok(with_rounds(output.hide(&["items"]), rows));
        }
        let items: Vec<_> = self.items.iter().filter(|(_, units)| *units > 0).cloned().collect();
        Ok(if items.is_empty() { output } else { with_items(output, "items", &items) })
    }
}

/// Arguments of `sluice cart show`.
#[derive(Debug, Args)]
pub struct CartShowArgs {
    /// Name of the cart, such as cart-7
    name: String,
    #[command(flatten)]
    remote: ServerArgs,
}

impl CartShowArgs {
    fn run(&self) -> Exit {
        self.remote.run(async |client| {
            let order = match client.read_cart(&self.name).await? {
                CartReading::Waiting { item, ahead } => return self.waiting_output(&item, ahead),
                CartReading::Order(order) => Some(order),
                CartReading::Empty => None,
            };
            match order.as_ref().map(|order| (order, order.state)) {
                Some((order, ReservationState::Held)) => self
                    .output(order, success(ReportStatus::Reserved).deadline_ms(order.deadline_ms)),
                Some((order, ReservationState::Confirmed)) => {
                    self.output(order, success(ReportStatus::Paid))
                }
                _ => {
                    let fields = json!({ "cart": self.name });
                    let empty =
                        CommandOutput::of("cart show", fields, &success(ReportStatus::NotHeld))?;
                    Ok(empty.json_only(json!({ "items": [] })))
                }
            }
        })
    }

    fn waiting_output(
        &self,
        item: &NamedReservation,
        ahead: Option<u64>,
    ) -> Result<CommandOutput, CommandError> {
        let note = item.texts.note().map(|note| String::from_utf8_lossy(note).into());
        let report = Report { note, ..success(ReportStatus::Waiting).ahead(ahead).at(item.at) };
        let product = NumberOrText::new(item.product.0, item.texts.product());
        let row = json!(CartItemReport::new(product, item.quantity, item.texts.round()));
        let fields = json!({ "cart": self.name, "user": user_json(&item.user_key()) });
        Ok(with_rounds(CommandOutput::of("cart show", fields, &report)?, vec![row]))
    }

    fn output(&self, order: &WholeOrder, report: Report) -> Result<CommandOutput, CommandError> {
        let report = Report {
            reference: order.reference().map(|reference| reference.to_string()),
            payment: order.payment().map(str::to_owned),
            note: order.items[0].texts.note().map(|note| String::from_utf8_lossy(note).into()),
            ..report.order(order.id.to_string()).at(order.at)
        };
        let items = order.items.iter().map(|item| {
            let product = NumberOrText::new(item.product.0, item.texts.product());
            let row = CartItemReport::new(product, item.quantity, item.texts.round());
            merged([json!(row), json!({ "returned": item.returned })])
        });
        let fields = json!({ "cart": self.name, "user": user_json(&order.user) });
        Ok(with_rounds(CommandOutput::of("cart show", fields, &report)?, items.collect()))
    }
}

/// Adds the items. Only some of them may have a drop, so each row can add columns.
fn with_rounds(output: CommandOutput, items: Vec<Json>) -> CommandOutput {
    let mut columns = vec!["product", "quantity", "returned", "drop", "slot_ms", "trial"];
    columns.retain(|name| items.iter().any(|item| item.get(name).is_some_and(|it| *it != false)));
    output.table("items", items).columns(&columns)
}

/// A cart can have an item without units.
fn parse_cart_item(text: &str) -> Result<(ProductKey, u32), String> {
    match text.strip_suffix("=0") {
        Some(product) => Ok((parse_product_key(product)?, 0)),
        None => parse_item(text),
    }
}

/// A person has typed them, so a mistake is an error.
fn parse_tickets(list: &str) -> Result<String, String> {
    let parts = list.split('&').filter(|part| !part.is_empty());
    let tickets =
        parts.map(|part| parse_ticket(part.split_once('=').map_or(part, |(_, text)| text)));
    let texts: Result<Vec<_>, _> = tickets.map(|ticket| ticket.map(|it| it.to_string())).collect();
    Ok(texts?.join("&"))
}

fn parse_revision(text: &str) -> Result<u64, String> {
    parse_number(text, 1..=u64::MAX, "the revision counts the edits of the cart, for example 2")
}
