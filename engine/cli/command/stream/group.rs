//! `sluice group …`: manages consumer groups, and shows their progress and members.
//!
//! Commands that cannot be undone require `--yes`. Without it, they only show their effect.

use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::{Value as Json, json};
use sluice_client::outcome::Outcome;
use sluice_client::{
    Client, Error, EventKind, Group, GroupOutcome, GroupSettings, GroupSettingsChange, Member,
    ProductId, ProductKey, Start, StreamBounds,
};
use sluice_json::views::GroupJson;
use sluice_protocol::limits::GROUP_PRODUCTS_MAX;
use sluice_protocol::report::ReportStatus;

use super::binding::{GroupRebindArgs, destination_field};
use super::pool;
use super::tail::parse_kind;
use crate::command::input::arguments::{
    parse_group, parse_limit, parse_product_key, parse_reason, parse_small_limit,
};
use crate::command::input::time::{millis_saturating, parse_duration, parse_start};
use crate::command::output::{CommandError, CommandOutput, Exit, merged};
use crate::command::server_client::ServerArgs;

/// The end of `sluice group create --help`.
const CREATE_EXAMPLES: &str = "\
Examples:
  sluice group create orders
  sluice group create mails --pool --kind confirmed
  sluice group create orders --update --max-lag 0";

/// The columns of `sluice group list`. A line has no room for more.
const LIST_COLUMNS: &[&str] = &[
    "group",
    "lag",
    "oldest_unacknowledged_ms",
    "acknowledged_per_second",
    "members",
    "dead_letters",
];

/// The same if a group has a destination, which takes the room of the rate.
const BOUND_LIST_COLUMNS: &[&str] =
    &["group", "lag", "oldest_unacknowledged_ms", "members", "dead_letters", "destination"];

/// Manage consumer groups.
#[derive(Debug, Subcommand)]
pub enum GroupCommand {
    /// List the groups, and show how far each of them lags
    List(GroupListArgs),
    /// Show the progress, the members and the settings of a group
    Show(GroupNameArgs),
    /// Create a group. With --update, change the settings of an existing group
    Create(Box<GroupCreateArgs>),
    /// Move a group to another position in the event stream
    Seek(GroupSeekArgs),
    /// Free a group from its destination, so that the next connector that starts binds it
    Rebind(GroupRebindArgs),
    /// Say that the consumers of a group understand exchanges and transfers
    AcceptExchanges(super::consent::AcceptExchangesArgs),
    /// Remove a group with its cursor and its dead letters
    Remove(GroupRemoveArgs),
}

impl GroupCommand {
    pub(crate) fn run(&self) -> Exit {
        match self {
            Self::List(args) => args.remote.run(async |client| list(&client).await),
            Self::Show(args) => args.remote.run(async |client| show(&client, &args.name).await),
            Self::Create(args) => args.remote.run(async |client| {
                let result = args.create(&client).await;
                result.map_err(|error| error.naming_limit(sluice_client::Operation::PutGroup))
            }),
            Self::Seek(args) => args.remote.run(async |client| args.seek(&client).await),
            Self::Rebind(args) => args.remote.run(async |client| args.rebind(&client).await),
            Self::AcceptExchanges(args) => args.run(),
            Self::Remove(args) => args.remote.run(async |client| args.remove(&client).await),
        }
    }
}

/// Arguments of `sluice group list`.
#[derive(Debug, Args)]
pub struct GroupListArgs {
    #[command(flatten)]
    remote: ServerArgs,
}

/// Arguments of commands that need only the name of a group.
#[derive(Debug, Args)]
pub struct GroupNameArgs {
    /// Name of the group
    #[arg(value_name = "GROUP", value_parser = parse_group)]
    name: String,
    #[command(flatten)]
    remote: ServerArgs,
}

/// Create a group. With --update, change the settings of an existing group.
#[derive(Debug, Args)]
#[command(after_help = CREATE_EXAMPLES)]
pub struct GroupCreateArgs {
    /// Name of the group: 1 to 32 characters of a-z, 0-9, '-', '_' and '.'
    #[arg(value_name = "GROUP", value_parser = parse_group)]
    name: String,
    /// First event to deliver: `beginning`, `end`, a sequence, a time such as 2026-11-27T20:00Z, or
    /// 10m for ten minutes ago
    #[arg(
        long,
        value_name = "WHERE",
        default_value = "beginning",
        value_parser = parse_start,
        conflicts_with = "update"
    )]
    from: Start,
    /// Deliver only events of these kinds, such as confirmed,cancelled, or `all` [default: all]
    #[arg(long, value_name = "KIND,…", value_parser = parse_kind_or_all, value_delimiter = ',')]
    kind: Vec<u32>,
    /// Deliver only events of this SKU or product number, or of `all`. Repeat the flag for up to
    /// eight products [default: all]
    #[arg(long, value_name = "PRODUCT", value_parser = parse_product_or_all)]
    product: Vec<ProductKey>,
    /// Failed deliveries after which an event becomes a dead letter. 0 = no limit [default: 0]
    #[arg(long, value_name = "N", value_parser = parse_small_limit)]
    max_attempts: Option<u32>,
    /// Delay before the first retry, such as 500ms. It doubles with each further retry
    /// [default: 1s]
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    retry_delay: Option<Duration>,
    /// Maximum delay between retries [default: 60s]
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    retry_delay_max: Option<Duration>,
    /// Remove a member that sends nothing for this long [default: 10s]
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    session_timeout: Option<Duration>,
    /// Cancel a hold if its event becomes a dead letter. The value is the reason for
    /// the cancellation, such as 3, or `no` [default: no]
    #[arg(long, value_name = "REASON", value_parser = parse_reason_or_no)]
    dead_letter_cancel_reason: Option<DeadLetterCancelReason>,
    /// Accept no new holds while the group lags by this number or more. 0 disables the check
    /// [default: 0]
    #[arg(long, value_name = "EVENTS", value_parser = parse_limit)]
    max_lag: Option<u64>,
    /// Keep at most this many unacknowledged events for the group. 0 keeps all [default: 0]
    #[arg(long, value_name = "EVENTS", value_parser = parse_limit)]
    max_backlog: Option<u64>,
    /// Let any worker take the next event, and acknowledge it alone, as in a Redis stream
    #[arg(long, conflicts_with = "update")]
    pool: bool,
    /// Change an existing group. Its position, and all settings that are not given, stay unchanged
    #[arg(long)]
    update: bool,
    #[command(flatten)]
    remote: ServerArgs,
}

impl GroupCreateArgs {
    async fn create(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        let mut change = self.settings_change()?;
        for (slot, product) in change.products.iter_mut().flatten().zip(&self.product) {
            let Some(number) = client.product_id(product).await? else {
                let fields = json!({ "group": self.name, "product": product.to_string() });
                return Ok(CommandOutput::missing(ReportStatus::UnknownProduct, fields));
            };
            *slot = number;
        }
        let name = || json!({ "group": self.name });
        let exists = |group: &Group| CommandOutput::refusal("exists", name()).at(group.at);
        let selects = |kind: EventKind| change.kinds.is_some_and(|kinds| kinds & kind.bit() != 0);
        let lacks_refunds = selects(EventKind::Confirmed) && !selects(EventKind::TermsChanged);
        let output = |word, outcome: GroupOutcome| {
            CommandOutput::of("group create", name(), &outcome.report())
                .map(|output| output.named(word).note_if(lacks_refunds, NO_REFUNDS))
        };
        let before = client.group(&self.name).await?;
        if self.pool || before.is_some_and(|group| group.is_pool) {
            pool::check_settings(&change)?;
        }
        if self.update {
            let Some(before) = before else { return Ok(unknown_group(&self.name)) };
            let output = output("changed", client.change_group(&self.name, &change).await?)?;
            if !output.is_success() {
                return Ok(output);
            }
            return Ok(output.changes(
                settings_fields(client, &before.settings).await?,
                settings_fields(client, &change.settings(&before.settings)).await?,
            ));
        }
        if let Some(group) = before.as_ref() {
            return Ok(exists(group));
        }
        let settings = change.settings(&GroupSettings::default());
        // The operator may give a first retry delay above the default maximum delay, and no
        // maximum. In this case, the first delay is also used as the maximum.
        let retry_delay_ms_max = change
            .retry_delay_ms_max
            .unwrap_or(settings.retry_delay_ms_max.max(settings.retry_delay_ms));
        let settings = GroupSettings { retry_delay_ms_max, ..settings };
        if self.pool {
            return pool::create(client, &self.name, self.from, &settings).await;
        }
        let outcome = client.create_group(&self.name, self.from, &settings).await?;
        // Another client may have created a group of this name since the check above. Then
        // `create_group` has not changed that group. If its settings differ from the requested
        // ones, the command reports that the group exists.
        match client.group(&self.name).await? {
            Some(group) if group.settings != settings => Ok(exists(&group)),
            _ => output("created", outcome),
        }
    }

    /// Returns the settings that were given on the command line. The caller fills in the products.
    fn settings_change(&self) -> Result<GroupSettingsChange, CommandError> {
        let products = [ProductId(0); GROUP_PRODUCTS_MAX];
        if self.product.len() > products.len() {
            let message = format!(
                "a group can select at most {GROUP_PRODUCTS_MAX} products; without --product it receives all"
            );
            return Err(CommandError::new(Exit::Usage, "usage", message));
        }
        let mixes_kinds = self.kind.len() > 1 && self.kind.contains(&0);
        if mixes_kinds || (self.product.len() > 1 && self.product.contains(&ProductId(0).into())) {
            let flag = if mixes_kinds { "--kind" } else { "--product" };
            let message = format!("{flag} takes either `{ALL}` or a list, but not both");
            return Err(CommandError::new(Exit::Usage, "usage", message));
        }
        Ok(GroupSettingsChange {
            kinds: (!self.kind.is_empty())
                .then(|| self.kind.iter().fold(0, |mask, kind| mask | kind)),
            products: (!self.product.is_empty()).then_some(products),
            attempts_max: self.max_attempts,
            retry_delay_ms: self.retry_delay.map(millis_saturating),
            retry_delay_ms_max: self.retry_delay_max.map(millis_saturating),
            session_timeout_ms: self.session_timeout.map(millis_saturating),
            dead_letter_cancel_reason: self
                .dead_letter_cancel_reason
                .map(|DeadLetterCancelReason(reason)| reason),
            backlog_max: self.max_backlog,
            admission_lag_max: self.max_lag,
        })
    }
}

/// The cancellation reason for dead letters of holds. `None` disables the cancellation.
#[derive(Clone, Copy, Debug)]
struct DeadLetterCancelReason(Option<u32>);

const NO_REFUNDS: &str = "This group gets no refunds. They have the kind terms-changed.";

/// The argument that selects all event kinds or all products.
const ALL: &str = "all";

/// Returns the bit of an event kind, or 0 for all kinds.
fn parse_kind_or_all(text: &str) -> Result<u32, String> {
    if text == ALL { Ok(0) } else { parse_kind(text).map(EventKind::bit) }
}

/// Returns a product, or 0 for all products.
fn parse_product_or_all(text: &str) -> Result<ProductKey, String> {
    if text == ALL { Ok(ProductId(0).into()) } else { parse_product_key(text) }
}

fn parse_reason_or_no(text: &str) -> Result<DeadLetterCancelReason, String> {
    if text == "no" {
        return Ok(DeadLetterCancelReason(None));
    }
    parse_reason(text).map(|reason| DeadLetterCancelReason(Some(reason)))
}

/// Arguments of `sluice group seek`.
#[derive(Debug, Args)]
pub struct GroupSeekArgs {
    /// Name of the group
    #[arg(value_name = "GROUP", value_parser = parse_group)]
    name: String,
    /// Next event to deliver: `beginning`, `end`, a sequence, a time such as 2026-11-27T20:00Z, or
    /// 10m for ten minutes ago
    #[arg(long, value_name = "WHERE", value_parser = parse_start)]
    to: Start,
    /// Make the change. Without this flag, only show its effect
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    remote: ServerArgs,
}

impl GroupSeekArgs {
    async fn seek(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        let Some(group) = client.group(&self.name).await? else {
            return Ok(unknown_group(&self.name));
        };
        let (bounds, skipped) = read_stream(client).await?;
        let after = sequence_before(client, self.to, &bounds).await?;
        let fields = json!({
            "group": self.name,
            "cursor": group.cursor,
            "new_cursor": after,
            "skipped_events": skipped.events_between(group.cursor, after),
            "redelivered_events": skipped.events_between(after, group.cursor),
            "members": group.members,
        });
        if !self.yes {
            return Ok(CommandOutput::confirmation_required(fields).at(group.at));
        }
        CommandOutput::of(
            "group seek",
            fields,
            &client.seek_group(&self.name, after).await?.report(),
        )
    }
}

/// Converts `start` to a cursor: the sequence just before the first event to deliver.
pub(crate) async fn sequence_before(
    client: &Client,
    start: Start,
    bounds: &StreamBounds,
) -> Result<u64, CommandError> {
    Ok(match start {
        Start::Beginning => bounds.first.saturating_sub(1),
        Start::End => bounds.last,
        Start::After(sequence) => sequence,
        Start::At(time_ms) => client.sequence_at(time_ms).await?.saturating_sub(1),
    })
}

/// Arguments of `sluice group remove`.
#[derive(Debug, Args)]
pub struct GroupRemoveArgs {
    /// Name of the group
    #[arg(value_name = "GROUP", value_parser = parse_group)]
    name: String,
    /// Make the change. Without this flag, only show its effect
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    remote: ServerArgs,
}

impl GroupRemoveArgs {
    async fn remove(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        let Some(group) = client.group(&self.name).await? else {
            return Ok(unknown_group(&self.name));
        };
        let (bounds, skipped) = read_stream(client).await?;
        let fields = json!({
            "group": self.name,
            "cursor": group.cursor,
            "lag": skipped.lag(&group, &bounds),
            "members": group.members,
            "dead_letters": group.dead_letters,
        });
        if !self.yes {
            return Ok(CommandOutput::confirmation_required(fields).at(group.at));
        }
        CommandOutput::of("group remove", fields, &client.remove_group(&self.name).await?.report())
    }
}

pub(crate) fn unknown_group(name: &str) -> CommandOutput {
    CommandOutput::missing(ReportStatus::UnknownGroup, json!({ "group": name }))
}

async fn list(client: &Client) -> Result<CommandOutput, CommandError> {
    let groups = client.groups().await?;
    let (bounds, skipped) = read_stream(client).await?;
    let mut rows = Vec::new();
    for group in &groups {
        rows.push(merged([
            json!(GroupJson::from(group)),
            json!({ "pool": group.is_pool }),
            progress_fields(group, &bounds, skipped),
            destination_field(client, group.name.as_str()).await?,
        ]));
    }
    let has_destination = rows.iter().any(|row| row.get("destination").is_some());
    let columns = if has_destination { BOUND_LIST_COLUMNS } else { LIST_COLUMNS };
    Ok(CommandOutput::list("groups", rows).columns(columns))
}

async fn show(client: &Client, name: &str) -> Result<CommandOutput, CommandError> {
    let Some(group) = client.group(name).await? else { return Ok(unknown_group(name)) };
    let (bounds, skipped) = read_stream(client).await?;
    let members = client.members(name).await?.unwrap_or_default();
    let output = CommandOutput::success("group", json!({ "group": name, "cursor": group.cursor }))
        .json_only(json!(GroupJson::from(&group)))
        .fields(progress_fields(&group, &bounds, skipped))
        .show(["members", "dead_letters"])
        .field("epoch", group.epoch)
        .fields(destination_field(client, name).await?)
        .fields(settings_fields(client, &group.settings).await?)
        .at(group.at);
    if group.is_pool {
        return pool::add_workers(client, name, output).await;
    }
    if members.is_empty() {
        return Ok(output);
    }
    let row = |member: &Member| {
        json!({
            "member": format!("{:016x}", member.id),
            "partitions": member.partitions.count_ones(),
            "cursor": member.cursor,
            "lag": skipped.events_between(member.cursor, bounds.last),
            "joined_epoch": member.joined_epoch,
        })
    };
    Ok(output.table("group_members", members.iter().map(row)))
}

/// The sequences that the last restore has skipped. They do not count as events.
#[derive(Clone, Copy)]
struct SkippedSequences {
    after: u64,
    last: u64,
}

impl SkippedSequences {
    fn lag(self, group: &Group, bounds: &StreamBounds) -> u64 {
        self.events_between(group.cursor, bounds.last).saturating_sub(group.acked_after_cursor)
    }

    fn events_between(self, after: u64, last: u64) -> u64 {
        last.saturating_sub(after) - last.min(self.last).saturating_sub(after.max(self.after))
    }
}

async fn read_stream(client: &Client) -> Result<(StreamBounds, SkippedSequences), Error> {
    let status = client.restore_status().await?;
    let (after, last) = status.map_or((0, 0), |status| (status.last_known(), status.gap_end()));
    Ok((client.stream_bounds().await?, SkippedSequences { after, last }))
}

fn progress_fields(group: &Group, bounds: &StreamBounds, skipped: SkippedSequences) -> Json {
    let age_ms = match group.oldest_unacked_ms {
        0 => 0,
        oldest_ms => bounds.at.time_ms.saturating_sub(oldest_ms),
    };
    json!({
        "lag": skipped.lag(group, bounds),
        "oldest_unacknowledged_ms": age_ms,
        "acknowledged_per_second": group.rate_milli as f64 / 1e3,
        "failed_deliveries": group.failed_deliveries,
    })
}

/// The settings, with the names and the words of the flags of `sluice group create`.
async fn settings_fields(client: &Client, settings: &GroupSettings) -> Result<Json, Error> {
    let kinds = EventKind::ALL.iter().filter(|kind| settings.kinds & kind.bit() != 0);
    let products = settings.products.iter().filter(|product| product.0 != 0);
    let mut products: Vec<ProductKey> = products.map(|product| (*product).into()).collect();
    let found = match client.find_products(&products).await {
        // An account that may not read products sees their numbers.
        Err(Error::Forbidden { .. }) => Vec::new(),
        found => found?,
    };
    for (product, found) in products.iter_mut().zip(found) {
        if let Some(found) = found {
            *product = found.key();
        }
    }
    let list =
        |names: Vec<String>| if names.is_empty() { ALL.to_owned() } else { names.join(", ") };
    let number_or = |number: u64, none: &str| if number == 0 { json!(none) } else { json!(number) };
    Ok(json!({
        "kinds": list(kinds.map(|kind| kind.name().to_owned()).collect()),
        "products": list(products.iter().map(ToString::to_string).collect()),
        "max_attempts": number_or(settings.attempts_max.into(), "unlimited"),
        "retry_delay_ms": settings.retry_delay_ms,
        "retry_delay_max_ms": settings.retry_delay_ms_max,
        "session_timeout_ms": settings.session_timeout_ms,
        "dead_letter_cancel_reason":
            settings.dead_letter_cancel_reason.map_or(json!("no"), Json::from),
        "max_lag": number_or(settings.admission_lag_max, "none"),
        "max_backlog": number_or(settings.backlog_max, ALL),
    }))
}
