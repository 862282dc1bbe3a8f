//! `sluice room join`, `claim`, `bind` and `leave`: what a shop does for one buyer. They serve to
//! try a line.
//!
//! Without `--json`, a success prints only the place or the ticket, for use in a script.

use std::time::{Duration, Instant};

use clap::Args;
use serde_json::json;
use sluice_client::outcome::Outcome;
use sluice_client::{
    ClaimOutcome, Client, Place, ProductKey, Ticket, TicketFault, UserKey, WaitEstimate, WaitStage,
    Wish, WishObstacle,
};
use sluice_json::drops::TurnJson;
use sluice_protocol::report::{Report, ReportStatus, success};

use super::draws::{find_line, has_next_draw};
use super::{SaleNameArgs, parse_place};
use crate::command::input::arguments::{parse_quantity, parse_ticket, parse_tier, parse_user_key};
use crate::command::input::time::{HumanDuration, parse_duration};
use crate::command::input::trace::TraceArgs;
use crate::command::output::{
    CommandError, CommandOutput, Exit, count_of, printer, stored_user_json,
};
use crate::command::server_client::ServerArgs;
use crate::command::stock::items::parse_item;

/// The shortest pause between two claims of `--wait`.
const PAUSE_MIN: Duration = Duration::from_millis(100);

/// How often `--wait` prints the estimate.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

/// The end of `sluice room claim --help`.
const CLAIM_HELP: &str = "\
Exit codes:
   0  the user has a ticket
   1  refused: for example, the room has passed the place
   3  the user must wait, or no server answered

Examples:
  place=$(sluice room join drop --user 7)
  ticket=$(sluice room claim drop --user 7 --place $place --wait)
  sluice cart hold cart-1 SNK-AIR-42 --user 7 --ticket $ticket";

/// Arguments of `sluice room join`.
#[derive(Debug, Args)]
pub struct RoomJoinArgs {
    /// Number or name of the user, such as 7 or ann@example.com
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    user: UserKey,
    /// Tier of the user, 1 to 255 [default: none]
    #[arg(long, value_name = "TIER", value_parser = parse_tier)]
    tier: Option<u8>,
    #[command(flatten)]
    trace: TraceArgs,
    #[command(flatten)]
    line: SaleNameArgs,
}

impl RoomJoinArgs {
    pub(super) fn run(&self) -> Exit {
        let SaleNameArgs { name, remote } = &self.line;
        remote.run_lines(async |client| {
            let client = self.trace.apply(&client);
            let outcome = client.join_line(name, &self.user, self.tier.unwrap_or(0)).await?;
            let fields =
                json!({ "sale": name, "user": stored_user_json(&client, &self.user).await });
            let mut output = CommandOutput::of("room join", fields, &outcome.report())?;
            if let Some(place) = outcome.place() {
                if !remote.is_json() {
                    return Ok(printer::print(&format!("{place}\n"), Exit::Done));
                }
                output = output.field("number", place.claims().number);
            }
            Ok(printer::print_result(Ok(output), remote.is_json()))
        })
    }
}

/// Present a place, and print the ticket if the user is admitted.
#[derive(Debug, Args)]
#[command(after_help = CLAIM_HELP)]
pub struct RoomClaimArgs {
    /// Number or name of the user, such as 7 or ann@example.com
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    user: UserKey,
    /// Place of the user, as `sluice room join` prints it
    #[arg(long, value_name = "PLACE", value_parser = parse_place)]
    place: Place,
    /// Units that the user wants
    #[arg(long, value_name = "UNITS", default_value = "1", value_parser = parse_quantity)]
    quantity: u32,
    /// Wait for this product, as PRODUCT=UNITS. Repeat it for up to 8, the most important first
    #[arg(long = "item", value_name = "ITEM", conflicts_with = "quantity", value_parser = parse_item)]
    items: Vec<(ProductKey, u32)>,
    /// Keep waiting until the room has all items
    #[arg(long, requires = "items", conflicts_with = "quantity")]
    all: bool,
    /// Repeat the claim until it has a final answer. Give up after TIME, or else after one day
    #[arg(
        long,
        value_name = "TIME",
        num_args = 0..=1,
        default_missing_value = "1d",
        value_parser = parse_duration
    )]
    wait: Option<Duration>,
    #[command(flatten)]
    line: SaleNameArgs,
}

impl RoomClaimArgs {
    pub(super) fn run(&self) -> Exit {
        let SaleNameArgs { name, remote } = &self.line;
        remote.run_lines(async |client| {
            let mut place = self.place;
            let outcome = self.claim(&client, &mut place).await?;
            let report = outcome.report();
            let fields =
                json!({ "sale": name, "user": stored_user_json(&client, &self.user).await });
            if let ClaimOutcome::Queueing { stage, .. } = outcome {
                return Err(waiting_error(&report, stage, self.estimate(&client, &place).await));
            }
            if let ClaimOutcome::Blocked { obstacle, .. } = outcome {
                return Err(blocked_error(&report, obstacle));
            }
            let wanted = self.wish().map_or(self.quantity, |wish| wish.units());
            let Some(ticket) = outcome.ticket().filter(|_| !remote.is_json()) else {
                let output = CommandOutput::of("room claim", fields, &report);
                return Ok(printer::print_result(output, remote.is_json()));
            };
            if let Some(units) = report.units.filter(|units| *units < wanted) {
                let units = count_of(units.into(), "unit");
                printer::print_error(&format!("the ticket allows only {units}"), Exit::Done);
            }
            Ok(printer::print(&format!("{ticket}\n"), Exit::Done))
        })
    }

    /// Returns the first final answer, or the last result within the time of `--wait`.
    async fn claim(
        &self,
        client: &Client,
        place: &mut Place,
    ) -> Result<ClaimOutcome, CommandError> {
        let sale = &self.line.name;
        let user = &self.user;

        let started = Instant::now();
        let mut reported = None::<Instant>;
        loop {
            let result = match self.wish() {
                Some(wish) => client.claim_items(sale, user, place, &wish).await,
                None => client.claim_ticket(sale, user, place, self.quantity).await,
            };
            let time_left = self.wait.unwrap_or_default().saturating_sub(started.elapsed());
            if let Ok(ClaimOutcome::BadPlace { fault: TicketFault::UnknownKey, .. }) = result
                && !time_left.is_zero()
                && let Some(next) = self.next_place(client, place).await?
            {
                printer::report(&format!("the draw is over. The place in the next one is {next}"));
                *place = next;
                continue;
            }
            let (pause, mut cause) = match &result {
                _ if time_left.is_zero() => return Ok(result?),
                Ok(ClaimOutcome::Queueing { retry_after, .. }) => (*retry_after, String::new()),
                Ok(ClaimOutcome::Blocked { obstacle: WishObstacle::AllTaken, retry_after }) => {
                    (*retry_after, blocked_text(WishObstacle::AllTaken).to_owned())
                }
                Ok(ClaimOutcome::Limited { retry_after }) => {
                    (*retry_after, "the rate limit of the user is reached; waiting".to_owned())
                }
                Ok(
                    ClaimOutcome::Admitted { .. }
                    | ClaimOutcome::UnknownProduct { .. }
                    | ClaimOutcome::PlacePassed { .. }
                    | ClaimOutcome::BadPlace { .. }
                    | ClaimOutcome::LimitReached { .. }
                    | ClaimOutcome::UnknownLine { .. }
                    | ClaimOutcome::Banned { .. }
                    | ClaimOutcome::Closed { .. }
                    | ClaimOutcome::Invalid(_),
                ) => return Ok(result?),
                Err(error) if error.is_retryable() => (PAUSE_MIN, format!("{error}; retrying")),
                _ => return Ok(result?),
            };
            if reported.is_none_or(|time| time.elapsed() >= REPORT_INTERVAL) {
                reported = Some(Instant::now());
                if let Ok(ClaimOutcome::Queueing { stage, .. }) = result {
                    cause = waiting_text(stage, self.estimate(client, place).await);
                }
                printer::report(&cause);
            }
            tokio::time::sleep(pause.max(PAUSE_MIN).min(time_left)).await;
        }
    }

    /// Joins the next draw of the round, in which a member has an early place after the presale.
    async fn next_place(
        &self,
        client: &Client,
        ended: &Place,
    ) -> Result<Option<Place>, CommandError> {
        let sale = &self.line.name;
        let claims = ended.claims();
        if !has_next_draw(client, sale, claims.line_id).await? {
            return Ok(None);
        }
        Ok(client.join_line(sale, &self.user, claims.tier).await?.place())
    }

    /// `None` if the state of the line cannot be read.
    async fn estimate(&self, client: &Client, place: &Place) -> Option<WaitEstimate> {
        let line =
            find_line(client, &self.line.name, Some(place.claims().line_id)).await.ok()??;
        let estimate = line.estimate(place)?;
        // These two count the units of all products.
        let for_items = WaitEstimate { wait_ms_likely: None, wait_ms_max: None, ..estimate };
        Some(if self.items.is_empty() { estimate } else { for_items })
    }

    fn wish(&self) -> Option<Wish> {
        let wish =
            self.items.iter().fold(Wish::default(), |wish, (key, units)| wish.and(key, *units));
        (!self.items.is_empty()).then(|| if self.all { wish.all_or_wait() } else { wish })
    }
}

/// Arguments of `sluice room bind`.
#[derive(Debug, Args)]
pub struct RoomBindArgs {
    /// Unused ticket of a waiting room, as a door sends it to the shop
    #[arg(long, value_name = "TICKET", value_parser = parse_ticket)]
    ticket: Ticket,
    /// Number or name of the user who gets it, such as 7 or ann@example.com
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    user: UserKey,
    #[command(flatten)]
    remote: ServerArgs,
}

impl RoomBindArgs {
    pub(super) fn run(&self) -> Exit {
        self.remote.run_lines(async |client| {
            let outcome = client.bind_ticket(&self.ticket, &self.user).await?;
            if let Some(ticket) = outcome.ticket().filter(|_| !self.remote.is_json()) {
                return Ok(printer::print(&format!("{ticket}\n"), Exit::Done));
            }
            let sale = self.ticket.claims().sale.to_string();
            let fields =
                json!({ "sale": sale, "user": stored_user_json(&client, &self.user).await });
            let output = CommandOutput::of("room bind", fields, &outcome.report());
            Ok(printer::print_result(output, self.remote.is_json()))
        })
    }
}

/// Arguments of `sluice room move`.
#[derive(Debug, Args)]
#[command(
    override_usage = "sluice room move <DROP> --place <PLACE> --user <USER> --to-user <USER>"
)]
pub struct RoomMoveArgs {
    #[command(flatten)]
    sale: SaleNameArgs,
    /// The place, as `sluice room join` has printed it
    #[arg(long, value_name = "PLACE")]
    place: Place,
    /// The present holder, such as the session of a guest
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    user: UserKey,
    /// The new holder
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    to_user: UserKey,
}

impl RoomMoveArgs {
    pub(super) fn run(&self) -> Exit {
        let SaleNameArgs { name, remote } = &self.sale;
        remote.run_lines(async |client| {
            let outcome = client.move_place(name, &self.place, &self.user, &self.to_user).await?;
            if let Some(place) = outcome.place().filter(|_| !remote.is_json()) {
                return Ok(printer::print(&format!("{place}\n"), Exit::Done));
            }
            let fields =
                json!({ "sale": name, "user": stored_user_json(&client, &self.to_user).await });
            let output = CommandOutput::of("room move", fields, &outcome.report());
            Ok(printer::print_result(output, remote.is_json()))
        })
    }
}

/// Arguments of `sluice room leave`.
#[derive(Debug, Args)]
pub struct RoomLeaveArgs {
    /// Number or name of the user, such as 7 or ann@example.com
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    user: UserKey,
    /// Place of the user, as `sluice room join` prints it
    #[arg(long, value_name = "PLACE", value_parser = parse_place)]
    place: Place,
    #[command(flatten)]
    line: SaleNameArgs,
}

impl RoomLeaveArgs {
    pub(super) fn run(&self) -> Exit {
        let SaleNameArgs { name, remote } = &self.line;
        remote.run(async |client| {
            let outcome = client.leave_line(name, &self.user, &self.place).await?;
            let fields =
                json!({ "sale": name, "user": stored_user_json(&client, &self.user).await });
            CommandOutput::of("room leave", fields, &outcome.report())
        })
    }
}

/// Arguments of `sluice room turn`.
#[derive(Debug, Args)]
pub struct RoomTurnArgs {
    /// Number or name of the user whom the ticket names
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    user: UserKey,
    #[command(flatten)]
    line: SaleNameArgs,
}

impl RoomTurnArgs {
    pub(super) fn run(&self) -> Exit {
        let SaleNameArgs { name, remote } = &self.line;
        remote.run(async |client| {
            if client.sale(name).await?.is_none() {
                return Ok(CommandOutput::missing(
                    ReportStatus::UnknownSale,
                    json!({ "sale": name }),
                ));
            }
            let turn = client.turn(name, &self.user).await?;
            let TurnJson { stage, time_ms } = (&turn).into();
            let user = stored_user_json(&client, &self.user).await;
            let fields = json!({ "sale": name, "user": user, "stage": stage, "time_ms": time_ms });
            CommandOutput::of("room turn", fields, &success(ReportStatus::Done).at(turn.at))
        })
    }
}

fn blocked_error(report: &Report, obstacle: WishObstacle) -> CommandError {
    let (exit, advice) = if obstacle.is_worth_waiting() {
        (Exit::Unavailable, "Repeat the command, or use --wait")
    } else {
        (Exit::Refused, "Choose another --item")
    };
    CommandError::new(exit, "queueing", blocked_text(obstacle))
        .with_advice(advice)
        .fields(json!(report))
        .field("retryable", obstacle.is_worth_waiting())
}

fn blocked_text(obstacle: WishObstacle) -> &'static str {
    match obstacle {
        WishObstacle::NoStock => "the wanted units are sold, or their product has closed",
        WishObstacle::Outnumbered => "too many earlier users wait for the same items",
        WishObstacle::NotInSale => "a wanted product is not in the drop",
        WishObstacle::OtherTicket => "the ticket of the user cannot be exchanged for these items",
        _ => "the user waits until the wanted units become free",
    }
}

/// Creates the error for a user who must wait. It is not a final answer.
fn waiting_error(
    report: &Report,
    stage: WaitStage,
    estimate: Option<WaitEstimate>,
) -> CommandError {
    CommandError::new(Exit::Unavailable, "queueing", waiting_text(stage, estimate))
        .with_advice("Repeat the command, or use --wait")
        .fields(json!(report))
        .field("ahead", estimate.and_then(|estimate| estimate.ahead))
        .field("ahead_min", estimate.map(|estimate| estimate.ahead_min))
        .field("ahead_max", estimate.map(|estimate| estimate.ahead_max))
        .field("wait_ms_min", estimate.map(|estimate| estimate.wait_ms_min))
        .field("wait_ms_likely", estimate.and_then(|estimate| estimate.wait_ms_likely))
        .field("wait_ms_max", estimate.and_then(|estimate| estimate.wait_ms_max))
        .field("retryable", true)
}

fn waiting_text(stage: WaitStage, estimate: Option<WaitEstimate>) -> String {
    let reason = match stage {
        WaitStage::BeforeDraw => "the user waits for the start of the drop",
        WaitStage::NotCalled => "the user waits until the room calls the place",
        WaitStage::Applicant => "the user waits for the end of the current wave",
    };
    let Some(estimate) = estimate else { return reason.to_owned() };
    let span = |ms| HumanDuration { ms };
    let wait = match (estimate.wait_ms_likely, estimate.wait_ms_max) {
        _ if stage == WaitStage::BeforeDraw => String::new(),
        (Some(likely), Some(max)) => format!(", probably {}, up to {}", span(likely), span(max)),
        (Some(likely), None) => format!(", probably {}, but the units may not last", span(likely)),
        (None, _) => ", and the user may never get a ticket".to_owned(),
    };
    format!(
        "{reason}. Estimate: {} to {} places are ahead. The wait is at least {}{wait}",
        estimate.ahead_min,
        estimate.ahead_max,
        span(estimate.wait_ms_min)
    )
}
