//! Reads and writes the keys of a beacon, which a waiting room and a raffle both have.

use sluice_client::{BeaconSchedule, BeaconSource};
use sluice_protocol::drops::{BeaconTerms, NEVER};

use super::ROUND_GAP_MS;
use super::fields::{EARLY_MS_MAX, FieldReader, NAME_RULE};
use super::format::FileField;
use super::writer::FileWriter;
use crate::error::DropError;
use crate::values::format_span;

pub(super) struct BeaconKeys<'a> {
    pub(super) source: &'a FileField,
    pub(super) round: &'a FileField,
    pub(super) time: &'a FileField,
    pub(super) period: &'a FileField,
    pub(super) is_required: &'a FileField,
    /// The key that says how long before the draw its list closes.
    pub(super) closing_key: &'static str,
}

impl FieldReader<'_> {
    pub(super) fn beacon_terms(
        &self,
        keys: &BeaconKeys<'_>,
        list_lead_ms: u64,
    ) -> Result<Option<BeaconTerms>, DropError> {
        let is_required = self.flag(keys.is_required)?.unwrap_or(false);
        let own = [keys.round, keys.time, keys.period];
        let own = own.into_iter().flatten().next();
        let Some(at) = keys.source else {
            let stray = own.or(keys.is_required.as_ref().filter(|_| is_required));
            return stray.map_or(Ok(None), |at| Err(self.error(at, "this needs a beacon")));
        };
        let source = self.value(at, |name| BeaconSource::new(name).ok_or(NAME_RULE.to_owned()))?;
        let schedule = match (BeaconSchedule::of(source), own) {
            (Some(_), Some(at)) => {
                return Err(self.error(at, "Sluice knows this for drand: omit it"));
            }
            (Some(known), None) => {
                let times = known.time_ms(1).zip(known.time_ms(2));
                [Some(1), known.time_ms(1), times.map(|(first_ms, next_ms)| next_ms - first_ms)]
            }
            (None, _) => [
                self.count(keys.round, u64::MAX)?,
                self.time(keys.time, NEVER)?.filter(|time_ms| *time_ms != NEVER),
                self.span(keys.period, 1..=EARLY_MS_MAX)?,
            ],
        };
        let [Some(round), Some(time_ms), Some(period_ms)] = schedule else {
            let why = "add beacon_round, beacon_time and beacon_period, or use drand-quicknet";
            return Err(self.error(at, why));
        };
        if list_lead_ms < ROUND_GAP_MS + period_ms {
            let least = format_span(ROUND_GAP_MS + period_ms);
            return Err(self
                .error(at, format!("this beacon needs {} of at least {least}", keys.closing_key)));
        }
        Ok(Some(BeaconTerms {
            source,
            round,
            time_ms,
            period_ms,
            gap_ms: ROUND_GAP_MS,
            is_required,
        }))
    }
}

impl FileWriter<'_> {
    pub(super) fn beacon(&mut self, beacon: Option<BeaconTerms>) {
        let Some(beacon) = beacon else { return };
        self.text("beacon", Some(beacon.source.as_str()));
        if BeaconSchedule::of(beacon.source).is_none() {
            self.plain("beacon_round", Some(beacon.round));
            self.time("beacon_time", beacon.time_ms);
            self.span("beacon_period", beacon.period_ms);
        }
        self.plain("wait_for_beacon", beacon.is_required.then_some(true));
    }
}
