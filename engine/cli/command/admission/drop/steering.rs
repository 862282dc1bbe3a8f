//! `sluice drop pause`, `resume`, `postpone`, `start`, `end` and `call-off`.

use std::time::Duration;

use clap::{ArgGroup, Args};
use serde_json::json;
use sluice_client::outcome::Outcome;
use sluice_client::{Client, DropSlot, Opening, Utc};
use sluice_drop::{NewStart, ShopZone, describe_shut_entries, move_start};
use sluice_protocol::drops::{DropStatus, NEVER, PAUSE_MESSAGE_MAX};

use super::DropNameArgs;
use super::state::with_new_state;
use super::waiting::count_carts;
use crate::command::input::file::usage_error;
use crate::command::input::question::QuestionArgs;
use crate::command::input::time::{TimeArg, now_ms, parse_duration, parse_time};
use crate::command::output::{CommandError, CommandOutput, Exit, count_of};

/// Arguments of `sluice drop pause`.
#[derive(Debug, Args)]
pub struct PauseArgs {
    /// Tell buyers this, in up to 200 bytes. It replaces an earlier message [default: none]
    #[arg(long, value_name = "TEXT", value_parser = parse_message)]
    message: Option<String>,

    #[command(flatten)]
    drop: DropNameArgs,
}

impl PauseArgs {
    pub(super) fn run(&self) -> Exit {
        let DropNameArgs { name, remote } = &self.drop;
        remote.run(async |client| {
            let outcome = client.pause_sale(name, self.message.as_deref().unwrap_or("")).await?;
            steering_output(&client, "drop pause", name, outcome).await
        })
    }
}

pub(super) fn resume(DropNameArgs { name, remote }: &DropNameArgs) -> Exit {
    remote.run(async |client| {
        steering_output(&client, "drop resume", name, client.resume_sale(name).await?).await
    })
}

/// Arguments of `sluice drop postpone`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("start").required(true).args(["until", "delay"])))]
pub struct PostponeArgs {
    /// Start at this time, such as +2h, or "2026-11-27 20:00" in the zone of the drop
    #[arg(long, value_name = "WHEN")]
    until: Option<String>,

    /// Start later by this time, such as 30m. A repeated command moves it again
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    delay: Option<Duration>,

    #[command(flatten)]
    confirmed: ConfirmedDropArgs,
}

impl PostponeArgs {
    pub(super) fn run(&self) -> Exit {
        let ConfirmedDropArgs { question, drop } = &self.confirmed;
        drop.run_on_drop(async |client, status, at| {
            let now_ms = now_ms();
            let terms = status.terms.as_ref().expect("it is a drop");
            let until = self.until.as_deref().map(|text| read_start(text, &terms.zone));
            let start = match until.transpose()?.map(|until| until.resolve_ms(now_ms)) {
                Some(time_ms) if time_ms > now_ms => NewStart::At(time_ms),
                Some(_) => {
                    return Err(usage_error(
                        "--until must be in the future. To sell now, use `sluice drop start`. \
                         To stop without a new date, use `sluice drop pause`",
                    ));
                }
                None => {
                    NewStart::Later(TimeArg::After(self.delay.unwrap_or_default()).resolve_ms(0))
                }
            };
            if status.round.iter().any(|it| (it.begins_ms..it.closes_ms).contains(&at.time_ms)) {
                question.ask(&format!(
                    "{} has begun. It will take no order until its new start, and a waiting room \
                     gets a new draw. Until then, its products have their own terms, also during a \
                     pause.",
                    drop.name
                ))?;
            }
            let opens_ms = status.round.as_ref().map_or(NEVER, |round| round.opens_ms);
            let new_ms = match start {
                NewStart::At(time_ms) => time_ms,
                NewStart::Later(delay_ms) => opens_ms.saturating_add(delay_ms),
                NewStart::Now => opens_ms,
            };
            let shut = describe_shut_entries((terms, opens_ms), (terms, new_ms), at.time_ms);
            shut.iter().try_for_each(|effect| question.ask(effect))?;
            let output = move_round(client, "postponed", &status, start).await?;
            Ok(shut.into_iter().fold(output, CommandOutput::note))
        })
    }
}

/// A time without an offset is in the zone of the drop, if its file has named one.
fn read_start(text: &str, zone: &str) -> Result<TimeArg, CommandError> {
    let zone = zone.parse::<ShopZone>().ok().filter(|_| !["", "UTC"].contains(&zone));
    let time = parse_time(text).or_else(|why| match zone {
        Some(zone) => zone.read(text).map(TimeArg::At),
        None => Err(why),
    });
    time.map_err(|why| usage_error(format!("--until: {why}")))
}

/// Arguments of the commands that ask before they change a drop.
#[derive(Debug, Args)]
pub struct ConfirmedDropArgs {
    #[command(flatten)]
    pub(super) question: QuestionArgs,

    #[command(flatten)]
    pub(super) drop: DropNameArgs,
}

impl ConfirmedDropArgs {
    pub(super) fn start(&self) -> Exit {
        let name = &self.drop.name;
        self.drop.run_on_drop(async |client, status, at| {
            if let Some(round) = status.round.as_ref().filter(|it| it.closes_ms > at.time_ms) {
                let planned = match Opening::from_field(round.opens_ms).time_ms() {
                    Some(time_ms) if time_ms <= at.time_ms => {
                        let output = CommandOutput::success("unchanged", json!({ "drop": name }));
                        return Ok(with_new_state(client, name, output).await);
                    }
                    Some(time_ms) => format!(", instead of at {}", Utc(time_ms)),
                    None => String::new(),
                };
                let end = match DropSlot::of_round(round).closes_ms {
                    0 => "It has no end".to_owned(),
                    time_ms => format!("It sells until {}", Utc(time_ms)),
                };
                self.question
                    .ask(&format!("{name} will open to the public now{planned}. {end}."))?;
            }
            move_round(client, "started", &status, NewStart::Now).await
        })
    }

    pub(super) fn end(&self) -> Exit {
        let DropNameArgs { name, remote } = &self.drop;
        remote.run(async |client| {
            let Some((status, _)) = client.drop_calls(name)?.status().await? else {
                return Ok(self.drop.unknown());
            };
            let loss = describe_loss(&client, &status).await?;
            self.question.ask(&format!(
                "{name} will end now, with all its slots.{loss} `sluice drop pause` only \
                 interrupts it."
            ))?;
            steering_output(&client, "drop end", name, client.close_sale(name).await?).await
        })
    }

    pub(super) fn call_off(&self) -> Exit {
        let name = &self.drop.name;
        self.drop.run_on_drop(async |client, status, _| {
            if self.question.must_ask() && status.called_off_ms.is_none() {
                let rounds = client.drop_calls(name)?.rounds().await?;
                let held = count_of(rounds.iter().map(|it| it.results.ordered.held).sum(), "unit");
                let loss = describe_loss(client, &status).await?;
                self.question.ask(&format!(
                    "{name} will never sell again, and its unpaid carts with {held} will be \
                     cancelled.{loss} Paid orders stay."
                ))?;
            }
            steering_output(client, "drop call-off", name, client.call_off_drop(name).await?).await
        })
    }
}

/// A sentence with a blank before it, or nothing.
async fn describe_loss(client: &Client, status: &DropStatus) -> Result<String, CommandError> {
    Ok(match count_carts(client, status).await? {
        None | Some(0) => String::new(),
        Some(carts) => format!(" Its waiting list ends with {}.", count_of(carts, "cart")),
    })
}

async fn steering_output(
    client: &Client,
    command: &str,
    name: &str,
    outcome: impl Outcome,
) -> Result<CommandOutput, CommandError> {
    let output = CommandOutput::of(command, json!({ "drop": name }), &outcome.report())?;
    Ok(with_new_state(client, name, output).await)
}

/// Changes nothing if the drop has changed since `status` was read.
async fn move_round(
    client: &Client,
    outcome: &'static str,
    status: &DropStatus,
    start: NewStart,
) -> Result<CommandOutput, CommandError> {
    let name = status.name.as_str();
    let after =
        DropSlot::new(move_start(client, status.name, start, Some(status.revision), "").await?);
    let before = status.round.as_ref().map_or(after, DropSlot::of_round);
    let times = |slot: DropSlot| json!({ "opens_ms": slot.opens_ms, "closes_ms": slot.closes_ms });
    let output = CommandOutput::success(outcome, json!({ "drop": name }));
    let output = with_new_state(client, name, output).await;
    let others = ["opens_ms", "closes_ms", "next_opens_ms", "next_closes_ms"];
    Ok(output.hide(&others).changes(times(before), times(after)))
}

fn parse_message(text: &str) -> Result<String, String> {
    match text.len() {
        ..=PAUSE_MESSAGE_MAX => Ok(text.to_owned()),
        len => Err(format!("a message has at most {PAUSE_MESSAGE_MAX} bytes, and this has {len}")),
    }
}
