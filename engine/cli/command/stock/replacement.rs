//! `sluice exchange` and `transfer`: an order gets another owner or other items.
//! `sluice staff-order` is the same request without an old order.

use clap::Args;
use serde_json::{Value as Json, json};
use sluice_client::{
    Client, Error, NamedReservation, ProductKey, Replacement, ReservationKey, ReservationState,
    UserKey, Utc,
};
use sluice_json::refusals::with_pause_message;
use sluice_json::views::replacement_report;
use sluice_protocol::report::ReportStatus;
use sluice_support::{BanReasons, ItemTrail, OrderObstacle, SupportWords, ToldTrail};

use super::items::parse_item;
use crate::command::input::arguments::{parse_reservation_key, parse_user_key};
use crate::command::input::buyer_keys::BuyerKeyArgs;
use crate::command::input::trace::TraceArgs;
use crate::command::output::{CommandError, CommandOutput, Exit, printable};
use crate::command::server_client::ServerArgs;

/// What an exchange and a transfer have in common.
#[derive(Debug, Args)]
struct OldOrderArgs {
    /// Id of the sold order
    #[arg(value_parser = parse_reservation_key)]
    order: ReservationKey,
    /// What the buyer gives up as PRODUCT=UNITS. A product alone is one unit [default: all that is
    /// left]
    #[arg(value_name = "ITEM", value_parser = parse_item)]
    items: Vec<(ProductKey, u32)>,
    /// Id of the new order: a UUID or a text. If you repeat the request with the same id, it takes
    /// effect only once [default: a new id]
    #[arg(long, value_parser = parse_reservation_key)]
    id: Option<ReservationKey>,
    /// Fail unless the order belongs to this user
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    user: Option<UserKey>,
    #[command(flatten)]
    trace: TraceArgs,
    #[command(flatten)]
    remote: ServerArgs,
}

impl OldOrderArgs {
    fn send(&self, command: NewOrderCommand, request: Replacement) -> Exit {
        let request = request.items(self.items.iter().cloned());
        let request = self.id.iter().fold(request, Replacement::with_id);
        let request = self.user.iter().fold(request, Replacement::user);
        let fields = json!({ "id": request.key().to_string(), "order": self.order.to_string() });
        self.remote
            .run(async |client| command.send(&self.trace.apply(&client), &request, fields).await)
    }
}

/// Take sold units back, and sell others to their buyer in the same step.
#[derive(Debug, Args)]
pub struct ExchangeArgs {
    #[command(flatten)]
    old: OldOrderArgs,
    /// What the buyer gets instead, as PRODUCT=UNITS. Repeat the flag for further items
    #[arg(long = "for", value_name = "ITEM", required = true, value_parser = parse_item)]
    new_items: Vec<(ProductKey, u32)>,
    /// Remove the old units from the stock, instead of selling them again
    #[arg(long)]
    write_off: bool,
    /// Allow new items whose drop has closed
    #[arg(long)]
    after_closing: bool,
    /// Pass the waiting room, the times, the quota and the limits. The new order is marked with
    /// this reason, and counts in no drop
    #[arg(long, value_name = "TEXT")]
    staff_reason: Option<String>,
    #[command(flatten)]
    buyer: BuyerKeyArgs,
}

impl ExchangeArgs {
    pub(crate) fn run(&self) -> Exit {
        let request = Replacement::exchange(&self.old.order, self.new_items.iter().cloned())
            .with_keys(self.buyer.keys.clone())
            .write_off(self.write_off)
            .after_closing(self.after_closing);
        let request = self.staff_reason.iter().fold(request, Replacement::by_staff);
        self.old.send(NewOrderCommand::Exchange { is_after_closing: self.after_closing }, request)
    }
}

/// Give sold units to another user.
#[derive(Debug, Args)]
pub struct TransferArgs {
    #[command(flatten)]
    old: OldOrderArgs,
    /// The new owner
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    to_user: UserKey,
    /// Let the units still count towards the limits of the giver, which is the default
    #[arg(long)]
    keep_limit: bool,
    /// Free the limits of the giver, who can then buy the units again
    #[arg(long, conflicts_with = "keep_limit")]
    free_limit: bool,
}

impl TransferArgs {
    pub(crate) fn run(&self) -> Exit {
        let request = Replacement::transfer(&self.old.order, &self.to_user);
        self.old.send(NewOrderCommand::Transfer, request.keep_limit(!self.free_limit))
    }
}

/// Sell units past the waiting room, the times, the quota and the limits.
#[derive(Debug, Args)]
#[command(override_usage = "sluice staff-order <ITEM>... --user <USER> --staff-reason <TEXT>")]
pub struct StaffOrderArgs {
    /// What the customer gets, as PRODUCT=UNITS. A product alone is one unit
    #[arg(value_name = "ITEM", required = true, value_parser = parse_item)]
    items: Vec<(ProductKey, u32)>,
    /// The customer
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    user: UserKey,
    /// Why you make this exception. The order is marked with it, and counts in no drop
    #[arg(long, value_name = "TEXT")]
    staff_reason: String,
    /// Id of the order: a UUID or a text. If you repeat the request with the same id, it takes
    /// effect only once [default: a new id]
    #[arg(long, value_parser = parse_reservation_key)]
    id: Option<ReservationKey>,
    #[command(flatten)]
    trace: TraceArgs,
    #[command(flatten)]
    remote: ServerArgs,
}

impl StaffOrderArgs {
    pub(crate) fn run(&self) -> Exit {
        let request =
            Replacement::staff_order(&self.user, self.items.iter().cloned(), &self.staff_reason);
        let request = self.id.iter().fold(request, Replacement::with_id);
        let fields = json!({ "id": request.key().to_string() });
        self.remote.run(async |client| {
            NewOrderCommand::StaffOrder.send(&self.trace.apply(&client), &request, fields).await
        })
    }
}

/// The sentences that tell an exchange or a transfer from a return and a purchase. An order
/// that has only real returns needs none.
pub(super) async fn tell_replacements(
    client: &Client,
    found: &NamedReservation,
) -> Result<Vec<String>, Error> {
    if found.state != ReservationState::Confirmed {
        return Ok(Vec::new());
    }
    let Some(order) = client.order_of(found.clone()).await? else { return Ok(Vec::new()) };
    let trails = ItemTrail::read_all(client, &order.items).await?;
    if trails.iter().all(ItemTrail::is_plain) {
        return Ok(Vec::new());
    }
    let time = |ms| Utc(ms).to_string();
    let words = SupportWords { time: &time, ban_reasons: &BanReasons::default() };
    let told = ToldTrail::read(client, &trails, &words).await?;
    Ok(told.origin.iter().chain(&told.returns).map(printable).collect())
}

const FIND_THE_ORDER: &str =
    "The order of the cart A has an id such as A#1. `sluice orders --user USER` lists them.";

#[derive(Clone, Copy, PartialEq, Eq)]
enum NewOrderCommand {
    Exchange { is_after_closing: bool },
    Transfer,
    StaffOrder,
}

impl NewOrderCommand {
    async fn send(
        self,
        client: &Client,
        request: &Replacement,
        fields: Json,
    ) -> Result<CommandOutput, CommandError> {
        let naming_id = |error: CommandError| error.naming_id(&request.key());
        let result = client.replace_order(request).await.map_err(|it| naming_id(it.into()))?;
        let report = replacement_report(client, &result).await;
        let report = with_pause_message(client, report).await;
        let (name, obstacle) = match self {
            Self::Exchange { .. } => ("exchange", OrderObstacle::read(client, &result).await),
            Self::StaffOrder => ("staff-order", OrderObstacle::read(client, &result).await),
            Self::Transfer => ("transfer", None),
        };
        let output = CommandOutput::of(name, fields, &report).map_err(naming_id)?;
        Ok(match self.advice(report.status, obstacle) {
            Some(advice) => output.only_note(format!("{advice} A new attempt needs a new --id.")),
            None => output,
        })
    }

    fn advice(self, status: ReportStatus, obstacle: Option<OrderObstacle>) -> Option<String> {
        if status == ReportStatus::UnknownReservation {
            return Some(format!(
                "No order has this id, or it is another user's. {FIND_THE_ORDER}"
            ));
        }
        let mut advice = obstacle?.sentences().to_owned();
        if obstacle == Some(OrderObstacle::Rules) {
            advice += " To pass them, add --staff-reason with your reason.";
            if (status, self) == (ReportStatus::Closed, Self::Exchange { is_after_closing: false })
            {
                advice += " If the customer's own drop has units left, --after-closing is enough.";
            }
        }
        Some(advice)
    }
}
