//! The flags that the imports from a file and from Redis share.

use std::time::Duration;

use clap::Args;
use sluice_client::{Name, Schedule, TermsChange};
use sluice_protocol::limits::HOLD_MS_MAX;

use super::rules::ImportTerms;
use crate::command::input::arguments::parse_user_limit;
use crate::command::input::file::usage_error;
use crate::command::input::time::{
    TimeArg, millis_saturating, parse_duration, parse_opening, parse_time,
};
use crate::command::output::CommandError;

/// The longest id of an import. The id of each count adds up to 28 bytes.
const ID_LEN_MAX: usize = 100;

#[derive(Debug, Args)]
pub(super) struct ImportTargetArgs {
    /// Set the maximum units for each user of each product. 0 = no limit
    #[arg(long, value_name = "UNITS", value_parser = parse_user_limit)]
    per_user_limit: Option<u32>,
    /// Set how long units are held for the payment, such as 10m
    #[arg(long, value_name = "TIME", value_parser = parse_hold)]
    hold: Option<Duration>,
    /// Set when the products open, such as +10m or 2026-11-27T20:00Z
    #[arg(long, value_name = "WHEN", value_parser = parse_opening)]
    opens: Option<TimeArg>,
    /// Set when the products close, such as +2h, 2026-11-28T20:00Z or never
    #[arg(long, value_name = "WHEN", value_parser = parse_time)]
    closes: Option<TimeArg>,
}

impl ImportTargetArgs {
    pub(super) fn resolve(&self, now_ms: u64) -> Result<ImportTerms, CommandError> {
        let resolve = |when: Option<TimeArg>| when.map(|when| when.resolve_ms(now_ms));
        let opens_ms = resolve(self.opens);
        let closes_ms = resolve(self.closes);
        let schedule = Schedule::from_fields(opens_ms.unwrap_or(0), closes_ms.unwrap_or(0));
        if !schedule.is_valid_for_product() {
            return Err(usage_error("--closes must be after --opens; nothing was done"));
        }
        let per_user_limit = self.per_user_limit;
        let hold_ms = self.hold.map(millis_saturating);
        Ok(ImportTerms(TermsChange { opens_ms, closes_ms, per_user_limit, hold_ms }))
    }
}

pub(super) fn parse_import_id(text: &str) -> Result<String, String> {
    if text.len() <= ID_LEN_MAX && Name::from_bytes(text.as_bytes()).is_some() {
        Ok(text.to_owned())
    } else {
        Err(format!("an import has an id of 1 to {ID_LEN_MAX} bytes, such as stock-1127"))
    }
}

fn parse_hold(text: &str) -> Result<Duration, String> {
    let is_allowed = |hold: &Duration| (1..=HOLD_MS_MAX).contains(&millis_saturating(*hold));
    let hold = Some(parse_duration(text)?).filter(is_allowed);
    hold.ok_or_else(|| format!("a hold lasts from 1ms to {}d", HOLD_MS_MAX / 86_400_000))
}
