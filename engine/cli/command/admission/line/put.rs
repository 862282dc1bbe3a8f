//! `sluice room put`: gives a sale a line, or changes the settings that the command names.

use std::time::Duration;

use clap::Args;
use serde_json::json;
use sluice_client::outcome::Outcome;
use sluice_client::{Beacon, BeaconSchedule, BeaconSource, Client, LineAnnouncement, LineChange};
use sluice_drop::{ROUND_GAP_MS, restore_room};
use sluice_input::parse_line_rate;
use sluice_protocol::limits::LINE_ABSENCE_MS_MAX;

use super::SaleNameArgs;
use super::state::{value_location, with_settings};
use crate::command::input::arguments::parse_count;
use crate::command::input::file::usage_error;
use crate::command::input::time::{
    TimeArg, Utc, millis_saturating, now_ms, parse_duration, parse_time,
};
use crate::command::output::{CommandError, CommandOutput, Exit};

/// The end of `sluice room put --help`.
const PUT_EXAMPLES: &str = "\
A drop has these settings in `[waiting_room]` of its file.

Settings that are not given stay unchanged. A new room gets those that the
file of its drop had last, or else the defaults. A room that is off is
switched on.

For drand-quicknet and drand-default, the command chooses the first round that
appears at least 10s after --early-until. It chooses again when you change that
time. Other sources need --beacon-round and --beacon-time.

Examples:
  sluice room put drop --rate 100/s --ticket-time 5m
  sluice room put drop --early-until 2026-11-27T19:55Z --beacon drand-quicknet";

const RESTORED: &str =
    "The waiting room is back, with the settings that the file of the drop had last.";

const PLAIN: &str = "The waiting room is new. It has no `turn`, no login and no limit of lots, \
    which only the file of a drop or the console can set.";

/// The value of `--beacon`. `None` stands for the word `none`.
#[derive(Clone, Copy, Debug)]
struct BeaconChoice(Option<BeaconSource>);

/// Give a sale a line, or change the settings of its line.
#[derive(Debug, Args)]
#[command(after_help = PUT_EXAMPLES)]
pub struct LinePutArgs {
    /// Admit at most this many users, such as 100/s [default: 6000/min]
    #[arg(long, value_name = "RATE", value_parser = parse_line_rate)]
    rate: Option<u32>,
    /// Time in which called users must present their places [default: 10s]
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    wave: Option<Duration>,
    /// Time in which a user must use a ticket [default: 2m]
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    ticket_time: Option<Duration>,
    /// Time for which an absent user keeps the place, up to 1h [default: 5m]
    #[arg(long, value_name = "TIME", value_parser = parse_absence)]
    absence: Option<Duration>,
    /// When the early list closes, such as +10m or 2026-11-27T19:55Z [default: start]
    #[arg(long, value_name = "WHEN", value_parser = parse_early_until)]
    early_until: Option<TimeArg>,
    /// Public source of the random value for the draw, such as drand-quicknet [default: none]
    #[arg(long, value_name = "SOURCE", value_parser = parse_beacon)]
    beacon: Option<BeaconChoice>,
    /// Number of the value at its source
    #[arg(long, value_name = "N", value_parser = parse_count)]
    beacon_round: Option<u64>,
    /// When the source publishes this value
    #[arg(long, value_name = "WHEN", value_parser = parse_moment)]
    beacon_time: Option<TimeArg>,
    #[command(flatten)]
    line: SaleNameArgs,
}

impl LinePutArgs {
    pub(super) fn run(&self) -> Exit {
        self.line.remote.run(async |client| self.put(&client).await)
    }

    /// Makes the change. The protocol replaces the announcement as a whole, so the command reads
    /// the parts that it keeps.
    async fn put(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        let name = &self.line.name;
        let before = client.kept_line(name).await?;
        let is_restored = before.is_none() && restore_room(client, name).await?;
        let old = client.kept_line(name).await?.map(|line| line.state.settings).unwrap_or_default();
        let announcement = self
            .announcement(old.announcement, now_ms())
            .map_err(|error| if is_restored { error.with_advice(RESTORED) } else { error })?;
        let change = LineChange {
            rate_per_minute: self.rate,
            wave_ms: self.wave.map(millis_saturating),
            ticket_ms: self.ticket_time.map(millis_saturating),
            announcement: Some(announcement).filter(|new| *new != old.announcement),
        };
        let report = client.put_room(name, change, self.absence).await?.report();
        let output = CommandOutput::of("line put", json!({ "sale": name }), &report)?
            .note_if(is_restored, RESTORED);
        if !output.is_success() {
            return Ok(output);
        }
        let is_new = before.is_none() && report.changed == Some(true);
        let output = if is_new || is_restored {
            output.named("created").json_only(json!({ "changed": true }))
        } else {
            output
        };
        let output = output.note_if(is_new && !is_restored, PLAIN);
        // The change is certain even if the commitment cannot be read.
        let commitment = client.line(name).await.ok().flatten().map(|line| line.state.commitment);
        let absence_ms = client.room(name).await.ok().flatten().map(|room| room.absence_ms);
        let output = with_settings(output, &change.settings(&old), absence_ms)
            .field("commitment", commitment.map(|hash| hash.to_string()));
        Ok(match announcement.beacon {
            Some(beacon) if change.announcement.is_some() => output
                .note("Pass in the value with `sluice room value` before the start.")
                .note(value_location(beacon)),
            Some(_) => output,
            None => output.note("The waiting room has no beacon, so its order cannot be proven."),
        })
    }

    /// Returns the announcement after the flags have changed it.
    fn announcement(
        &self,
        old: LineAnnouncement,
        now_ms: u64,
    ) -> Result<LineAnnouncement, CommandError> {
        let early_until_ms =
            self.early_until.map_or(old.early_until_ms, |when| when.resolve_ms(now_ms));
        let round = self.beacon_round;
        let time_ms = self.beacon_time.map(|when| when.resolve_ms(now_ms));
        let source = self.beacon.map_or(old.beacon.map(|beacon| beacon.source), |choice| choice.0);
        let Some(source) = source else {
            return match round.or(time_ms) {
                Some(_) => Err(usage_error("a round and its time need a source; give --beacon")),
                None => Ok(LineAnnouncement { early_until_ms, beacon: None }),
            };
        };
        if early_until_ms == 0 {
            return Err(usage_error(
                "with a beacon, the early list must close before the start; give a time with \
                --early-until",
            ));
        }
        let kept = old.beacon.filter(|beacon| beacon.source == source);
        let is_unchanged = round.or(time_ms).is_none() && early_until_ms == old.early_until_ms;
        let (round, time_ms) = match (BeaconSchedule::of(source), kept) {
            (_, Some(kept)) if is_unchanged => (kept.round, kept.time_ms),
            (Some(schedule), _) => choose_round(&schedule, early_until_ms, round, time_ms)?,
            (None, Some(kept)) => (round.unwrap_or(kept.round), time_ms.unwrap_or(kept.time_ms)),
            (None, None) => round.zip(time_ms).ok_or_else(|| {
                usage_error(format!(
                    "the schedule of {source} is not known; give --beacon-round and \
                    --beacon-time, or use drand-quicknet or drand-default"
                ))
            })?,
        };
        Ok(LineAnnouncement { early_until_ms, beacon: Some(Beacon { source, round, time_ms }) })
    }
}

/// Returns a round of a known source and its time. They agree with the given round and time.
fn choose_round(
    schedule: &BeaconSchedule,
    early_until_ms: u64,
    given_round: Option<u64>,
    given_ms: Option<u64>,
) -> Result<(u64, u64), CommandError> {
    let from_ms = given_ms.unwrap_or(early_until_ms.saturating_add(ROUND_GAP_MS));
    let round = given_round.unwrap_or_else(|| schedule.first_round_from(from_ms));
    match schedule.time_ms(round) {
        None => Err(usage_error(format!("the source has no round {round}; omit --beacon-round"))),
        Some(time_ms) if given_ms.is_some_and(|given_ms| given_ms != time_ms) => Err(usage_error(
            format!("round {round} appears at {}; omit --beacon-time", Utc(time_ms)),
        )),
        Some(time_ms) => Ok((round, time_ms)),
    }
}

/// Parses the end of the early list. The protocol encodes `start` like `never`.
fn parse_early_until(text: &str) -> Result<TimeArg, String> {
    match text {
        "start" | "the start" => Ok(TimeArg::Never),
        _ => parse_moment(text).map_err(|error| format!("{error}, or `start`")),
    }
}

fn parse_absence(text: &str) -> Result<Duration, String> {
    let absence = parse_duration(text)?;
    if absence.as_millis() > LINE_ABSENCE_MS_MAX.into() {
        return Err("an absence lasts at most 1h".to_owned());
    }
    Ok(absence)
}

fn parse_moment(text: &str) -> Result<TimeArg, String> {
    let rule = "expected a time such as +10m or 2026-11-27T19:55Z";
    match parse_time(text) {
        Ok(TimeArg::Never) => Err(rule.to_owned()),
        // The rule of other times would advise `never`.
        Err(error) if error.contains("`never`") => Err(rule.to_owned()),
        time => time,
    }
}

fn parse_beacon(text: &str) -> Result<BeaconChoice, String> {
    if text == "none" {
        return Ok(BeaconChoice(None));
    }
    let rule =
        "a source is `none`, or a name of a-z, 0-9, '-', '_' and '.', such as drand-quicknet";
    Ok(BeaconChoice(Some(BeaconSource::new(text).ok_or(rule)?)))
}
