//! How fast each drop lets customers in. An operator changes this at once, without a review, when
//! the shop is overloaded.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_client::{Client, Sale, SaleChange, SchedulePhase};
use sluice_input::{format_rate, parse_line_rate, parse_rate, quote};
use sluice_protocol::line::order::places_between;
use sluice_protocol::line::{LineChange, LineView};

use crate::desk::StaffDesk;
use crate::error::{ConsoleError, ConsoleResult};

/// The list reads the waiting room of each drop on its page.
const PAGE_LEN: usize = 10;

#[derive(Deserialize)]
pub(crate) struct RateListQuery {
    #[serde(default)]
    from: usize,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct RateListPage {
    drops: Vec<DropRates>,
    next: Option<usize>,
}

#[derive(Serialize, JsonSchema)]
struct DropRates {
    sale: String,
    has_ended: bool,
    opens_ms: Option<u64>,
    needs_ticket: bool,
    user_rate: String,
    sale_rate: String,
    room: Option<RoomFlow>,
}

#[derive(Serialize, JsonSchema)]
struct RoomFlow {
    phase: &'static str,
    rate_per_minute: u32,
    waiting: u64,
    admitted: u64,
    ordered: u64,
}

/// A missing rate stays as it is.
#[derive(Debug, Deserialize)]
pub(crate) struct RatesEdit {
    sale: String,
    user_rate: Option<String>,
    sale_rate: Option<String>,
    room_rate: Option<String>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct RatesEditResult {}

pub(crate) async fn list(
    desk: &StaffDesk<'_>,
    query: RateListQuery,
) -> ConsoleResult<RateListPage> {
    let mut sales = desk.client.sales().await?;
    sales.sort_by_key(|sale| (has_ended(sale), sale.settings.opens_ms));
    let mut drops = Vec::new();
    for sale in sales.iter().skip(query.from).take(PAGE_LEN) {
        let line = desk.client.line(sale.name.as_str()).await?;
        drops.push(DropRates {
            sale: sale.name.to_string(),
            has_ended: has_ended(sale),
            opens_ms: sale.settings.schedule().opening().time_ms(),
            needs_ticket: sale.settings.requires_ticket,
            user_rate: format_rate(sale.settings.user_rate),
            sale_rate: format_rate(sale.settings.sale_rate),
            room: line.map(|line| flow_of(&line.state)),
        });
    }
    let next = Some(query.from.saturating_add(PAGE_LEN)).filter(|next| *next < sales.len());
    Ok(RateListPage { drops, next })
}

pub(crate) async fn change(
    desk: &StaffDesk<'_>,
    edit: RatesEdit,
) -> ConsoleResult<RatesEditResult> {
    desk.audited(&edit, send(desk.client, &edit)).await?;
    Ok(RatesEditResult {})
}

async fn send(client: &Client, edit: &RatesEdit) -> ConsoleResult<()> {
    let user_rate = read(edit.user_rate.as_deref(), parse_rate)?;
    let sale_rate = read(edit.sale_rate.as_deref(), parse_rate)?;
    // The first reader names the fault of a number.
    let of_room = |text: &str| parse_rate(text).and_then(|_| parse_line_rate(text));
    let rate_per_minute = read(edit.room_rate.as_deref(), of_room)?;
    // A put would create what is missing.
    if client.sale(&edit.sale).await?.is_none() {
        return Err(ConsoleError::not_found("The drop no longer exists."));
    }
    if rate_per_minute.is_some() {
        if client.line(&edit.sale).await?.is_none() {
            return Err(ConsoleError::refused("The drop has no waiting room."));
        }
        if user_rate.or(sale_rate).is_some() {
            return Err(ConsoleError::invalid("Change the rate of the waiting room on its own."));
        }
        let change = LineChange { rate_per_minute, ..LineChange::default() };
        return ConsoleError::check(&client.put_line(&edit.sale, change).await?);
    }
    let change = SaleChange { user_rate, sale_rate, ..SaleChange::default() };
    ConsoleError::check(&client.put_sale(&edit.sale, change).await?)
}

fn read<T>(
    text: Option<&str>,
    parse: impl Fn(&str) -> Result<T, String>,
) -> ConsoleResult<Option<T>> {
    let Some(text) = text else { return Ok(None) };
    let invalid = |why| ConsoleError::invalid(format_args!("{} is not valid: {why}", quote(text)));
    parse(text.trim()).map(Some).map_err(invalid)
}

fn has_ended(sale: &Sale) -> bool {
    sale.settings.schedule().phase(sale.at.time_ms) == SchedulePhase::Closed
}

/// The waiting customers are an estimate, by the progress of the slowest tier.
fn flow_of(line: &LineView) -> RoomFlow {
    let passed_below = line.tiers.iter().map(|tier| tier.passed_below).min().unwrap_or(0);
    let passed = places_between(0, passed_below, line.crowd);
    RoomFlow {
        phase: line.phase.name(),
        rate_per_minute: line.settings.rate_per_minute,
        waiting: (line.crowd + line.late_joins).saturating_sub(passed),
        admitted: line.issued,
        ordered: line.used,
    }
}
