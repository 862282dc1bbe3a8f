//! `sluice basket`, `change`, `return` and `product draw`: the commands with a list of items.

use std::time::Duration;

use clap::Args;
use serde_json::{Value as Json, json};
use sluice_client::outcome::Outcome;
use sluice_client::{Basket, Client, ProductKey, ReservationKey, Return, Ticket, UserKey};
use sluice_json::refusals::{with_pause_message, with_refused_draw};
use sluice_json::views::basket_report;

use super::bindings::with_refusal_advice;
use super::single_use::{fixes_id, warn_if_used_up};
use crate::command::input::arguments::{
    parse_note, parse_product_key, parse_quantity, parse_reservation_key, parse_ticket,
    parse_user_key, parse_version,
};
use crate::command::input::buyer_keys::BuyerKeyArgs;
use crate::command::input::time::parse_duration;
use crate::command::input::trace::TraceArgs;
use crate::command::output::{CommandError, CommandOutput, Exit, product_json, stored_user_json};
use crate::command::server_client::ServerArgs;

/// What a new basket and a change have in common.
#[derive(Debug, Args)]
struct BasketContentArgs {
    /// All items of the order as PRODUCT=UNITS, such as LACES=2. A product alone is one unit
    #[arg(value_name = "ITEM", required = true, value_parser = parse_item)]
    items: Vec<(ProductKey, u32)>,
    /// Number or name of the user, such as 7 or ann@example.com
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    user: UserKey,
    /// Add this text of up to 256 bytes to each event of the order
    #[arg(long, value_name = "TEXT", value_parser = parse_note)]
    note: Option<String>,
    #[command(flatten)]
    buyer: BuyerKeyArgs,
    /// Ticket of the user, for the items in its drop
    #[arg(long, value_name = "TICKET", value_parser = parse_ticket)]
    ticket: Option<Ticket>,
    /// Sell the units at once
    #[arg(long)]
    confirm: bool,
    #[command(flatten)]
    trace: TraceArgs,
    #[command(flatten)]
    remote: ServerArgs,
}

impl BasketContentArgs {
    async fn send(
        &self,
        client: &Client,
        id: Option<&ReservationKey>,
        version: u16,
        hold: Option<Duration>,
    ) -> Result<CommandOutput, CommandError> {
        let client = &self.trace.apply(client);
        let basket = Basket::new(&self.user)
            .items(self.items.iter().cloned())
            .version(version)
            .hold_for(hold)
            .with_keys(self.buyer.keys.clone())
            .with_note(self.note.clone().unwrap_or_default())
            .confirm_at_once(self.confirm);
        let basket = id.into_iter().fold(basket, Basket::with_id);
        let basket = self.ticket.into_iter().fold(basket, Basket::with_ticket);
        let id = basket.key();
        let command = if version > 1 { "change" } else { "basket" };
        let name_id = |error: CommandError| error.naming_id(&id);
        let outcome = client.reserve_basket(&basket).await.map_err(|it| name_id(it.into()))?;
        let report = basket_report(client, id.id(), version, self.confirm, outcome.report()).await;
        let report = with_pause_message(client, None, report).await;
        let fields =
            json!({ "id": id.to_string(), "user": stored_user_json(client, &self.user).await });
        let output = CommandOutput::of(command, fields, &report).map_err(name_id)?;
        let output = with_refusal_advice(client, None, &report, output).await;
        let is_refused = report.refusal.is_some() || report.failed_items.is_some();
        let has_fixed_id = fixes_id(self.ticket, &id);
        if has_fixed_id {
            warn_if_used_up(client, &id, &report).await;
        }
        let note = match version {
            1 if has_fixed_id => "Nothing is reserved.",
            1 => "Nothing is reserved. To try again, use another id.",
            _ => "Nothing has changed. To try again, use a higher --order-version.",
        };
        Ok(with_items(output, "items", &self.items).note_if(is_refused, note))
    }
}

/// Reserve several items for a user: all of them, or none.
#[derive(Debug, Args)]
pub struct BasketArgs {
    /// Id of the order: a UUID, or a text such as an order number. If you repeat the request with
    /// the same id, it takes effect only once [default: the id of a single-use ticket, or a new id]
    #[arg(long, value_parser = parse_reservation_key)]
    id: Option<ReservationKey>,
    /// How long the units are held, such as 20m [default: the shortest hold time of the products]
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    hold: Option<Duration>,
    #[command(flatten)]
    content: BasketContentArgs,
}

impl BasketArgs {
    pub(crate) fn run(&self) -> Exit {
        let Self { id, hold, content } = self;
        content.remote.run(async |client| content.send(&client, id.as_ref(), 1, *hold).await)
    }
}

/// Replace the items of a hold. If this is refused, the hold stays as it is.
#[derive(Debug, Args)]
pub struct BasketChangeArgs {
    /// Id of the held order
    #[arg(value_parser = parse_reservation_key)]
    id: ReservationKey,
    /// Give the order this version: 2 in its first change, and a higher one in each later change
    #[arg(long = "order-version", value_name = "N", value_parser = parse_version::<2>)]
    version: u16,
    #[command(flatten)]
    content: BasketContentArgs,
}

impl BasketChangeArgs {
    pub(crate) fn run(&self) -> Exit {
        let Self { id, version, content } = self;
        content
            .remote
            .run_repeatable(async |client| content.send(&client, Some(id), *version, None).await)
    }
}

/// Take sold units of an order back.
#[derive(Debug, Args)]
pub struct ReturnArgs {
    /// Id of the sold order
    #[arg(value_parser = parse_reservation_key)]
    order: ReservationKey,
    /// What comes back as PRODUCT=UNITS. A product alone is one unit [default: all that is left]
    #[arg(value_name = "ITEM", value_parser = parse_item)]
    items: Vec<(ProductKey, u32)>,
    /// Id of this return: a UUID or a text. If you repeat the request with the same id, it takes
    /// effect only once [default: a new id]
    #[arg(long, value_parser = parse_reservation_key)]
    id: Option<ReservationKey>,
    /// Name the buyer. A return after the return period needs this, and the items
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    user: Option<UserKey>,
    /// Remove the units from the stock, instead of selling them again
    #[arg(long)]
    write_off: bool,
    /// Let the units still count towards the limits of the buyer
    #[arg(long)]
    keep_limit: bool,
    #[command(flatten)]
    trace: TraceArgs,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ReturnArgs {
    pub(crate) fn run(&self) -> Exit {
        let request = Return::new(&self.order)
            .items(self.items.iter().cloned())
            .write_off(self.write_off)
            .keep_limit(self.keep_limit);
        let request = self.id.iter().fold(request, Return::with_id);
        let request = self.user.iter().fold(request, Return::user);
        let fields = json!({ "id": request.key().to_string(), "order": self.order.to_string() });
        self.remote.run(async |client| {
            let client = self.trace.apply(&client);
            let outcome = client.return_units(&request).await.map_err(CommandError::from);
            let output = outcome.and_then(|it| CommandOutput::of("return", fields, &it.report()));
            output.map_err(|error| error.naming_id(&request.key()))
        })
    }
}

/// Let each unit of a product also take units of other products.
#[derive(Debug, Args)]
pub struct ProductDrawArgs {
    /// Number or name of the product, such as CHILD or BUNDLE
    #[arg(value_parser = parse_product_key)]
    product: ProductKey,
    /// All that one unit takes as PRODUCT=UNITS, such as CONTROLLER=2. A product alone is one unit
    #[arg(value_name = "ITEM", required_unless_present = "none", value_parser = parse_item)]
    items: Vec<(ProductKey, u32)>,
    /// Draw on no other product
    #[arg(long, conflicts_with = "items")]
    none: bool,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ProductDrawArgs {
    pub(super) fn run(&self) -> Exit {
        self.remote.run(async |client| {
            let report = client.set_draws(&self.product, &self.items).await?.report();
            let report = with_refused_draw(&client, &self.product, &self.items, report).await;
            let fields = json!({ "product": product_json(&self.product) });
            Ok(with_items(
                CommandOutput::of("product draw", fields, &report)?,
                "draws",
                &self.items,
            ))
        })
    }
}

/// Adds the items of the request to a success.
pub(super) fn with_items(
    output: CommandOutput,
    name: &'static str,
    items: &[(ProductKey, u32)],
) -> CommandOutput {
    let row = |(product, quantity): &(ProductKey, u32)| -> Json {
        json!({ "product": product_json(product), "quantity": quantity })
    };
    if output.is_success() { output.table(name, items.iter().map(row)) } else { output }
}

/// The last `=` starts the units, so a name can contain this sign too.
pub(in crate::command) fn parse_item(text: &str) -> Result<(ProductKey, u32), String> {
    let (product, units) = text.rsplit_once('=').unwrap_or((text, "1"));
    let explain = |rule| format!("{rule}; if the = belongs to the name, add =1");
    Ok((parse_product_key(product)?, parse_quantity(units).map_err(explain)?))
}
