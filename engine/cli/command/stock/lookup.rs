//! `sluice orders`: lists the orders of a user or of a product.
//!
//! Each page is printed when it arrives, so the memory does not grow with the list.

use clap::{ArgGroup, Args, ValueEnum};
use serde_json::json;
use sluice_client::{
    Client, Lookup, NamedReservation, ProductKey, ReplacementKind, ReservationPage,
    ReservationState, UserKey, Utc,
};
use sluice_input::spreadsheet::{BYTE_ORDER_MARK, push_row};
use sluice_json::lookup::{CSV_COLUMNS, PAYMENT_COLUMNS, csv_rows, time_cell};
use sluice_json::views::cause_of;
use sluice_protocol::limits::RESERVATIONS_PAGE_MAX;
use sluice_protocol::payment::PaymentState;
use sluice_protocol::report::ReportStatus;
use sluice_support::ItemTrail;

use super::order::reservation_output;
use super::product_output::unknown_product;
use crate::command::input::arguments::{
    parse_number, parse_product_key, parse_sale, parse_user_key,
};
use crate::command::output::layout::wrap;
use crate::command::output::{
    CommandError, CommandOutput, Exit, count_of, printable, printer, state_word,
};
use crate::command::server_client::ServerArgs;

/// The end of `sluice orders --help`.
const EXAMPLES: &str = "\
The list has no particular order, and no refused requests. It ends with how far
back the ledger remembers. With --json, the command prints one object for each
row, and then one with the outcome `listed`. Each item of a cart has a row,
which the text shows under the id of its order.

Examples:
  sluice orders --user ann@example.com
  sluice orders --product SNK-42 --drop friday --state paid --csv";

const TABLE_COLUMNS: [&str; 7] =
    ["id", "state", "product", "user", "quantity", "end of hold", "payment"];

/// List the orders of a user or of a product.
#[derive(Debug, Args)]
#[command(
    after_help = EXAMPLES,
    override_usage = "sluice orders <--user <USER>|--product <PRODUCT>> [OPTIONS]",
    group = ArgGroup::new("subject").args(["user", "product"]).required(true).multiple(true)
)]
pub struct OrderListArgs {
    /// List those of this user, such as 7 or ann@example.com
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    user: Option<UserKey>,
    /// List those of this product, such as 42 or SNK-42
    #[arg(long, value_name = "PRODUCT", value_parser = parse_product_key)]
    product: Option<ProductKey>,
    /// List only those of this drop, without its trials, and mark exchanges and transfers
    #[arg(long, value_name = "DROP", value_parser = parse_sale)]
    drop: Option<String>,
    /// List only those in this state [default: all]
    #[arg(long, value_name = "STATE", ignore_case = true)]
    state: Option<ListedState>,
    /// Maximum number of rows to list [default: all]
    #[arg(long, value_name = "N", value_parser = parse_list_limit)]
    limit: Option<u64>,
    /// Print CSV for a spreadsheet instead of text
    #[arg(long, conflicts_with = "json")]
    csv: bool,
    #[command(flatten)]
    remote: ServerArgs,
}

/// The states in which an order has taken units.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum ListedState {
    Held,
    #[value(name = "paid")]
    Confirmed,
    Cancelled,
    Expired,
}

impl OrderListArgs {
    pub(crate) fn run(&self) -> Exit {
        self.remote.run_lines(async |client| self.print(&client).await)
    }

    async fn print(&self, client: &Client) -> Result<Exit, CommandError> {
        let Some(lookup) = self.lookup(client).await? else { return Ok(self.print_unknown()) };
        if let Some(name) = &self.drop {
            let status = client.drop_calls(name)?.status().await?;
            if status.is_none_or(|(status, _)| status.terms.is_none()) {
                return Ok(self.print_unknown_drop(name));
            }
        }
        let limit = self.limit.unwrap_or(u64::MAX);
        let mut widths = [0; TABLE_COLUMNS.len()];
        let mut listed = 0;
        let mut cursor = 0;
        let came_by = if self.drop.is_some() { ",came_by," } else { "," };
        let mut text = if self.csv {
            [BYTE_ORDER_MARK, CSV_COLUMNS, came_by, PAYMENT_COLUMNS, "\n"].concat()
        } else {
            String::new()
        };
        loop {
            let page_max = (limit - listed).min(RESERVATIONS_PAGE_MAX as u64) as u32;
            let result = client.look_up(&lookup.clone().cursor(cursor).limit(page_max)).await;
            let Some(mut page) = result.map_err(|error| match listed {
                0 => CommandError::from(error),
                _ => CommandError::from(error).with_advice("The list is incomplete"),
            })?
            else {
                return Ok(self.print_unknown());
            };
            page.reservations.retain(|found| self.is_listed(found));
            page.reservations.sort_by_key(|found| found.sequence);
            if self.csv {
                let mut origins = self.origins(client, &page.reservations).await?.into_iter();
                for (cells, payment) in csv_rows(&(&page).into()) {
                    let came_by = origins.next().map(str::to_owned);
                    push_row(&mut text, cells.into_iter().chain(came_by).chain(payment));
                }
            } else if self.remote.is_json() {
                let mut origins = self.origins(client, &page.reservations).await?.into_iter();
                for found in &page.reservations {
                    let mut output = reservation_output(found)?;
                    if let Some(came_by) = origins.next() {
                        output = output.field("came_by", came_by);
                    }
                    text += &printer::json_line(output.into_json());
                }
            } else {
                let remarks = self.remarks_on_returns(client, &page.reservations).await?;
                text += &table_lines(&page.reservations, remarks, &mut widths);
            }
            listed += page.reservations.len() as u64;
            if !printer::try_print(&std::mem::take(&mut text))? {
                return Ok(Exit::Done);
            }
            match page.next {
                Some(next) if listed < limit => cursor = next,
                _ => return Ok(self.print_summary(listed, &page)),
            }
        }
    }

    fn is_listed(&self, found: &NamedReservation) -> bool {
        // A failed payment has bought nothing.
        if self.state.is_some() && found.payment_state == Some(PaymentState::Failed) {
            return false;
        }
        let Some(name) = self.drop.as_deref() else { return true };
        found.texts.round().is_some_and(|round| round.drop.as_str() == name && !round.is_trial)
    }

    /// The value of `came_by` for each row. There are none without `--drop`.
    async fn origins(
        &self,
        client: &Client,
        page: &[NamedReservation],
    ) -> Result<Vec<&'static str>, CommandError> {
        if self.drop.is_none() {
            return Ok(Vec::new());
        }
        let trails = ItemTrail::read_all(client, page).await?;
        Ok(trails.iter().map(|it| it.came_by().map_or("purchase", ReplacementKind::name)).collect())
    }

    /// Only the list of a user or a drop tells returns from exchanges and transfers, because this
    /// takes further reads for each row.
    async fn remarks_on_returns(
        &self,
        client: &Client,
        page: &[NamedReservation],
    ) -> Result<Vec<Vec<String>>, CommandError> {
        if self.user.is_some() || self.drop.is_some() {
            return Ok(ItemTrail::read_all(client, page)
                .await?
                .iter()
                .map(ItemTrail::remarks)
                .collect());
        }
        let remark = |units: u32| (units > 0).then(|| format!("{units} returned or replaced"));
        Ok(page.iter().map(|found| Vec::from_iter(remark(found.returned))).collect())
    }

    /// `None` if no product has the name. All pages use its number, because a name can be reused.
    async fn lookup(&self, client: &Client) -> Result<Option<Lookup>, CommandError> {
        let product = match &self.product {
            Some(key) => match client.product_id(key).await? {
                None => return Ok(None),
                id => id,
            },
            None => None,
        };
        let lookup = match (&self.user, product) {
            (Some(user), Some(product)) => Lookup::of_user(user).product(product),
            (Some(user), None) => Lookup::of_user(user),
            (None, Some(product)) => Lookup::of_product(product),
            (None, None) => unreachable!("the parser requires a user or a product"),
        };
        Ok(Some(lookup.state(self.state.map(|state| match state {
            ListedState::Held => ReservationState::Held,
            ListedState::Confirmed => ReservationState::Confirmed,
            ListedState::Cancelled => ReservationState::Cancelled,
            ListedState::Expired => ReservationState::Expired,
        }))))
    }

    /// With `--csv`, standard output has nothing but CSV.
    fn print_unknown(&self) -> Exit {
        let product = self.product.as_ref().expect("only a product can be unknown");
        if self.csv {
            let message = format!("the product {} does not exist", printable(product));
            printer::print_error(&message, Exit::Refused)
        } else {
            printer::print_result(Ok(unknown_product(product)), self.remote.is_json())
        }
    }

    fn print_unknown_drop(&self, name: &str) -> Exit {
        let advice = "`sluice drop list` shows which names are those of drops.";
        if self.csv {
            let message = format!("the drop {name} does not exist. {advice}");
            return printer::print_error(&message, Exit::Refused);
        }
        let output = CommandOutput::missing(ReportStatus::UnknownSale, json!({ "drop": name }));
        printer::print_result(Ok(output.note(advice)), self.remote.is_json())
    }

    fn print_summary(&self, listed: u64, last: &ReservationPage) -> Exit {
        if self.remote.is_json() {
            let fields = json!({
                "reservations": listed,
                "complete": last.next.is_none(),
                "remembers_from_ms": last.remembers_from_ms,
                "forgotten_early": last.is_forgotten_early,
            });
            return printer::print_result(
                Ok(CommandOutput::success("listed", fields).at(last.at)),
                true,
            );
        }
        let more = if last.next.is_some() { ", and there may be more than --limit" } else { "" };
        let memory = match last.remembers_from_ms {
            0 => "Sluice still remembers the oldest ones.".to_owned(),
            ms => format!("Ended ones that began before {} may be missing.", Utc(ms)),
        };
        let early = match last.is_forgotten_early {
            true => " Space was short, so paid orders may be missing within their return period.",
            false => "",
        };
        let summary = format!("{}{more}. {memory}{early}", count_of(listed, "order"));
        if self.csv {
            printer::report(&summary);
            return Exit::Done;
        }
        let gap = if listed > 0 { "\n" } else { "" };
        printer::print(&format!("{gap}{}\n", wrap(&summary)), Exit::Done)
    }
}

fn parse_list_limit(text: &str) -> Result<u64, String> {
    parse_number(text, 1..=u64::MAX, "the limit is a number of rows, for example 10")
}

/// Formats one page. `widths` are 0 before the header, and grow if a later page needs more.
fn table_lines(
    page: &[NamedReservation],
    remarks: Vec<Vec<String>>,
    widths: &mut [usize; TABLE_COLUMNS.len()],
) -> String {
    let header = (widths[0] == 0 && !page.is_empty()).then(|| TABLE_COLUMNS.map(str::to_owned));
    let cells = page.iter().zip(remarks).map(|(found, remarks)| table_cells(found, remarks));
    let rows: Vec<_> = header.into_iter().chain(cells).collect();
    for row in &rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = cell.chars().count().max(*width);
        }
    }
    let [id, state, product, user, quantity, end, _] = *widths;
    let line = |[a, b, c, d, e, f, payment]: &[String; 7]| {
        let start = format!("{a:id$}  {b:state$}  {c:product$}  {d:user$}  {e:>quantity$}");
        format!("{}\n", format!("{start}  {f:end$}  {payment}").trim_end())
    };
    rows.iter().map(line).collect()
}

fn table_cells(found: &NamedReservation, on_returns: Vec<String>) -> [String; TABLE_COLUMNS.len()] {
    let (state, on_returns) = match found.payment_state {
        Some(PaymentState::Failed) => ("payment failed", Vec::new()),
        _ => (state_word(found.state.name()), on_returns),
    };
    let remarks =
        [cause_of(found.reason).map(str::to_owned), found.is_drawn().then(|| "drawn".to_owned())];
    let remarks = remarks.into_iter().flatten().chain(on_returns).collect::<Vec<_>>().join(", ");
    [
        printable(found.order_key()),
        if remarks.is_empty() { state.to_owned() } else { format!("{state} ({remarks})") },
        printable(found.product_key()),
        printable(found.user_key()),
        found.quantity.to_string(),
        time_cell(found.ended_ms.max(found.deadline_ms)),
        printable(found.texts.payment().unwrap_or_default()),
    ]
}
