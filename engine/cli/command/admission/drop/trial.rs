//! `sluice drop try`: begins or ends a trial.

use std::time::Duration;

use clap::{ArgGroup, Args};
use serde_json::json;
use sluice_client::{Client, Status, UserKey};
use sluice_drop::{DropError, ShopZone, end_trial, explain_refusal};
use sluice_protocol::drops::{DropRefusal, DropStatus, SteerAction, TESTERS_MAX};
use sluice_support::return_trial_orders;

use super::state::with_trial;
use super::steering::ConfirmedDropArgs;
use crate::command::input::arguments::parse_user_key;
use crate::command::input::file::usage_error;
use crate::command::input::time::{HumanDuration, millis_saturating, parse_duration};
use crate::command::output::{CommandError, CommandOutput, Exit, count_of};

/// How long testers can join a waiting room before its draw, unless `--wait` says so.
const WAIT_DEFAULT: Duration = Duration::from_mins(1);

/// Arguments of `sluice drop try`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("buyers").required(true).args(["tester", "everybody", "end"])))]
pub struct TrialArgs {
    /// Let this user buy in the trial. Repeat the flag for up to 16 users
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    tester: Vec<UserKey>,

    /// Let all users buy in the trial, also real customers
    #[arg(long)]
    everybody: bool,

    /// Open the trial after this time [default: 1m with a waiting room, and else 0s]
    #[arg(long, value_name = "TIME", value_parser = parse_span, conflicts_with = "end")]
    wait: Option<Duration>,

    /// Keep it open for this time
    #[arg(long, value_name = "TIME", value_parser = parse_span, conflicts_with = "end")]
    #[arg(default_value = "15m")]
    length: Duration,

    /// End the trial, cancel its carts, and return the paid orders of all trials of this drop
    #[arg(long)]
    end: bool,

    /// With --end, return no order
    #[arg(long, conflicts_with_all = ["tester", "everybody"])]
    keep_orders: bool,

    #[command(flatten)]
    confirmed: ConfirmedDropArgs,
}

impl TrialArgs {
    pub(super) fn run(&self) -> Exit {
        self.confirmed.drop.run_on_drop(async |client, status, _| {
            if self.end {
                self.end(client, &status).await
            } else {
                self.begin(client, &status).await
            }
        })
    }

    async fn begin(
        &self,
        client: &Client,
        status: &DropStatus,
    ) -> Result<CommandOutput, CommandError> {
        let ConfirmedDropArgs { question, drop } = &self.confirmed;
        let fields = json!({ "drop": drop.name });
        if self.tester.len() > TESTERS_MAX {
            return Err(usage_error(format!("a trial has at most {TESTERS_MAX} testers")));
        }
        let length_ms = millis_saturating(self.length);
        if length_ms == 0 {
            return Err(usage_error("--length must be longer than 0s"));
        }
        if status.trial.is_some() {
            let output = with_trial(CommandOutput::refusal("trial_runs", fields), status);
            return Ok(output.note("Nothing was changed. End this trial first with --end."));
        }
        if self.everybody {
            let length = HumanDuration { ms: length_ms.into() };
            question
                .ask(&format!("For {length}, all users can buy real units in {}.", drop.name))?;
        }
        let testers = client.stored_users(self.tester.clone()).await?;
        let testers = testers.iter().map(UserKey::id).collect();
        let has_room = status.terms.as_ref().is_some_and(|terms| terms.room.is_some());
        let wait_ms = self.wait.or(has_room.then_some(WAIT_DEFAULT)).map_or(0, millis_saturating);
        let calls = client.drop_calls(&drop.name)?;
        let answer = calls.steer(&SteerAction::BeginTrial { testers, wait_ms, length_ms }).await?;
        if let Some(refusal) = DropRefusal::of(&answer) {
            let zone: Option<ShopZone> = status.terms.as_ref().and_then(|it| it.zone.parse().ok());
            let why = explain_refusal(client, refusal, &zone.unwrap_or_default()).await;
            return Err(DropError::Refused(why).into());
        }
        if answer.status() != Some(Status::Done) {
            return Ok(drop.unknown());
        }
        let output = CommandOutput::success("trial_begun", fields)
            .note("Until the trial ends, its products sell only in the trial.")
            .note_if(status.pause.is_some(), "The drop is paused, so its testers cannot buy yet.");
        Ok(match calls.status().await {
            Ok(Some((status, at))) => with_trial(output, &status).at(at),
            _ => output,
        })
    }

    async fn end(
        &self,
        client: &Client,
        status: &DropStatus,
    ) -> Result<CommandOutput, CommandError> {
        let ConfirmedDropArgs { question, drop } = &self.confirmed;
        if question.must_ask() && !self.keep_orders {
            let rounds = client.drop_calls(&drop.name)?.rounds().await?;
            let trials = rounds.iter().filter(|view| view.round.is_trial);
            if let sold @ 1.. = trials.map(|view| view.results.ordered.sold).sum::<u64>() {
                let units = count_of(sold, "paid unit");
                question.ask(&format!("{units} from trials of {} will be returned.", drop.name))?;
            }
        }
        let paid = end_trial(client, status.name).await?;
        let (returned, kept) = if self.keep_orders {
            (0, paid)
        } else {
            let returns = return_trial_orders(client, status.name).await?;
            (returns.returned, returns.kept)
        };
        let fields = json!({ "drop": drop.name, "returned": returned, "sold": kept });
        if kept > 0 && !self.keep_orders {
            return Ok(CommandOutput::refusal("not_all_returned", fields).note(
                "The trial has ended, but some of its units are still sold. Find their orders with \
                 `sluice orders`, and use `sluice return`.",
            ));
        }
        let outcome =
            if status.trial.is_some() || returned > 0 { "trial_ended" } else { "unchanged" };
        let note = "Sluice moves no money. Refund the payments of these orders.";
        Ok(CommandOutput::success(outcome, fields).note_if(returned > 0, note))
    }
}

fn parse_span(text: &str) -> Result<Duration, String> {
    let span = Some(parse_duration(text)?).filter(|span| span.as_millis() <= u32::MAX.into());
    span.ok_or_else(|| "the time is at most 49d".to_owned())
}
