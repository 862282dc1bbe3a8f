//! `sluice tail`: prints events when they are committed, for people and for scripts. It
//! acknowledges nothing.

use std::time::Duration;

use clap::Args;
use serde_json::json;
use sluice_client::{Client, Error, Event, EventKind, ProductId, ProductKey, Start, Texts};
use sluice_json::event::{EventJson, kind_names};
use sluice_json::views::cause_of;
use sluice_protocol::definition::Definition;

use crate::command::input::arguments::{parse_count, parse_product_key};
use crate::command::input::time::{HumanDuration, Utc, parse_start};
use crate::command::output::{CommandError, Exit, printable, printer};
use crate::command::server_client::ServerArgs;

/// How long one request waits for new events. With a longer wait, the server has to answer fewer
/// requests.
const POLL_TIMEOUT: Duration = Duration::from_secs(10);

/// Interval between retries while no server answers.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Print the events of all products when they happen. The command needs no consumer group.
#[derive(Debug, Args)]
pub struct TailArgs {
    /// First event to print: `beginning`, `end`, a sequence, a time such as 2026-11-27T20:00Z, or
    /// 10m for ten minutes ago
    #[arg(long, value_name = "WHERE", default_value = "end", value_parser = parse_start)]
    from: Start,
    /// Print only events of this product: its SKU, or its number
    #[arg(long, value_parser = parse_product_key)]
    product: Option<ProductKey>,
    /// Print only events of these kinds: reserved, confirmed, cancelled, expired, restocked,
    /// written-off, terms-changed, sealed, retired, joined, extended, counted, returned
    #[arg(long, value_name = "KIND,…", value_parser = parse_kind, value_delimiter = ',')]
    kind: Vec<EventKind>,
    /// Maximum number of events to print [default: all]
    #[arg(long, value_name = "N", value_parser = parse_count)]
    limit: Option<u64>,
    /// Print only the events that exist already. Do not wait for new ones
    #[arg(long)]
    no_follow: bool,
    #[command(flatten)]
    remote: ServerArgs,
}

impl TailArgs {
    pub(crate) fn run(&self) -> Exit {
        let as_json = self.remote.is_json();
        self.remote.run_lines(async |client| self.print(&client, as_json).await)
    }

    async fn print(&self, client: &Client, as_json: bool) -> Result<Exit, CommandError> {
        let end = if self.no_follow { client.stream_bounds().await?.last } else { u64::MAX };
        let mut tail = client.tail(self.from).await?;
        let number = self.product_number(client).await?;
        let mut remaining = self.limit.unwrap_or(u64::MAX);
        while remaining > 0 && tail.last_sequence() < end {
            let batch = match tail.next(POLL_TIMEOUT).await {
                Ok(batch) => batch,
                Err(error) if error.is_retryable() && !self.no_follow => {
                    printer::print_error(&format!("{error}; retrying"), Exit::Done);
                    tokio::time::sleep(RETRY_INTERVAL).await;
                    continue;
                }
                Err(error) => return Err(error.into()),
            };
            let lines = match batch.gap {
                Some((from, to)) => vec![gap_line(from, to, as_json)],
                None => {
                    let selected = batch.with_texts().filter(|(event, texts)| {
                        event.sequence <= end && self.wants(number, event, texts)
                    });
                    let lines: Vec<String> = selected
                        .take(usize::try_from(remaining).unwrap_or(usize::MAX))
                        .map(|(event, texts)| event_line(event, texts, as_json))
                        .collect();
                    remaining -= lines.len() as u64;
                    lines
                }
            };
            if !printer::try_print(&lines.concat())? {
                break;
            }
        }
        Ok(Exit::Done)
    }

    /// Returns the number that `--product` selects. A name needs none, because events have their
    /// names. So the product need not exist yet, and the account need not have the role `buy`. Only
    /// digits with leading zeros can also mean a product that is older than names.
    async fn product_number(&self, client: &Client) -> Result<Option<ProductId>, Error> {
        let Some(product) = &self.product else { return Ok(None) };
        let Some(text) = product.text() else { return Ok(Some(product.id())) };
        let Some(padded) = ProductKey::padded_number(text.as_bytes()) else { return Ok(None) };
        match client.product_id(product).await {
            Err(Error::Forbidden { .. }) => Ok(Some(padded)),
            result => result,
        }
    }

    fn wants(&self, number: Option<ProductId>, event: &Event, texts: &Texts) -> bool {
        let has_name = |key: &ProductKey| key.text().is_some() && key.text() == texts.product();
        (number == Some(event.product) || self.product.as_ref().is_none_or(has_name))
            && (self.kind.is_empty() || self.kind.contains(&event.kind))
    }
}

/// Parses the name of an event kind. Hyphens and underscores are equivalent.
pub(crate) fn parse_kind(text: &str) -> Result<EventKind, String> {
    let name = text.replace('-', "_");
    let kind = EventKind::ALL.iter().copied().find(|kind| kind.name() == name);
    kind.ok_or_else(|| {
        let kinds = kind_names().join(", ").replace('_', "-");
        format!("the kinds of events are {kinds}. Refunds have the kind terms-changed")
    })
}

fn gap_line(from: u64, to: u64, as_json: bool) -> String {
    if as_json {
        return format!("{}\n", json!({ "gap": { "from": from, "to": to } }));
    }
    format!("events {from} to {to} are no longer stored\n")
}

fn event_line(event: &Event, texts: &Texts, as_json: bool) -> String {
    if as_json {
        printer::json_line(json!(EventJson::new(event, texts)))
    } else {
        event_text(event, texts)
    }
}

/// Formats an event. The user, the id and the details are on a second line, because one line of a
/// terminal has no room for all of it.
fn event_text(event: &Event, texts: &Texts) -> String {
    let kind = event.kind.name().replace('_', " ");
    let mut text = format!("{}  {:>8}  {kind:<13}", Utc(event.time_ms), event.sequence);
    let product = printable(texts.product_key(event.product));
    text += &match event.quantity {
        0 if event.kind != EventKind::Counted => format!("  product {product}"),
        units => format!("  {units} of product {product}"),
    };
    let mut details = Vec::new();
    if event.kind.has_user() {
        details.push(format!("user {}", printable(texts.user_key(event.user))));
    }
    if event.id.0 != 0 {
        details.push(format!("id {}", printable(texts.id_key(event.id))));
    }
    match event.kind {
        EventKind::Reserved => {
            let hold = HumanDuration { ms: event.detail.saturating_sub(event.time_ms) };
            details.push(format!("held for {hold}"));
        }
        EventKind::Extended => details.push(format!("until {}", Utc(event.detail))),
        EventKind::Cancelled if event.detail != 0 => {
            let cause = cause_of(event.detail as u32);
            details.push(format!("reason {}", cause.unwrap_or(&event.detail.to_string())));
        }
        EventKind::WrittenOff if event.id.0 == 0 => details.push("pays a shortfall".to_owned()),
        EventKind::Joined => details.push(describe_join(event, texts)),
        _ => {}
    }
    if let Some((taken_ms, shortfall)) = event.moment_and_shortfall() {
        details.extend((shortfall > 0).then(|| format!("shortfall {shortfall}")));
        details.extend((taken_ms != event.time_ms).then(|| format!("taken {}", Utc(taken_ms))));
    }
    if let Some(units) = event.returned() {
        details.extend(units.is_written_off.then(|| "written off".to_owned()));
        details.extend(units.keeps_limit.then(|| "keeps the limit".to_owned()));
    }
    if let Some(due) = event.refund_due(texts) {
        let cause = due.cause.name().replace('_', " ");
        details.push(format!("refund the payment {}: {cause}", printable(&due.payment)));
    }
    details.extend(event.part_of().map(|kind| format!("part of the {}", kind.name())));
    details.extend(texts.keys().map(|key| key.to_string()));
    details.extend(event.forgotten_user(texts).map(|user| format!("forget {}", printable(user))));
    if !details.is_empty() {
        text += &format!("\n    {}", details.join("  "));
    }
    if let Some(part) = texts.order() {
        text += &format!("\n    order {}", printable(&part.id));
        text.extend((part.version > 1).then(|| format!("  version {}", part.version)));
        text += &format!("  item {} of {}", part.line, part.lines);
        text.extend(part.is_drawn.then_some("  drawn"));
    }
    if let Some(round) = texts.round() {
        text += &format!("\n    drop {}", round.drop);
        let kind = if round.is_trial { "trial" } else { "slot" };
        text.extend((round.slot_ms != 0).then(|| format!("  {kind} {}", Utc(round.slot_ms))));
    }
    let note = texts.note().filter(|_| Definition::bytes_of(event, texts).is_none());
    match note.map(|note| str::from_utf8(note).map_err(|_| note)) {
        Some(Ok(note)) => text += &format!("\n    note {}", printable(note)),
        Some(Err(bytes)) => text += &format!("\n    note {}", bytes.escape_ascii()),
        None => {}
    }
    text + "\n"
}

fn describe_join(event: &Event, texts: &Texts) -> String {
    let Some(wait) = event.of_list(texts) else { return format!("line {}", event.detail) };
    let mut text = format!("cart {}  {}", printable(wait.cart), wait.step.name().replace('_', " "));
    text.extend(wait.deadline_ms.map(|deadline_ms| format!(" until {}", Utc(deadline_ms))));
    text
}

#[cfg(test)]
mod tests {
    use sluice_client::{Event, EventKind, ReservationId, UserId};

    use super::*;

    fn event(kind: EventKind) -> Event {
        let view = Event {
            sequence: 17,
            index: 9,
            time_ms: 1_000_000_000,
            kind: EventKind::Reserved,
            product: ProductId(7),
            user: UserId(42),
            quantity: 2,
            id: ReservationId(0xab),
            detail: 3,
        };
        Event { kind, ..view }
    }

    #[test]
    fn an_event_fits_the_terminal() {
        let event_text = |event: &Event| event_text(event, &Texts::default());
        let text = event_text(&event(EventKind::Cancelled));
        let id = format!("{:032x}", 0xab);
        let expected = format!(
            "1970-01-12T13:46:40.000Z        17  cancelled      2 of product 7\n    \
            user 42  id {id}  reason 3\n"
        );
        assert_eq!(text, expected);
        let mut hold = event(EventKind::Reserved);
        hold.detail = 1_000_900_000;
        assert!(event_text(&hold).ends_with("  held for 15m 0s\n"), "{}", event_text(&hold));
        let text = event_text(&Event { kind: EventKind::Extended, ..hold });
        assert!(text.ends_with("  until 1970-01-12T14:01:40.000Z\n"), "{text}");
    }

    #[test]
    fn event_kinds_are_parsed_by_name() {
        assert_eq!(parse_kind("written-off"), Ok(EventKind::WrittenOff));
        assert_eq!(parse_kind("terms_changed"), Ok(EventKind::TermsChanged));
        assert_eq!(parse_kind("extended"), Ok(EventKind::Extended));
        assert!(parse_kind("sold").unwrap_err().contains("confirmed"));
    }
}
